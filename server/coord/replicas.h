/* Which replicas a request goes to, and which of their answers satisfy it. One function in level.c
 * decides that for all who ask: before a request is sent, while answers come, when replicas fail,
 * and where replicas are made equal. Sources: Cassandra's ReplicaPlans and ConsistencyLevel. Pure
 * functions; nothing is kept but the latencies by which replicas are ordered. */
#ifndef SERVER_COORD_REPLICAS_H
#define SERVER_COORD_REPLICAS_H

#include "cql/base/prng.h"
#include "cql/base/time.h"
#include "cql/data/consistency.h"
#include "server/cluster/view.h"
#include "server/coord/range_limit.h"
#include "server/coord/replica_plan.h"
#include "server/coord/table_metrics.h"

/* How a node divides its tokens among its shards, and its datacenter. */
struct topology {
    uint16_t shards;
    uint8_t ignore_msb;
    struct bytes local_dc;
};
/* Returns the shard that owns a token. */
static inline uint16_t topology_shard(const struct topology *t, struct token token)
{
    return (uint16_t)token_shard(token, t->shards, t->ignore_msb);
}

/* Keeps how fast every node answered lately that this shard reads from. It orders the replicas
 * within a datacenter, as Cassandra's dynamic snitch does: samples decay exponentially, and
 * dynamic_snitch_badness_threshold keeps the order of proximity unless a replica is so much worse.
 * Policies of speculative retry wait for its percentiles. Each shard has one. */
struct latency;
struct latency *latency_new(uint64_t seed);
void latency_free(struct latency *l);
void latency_sample(struct latency *l, member_number node, int64_t us);
/* Returns the time within which that percentage (0 to 100) of all reads was answered lately (it may
 * be as it was a few reads ago), or -1
 * before there are enough of them. */
int64_t latency_percentile_us(struct latency *l, double percentile);

/* What the configuration says of coordinators. Some of it can be changed while the node runs:
 * server/shard/settings.def. */
struct coord_limits {
    bool hinted_handoff_enabled;
    /* Datacenters whose nodes get no hints. */
    const struct bytes *hints_disabled_dcs;
    size_t hints_disabled_dcs_count;
    int64_t max_hint_window_us;
    /* max_hints_size_per_host, and what all shards hold, by member number. 0 and NULL: there is no
     * limit. See hint_limit.h. */
    int64_t hint_bytes_max;
    _Atomic int64_t *hint_bytes;
    /* How many hints a shard stores at a time. Others wait in line. */
    uint32_t hints_in_progress_max;
    double dynamic_badness_threshold;
    /* Counts the reads of ranges that are under way on all shards of the node. NULL: each shard
     * counts its own. */
    struct range_limit *ranges;
    /* How many tombstones a read of a key or range may meet on a replica before its client is
     * warned, and before it fails. 0: any number. */
    int64_t tombstones_warn, tombstones_max;
    /* The same for the bytes of rows that it takes from a replica. */
    int64_t read_bytes_warn, read_bytes_max;
    /* The most bytes of one shard that a scan holds before their turn. 0: any amount. */
    uint32_t ahead_bytes_max;
    /* Hints are stored, and none is delivered. */
    bool hints_paused;
};

/* What all requests that a shard coordinates share. */
struct coord_env {
    uint16_t self; /* the shard's endpoint */
    const struct topology *topology;
    /* The newest view that the shard has. A request holds a reference to the one that judges it. */
    struct view *view;
    struct latency *latency;
    struct prng *random;
    struct now now; /* the time of the turn */
    /* NULL: no hints are kept. */
    const struct coord_limits *limits;
    /* Returns the horizon of a table at a token: the deletion time up to which this node knows that
     * tombstones may be purged on all replicas. NULL: it knows of none. */
    int64_t (*horizon_at)(const void *ctx, const struct table *t, struct token token,
                          int64_t now_s);
    /* Returns the second at which the last repair of the token with all replicas froze, or
     * INT64_MIN. It is NULL if horizon_at is. */
    int64_t (*repaired_at)(const void *ctx, const struct table *t, struct token token);
    const void *horizon_ctx;
    /* Hints that are being stored, and those that wait until they may be. */
    uint32_t hints_in_progress;
    struct spread_hint *hints_waiting, *hints_waiting_last;
    /* A struct hint_amount for each member number. They include the hints from before the start
     * once those have been measured. */
    struct buf hint_amounts;
    bool has_measured_hints;
    /* What control has not been told yet about hints; or NULL. */
    struct hint_news *hint_news;
    /* How long keepers of batches, and nodes that pass a write on in a far datacenter, have lately
     * taken at the most: see spread_note_trip(). 0: not known. */
    int64_t keeper_us, forwarder_us;
    /* The last of either for which another had to be asked, and until when others are preferred. */
    member_number overtaken;
    struct mono_us overtaken_until;
    /* Reads of ranges in a cluster: see read_replicated.c. */
    struct range_limit own_ranges;
    uint32_t ranges_waiting;
    uint32_t reads_ahead; /* queries that read keys ahead: see read_ahead.c */
    /* For shards that are overloaded: see window.h. */
    struct window *windows;
    uint32_t windows_count;
    uint64_t hints_stored, batches_stored;
    /* Of coord_timeuuid() and coord_hint_id(). */
    int64_t last_ticks, last_hint_ticks;
    uint64_t clock_seq_node;
    struct coord_metrics metrics;
    struct tables_metrics tables;
};
/* True if replicas are chosen by how they have answered: dynamic_snitch. */
static inline bool coord_goes_by_latency(const struct coord_env *e)
{
    return e->latency && (e->limits == NULL || e->limits->dynamic_badness_threshold < 1e300);
}
/* Writes the next time UUID into out, 16 bytes. Batches are known by them; they ascend on a shard,
 * whatever its clock does while the node runs. */
void coord_timeuuid(struct coord_env *e, uint8_t *out);
/* Writes the id of the next hint into out, a time UUID too. It is above all that were drawn, and
 * above all that coord_hint_read() was told: hints are delivered, and taken out, in the order of
 * their ids, and the clock may have been set back while the node was down. */
void coord_hint_id(struct coord_env *e, uint8_t *out);
void coord_hint_read(struct coord_env *e, const uint8_t *id);

/* The replicas of a token as a view has them, live or not, in natural order. Sets of them are bits,
 * in that order. */
enum { REPLICAS_MAX = PLACEMENT_SETS_MAX };
struct replicas {
    const struct view *view;   /* must outlive this */
    const struct keyspace *ks; /* which level_check() names in its error */
    /* While the range changes its replicas two sets of them count, each by its replication. Else
     * the two are the same. */
    const struct replication *replication, *next_replication;
    uint32_t before, after;
    /* After replicas_add_spares(): the replication that decides which levels need a second copy.
     * Nodes that are in neither set are its spares. Else NULL. */
    const struct replication *asked;
    /* The datacenter that LOCAL levels mean; null: this node's. */
    struct bytes local_dc;
    uint16_t count;
    uint16_t nodes[REPLICAS_MAX]; /* indexes into view->members */
    /* What level_note() has found of a level: so many of the voters satisfy it. needed 0: nothing
     * that can be said so shortly. */
    struct {
        uint16_t cl;
        int32_t needed;
        uint32_t voters;
    } noted;
};
/* Returns the set that has only this replica. */
static inline uint32_t bit(uint32_t replica)
{
    return UINT32_C(1) << replica;
}
/* Returns the first replica of a set that is not empty. */
static inline uint32_t lowest_bit(uint32_t set)
{
    return (uint32_t)__builtin_ctz(set);
}
static inline bool replicas_are_changing(const struct replicas *all)
{
    return all->before != all->after || all->replication != all->next_replication || all->asked;
}
/* Finds the replicas of a token under a view: this node alone for LocalStrategy, none for a
 * keyspace that the view does not have. */
void replicas_in(const struct view *v, const struct keyspace *ks, struct token token,
                 struct replicas *out);
/* The same under the newest view. */
static inline void replicas_of(const struct coord_env *e, const struct keyspace *ks,
                               struct token token, struct replicas *out)
{
    replicas_in(e->view, ks, token, out);
}
/* Makes them the nodes that a write of that token at that level goes to: adds the keyspace's spares
 * if the level needs a second copy (replication_needs_spares()). Reads never ask spares. */
void replicas_add_spares(struct replicas *all, struct token token, uint16_t cl);
/* Finds the nodes that a write at any level may go to, under the newest view. These also vote on
 * conditional updates. */
static inline void replicas_with_spares(const struct coord_env *e, const struct keyspace *ks,
                                        struct token token, struct replicas *out)
{
    replicas_of(e, ks, token, out);
    replicas_add_spares(out, token, CL_ALL);
}
/* True if something is attached to a mutation of that token (cql/data/attached.h) which they do not
 * store with it: it has other replicas, or on one of them another shard. */
bool replicas_lack_attached(const struct replicas *all, struct token token, struct bytes mutation);
/* True if a node, an index into the view's members, is one of them. */
bool replicas_have(const struct replicas *all, uint32_t node);
/* True if this node must refuse (ERR_STALE_EPOCH) to lead or vote on a request that was planned in
 * that epoch. view_refuses() is not enough: the node may have been a replica only in a view that it
 * has skipped. */
bool replicas_refuse(const struct replicas *all, uint64_t epoch, const struct uuid *table_id);
/* Returns those of them that are up, so far as the view knows. */
uint32_t replicas_up(const struct replicas *all);
/* Those that neither join the cluster nor leave it. The others may be gone at any moment, without a
 * fault: nobody should depend on them for more than their own answer. */
uint32_t replicas_settled(const struct replicas *all);
static inline uint32_t replicas_all(const struct replicas *all)
{
    return (uint32_t)((UINT64_C(1) << all->count) - 1);
}

/* --- Consistency levels --------------------------------------------------------------------------
 *
 * A level is a list of terms. A term names some replicas of the token, and how many votes of them
 * it needs; each replica has one, but for QUORUM a keyspace may give those of a datacenter more
 * (option `quorum`). Those replicas satisfy a level that satisfy each of its terms.
 * Most levels have one term over all replicas, LOCAL levels one over those of this node's
 * datacenter, EACH_QUORUM one for each datacenter. While the range changes its replicas a level has
 * the terms of the old ones, and also those of the new ones. With spares, a level that needs
 * several copies by the replication that was asked for has one more term: any two nodes. */

/* True for SERIAL and LOCAL_SERIAL. */
static inline bool level_is_serial(uint16_t cl)
{
    return cl == CL_SERIAL || cl == CL_LOCAL_SERIAL;
}
/* True if the level counts only replicas of this node's datacenter. */
bool level_is_local(uint16_t cl);
/* Returns how many replicas, or votes, a level waits for under a replication: Cassandra's
 * blockFor. */
int32_t level_block_for(uint16_t cl, const struct replication *r, struct bytes local_dc);
/* True if no single replica satisfies the level under that replication. */
bool level_needs_several(uint16_t cl, const struct replication *r, struct bytes local_dc);
/* Returns the datacenter that LOCAL levels mean for these replicas. */
struct bytes replicas_local_dc(const struct replicas *all);
/* Notes in `all` what a level asks of these replicas, so that the functions below need not find it
 * out again at each answer. Whoever changes `all` afterwards notes it anew. */
void level_note(uint16_t cl, struct replicas *all);
/* Judges a request before anything is sent. ERR_UNAVAILABLE if `up`, the replicas that may be
 * asked, do not satisfy the level; ERR_INVALID or ERR_PROTOCOL if the level is not for a read, or
 * for a write, at all. fail may be NULL. */
err_t level_check(uint16_t cl, const struct replicas *all, uint32_t up, bool write,
                  struct fail *fail) MUST_USE;
/* True if the replicas that acknowledged satisfy the level. ANY is satisfied by a stored hint,
 * too. */
bool level_reached(uint16_t cl, const struct replicas *all, uint32_t acked, bool hinted);
/* True if the level can be reached without the replicas that failed. */
bool level_is_possible(uint16_t cl, const struct replicas *all, uint32_t failed);
/* True if a level that is not possible any more may be so by a newer view: the range changes its
 * replicas, and only silent ones are missing, whom either the old or the new set does without. They
 * may have gone as the change was given up, or done. errs: what each of `failed` has answered; OK:
 * it was not asked. */
bool level_awaits_view(uint16_t cl, const struct replicas *all, uint32_t failed, const err_t *errs);
/* True if a replica has a vote that the level still lacks when those of `acked` have given
 * theirs. */
bool level_lacks(uint16_t cl, const struct replicas *all, uint32_t acked, uint16_t replica);
/* Returns the weakest level whose acknowledged writes are all in an answer that is made of what the
 * replicas `used` have; ANY: none is. Where TWO or THREE are a quorum, or all, they are called
 * so. */
uint16_t level_contained(const struct replicas *all, uint32_t used);
/* Counts what a client is told of a request that has failed: how many replicas the level waits for,
 * and how many of them acknowledged (of EACH_QUORUM no more than each datacenter's quorum). While
 * the range changes its replicas these are of the set that is short. */
void level_count(uint16_t cl, const struct replicas *all, uint32_t acked, int32_t *required,
                 int32_t *received);
/* Returns how many votes these replicas have at the level, as it counts before a change. */
int32_t level_votes(uint16_t cl, const struct replicas *all, uint32_t set);
/* Returns the replicas whose votes the level counts; those of any datacenter for EACH_QUORUM. */
uint32_t level_voters(uint16_t cl, const struct replicas *all);
/* True if stand-ins may help to reach the level: see sloppy.c. */
bool level_may_be_sloppy(uint16_t cl, const struct replicas *all);
/* True if replicas may be made equal without those of `absent`: no write that was acknowledged at a
 * quorum, be it of all replicas or of one datacenter's, can be on absent ones only. */
bool replicas_may_lack(const struct replicas *all, uint32_t absent);

/* True if a range can do without some of its replicas after a change: the others reach each quorum
 * that all of them reach. The quorum of a datacenter with the same replicas does not count. */
bool replicas_can_wait_for(const struct replicas *all, uint32_t some);

/* Whom a read asks. */
struct contacts {
    uint8_t count;
    /* Indexes into the nodes of the token's replicas, the best one first. */
    uint8_t replicas[REPLICAS_MAX];
};
/* Orders those of `replicas` that the level may ask, the best first. They are ordered by enum
 * doubt, and then by distance: this node, its rack, its datacenter by latency, the others. While
 * the range changes its replicas, those that stay come first, as they count twice. plan may be
 * NULL. */
void read_ranking(uint16_t cl, const struct coord_env *e, const struct replicas *all,
                  const struct replica_plan *plan, uint32_t replicas, struct contacts *out);
/* Chooses the first live replicas in that order that satisfy the level, and none of `without`.
 * Errors are those of level_check(). */
err_t read_contacts(uint16_t cl, const struct coord_env *e, const struct replicas *all,
                    const struct replica_plan *plan, uint32_t without, struct contacts *out,
                    struct fail *fail) MUST_USE;

/* How far a request has come, for its session. */
enum coord_progress {
    COORD_WAIT, /* nothing to tell the client yet */
    /* The client is to be answered now. Messages are still out, and the request's memory is lent
     * with them. */
    COORD_DECIDED,
    /* Nothing is out any more. The client is to be answered now if it was not before. */
    COORD_ENDED,
};

#endif
