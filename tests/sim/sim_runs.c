/* With `runs`: notes what the seed has reached. */
#include "storage/store_priv.h"
#include "tests/sim/sim.h"

void __real_store_run_job_end(struct store *s, struct run_job *j, err_t err, struct now now);
void __wrap_store_run_job_end(struct store *s, struct run_job *j, err_t err, struct now now);
void __wrap_store_run_job_end(struct store *s, struct run_job *j, err_t err, struct now now)
{
    if (err == OK && j->kind == RUN_REPLACE)
        coverage_reach(SITUATION_RUNS_COMPACTED);
    if (err == OK && j->kind == RUN_SWEEP)
        coverage_reach(j->sweep->ticket ? SITUATION_RUNS_AWAITED : SITUATION_RUNS_SWEPT);
    __real_store_run_job_end(s, j, err, now);
}

err_t __real_store_runs_for_read(struct store *s, const struct run_list *l,
                                 const struct read_command *cmd, const struct read_position *pos,
                                 bool leaves_cold, const struct run_reader **readers,
                                 size_t *count);
err_t __wrap_store_runs_for_read(struct store *s, const struct run_list *l,
                                 const struct read_command *cmd, const struct read_position *pos,
                                 bool leaves_cold, const struct run_reader **readers,
                                 size_t *count);
err_t __wrap_store_runs_for_read(struct store *s, const struct run_list *l,
                                 const struct read_command *cmd, const struct read_position *pos,
                                 bool leaves_cold, const struct run_reader **readers, size_t *count)
{
    err_t err = __real_store_runs_for_read(s, l, cmd, pos, leaves_cold, readers, count);
    if (err == OK && *count)
        coverage_reach(SITUATION_RUN_READ);
    return err;
}
