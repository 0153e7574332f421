/* The DROPs and TRUNCATEs whose automatic snapshot this node has still to take.
 *
 * Each is recorded with the state before it, and that record is durable before the change is. It
 * stays until the snapshot exists or an operator gives it up. The shards keep the tables' rows
 * meanwhile, for which they need the old schema (store_set_pending()).
 *
 * Release 0.2.4 does not know these records, and would delete the rows. So until the feature
 * HIDDEN_ROWS is in force, the key METADATA_BEFORE_LOSS_KEY tells it what to do after a rollback:
 *
 *   empty     nothing is pending
 *   a state   the shards have had no newer schema. It begins with this one, and takes the snapshot
 *   the bar   they have, and a snapshot is still pending. It refuses to start */
#ifndef SERVER_CLUSTER_METADATA_METADATA_LOSSES_H
#define SERVER_CLUSTER_METADATA_METADATA_LOSSES_H

#include "server/cluster/metadata/metadata.h"

#define METADATA_BEFORE_LOSS_KEY "metadata/before_loss"

struct metadata_loss {
    /* A reference. Its epoch identifies the loss. */
    struct metadata_state *before;
    /* When this node learned of it. */
    struct wall_us at;
    bool is_truncation;
    /* The keyspaces of all its tables were dropped. */
    bool drops_keyspace;
    /* The node skipped entries, so grants and masks may have changed after that state. */
    bool has_gap;
    /* Tables of that state, at least one. */
    const struct table **tables;
    size_t tables_count;
    /* The number in its key, and whether the disk is known to have it. */
    uint32_t place;
    bool is_stored;
};

/* Sets *t to the next table whose rows the change loses, and which wants a snapshot of them. */
bool metadata_next_lost_table(struct schema_changes *c, const struct table **t);

/* Returns the losses by ascending epoch, and NULL behind the last. They are borrowed until the next
 * call that changes the log or the losses. */
const struct metadata_loss *metadata_loss_at(const struct metadata *m, size_t i);
/* Returns NULL if the loss has been forgotten. */
const struct metadata_loss *metadata_loss_of(const struct metadata *m, uint64_t epoch);
/* Forgets the tables of a loss for which is_done() is true, or all if it is NULL. The loss ends
 * with its last table. After an error of persist() nothing has changed. */
err_t metadata_loss_forget(struct metadata *m, uint64_t epoch,
                           bool (*is_done)(void *ctx, const struct table *t), void *ctx) MUST_USE;

/* True if release 0.2.4 could take the pending snapshots, as long as the shards get no new view. */
bool metadata_losses_allow_rollback(const struct metadata *m);
/* Must succeed before the shards get the state of that epoch. Returns what persist() says. */
err_t metadata_losses_prepare_view(struct metadata *m, uint64_t epoch) MUST_USE;

#endif
