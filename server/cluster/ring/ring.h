/* The token ring: the nodes, the tokens (vnodes) that each node owns, and the nodes that replicate
 * a token under a keyspace's replication strategy.
 *
 * Both structs are immutable once built, so any thread may read them. The code that publishes them
 * counts references. Placement matches Cassandra's for every token: SimpleStrategy and
 * NetworkTopologyStrategy of org.apache.cassandra.locator (5.0). Cassandra's replicas for the same
 * rings are recorded in tests/unit/cluster. */
#ifndef SERVER_CLUSTER_RING_RING_H
#define SERVER_CLUSTER_RING_RING_H

#include "cql/data/token.h"
#include "cql/schema/schema.h"

/* The most nodes that a ring may have. */
#define RING_NODES_MAX 4096

struct ring_node {
    struct uuid host_id;
    struct bytes dc, rack;
    const struct token *tokens;
    uint32_t tokens_count;
    /* ring_new() sets these: indexes into ring.dcs, and into the racks of its datacenter. */
    uint16_t dc_index, rack_index;
};
struct ring_dc {
    struct bytes name;
    uint32_t nodes_count, racks_count;
};
struct ring_token {
    struct token token;
    uint16_t node;
};
struct ring {
    struct arena arena;
    int refs; /* atomic */
    struct ring_node *nodes;
    uint32_t nodes_count;
    struct ring_dc *dcs; /* by name */
    uint32_t dcs_count;
    struct ring_token *tokens; /* ascending */
    uint32_t tokens_count;
    const struct token *cuts; /* as ring_new_cut() was given them */
    uint32_t cuts_count;
};

/* Makes a ring of copies of these nodes, with one reference. ERR_INVALID when two nodes claim one
 * token, a node has none, or there are too many nodes. */
err_t ring_new(const struct ring_node *nodes, size_t count, struct ring **out,
               struct fail *fail) MUST_USE;
/* Makes such a ring whose ranges also end at the tokens of `cuts` (ascending, each once). They have
 * the owner, and so the replicas, of the next token. */
err_t ring_new_cut(const struct ring_node *nodes, size_t count, const struct token *cuts,
                   uint32_t cuts_count, struct ring **out, struct fail *fail) MUST_USE;
/* Makes the ring that a cluster has while it goes over from one ring to another: it has the tokens
 * of both, so that each of its ranges lies within one range of either. `nodes` are the nodes of
 * both, which stand in the same order there, and say where a node is that has tokens in neither;
 * their own tokens are not looked at. Its nodes have the tokens of `before`, or of `after` if they
 * have none there. */
struct ring *ring_join(const struct ring_node *nodes, size_t count, const struct ring *before,
                       const struct ring *after);
/* Returns the index in `all` of each node of r; all nodes of r are there, in the same order. It
 * lies in a. */
const uint16_t *ring_map(const struct ring *r, const struct ring *all, struct arena *a);
struct ring *ring_ref(struct ring *r);
void ring_unref(struct ring *r);
/* Returns the index of the token whose range (previous token, token] holds t: that of the first
 * token >= t, or 0 behind the last. The ring must not be empty. */
uint32_t ring_find(const struct ring *r, struct token t);
/* Goes through all tokens, ascending, in pieces that have the same replicas: (*after, *to] is piece
 * i of 0 … tokens_count. Each ends at a token of the ring, but the last, which lies behind them and
 * has the replicas of the first. False if the piece is empty. */
static inline bool ring_piece(const struct ring *r, uint32_t i, struct token *after,
                              struct token *to)
{
    *after = i ? r->tokens[i - 1].token : TOKEN_MIN;
    *to = i < r->tokens_count ? r->tokens[i].token : TOKEN_MAX;
    return after->value < to->value;
}
/* Returns the datacenter of that name, or NULL. */
const struct ring_dc *ring_dc(const struct ring *r, struct bytes name);

enum { PLACEMENT_SETS_MAX = 32 };

/* The replicas of every range of a ring under one replication, nodes in the order in which the
 * strategy picks them: the first one is the range's primary replica. While ranges change their
 * replicas each has two sets of them, those before and those after the change, which both count. */
struct placement {
    int refs; /* atomic */
    struct ring *ring;
    uint16_t *nodes; /* tokens_count × width */
    uint16_t width;  /* replicas of a range at most */
    /* Replicas of each range: fewer than width where racks or nodes do not suffice */
    uint16_t *counts;
    /* Of each range which of its replicas are in which set. NULL: no range changes its replicas, so
     * all are in both. */
    struct placement_sets {
        uint32_t before, after; /* a bit for each replica, in their order */
    } *sets;
    /* With sets: references to the two placements that it was joined of. */
    struct placement *before, *after;
};
/* Places the replicas on a ring, to which it keeps a reference. LocalStrategy places nothing on a
 * ring and must not be asked for. */
struct placement *placement_new(struct ring *ring, const struct replication *r);
/* Makes the placement that counts while replicas go over from one placement to another: each range
 * has the replicas of `before`, and behind them those that only `after` has. ring: ring_join() of
 * the rings of the two. NULL if a range would have more than PLACEMENT_SETS_MAX replicas. */
struct placement *placement_join(struct ring *ring, struct placement *before,
                                 struct placement *after);
/* Change a placement that nobody else has yet. The first takes a node out of the replicas of range
 * i; the second takes it out of all ranges of two sets that only `after` would give it. */
void placement_leave_out(struct placement *p, uint32_t i, uint16_t node);
void placement_pass_over(struct placement *p, uint16_t node);
struct placement *placement_ref(struct placement *p);
void placement_unref(struct placement *p);
/* Returns the replicas of t, of both sets: indexes into ring->nodes, valid as long as p. */
static inline const uint16_t *placement_replicas(const struct placement *p, struct token t,
                                                 uint16_t *count)
{
    uint32_t i = ring_find(p->ring, t);
    *count = p->counts[i];
    return p->nodes + (size_t)i * p->width;
}
/* Returns which replicas of t are in which set. Only of a placement that has two. */
static inline struct placement_sets placement_sets(const struct placement *p, struct token t)
{
    return p->sets[ring_find(p->ring, t)];
}

/* A walk over the pieces of the ring (ring_piece()) of which a node is a replica, in either set:
 *     for (struct own_piece x = {0}; placement_next_own(p, node, &x);) */
struct own_piece {
    struct token after, to;
    const uint16_t *replicas;
    uint16_t replicas_count, own_index; /* replicas[own_index] is the node */
    uint32_t next;
};
bool placement_next_own(const struct placement *p, uint32_t node, struct own_piece *x);

#endif
