/* The early pass: a quick pass over the level that reads only the pieces in which something may be
 * purged. It interrupts the walk (purge.c) when much has expired. It leaves everything else to the
 * walk: measuring partitions, counting the tombstones that are kept, and removing dropped columns.
 * Its place is not stored. */
#ifndef STORAGE_JOBS_EARLY_PURGE_H
#define STORAGE_JOBS_EARLY_PURGE_H

#include "storage/horizon.h"
#include "storage/jobs/merge.h"

/* The place of a pass. It is zeroed at first. */
struct early_purge {
    uint32_t slot;
    enum { EARLY_BEFORE_TOKEN, EARLY_IN_PARTITION, EARLY_AFTER_PARTITION } state;
    struct token token;
    struct buf pk;
    struct merge_position position;
};
void early_purge_free(struct early_purge *e);
/* Moves the pass to the beginning of the table in that slot. */
void early_purge_enter(struct early_purge *e, uint32_t slot);

/* Purges the table in e->slot while the transaction has room. It sets the horizon of the rules for
 * each partition. *table_done is set to true at the end of the table. */
err_t early_purge_table(struct early_purge *e, struct level_writer *w, struct merge_rules rules,
                        const struct horizons *horizons, uint64_t work_max, uint64_t *work,
                        bool *table_done) MUST_USE;

#endif
