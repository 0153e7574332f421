/* See pins.h. */
#include "server/paxos/pins.h"

#define each_pin(x, p) for (__typeof__(&(p)->all[0]) x = (p)->all; x < (p)->all + (p)->count; x++)

static void remove_at(struct pins *p, uint32_t i)
{
    memmove(&p->all[i], &p->all[i + 1], (--p->count - i) * sizeof *p->all);
}

void pins_add(struct pins *p, struct pin x)
{
    if (p->count == PINS_MAX) {
        const struct pin *a = &p->all[0], *b = &p->all[1];
        p->all[1] = (struct pin){ballot_max(a->ballot, b->ballot),
                                 a->earliest_us < b->earliest_us ? a->earliest_us : b->earliest_us,
                                 a->added.us < b->added.us ? a->added : b->added, true};
        remove_at(p, 0);
    }
    p->all[p->count++] = x;
}

void pins_see_promise(struct pins *p, struct ballot b)
{
    each_pin(x, p)
    {
        if (ballot_compare(x->ballot, BALLOT_UNKNOWN) == 0)
            x->ballot = b;
    }
}

void pins_withdraw(struct pins *p, struct ballot b)
{
    for (uint32_t i = p->count; i--;)
        if (!p->all[i].is_merged && ballot_compare(p->all[i].ballot, b) == 0)
            remove_at(p, i);
}

void pins_settle(struct pins *p, struct ballot decision)
{
    for (uint32_t i = p->count; i--;)
        if (ballot_compare(p->all[i].ballot, decision) <= 0)
            remove_at(p, i);
}

bool pins_have(const struct pins *p, struct ballot b)
{
    each_pin(x, p)
    {
        if (ballot_compare(x->ballot, b) == 0)
            return true;
    }
    return false;
}

int64_t pins_earliest_us(const struct pins *p)
{
    int64_t us = INT64_MAX;
    each_pin(x, p) us = x->earliest_us < us ? x->earliest_us : us;
    return us;
}

struct mono_us pins_oldest(const struct pins *p)
{
    struct mono_us oldest = MONO_NEVER;
    each_pin(x, p) oldest = x->added.us < oldest.us ? x->added : oldest;
    return oldest;
}
