/* See peer_clock.h. */
#include "server/paxos/peer_clock.h"

enum {
    /* Clocks run apart by a microsecond in so many at most, which a limit allows for. What was
     * heard serves for SERVES_US, and a slower answer replaces it only after BEST_US. */
    DRIFT_PART = 2000,
    BEST_US = 10 * 1000 * 1000,
    SERVES_US = 600 * 1000 * 1000,
    /* No machine begins anew within so little. */
    SAME_US = 1000 * 1000,
};

static int64_t began_us(struct now now)
{
    return now.wall.us - now.mono.us;
}

static bool is_same(int64_t a, int64_t b)
{
    return a > b - SAME_US && a < b + SAME_US;
}

void peer_clock_put(struct buf *out, struct now now)
{
    buf_be64(out, (uint64_t)now.mono.us);
    buf_be64(out, (uint64_t)began_us(now));
}

/* What others say may be anything: it is only added and compared, and never overflows. */
static bool is_time(int64_t us)
{
    return us > INT64_MIN / 8 && us < INT64_MAX / 8;
}

void peer_clock_take(struct peer_clock *p, const uint8_t *b, struct mono_us now)
{
    int64_t mono_us = (int64_t)load_be64(b), began = (int64_t)load_be64(b + 8);
    if (!is_time(mono_us) || !is_time(began))
        return;
    if (p->heard.us && now.us - p->heard.us < BEST_US && is_same(began, p->began_us) &&
        mono_us - now.us <= p->ahead_us)
        return;
    *p = (struct peer_clock){mono_us - now.us, began, now};
}

bool peer_clock_is_known(const struct peer_clock *p, struct mono_us now)
{
    return p->heard.us && now.us - p->heard.us < SERVES_US;
}

void peer_clock_put_limit(struct buf *out, const struct peer_clock *p, struct mono_us limit,
                          struct mono_us now)
{
    bool serves = peer_clock_is_known(p, now);
    int64_t drift_us = (now.us - p->heard.us) / DRIFT_PART;
    buf_be64(out, serves ? (uint64_t)(limit.us + p->ahead_us - drift_us) : 0);
    buf_be64(out, serves ? (uint64_t)p->began_us : 0);
}

struct mono_us peer_clock_limit(const uint8_t *b, struct now now)
{
    int64_t limit_us = (int64_t)load_be64(b), began = (int64_t)load_be64(b + 8);
    bool is_known = is_time(began) && is_same(began, began_us(now));
    return (struct mono_us){is_known && limit_us > 0 ? limit_us : 0};
}
