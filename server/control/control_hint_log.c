/* Adds up what the shards report about each member's hints, and logs it. The pause between two
 * reports doubles while the same things keep happening, so that a long outage takes few lines.
 * Anything new, such as the first delivery, is reported within seconds. */
#include "server/control/control_priv.h"

#include <stdlib.h>

enum {
    /* All shards have reported within this time. */
    GATHER_US = 2 * 1000 * 1000,
    PAUSE_US_MIN = 10 * 1000 * 1000,
    PAUSE_US_MAX = 600 * 1000 * 1000,
};

struct hint_report {
    struct list item;
    struct hint_tally unlogged;
    uint32_t logged_fates; /* a bit for each one in the last report */
    struct mono_us due;
    int64_t pause_us;
};

static const struct {
    enum event_level level;
    const char *verb, *reason;
} fates[] = {
#define X(name, level, verb, reason) {EVENT_##level, verb, reason},
#include "server/message/hint_fates.def"
#undef X
};

static struct hint_report *report_of(struct control *c, member_number member)
{
    struct hint_report *r;
    list_for_each(it, &c->hint_reports)
    {
        r = container_of(it, struct hint_report, item);
        if (r->unlogged.member == member)
            return r;
    }
    r = xmalloc(sizeof *r);
    *r = (struct hint_report){.unlogged.member = member, .due = MONO_NEVER};
    list_push_back(&c->hint_reports, &r->item);
    return r;
}

static void hurry(struct control *c, struct hint_report *r)
{
    r->pause_us = PAUSE_US_MIN;
    if (r->due.us > c->now.mono.us + GATHER_US)
        r->due.us = c->now.mono.us + GATHER_US;
}

void hint_log_take(struct control *c, const struct hint_tallies *l)
{
    for (const struct hint_tally *t = l->items; t < l->items + l->count; t++) {
        struct hint_report *r = report_of(c, t->member);
        for (enum hint_fate fate = 0; fate < FATES_COUNT; fate++) {
            r->unlogged.counts[fate] += t->counts[fate];
            if (t->counts[fate] && !(r->logged_fates >> fate & 1))
                hurry(c, r);
        }
    }
}

static void log_report(struct control *c, struct hint_report *r)
{
    const struct member *m = view_member(c->view, r->unlogged.member);
    r->logged_fates = 0;
    for (enum hint_fate fate = 0; fate < FATES_COUNT; fate++) {
        uint64_t count = r->unlogged.counts[fate];
        if (count == 0)
            continue;
        r->unlogged.counts[fate] = 0;
        r->logged_fates |= 1u << fate;
        control_log(c, EVENT_HINTS, fates[fate].level, "%s %llu hint%s for %s%s", fates[fate].verb,
                    (unsigned long long)count, count == 1 ? "" : "s",
                    m ? member_name(m).text : "a former member", fates[fate].reason);
    }
    r->due.us = c->now.mono.us + r->pause_us;
    r->pause_us = 2 * r->pause_us < PAUSE_US_MAX ? 2 * r->pause_us : PAUSE_US_MAX;
}

void hint_log_tick(struct control *c)
{
    list_for_each_safe(it, tmp, &c->hint_reports)
    {
        struct hint_report *r = container_of(it, struct hint_report, item);
        if (c->now.mono.us < r->due.us)
            continue;
        log_report(c, r);
        if (r->logged_fates == 0) {
            list_remove(&r->item);
            free(r);
        }
    }
}

void hint_log_free(struct control *c)
{
    list_for_each_safe(it, tmp, &c->hint_reports) free(container_of(it, struct hint_report, item));
}
