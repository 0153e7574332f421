/* The other side of a session: what a participant does with VERB_REPAIR. One a node (on its shard
 * 0). A machine: it checks requests, keeps the registry of sessions (no two over the same range of
 * a table; each with a lease that every request renews), and says what the node's shards are to be
 * asked; the driver (server/repairer/repairer.h) asks all shards and gives the answers back for the
 * reply.
 *
 * A session whose coordinator is gone ends when that is known, or else when its lease does: purge
 * holds and exclusion are let go, nothing else is left of it. A coordinator that was started again
 * before anybody missed it ends its former sessions with its first new one. */
#ifndef REPAIR_REPLICA_H
#define REPAIR_REPLICA_H

#include "repair/session.h"

struct repair_replica;

struct repair_replica_options {
    int64_t lease_us;      /* 60 s */
    uint32_t sessions_max; /* at once; more: ERR_OVERLOADED */
};
struct repair_replica *repair_replica_new(const struct repair_replica_options *o);
void repair_replica_free(struct repair_replica *r);

/* What shards are to do; every shard does it for its part, but for ROWS and HEAL, which go to the
 * shard of the token. */
enum repair_ask_kind {
    ASK_FLUSH,    /* freeze now; done when all that the ranges had is flushed and summed */
    ASK_CHECK,    /* recompute the leaves of the ranges (store_check_begin) */
    ASK_HOLD,     /* horizons_hold() of the ranges */
    ASK_SUMS,     /* store_tree_sums() */
    ASK_TABLES,   /* likewise, one for each of `tables` */
    ASK_ENTRIES,  /* store_tree_entries(): merged by the driver in tree_entry_compare() order */
    ASK_ROWS,     /* store_tree_rows() */
    ASK_LEAVES,   /* store_tree_stream(), of one shard after another */
    ASK_TAKE,     /* write the items of the shard's tokens */
    ASK_HEAL,     /* store_heal() */
    ASK_REPAIRED, /* record the fact durably, horizons_repaired() */
    ASK_DAMAGE,   /* the request of wire.h: each shard adds its sets */
    ASK_RELEASE,  /* horizons_release() */
    ASK_FLOORS,   /* these three are the requests of wire.h: see server/paxos/settler.h */
    ASK_SETTLE,
    ASK_ERASE,
    ASK_RANGE_SUMS /* store_tree_sums() of each of `ranges` */
};
struct repair_ask {
    enum repair_ask_kind kind;
    struct uuid session, table_id;
    uint64_t incarnation;
    const struct repair_range *ranges; /* TAKE: none; SUMS: bounds instead */
    size_t ranges_count;
    const struct token *bounds;
    size_t bounds_count; /* of ranges: count + 1 */
    const struct repair_table *tables;
    size_t tables_count;
    bool with_others;       /* FLUSH: whatever table has something in memory */
    bool has_failed;        /* DAMAGE */
    bool asks_grid;         /* HOLD: the answer may have grid_bits */
    struct token after, to; /* ENTRIES: where the first of the ranges begins and the last ends */
    /* ENTRIES: as the replica machine gave it last (opaque to the other node), or empty */
    struct bytes position;
    size_t bytes_max;
    struct bytes pk;
    struct token token;
    const struct tree_entry *keys;
    size_t keys_count;
    struct stream_receiver receiver; /* LEAVES */
    /* TAKE: in the request, as long as that lives */
    struct bytes mutations;
    struct bytes floors;   /* FLOORS: likewise */
    int64_t floor_s;       /* SETTLE */
    struct recency recent; /* ENTRIES */
    int64_t horizon_s, frozen_s;
    bool all_replicas;
    /* REPAIRED: the fact is one of the table's whole keyspace, which has this id. */
    bool is_whole;
    struct uuid keyspace_id;
    struct mono_us began; /* REPAIRED: when this node has prepared the session */
    /* It serves CURRENT_SUMS. The driver follows this FLUSH with RANGE_SUMS, and then RELEASE. */
    bool is_sessionless;
    /* Of such a FLUSH: an earlier one with this parent has flushed what is needed. */
    bool skips_flush;
    struct uuid parent;
};

static inline bool repair_ask_is_for_paxos(const struct repair_ask *a)
{
    return a->kind == ASK_FLOORS || a->kind == ASK_SETTLE || a->kind == ASK_ERASE;
}
/* Returns how many sums answer it. */
static inline size_t repair_ask_sums(const struct repair_ask *a)
{
    if (a->kind == ASK_RANGE_SUMS)
        return a->ranges_count;
    return a->kind == ASK_SUMS ? a->bounds_count - 1 : a->tables_count;
}

/* What to do with a request. All pointers live until the next call with the same r. */
enum repair_step {
    REPLICA_REPLY, /* err and reply are ready */
    REPLICA_ASK,   /* ask, then repair_replica_answer() with what the shards said */
    /* Begin the ask (FLUSH, CHECK, SETTLE, ERASE: they take long) and reply now;
     * repair_replica_finished() when it is done */
    REPLICA_START
};
enum repair_step repair_replica_request(struct repair_replica *r, struct now now, uint16_t from,
                                        const struct schema *schema, struct bytes request,
                                        struct repair_ask *ask, err_t *err, struct buf *reply);
/* Of this range, before PREPARE is answered: the least horizon and freeze facts this replica has
 * (horizon_of_range()); asked of shard 0. */
typedef int64_t repair_horizon_of(void *ctx, const struct table *t, struct token after,
                                  struct token to, int64_t *frozen_s);
void repair_replica_set_horizons(struct repair_replica *r, repair_horizon_of *of, void *ctx);
/* Makes the reply of an ask that is answered: sums of SUMS (added over the shards), entries of
 * ENTRIES, operations of ROWS. */
struct repair_answer {
    err_t err;
    const struct tree_sum *sums; /* repair_ask_sums() */
    /* ENTRIES: merged tree_entry_put() form; ROWS: operations; LEAVES: mutations; FLOORS and
     * DAMAGE: the whole reply. */
    struct bytes bytes;
    struct bytes position; /* ENTRIES, LEAVES: where to go on; empty when !more */
    bool more;
    size_t done; /* ROWS: keys that are answered; LEAVES: rows */
    bool lacks;  /* HOLD: some shard has lost rows of the ranges, and not got them back */
    /* HOLD: the ranges have too much data here, and need a grid of so many bits. Else 0. */
    uint8_t grid_bits;
};
void repair_replica_answer(const struct repair_ask *ask, const struct repair_answer *a,
                           struct buf *reply);
/* An ask that REPLICA_START began has ended; or the driver has refused an ask of any kind
 * with that err. Whoever did not hear of a refusal asks again, and must not be told then that it is
 * under way or done. */
void repair_replica_finished(struct repair_replica *r, const struct uuid *session,
                             enum repair_ask_kind kind, err_t err);
/* A FLUSH without a session has succeeded. */
void repair_replica_flushed(struct repair_replica *r, const struct uuid *parent);
/* That node is down since then: the leases of its sessions end, but for those that it has asked for
 * since. Whoever asks is alive, though this node may hear of it late. May be told again and
 * again. */
void repair_replica_lost(struct repair_replica *r, uint16_t coordinator, struct mono_us since);
/* Sessions whose lease has ended: their asks to release, one a call, until false. */
bool repair_replica_expired(struct repair_replica *r, struct now now, struct repair_ask *ask);
struct mono_us repair_replica_deadline(const struct repair_replica *r);

/* For nodetool and metrics: what is going on here. */
struct repair_replica_session {
    struct uuid id, parent, table_id;
    uint16_t coordinator;
    struct mono_us began;
    bool preview;
};
/* Does this node take part in a session of some of these ranges: one that is begun now would be
 * refused. */
bool repair_replica_is_busy(const struct repair_replica *r, const struct uuid *table_id,
                            const struct repair_range *ranges, size_t count);
size_t repair_replica_list(const struct repair_replica *r, struct repair_replica_session *out,
                           size_t max);

#endif
