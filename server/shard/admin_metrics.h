/* What a shard counts, copied for whoever reports it: the answer to ADMIN_METRICS is
 * message_admin.data, a struct shard_metrics. */
#ifndef SERVER_SHARD_ADMIN_METRICS_H
#define SERVER_SHARD_ADMIN_METRICS_H

#include "repair/schedule.h"
#include "repair/session.h"
#include "server/coord/latency.h"
#include "server/coord/metrics.h"
#include "storage/store.h"

struct shard;

struct hinter_stats {
    uint64_t hints_delivered, hints_dropped, hints_failed, batches_replayed;
    /* The number of nodes that hints wait for. */
    uint32_t targets;
};

struct repairer_stats {
    uint64_t commands, commands_failed, sessions, sessions_failed;
    uint32_t commands_active, sessions_active;
    /* By all sessions since the start. */
    struct repair_progress moved;
};

/* Of shards whose damaged files were set aside. */
struct rebuild_stats {
    /* The number of shards that are rebuilding. */
    uint32_t shards;
    /* So many of the node's units of repair are still missing. */
    size_t missing, units;
    /* Says why it does not go on; empty if it does. */
    char waits_for[96];
};

struct shard_metrics {
    struct coord_metrics coord;
    struct store_stats store;
    struct hinter_stats hints;
#define TAKEN(name, ...) uint64_t name;
#include "server/coord/node_figures.def"
    /* How long the build of a view's directory has only failed. */
    int64_t directory_stalled_us;
    /* Partitions of logged batches, and of unlogged ones. */
    struct histogram batches[3];
    /* The worst that a shard knows. */
    struct straggler straggler;
    /* Of parts that only shard 0 has. */
    struct repairer_stats repair;
    /* Of automatic repair. Zeros while this node is no member. */
    struct schedule_stats schedule;
    struct rebuild_stats rebuild;
    /* NULL if DynamoDB's port has had no client. It is large, so only the sums of threads and of
     * the node have it: shard_metrics_take() and shard_metrics_add() leave it out. */
    struct api_metrics *api;
};

/* Writes what a shard counts, on its thread and in its turn. Somebody asks every ten seconds
 * (server/admin/dashboard/hour.h), so that periods begin here. */
void shard_metrics_take(struct shard *s, struct shard_metrics *out);
/* Adds up what shards count. What only one of them has (repair) is taken as it is. */
void shard_metrics_add(struct shard_metrics *into, const struct shard_metrics *from);

#endif
