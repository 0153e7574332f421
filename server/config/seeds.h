/* The seeds as the configuration names them, and the addresses for which they stand. */
#ifndef SERVER_CONFIG_SEEDS_H
#define SERVER_CONFIG_SEEDS_H

#include "server/config/config_address.h"

enum { SEEDS_MAX = 1000 };

struct seed_names {
    /* Each is as address_of_endpoint() takes it. */
    const char *const *names;
    size_t count;
    /* This node, as it listens and as others know it; and the names by which the configuration
     * gives these addresses, or NULL. */
    struct address listen, broadcast;
    const char *own_names[2];
};

struct seeds {
    /* In the order of the names, without duplicates. The addresses of one name ascend, so all nodes
     * agree on the first seed. This node is there by its broadcast address. */
    const struct address *all;
    size_t count;
    /* For each name, the error of addresses_of_endpoint(), or ERR_FULL if there are too many. */
    const err_t *errors;
    /* Some seed is a host name; and some such name has no address now. */
    bool has_names, is_incomplete;
};

/* The result is in the arena. The system's resolver may wait. Any thread may call it. */
struct seeds seeds_resolve(const struct seed_names *n, struct arena *a);

#endif
