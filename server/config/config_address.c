/* Addresses: see config_address.h. */
#include "server/config/config_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

static const char *to_text(const struct sockaddr *s, struct arena *a)
{
    char text[INET6_ADDRSTRLEN];
    const void *address =
        s->sa_family == AF_INET
            ? (const void *)&((const struct sockaddr_in *)(const void *)s)->sin_addr
            : &((const struct sockaddr_in6 *)(const void *)s)->sin6_addr;
    if (inet_ntop(s->sa_family, address, text, sizeof text) == NULL)
        return NULL;
    return arena_cstr(a, bytes_str(text));
}

/* Letters, digits, dots, dashes: anything else need not be asked for. */
static bool may_be_host(const char *name)
{
    size_t n = strlen(name);
    for (size_t i = 0; i < n; i++) {
        char c = name[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!letter && !(c >= '0' && c <= '9') && c != '.' && c != '-' && c != '_')
            return false;
    }
    /* RFC 6761, 6.4: no such name exists. */
    return n > 0 && n < 254 && !(n > 8 && strcmp(name + n - 8, ".invalid") == 0);
}

static bool is_number(const char *name)
{
    struct in6_addr number;
    return inet_pton(AF_INET, name, &number) == 1 || inet_pton(AF_INET6, name, &number) == 1;
}

/* Appends a const char * to *out for each address of one family. */
static err_t resolve_all(const char *name, bool prefer_ipv6, struct buf *out)
{
    if (is_number(name)) {
        const char *text = arena_cstr(out->arena, bytes_str(name));
        buf_put(out, &text, sizeof text);
        return OK;
    }
    if (!may_be_host(name))
        return ERR_NOT_FOUND;
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM}, *found;
    int code = getaddrinfo(name, NULL, &hints, &found);
    if (code != 0)
        return code == EAI_AGAIN ? ERR_UNAVAILABLE : ERR_NOT_FOUND;
    for (int pass = 0; pass < 2 && out->n == 0; pass++) {
        int family = (pass == 0) == prefer_ipv6 ? AF_INET6 : AF_INET;
        for (struct addrinfo *i = found; i; i = i->ai_next) {
            const char *text = i->ai_family == family ? to_text(i->ai_addr, out->arena) : NULL;
            if (text)
                buf_put(out, &text, sizeof text);
        }
    }
    freeaddrinfo(found);
    return out->n ? OK : ERR_NOT_FOUND;
}

static const char *text_in(const struct buf *texts, size_t i)
{
    const char *text;
    memcpy(&text, texts->p + i * sizeof text, sizeof text);
    return text;
}

err_t address_resolve(const char *name, struct arena *a, const char **out)
{
    struct buf texts = buf_in(a);
    err_t err = resolve_all(name, false, &texts);
    *out = err == OK ? text_in(&texts, 0) : NULL;
    return err;
}

err_t address_of_interface(const char *interface, bool prefer_ipv6, struct arena *a,
                           const char **out)
{
    struct ifaddrs *all;
    *out = NULL;
    if (getifaddrs(&all) != 0)
        return ERR_NOT_FOUND;
    for (int pass = 0; pass < 2 && *out == NULL; pass++) {
        int family = (pass == 0) == prefer_ipv6 ? AF_INET6 : AF_INET;
        for (struct ifaddrs *i = all; i && *out == NULL; i = i->ifa_next)
            if (i->ifa_addr && i->ifa_addr->sa_family == family && !strcmp(i->ifa_name, interface))
                *out = to_text(i->ifa_addr, a);
    }
    freeifaddrs(all);
    return *out ? OK : ERR_NOT_FOUND;
}

struct address address_of_text(const char *text, uint16_t port)
{
    struct address a = {.port = port};
    if (inet_pton(AF_INET, text, a.ip) == 1)
        a.ip_bytes = 4;
    else if (inet_pton(AF_INET6, text, a.ip) == 1)
        a.ip_bytes = 16;
    else
        a.port = 0;
    return a;
}

/* Digits alone, 1 … 65535; 0: not a port. */
static uint16_t port_of(const char *text)
{
    uint32_t n = 0;
    for (const char *p = text; *p; p++) {
        if (*p < '0' || *p > '9' || (n = n * 10 + (uint32_t)(*p - '0')) > 65535)
            return 0;
    }
    return (uint16_t)n;
}

err_t addresses_of_endpoint(const char *text, uint16_t default_port, bool prefer_ipv6,
                            struct arena *a, struct addresses *out)
{
    struct in6_addr v6;
    *out = (struct addresses){0};
    char *host = arena_cstr(a, bytes_str(text)), *port = NULL;
    if (*host == '[') {
        char *end = strchr(++host, ']');
        if (end == NULL || (end[1] != 0 && end[1] != ':'))
            return ERR_INVALID;
        port = end[1] ? end + 2 : NULL;
        *end = 0;
        if (inet_pton(AF_INET6, host, &v6) != 1)
            return ERR_INVALID;
    } else if (inet_pton(AF_INET6, host, &v6) != 1 && (port = strchr(host, ':'))) {
        *port++ = 0;
    }
    uint16_t number = port ? port_of(port) : default_port;
    struct buf texts = buf_in(a);
    if (number == 0 || *host == 0)
        return ERR_INVALID;
    out->is_name = !is_number(host);
    TRY(resolve_all(host, prefer_ipv6, &texts));
    out->count = texts.n / sizeof(const char *);
    out->all = arena_array(a, struct address, out->count);
    for (size_t i = 0; i < out->count; i++)
        out->all[i] = address_of_text(text_in(&texts, i), number);
    return address_is_none(out->all[0]) ? ERR_INVALID : OK; /* an IPv6 address with a zone */
}

err_t address_of_endpoint(const char *text, uint16_t default_port, struct arena *a,
                          struct address *out)
{
    struct addresses found;
    TRY(addresses_of_endpoint(text, default_port, false, a, &found));
    *out = found.all[0];
    return OK;
}

bool address_is_loopback(const char *address)
{
    struct in_addr v4;
    struct in6_addr v6;
    if (inet_pton(AF_INET, address, &v4) == 1)
        return ntohl(v4.s_addr) >> 24 == 127;
    if (inet_pton(AF_INET6, address, &v6) != 1)
        return false;
    return IN6_IS_ADDR_LOOPBACK(&v6) || (IN6_IS_ADDR_V4MAPPED(&v6) && v6.s6_addr[12] == 127);
}

bool address_is_wildcard(const char *address)
{
    struct in_addr v4;
    struct in6_addr v6;
    if (inet_pton(AF_INET, address, &v4) == 1)
        return v4.s_addr == INADDR_ANY;
    return inet_pton(AF_INET6, address, &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6);
}
