/* See pace.h. */
#include "tools/migrate/pace.h"

#include "cql/base/backoff.h"
#include "cql/base/rate.h"
#include "tools/migrate/rows.h"

#include <time.h>

enum { STEP_US = 100000 };
static const struct backoff pauses = {.first_us = 50000, .max_us = 5000000};

void pace_init(struct pace *p, int64_t rate, int64_t latency_ms, uint32_t threads,
               const _Atomic bool *stop)
{
    *p = (struct pace){.rate = rate,
                       .latency_limit_us = latency_ms * 1000,
                       .readers_max = threads,
                       .threads = threads,
                       .stop = stop};
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->changed, NULL);
}

/* In steps, so that a stop is seen soon. */
static void rest(const struct pace *p, int64_t us)
{
    for (; us > 0 && !*p->stop; us -= STEP_US) {
        int64_t step = us < STEP_US ? us : STEP_US;
        nanosleep(&(struct timespec){.tv_nsec = step * 1000}, NULL);
    }
}

uint32_t pace_begin(struct pace *p, uint32_t wanted)
{
    pthread_mutex_lock(&p->lock);
    while (p->readers >= p->readers_max && !*p->stop)
        pthread_cond_wait(&p->changed, &p->lock);
    p->readers++;
    uint32_t rows = p->rate > 0 && p->rate < wanted ? (uint32_t)p->rate : wanted;
    struct mono_us now;
    int64_t wait_us = p->pause_us;
    do {
        pthread_mutex_unlock(&p->lock);
        rest(p, wait_us);
        pthread_mutex_lock(&p->lock);
        now.us = clock_mono_ns() / 1000;
        wait_us = p->limited_until.us - now.us;
    } while (wait_us > 0 && !*p->stop);
    p->limited_until = rate_take(p->limited_until, now, rows, p->rate);
    pthread_mutex_unlock(&p->lock);
    return rows;
}

void pace_end(struct pace *p, uint32_t unused)
{
    pthread_mutex_lock(&p->lock);
    p->readers--;
    if (p->rate > 0)
        p->limited_until.us -= (int64_t)unused * 1000000 / p->rate;
    pthread_cond_broadcast(&p->changed);
    pthread_mutex_unlock(&p->lock);
}

void pace_judge(struct pace *p, int64_t latency_us)
{
    pthread_mutex_lock(&p->lock);
    if (latency_us > p->latency_limit_us) {
        if (p->readers_max > 1)
            p->readers_max /= 2;
        else
            p->pause_us = backoff_next_us(pauses, p->pause_us);
    } else if (p->pause_us > 0) {
        p->pause_us = p->pause_us > pauses.first_us ? p->pause_us / 2 : 0;
    } else if (p->readers_max < p->threads) {
        p->readers_max++;
    }
    pthread_cond_broadcast(&p->changed);
    pthread_mutex_unlock(&p->lock);
}
