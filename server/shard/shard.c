/* A shard's machine: see shard.h. Reads and writes of its part of the data, group commit,
 * flushes. */
#include "server/shard/shard.h"

#include "cql/schema/rounds.h"
#include "repair/record.h"
#include "server/cluster/features.h"
#include "server/shard/admin_call.h"
#include "server/shard/admin_settings.h"
#include "server/shard/attached.h"
#include "server/shard/overload.h"
#include "server/shard/sampler.h"
#include "server/shard/writes_for_others.h"
#include "storage/cursor.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum {
    LOG_RETRY_US = 500 * 1000,
    FLUSH_RETRY_US = 1000 * 1000,
    TICK_US = 100 * 1000,
    /* writes that found no room look again: each step of a flush makes some */
    PARKED_US = 2 * 1000,
    PURGE_STEP_US = 1000 * 1000
};
/* Bits of log_out. */
enum { LOG_BATCH = 1, LOG_SYNC = 2 };

/* --- Horizons --------------------------------------------------------------------------------- */

static int64_t horizon_of(const void *ctx, const struct table *t, struct token token, int64_t now_s)
{
    return horizon_at(ctx, t, token, now_s);
}

static uint32_t count_found(void *store, const struct table *t, const struct find *f, uint32_t most)
{
    return store_count_found(store, t, f, most);
}

static uint64_t count_rows(void *store, const struct table *t)
{
    return store_count_rows(store, t);
}

/* What this shard has recorded, from its own store. A row that cannot be read is as if it were not
 * there: then less is purged. */
static void load_records(struct shard *s, const struct schema *schema)
{
    const struct table *t = repair_records_table(schema);
    struct read_budget budget = {.rows_max = 4096, .bytes_max = 1 << 20, .scanned_max = UINT32_MAX};
    struct cursor c = {0};
    cursor_aim(&c, s->store, read_command_of_table(t, 0), budget, CURSOR_ALL);
    while (t && cursor_next_chunk(&c))
        c.err = repair_records_load(s->records, t, buf_bytes(&c.chunk));
    cursor_close(&c);
    repair_records_teach(s->records, schema, s->horizons);
}

err_t shard_record_repaired(struct shard *s, const struct repair_fact *facts, size_t count,
                            uint64_t *seq)
{
    const struct table *t = repair_records_table(s->host.schema);
    struct buf mutation = {0};
    err_t err = t ? OK : ERR_NOT_FOUND;
    *seq = 0;
    for (size_t i = 0; i < count && err == OK; i++) {
        uint64_t one = 0;
        mutation.n = 0;
        repair_records_put(s->records, t, &facts[i], s->host.now.wall, &mutation);
        if (mutation.n)
            err = store_write(s->store, buf_bytes(&mutation), true, &one);
        if (one > *seq)
            *seq = one;
        if (err == OK)
            horizons_repaired(s->horizons, &facts[i].table_id, facts[i].after, facts[i].to,
                              facts[i].frozen_s);
    }
    buf_free(&mutation);
    return err;
}

/* True if some were dropped or truncated. */
static bool loses_tables(struct shard *s, const struct schema *schema)
{
    struct schema_changes c = schema_changes(s->host.schema, schema);
    const struct table *was, *is;
    bool any = false;
    while (schema_next_change(&c, &was, &is)) {
        if (was && (is == NULL || is->slot != was->slot))
            table_metrics_drop(&s->host.coord.tables, was->slot);
        any |= was && table_is_lost(was, is);
        const struct table *any_of_both = is ? is : was;
        if (table_is_rounds(any_of_both)) /* the keyspace may be back already, with another one */
            horizons_set_votes(s->horizons, any_of_both->keyspace,
                               rounds_of(schema, any_of_both->keyspace) != NULL);
    }
    return any;
}

/* What was repaired of tables that are dropped or truncated says nothing any more. */
static void forget_records(struct shard *s, const struct schema *schema)
{
    const struct table *t = repair_records_table(schema);
    struct buf mutation = {0};
    if (!loses_tables(s, schema))
        return;
    horizons_forget(s->horizons, s->host.schema); /* what it is asked about first it knows then */
    while (t && repair_records_forget(s->records, t, schema, s->host.now.wall, &mutation)) {
        uint64_t seq;
        /* A fact that stays in the store is of an incarnation that is gone, and not believed. */
        err_t err = store_write(s->store, buf_bytes(&mutation), true, &seq);
        (void)err;
        mutation.n = 0;
    }
    buf_free(&mutation);
    horizons_forget(s->horizons, schema);
}

/* Tells the store what a view means for it. While members change nothing is forgotten that a node
 * may lack which copies ranges. Nor is anything by a clock that may be years ahead. */
static void tell_store(struct shard *s, const struct view *v)
{
    if (v->features >= FEATURE_BLOCKS)
        store_allow_blocks(s->store);
    horizons_stand(s->horizons, v->changes.since_epoch      ? v->changes.since_s
                                : v->changes.time_is_unsure ? 0
                                                            : INT64_MAX);
}

/* --- Parts ------------------------------------------------------------------------------------ */

static uint32_t parts_count(struct part *const *list)
{
    uint32_t n = 0;
    while (list[n])
        n++;
    return n;
}

static bool parts_fence(const struct shard *s, struct message *m)
{
    shard_each_part(p, s, fence)
    {
        if (p->calls->fence(p, m))
            return true;
    }
    return false;
}

bool shard_is_fenced(const struct shard *s)
{
    return parts_fence(s, NULL);
}

static void set_plain_epoch(struct shard *s)
{
    s->plain_epoch = shard_is_fenced(s) ? 0 : s->host.coord.view->epoch;
}

void shard_add_part(struct shard *s, struct part *p)
{
    uint32_t n = parts_count(s->parts);
    ensure(n < SHARD_PARTS_MAX);
    s->parts[n] = p;
    if (p->calls->end_turn || p->calls->deadline)
        s->turn_parts[parts_count(s->turn_parts)] = p;
    set_plain_epoch(s);
}

struct part *shard_part(const struct shard *s, const struct part_calls *calls)
{
    struct part *const *at = s->parts;
    while (*at && (*at)->calls != calls)
        at++;
    return *at;
}

static bool ask_parts(struct shard *s, struct message *m)
{
    shard_each_part(p, s, message)
    {
        if (p->calls->message(p, m))
            return true;
    }
    return false;
}

void shard_drain_parts(struct shard *s)
{
    for (uint32_t i = parts_count(s->parts); i--;)
        if (s->parts[i]->calls->drain)
            s->parts[i]->calls->drain(s->parts[i]);
}

bool shard_parts_are_idle(const struct shard *s)
{
    shard_each_part(p, s, is_idle)
    {
        if (!p->calls->is_idle(p))
            return false;
    }
    return true;
}

/* --- Its beginning and end -------------------------------------------------------------------- */

static void log_reply(struct sender *sender, struct message *m);
static void flush_reply(struct sender *sender, struct message *m);
static void purge_reply(struct sender *sender, struct message *m);

static void say_of_host(struct execute_host *h, struct bytes text)
{
    struct buf line = {0};
    buf_put_bytes(&line, text);
    shard_say(container_of(h, struct shard, host), false, &line);
}

void shard_init(struct shard *s, const struct node *node, uint16_t id, struct store *store,
                struct view *view, uint64_t seed)
{
    s->log_sender.reply = log_reply;
    s->flush_sender.reply = flush_reply;
    s->purge_sender.reply = purge_reply;
    s->node = node;
    s->id = id;
    s->store = store;
    s->written_seq = store_synced_seq(store);
    list_init(&s->log_item);
    execute_host_init(&s->host, id, &node->topology, &node->limits, view, seed, &s->out);
    sessions_init(&s->sessions, &s->host);
    s->host.coord.limits = &node->coord_limits;
    s->host.host_id = node->host_id;
    s->host.describe = &node->describe;
    s->host.access = &node->access;
    s->host.audit = node->access.audit;
    s->host.say = say_of_host;
    s->host.count_found = count_found;
    s->host.count_rows = count_rows;
    s->host.count_ctx = store;
    s->host.zones = node->zones;
    s->sessions.shard_aware_port = node->shard_aware_port;
    s->host.address = node->broadcast_address;
    s->host.port = node->storage_port;
    s->host.clock = node->clock;
    s->scans = (struct scans){.env = &s->host.coord, .spares = &s->host.spares, .out = &s->out};
    store_set_schema(store, view->schema);
    s->horizons = horizons_new();
    const struct table *t;
    for (size_t i = 0; view->schema->marks & SCHEMA_HAS_ROUNDS &&
                       (t = schema_next_table(view->schema, NULL, &i)) != NULL;)
        if (table_is_rounds(t))
            horizons_set_votes(s->horizons, t->keyspace, true);
    s->records = repair_records_new();
    store_set_horizons(store, s->horizons);
    s->host.coord.horizon_at = horizon_of;
    s->host.coord.horizon_ctx = s->horizons;
    load_records(s, view->schema);
    tell_store(s, view);
    s->stream_bytes_per_s = node->stream_bytes_per_s;
    s->inter_dc_bytes_per_s = node->inter_dc_bytes_per_s;
    s->hints_bytes_per_s = node->hints_bytes_per_s;
    arena_init(&s->shown, 0);
}

void shard_free(struct shard *s)
{
    ensure(!s->log_out && !s->flush_out);
    for (uint32_t i = parts_count(s->parts); i--;)
        s->parts[i]->calls->free(s->parts[i]);
    scans_free(&s->scans);
    execute_host_free(&s->host);
    shard_settings_free(s);
    buf_free(&s->log.batch);
    buf_free(&s->said);
    buf_free(&s->placed);
    store_close(s->store);
    horizons_free(s->horizons);
    repair_records_free(s->records);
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

static bool waits_for_sync(const struct shard *s)
{
    return s->node->sync_mode != SYNC_PERIODIC;
}

/* Up to where the log is as safe as the sync mode promises: synced, or (periodic) handed to the
 * system, so that a write outlives the process though not the machine, and a full disk is told to
 * its client. */
static uint64_t safe_seq(const struct shard *s)
{
    return waits_for_sync(s) ? store_synced_seq(s->store) : s->written_seq;
}

/* What is answered in this turn. also: of its table. */
static void measure(struct shard *s, enum latency_kind kind, struct histogram *also)
{
    metrics_note(&s->host.coord.metrics, kind, s->host.now.mono, 1, also, s->host.now.mono);
}

static struct histogram *latency_of(struct shard *s, const struct table *t, enum table_latency kind)
{
    return table_latency(&s->host.coord.tables, t->slot, kind);
}

/* A write that waits for the log up to seq. While there is no room for more of them it counts as of
 * the last one's table. */
static void measure_later(struct shard *s, uint64_t seq, struct histogram *also)
{
    struct shard_writes *w = &s->writes[(s->writes_first + s->writes_count - 1) % SHARD_WRITES];
    if (s->writes_count < SHARD_WRITES &&
        (s->writes_count == 0 || w->since.us != s->host.now.mono.us || w->also != also)) {
        w = &s->writes[(s->writes_first + s->writes_count++) % SHARD_WRITES];
        *w = (struct shard_writes){.since = s->host.now.mono, .also = also};
    }
    w->seq = seq;
    w->count++;
}

void shard_count_read(struct shard *s, const struct table *t)
{
    measure(s, LATENCY_REPLICA_READ, latency_of(s, t, TABLE_READ));
}

void shard_count_write(struct shard *s, const struct table *t, uint64_t seq)
{
    measure_later(s, seq, latency_of(s, t, TABLE_WRITE));
}

/* What waited for the log up to `safe` waits no longer. The turn's time is near enough, and needs
 * no note. */
static void measure_writes(struct shard *s, uint64_t safe)
{
    while (s->writes_count && s->writes[s->writes_first].seq <= safe) {
        const struct shard_writes *w = &s->writes[s->writes_first];
        int64_t us = s->host.now.mono.us - w->since.us;
        histogram_record(&s->host.coord.metrics.latency[LATENCY_REPLICA_WRITE], us, w->count);
        histogram_record(w->also, us, w->count);
        s->writes_first = (s->writes_first + 1) % SHARD_WRITES;
        s->writes_count--;
    }
}

/* Answers m now, or once the log is safe up to seq. What a read has shown is as safe as what a
 * write was told. */
static void answer_at(struct shard *s, struct message *m, uint64_t seq)
{
    if (seq <= safe_seq(s)) {
        message_reply(&s->out, m, OK);
        return;
    }
    m->seq = seq;
    message_push(&s->waiting, m);
}

/* --- Traced messages: the same, with notes -------------------------------------------------------
 * The clock is read anew for each, as a turn has but one time. */

static void trace(struct shard *s, struct message *m, enum trace_step step, uint64_t a, uint64_t b)
{
    struct now now = s->node->clock ? s->node->clock() : s->host.now;
    message_trace_mark(m->trace, now.mono, step, a, b);
}

/* Of clients' writes it is noted what they met. */
static err_t write_of(struct shard *s, struct message_write *w, uint64_t *seq)
{
    struct row_loss loss;
    if (__builtin_expect(w->kind == WRITE_KEEP, 0))
        return write_for_others(s, w, seq);
    struct bytes mutation = shard_mutation(s, w->mutation);
    if (w->kind == WRITE_REPAIR)
        return store_write_again(s->store, mutation, w->log, seq);
    if (w->kind != WRITE_CLIENT && w->kind != WRITE_BATCH)
        return store_write(s->store, mutation, w->log, seq);
    loss.reason = LOSS_NONE;
    err_t err = store_write_of_client(s->store, mutation, w->log, seq, &loss);
    if (__builtin_expect(loss.reason != LOSS_NONE, 0))
        w->loss = write_loss_new(&loss, store_won(s->store));
    return err;
}

static err_t traced_write(struct shard *s, struct message_write *w, uint64_t *seq)
{
    if (w->log)
        trace(s, &w->head, STEP_LOG, 0, 0);
    err_t err = write_of(s, w, seq);
    if (err == OK)
        trace(s, &w->head, STEP_MEMTABLE, 0, 0);
    if (err == OK && w->log && waits_for_sync(s))
        trace(s, &w->head, STEP_SYNC, 0, 0);
    return err;
}

static err_t traced_read(struct shard *s, struct message_read *r, uint64_t *seq)
{
    struct store_stats before, after;
    trace(s, &r->head, r->command->is_range ? STEP_SCAN : STEP_PARTITION, 0, 0);
    store_stats(s->store, &before);
    err_t err = store_read(s->store, r->command, &r->position, &r->budget, &r->arena, &r->result,
                           &r->more, seq);
    if (err != OK)
        return err;
    store_stats(s->store, &after);
    trace(s, &r->head, STEP_MERGED, 0, 0);
    trace(s, &r->head, STEP_READ, after.rows_read - before.rows_read,
          after.tombstones_read - before.tombstones_read);
    if (waits_for_sync(s) && *seq > safe_seq(s))
        trace(s, &r->head, STEP_SYNC, 0, 0);
    return OK;
}

/* --- Epochs: see message.epoch and view_refuses() --------------------------------------------- */

static const struct uuid *table_id_of(struct message *m, struct mutation *w)
{
    if (m->verb != VERB_WRITE)
        return &container_of(m, struct message_read, head)->command->table->id;
    return mutation_decode(container_of(m, struct message_write, head)->mutation, w) == OK
               ? &w->table_id
               : NULL;
}

/* Hints and repairs carry what was written before: only a client's write can be outdated. */
static bool view_refuses_message(const struct view *v, struct message *m, const struct uuid *id)
{
    if (view_refuses(v, m->epoch, id))
        return true;
    if (m->verb != VERB_WRITE)
        return m->verb == VERB_READ && view_refuses_unvoted(v, m->epoch, id);
    enum write_kind kind = container_of(m, struct message_write, head)->kind;
    return (kind == WRITE_CLIENT || kind == WRITE_BATCH || kind == WRITE_KEEP) &&
           view_refuses_outdated(v, m->epoch, id);
}

/* False: m waits for a later view, or was refused. */
static bool passes_another_epoch(struct shard *s, struct message *m)
{
    const struct view *v = s->host.coord.view;
    struct mutation w;
    if (m->epoch == 0)
        return true;
    if (m->epoch > v->epoch) {
        message_push(&s->early, m);
        return false;
    }
    if (s->plain_epoch == 0 && parts_fence(s, m)) {
        if (s->draining)
            message_reply(&s->out, m, ERR_TIMED_OUT);
        else
            message_push(&s->early, m);
        return false;
    }
    const struct uuid *id = table_id_of(m, &w);
    if (id == NULL || !view_refuses_message(v, m, id))
        return true;
    message_reply(&s->out, m, ERR_STALE_EPOCH);
    return false;
}

/* The fence: false if m is not to be served now. It is asked in the turn in which m is applied or
 * read, not when m comes: what was judged by an older view must not slip in behind a copy that was
 * made for a newer one. */
static inline bool passes_fence(struct shard *s, struct message *m)
{
    return __builtin_expect(m->epoch == s->plain_epoch, 1) || passes_another_epoch(s, m);
}

bool shard_keeps_early(struct shard *s, struct message *m)
{
    bool waits = m->epoch && s->plain_epoch == 0 && shard_is_fenced(s) && !s->draining;
    if (m->epoch <= s->host.coord.view->epoch && !waits)
        return false;
    message_push(&s->early, m);
    return true;
}

static void handle_await(struct shard *s, struct message *m)
{
    if (m->epoch > s->host.coord.view->epoch)
        message_push(&s->early, m);
    else
        message_reply(&s->out, m, OK);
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
    set_plain_epoch(s);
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

/* --- Reads and writes ------------------------------------------------------------------------- */

/* Of a hint or a replayed batch. Where nothing is purged nothing is too late. */
static bool is_too_late(const struct shard *s, const struct message_write *w)
{
    struct mutation m;
    if ((w->kind != WRITE_HINT && w->kind != WRITE_BATCH) || mutation_decode(w->mutation, &m) != OK)
        return false;
    const struct table *t = schema_table_by_id(s->host.schema, &m.table_id);
    return t && s->host.now.wall.us - m.created.us > table_grace_us(t);
}

/* Hints, batches and facts of repairs are spoken of when they are synced, in every mode. */
static bool waits_for_its_sync(const struct message *m)
{
    if (m->verb == VERB_WRITE)
        return container_of((struct message *)m, struct message_write, head)->kind >= WRITE_LOCAL;
    return m->verb != VERB_READ;
}

void shard_answer_synced(struct shard *s, struct message *m, uint64_t seq)
{
    if (seq <= store_synced_seq(s->store)) {
        message_reply(&s->out, m, OK);
        return;
    }
    if (seq > s->sync_seq)
        s->sync_seq = seq;
    m->seq = seq;
    message_push(&s->waiting, m);
}

/* False: there is no room until a flush has gone on. */
static bool try_write(struct shard *s, struct message *m)
{
    struct message_write *w = container_of(m, struct message_write, head);
    uint64_t seq = 0;
    if (!passes_fence(s, m))
        return true;
    if (__builtin_expect(w->kind != WRITE_CLIENT, 0) && is_too_late(s, w)) {
        message_reply(&s->out, m, ERR_STALE);
        return true;
    }
    err_t err = m->trace ? traced_write(s, w, &seq) : write_of(s, w, &seq);
    if (err == ERR_OVERLOADED)
        return false;
    if (err != OK) {
        message_reply(&s->out, m, err);
        return true;
    }
    if (__builtin_expect(s->sampler != NULL, 0))
        sampler_note_write(s->sampler, w);
    struct histogram *also = latency_of(s, store_table_written(s->store), TABLE_WRITE);
    if (w->log && seq > safe_seq(s))
        measure_later(s, seq, also);
    else
        measure(s, LATENCY_REPLICA_WRITE, also);
    if (!w->log)
        message_reply(&s->out, m, OK);
    else if (__builtin_expect(w->kind >= WRITE_LOCAL, 0))
        shard_answer_synced(s, m, seq);
    else
        answer_at(s, m, seq);
    return true;
}

/* True if the write was out of time, and has been answered so. Its coordinator has left a hint by
 * now: to apply it as well would cost twice. */
static bool drops_late(struct shard *s, struct message *m)
{
    if (__builtin_expect(m->deadline.us == 0 || m->deadline.us > s->host.now.mono.us, 1))
        return false;
    s->host.coord.metrics.late++;
    message_reply(&s->out, m, ERR_TIMED_OUT);
    return true;
}

/* Who writes faster than flushes go on is held back, not turned away: what waits is memory of its
 * request, which is bounded, and the request's time limit runs. */
static void handle_write(struct shard *s, struct message *m)
{
    if (drops_late(s, m))
        return;
    if (s->parked.head || !try_write(s, m))
        message_push(&s->parked, m);
}

bool shard_syncs(const struct shard *s, const struct table *t)
{
    return t->ks->durable_writes && waits_for_sync(s);
}

bool shard_write(struct shard *s, struct message *m)
{
    return try_write(s, m);
}

static bool try_counter(struct shard *s, struct message *m)
{
    shard_each_part(p, s, lead_counter) return p->calls->lead_counter(p, m);
    return false;
}

/* Reads and writes in one turn: nothing else may come between. */
static void handle_counter(struct shard *s, struct message *m)
{
    if (shard_keeps_early(s, m))
        return;
    if (s->parked.head || !try_counter(s, m))
        message_push(&s->parked, m);
}

static bool try_parked(struct shard *s, struct message *m)
{
    return m->verb == VERB_COUNTER ? try_counter(s, m) : drops_late(s, m) || try_write(s, m);
}

static void unpark(struct shard *s)
{
    struct message *m;
    while ((m = s->parked.head)) {
        struct message *next = m->next; /* m is somebody else's once it is answered */
        if (!try_parked(s, m))
            return;
        s->parked.head = next;
        if (next == NULL)
            s->parked.tail = NULL;
    }
}

/* What a replica of a replicated read says of its horizon: of the key's token, or the least of the
 * range. */
static int64_t horizon_of_read(const struct shard *s, const struct message_read *r)
{
    const struct read_command *c = r->command;
    if (!c->is_range)
        return c->keys_count == 1 ? horizon_at(s->horizons, c->table, r->token, c->now_s)
                                  : INT64_MIN;
    struct token after = c->start;
    if (c->start_inclusive && after.value > INT64_MIN)
        after.value--;
    return horizon_of_range(s->horizons, c->table, after, c->end, c->now_s, NULL);
}

static void handle_scan(struct shard *s, struct message *m)
{
    struct message_read *r = container_of(m, struct message_read, head);
    if (!passes_fence(s, m))
        return;
    r->horizon_s = r->command->with_tombstones ? horizon_of_read(s, r) : INT64_MIN;
    scan_start(&s->scans, r);
}

/* The shard may have judged an update by a later second while a SERIAL read was on its way. */
static __attribute__((noinline)) void catch_up_with_clock(struct shard *s, struct message_read *r)
{
    if (r->command->now_s >= wall_s(s->host.now.wall))
        return;
    struct read_command *c = arena_new(&r->arena, struct read_command);
    *c = *r->command;
    c->now_s = wall_s(s->host.now.wall);
    c->projection = (struct projection){0};
    r->command = c;
}

static inline void read_stored(struct shard *s, struct message_read *r)
{
    struct message *m = &r->head;
    uint64_t seq = 0, tombstones = store_tombstones_read(s->store);
    int64_t own_s = INT64_MIN;
    if (__builtin_expect(r->is_of_now, 0))
        catch_up_with_clock(s, r);
    if (r->command->with_tombstones) {
        own_s = horizon_of_read(s, r);
        r->budget.horizon_s = own_s > r->horizon_s ? own_s : r->horizon_s;
    }
    err_t err = m->trace ? traced_read(s, r, &seq)
                         : store_read(s->store, r->command, &r->position, &r->budget, &r->arena,
                                      &r->result, &r->more, &seq);
    r->tombstones = store_tombstones_read(s->store) - tombstones;
    r->horizon_s = own_s;
    if (__builtin_expect(s->sampler != NULL, 0))
        sampler_note_read(s->sampler, r);
    if (r->digest_wanted && r->command->with_tombstones && err == OK)
        err = coord_read_digest(r);
    bool is_range = r->command->is_range;
    measure(s, is_range ? LATENCY_REPLICA_RANGE : LATENCY_REPLICA_READ,
            latency_of(s, r->command->table, is_range ? TABLE_SCAN : TABLE_READ));
    if (err != OK)
        message_reply(&s->out, m, err);
    else
        answer_at(s, m, seq);
}

static void handle_read(struct shard *s, struct message *m)
{
    struct message_read *r = container_of(m, struct message_read, head);
    if (!passes_fence(s, m))
        return;
    if (table_is_made(r->command->table)) {
        shard_each_part(p, s, read_made) p->calls->read_made(p, r);
    } else if (__builtin_expect(gate_holds(&s->gate, m, s->host.now.mono), 0)) {
        gate_put(&s->gate, r, s->host.now.mono);
    } else {
        read_stored(s, r);
    }
}

bool shard_read(struct shard *s, struct message_read *r)
{
    if (!passes_fence(s, &r->head))
        return false;
    read_stored(s, r);
    return true;
}

static void release(struct shard *s, uint64_t synced, err_t err)
{
    struct message_queue all = s->waiting;
    s->waiting = (struct message_queue){0};
    measure_writes(s, synced);
    bool periodic = !waits_for_sync(s);
    for (struct message *m; (m = message_pop(&all));) {
        bool failed = err != OK && m->verb == VERB_WRITE;
        uint64_t safe = periodic && waits_for_its_sync(m) ? store_synced_seq(s->store) : synced;
        if (!failed && m->seq > safe) {
            message_push(&s->waiting, m);
            continue;
        }
        if (m->trace && waits_for_sync(s) && !failed)
            trace(s, m, STEP_SYNCED, 0, 0);
        message_reply(&s->out, m, failed ? err : OK);
    }
}

static void log_reply(struct sender *sender, struct message *m)
{
    struct shard *s = container_of(sender, struct shard, log_sender);
    if (m == &s->log_sync.head) {
        s->log_out &= ~LOG_SYNC;
        store_log_synced(s->store, s->log_sync.last_seq);
        release(s, safe_seq(s), OK);
        return;
    }
    s->log_out &= ~LOG_BATCH;
    list_remove(&s->log_item);
    if (m->err == ERR_DISK_FULL) {
        /* What waits was not written: its clients hear so now. The batch itself stays first in
         * line: its records are in the memtable, and sequence numbers have no gaps. */
        s->log_failed = true;
        store_set_log_disk_full(s->store, true);
        s->log_retry.us = s->host.now.mono.us + LOG_RETRY_US;
        release(s, safe_seq(s), ERR_DISK_FULL);
        return;
    }
    histogram_record(&s->host.coord.metrics.latency[LATENCY_LOG],
                     s->host.now.mono.us - s->log_since.us, 1);
    ensure(m->err == OK); /* any other failure has stopped the node */
    if (s->log_failed)
        store_set_log_disk_full(s->store, false);
    s->log_failed = false;
    s->written_seq = s->log.last_seq;
    if (s->log.synced)
        store_log_synced(s->store, s->log.last_seq);
    release(s, safe_seq(s), OK);
    store_log_give_back(s->store, &s->log.batch);
}

static void send_to_log(struct shard *s, struct message_log *l, uint8_t which, bool sync)
{
    l->head = (struct message){.sender = &s->log_sender,
                               .from = s->id,
                               .to = ENDPOINT_LOG,
                               .verb = VERB_LOG_APPEND,
                               .needs_reply = true};
    l->sync = sync;
    l->synced = false;
    s->log_out |= which;
    message_push(&s->out, &l->head);
}

static void send_log(struct shard *s)
{
    s->log_since = s->host.now.mono;
    send_to_log(s, &s->log, LOG_BATCH, waits_for_sync(s));
}

/* Up to where somebody waits for a sync whatever the mode. */
static uint64_t wanted_seq(const struct shard *s)
{
    uint64_t freeze = s->flush_held ? flush_job_freeze_seq(s->flush.job) : 0;
    return freeze > s->sync_seq ? freeze : s->sync_seq;
}

/* In periodic mode batches do not wait for syncs: they are asked for besides. */
static void maybe_ask_sync(struct shard *s)
{
    uint64_t wanted = wanted_seq(s);
    if (s->log_out & LOG_SYNC || wanted <= store_synced_seq(s->store) || wanted > s->written_seq)
        return;
    s->log_sync.last_seq = s->written_seq;
    send_to_log(s, &s->log_sync, LOG_SYNC, true);
}

bool shard_wants_log(const struct shard *s)
{
    if (s->log_out & LOG_BATCH || s->log_failed)
        return false;
    return !store_log_is_empty(s->store) ||
           (s->flush_held && waits_for_sync(s) && wanted_seq(s) > store_synced_seq(s->store));
}

void shard_send_log(struct shard *s)
{
    s->log.batch = store_log_take(s->store, &s->log.last_seq);
    send_log(s);
}

/* --- Flushes ---------------------------------------------------------------------------------- */

/* A flush ended: whoever asked for it, or one before, is told. */
static void answer_flushes(struct shard *s, err_t err)
{
    s->flushes_ended = s->flushes_begun;
    while (s->flushing.head && (err != OK || s->flushing.head->seq <= s->flushes_ended))
        message_reply(&s->out, message_pop(&s->flushing), err);
}

void shard_flush(struct shard *s, struct message *m)
{
    m->seq = s->flushes_begun + 1; /* one that is under way froze before */
    message_push(&s->flushing, m);
}

static void maybe_begin_flush(struct shard *s)
{
    struct now now = s->host.now;
    if (s->flush_out || s->purge_out || s->file_jobs || now.mono.us < s->flush_retry.us)
        return;
    bool asked = s->flushing.tail && s->flushing.tail->seq > s->flushes_begun;
    if (!s->flush_now && !asked && !store_flush_wanted(s->store, now)) {
        s->flush.job = store_flush_copied(s->store, now);
        s->flush.urgent = false;
        s->flush_out = s->flush_held = s->flush_of_copied = s->flush.job != NULL;
        return;
    }
    /* Who waits needs what was written since, too: that is for the flush after this one. */
    bool repeats = store_flush_is_unfinished(s->store);
    s->flush.job = store_flush_begin(s->store, now);
    s->flush_of_copied = false;
    s->flush.urgent = s->flush_now;
    s->flush_now &= repeats;
    s->flushes_begun += !repeats;
    if (s->flush.job)
        s->flush_out = s->flush_held = true;
    /* There is nothing to flush */
    else
        answer_flushes(s, OK);
}

static void maybe_send_flush(struct shard *s)
{
    if (!s->flush_held || store_synced_seq(s->store) < flush_job_freeze_seq(s->flush.job))
        return;
    s->flush_held = false;
    s->flush.head = (struct message){.sender = &s->flush_sender,
                                     .from = s->id,
                                     .to = ENDPOINT_JOBS,
                                     .verb = VERB_FLUSH,
                                     .needs_reply = true};
    message_push(&s->out, &s->flush.head);
}

/* Somebody waits for the flush. */
static void maybe_hurry_flush(struct shard *s)
{
    if (s->flush_out && !s->flush.urgent && (s->draining || s->flush_now))
        __atomic_store_n(&s->flush.urgent, true, __ATOMIC_RELAXED);
}

void shard_trim_log(struct shard *s)
{
    struct message_trim *t = calloc(1, sizeof *t);
    ensure(t != NULL);
    t->head = (struct message){.from = s->id, .to = ENDPOINT_LOG, .verb = VERB_LOG_TRIM};
    t->shard = s->id;
    t->flushed_seq = store_flushed_seq(s->store);
    message_push(&s->out, &t->head);
}

static void flush_reply(struct sender *sender, struct message *m)
{
    struct shard *s = container_of(sender, struct shard, flush_sender);
    store_flush_end(s->store, s->flush.job, m->err);
    s->flush.job = NULL;
    s->flush_out = false;
    s->flush_met_damage = m->err == ERR_CORRUPT;
    shard_each_part(p, s, flushed) p->calls->flushed(p);
    if (!s->flush_of_copied || m->err != OK)
        answer_flushes(s, m->err);
    if (m->err != OK)
        s->flush_retry.us = s->host.now.mono.us + FLUSH_RETRY_US;
    if (m->err == OK && !s->flush_of_copied)
        shard_trim_log(s);
}

/* Walks take turns with flushes: both write to the level. */
static void maybe_begin_purge(struct shard *s)
{
    struct now now = s->host.now;
    if (s->purge_due.us == 0)
        s->purge_due.us = now.mono.us + s->node->purge_period_us;
    if (!s->purge_walking && store_wants_walk(s->store, now))
        s->purge_due = now.mono;
    if (s->purge_out || s->flush_out || s->file_jobs || s->draining ||
        now.mono.us < s->purge_due.us)
        return;
    s->purge.job = store_purge_begin(s->store, now, s->node->purge_lag_s);
    if (s->purge.job == NULL)
        return;
    s->purge_due.us = now.mono.us + s->node->purge_period_us;
    if (!s->purge_walking) {
        s->purge_asked = s->purge_asks;
        s->purge_asks = (struct message_queue){0};
    }
    s->purge_walking = s->purge_out = true;
    s->purge.head = (struct message){.sender = &s->purge_sender,
                                     .from = s->id,
                                     .to = ENDPOINT_JOBS,
                                     .verb = VERB_PURGE,
                                     .needs_reply = true};
    message_push(&s->out, &s->purge.head);
}

void shard_purge(struct shard *s, struct message *m)
{
    if (s->draining) {
        message_reply(&s->out, m, ERR_CANCELLED);
        return;
    }
    message_push(&s->purge_asks, m);
    s->purge_due = s->host.now.mono;
}

err_t shard_walk_failure(struct shard *s)
{
    err_t err = s->purge_err;
    if (err != OK)
        s->purge_due = s->host.now.mono;
    s->purge_err = OK;
    return err;
}

bool shard_cannot_go_on(struct shard *s)
{
    struct buf b = {0};
    if (!store_is_damaged(s->store))
        return false;
    if (s->flush_met_damage || !view_is_alone(s->host.coord.view))
        return true;
    if (!s->damage_is_said) {
        buf_printf(&b,
                   "shard %u: its data file is damaged, and some reads fail. No other node has its "
                   "rows: export what can be read now, as the next start sets the file aside",
                   s->id);
        shard_say(s, true, &b);
    }
    s->damage_is_said = true;
    return false;
}

static void answer_purges(struct shard *s, struct message_queue *asks, err_t err)
{
    for (struct message *m; (m = message_pop(asks));)
        message_reply(&s->out, m, err);
}

static void say_rewritten(struct shard *s)
{
    struct buf b = {0};
    uint64_t pages = store_take_rewritten(s->store);
    if (pages == 0)
        return;
    buf_printf(
        &b,
        "shard %u: the disk has lost or damaged %llu pages of its data file. They were still "
        "in memory and have been written again; check the disk",
        s->id, (unsigned long long)pages);
    shard_say(s, true, &b);
}

static void purge_reply(struct sender *sender, struct message *m)
{
    struct shard *s = container_of(sender, struct shard, purge_sender);
    err_t job_err = m->err;
    bool hurry =
        s->purge_asked.head || s->purge_asks.head || store_wants_walk(s->store, s->host.now);
    s->purge_out = false;
    s->purge_err = job_err;
    if (job_err == OK && !s->purge.done)
        s->purge_due.us = s->host.now.mono.us + (hurry ? 0 : PURGE_STEP_US);
    if (job_err != OK || s->purge.done) {
        s->purge_walking = job_err != OK;
        answer_purges(s, &s->purge_asked, job_err);
        /* Those who wait for the next walk would wait for ever, if this one keeps failing. */
        if (job_err != OK)
            answer_purges(s, &s->purge_asks, job_err);
        if (s->purge_asks.head)
            s->purge_due = s->host.now.mono;
    }
    /* What failed is tried again by the next walk; jobs has logged why. */
    err_t err = store_purge_end(s->store, s->purge.job);
    (void)err;
    s->purge.job = NULL;
    say_rewritten(s);
    shard_each_part(p, s, flushed) p->calls->flushed(p);
}

static void maybe_end_drain(struct shard *s)
{
    if (s->draining == NULL || s->flush_out || s->log_out || shard_wants_log(s) || s->purge_out ||
        !shard_parts_are_idle(s))
        return;
    struct store_stats stats;
    store_stats(s->store, &stats);
    if (stats.memtable_bytes + stats.frozen_bytes > 0 && !s->log_failed &&
        s->flush_retry.us <= s->host.now.mono.us) {
        /* One more flush: what was written after the last freeze. An empty one ends it. */
        s->flush_now = true;
        maybe_begin_flush(s);
        if (s->flush_out)
            return;
    }
    /* What a flush could not store is left to the log. */
    if (s->flush_retry.us > s->host.now.mono.us)
        s->flush_retry = MONO_NEVER;
    struct message *m = s->draining;
    s->draining = NULL;
    message_reply(&s->out, m, OK);
}

/* --- Everything that arrives ------------------------------------------------------------------ */

void shard_message(struct shard *s, struct message *m)
{
    if (m->is_reply) {
        message_returned(m);
        return;
    }
    switch (m->verb) {
    case VERB_WRITE: handle_write(s, m); return;
    case VERB_READ: handle_read(s, m); return;
    case VERB_SCAN: handle_scan(s, m); return;
    case VERB_COUNTER: handle_counter(s, m); return;
    case VERB_PREPARED: execute_take_prepared(&s->host, m); return;
    case VERB_DENYLIST: execute_take_denylist(&s->host, m); return;
    case VERB_VIEW: {
        struct message_view *x = container_of(m, struct message_view, head);
        if (x->view->schema != s->host.schema) {
            store_set_schema(s->store, x->view->schema);
            forget_records(s, x->view->schema);
        }
        tell_store(s, x->view);
        execute_view_changed(&s->host, x->view);
        sessions_tell(&s->sessions, x->events, x->events_count);
        shard_each_part(p, s, view_changed) p->calls->view_changed(p);
        set_plain_epoch(s);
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
        s->draining = m;
        s->flush_now = true;
        s->flush_retry = s->host.now.mono;
        answer_purges(s, &s->purge_asks, ERR_CANCELLED);
        answer_purges(s, &s->purge_asked, ERR_CANCELLED);
        shard_drain_parts(s);
        if (s->plain_epoch == 0)
            take_early(s); /* nobody empties what they wait for */
        return;
    default: {
        bool taken = ask_parts(s, m);
        ensure(taken); /* or it is a verb that shards do not serve */
    }
    }
}

void shard_end_turn(struct shard *s)
{
    maybe_begin_flush(s);
    unpark(s);
    if (!waits_for_sync(s))
        maybe_ask_sync(s);
    maybe_send_flush(s);
    maybe_hurry_flush(s);
    parts_each(p, s->turn_parts, end_turn) p->calls->end_turn(p);
    maybe_begin_purge(s);
    maybe_end_drain(s);
}

void shard_tick(struct shard *s)
{
    if (s->log_failed && !(s->log_out & LOG_BATCH) && s->log_retry.us <= s->host.now.mono.us)
        send_log(s);
    expire_early(s);
    gate_tick(&s->gate, s->host.now.mono);
    execute_tick(&s->host);
    sessions_tick(&s->sessions);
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
    if (s->log_failed && !(s->log_out & LOG_BATCH))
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
    if (s->parked.head && s->host.now.mono.us + PARKED_US < d.us)
        d.us = s->host.now.mono.us + PARKED_US;
    parts_each(p, s->turn_parts, deadline)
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
