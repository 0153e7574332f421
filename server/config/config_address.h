/* Addresses as a configuration gives them: numbers, host names, network interfaces. */
#ifndef SERVER_CONFIG_CONFIG_ADDRESS_H
#define SERVER_CONFIG_CONFIG_ADDRESS_H

#include "cql/base/arena.h"
#include "cql/base/err.h"
#include "server/cluster/view.h"

/* Sets *out to the address that a name stands for, as text in a: a number stands for itself, and of
 * a host an IPv4 address goes before IPv6. The system's resolver may wait. ERR_NOT_FOUND: it is
 * neither an address nor a known host. ERR_UNAVAILABLE: no name server has answered; one may
 * later. */
err_t address_resolve(const char *name, struct arena *a, const char **out) MUST_USE;
/* Sets *out to the first address of a network interface of this machine, of the preferred family if
 * it has one there. ERR_NOT_FOUND: there is no such interface, or it has no address. */
err_t address_of_interface(const char *interface, bool prefer_ipv6, struct arena *a,
                           const char **out) MUST_USE;
/* Returns an address that is given as a number, with a port; none if the text is anything else. */
struct address address_of_text(const char *text, uint16_t port);
/* Reads "HOST", "HOST:PORT", "[IPv6]:PORT" or an IPv6 address, with a HOST as address_resolve()
 * takes it. ERR_INVALID: the text is not of this form. Other errors are those of
 * address_resolve(). */
err_t address_of_endpoint(const char *text, uint16_t default_port, struct arena *a,
                          struct address *out) MUST_USE;
/* Does the same, but gives all addresses of the host, in the resolver's order. Those of the
 * preferred family are taken if there are any, and otherwise those of the other. is_name says
 * whether HOST is a name, also if that does not resolve. */
struct addresses {
    struct address *all;
    size_t count;
    bool is_name;
};
err_t addresses_of_endpoint(const char *text, uint16_t default_port, bool prefer_ipv6,
                            struct arena *a, struct addresses *out) MUST_USE;
/* Both take an address as text, and return false for anything else. */
bool address_is_loopback(const char *address);
bool address_is_wildcard(const char *address);

#endif
