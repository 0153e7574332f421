/* What the files of the profile `deletions` share. Its table is ks.t (p, c, v). Each row is written
 * by one statement, and has its own number as c. Sets of rows and of nodes are bits. */
#ifndef TESTS_SIM_DELETIONS_PRIV_H
#define TESTS_SIM_DELETIONS_PRIV_H

#include "tests/sim/deletions.h"
#include "tests/sim/lost_messages.h"
#include "tests/sim/operator.h"

enum { ROWS_MAX = 64, PARTITIONS = 3, FACTOR = 3, MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400 };
/* The *target* is the row that the source keeps. It is in partition 0. */
enum { TARGET = 0 };
#define OVERWRITTEN "<overwritten>"
#define ROW(number) (UINT64_C(1) << (number))
#define ALL_NODES   UINT32_MAX

struct hunted_row {
    uint32_t partition;
    /* It occurs in no other row, so that it can be found in hints, votes and logs. */
    char value[24];
    /* The rows that Paxos has written atomically with this one. */
    uint64_t group;
};

/* The model. A row is in none of the last three sets while the outcome of its write is unknown. */
struct row_sets {
    uint64_t written;    /* a write was sent */
    uint64_t present;    /* it was acknowledged, or the row was read at ALL */
    uint64_t deleted;    /* a deletion was acknowledged */
    uint64_t may_return; /* the manual allows it to reappear */
    /* True wall times, or 0: when a row may expire, and until when a row that was "deleted" by an
     * overwrite with a TTL may still be read. */
    int64_t expires_us[ROWS_MAX], overwritten_until_us[ROWS_MAX];
};

/* The options of the table that decide when tombstones are purged. */
struct grace {
    const char *mode;
    int64_t seconds, delay_s;
    int64_t default_ttl_s; /* in the mode ttl also the limit */
};

static inline bool grace_follows_clock(struct grace g)
{
    return strcmp(g.mode, "timeout") == 0 || strcmp(g.mode, "immediate") == 0;
}

#define GRACE_FORMAT                                             \
    "gc_grace_seconds = %lld AND tombstone_gc = {'mode': '%s', " \
    "'propagation_delay_in_seconds': '%lld'} AND default_time_to_live = %lld"
#define GRACE_FMT(g) \
    (long long)(g).seconds, (g).mode, (long long)(g).delay_s, (long long)(g).default_ttl_s

/* A time to which a continuous backup is restored, and the model at that time. */
struct moment {
    int64_t wall_ms;
    struct row_sets sets;
};

struct hunt {
    struct sim *sim;
    struct deletion_pair pair;
    const struct old_source *source;
    const struct purge_method *cause;
    /* Random steps may use up the old data before the purge. Otherwise they leave it alone. */
    bool is_wild;
    bool has_paxos, is_transactional, is_released;
    struct grace grace, first_grace;

    uint32_t first_key; /* p of partition 0 */
    struct hunted_row rows[ROWS_MAX];
    uint32_t rows_count;
    struct row_sets sets;
    int64_t statement_began_us;
    int64_t deleted_us;        /* the wall time after the deletion of the target */
    uint64_t missed_deletions; /* rows whose deletion some replica may have missed */
    uint64_t overwritten;      /* rows that can be read although their first write has failed */
    bool has_single_copies;    /* a decision may be written on only one replica */

    /* The node that has the old data, where that is one node. */
    struct sim_node *holder;
    /* The old data was seen in a place that cannot be inspected during the purge. */
    bool was_seen;
    uint64_t copied; /* the rows that a snapshot, backup or SSTable may contain */
    struct moment before_deletion;
    enum { LATE_HINT, LATE_RESTORE } late_write;
    struct sim_command base; /* a base backup that overlaps the purge */
};

struct old_source {
    /* Writes the target, so that a copy of it stays behind. */
    void (*create)(struct hunt *h);
    /* Is called after the deletion of the target. May be NULL. */
    void (*after_deletion)(struct hunt *h);
    /* True if the copy exists now. If this is NULL, the source sets was_seen instead. */
    bool (*exists)(struct hunt *h);
    /* Lets the copy arrive. */
    void (*release)(struct hunt *h);
    /* The product may keep the tombstone for as long as the copy exists. */
    bool may_hold_purge;
    bool needs_paxos, needs_transactions, needs_spare_node;
};
#define X(name, ...) extern const struct old_source source_##name;
#include "tests/sim/deletion_sources.def"
#undef X

struct purge_method {
    const char *mode; /* of tombstone_gc; NULL: drawn */
    bool is_early;    /* it purges within the table's grace period */
    bool needs_all_nodes;
    /* Runs before the source, and leaves the table's options as they were. May be NULL. */
    void (*prepare)(struct hunt *h);
    /* Hides the target. NULL: a DELETE does. */
    void (*hide)(struct hunt *h);
    /* Tries to purge the target's tombstone on all replicas. It may be called again. */
    void (*purge)(struct hunt *h, enum repair_scope scope);
    /* Ends the state in which the purge was possible. May be NULL. */
    void (*finish)(struct hunt *h);
};
extern const struct purge_method purge_methods[DELETION_CAUSES];

/* True if a planted bug is sought that needs a long chain of events, which chance would break. */
static inline bool hunt_is_direct(void)
{
    return plant_is_sought(PLANT_FLOOR_NOT_RAISED) || plant_is_sought(PLANT_HINT_NOT_NOTED) ||
           plant_is_sought(PLANT_LATE_WITHOUT_TOMBSTONES);
}

static inline bool hunt_chance(struct hunt *h, uint32_t percent)
{
    return sim_chance(&h->sim->work, percent);
}

static inline int64_t hunt_between(struct hunt *h, int64_t least, int64_t most)
{
    return sim_between(&h->sim->work, least, most);
}

/* --- deletion_rows.c: statements, and the model that checks their results --- */

enum write_form { FORM_PLAIN, FORM_BATCH, FORM_LWT, FORM_TRANSACTION };
enum { NO_TTL = -1 };
struct row_write {
    uint32_t row;
    /* Each form but the first also writes further rows. */
    enum write_form form;
    uint16_t level;
    struct sim_node *coordinator; /* NULL: any */
    /* 0: the table's default. NO_TTL: USING TTL 0. */
    int64_t ttl_s;
    /* The rule gets the row's marker, and stays in force after the write. */
    struct message_loss loss;
};
/* Returns the number of a new row. */
uint32_t rows_add(struct hunt *h, uint32_t partition);
void rows_write(struct hunt *h, struct row_write w);
/* Deletes the row, a range with it, or its partition, on all replicas that are up. */
void rows_delete(struct hunt *h, uint32_t row);
/* Writes another value with that TTL over the row, which counts as deleted once that has
 * expired. */
void rows_overwrite(struct hunt *h, uint32_t row, int64_t ttl_s);
/* Reads a partition at ALL or SERIAL, and checks the result. The read may fail. */
void rows_read(struct hunt *h, uint32_t partition, uint16_t level);
/* Scans a table at ALL, checks the result against the sets, and returns it. */
uint64_t rows_check_table(struct hunt *h, const char *table, const struct row_sets *sets);
/* Finishes all open proposals, and then checks the table and the atomicity of its writes. */
void rows_verify(struct hunt *h);
/* Repeats a schema statement until it succeeds. */
void hunt_change_schema(struct hunt *h, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
_Noreturn void hunt_fail(struct hunt *h, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* --- deletion_probes.c: what the running nodes store --- */

struct token hunt_token(const struct hunt *h, uint32_t partition);
uint32_t hunt_replicas(struct hunt *h, uint32_t partition);
uint32_t hunt_nodes_down(const struct hunt *h);
/* Returns a random running node of the set, or NULL. */
struct sim_node *hunt_draw_node(struct hunt *h, uint32_t nodes);
/* Does the same, and removes the node from the set. */
struct sim_node *hunt_take_node(struct hunt *h, uint32_t *nodes);

enum target_form { AS_ROW, AS_TOMBSTONE, AS_HINT, AS_BATCH, AS_PROPOSAL, AS_INTENT, AS_DECISION };
/* Returns the nodes that store the target in that form. */
uint32_t hunt_find_target(struct hunt *h, enum target_form form);

/* --- deletion_steps.c: the steps from which histories are composed --- */

/* Takes up to that many random steps. */
void steps_take(struct hunt *h, uint32_t most);
/* Takes random steps that make Paxos finish or repeat what it has for the target's partition. */
void steps_provoke(struct hunt *h);
/* Writes new rows, whose outcome may stay unknown. */
void step_write(struct hunt *h);
/* Repairs the target's range. */
void step_repair(struct hunt *h, enum repair_scope scope);
/* Runs a command for the keyspace, which must succeed. */
void step_nodetool(struct hunt *h, struct sim_node *n, const char *name);
void step_set_grace(struct hunt *h, struct grace grace);
/* Does not wait for the streaming. */
/* Creates or alters the keyspace, so that it has that many replicas in all. */
void step_say_replication(struct hunt *h, const char *verb, uint32_t factor);
void step_set_replication(struct hunt *h, uint32_t factor);
void step_end_transactions(struct hunt *h);
void step_hold_hints(struct hunt *h, bool holds);
/* Stops a node whose data files will be lost. All other nodes must be up. */
void step_stop_for_loss(struct hunt *h, struct sim_node *n);
/* Restarts the node without its data files, and waits until it is rebuilt. */
void step_lose_files(struct hunt *h, struct sim_node *n);

/* --- deletion_expiry.c: histories of expiring rows, in a partition other than the target's --- */

/* Rebuilds all replicas while a row whose TTL is longer than the grace period lives. */
void expiry_rebuild_replicas(struct hunt *h);
/* Changes the limit of a table in the mode ttl, or tries to exceed it, around a missed deletion. */
void expiry_try_limit(struct hunt *h);

/* --- deletion_runs.c: histories of rows in runs, in a partition other than the target's --- */

/* Takes one of them, and checks all rows. It changes the table's grace period. */
void runs_take_history(struct hunt *h);

/* --- deletion_copies.c --- */

/* Repeats a backup command with the run's location until it succeeds. Takes over args. */
void copies_command(struct hunt *h, const char *name, json_t *args);

#endif
