/* See pace.h. */
#include "repair/pace.h"

enum {
    SLACK_US = 500,
    RATE_FROM = 64 << 20, /* where nothing was throttled */
};

static void speed_up(struct pace *p)
{
    p->held = false;
    if (p->rate == p->most)
        return;
    p->rate += p->rate / 4 + 1;
    if (p->rate >= (p->most ? p->most : RATE_FROM))
        p->rate = p->most;
}

static void slow_down(struct pace *p, bool much)
{
    int64_t floor = p->least > 0 ? p->least : 1;
    if (p->most > 0 && floor > p->most)
        floor = p->most;
    int64_t before = p->rate ? p->rate : RATE_FROM, after = before / (much ? 8 : 2);
    p->held = much && before / 2 <= floor;
    p->rate = after > floor ? after : floor;
}

void pace_note(struct pace *p, int64_t p99_us, uint64_t requests, bool quiet)
{
    bool says_something = requests >= PACE_REQUESTS_LEAST;
    double known = p->quiet_p99_us, limit = known * p->factor + SLACK_US;
    if (quiet && says_something)
        p->quiet_p99_us += known > 0 ? ((double)p99_us - known) / 8 : (double)p99_us;
    if (quiet || !says_something || p->factor <= 0 || known <= 0)
        speed_up(p);
    else if ((double)p99_us > limit)
        slow_down(p, (double)p99_us > 2 * limit);
    else if ((double)p99_us < limit * 3 / 4)
        speed_up(p);
}
