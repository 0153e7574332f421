/* The first entries of each partition of a view, for DISTINCT and PER PARTITION LIMIT. */
#ifndef STORAGE_INDEX_VIEW_FIRSTS_H
#define STORAGE_INDEX_VIEW_FIRSTS_H

#include "storage/store.h"

/* Does what store_read() does, for the entries of a view with a partition_limit. The limit counts
 * for each of the view's partitions, from *pos on. The other entries are skipped without being
 * read. Returns ERR_CORRUPT for a reversed command. */
err_t store_read_first_entries(struct store *s, const struct read_command *cmd,
                               struct read_position *pos, const struct read_budget *budget,
                               struct arena *a, struct buf *out, bool *more,
                               uint64_t *seq_used) MUST_USE;

#endif
