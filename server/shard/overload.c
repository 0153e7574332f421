/* See overload.h. */
#include "server/shard/overload.h"

#include "server/shard/admin_metrics.h"

#include <stdio.h>

static struct table_metrics *counts_of(struct shard *s, const struct table *t)
{
    return table_metrics_of(&s->host.coord.tables, t->slot);
}

static void begin(struct shard *s, int64_t waited_us)
{
    struct tables_metrics *all = &s->host.coord.tables;
    for (uint32_t i = 0; i < all->cap; i++)
        if (all->by_slot[i])
            all->by_slot[i]->over_work_us = 0;
    struct buf text = {0};
    buf_printf(&text,
               "shard %u is overloaded: reads wait for %lld ms, and take %.1f ms each; some are "
               "refused from now on",
               s->id, (long long)(waited_us / 1000), (double)s->gate.mean_work_us / 1e3);
    shard_say(s, false, &text);
}

static void tell_load(const struct shard *s, struct message_read *r, bool is_marked)
{
    r->load = (struct read_load){.is_told = true,
                                 .is_marked = is_marked,
                                 .shards = s->node->topology.shards,
                                 .ignore_msb = s->node->topology.ignore_msb};
}

struct message_read *overload_serve(struct shard *s, struct mono_us now)
{
    struct gate *g = &s->gate;
    struct coord_metrics *metrics = &s->host.coord.metrics;
    int64_t limit_us = s->host.limits->read_timeout_us;
    for (struct message_read *r; (r = gate_next(g, limit_us)) != NULL;) {
        bool was_over = g->is_over;
        int64_t waited_us = now.us - r->head.came.us;
        enum gate_verdict verdict = gate_judge(g, r, now, limit_us);
        histogram_record(&metrics->waits, waited_us, 1);
        if (g->is_over && !was_over)
            begin(s, waited_us);
        tell_load(s, r, verdict == GATE_MARK || verdict == GATE_REFUSE);
        if (verdict == GATE_LATE || verdict == GATE_REFUSE) {
            metrics->late += verdict == GATE_LATE;
            metrics->refused_by_gate += verdict == GATE_REFUSE;
            message_reply(&s->out, &r->head, verdict == GATE_LATE ? ERR_TIMED_OUT : ERR_BUSY);
        } else if (shard_read(s, r)) {
            return r;
        }
    }
    return NULL;
}

void overload_worked(struct shard *s, struct message_read *r, int64_t us)
{
    r->load.work_us = us < READ_WORK_US_MAX ? (uint32_t)us : READ_WORK_US_MAX;
    gate_worked(&s->gate, r->load.work_us);
    if (s->gate.is_over)
        counts_of(s, r->command->table)->over_work_us += r->load.work_us;
}

/* Names the table whose reads have taken most since the shard is over, and their share. */
static void find_busiest(struct shard *s, struct overload *out)
{
    uint64_t most_us = 0, all_us = 0;
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s->host.schema, NULL, &i)) != NULL;) {
        const struct table_metrics *x = table_metrics_find(&s->host.coord.tables, t->slot);
        uint64_t us = x && !table_is_made(t) ? x->over_work_us : 0;
        all_us += us;
        if (us <= most_us)
            continue;
        most_us = us;
        snprintf(out->table, sizeof out->table, "%.*s.%.*s", BYTES_FMT(t->keyspace),
                 BYTES_FMT(t->name));
    }
    out->percent = all_us ? (uint32_t)(100 * most_us / all_us) : 0;
}

void overload_tick(struct shard *s)
{
    const struct gate *g = &s->gate;
    if (!gate_recovers(&s->gate, s->host.now.mono))
        return;
    struct overload o = {0};
    struct buf text = {0};
    find_busiest(s, &o);
    buf_printf(
        &text,
        "shard %u is overloaded no more, after %lld s: it served %llu reads and refused %llu",
        s->id, (long long)((s->host.now.mono.us - g->over_since.us) / 1000000),
        (unsigned long long)g->served, (unsigned long long)g->refused);
    if (o.percent)
        buf_printf(&text, "; %u %% of its work was %s", o.percent, o.table);
    shard_say(s, false, &text);
}

void overload_metrics(struct shard *s, struct shard_metrics *out)
{
    out->held_back = windows_worst(&s->host.coord);
    if (!s->gate.is_over)
        return;
    out->over = (struct overload){.shards = 1,
                                  .shard = s->id,
                                  .us = s->host.now.mono.us - s->gate.over_since.us,
                                  .refused = s->gate.refused};
    find_busiest(s, &out->over);
}
