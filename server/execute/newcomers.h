/* Connections that have not said yet who they are: bounded, and whoever is alone at his address
 * stays while another address has many. All ports use this rule, also the one for other nodes. */
#ifndef SERVER_EXECUTE_NEWCOMERS_H
#define SERVER_EXECUTE_NEWCOMERS_H

#include "cql/base/bytes.h"
#include "cql/base/list.h"

enum { NEWCOMER_PLACES = 256 };

struct newcomers {
    struct list list; /* the oldest first */
    uint32_t count, max;
    uint32_t counts[NEWCOMER_PLACES]; /* by a hash of the address */
};

/* Lies in what the connection is. One that is all zeros is in no list. */
struct newcomer {
    struct list item;
    uint8_t place;
};

void newcomers_init(struct newcomers *n, uint32_t max);
/* Adds one. `client` is the part of its address that stands for a machine. If there are too many
 * then, it returns who has to go: the oldest of the address with the most. It is not removed yet.
 * NULL: all may stay. */
struct newcomer *newcomers_add(struct newcomers *n, struct newcomer *one, struct bytes client);
/* Takes one out, if it is in: it has said who it is, or has gone. */
void newcomers_remove(struct newcomers *n, struct newcomer *one);

#endif
