/* A step of a flush that ends is further than it began. Partitions are too small here for a real
 * step to end inside one, so in every other run the linker's wrapper has each merged in pieces of a
 * few entries, and looks at the position after each. */
#include "storage/jobs/merge.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

enum { PIECE_WORK_MAX = 4 };

static bool is_further(const struct merge_position *now, const struct merge_position *was)
{
    if (now->phase != was->phase)
        return now->phase > was->phase;
    return now->has_ck &&
           (!was->has_ck || bytes_compare(buf_bytes(&now->ck), buf_bytes(&was->ck)) > 0);
}

WRAPS(merge_partition);
err_t __wrap_merge_partition(struct level_writer *w, const struct merge_rules *rules,
                             const struct memtable_partition *p, struct merge_position *pos,
                             uint64_t work_max, uint64_t *work, uint64_t *corrupt_count, bool *done)
{
    struct sim_node *n = sim_level_writer();
    if (n && n->up && !n->ghost && sim_node_repairs(n))
        coverage_reach(SITUATION_FLUSH_DURING_REPAIR);
    if (n == NULL || n->sim->seed % 2)
        return __real_merge_partition(w, rules, p, pos, work_max, work, corrupt_count, done);
    struct merge_position was = {0};
    err_t err;
    do {
        uint64_t piece = 1 + n->sim->seed / 2 % PIECE_WORK_MAX;
        merge_position_copy(&was, pos);
        err = __real_merge_partition(w, rules, p, pos, *work + w->put_bytes / WORK_BYTES + piece,
                                     work, corrupt_count, done);
        /* The bug: the place among range tombstones is not kept. */
        if (plant_is(PLANT_STEP_WITHOUT_PROGRESS) && pos->phase == MERGE_NEW_RANGES)
            pos->has_ck = false;
        if (err == OK && !*done && !is_further(pos, &was))
            sim_fail(n->sim, "node %u: a step of the flush of %.*s ends where it began", n->index,
                     BYTES_FMT(rules->table->name));
    } while (err == OK && !*done && merge_has_room(w, *work, work_max));
    buf_free(&was.ck);
    return err;
}
