/* Takes what this node counts at one moment: all shards and threads are asked, and their answers
 * summed up. Metrics, health, the page and its history are made of it. */
#ifndef SERVER_ADMIN_METRICS_SNAPSHOT_H
#define SERVER_ADMIN_METRICS_SNAPSHOT_H

#include "server/admin/admin.h"
#include "server/node/turn.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/table_figures.h"
#include "server/shard/vector_figures.h"

/* The hints that wait for one node. */
struct snapshot_hints {
    struct bytes host_id; /* as text */
    struct bytes address; /* empty if it is no member */
    uint64_t count;
    struct wall_us oldest;
};

struct snapshot_table {
    struct uuid id;
    struct bytes keyspace, name;
    uint64_t numbers[TABLE_FIGURES]; /* only those of FIGURES_COUNTS */
};

struct snapshot {
    struct shard_metrics shards;
    struct thread_metrics *threads; /* loops, control, log, job threads */
    uint32_t threads_count, loops_count;
    struct job_threads jobs;
    struct snapshot_table *tables; /* of users, by keyspace and name; NULL: not asked for */
    uint32_t tables_count;
    json_t *ages; /* of ADMIN_REPAIR_AGES; NULL: not asked for */
    struct snapshot_hints *hints;
    uint32_t hints_count;
    struct vector_figures *vectors;
    size_t vectors_count;
    struct admin_process process;
    struct mono_us began;
    struct wall_us taken;
};

enum {
    SNAPSHOT_COUNTERS = 0,
    SNAPSHOT_TABLES = 1,
    SNAPSHOT_HINTS = 2,
    SNAPSHOT_REPAIR = 4,
    /* Leaves out the threads that write to the disk, which may be slow to answer. */
    SNAPSHOT_NO_WRITERS = 8,
    SNAPSHOT_VECTORS = 16,
    /* SNAPSHOT_REPAIR also covers users' tables whose gc_grace_seconds is 0. */
    SNAPSHOT_GRACELESS = 32,
    /* What health_judge() needs. */
    SNAPSHOT_HEALTH = SNAPSHOT_HINTS | SNAPSHOT_REPAIR | SNAPSHOT_VECTORS,
};

/* Takes a snapshot and calls then() with r->state pointing to it; it lives as long as r. what says
 * which SNAPSHOT_* are wanted besides the counters. SNAPSHOT_REPAIR takes over r->kept. */
void snapshot_take(struct admin_request *r, unsigned what, admin_route *then);
/* The same, but a node that is stuck asks no thread: the snapshot has only `process` then, and
 * threads_count is 0. */
void snapshot_take_if_able(struct admin_request *r, unsigned what, admin_route *then);
/* Takes a snapshot without the counters. */
void snapshot_take_only(struct admin_request *r, unsigned what, admin_route *then);
/* Asks all shards for parts of the figures of tables. The array of ids must live as long as r.
 * then() passes r->asked to table_figures_sum(). */
void snapshot_ask_figures(struct admin_request *r, struct bytes ids, unsigned parts,
                          admin_route *then);
/* Returns the name of a thread: "loop0", "control", "log", "jobs". It may lie in text. */
const char *snapshot_thread(uint32_t loops_count, struct job_threads jobs, uint32_t i,
                            char text[THREAD_NAME_BYTES]);

/* The work that one of Cassandra's thread pools would do. */
struct snapshot_pool {
    const char *path, *name;
    double active; /* NaN if it is unknown */
    uint64_t pending, completed, blocked, refused;
};
enum { SNAPSHOT_POOLS = 6 };
/* Fills in the pools that nodetool tpstats shows. */
void snapshot_pools(const struct snapshot *s, struct snapshot_pool out[SNAPSHOT_POOLS]);
/* Returns the name of the ith kind of internode message, which is Cassandra's if it has one, and
 * how many were dropped. Returns NULL after the last kind. */
const char *snapshot_dropped(const struct snapshot *s, size_t i, uint64_t *count_out);

#endif
