/* See timestamp.h. */
#include "server/execute/timestamp.h"

enum { BRIDGED_US = 60 * 1000 * 1000 };

void timestamps_see(struct timestamps *t, struct now now)
{
    int64_t passed = now.mono.us - t->seen.mono.us;
    int64_t least = t->seen.wall.us + passed - passed / 8;
    if (t->seen.mono.us == 0 || now.wall.us > least || now.wall.us < least - BRIDGED_US)
        least = now.wall.us;
    t->seen = (struct now){.mono = now.mono, .wall = {least}};
}

void timestamps_confirm(struct timestamps *t, struct now now)
{
    if (t->given_us > now.wall.us + BRIDGED_US)
        *t = (struct timestamps){0};
}

int64_t timestamps_next(struct timestamps *t, struct now now)
{
    timestamps_see(t, now);
    int64_t us = t->seen.wall.us;
    if (us <= t->given_us)
        us = t->given_us + 1;
    t->given_us = us;
    return us;
}
