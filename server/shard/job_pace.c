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

uint32_t job_pace_choose_thread(const struct job_pace *p, uint32_t first, uint32_t count,
                                uint16_t shard)
{
    uint32_t best = first, fewest = UINT32_MAX;
    for (uint32_t i = 0; i < count && fewest > 0; i++) {
        uint32_t index = first + (shard + i) % count;
        uint32_t jobs = __atomic_load_n(&p->jobs[index], __ATOMIC_RELAXED);
        if (jobs < fewest) {
            best = index;
            fewest = jobs;
        }
    }
    return best;
}

void job_pace_enter_thread(struct job_pace *p, uint32_t index)
{
    __atomic_fetch_add(&p->jobs[index], 1, __ATOMIC_RELAXED);
}

void job_pace_leave_thread(struct job_pace *p, uint32_t index)
{
    __atomic_fetch_sub(&p->jobs[index], 1, __ATOMIC_RELAXED);
}
