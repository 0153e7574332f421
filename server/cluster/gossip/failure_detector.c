/* The failure detector: see failure_detector.h. */
#include "server/cluster/gossip/failure_detector.h"

#include "cql/base/err.h"

#include <stdlib.h>

/* log10(e) */
#define PHI_FACTOR 0.43429448190325182

enum { PAUSE_INTERVALS = 4, GRACE_INTERVALS = 10, CAPACITY_FIRST = 16 };

void failure_detector_init(struct failure_detector *d, int64_t interval_us, double phi_threshold,
                           struct mono_us now)
{
    *d = (struct failure_detector){
        .interval_us = interval_us,
        .interval_us_max = 2 * interval_us,
        .phi_threshold = phi_threshold,
        .pause_us_max = PAUSE_INTERVALS * interval_us,
        .grace_us = GRACE_INTERVALS * interval_us,
        .looked = now,
    };
}

void failure_detector_resume(struct failure_detector *d, struct mono_us now)
{
    d->looked = d->paused = now;
    d->was_paused = true;
}

bool failure_detector_look(struct failure_detector *d, struct mono_us now)
{
    int64_t since_us = now.us - d->looked.us;
    d->looked = now;
    if (since_us > d->interval_us + d->pause_us_max) {
        failure_detector_resume(d, now);
        return false;
    }
    if (d->was_paused && now.us - d->paused.us >= d->grace_us)
        d->was_paused = false;
    return !d->was_paused;
}

void arrivals_free(struct arrivals *a)
{
    free(a->intervals_us);
    *a = (struct arrivals){0};
}

/* Most clusters are small and most nodes' windows fill within minutes; a big one's nodes restart
 * before theirs do. */
static void grow(struct arrivals *a)
{
    size_t capacity = a->capacity ? a->capacity * 2u : CAPACITY_FIRST;
    a->capacity = (uint16_t)(capacity < ARRIVALS_MAX ? capacity : ARRIVALS_MAX);
    a->intervals_us = xrealloc(a->intervals_us, a->capacity * sizeof *a->intervals_us);
}

static void record(struct arrivals *a, uint32_t interval_us)
{
    if (a->count == ARRIVALS_MAX) {
        a->sum_us -= a->intervals_us[a->at];
    } else {
        if (a->count == a->capacity)
            grow(a);
        a->count++;
    }
    a->intervals_us[a->at] = interval_us;
    a->at = (uint16_t)((a->at + 1) % ARRIVALS_MAX);
    a->sum_us += interval_us;
}

void arrivals_add(struct arrivals *a, const struct failure_detector *d, struct mono_us now,
                  int64_t age_us)
{
    int64_t interval_us = a->any ? now.us - a->last.us : d->interval_us_max;
    if (interval_us >= 0 && interval_us <= d->interval_us_max)
        record(a, (uint32_t)interval_us);
    if (!a->any || a->alive.us < now.us - age_us)
        a->alive.us = now.us - age_us;
    a->last = now;
    a->any = true;
}

int64_t arrivals_mean_us(const struct arrivals *a)
{
    return a->count ? a->sum_us / a->count : 0;
}

int64_t arrivals_silence_us(const struct arrivals *a, struct mono_us now)
{
    return a->any && now.us > a->alive.us ? now.us - a->alive.us : 0;
}

double arrivals_phi(const struct arrivals *a, const struct failure_detector *d, struct mono_us now)
{
    if (!a->any || now.us < a->last.us)
        return 0;
    int64_t mean_us = arrivals_mean_us(a);
    if (mean_us < d->interval_us)
        mean_us = d->interval_us;
    return PHI_FACTOR * (double)(now.us - a->last.us) / (double)mean_us;
}
