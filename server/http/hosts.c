/* See hosts.h. */
#include "server/http/hosts.h"

#include <stdlib.h>

/* Returns "NAME" of "NAME" or "NAME:PORT". */
static struct bytes name_of(const char *host)
{
    const char *bracket = *host == '[' ? strchr(host, ']') : NULL;
    const char *colon = strchr(bracket ? bracket : host, ':');
    return bytes_of(host, colon ? (size_t)(colon - host) : strlen(host));
}

static bool is_address(struct bytes name)
{
    if (name.n && name.p[0] == '[')
        return memchr(name.p, ']', name.n) == name.p + name.n - 1;
    return name.n && strspn((const char *)name.p, "0123456789.") >= name.n;
}

/* A single label, as of a container, or a name below a private top-level domain: those of RFC 6761,
 * RFC 6762 and ICANN, and that of Kubernetes' services. */
static bool is_private(struct bytes name)
{
    static const char *const domains[] = {"localhost", "local", "internal", "svc"};
    const uint8_t *dot = memrchr(name.p, '.', name.n);
    if (dot == NULL)
        return name.n > 0;
    name.n -= name.p[name.n - 1] == '.'; /* the root */
    dot = memrchr(name.p, '.', name.n);
    struct bytes last = bytes_skip(name, dot ? (size_t)(dot - name.p) + 1 : 0);
    for (size_t i = 0; i < sizeof domains / sizeof *domains; i++)
        if (bytes_equal_nocase(last, bytes_str(domains[i])))
            return true;
    return false;
}

static bool is_port(const char *rest, uint16_t port)
{
    char *end;
    return *rest == 0 ||
           (rest[1] >= '0' && rest[1] <= '9' && strtol(rest + 1, &end, 10) == port && *end == 0);
}

static bool is_own_host(const struct http_hosts *hosts, const char *host, bool is_forwarded)
{
    struct bytes name = name_of(host);
    if (is_forwarded && (is_address(name) || is_private(name)))
        return true;
    bool has_port = is_forwarded || is_port(host + name.n, hosts->port);
    for (const char *const *own = hosts->names; own && *own; own++)
        if (bytes_equal_nocase(bytes_str(host), bytes_str(*own)) ||
            (has_port && bytes_equal_nocase(name, bytes_str(*own))))
            return true;
    return hosts->any_address && has_port && is_address(name);
}

static bool is_own_origin(const struct http_connection *c)
{
    const char *origin = http_value(&c->message, HEADER_ORIGIN), *scheme = http_scheme(c);
    size_t n = strlen(scheme);
    return c->message.seen[HEADER_HOST] && !strncmp(origin, scheme, n) &&
           bytes_equal_nocase(bytes_str(origin + n), http_header(&c->message, HEADER_HOST));
}

bool http_check_hosts(struct http_connection *c, const struct http_hosts *hosts)
{
    const struct http_message *m = &c->message;
    bool has_origin = m->seen[HEADER_ORIGIN];
    if (!c->secured && m->seen[HEADER_HOST] &&
        !is_own_host(hosts, http_value(m, HEADER_HOST), hosts->is_forwarded && !has_origin))
        return http_refuse_head(
            c, 403,
            "the Host header does not name this node; the option admin_hosts can add names");
    return !has_origin || is_own_origin(c) ||
           http_refuse_head(c, 403, "cross-origin requests are refused");
}
