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

/* Stretches agree whatever their sums are, unless a replica has a live row there. */
static bool agrees_without_sums(const struct read_command *cmd,
                                const struct replica_answer *answers, size_t count,
                                struct bytes list, struct buf *rests)
{
    struct stretch_tally tally = {0};
    struct buf spans = {0};
    struct cur c = cur_of(list);
    for (struct stretch s; stretch_next(&c, &s);)
        buf_put(&spans, &s.span, sizeof s.span);
    for (size_t i = 0; i < count; i++) {
        rests[i].n = 0;
        ensure(stretch_split(cmd, answers[i].result, (const struct slice *)(void *)spans.p,
                             spans.n / sizeof(struct slice), &tally, &rests[i]) == OK);
    }
    buf_free(&spans);
    bucket_sums_free(&tally.sums);
    return tally.live_rows == 0;
}

WRAPS(stretches_compare);
err_t __wrap_stretches_compare(const struct read_command *cmd, const struct replica_answer *answers,
                               const struct bytes *lists, size_t count, int64_t horizon_s,
                               struct buf *rests, bool *agree_out)
{
    err_t err = __real_stretches_compare(cmd, answers, lists, count, horizon_s, rests, agree_out);
    coverage_reach(*agree_out ? SITUATION_STRETCHES_AGREE : SITUATION_STRETCHES_DIFFER);
    if (err != OK || *agree_out || !plant_is(PLANT_STRETCH_HIDES_TOMBSTONE))
        return err;
    *agree_out = true;
    for (size_t i = 0; i < count && *agree_out; i++)
        *agree_out = lists[i].n == 0 || agrees_without_sums(cmd, answers, count, lists[i], rests);
    return err;
}
