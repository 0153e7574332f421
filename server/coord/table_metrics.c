/* See table_metrics.h. */
#include "server/coord/table_metrics.h"

#include <stdlib.h>

struct table_metrics *table_metrics_of(struct tables_metrics *m, uint32_t slot)
{
    if (slot >= m->cap) {
        uint32_t cap = m->cap ? m->cap : 64;
        while (cap <= slot)
            cap *= 2;
        m->by_slot = xrealloc(m->by_slot, cap * sizeof(struct table_metrics *));
        memset(m->by_slot + m->cap, 0, (cap - m->cap) * sizeof(struct table_metrics *));
        m->cap = cap;
    }
    if (m->by_slot[slot] == NULL)
        m->by_slot[slot] = xcalloc(1, sizeof *m->by_slot[slot]);
    return m->by_slot[slot];
}

struct histogram *table_latency_new(struct tables_metrics *m, uint32_t slot,
                                    enum table_latency kind)
{
    struct histogram *h = xcalloc(1, sizeof *h);
    return table_metrics_of(m, slot)->latencies[kind] = h;
}

static void free_slot(struct tables_metrics *m, uint32_t slot)
{
    struct table_metrics *t = m->by_slot[slot];
    for (int k = 0; t && k < TABLE_LATENCIES; k++)
        free(t->latencies[k]);
    free(t);
    m->by_slot[slot] = NULL;
}

void tables_metrics_begin_period(struct tables_metrics *m, struct mono_us now, bool is_quiet)
{
    m->before = m->began;
    m->began = now;
    for (uint32_t i = 0; i < m->cap; i++) {
        struct table_metrics *t = m->by_slot[i];
        for (int k = 0; t && k < TABLE_LATENCIES; k++) {
            t->before[k] = t->began[k];
            t->began[k] = t->latencies[k] ? t->latencies[k]->count : 0;
        }
        if (t && t->is_dropped && is_quiet)
            free_slot(m, i);
    }
}

double table_latency_rate(const struct tables_metrics *m, uint32_t slot, enum table_latency kind,
                          struct mono_us now)
{
    const struct table_metrics *t = table_metrics_find(m, slot);
    /* There may have been no period before. */
    int64_t since_us = m->before.us ? m->before.us : m->began.us;
    if (t == NULL || t->latencies[kind] == NULL || now.us <= since_us)
        return 0;
    uint64_t until = m->before.us ? t->before[kind] : t->began[kind];
    return (double)(t->latencies[kind]->count - until) * 1e6 / (double)(now.us - since_us);
}

void table_metrics_drop(struct tables_metrics *m, uint32_t slot)
{
    if (slot < m->cap && m->by_slot[slot])
        m->by_slot[slot]->is_dropped = true;
}

void tables_metrics_free(struct tables_metrics *m)
{
    for (uint32_t i = 0; i < m->cap; i++)
        free_slot(m, i);
    free(m->by_slot);
    *m = (struct tables_metrics){0};
}
