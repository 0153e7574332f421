/* The names by which HTTP clients may call a port of this node. */
#ifndef SERVER_RUN_HOST_NAMES_H
#define SERVER_RUN_HOST_NAMES_H

#include "server/config/config.h"
#include "server/http/hosts.h"

/* Returns those of a port that listens on this address. They live in the arena. */
struct http_hosts host_names_of(const struct config *c, const char *address, uint16_t port,
                                struct arena *a);

#endif
