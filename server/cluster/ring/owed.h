/* Ranges that a member has missed: it was down when it was to get them, and the others went on
 * without it. The ring makes it a replica of them, but it is none until it has copied them, as any
 * replica does that gains a range (change.h). They are part of the metadata log's state, so all
 * nodes leave out the same replicas. */
#ifndef SERVER_CLUSTER_RING_OWED_H
#define SERVER_CLUSTER_RING_OWED_H

#include "cql/base/buf.h"
#include "server/cluster/ring/ring.h"

/* (after, to]; it goes around the end of the ring unless after < to. */
struct owed_range {
    struct token after, to;
};
/* What one member has missed of a keyspace: ascending by `to`, at least one range. */
struct owed {
    struct bytes keyspace;
    struct uuid host_id;
    const struct owed_range *ranges;
    uint32_t count;
};
/* Zeroed: nobody has missed anything. */
struct owed_list {
    const struct owed *items;
    uint32_t count;
};

/* Returns a copy that lies in a, without what `keeps` is not true of. keeps may be NULL. */
struct owed_list owed_copy(const struct owed_list *l, struct arena *a,
                           bool (*keeps)(void *ctx, const struct owed *m), void *ctx);
bool owed_has(const struct owed_list *l, const struct uuid *host_id);
/* True if the same is missed of a keyspace in one list as of another keyspace in the other. */
bool owed_is_same(const struct owed_list *a, struct bytes keyspace_a, const struct owed_list *b,
                  struct bytes keyspace_b);

/* Makes the ring of these nodes, cut where missed ranges begin and end, as each of its ranges has
 * the same replicas throughout. made: NULL, or a ring that is returned if it is the same one.
 * Errors are those of ring_new(). */
err_t owed_ring(const struct owed_list *l, struct ring *made, const struct ring_node *nodes,
                size_t count, struct ring **out, struct fail *fail) MUST_USE;
/* Places the replicas of a keyspace on such a ring, but for those that have missed their ranges. */
struct placement *owed_place(const struct owed_list *l, struct ring *ring, struct bytes keyspace,
                             const struct replication *r);

/* As bytes; both directions are exact. What is no such list sets c->bad. What is read lies in a. */
void owed_put(struct buf *out, const struct owed_list *l);
struct owed_list owed_read(struct cur *c, struct arena *a);

#endif
