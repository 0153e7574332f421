/* See admin_metrics.h. All calls are answered at once. */
#include "server/shard/admin_metrics.h"

#include "server/shard/admin_call.h"
#include "server/shard/shard.h"
#include "storage/horizon.h"

#include <stdio.h>

enum {
    PERIOD_US = 150 * 1000 * 1000
}; /* two of them are the five minutes that tablestats speaks of */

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
        .hints_stored = h->coord.hints_stored,
        .batches_stored = h->coord.batches_stored,
        .requests = h->counters.requests,
        .errors = h->counters.errors,
        .overloaded = h->counters.overloaded,
        .timeouts = h->counters.timeouts,
        .logins_refused = h->counters.logins_refused,
        .sessions = h->callers_count,
        .requests_in_flight = h->requests_count,
        .sessions_held = s->sessions.starved_count,
        .sessions_held_total = h->counters.held,
        .prepared = h->prepared.count,
        .prepared_executed = h->counters.prepared_executed,
        .regular_executed = h->counters.regular_executed,
        .prepared_evicted = h->counters.prepared_evicted,
        .batches = {h->counters.batches[0], h->counters.batches[1], h->counters.batches[2]},
        .requests_bytes = h->requests_bytes,
        .sessions_bytes = h->callers_bytes,
        .hints_in_progress = h->coord.hints_in_progress,
        .straggler = latency_straggler(h->coord.latency, h->coord.view),
        .scans_active = s->scans.count,
        .scans_held = s->scans.waiting_count,
        .scans_waited = s->scans.waited,
        .flushes_active = file_job_is_writer(&s->flush),
        .purges_active = file_job_is_writer(&s->purge),
    };
    unavailable_expire(&x->coord.unavailable, h->now.mono);
    for (uint32_t i = 0; i < s->writes_count; i++)
        x->writes_waiting += s->writes[(s->writes_first + i) % SHARD_WRITES].count;
    x->writes_held = gate_held_writes(s->gate, s->id);
    store_stats(s->store, &x->store);
    const struct table *lost;
    for (size_t i = 0; store_next_lost(s->store, &i, &lost);)
        x->tables_lost++;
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

static void add_runs(struct run_stats *into, const struct run_stats *from)
{
    into->count += from->count;
    into->bytes += from->bytes;
    into->bytes_max = from->bytes_max > into->bytes_max ? from->bytes_max : into->bytes_max;
    into->filter_bytes += from->filter_bytes;
    into->pending += from->pending;
    into->is_behind += from->is_behind;
    into->is_throttled += from->is_throttled;
    into->flushed_bytes += from->flushed_bytes;
    into->flush_written_bytes += from->flush_written_bytes;
    into->compaction_written_bytes += from->compaction_written_bytes;
    into->sweep_written_bytes += from->sweep_written_bytes;
    into->compactions += from->compactions;
    into->sweeps += from->sweeps;
    into->aborted += from->aborted;
}

void shard_metrics_add(struct shard_metrics *into, const struct shard_metrics *from)
{
    if (from->schedule.units || from->repair.commands) {
        into->repair = from->repair;
        into->schedule = from->schedule;
    }
    metrics_add(&into->coord, &from->coord);
    into->store.memtable_bytes += from->store.memtable_bytes;
    into->store.frozen_bytes += from->store.frozen_bytes;
    into->store.level_bytes += from->store.level_bytes;
    into->vectors_bytes += from->vectors_bytes;
    into->store.writes += from->store.writes;
    into->store.reads += from->store.reads;
    into->store.rows_read += from->store.rows_read;
    into->store.tombstones_read += from->store.tombstones_read;
    into->store.corrupt_values += from->store.corrupt_values;
    into->store.damaged_files += from->store.damaged_files;
    into->store.flushes += from->store.flushes;
    into->store.disk_full |= from->store.disk_full;
    add_room(&into->store.room, &from->store.room);
    add_runs(&into->store.runs, &from->store.runs);
    into->hints.hints_delivered += from->hints.hints_delivered;
    into->hints.hints_dropped += from->hints.hints_dropped;
    into->hints.hints_failed += from->hints.hints_failed;
    into->hints.batches_replayed += from->hints.batches_replayed;
    into->hints.targets += from->hints.targets;
    into->own_entries_dropped += from->own_entries_dropped;
    into->pointers_removed += from->pointers_removed;
    into->directory_stalled_us += from->directory_stalled_us;
    into->hints_stored += from->hints_stored;
    into->batches_stored += from->batches_stored;
    into->requests += from->requests;
    into->errors += from->errors;
    into->overloaded += from->overloaded;
    into->timeouts += from->timeouts;
    into->logins_refused += from->logins_refused;
    into->sessions += from->sessions;
    into->requests_in_flight += from->requests_in_flight;
    into->prepared += from->prepared;
    into->prepared_executed += from->prepared_executed;
    into->regular_executed += from->regular_executed;
    into->prepared_evicted += from->prepared_evicted;
    for (int i = 0; i < 3; i++)
        histogram_add(&into->batches[i], &from->batches[i]);
    into->sessions_held += from->sessions_held;
    into->sessions_held_total += from->sessions_held_total;
    into->requests_bytes += from->requests_bytes;
    into->sessions_bytes += from->sessions_bytes;
    into->writes_held += from->writes_held;
    into->writes_waiting += from->writes_waiting;
    into->scans_active += from->scans_active;
    into->scans_held += from->scans_held;
    into->scans_waited += from->scans_waited;
    into->flushes_active += from->flushes_active;
    into->purges_active += from->purges_active;
    into->hints_in_progress += from->hints_in_progress;
    into->tables_lost += from->tables_lost;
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
