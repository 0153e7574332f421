/* See host_names.h. */
#include "server/run/host_names.h"

#include "server/config/config_address.h"

#include <arpa/inet.h>

/* In Host an IPv6 address stands in brackets, and as short as it can be written. */
static const char *host_of(const char *name, struct arena *a)
{
    struct in6_addr number;
    char text[INET6_ADDRSTRLEN];
    if (inet_pton(AF_INET6, name, &number) != 1 ||
        inet_ntop(AF_INET6, &number, text, sizeof text) == NULL)
        return name;
    return arena_cstr(a, arena_printf(a, "[%s]", text));
}

struct http_hosts host_names_of(const struct config *c, const char *address, uint16_t port,
                                struct arena *a)
{
    size_t n = 0;
    const char **names = arena_array(a, const char *, c->admin_hosts_count + 4);
    names[n++] = host_of(address, a);
    names[n++] = "localhost";
    if (!address_is_loopback(address))
        names[n++] = "127.0.0.1";
    for (size_t i = 0; i < c->admin_hosts_count; i++)
        names[n++] = host_of(arena_cstr(a, c->admin_hosts[i]), a);
    names[n] = NULL;
    return (struct http_hosts){
        .names = names, .port = port, .any_address = address_is_wildcard(address)};
}
