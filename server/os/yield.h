/* Lets other threads run in the middle of a burst of work that is not urgent. Without this, a
 * thread that has just woken up on the same core can wait for milliseconds. */
#ifndef SERVER_OS_YIELD_H
#define SERVER_OS_YIELD_H

#include "server/os/monotonic.h"

#include <sched.h>

enum { YIELD_BRIEF_US = 500, YIELD_PAUSE_US_MAX = 10 * 1000 * 1000 };

/* A CPU-bound thread, such as a compaction, would take a whole time slice at every yield. After a
 * long yield this therefore does nothing for a while, so that such yields take at most lost_percent
 * of the caller's time. *paused_until_us is 0 at first. */
static inline void yield_briefly(int64_t *paused_until_us, int64_t lost_percent)
{
    int64_t began_us = monotonic_us();
    if (began_us < *paused_until_us)
        return;
    sched_yield();
    int64_t took_us = monotonic_us() - began_us, pause_us = took_us * 100 / lost_percent;
    if (took_us > YIELD_BRIEF_US)
        *paused_until_us =
            began_us + (pause_us < YIELD_PAUSE_US_MAX ? pause_us : YIELD_PAUSE_US_MAX);
}

#endif
