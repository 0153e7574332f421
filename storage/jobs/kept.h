/* Counts the tombstones that a purge has kept, by table and reason, so that the operator who asked
 * for the purge can be told. A list is a struct buf of struct kept_count. */
#ifndef STORAGE_JOBS_KEPT_H
#define STORAGE_JOBS_KEPT_H

#include "storage/horizon.h"
#include "storage/jobs/merge.h"

struct kept_count {
    struct uuid table_id;
    struct kept_cause cause; /* with the latest time of all */
    uint64_t count;
};

/* Adds tombstones of a token to a list. If the horizon has passed them, runs may be the reason. The
 * counts of a table are joined as long as no other table comes between. */
void kept_add(struct buf *list, const struct merge_rules *rules, struct token token,
              struct kept_cause cause, uint64_t count);
/* Adds what a walk has left of a partition. */
void kept_add_partition(struct buf *list, const struct horizons *h, const struct merge_rules *rules,
                        struct token token, const struct partition_extent *left);
/* Returns the list of the last completed walk. It is valid until the next turn of a walk ends. */
struct bytes store_kept(const struct store *s);

#endif
