/* A store's writes: room, the memtable, the batch for the log, and the log's replay. */
#include "storage/store_priv.h"

#include "cql/data/attached.h"
#include "cql/schema/rounds.h"
#include "storage/log/log_record.h"
#include "storage/runs/run_losses.h"

enum { LOG_SPARE_BYTES_MAX = 64 << 10 };

static enum disk_pressure worst_pressure(const struct store *s)
{
    return (enum disk_pressure)(31 - __builtin_clz(s->disk_pressures | 1u << DISK_HAS_ROOM));
}

void store_set_log_disk_full(struct store *s, bool full)
{
    store_set_pressure(s, DISK_FAILED_LOG, full);
}

/* Writes to one table mostly follow each other. */
const struct table *store_table_of(struct store *s, const struct uuid *id)
{
    if (s->last_table && uuid_equal(&s->last_table->id, id))
        return s->last_table;
    const struct table *t = s->schema ? schema_table_by_id(s->schema, id) : NULL;
    return s->last_table = t && t->base ? NULL : t; /* entries follow from rows */
}

/* An index entry counts for more than its size, because it takes longer to replay than a row of
 * that size. Its flush is slow too, so under a heavy load it is the pool that limits the time of a
 * replay, and not the commit log. The sum is rounded up, so that most writes need not change the
 * pool's counter, which all shards share. */
void store_charge_memtable(struct store *s)
{
    enum { INDEX_ENTRY_EXTRA_BYTES = 192, STEP_BYTES = 4096 };
    size_t bytes =
        memtable_bytes(s->active) + (size_t)store_active_entries(s) * INDEX_ENTRY_EXTRA_BYTES;
    memtable_pool_set(s->pool, s->member, bytes + -bytes % STEP_BYTES);
}

static __attribute__((noinline)) bool is_too_old(const struct table *t, const struct mutation *m,
                                                 enum data_source source, struct wall_us now)
{
    struct old_data data = {source, m->token.value, .created = m->created};
    return source_guard_of(source) == GUARD_STORE && purge_may_uncover(t, &data, now);
}

/* For what the store has accepted before, or accepts as a part of another mutation. */
static const struct write_options accepted = {.source = SOURCE_REPLICA};

/* loss: NULL unless a client writes. */
static err_t apply_mutation(struct store *s, struct bytes bytes, const struct write_options *how,
                            uint64_t seq, struct row_loss *loss)
{
    struct mutation m;
    TRY(mutation_decode(bytes, &m));
    const struct table *t = store_table_of(s, &m.table_id);
    if (!t || t->incarnation != m.incarnation)
        return ERR_NOT_FOUND;
    if (!purge_spares_new(t, how->source, m.created) && is_too_old(t, &m, how->source, how->now))
        return how->source == SOURCE_NEW ? ERR_TIMED_OUT : ERR_STALE;
    if (__builtin_expect(how->source == SOURCE_HINT || how->source == SOURCE_BATCH, 0) &&
        runs_defer_late_write(s, t, m.token))
        return ERR_STALE;
    struct table_counter *c = table_counters_of(&s->counters, t->slot);
    c->writes++;
    store_note_period(s, t);
    if (__builtin_expect(s->stretches.count != 0, 0))
        stretch_memory_note_write(&s->stretches, &m);
    struct memtable_counts counts = {0};
    if (__builtin_expect(t->options.lost_writes == LOST_WRITES_LOG, 0)) {
        s->won.n = 0;
        counts.conflicts.won = &s->won;
    }
    err_t err = loss ? memtable_apply_counted(s->active, t, &m, seq, &counts)
                     : memtable_apply(s->active, t, &m, seq);
    if (__builtin_expect(t->lists_count != 0, 0) && err == OK)
        store_index_mutation(s, t, &m, seq);
    store_charge_memtable(s);
    c->rows_written += counts.rows;
    c->conflicts += counts.conflicts.count;
    if (__builtin_expect(counts.conflicts.count != 0, 0)) {
        *loss = counts.conflicts.loss;
        if (counts.conflicts.won == NULL)
            s->won.n = 0; /* of another table */
    }
    return err;
}

/* What is attached to a mutation shares its record of the log. That of a table which is gone is
 * passed over. */
static __attribute__((noinline)) void apply_attached(struct store *s, struct bytes mutation,
                                                     uint64_t seq)
{
    const struct table *written = s->last_table;
    for (struct cur c = cur_of(attached_list(mutation)); !cur_at_end(&c) && cur_ok(&c);)
        s->writes += apply_mutation(s, cur_lstr(&c), &accepted, seq, NULL) == OK;
    s->last_table = written;
}

/* A logged batch that the replica has attached itself does not count for the size limit. */
static __attribute__((noinline)) bool is_too_large(struct store *s, struct bytes mutation)
{
    size_t counted = mutation.n;
    struct bytes bytes;
    struct mutation m;
    for (struct cur c = cur_of(attached_list(mutation)); attached_next(&c, &bytes, &m);) {
        const struct table *t = store_table_of(s, &m.table_id);
        counted -= t && table_is_local(t) ? bytes.n : 0;
    }
    return counted > s->options.mutation_bytes_max;
}

/* True of a partition or range deletion in one of the node's own stored tables: system.hints,
 * system.batches and system.repaired_ranges. */
static bool frees_room(struct store *s, struct bytes mutation)
{
    struct mutation m;
    const struct table *t =
        mutation_decode(mutation, &m) == OK ? store_table_of(s, &m.table_id) : NULL;
    return t && table_is_local(t) && mutation_deletes_at_large(&m);
}

static __attribute__((noinline)) err_t admit_under_pressure(struct store *s, struct bytes mutation,
                                                            enum write_class class,
                                                            bool is_backlogged)
{
    struct write_pressure p = {worst_pressure(s), is_backlogged, s->overdrawn_bytes};
    if (class == WRITE_CLASS_NEW && frees_room(s, mutation))
        class = WRITE_CLASS_FREES_SPACE;
    switch (write_admission(class, mutation.n, p)) {
    case ADMIT_ACCEPT: break;
    case ADMIT_OVERDRAW: s->overdrawn_bytes += mutation.n; break;
    case ADMIT_WAIT: return ERR_OVERLOADED;
    case ADMIT_REFUSE: store_count_refusal(s); return ERR_DISK_FULL;
    }
    return OK;
}

static inline err_t admit(struct store *s, struct bytes mutation, enum write_class class,
                          bool is_backlogged)
{
    s->unjudged_bytes -= (int64_t)mutation.n;
    if (__builtin_expect(s->unjudged_bytes < 0, 0) && s->disk_pressures == 0)
        store_judge_room(s);
    if (__builtin_expect(s->disk_pressures || is_backlogged, 0))
        return admit_under_pressure(s, mutation, class, is_backlogged);
    if (class != WRITE_CLASS_STREAMED) /* which says nothing about the memtables */
        s->overdrawn_bytes = 0;
    return OK;
}

/* The note is for may_have_lost_tombstone(). A shard that has already lost its file takes none, so
 * that a crash during the rebuild drops nothing that it has acknowledged since. */
static __attribute__((noinline)) void log_with_note(struct store *s, struct bytes mutation,
                                                    enum data_source source)
{
    enum source_guard guard = source_guard_of(source);
    struct buf noted = {0};
    if (!s->rebuilding && (guard == GUARD_STORE || guard == GUARD_COMMAND))
        mutation_put_noted(&noted, mutation,
                           guard == GUARD_STORE ? MUTATION_RESENT : MUTATION_RESTORED);
    log_record_put(&s->log, s->options.shard, s->seq, noted.n ? buf_bytes(&noted) : mutation);
    buf_free(&noted);
}

err_t store_write_as(struct store *s, struct bytes mutation, struct write_options how,
                     uint64_t *seq, struct row_loss *loss)
{
    struct run_throttle *throttle = &s->runs.throttle; /* see run_backlog.c */
    bool log = how.log;
    *seq = 0;
    if (mutation.n > s->options.mutation_bytes_max && how.class == WRITE_CLASS_NEW &&
        is_too_large(s, mutation))
        return ERR_INVALID;
    TRY(admit(s, mutation, how.class, store_is_backlogged(s)));
    if (__builtin_expect(how.source != SOURCE_NEW, 0) && log &&
        source_guard_of(how.source) == GUARD_COMMAND)
        TRY(runs_note_restored(s));
    throttle->written_bytes += mutation.n;
    if (__builtin_expect(throttle->is_on, 0))
        throttle->credit_bytes -= (int64_t)mutation.n;
    TRY(apply_mutation(s, mutation, &how, log ? s->seq + 1 : 0, loss));
    if (attached_any(mutation))
        apply_attached(s, mutation, log ? s->seq + 1 : 0);
    s->writes++;
    s->copied_writes += how.source == SOURCE_REPLICA;
    if (log) {
        *seq = ++s->seq;
        if (__builtin_expect(how.source == SOURCE_NEW, 1))
            log_record_put(&s->log, s->options.shard, *seq, mutation);
        else
            log_with_note(s, mutation, how.source);
    }
    return OK;
}

bool store_is_full(const struct store *s)
{
    return worst_pressure(s) >= DISK_IS_FULL;
}

bool store_is_short_of_room(const struct store *s)
{
    const struct run_throttle *t = &s->runs.throttle;
    return !store_is_full(s) && (memtable_pool_is_filling(s->pool, s->member) ||
                                 (t->is_on && t->credit_bytes < t->credit_bytes_max / 2));
}

err_t store_admit_copied(struct store *s, struct bytes item)
{
    return admit(s, item, WRITE_CLASS_STREAMED,
                 s->copied.n + s->copying.n >= 2 * s->options.copied_bytes);
}

void store_count_copied(struct store *s, const struct table *t)
{
    table_counters_of(&s->counters, t->slot)->writes++;
    s->writes++;
    s->copied_writes++;
}

err_t store_write_copy_to_memtable(struct store *s, const struct table *t, struct bytes mutation)
{
    struct write_options how = {WRITE_CLASS_REPEATED, copy_is_logged(s->schema, t),
                                .source = SOURCE_REPLICA};
    uint64_t seq;
    return store_write_as(s, mutation, how, &seq, NULL);
}

/* What searches know of a table in memory follows its memtable, and so does what a deletion has to
 * look at. */
bool copy_needs_memtable(const struct table *t, const struct mutation *m)
{
    return t->lists_count || mutation_deletes_at_large(m);
}

void store_add_copied(struct store *s, struct bytes mutation)
{
    buf_be32(&s->copied, (uint32_t)mutation.n);
    buf_put_bytes(&s->copied, mutation);
}

err_t store_write_copied(struct store *s, struct bytes mutation)
{
    struct mutation m;
    TRY(mutation_decode(mutation, &m));
    const struct table *t = store_table_of(s, &m.table_id);
    if (!t || t->incarnation != m.incarnation)
        return ERR_NOT_FOUND;
    if (copy_needs_memtable(t, &m))
        return store_write_copy_to_memtable(s, t, mutation);
    TRY(store_admit_copied(s, mutation));
    store_count_copied(s, t);
    store_add_copied(s, mutation);
    return OK;
}

struct bytes store_won(const struct store *s)
{
    return buf_bytes(&s->won);
}

const struct table *store_table_written(const struct store *s)
{
    return s->last_table;
}

struct buf store_log_take(struct store *s, uint64_t *last_seq)
{
    struct buf taken = s->log;
    s->log = s->log_spare;
    s->log_spare = (struct buf){0};
    s->taken_seq = s->seq;
    *last_seq = s->seq;
    return taken;
}

bool store_log_is_empty(const struct store *s)
{
    return s->log.n == 0;
}

void store_log_give_back(struct store *s, struct buf *batch)
{
    if (s->log_spare.cap == 0 && batch->cap <= LOG_SPARE_BYTES_MAX) {
        s->log_spare = *batch;
        s->log_spare.n = 0;
        *batch = (struct buf){0};
    } else {
        buf_free(batch);
    }
}

void store_log_synced(struct store *s, uint64_t seq)
{
    ensure(seq <= s->taken_seq);
    if (seq > s->synced_seq)
        s->synced_seq = seq;
}

uint64_t store_last_seq(const struct store *s)
{
    return s->seq;
}

uint64_t store_synced_seq(const struct store *s)
{
    return s->synced_seq;
}

/* True if a tombstone that hid the logged write may have been only in the file that was set aside,
 * and may be purged on the other replicas. A node that starts does not know the latest purges, so
 * data from before the rest of the log counts as infinitely old. */
static bool may_have_lost_tombstone(struct store *s, struct bytes mutation)
{
    struct mutation m;
    if (!s->rebuilding || s->flushed_seq != 0 || mutation_decode(mutation, &m) != OK)
        return false;
    const struct pending_entry *pending =
        pending_list_find(&s->pending, &m.table_id, m.incarnation);
    const struct table *t = pending ? pending->table : store_table_of(s, &m.table_id);
    enum mutation_note note = mutation_note_of(mutation);
    if (note == MUTATION_UNNOTED && s->log_began.us == 0)
        s->log_began = m.created;
    bool is_older = s->log_began.us == 0 || m.created.us < s->log_began.us;
    if (note == MUTATION_RESTORED || (note == MUTATION_RESENT && is_older))
        m.created.us = INT64_MIN + 1;
    return t && is_too_old(t, &m, SOURCE_COMMIT_LOG, (struct wall_us){s->damaged_s * 1000000});
}

err_t store_replay(struct store *s, uint64_t seq, struct bytes mutation)
{
    if (seq <= s->flushed_seq)
        return OK;
    /* What the level does not hold must be in the log without a hole; of what was set aside the log
     * may have the end only. */
    if (seq != s->seq + 1 && !(s->rebuilding && s->seq == 0))
        return ERR_CORRUPT;
    if (!may_have_lost_tombstone(s, mutation)) {
        err_t err = apply_mutation(s, mutation, &accepted, seq, NULL);
        TRY(err == ERR_NOT_FOUND ? store_replay_pending(s, mutation, seq) : err);
        if (attached_any(mutation)) /* a log outlives the TRUNCATE of its table */
            apply_attached(s, mutation, seq);
    }
    s->seq = s->taken_seq = s->synced_seq = seq;
    return OK;
}

void store_skip_to(struct store *s, uint64_t seq)
{
    if (seq > s->seq)
        s->seq = s->taken_seq = s->synced_seq = seq;
}

uint64_t store_flushed_seq(const struct store *s)
{
    return s->flushed_seq;
}
