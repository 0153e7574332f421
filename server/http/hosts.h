/* Keeps web pages away from a port that trusts whoever reaches it. A foreign page shows itself in
 * Origin, or in Host if it has made its own name resolve to this node (DNS rebinding). */
#ifndef SERVER_HTTP_HOSTS_H
#define SERVER_HTTP_HOSTS_H

#include "server/http/connection.h"

/* What the Host header of a request may name. */
struct http_hosts {
    /* Names and addresses (IPv6 in brackets); NULL ends them. One with a port of its own,
     * "name:port", is taken as it stands. */
    const char *const *names;
    uint16_t port;
    /* The port listens on all addresses. Then Host may be any address, as none of these can be a
     * foreign page's name. */
    bool any_address;
    /* Clients come through mapped ports, load balancers and services. A request without Origin may
     * then name any port, any address, and any name that cannot be registered in the public DNS. */
    bool is_forwarded;
};

/* Is called from check_head(). Returns true, or refuses the request with 403 if its Host or its
 * Origin is foreign. Under TLS, the certificate vouches for Host. A request without Host passes, as
 * it is of HTTP/1.0, which no browser speaks. */
bool http_check_hosts(struct http_connection *c, const struct http_hosts *hosts);

#endif
