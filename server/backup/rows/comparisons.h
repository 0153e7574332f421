/* Finds out, without reading rows, whether a read of some token ranges would return what an earlier
 * backup has read there. It asks the replicas that the read would ask for the sums of their hash
 * trees (REPAIR_CURRENT_SUMS of repair/wire.h). They must agree with each other, and their total
 * must be the earlier sum. Any failure counts as a change, so that the rows are read.
 *
 * Thread: that of shard 0, like all requests to repairers. */
#ifndef SERVER_BACKUP_ROWS_COMPARISONS_H
#define SERVER_BACKUP_ROWS_COMPARISONS_H

#include "server/backup/rows/backup.h"

/* Makes the part of shard 0 that answers the question, and adds it. */
void backup_comparisons_new(struct shard *s);

/* ADMIN_BACKUP_COMPARE. The asker lends it with the question. */
struct backup_comparison {
    struct uuid table;
    uint16_t cl;
    /* A random number of the backup. A replica flushes only at its first question about a table. */
    uint64_t run;
    const struct backup_range *ranges; /* ascending */
    size_t ranges_count;
    struct backup_sum sum;
    bool is_unchanged; /* reply */
};

#endif
