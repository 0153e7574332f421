/* Walks through the ring range by range, as does a scan that is divided among the nodes. */
#ifndef SERVER_COORD_RING_WALK_H
#define SERVER_COORD_RING_WALK_H

#include "cql/data/read.h"
#include "server/coord/replicas.h"

/* Finds the replicas of the tokens right behind `after`, which is below `until`. Returns the last
 * token that has the same ones for certain, and at most `until`. */
static inline struct token ring_walk_step(const struct view *v, const struct keyspace *ks,
                                          struct token after, struct token until,
                                          struct replicas *out)
{
    struct token first = {after.value + 1};
    struct token to = v->ring->tokens[ring_find(v->ring, first)].token;
    replicas_in(v, ks, first, out);
    return to.value < first.value || to.value > until.value ? until : to;
}

/* Returns the position behind a row of t. It is not set if pk is empty. */
static inline struct read_position ring_walk_position(const struct table *t, struct bytes pk,
                                                      struct bytes ck)
{
    return (struct read_position){.set = pk.n > 0,
                                  .pk = pk,
                                  .partition_done = t->ck_count == 0,
                                  .rows_begun = true,
                                  .ck = ck};
}

#endif
