/* The range of times of a run's atoms. The run's own file stores it (storage/FORMAT.md), so it
 * stays true whichever release lists the run or compacts it. */
#ifndef STORAGE_RUNS_RUN_TIMES_H
#define STORAGE_RUNS_RUN_TIMES_H

#include "storage/level/level.h"

struct run_times {
    /* The least write timestamp. */
    int64_t least_us;
    /* The first and the last second at which an atom was deleted or expires. The last is INT64_MAX
     * if some atom never does. */
    int64_t first_deletion_s, last_deletion_s;
};
#define RUN_TIMES_EMPTY   ((struct run_times){INT64_MAX, INT64_MAX, INT64_MIN})
#define RUN_TIMES_UNKNOWN ((struct run_times){INT64_MIN, INT64_MIN, INT64_MAX})

/* Adds the atoms of an entry. A malformed one makes the times unknown. */
void run_times_add(struct run_times *t, enum level_kind kind, struct bytes payload);
err_t run_times_put(struct kv_txn *draft, const struct run_times *t) MUST_USE;
/* The times are unknown if an earlier release wrote the file, or if they cannot be read. */
struct run_times run_times_get(struct kv_env *file);

#endif
