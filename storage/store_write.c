/* A store's writes: room, the memtable, the batch for the log, and the log's replay. */
#include "storage/store_priv.h"

#include "cql/data/attached.h"
#include "storage/log/log_record.h"

enum { LOG_SPARE_BYTES_MAX = 64 << 10 };

static bool disk_is_full(const struct store *s)
{
    return s->log_disk_full || s->disk_full;
}

void store_set_log_disk_full(struct store *s, bool full)
{
    s->log_disk_full = full;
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
 * replay, and not the commit log. */
static size_t charged_bytes(const struct store *s)
{
    enum { INDEX_ENTRY_EXTRA_BYTES = 192 };
    return memtable_bytes(s->active) +
           (size_t)(s->entries_clock - s->entries_before_active) * INDEX_ENTRY_EXTRA_BYTES;
}

/* loss: NULL unless a client writes. */
static err_t apply_mutation(struct store *s, struct bytes bytes, uint64_t seq,
                            struct row_loss *loss)
{
    struct mutation m;
    TRY(mutation_decode(bytes, &m));
    const struct table *t = store_table_of(s, &m.table_id);
    if (!t || t->incarnation != m.incarnation)
        return ERR_NOT_FOUND;
    struct table_counter *c = table_counters_of(&s->counters, t->slot);
    c->writes++;
    store_note_period(s, t);
    struct memtable_counts counts = {0};
    if (__builtin_expect(t->options.lost_writes == LOST_WRITES_LOG, 0)) {
        s->won.n = 0;
        counts.conflicts.won = &s->won;
    }
    err_t err = loss ? memtable_apply_counted(s->active, t, &m, seq, &counts)
                     : memtable_apply(s->active, t, &m, seq);
    if (__builtin_expect(t->lists_count != 0, 0) && err == OK)
        store_index_mutation(s, t, &m);
    memtable_pool_set(s->pool, s->member, charged_bytes(s));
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
        s->writes += apply_mutation(s, cur_lstr(&c), seq, NULL) == OK;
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
 * system.batches and system.repaired_ranges. Such a deletion is taken also where room lacks. */
static bool frees_room(struct store *s, struct bytes mutation)
{
    struct mutation m;
    const struct table *t =
        mutation_decode(mutation, &m) == OK ? store_table_of(s, &m.table_id) : NULL;
    return t && table_is_local(t) && mutation_deletes_at_large(&m);
}

enum { RESERVED_BYTES_MAX = 1024 * 1024, OVERDRAWN_BYTES_MAX = 1024 * 1024 };

static __attribute__((noinline)) err_t ask_for_room(struct store *s, struct bytes mutation)
{
    err_t err = disk_is_full(s) ? ERR_DISK_FULL : store_admit(s);
    if (err == OK)
        s->room.reserved_bytes = 0;
    if (err == ERR_OVERLOADED && s->is_continued)
        return OK;
    if (err != OK && !disk_is_full(s) && frees_room(s, mutation))
        return OK;
    if (err != OK && s->room.takes_reserved && !s->log_disk_full &&
        s->room.reserved_bytes + mutation.n <= RESERVED_BYTES_MAX) {
        s->room.reserved_bytes += mutation.n;
        return OK;
    }
    s->room.refused += err == ERR_DISK_FULL;
    return err;
}

static inline err_t take_room(struct store *s, struct bytes mutation)
{
    s->room.bytes_left -= (int64_t)mutation.n;
    return __builtin_expect(s->room.bytes_left < 0 || disk_is_full(s), 0)
               ? ask_for_room(s, mutation)
               : OK;
}

/* While runs are made faster than they are merged: see run_backlog.c. */
static __attribute__((noinline)) bool take_credit(struct store *s, struct bytes mutation)
{
    struct run_throttle *t = &s->runs.throttle;
    if (t->credit_bytes <= 0 && !s->is_continued)
        return false;
    t->credit_bytes -= (int64_t)mutation.n;
    return true;
}

/* An overloaded store still takes what frees room, up to a limit for each memtable. Otherwise
 * delivered hints and batches would be delivered again, and keep the replicas overloaded. */
static __attribute__((noinline)) bool may_overdraw(struct store *s, struct bytes mutation)
{
    if (s->overdrawn_bytes + mutation.n > OVERDRAWN_BYTES_MAX || !frees_room(s, mutation))
        return false;
    s->overdrawn_bytes += mutation.n;
    return true;
}

static err_t write_one(struct store *s, struct bytes mutation, bool log, uint64_t *seq,
                       struct row_loss *loss)
{
    *seq = 0;
    TRY(take_room(s, mutation));
    if (mutation.n > s->options.mutation_bytes_max && is_too_large(s, mutation))
        return ERR_INVALID;
    bool is_overloaded = (memtable_pool_is_full(s->pool, s->member) && !s->is_continued) ||
                         (__builtin_expect(s->runs.throttle.is_on, 0) && !take_credit(s, mutation));
    if (is_overloaded && !may_overdraw(s, mutation))
        return ERR_OVERLOADED;
    TRY(apply_mutation(s, mutation, log ? s->seq + 1 : 0, loss));
    if (attached_any(mutation))
        apply_attached(s, mutation, log ? s->seq + 1 : 0);
    s->writes++;
    if (log) {
        *seq = ++s->seq;
        log_record_put(&s->log, s->options.shard, *seq, mutation);
    }
    return OK;
}

err_t store_write(struct store *s, struct bytes mutation, bool log, uint64_t *seq)
{
    return write_one(s, mutation, log, seq, NULL);
}

err_t store_write_again(struct store *s, struct bytes mutation, bool log, uint64_t *seq)
{
    size_t max = s->options.mutation_bytes_max;
    s->options.mutation_bytes_max = SIZE_MAX;
    err_t err = store_write(s, mutation, log, seq);
    s->options.mutation_bytes_max = max;
    return err;
}

void store_set_continued(struct store *s, bool is_continued)
{
    s->is_continued = is_continued;
}

err_t store_write_reserved(struct store *s, struct bytes mutation, uint64_t *seq)
{
    s->room.takes_reserved = true;
    err_t err = store_write_again(s, mutation, true, seq);
    s->room.takes_reserved = false;
    return err;
}

bool store_is_full(const struct store *s)
{
    return s->room.refuses || disk_is_full(s);
}

bool store_is_short_of_room(const struct store *s)
{
    const struct run_throttle *t = &s->runs.throttle;
    return !store_is_full(s) && (memtable_pool_is_filling(s->pool, s->member) ||
                                 (t->is_on && t->credit_bytes < t->credit_bytes_max / 2));
}

/* What searches know of a table in memory follows its memtable, and so does what a deletion has to
 * look at: such mutations go there. */
err_t store_write_copied(struct store *s, struct bytes mutation)
{
    struct mutation m;
    uint64_t seq;
    TRY(mutation_decode(mutation, &m));
    const struct table *t = store_table_of(s, &m.table_id);
    if (!t || t->incarnation != m.incarnation)
        return ERR_NOT_FOUND;
    if (t->lists_count || mutation_deletes_at_large(&m))
        return store_write_again(s, mutation, t->ks->durable_writes, &seq);
    TRY(take_room(s, mutation));
    if (s->copied.n + s->copying.n >= 2 * s->options.copied_bytes)
        return ERR_OVERLOADED;
    table_counters_of(&s->counters, t->slot)->writes++;
    s->writes++;
    s->copied_writes++;
    buf_be32(&s->copied, (uint32_t)mutation.n);
    buf_put_bytes(&s->copied, mutation);
    return OK;
}

err_t store_write_of_client(struct store *s, struct bytes mutation, bool log, uint64_t *seq,
                            struct row_loss *loss)
{
    return write_one(s, mutation, log, seq, loss);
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

uint64_t store_synced_seq(const struct store *s)
{
    return s->synced_seq;
}

/* The log may hold writes that a tombstone has covered which was only in the file that was set
 * aside, and which the others have purged by now: with the rows that are as old, such a write would
 * come back to all of them. What is younger than gc_grace_seconds no replica has purged a tombstone
 * of. */
static bool is_outdated(struct store *s, struct bytes mutation)
{
    struct mutation m;
    const struct table *t =
        s->rebuilding && s->flushed_seq == 0 && mutation_decode(mutation, &m) == OK
            ? store_table_of(s, &m.table_id)
            : NULL;
    return t && !table_is_local(t) && replication_factor_total(&t->ks->replication) > 1 &&
           t->options.tombstone_gc.mode != TOMBSTONE_GC_DISABLED &&
           wall_s(m.created) < s->damaged_s - t->options.gc_grace_seconds;
}

err_t store_replay(struct store *s, uint64_t seq, struct bytes mutation)
{
    if (seq <= s->flushed_seq)
        return OK;
    /* What the level does not hold must be in the log without a hole; of what was set aside the log
     * may have the end only. */
    if (seq != s->seq + 1 && !(s->rebuilding && s->seq == 0))
        return ERR_CORRUPT;
    if (!is_outdated(s, mutation)) {
        err_t err = apply_mutation(s, mutation, seq, NULL);
        if (err != OK && err != ERR_NOT_FOUND)
            return err;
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
