/* See admin_metrics.h. All calls are answered at once. */
#include "server/shard/admin_metrics.h"

#include "server/shard/admin_call.h"
#include "server/shard/shard.h"
#include "storage/horizon.h"

#include <stdio.h>

enum {
    PERIOD_US = 150 * 1000 * 1000
}; /* two of them are the five minutes that tablestats speaks of */

static uint64_t count_waiting_writes(const struct shard *s)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < s->writes_count; i++)
        count += s->writes[(s->writes_first + i) % SHARD_WRITES].count;
    return count;
}

static uint64_t count_lost_tables(const struct shard *s)
{
    const struct table *lost;
    uint64_t count = 0;
    for (size_t i = 0; store_next_lost(s->store, &i, &lost);)
        count++;
    return count;
}

void shard_metrics_take(struct shard *s, struct shard_metrics *x)
{
    if (s->host.now.mono.us >= s->period_due.us) {
        store_begin_period(s->store);
        latency_begin_period(s->host.coord.latency);
        tables_metrics_begin_period(&s->host.coord.tables, s->host.now.mono,
                                    s->writes_count + s->host.coord.metrics.notes_count == 0);
        s->period_due.us = s->host.now.mono.us + PERIOD_US;
    }
    const struct execute_host *h = &s->host;
    *x = (struct shard_metrics){
        .coord = h->coord.metrics,
        .batches = {h->counters.batches[0], h->counters.batches[1], h->counters.batches[2]},
        .straggler = latency_straggler(h->coord.latency, h->coord.view),
#define TAKEN(name, value, ...) .name = (value),
#include "server/coord/node_figures.def"
    };
    unavailable_expire(&x->coord.unavailable, h->now.mono);
    store_stats(s->store, &x->store);
    shard_each_part(p, s, metrics) p->calls->metrics(p, x);
}

/* data: struct shard_metrics. */
void admin_metrics(struct shard *s, struct message_admin *m)
{
    struct shard_metrics *x = arena_new(&m->arena, struct shard_metrics);
    shard_metrics_take(s, x);
    m->data = bytes_of(x, sizeof *x);
    message_reply(&s->out, &m->head, OK);
}

static int64_t spare_bytes(const struct store_room *r)
{
    return (int64_t)r->free_bytes - (int64_t)r->needed_bytes;
}

/* What is free and needed is told of the shard that is worst off. */
static void add_room(struct store_room *into, const struct store_room *from)
{
    struct store_room was = *into;
    if (from->lack != was.lack ? from->lack && was.lack != ROOM_DISK_FULL
                               : !was.needed_bytes || spare_bytes(from) < spare_bytes(&was))
        *into = *from;
    into->used_bytes = was.used_bytes + from->used_bytes;
    into->unused_bytes = was.unused_bytes + from->unused_bytes;
    into->kept_bytes = was.kept_bytes + from->kept_bytes;
    into->refused = was.refused + from->refused;
}

void shard_metrics_add(struct shard_metrics *into, const struct shard_metrics *from)
{
    if (from->schedule.units || from->repair.commands) {
        into->repair = from->repair;
        into->schedule = from->schedule;
    }
    metrics_add(&into->coord, &from->coord);
#define ADD_SUM(member) into->member += from->member;
#define ADD_MAX(member) into->member = from->member > into->member ? from->member : into->member;
#define ADD_ONE(member)
#define FIGURE(member, combine, ...) ADD_##combine(member)
#define COUNTER(...)
#include "server/coord/node_figures.def"
    add_room(&into->store.room, &from->store.room);
    for (int i = 0; i < 3; i++)
        histogram_add(&into->batches[i], &from->batches[i]);
    if (from->straggler.us > into->straggler.us)
        into->straggler = from->straggler;
    if (from->rebuild.shards)
        into->rebuild = from->rebuild;
}

/* data: a struct histogram of all kinds of requests together, since the start. */
void admin_latency(struct shard *s, struct message_admin *m)
{
    struct histogram *all = arena_new(&m->arena, struct histogram);
    *all = (struct histogram){0};
    for (int kind = 0; kind < COORDINATED; kind++)
        histogram_add(all, &s->host.coord.metrics.latency[kind]);
    m->data = bytes_of(all, sizeof *all);
    message_reply(&s->out, &m->head, OK);
}
