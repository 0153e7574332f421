/* How fast FROM is read: a limit of rows a second, and as many readers at a time as leave its
 * latency below a limit. Shared by the threads. */
#ifndef TOOLS_MIGRATE_PACE_H
#define TOOLS_MIGRATE_PACE_H

#include "cql/base/time.h"

#include <pthread.h>
#include <stdbool.h>

struct pace {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int64_t rate;                 /* rows a second; 0: no limit */
    struct mono_us limited_until; /* see rate.h */
    int64_t latency_limit_us;
    uint32_t readers, readers_max, threads;
    int64_t pause_us; /* before each page, when one reader is still too much */
    const _Atomic bool *stop;
};

void pace_init(struct pace *p, int64_t rate, int64_t latency_ms, uint32_t threads,
               const _Atomic bool *stop);
/* Waits until a page may be read, and returns how many rows it may have: 1 to wanted. */
uint32_t pace_begin(struct pace *p, uint32_t wanted);
/* The page is there: so many rows of those that it might have had are not counted. */
void pace_end(struct pace *p, uint32_t unused);
/* FROM took so long for a small query: halves the readers when that is too long, then doubles the
 * pause; else takes that back, step by step. */
void pace_judge(struct pace *p, int64_t latency_us);

#endif
