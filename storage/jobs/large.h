/* Partitions that a flush or a walk over the level finds larger than the store's user allows: noted
 * for him to tell, and otherwise as all others. A flush counts what it writes of a partition, a
 * walk all that is stored of it. */
#ifndef STORAGE_JOBS_LARGE_H
#define STORAGE_JOBS_LARGE_H

#include "storage/store.h"

/* More than these a job does not note. */
enum { LARGE_NOTED_MAX = 1024 };

struct large_list {
    struct partition_extent bounds;
    struct large_partition *items; /* their keys are malloc'ed */
    size_t count;
    bool is_whole; /* of the partitions that are noted */
};

/* True if anything is too large at all, so that partitions need to be measured. */
bool large_is_watched(const struct large_list *l);
/* Notes the partition if it reaches a bound. */
void large_note(struct large_list *l, const struct table *t, struct bytes pk,
                const struct partition_extent *extent);
/* Notes it in any case. */
void large_add(struct large_list *l, const struct table *t, struct bytes pk,
               const struct partition_extent *extent);
/* Forgets all but the first ones. */
void large_cut(struct large_list *l, size_t count);
/* Moves what `from` has to the end of l, and frees `from`. */
void large_move(struct large_list *l, struct large_list *from);

#endif
