/* With `runs`: notes which situations a seed has reached. The bugs that are planted in runs are
 * here too. */
#include "server/repairer/repair_plan.h"
#include "storage/level/level_filter.h"
#include "storage/runs/run_file.h"
#include "storage/runs/run_losses.h"
#include "storage/runs/run_sums.h"
#include "storage/runs/runs.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

WRAPS(store_run_job_end);
struct run_result __wrap_store_run_job_end(struct store *s, struct run_job *j, err_t err,
                                           struct now now)
{
    uint64_t sweeps = store_run_stats(s, NULL).sweeps;
    struct run_result r = __real_store_run_job_end(s, j, err, now);
    if (store_run_stats(s, NULL).sweeps > sweeps)
        coverage_reach(SITUATION_RUNS_SWEPT);
    if (r.table && !r.is_sweep)
        coverage_reach(SITUATION_RUNS_COMPACTED);
    if (r.table && r.is_sweep && r.table->base)
        coverage_reach(SITUATION_INDEX_SWEPT);
    return r;
}

WRAPS(level_filter_may_have);
bool __wrap_level_filter_may_have(const struct level_view *v, struct bytes key, struct token hash)
{
    bool may_have = __real_level_filter_may_have(v, key, hash);
    if (!may_have)
        coverage_reach(SITUATION_FILTER_EXCLUDES);
    return may_have;
}

WRAPS(repair_put_prepared);
void __wrap_repair_put_prepared(struct buf *out, bool lacks, uint8_t grid_bits)
{
    if (grid_bits)
        coverage_reach(SITUATION_SESSION_DIVIDED);
    __real_repair_put_prepared(out, lacks, grid_bits);
}

/* A session has a few KiB here, but takes a second between datacenters. With hundreds of them for a
 * table, a membership change would outlast the run. */
WRAPS(repair_plan_grid_bits);
uint8_t __wrap_repair_plan_grid_bits(const struct view *v, struct bytes keyspace, double part,
                                     const struct repair_range *ranges, size_t count)
{
    const double part_min = v->changes.step ? 1.0 / 8 : 0;
    return __real_repair_plan_grid_bits(v, keyspace, part > part_min ? part : part_min, ranges,
                                        count);
}

WRAPS(store_sweep_ask);
uint64_t __wrap_store_sweep_ask(struct store *s, const struct table *t,
                                const struct token_set *tokens)
{
    uint64_t ticket = __real_store_sweep_ask(s, t, tokens);
    if (ticket)
        coverage_reach(SITUATION_RUNS_AWAITED);
    return ticket;
}

WRAPS(run_sums_step);
err_t __wrap_run_sums_step(struct run_job *j, uint64_t work_max)
{
    coverage_reach(SITUATION_RUNS_SUMMED);
    return __real_run_sums_step(j, work_max);
}

/* Planted: a purge does not ask what the runs have. */
WRAPS(runs_least_us);
int64_t __wrap_runs_least_us(const struct run_list *l, struct token token)
{
    int64_t least_us = __real_runs_least_us(l, token);
    if (least_us != INT64_MAX)
        coverage_reach(SITUATION_PURGE_BESIDE_RUN);
    return plant_is(PLANT_PURGE_IGNORES_RUNS) ? INT64_MAX : least_us;
}

/* Planted: the corrections of a compaction's first input count for its whole output. */
WRAPS(run_list_replace);
void __wrap_run_list_replace(struct run_list *l, const struct run *output)
{
    for (size_t i = 1; plant_is(PLANT_STALE_CORRECTION) && i < l->count; i++)
        if (l->runs[i].first > output->first && l->runs[i].last <= output->last)
            token_set_change(TOKENS_OF_EITHER, &l->runs[i].summed, &l->runs[i - 1].summed);
    __real_run_list_replace(l, output);
}

/* Planted: the rows stay that the tombstones of a lost part have covered. */
WRAPS(loss_may_uncover);
bool __wrap_loss_may_uncover(const struct table *t, enum lost_part lost, enum remaining_rows rows,
                             bool is_alone)
{
    static const enum plant plants[LOST_PARTS] = {[LOST_OF_LEVEL] = PLANT_LOST_PIECE_UNCOVERS,
                                                  [LOST_OF_RUN] = PLANT_LOST_RUN_UNCOVERS,
                                                  [LOST_OF_LOG] = PLANT_LOST_LOG_UNCOVERS};
    return !plant_is(plants[lost]) && __real_loss_may_uncover(t, lost, rows, is_alone);
}

/* Planted: a sweep also makes the runs void that were written after it began. */
WRAPS(run_list_void);
bool __wrap_run_list_void(struct run_list *l, uint64_t last, const struct token_set *tokens)
{
    return __real_run_list_void(l, plant_is(PLANT_SWEEP_VOIDS_NEWER) ? UINT64_MAX : last, tokens);
}
