/* See overload.h. */
#include "server/shard/overload.h"

static struct table_metrics *counts_of(struct shard *s, const struct table *t)
{
    return table_metrics_of(&s->host.coord.tables, t->slot);
}

static void forget_work(struct shard *s)
{
    struct tables_metrics *all = &s->host.coord.tables;
    for (uint32_t i = 0; i < all->cap; i++)
        if (all->by_slot[i])
            all->by_slot[i]->over_work_us = 0;
}

static void tell_load(const struct shard *s, struct message_read *r, bool is_marked)
{
    r->load = (struct read_load){.is_told = true,
                                 .is_marked = is_marked,
                                 .shards = s->node->topology.shards,
                                 .ignore_msb = s->node->topology.ignore_msb};
}

bool overload_admits(struct shard *s, struct message_read *r, struct mono_us now)
{
    struct gate *g = &s->gate;
    struct coord_metrics *metrics = &s->host.coord.metrics;
    bool was_over = g->is_over;
    enum gate_verdict verdict = gate_judge(g, r, now, s->host.limits->read_timeout_us);
    histogram_record(&metrics->waits, now.us - r->head.came.us, 1);
    if (g->is_over && !was_over)
        forget_work(s);
    tell_load(s, r, verdict == GATE_MARK || verdict == GATE_REFUSE);
    if (verdict != GATE_LATE && verdict != GATE_REFUSE)
        return true;
    metrics->late += verdict == GATE_LATE;
    metrics->refused_by_gate += verdict == GATE_REFUSE;
    message_reply(&s->out, &r->head, verdict == GATE_LATE ? ERR_TIMED_OUT : ERR_BUSY);
    return false;
}

struct message_read *overload_serve(struct shard *s, struct mono_us now)
{
    int64_t limit_us = s->host.limits->read_timeout_us;
    for (struct message_read *r; (r = gate_next(&s->gate, limit_us)) != NULL;)
        if (overload_admits(s, r, now) && shard_read(s, r))
            return r;
    return NULL;
}

void overload_worked(struct shard *s, struct message_read *r, int64_t us)
{
    r->load.work_us = us < READ_WORK_US_MAX ? (uint32_t)us : READ_WORK_US_MAX;
    gate_worked(&s->gate, r->load.work_us);
    if (s->gate.is_over)
        counts_of(s, r->command->table)->over_work_us += r->load.work_us;
}

void overload_tell(const struct shard *s, struct troubles *out)
{
    if (!s->gate.is_over)
        return;
    uint64_t most_us = 0, all_us = 0;
    const struct table *t, *busiest = NULL;
    for (size_t i = 0; (t = schema_next_table(s->host.schema, NULL, &i)) != NULL;) {
        const struct table_metrics *x = table_metrics_find(&s->host.coord.tables, t->slot);
        uint64_t us = x && !table_is_made(t) ? x->over_work_us : 0;
        all_us += us;
        if (us > most_us) {
            most_us = us;
            busiest = t;
        }
    }
    struct buf text = {0};
    buf_printf(&text, "shard %u cannot keep up with its reads and has refused %llu", s->id,
               (unsigned long long)s->gate.refused);
    if (busiest)
        buf_printf(&text, "; %u %% of its work is for %.*s.%.*s",
                   (unsigned)(100 * most_us / all_us), BYTES_FMT(busiest->keyspace),
                   BYTES_FMT(busiest->name));
    troubles_add(out, TROUBLE_OVER, "%.*s", BYTES_FMT(buf_bytes(&text)));
    buf_free(&text);
}
