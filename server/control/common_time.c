/* See common_time.h. */
#include "server/control/common_time.h"

#include <stdlib.h>

enum {
    /* A slewed clock moves with the monotonic one: less than this is an error of reading them. */
    JITTER_US = 1000,
    STEP_US = 500 * 1000,
    FAR_US = 10 * 1000 * 1000,
    ALONE_US = 10 * 1000 * 1000,
    /* Messages that have waited for a process that was stopped tell of clocks that are behind. */
    OUTVOTED_US = 2 * 1000 * 1000,
    VOTES_US = 5 * 1000 * 1000, /* a clock that was heard so lately has a vote */
    VOTES_MAX = 63,
    WINDOW_US = 30 * 1000 * 1000,
    KNOWN_US = 600 * 1000 * 1000,
};
/* The year 2106: storage has no later seconds. */
#define DEPARTURE_US_MAX (UINT32_MAX * UINT64_C(1000000))

void common_time_init(struct common_time *t, struct now system)
{
    int64_t us = system.wall.us - system.mono.us;
    *t = (struct common_time){.offset_us = us, .system_us = us};
}

void common_time_free(struct common_time *t)
{
    free(t->clocks);
}

/* --- Other nodes' clocks ---------------------------------------------------------------------- */

static struct heard_clock *find(const struct common_time *t, struct address peer)
{
    for (uint32_t i = 0; i < t->clocks_count; i++)
        if (address_equal(t->clocks[i].peer, peer))
            return &t->clocks[i];
    return NULL;
}

static struct heard_clock *add(struct common_time *t)
{
    if (t->clocks_count == MEMBERS_MAX) /* who moves about so much needs no clock */
        return NULL;
    if (t->clocks_count == t->clocks_cap) {
        t->clocks_cap = t->clocks_cap ? 2 * t->clocks_cap : 8;
        t->clocks = xrealloc(t->clocks, t->clocks_cap * sizeof *t->clocks);
    }
    return &t->clocks[t->clocks_count++];
}

static int64_t offset_of(const struct heard_clock *k)
{
    return k->offset_us > k->offset_before_us ? k->offset_us : k->offset_before_us;
}

void common_time_hear(struct common_time *t, struct mono_us now, struct address peer,
                      bool is_member, uint64_t departure_us)
{
    if (departure_us > DEPARTURE_US_MAX)
        return;
    int64_t us = (int64_t)departure_us - now.us;
    struct heard_clock *k = find(t, peer);
    bool begins = k == NULL || now.us - k->window.us > 2 * WINDOW_US || us < offset_of(k) - FAR_US;
    if (k == NULL && (k = add(t)) == NULL)
        return;
    if (begins || now.us - k->window.us > WINDOW_US)
        *k = (struct heard_clock){.peer = peer,
                                  .offset_us = us,
                                  .offset_before_us = begins ? INT64_MIN : k->offset_us,
                                  .first = begins ? now : k->first,
                                  .window = now};
    if (us > k->offset_us)
        k->offset_us = us;
    k->is_member = is_member;
    k->heard = now;
}

bool common_time_behind_us(const struct common_time *t, struct mono_us now, struct address peer,
                           int64_t *out)
{
    const struct heard_clock *k = find(t, peer);
    if (k == NULL || now.us - k->heard.us > KNOWN_US)
        return false;
    *out = t->system_us - offset_of(k);
    return *out < STEP_US || k->heard.us - k->first.us >= OUTVOTED_US;
}

/* --- This node's time ------------------------------------------------------------------------- */

static void follow_system(struct common_time *t)
{
    t->offset_us = t->system_us;
    t->stepped_at.us = 0;
}

void common_time_see(struct common_time *t, struct now system)
{
    int64_t us = system.wall.us - system.mono.us;
    if (llabs(us - t->system_us) < JITTER_US)
        return;
    if (llabs(us - t->system_us) >= STEP_US)
        t->stepped_at = system.mono;
    t->system_us = us;
    if (llabs(us - t->offset_us) < STEP_US)
        follow_system(t);
}

/* Clocks in ascending order. */
struct votes {
    int64_t us[VOTES_MAX + 1];
    uint32_t count;
};

static void vote(struct votes *v, int64_t us)
{
    uint32_t i = v->count++;
    for (; i > 0 && v->us[i - 1] > us; i--)
        v->us[i] = v->us[i - 1];
    v->us[i] = us;
}

static struct votes votes_of_others(const struct common_time *t, struct mono_us now)
{
    struct votes v = {.count = 0};
    for (uint32_t i = 0; i < t->clocks_count && v.count < VOTES_MAX; i++)
        if (t->clocks[i].is_member && now.us - t->clocks[i].heard.us < VOTES_US)
            vote(&v, offset_of(&t->clocks[i]));
    return v;
}

bool common_time_is_disputed(const struct common_time *t, struct mono_us now)
{
    struct votes v = votes_of_others(t, now);
    return v.count &&
           (v.us[0] < t->offset_us - FAR_US || v.us[v.count - 1] > t->offset_us + FAR_US);
}

static bool is_seconded(const struct common_time *t, const struct votes *v)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->count; i++)
        count += llabs(v->us[i] - t->system_us) < llabs(v->us[i] - t->offset_us);
    return 2 * count > v->count;
}

/* True if most clocks are far from this node's time, on one side: *out is the nearest of them. */
static bool is_outvoted(const struct common_time *t, const struct votes *v, int64_t *out)
{
    int64_t low = v->us[(v->count - 1) / 2], high = v->us[v->count / 2];
    *out = low > t->offset_us ? low : high;
    return low > t->offset_us + FAR_US || high < t->offset_us - FAR_US;
}

static void decide(struct common_time *t, struct mono_us now, struct common_time_role role)
{
    struct votes v = votes_of_others(t, now);
    bool hears_others = v.count > 0;
    int64_t theirs_us;
    if (!role.is_new)
        vote(&v, t->system_us);
    if ((hears_others && is_seconded(t, &v)) ||
        (role.members_count <= 2 && t->stepped_at.us && now.us - t->stepped_at.us >= ALONE_US))
        follow_system(t);
    if (!hears_others || !is_outvoted(t, &v, &theirs_us)) {
        t->outvoted_at.us = 0;
        return;
    }
    if (t->outvoted_at.us == 0)
        t->outvoted_at = now;
    if (!role.starts && now.us - t->outvoted_at.us < OUTVOTED_US)
        return;
    t->offset_us = theirs_us;
    t->stepped_at.us = t->outvoted_at.us = 0;
}

void common_time_judge(struct common_time *t, struct mono_us now, struct common_time_role role)
{
    decide(t, now, role);
    struct votes v = votes_of_others(t, now);
    uint32_t near = 1;
    for (uint32_t i = 0; i < v.count; i++)
        near += v.us[i] >= t->offset_us - FAR_US && v.us[i] <= t->offset_us + FAR_US;
    if (v.count)
        t->is_contested = 2 * near <= v.count + 1;
    t->was_compared |= v.count > 0 || (role.members_count == 1 && !role.starts);
    t->is_uncompared = !t->was_compared;
}
