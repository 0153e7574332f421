/* More planted bugs, of indexes: see plant.c. */
#include "cql/data/resolve.h"
#include "cql/plan/read/view_read.h"
#include "storage/index/entries.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

struct unit;

/* --- Of what several replicas found only the first one's counts ------------------------------- */

err_t __real_unit_found(struct unit *u, const struct replica_answer *answers, size_t count);
err_t __wrap_unit_found(struct unit *u, const struct replica_answer *answers, size_t count);
err_t __wrap_unit_found(struct unit *u, const struct replica_answer *answers, size_t count)
{
    return __real_unit_found(u, answers, plant_is(PLANT_FOUND_BY_FIRST) ? 1 : count);
}

/* --- An index keeps the entries of its first flush -------------------------------------------- */

WRAPS(entries_merge);
err_t __wrap_entries_merge(struct level_writer *w, const struct merge_watch *watch,
                           const struct memtable_partition *p, struct merge_position *pos,
                           uint64_t work_max, uint64_t *work, bool *done)
{
    *done = (plant_is(PLANT_ENTRIES_KEPT) || plant_is(PLANT_SEARCHES_MISS)) && w->table->rows > 0;
    return *done ? OK : __real_entries_merge(w, watch, p, pos, work_max, work, done);
}

/* --- The first entries of a view's partition are trusted to give its first rows --------------- */

WRAPS(view_search_next_cut);
bool __wrap_view_search_next_cut(const struct view_search *s, struct view_cut *cut)
{
    return !plant_is(PLANT_FIRST_ENTRIES_TRUSTED) && __real_view_search_next_cut(s, cut);
}

/* --- No bug: a situation ---------------------------------------------------------------------- */

WRAPS(entries_purge);
err_t __wrap_entries_purge(struct level_writer *w, int64_t stamp, struct buf *from,
                           uint64_t work_max, uint64_t *work, bool *done)
{
    coverage_reach(SITUATION_INDEX_REFRESHED);
    return __real_entries_purge(w, stamp, from, work_max, work, done);
}
