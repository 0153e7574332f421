/* The back-off: pauses between tries that grow up to a bound. Callers add their own jitter. */
#ifndef CQL_BASE_BACKOFF_H
#define CQL_BASE_BACKOFF_H

#include <stdbool.h>
#include <stdint.h>

struct backoff {
    int64_t first_us, max_us;
    bool is_gentle; /* a pause grows by half; else it doubles */
};

/* Returns the pause that follows one of last_us; the first pause if that is 0. */
static inline int64_t backoff_next_us(struct backoff b, int64_t last_us)
{
    int64_t us = last_us == 0 ? b.first_us : last_us + (b.is_gentle ? last_us / 2 : last_us);
    return us < b.max_us ? us : b.max_us;
}

/* Returns the pause that follows so many earlier ones. */
static inline int64_t backoff_after_us(struct backoff b, uint32_t pauses_count)
{
    int64_t us = backoff_next_us(b, 0);
    for (; pauses_count && us < b.max_us; pauses_count--)
        us = backoff_next_us(b, us);
    return us;
}

#endif
