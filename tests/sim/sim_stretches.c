/* The situations and planted bugs of dead stretches: see plant.c. */
#include "storage/stretch_memory.h"
#include "tests/sim/coverage.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* A remembered stretch outlasts a write into it, and hides the row. */
WRAPS(stretch_memory_note_write);
void __wrap_stretch_memory_note_write(struct stretch_memory *m, const struct mutation *w)
{
    size_t bytes = m->bytes;
    if (!plant_is(PLANT_STRETCH_HIDES_ROW))
        __real_stretch_memory_note_write(m, w);
    if (m->bytes != bytes)
        coverage_reach(SITUATION_STRETCH_WRITTEN);
}

/* A stretch has no sum. Replicas that both leave it out agree, although one lacks a tombstone. */
WRAPS(stretch_memory_add);
bool __wrap_stretch_memory_add(struct stretch_memory *m, const struct segment_finder *by,
                               const struct dead_segment *s)
{
    struct dead_segment copy = *s;
    if (plant_is(PLANT_STRETCH_HIDES_TOMBSTONE))
        copy.sum = (struct tree_sum){0};
    return __real_stretch_memory_add(m, by, &copy);
}

WRAPS(stretches_compare);
err_t __wrap_stretches_compare(const struct read_command *cmd, const struct replica_answer *answers,
                               const struct bytes *lists, size_t count, int64_t horizon_s,
                               struct buf *rests, bool *agree_out)
{
    err_t err = __real_stretches_compare(cmd, answers, lists, count, horizon_s, rests, agree_out);
    coverage_reach(*agree_out ? SITUATION_STRETCHES_AGREE : SITUATION_STRETCHES_DIFFER);
    return err;
}
