/* A shard's beginning and end, its turns, and where each message goes: see shard.h. */
#include "server/shard/shard.h"

#include "server/execute/admission.h"
#include "server/shard/admin_call.h"
#include "server/shard/admin_settings.h"
#include "server/shard/overload.h"
#include "server/shard/shard_priv.h"
#include "storage/sample.h"

enum {
    TICK_US = 100 * 1000,
    /* writes that found no room look again: each step of a flush makes some */
    PARKED_US = 2 * 1000,
};

static uint32_t count_found(void *store, const struct table *t, const struct find *f, uint32_t most)
{
    return store_count_found(store, t, f, most);
}

static uint64_t count_rows(void *store, const struct table *t)
{
    return store_count_rows(store, t);
}

static uint64_t count_bytes(void *store, const struct table *t)
{
    return store_table_bytes(store, t);
}

static bool is_built(void *store, const struct table *t, const struct index *x)
{
    return store_index_is_built(store, t, x->slot);
}

static void say_of_host(struct execute_host *h, struct bytes text)
{
    struct buf line = {0};
    buf_put_bytes(&line, text);
    shard_say(container_of(h, struct shard, host), false, &line);
}

void shard_init(struct shard *s, const struct node *node, uint16_t id, struct store *store,
                struct view *view, uint64_t seed)
{
    s->log_sender.reply = shard_log_reply;
    s->node = node;
    s->id = id;
    s->store = store;
    s->gate = &node->gates[id % node->gates_count];
    s->written_seq = store_synced_seq(store);
    list_init(&s->log_item);
    execute_host_init(&s->host, id, &node->topology, &node->limits, view, seed, &s->out);
    sessions_init(&s->sessions, &s->host);
    dynamodb_init(&s->dynamodb, &s->host, node->dynamodb_hosts);
    s->host.coord.limits = &node->coord_limits;
    s->host.host_id = node->host_id;
    s->host.describe = &node->describe;
    s->host.access = &node->access;
    s->host.audit = node->access.audit;
    s->host.say = say_of_host;
    s->host.count_found = count_found;
    s->host.count_rows = count_rows;
    s->host.count_bytes = count_bytes;
    s->host.is_built = is_built;
    s->host.count_ctx = store;
    s->host.zones = node->zones;
    s->sessions.shard_aware_port = node->shard_aware_port;
    s->host.address = node->broadcast_address;
    s->host.port = node->storage_port;
    s->host.clock = node->clock;
    s->scans = (struct scans){.env = &s->host.coord, .spares = &s->host.spares, .out = &s->out};
    store_set_schema(store, view->schema);
    shard_horizons_init(s, view);
    s->stream_bytes_per_s = node->stream_bytes_per_s;
    s->inter_dc_bytes_per_s = node->inter_dc_bytes_per_s;
    s->hints_bytes_per_s = node->hints_bytes_per_s;
    s->compaction_bytes_per_s = node->compaction_bytes_per_s;
    shard_jobs_init(s);
    shard_runs_init(s);
    arena_init(&s->shown, 0);
}

void shard_free(struct shard *s)
{
    ensure(!s->log_out && file_scheduler_is_idle(&s->file) && shard_runs_are_idle(s));
    shard_free_parts(s);
    cold_reads_free(&s->cold);
    scans_free(&s->scans);
    dynamodb_free(&s->dynamodb);
    execute_host_free(&s->host);
    shard_settings_free(s);
    buf_free(&s->log.batch);
    buf_free(&s->said);
    buf_free(&s->placed);
    json_decref(s->compaction_history);
    store_close(s->store);
    shard_horizons_free(s);
}

void shard_say(struct shard *s, bool is_error, struct buf *text)
{
    buf_u8(&s->said, is_error ? 'E' : 'I');
    buf_put_bytes(&s->said, buf_bytes(text));
    buf_u8(&s->said, 0);
    buf_free(text);
}

void shard_begin_turn(struct shard *s, struct now now)
{
    s->host.now = s->host.coord.now = now;
    store_tell_time(s->store, now);
}

/* After a new view. */
static void take_early(struct shard *s)
{
    struct message_queue early = s->early;
    s->early = (struct message_queue){0};
    for (struct message *m; (m = message_pop(&early));) {
        m->came = s->host.now.mono; /* it has not waited for a busy shard */
        shard_message(s, m);
    }
}

void shard_open_again(struct shard *s)
{
    if (s->plain_epoch == s->host.coord.view->epoch)
        return;
    shard_set_plain_epoch(s);
    take_early(s);
}

/* Gives back what has waited for too long. */
static void expire_early(struct shard *s)
{
    struct message_queue early = s->early;
    s->early = (struct message_queue){0};
    for (struct message *m; (m = message_pop(&early));)
        if (m->deadline.us && m->deadline.us <= s->host.now.mono.us)
            message_reply(&s->out, m, ERR_TIMED_OUT);
        else
            message_push(&s->early, m);
}

static void handle_await(struct shard *s, struct message *m)
{
    if (m->epoch > s->host.coord.view->epoch)
        message_push(&s->early, m);
    else
        message_reply(&s->out, m, OK);
}

/* --- Everything that arrives ------------------------------------------------------------------ */

static __attribute__((noinline)) void take_request(struct shard *s, struct message *m)
{
    switch (m->verb) {
    case VERB_SCAN: shard_take_scan(s, m); return;
    case VERB_SLICE: overload_put_slice(s, container_of(m, struct message_slice, head)); return;
    case VERB_COUNTER: shard_take_counter(s, m); return;
    case VERB_PREPARED: execute_take_prepared(&s->host, m); return;
    case VERB_DENYLIST: execute_take_denylist(&s->host, m); return;
    case VERB_VIEW: {
        struct message_view *x = container_of(m, struct message_view, head);
        store_set_pending(s->store, x->pending, x->pending_count);
        if (x->view->schema != s->host.schema)
            store_set_schema(s->store, x->view->schema);
        shard_horizons_follow(s, x->view);
        execute_view_changed(&s->host, x->view);
        sessions_tell(&s->sessions, x->events, x->events_count);
        shard_each_part(p, s, view_changed) p->calls->view_changed(p);
        shard_set_plain_epoch(s);
        message_reply(&s->out, m, OK);
        take_early(s);
        return;
    }
    case VERB_AWAIT: handle_await(s, m); return;
    case VERB_ADMIN: shard_admin(s, container_of(m, struct message_admin, head)); return;
    case VERB_FLUSH:
        s->flush_now = true;
        message_free(m);
        return;
    case VERB_DRAIN:
        shard_drain(s, m);
        if (s->plain_epoch == 0)
            take_early(s); /* nobody empties what they wait for */
        return;
    default: {
        bool taken = shard_ask_parts(s, m);
        ensure(taken); /* or it is a verb that shards do not serve */
    }
    }
}

/* The usual messages do not pay for the stack frame that the others need. */
void shard_message(struct shard *s, struct message *m)
{
    if (m->is_reply && __builtin_expect(overload_is_long_reply(s, m), 0))
        overload_take_long_reply(s, m);
    else if (m->is_reply)
        message_returned(m);
    else if (m->verb == VERB_WRITE)
        shard_take_write(s, m);
    else if (m->verb == VERB_READ)
        shard_take_read(s, m);
    else
        take_request(s, m);
}

void shard_end_turn(struct shard *s)
{
    if (__builtin_expect(s->queued_writes, 0))
        gate_resume_writes(s->gate, s->id);
    if (__builtin_expect(s->cold.total, 0))
        cold_reads_poll(s);
    parts_each(p, s->turn_parts) p->calls->end_turn(p);
    shard_schedule_jobs(s);
    shard_end_drain(s);
    if (!waits_for_sync(s))
        shard_ask_sync(s);
}

void shard_check_invariants(const struct shard *s)
{
    const struct file_job *writer = s->file.writer;
    file_scheduler_check_invariants(&s->file);
    /* The last step of a copy only keeps others from writing. */
    ensure(store_is_busy(s->store) == (writer && writer->calls->class != JOB_CLASS_COPY));
    ensure((s->flush_work != NULL) == (writer == &s->flush));
    ensure((s->purge_work != NULL) == (writer == &s->purge));
    /* Each write that waits gets another try in this turn. */
    ensure(gate_held_writes(s->gate, s->id) == 0 && s->queued_writes <= s->gate->count);
    ensure(store_is_full(s->store) || !log_has_failed(s));
}

void shard_tick(struct shard *s)
{
    if (log_has_failed(s) && !(s->log_out & LOG_BATCH) && s->log_retry.us <= s->host.now.mono.us)
        shard_log_send(s);
    expire_early(s);
    overload_tick(s);
    execute_tick(&s->host);
    sessions_tick(&s->sessions);
    dynamodb_tick(&s->dynamodb);
    admission_tick(&s->host);
    shard_each_part(p, s, tick) p->calls->tick(p);
}

void shard_tell_troubles(const struct shard *s, struct troubles *out)
{
    struct store_stats stats;
    overload_tell(s, out);
    store_stats(s->store, &stats);
    if (stats.disk_full)
        troubles_add(out, TROUBLE_FULL, "its disk is full, and it refuses writes");
}

struct mono_us shard_deadline(const struct shard *s)
{
    struct mono_us d = MONO_NEVER;
    if (log_has_failed(s) && !(s->log_out & LOG_BATCH))
        d = s->log_retry;
    if (s->host.requests_count || s->host.callers_count || s->draining) {
        int64_t tick = s->host.now.mono.us + TICK_US;
        if (tick < d.us)
            d.us = tick;
    }
    if (s->host.spares_due.us < d.us)
        d = s->host.spares_due;
    if (s->sessions.look_due.us < d.us)
        d = s->sessions.look_due;
    if (s->queued_writes && s->host.now.mono.us + PARKED_US < d.us)
        d.us = s->host.now.mono.us + PARKED_US;
    if (s->runs.due.us < d.us && store_has_run_work(s->store))
        d = s->runs.due;
    parts_each(p, s->timed_parts)
    {
        struct mono_us own = p->calls->deadline(p);
        if (own.us < d.us)
            d = own;
    }
    /* "At once" is the least time there is, from which the driver's timer cannot count. */
    if (d.us < s->host.now.mono.us)
        d = s->host.now.mono;
    /* memtable_flush_period_in_ms and flushes to be tried again: looked at a few times a second. */
    if (d.us > s->host.now.mono.us + 4 * TICK_US)
        d.us = s->host.now.mono.us + 4 * TICK_US;
    return d;
}
