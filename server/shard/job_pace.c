/* See job_pace.h. */
#include "server/shard/job_pace.h"

void job_pace_init(struct job_pace *p)
{
    *p = (struct job_pace){.controller = {.most = JOB_SHARE_ALL,
                                          .least = JOB_SHARE_LEAST,
                                          .factor = PACE_FACTOR,
                                          .rate = JOB_SHARE_HALF},
                           .share = JOB_SHARE_HALF};
}

bool job_pace_note_latency(struct job_pace *p, int64_t p99_us, uint64_t requests, bool quiet)
{
    bool have_worked = __atomic_exchange_n(&p->has_worked, false, __ATOMIC_RELAXED);
    pace_note(&p->controller, p99_us, requests, quiet && !have_worked);
    uint32_t share = p->controller.quiet_p99_us > 0 ? (uint32_t)p->controller.rate : JOB_SHARE_HALF;
    __atomic_store_n(&p->share, share, __ATOMIC_RELAXED);
    return have_worked;
}

uint32_t job_pace_take_thread(struct job_pace *p, uint32_t merge_threads)
{
    uint32_t *jobs = p->merge_jobs, best = 0;
    for (uint32_t i = 1; i < merge_threads; i++)
        if (__atomic_load_n(&jobs[i], __ATOMIC_RELAXED) <
            __atomic_load_n(&jobs[best], __ATOMIC_RELAXED))
            best = i;
    __atomic_fetch_add(&jobs[best], 1, __ATOMIC_RELAXED);
    return best;
}

void job_pace_leave_thread(struct job_pace *p, uint32_t index)
{
    __atomic_fetch_sub(&p->merge_jobs[index], 1, __ATOMIC_RELAXED);
}
