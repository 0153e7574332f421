/* The rate limiter. Its whole state is the time until which it is busy: whoever it limits waits for
 * that. Time in which it was idle is not saved up, so no burst follows a pause. */
#ifndef CQL_BASE_RATE_H
#define CQL_BASE_RATE_H

#include "cql/base/time.h"

/* Returns until when a limiter is busy once it has taken so many more bytes or rows, which are
 * fewer than 2^43. If per_s is 0 or less there is no limit, and it returns busy_until. */
static inline struct mono_us rate_take(struct mono_us busy_until, struct mono_us now,
                                       uint64_t amount, int64_t per_s)
{
    if (per_s <= 0)
        return busy_until;
    int64_t from_us = busy_until.us > now.us ? busy_until.us : now.us;
    return (struct mono_us){from_us + (int64_t)amount * 1000000 / per_s};
}

#endif
