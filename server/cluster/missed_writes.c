/* See missed_writes.h. */
#include "server/cluster/missed_writes.h"

#include "cql/base/hash.h"

static int64_t earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

bool table_catches_up(const struct table *t)
{
    return table_traits(t)->catches_up && t->options.auto_repair.enabled;
}

uint64_t missed_keyspace(struct bytes name)
{
    return UINT64_C(1) << crc32c(0, name.p, name.n) % 64;
}

bool missed_covers(const struct missed_writes *a, const struct missed_writes *b)
{
    return a->until_s >= b->until_s && (b->keyspaces & ~a->keyspaces) == 0;
}

void missed_merge(struct missed_writes *into, const struct missed_writes *m)
{
    if (into->since_us == 0)
        *into = *m;
    into->keyspaces |= m->keyspaces;
    into->since_us = earlier(into->since_us, m->since_us);
    into->until_s = later(into->until_s, m->until_s);
}

void missed_end_by(struct missed_writes *m, int64_t last_s)
{
    m->until_s = earlier(m->until_s, last_s);
    if (m->since_us / 1000000 > m->until_s)
        m->since_us = m->until_s * 1000000;
}

void missed_put(struct buf *out, const struct missed_writes *m)
{
    buf_be16(out, m->member);
    buf_be64(out, m->keyspaces);
    buf_be64(out, (uint64_t)m->since_us);
    buf_be32(out, (uint32_t)m->until_s);
}

bool missed_read(struct cur *in, struct missed_writes *out)
{
    out->member = cur_be16(in);
    out->keyspaces = cur_be64(in);
    out->since_us = (int64_t)cur_be64(in);
    out->until_s = cur_be32(in);
    return cur_ok(in) && out->since_us >= 0 && out->since_us / 1000000 <= out->until_s;
}

struct missed_writes *missed_find(const struct missed_list *l, uint16_t member)
{
    for (uint32_t i = 0; i < l->count; i++)
        if (l->items[i].member == member)
            return &l->items[i];
    return NULL;
}

void missed_add(struct missed_list *l, const struct missed_writes *m)
{
    struct missed_writes *known = missed_find(l, m->member);
    if (known)
        return missed_merge(known, m);
    l->items = xrealloc(l->items, (l->count + 1) * sizeof *l->items);
    l->items[l->count++] = *m;
}

/* --- Rounds ----------------------------------------------------------------------------------- */

static bool has_planned_round(const struct catch_up *c)
{
    return c->missed.since_us && c->round_until_s < c->missed.until_s;
}

void catch_up_take(struct catch_up *c, const struct missed_writes *m, int64_t now_s)
{
    struct missed_writes past = *m;
    bool was_planned = has_planned_round(c);
    missed_end_by(&past, now_s);
    if (past.since_us == 0 || missed_covers(&c->missed, &past))
        return;
    missed_merge(&c->missed, &past);
    if (was_planned || !has_planned_round(c))
        return;
    if (c->round_s > now_s) /* another repair came before that round, which can serve now */
        return;
    if (now_s - c->round_s > c->pause_s + CATCH_UP_QUIET_S)
        c->pause_s = 0;
    c->round_s = later(now_s + CATCH_UP_DELAY_S, c->round_s + c->pause_s);
    c->pause_s = earlier(later(2 * c->pause_s, CATCH_UP_PAUSE_S_MIN), CATCH_UP_PAUSE_S_MAX);
}

void catch_up_tick(struct catch_up *c, int64_t now_s)
{
    missed_end_by(&c->missed, now_s);
    c->round_until_s = earlier(c->round_until_s, now_s);
    c->round_s = earlier(c->round_s, now_s + c->pause_s);
    if (has_planned_round(c) && now_s >= c->round_s)
        c->round_until_s = c->missed.until_s;
}

void catch_up_repaired(struct catch_up *c, const struct missed_writes *repaired)
{
    if (missed_covers(repaired, &c->missed))
        c->missed.since_us = c->round_until_s = 0;
}
