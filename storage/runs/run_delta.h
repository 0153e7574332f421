/* Computes what one run changes in the sums of some tokens: for each of its keys, the merged entry
 * less that of the level and the older runs. The cost follows the run's entries, and the entries
 * that its tombstones cover. The thread is that of the sources' transactions. */
#ifndef STORAGE_RUNS_RUN_DELTA_H
#define STORAGE_RUNS_RUN_DELTA_H

#include "cql/data/atom_hash.h"
#include "storage/runs/merged_scan.h"

/* It is zeroed at first. */
struct run_delta {
    struct bucket_sums sums;
    /* True once the run has had an entry. */
    bool has_entries;
    /* The partitions so far that the level may have, and that were looked up there. */
    uint64_t level_lookups;

    /* The run is done up to this entry, or up to its token if pk is empty. */
    struct scan_entry done;
    struct buf pk, ck;
    struct merged_partition partition;
};
void run_delta_free(struct run_delta *d);

/* Begins behind a token, with empty sums. */
void run_delta_begin(struct run_delta *d, const struct table *t, struct token after);
/* Goes on with a source of the view up to the token `to`, until *work reaches work_max. Returns
 * ERR_NOT_FOUND at the end. ERR_FULL: the run's tombstones in d->partition cover so much that it
 * should be swept instead. */
err_t run_delta_some(struct run_delta *d, const struct merged_view *v, size_t source,
                     struct token to, uint64_t work_max, uint64_t *work) MUST_USE;

#endif
