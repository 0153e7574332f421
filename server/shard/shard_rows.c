/* A shard as a replica: the reads and writes of its data, and the epochs by which they are
 * judged. */
#include "cql/data/item_pick.h"
#include "server/shard/attached.h"
#include "server/shard/overload.h"
#include "server/shard/sampler.h"
#include "server/shard/shard_priv.h"
#include "server/shard/writes_for_others.h"
#include "storage/horizon.h"

/* What is answered in this turn. also: of its table. */
static void measure(struct shard *s, enum latency_kind kind, struct histogram *also)
{
    metrics_note(&s->host.coord.metrics, kind, s->host.now.mono, 1, also, s->host.now.mono);
}

static struct histogram *latency_of(struct shard *s, const struct table *t, enum table_latency kind)
{
    return table_latency(&s->host.coord.tables, t->slot, kind);
}

void shard_count_read(struct shard *s, const struct table *t)
{
    measure(s, LATENCY_REPLICA_READ, latency_of(s, t, TABLE_READ));
}

void shard_count_write(struct shard *s, const struct table *t, uint64_t seq)
{
    shard_measure_later(s, seq, latency_of(s, t, TABLE_WRITE));
}

err_t shard_note_copy(struct shard *s, struct bytes mutation)
{
    if (s->host.schema->marks & SCHEMA_HAS_ROUNDS)
        shard_each_part(p, s, copied) return p->calls->copied(p, mutation);
    return OK;
}

/* Of clients' writes it is noted what they met. */
static err_t write_of(struct shard *s, struct message_write *w, uint64_t *seq)
{
    static const enum data_source sources[] = {
        [WRITE_CLIENT] = SOURCE_NEW,  [WRITE_HINT] = SOURCE_HINT,
        [WRITE_BATCH] = SOURCE_BATCH, [WRITE_REPAIR] = SOURCE_REPLICA,
        [WRITE_LOCAL] = SOURCE_NEW,   [WRITE_IMPORT] = SOURCE_IMPORT};
    struct row_loss loss;
    if (__builtin_expect(w->kind == WRITE_KEEP, 0))
        return write_for_others(s, w, seq);
    struct bytes mutation = shard_mutation(s, w->mutation);
    struct write_options how = {WRITE_CLASS_NEW, w->log, sources[w->kind], s->host.now.wall};
    if (write_kind_is_copy(w->kind)) {
        TRY(shard_note_copy(s, mutation));
        how.class = WRITE_CLASS_REPEATED;
    }
    if (w->kind != WRITE_CLIENT && w->kind != WRITE_BATCH)
        return store_write_as(s->store, mutation, how, seq, NULL);
    loss.reason = LOSS_NONE;
    err_t err = store_write_as(s->store, mutation, how, seq, &loss);
    if (__builtin_expect(loss.reason != LOSS_NONE, 0) &&
        store_table_written(s->store)->kind != TABLE_KIND_DIRECTORY)
        w->loss = write_loss_new(&loss, store_won(s->store));
    return err;
}

static err_t traced_write(struct shard *s, struct message_write *w, uint64_t *seq)
{
    if (w->log)
        shard_trace(s, &w->head, STEP_LOG, 0, 0);
    err_t err = write_of(s, w, seq);
    if (err == OK)
        shard_trace(s, &w->head, STEP_MEMTABLE, 0, 0);
    if (err == OK && w->log && waits_for_sync(s))
        shard_trace(s, &w->head, STEP_SYNC, 0, 0);
    return err;
}

static inline err_t read_store(struct shard *s, struct message_read *r, uint64_t *seq)
{
    return store_read(s->store, r->command, &r->position, &r->budget, &r->arena, &r->result,
                      &r->more, seq);
}

static err_t read_if_short(struct shard *s, struct message_read *r, uint32_t entries, uint64_t *seq)
{
    struct read_budget b = r->budget;
    size_t bytes = (size_t)entries * GATE_ENTRY_BYTES;
    b.scanned_max = b.scanned_max < entries ? b.scanned_max : entries;
    b.bytes_max = b.bytes_max < bytes ? b.bytes_max : bytes;
    return store_read_whole(s->store, r->command, &r->position, &b, &r->arena, &r->result, &r->more,
                            seq);
}

static err_t traced_read(struct shard *s, struct message_read *r, uint64_t *seq)
{
    struct store_stats before, after;
    if (r->command->find == NULL || r->command->table->base)
        shard_trace(s, &r->head, r->command->is_range ? STEP_SCAN : STEP_PARTITION, 0, 0);
    store_stats(s->store, &before);
    err_t err = read_store(s, r, seq);
    if (err != OK)
        return err;
    store_stats(s->store, &after);
    if (r->command->find && r->command->table->base == NULL)
        shard_trace(s, &r->head, STEP_SEARCH, after.index_entries_read - before.index_entries_read,
                    0);
    shard_trace(s, &r->head, STEP_MERGED, 0, 0);
    shard_trace(s, &r->head, STEP_READ, after.rows_read - before.rows_read,
                after.tombstones_read - before.tombstones_read);
    if (waits_for_sync(s) && *seq > safe_seq(s))
        shard_trace(s, &r->head, STEP_SYNC, 0, 0);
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
    if (kind == WRITE_HINT || kind == WRITE_IMPORT)
        return view_refuses_without_pointers(v, m->epoch, id);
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
    if (s->plain_epoch == 0 && shard_parts_fence(s, m)) {
        if (s->is_drained)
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
    bool waits = m->epoch && s->plain_epoch == 0 && shard_is_fenced(s) && !s->is_drained;
    if (m->epoch <= s->host.coord.view->epoch && !waits)
        return false;
    message_push(&s->early, m);
    return true;
}

/* --- Reads and writes ------------------------------------------------------------------------- */

/* False: there is no room until a flush has gone on. */
static bool try_write(struct shard *s, struct message *m)
{
    struct message_write *w = container_of(m, struct message_write, head);
    uint64_t seq = 0;
    if (!passes_fence(s, m))
        return true;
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
        shard_measure_later(s, seq, also);
    else
        measure(s, LATENCY_REPLICA_WRITE, also);
    if (!w->log)
        message_reply(&s->out, m, OK);
    else if (__builtin_expect(write_kind_needs_sync(w->kind), 0))
        shard_answer_synced(s, m, seq);
    else
        shard_answer_at(s, m, seq);
    return true;
}

/* Its coordinator has left a hint by now: to apply it as well would cost twice. */
bool shard_drops_late(struct shard *s, struct message *m)
{
    if (__builtin_expect(m->deadline.us == 0 || m->deadline.us > s->host.now.mono.us, 1))
        return false;
    s->host.coord.metrics.late++;
    message_reply(&s->out, m, ERR_TIMED_OUT);
    return true;
}

/* Who writes faster than flushes go on is held back, not turned away: what waits is memory of its
 * request, which is bounded, and the request's time limit runs. */
__attribute__((noinline)) void shard_take_write(struct shard *s, struct message *m)
{
    struct message_write *w = container_of(m, struct message_write, head);
    if (shard_drops_late(s, m))
        return;
    if (s->queued_writes || overload_has_rivals(s, w->role) || !try_write(s, m))
        overload_put_write(s, m, w->role);
}

bool shard_write(struct shard *s, struct message *m)
{
    return try_write(s, m);
}

bool shard_lead_counter(struct shard *s, struct message *m)
{
    shard_each_part(p, s, lead_counter) return p->calls->lead_counter(p, m);
    return false;
}

/* Reads and writes in one turn: nothing else may come between. */
void shard_take_counter(struct shard *s, struct message *m)
{
    if (shard_keeps_early(s, m))
        return;
    if (s->queued_writes || !shard_lead_counter(s, m))
        overload_put_write(s, m, ROLE_NOBODY);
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

void shard_take_scan(struct shard *s, struct message *m)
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

/* Returns false if the read is a trial, and is long. */
static inline bool read_stored(struct shard *s, struct message_read *r, uint32_t trial_entries)
{
    struct message *m = &r->head;
    uint64_t seq = 0, tombstones = store_tombstones_read(s->store);
    uint64_t entries = store_entries_read(s->store);
    int64_t own_s = INT64_MIN;
    if (__builtin_expect(r->is_of_now, 0))
        catch_up_with_clock(s, r);
    if (r->command->with_tombstones) {
        own_s = horizon_of_read(s, r);
        r->budget.horizon_s = own_s > r->horizon_s ? own_s : r->horizon_s;
    }
    r->budget.leaves_cold = shard_may_park(s);
    r->stretches.n = 0; /* a trial may have left some */
    r->budget.stretch.list_out = &r->stretches;
    err_t err = trial_entries ? read_if_short(s, r, trial_entries, &seq)
                : m->trace    ? traced_read(s, r, &seq)
                              : read_store(s, r, &seq);
    r->budget.leaves_cold = false;
    if (__builtin_expect(err == ERR_WOULD_BLOCK, 0)) {
        cold_reads_park(s, m);
        return true;
    }
    if (trial_entries && (err == ERR_FULL || err == ERR_BUSY))
        return false;
    entries = store_entries_read(s->store) - entries;
    if (__builtin_expect(entries > s->gate->short_entries || r->result.n > s->gate->short_bytes, 0))
        overload_met_long(s, entries, r->result.n);
    r->tombstones += store_tombstones_read(s->store) - tombstones;
    if (__builtin_expect(err == ERR_BUSY, 0)) {
        overload_put_again(s, r);
        return true;
    }
    r->horizon_s = own_s;
    if (__builtin_expect(s->sampler != NULL, 0))
        sampler_note_read(s->sampler, r);
    if (__builtin_expect(item_pick_applies(r->command, r->result.n), 0) && err == OK)
        err = item_pick_apply(r->command, &r->result);
    if (read_is_far_ahead(r) && err == OK)
        err = coord_read_limit_ahead(r);
    if (r->digest_wanted && r->command->with_tombstones && err == OK)
        err = coord_read_digest(r);
    bool is_range = r->command->is_range;
    measure(s, is_range ? LATENCY_REPLICA_RANGE : LATENCY_REPLICA_READ,
            latency_of(s, r->command->table, is_range ? TABLE_SCAN : TABLE_READ));
    if (err != OK)
        message_reply(&s->out, m, err);
    else
        shard_answer_at(s, m, seq);
    return true;
}

__attribute__((noinline)) void shard_take_read(struct shard *s, struct message *m)
{
    struct message_read *r = container_of(m, struct message_read, head);
    if (!passes_fence(s, m))
        return;
    if (table_is_made(r->command->table)) {
        shard_each_part(p, s, read_made) p->calls->read_made(p, r);
    } else if (__builtin_expect(overload_holds(s, r), 0)) {
        overload_put(s, r);
    } else {
        read_stored(s, r, 0);
    }
}

enum shard_read_outcome shard_read(struct shard *s, struct message_read *r, uint32_t trial_entries)
{
    if (!passes_fence(s, &r->head) || (s->cold.tries && shard_drops_late(s, &r->head)))
        return SHARD_READ_PUT_OFF;
    return read_stored(s, r, trial_entries) ? SHARD_READ_DONE : SHARD_READ_IS_LONG;
}
