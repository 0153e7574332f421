/* See gate.h. */
#include "server/shard/gate.h"

#include "cql/base/list.h"

enum {
    TARGET_US_MIN = 20 * 1000,
    TARGET_WORKS = 4,
    /* An interval is so long, and has so many reads: a process that was stopped for a while finds
     * reads that have waited for long, but is through with them at once. */
    INTERVAL_US = 200 * 1000,
    INTERVAL_READS = 8,
    /* While coordinators hold reads back marks are seconds apart. */
    OVER_US = 10 * 1000 * 1000,
    WARY_US = 1000 * 1000,
    CALM_US = 1000 * 1000,
};

static int64_t target_us(const struct gate *g, int64_t limit_us)
{
    int64_t us = limit_us / READ_TARGET_PARTS, works_us = TARGET_WORKS * g->mean_work_us;
    if (us < works_us)
        us = works_us;
    return us < TARGET_US_MIN ? TARGET_US_MIN : us;
}

static int64_t longest_us(int64_t target)
{
    return target + target / 2;
}

void gate_put(struct gate *g, struct message_read *r, struct mono_us now)
{
    if (r->head.came.us == 0)
        r->head.came = now;
    message_push(r->may_be_refused ? &g->fresh : &g->begun, &r->head);
    g->count++;
}

/* As they came, but for a head start, which is bounded: long scans must not keep all else out. */
struct message_read *gate_next(struct gate *g, int64_t limit_us)
{
    const struct message *fresh = g->fresh.head, *begun = g->begun.head;
    if (g->count == 0)
        return NULL;
    int64_t start_us = g->is_over ? longest_us(target_us(g, limit_us)) : 0;
    bool is_begun = fresh == NULL || (begun && begun->came.us - start_us <= fresh->came.us);
    g->count--;
    return container_of(message_pop(is_begun ? &g->begun : &g->fresh), struct message_read, head);
}

/* Notes a wait beyond the target. True if no wait was shorter for an interval. */
static bool stands(struct gate *g, const struct message *m, struct mono_us now)
{
    if (g->above_count == 0 || m->came.us > g->above_last.us) { /* the line was empty since */
        g->above_since = now;
        g->above_count = 0;
    }
    g->above_last = now;
    g->above_count += g->above_count < INTERVAL_READS;
    return g->above_count == INTERVAL_READS && now.us - g->above_since.us >= INTERVAL_US;
}

enum gate_verdict gate_judge(struct gate *g, const struct message_read *r, struct mono_us now,
                             int64_t limit_us)
{
    const struct message *m = &r->head;
    g->marks_at_once &= m->came.us - g->last_judged.us < CALM_US;
    g->last_judged = now;
    if (m->deadline.us && m->deadline.us <= now.us)
        return GATE_LATE;
    if (!r->may_be_refused)
        return GATE_SERVE;
    int64_t waited_us = now.us - m->came.us, own_limit_us = m->deadline.us - m->came.us;
    if (waited_us <= target_us(g, limit_us)) {
        g->above_count = 0;
        return GATE_SERVE;
    }
    int64_t target = target_us(g, own_limit_us > limit_us ? own_limit_us : limit_us);
    if ((!stands(g, m, now) && !g->marks_at_once) || waited_us <= target)
        return GATE_SERVE;
    if (!g->is_over) {
        g->is_over = true;
        g->refused = 0;
    }
    g->marks_at_once = true;
    g->over_until.us = now.us + OVER_US;
    g->wary_until.us = now.us + WARY_US;
    if (waited_us <= longest_us(target))
        return GATE_MARK;
    g->refused++;
    return GATE_REFUSE;
}

void gate_turn_ended(struct gate *g, struct mono_us began, struct mono_us now)
{
    if (now.us - began.us > GATE_BEHIND_US)
        g->wary_until.us = now.us + WARY_US;
}

void gate_worked(struct gate *g, int64_t us)
{
    g->mean_work_us += (us - g->mean_work_us) / 8;
}

void gate_tick(struct gate *g, struct mono_us now)
{
    g->is_over &= now.us < g->over_until.us;
    g->marks_at_once &= g->is_over;
}
