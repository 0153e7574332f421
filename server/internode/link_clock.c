/* See link_clock.h. */
#include "server/internode/link_clock.h"

/* Clocks run apart by 500 µs a second at most. */
enum { SERVES_US = 60 * 1000 * 1000 };

void link_clock_take(struct link_clock *c, uint64_t there_us, struct mono_us sent,
                     struct mono_us now)
{
    if (there_us > INT64_MAX / 8)
        return;
    int64_t least_us = (int64_t)there_us - now.us, most_us = (int64_t)there_us - sent.us;
    if (c->heard.us == 0 || most_us < c->least_us || least_us > c->most_us) {
        *c = (struct link_clock){least_us, most_us, there_us, now, false};
        return;
    }
    c->least_us = least_us > c->least_us ? least_us : c->least_us;
    c->most_us = most_us < c->most_us ? most_us : c->most_us;
    c->heard = now;
    c->is_agreed |= there_us != c->first_us;
}

uint64_t link_clock_moment(const struct link_clock *c, struct mono_us moment, struct mono_us now)
{
    if (!c->is_agreed || now.us - c->heard.us > SERVES_US || moment.us > INT64_MAX / 2)
        return 0;
    return moment.us + c->most_us > 0 ? (uint64_t)(moment.us + c->most_us) : 0;
}
