/* Some replicas of one table, repair sessions over them, and messages between the two that take
 * their time, change places, get lost. The replicas' machines (repair/replica.h) and the sessions
 * (repair/session.h) are the real ones; what a shard is asked is answered from a naive store:
 * partitions as answers of reads, memtable and level told apart, entries that can be damaged,
 * leaves whose stored sums are wrong. */
#ifndef TESTS_UNIT_REPAIR_REPAIR_CLUSTER_H
#define TESTS_UNIT_REPAIR_REPAIR_CLUSTER_H

#include "cql/base/prng.h"
#include "cql/data/read.h"
#include "repair/replica.h"
#include "storage/level/level.h"

enum { CLUSTER_REPLICAS = 5, CLUSTER_SESSIONS = 4, CLUSTER_GC_GRACE_S = 6400 };

struct cluster_partition {
    struct token token;
    struct bytes pk;
    struct buf slice; /* result_begin_partition() … OP_END */
};

struct cluster_damage {
    struct buf pk, ck;
    uint8_t kind;
};

struct cluster_replica {
    uint16_t member;
    bool down, has_full_disk; /* that refuses the record of a repair */
    bool has_late_hole;       /* it tells of that only at the end of a session */
    struct repair_replica *machine;
    struct cluster_partition *parts;
    size_t count, cap;
    struct buf *mem; /* mutations */
    size_t mem_count;
    struct cluster_damage *damage;
    size_t damage_count;
    struct tree_sum *leaf; /* stored sums, by leaf, at sums_horizon_s */
    uint8_t *leaf_valid;
    uint8_t *leaf_wrong; /* the stored sum is off by that */
    int64_t sums_horizon_s, horizon_s, frozen_fact_s;
    size_t holds;                               /* not released yet */
    uint64_t checks, flushes, heals, asked[32]; /* by enum repair_ask_kind */
};

struct cluster_session {
    struct repair_session *machine;
    bool over;
    struct repair_outcome outcome;
    struct repair_session_options options;
    uint64_t requests, request_bytes, reply_bytes; /* to others than self */
};

struct cluster_event;

struct cluster {
    struct prng random;
    struct now now;
    struct schema *schema;
    const struct table *table;
    struct arena arena;
    struct read_command cmd;
    struct cluster_replica replicas[CLUSTER_REPLICAS];
    size_t replicas_count;
    struct cluster_session sessions[CLUSTER_SESSIONS];
    size_t sessions_count;
    struct cluster_event *events;
    size_t events_count, events_cap;
    int64_t latency_us_max;
    /* Replicas of another datacenter, and how much longer the way there is. */
    bool far[CLUSTER_REPLICAS];
    int64_t far_us;
    uint32_t loss_permille;
    uint64_t delivered; /* messages so far */
    uint64_t steps_max;
    struct buf expected; /* the merge of all that was written anywhere */
    bool track;          /* keep it */
    /* While this is set, random writes are also kept for cluster_deliver_kept(). */
    bool keeps_writes;
    struct buf kept;
    /* Hooks; NULL: none. */
    void (*mangle)(struct cluster *w, size_t replica, enum repair_ask_kind kind, struct buf *reply);
    void (*on_message)(struct cluster *w);
    void (*on_ask)(struct cluster *w, size_t replica, const struct repair_ask *ask);
    /* True if a list that may leap misses a quarter of the recent entries. */
    bool leaps_miss;
    /* Bugs to be found. */
    bool forgets_last_token, sends_no_tombstones;
};

void cluster_init(struct cluster *w, uint64_t seed, size_t replicas);
void cluster_free(struct cluster *w);

/* A mutation's operations of pk go to replica: memtable, or straight into the level. */
void cluster_put(struct cluster *w, size_t replica, struct bytes pk, struct bytes ops,
                 bool flushed);
/* A random change to some replicas (each with the chance of `percent`). */
void cluster_random_write(struct cluster *w, uint32_t percent, bool flushed);
void cluster_random_fill(struct cluster *w, size_t mutations, uint32_t percent);
/* Writes the kept writes to all replicas. */
void cluster_deliver_kept(struct cluster *w);
/* Writes new keys in bulk: then cluster_sort(). */
void cluster_fill(struct cluster *w, size_t replica, struct bytes pk, struct bytes ops);
void cluster_sort(struct cluster *w);
void cluster_flush(struct cluster *w, size_t replica);
/* Drops what may be purged. */
void cluster_purge(struct cluster *w, size_t replica, int64_t horizon_s);
/* Damages the nth entry (modulo their number); false: there is none. */
bool cluster_damage(struct cluster *w, size_t replica, uint64_t nth);
size_t cluster_damaged(const struct cluster *w);
void cluster_restart(struct cluster *w, size_t replica);

/* Begins a session of all replicas over all tokens (change options in between): returns its
 * index. */
struct repair_session_options cluster_options(struct cluster *w);
size_t cluster_begin(struct cluster *w, const struct repair_session_options *o);
/* Until all sessions are over; fails the test when that takes for ever. */
void cluster_run(struct cluster *w);
/* One event; false: nothing is to happen. */
bool cluster_step(struct cluster *w);
/* cluster_begin(), cluster_run(), the outcome; must be OK. */
struct repair_outcome cluster_repair(struct cluster *w, const struct repair_session_options *o);
/* All replicas have the same, and (with track) what was written. */
void cluster_expect_equal(struct cluster *w);
bool cluster_is_equal(struct cluster *w);
void cluster_session_forget(struct cluster *w, size_t session);
void cluster_session_free(struct cluster *w, size_t session);

#endif
