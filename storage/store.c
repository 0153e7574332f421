/* One shard's storage put together; store.h says how it is used. */
#include "storage/store_priv.h"

#include "cql/data/attached.h"
#include "storage/log/log_record.h"

#include <stdlib.h>

enum {
    MUTATION_BYTES_MAX_DEFAULT = 16 << 20,
    LOG_SPARE_BYTES_MAX = 64 << 10,
    COPIED_BYTES_DEFAULT = 1 << 20,
};

err_t store_tables_load(struct store *s)
{
    store_reader_reset(s);
    TRY(kv_reader_renew(s->reader));
    struct catalogue loaded = {0};
    err_t err = catalogue_load(&loaded, s->reader);
    kv_reader_reset(s->reader);
    /* A table without its record would seem empty. */
    catalogue_free(err == OK ? &s->tables : &loaded);
    if (err == OK)
        s->tables = loaded;
    else if (err == ERR_CORRUPT)
        kv_set_damaged(s->env);
    store_upkeep_look(s);
    return err;
}

struct table_counter *table_counter_new(struct table_counters *c, uint32_t slot)
{
    ensure(slot < TABLE_SLOTS_MAX);
    if (slot >= c->cap) {
        size_t cap = c->cap ? c->cap : 64;
        while (cap <= slot)
            cap *= 2;
        c->by_slot = realloc(c->by_slot, cap * sizeof(struct table_counter *));
        ensure(c->by_slot != NULL);
        memset(c->by_slot + c->cap, 0, (cap - c->cap) * sizeof(struct table_counter *));
        c->cap = cap;
    }
    c->by_slot[slot] = calloc(1, sizeof *c->by_slot[slot]);
    ensure(c->by_slot[slot] != NULL);
    return c->by_slot[slot];
}

void table_counters_free(struct table_counters *c)
{
    for (size_t i = 0; i < c->cap; i++)
        free(c->by_slot[i]);
    free(c->by_slot);
    *c = (struct table_counters){0};
}

/* --- Open and close -------------------------------------------------------------------------- */

/* format = version be32, shard be32, hash seed be64. Put by the first transaction that writes
 * anything else: a new directory, with its many shards, then opens without a sync. */
err_t store_format_put(struct kv_txn *txn, uint32_t shard, uint64_t hash_seed)
{
    uint8_t format[16];
    struct bytes found;
    TRY(kv_slot_create(txn, LEVEL_META_SLOT));
    err_t err = level_meta_get(txn, bytes_str(LEVEL_KEY_FORMAT), &found);
    if (err != ERR_NOT_FOUND)
        return err;
    store_be32(format, LEVEL_FORMAT_VALUES);
    store_be32(format + 4, shard);
    store_be64(format + 8, hash_seed);
    return level_meta_put(txn, bytes_str(LEVEL_KEY_FORMAT), bytes_of(format, sizeof format));
}

err_t store_write_begin(const struct store *s, struct kv_txn **out)
{
    TRY(kv_write_begin(s->env, out));
    err_t err = store_format_put(*out, s->options.shard, s->hash_seed);
    if (err != OK)
        kv_write_abort(*out);
    return err;
}

static err_t read_format(struct store *s, struct fail *fail)
{
    struct bytes v;
    TRY(kv_reader_renew(s->reader));
    err_t err = level_meta_get(s->reader, bytes_str(LEVEL_KEY_FORMAT), &v);
    if (err == ERR_NOT_FOUND) {
        kv_reader_reset(s->reader);
        s->hash_seed = s->options.hash_seed;
        return OK;
    }
    s->has_blocks = err == OK && v.n >= 4 && load_be32(v.p) == LEVEL_FORMAT_BLOCKS;
    if (err == OK && v.n >= 4 && load_be32(v.p) != LEVEL_FORMAT_VALUES && !s->has_blocks)
        err = fail_set(fail, ERR_CONFIG, "%s has format version %u, this program reads %d and %d",
                       s->options.directory, load_be32(v.p), LEVEL_FORMAT_VALUES,
                       LEVEL_FORMAT_BLOCKS);
    else if (err == OK && v.n == 16 && load_be32(v.p + 4) != s->options.shard)
        err = fail_set(fail, ERR_CONFIG, "%s holds shard %u, not shard %u", s->options.directory,
                       load_be32(v.p + 4), s->options.shard);
    else if (err != OK || v.n != 16)
        err = fail_set(fail, err == OK ? ERR_CORRUPT : err, "%s: its format record is damaged",
                       s->options.directory);
    else
        s->hash_seed = load_be64(v.p + 8);
    if (err == OK) {
        err = level_meta_get(s->reader, bytes_str(STORE_KEY_FLUSHED), &v);
        if (err == OK && v.n == 8)
            s->flushed_seq = load_be64(v.p);
        else if (err != ERR_NOT_FOUND)
            err = fail_set(fail, ERR_CORRUPT, "%s: its log position is damaged",
                           s->options.directory);
        if (err == ERR_NOT_FOUND)
            err = OK;
    }
    kv_reader_reset(s->reader);
    return err;
}

err_t store_open(const struct store_options *o, struct store **out, struct fail *fail)
{
    struct store *s = calloc(1, sizeof *s);
    ensure(s != NULL);
    s->options = *o;
    if (s->options.mutation_bytes_max == 0)
        s->options.mutation_bytes_max = MUTATION_BYTES_MAX_DEFAULT;
    if (s->options.copied_bytes == 0)
        s->options.copied_bytes = COPIED_BYTES_DEFAULT;
    if (s->options.piece_bytes == 0)
        s->options.piece_bytes = PIECE_BYTES_DEFAULT;
    s->vectors.bytes_max = o->vectors_bytes_max;
    s->pool = o->pool;
    s->member = o->shard;
    if (s->pool == NULL) {
        s->pool = memtable_pool_new(8 * o->memtable_bytes_max, 1);
        s->member = 0;
    }
    s->active = memtable_new();
    s->merged_s = INT64_MIN;
    memtable_take_huge(s->active, s->options.take_huge);
    struct kv_options kv = {.directory = o->directory,
                            .map_bytes = o->map_bytes,
                            .slots_max = LEVEL_SLOTS_MAX,
                            .open_max = o->tables_max};
    s->rebuilding = kv_is_rebuilding(o->directory, &s->damaged_s);
    err_t err = kv_open(&kv, &s->env, fail);
    if (err == OK) {
        err = kv_reader_new(s->env, &s->reader);
        if (err != OK)
            fail_set(fail, err, "%s: %s", o->directory, kv_error_text(s->env));
    }
    if (err == OK)
        err = read_format(s, fail);
    if (err == OK) {
        err = store_tables_load(s);
        if (err == OK)
            err = store_state_check(s);
        if (err == OK)
            err = store_lost_load(s);
        if (err != OK)
            fail_set(fail, err, "%s: a record of its meta slot is damaged", o->directory);
    }
    if (err != OK) {
        store_close(s);
        return err;
    }
    s->options.directory = NULL; /* the caller's memory */
    s->seq = s->taken_seq = s->synced_seq = s->flushed_seq;
    *out = s;
    return OK;
}

void store_close(struct store *s)
{
    if (!s)
        return;
    ensure(!s->job);
    store_reader_close(s);
    if (!s->borrows)
        kv_close(s->env);
    kv_close(s->shed);
    free(s->keep.tables);
    purge_job_free(s->purge);
    memtable_free(s->active);
    if (s->frozen)
        memtable_free(s->frozen);
    if (s->options.pool == NULL)
        memtable_pool_free(s->pool);
    catalogue_free(&s->tables);
    read_scratch_free(&s->scratch);
    buf_free(&s->log);
    buf_free(&s->log_spare);
    buf_free(&s->won);
    buf_free(&s->copied);
    buf_free(&s->copied_spare);
    table_counters_free(&s->counters);
    large_cut(&s->large, 0);
    free(s->lost);
    free(s->late);
    free(s->rebuilds);
    buf_free(&s->asks.slots);
    vectors_free(&s->vectors);
    if (s->schema)
        schema_unref(s->schema);
    free(s);
}

/* What the change of a table means for what is stored; `was` and `is` as schema_next_change() gives
 * them. */
static void table_changed(struct store *s, const struct table *was, const struct table *is)
{
    struct memtable_table m;
    if (was && table_is_lost(was, is) &&
        (store_memtable_holds(s->active, was) || store_memtable_holds(s->frozen, was)))
        s->lost_seq = s->seq;
    if (was && memtable_table_find(s->active, was->slot, &m)) {
        s->period_is_stale = true;
        if (table_is_lost(was, is))
            memtable_drop_table(s->active, was->slot);
    }
    if (was && was->slot < s->counters.cap && (is == NULL || is->slot != was->slot)) {
        free(s->counters.by_slot[was->slot]);
        s->counters.by_slot[was->slot] = NULL;
    }
    s->to_empty |= (was && store_slot_needs_emptying(s, was->slot)) ||
                   (is && store_slot_needs_emptying(s, is->slot));
    if ((was && was->lists_count) || (is && is->lists_count))
        store_indexes_changed(s, was, is);
    if (is)
        store_table_may_need_upkeep(s, is);
}

void store_set_schema(struct store *s, struct schema *schema)
{
    struct schema *old = s->schema;
    s->schema = schema_ref(schema);
    s->last_table = NULL;
    if (old == NULL) {
        s->to_empty = store_tables_to_empty(s);
        store_indexes_look(s);
        store_upkeep_look(s);
        return;
    }
    struct schema_changes c = schema_changes(old, schema);
    const struct table *was, *is;
    while (schema_next_change(&c, &was, &is))
        table_changed(s, was, is);
    schema_unref(old);
    store_indexes_look(s);
}

void store_keep(struct store *s, const struct kept_table *tables, size_t count)
{
    free(s->keep.tables);
    s->keep = kept_list_copy(&(struct kept_list){(struct kept_table *)tables, count});
    s->to_empty = store_tables_to_empty(s);
    s->room.commit = 0; /* what is kept is counted anew */
}

bool store_memtable_holds(const struct memtable *m, const struct table *t)
{
    struct memtable_table x;
    return m && memtable_table_find(m, t->slot, &x) && x.incarnation == t->incarnation;
}

static bool copied_has(struct bytes copied, const struct table *t, const struct token_set *tokens)
{
    struct mutation m;
    for (struct cur c = cur_of(copied); !cur_at_end(&c);)
        if (mutation_decode(cur_take(&c, cur_be32(&c)), &m) == OK &&
            memcmp(&m.table_id, &t->id, sizeof t->id) == 0 && m.incarnation == t->incarnation &&
            (tokens == NULL || token_set_has(tokens, m.token)))
            return true;
    return false;
}

bool store_copied_has(const struct store *s, const struct table *t, const struct token_set *tokens)
{
    return copied_has(buf_bytes(&s->copied), t, tokens) || copied_has(s->copying, t, tokens);
}

void store_holds(const struct store *s, const struct table *t, bool *memory, bool *level)
{
    const struct level_table *x = catalogue_record(&s->tables, t);
    *memory = store_memtable_holds(s->active, t) || store_memtable_holds(s->frozen, t) ||
              store_copied_has(s, t, NULL);
    *level = x && x->rows + x->statics + x->deletions + x->ranges > 0;
}

/* Its record: among those that are kept, or still in its place when no flush came since. */
static const struct level_table *find_kept(const struct store *s, const struct table *t)
{
    for (uint32_t i = 0; i < s->tables.kept_count; i++)
        if (record_is_of(&s->tables.kept[i], &t->id, t->incarnation))
            return &s->tables.kept[i];
    return catalogue_record(&s->tables, t);
}

err_t store_open_kept(struct store *s, const struct table *t, struct store **out, struct fail *fail)
{
    const struct level_table *record = find_kept(s, t);
    if (record == NULL)
        return fail_set(fail, ERR_NOT_FOUND, "shard %u keeps nothing of the table",
                        s->options.shard);
    struct store *k = calloc(1, sizeof *k);
    ensure(k != NULL);
    *k = (struct store){.options = {.shard = s->options.shard},
                        .env = s->env,
                        .borrows = true,
                        .hash_seed = s->hash_seed,
                        .has_blocks = s->has_blocks,
                        .active = memtable_new(),
                        .merged_s = INT64_MIN,
                        .writers = 1 /* those of s: the reader is renewed for each read */};
    err_t err = kv_reader_new(s->env, &k->reader);
    if (err != OK) {
        store_close(k);
        return fail_set(fail, err, "shard %u: %s", s->options.shard, kv_error_text(s->env));
    }
    catalogue_set(&k->tables, record);
    *out = k;
    return OK;
}

void store_set_horizons(struct store *s, const struct horizons *h)
{
    s->horizons = h;
}

/* --- Writing -------------------------------------------------------------------------------- */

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
    if (s->last_table && memcmp(&s->last_table->id, id, sizeof *id) == 0)
        return s->last_table;
    const struct table *t = s->schema ? schema_table_by_id(s->schema, id) : NULL;
    return s->last_table = t && t->base ? NULL : t; /* entries follow from rows */
}

/* The table has rows in the active memtable. */
static void note_period(struct store *s, const struct table *t)
{
    int64_t period = t->options.memtable_flush_period_in_ms;
    if (__builtin_expect(period > 0, 0) && (s->period_ms == 0 || period < s->period_ms))
        s->period_ms = period;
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
    note_period(s, t);
    struct memtable_counts counts = {0};
    if (__builtin_expect(t->options.lost_writes == LOST_WRITES_LOG, 0)) {
        s->won.n = 0;
        counts.conflicts.won = &s->won;
    }
    err_t err = loss ? memtable_apply_counted(s->active, t, &m, seq, &counts)
                     : memtable_apply(s->active, t, &m, seq);
    if (__builtin_expect(t->lists_count != 0, 0) && err == OK)
        store_index_mutation(s, t, &m);
    memtable_pool_set(s->pool, s->member, memtable_bytes(s->active));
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

/* Hints and batches that are done with are taken out also where room lacks. */
static bool frees_room(struct store *s, struct bytes mutation)
{
    struct mutation m;
    const struct table *t =
        mutation_decode(mutation, &m) == OK ? store_table_of(s, &m.table_id) : NULL;
    return t && table_is_local(t) && mutation_deletes_at_large(&m);
}

enum { RESERVED_BYTES_MAX = 1024 * 1024 };

static __attribute__((noinline)) err_t ask_for_room(struct store *s, struct bytes mutation)
{
    err_t err = disk_is_full(s) ? ERR_DISK_FULL : store_admit(s);
    if (err == OK)
        s->room.reserved_bytes = 0;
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

static err_t write_one(struct store *s, struct bytes mutation, bool log, uint64_t *seq,
                       struct row_loss *loss)
{
    *seq = 0;
    TRY(take_room(s, mutation));
    if (mutation.n > s->options.mutation_bytes_max)
        return ERR_INVALID;
    if (memtable_pool_is_full(s->pool, s->member) && !s->is_continued)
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

/* --- Reading -------------------------------------------------------------------------------- */

void store_tell_time(struct store *s, struct now now)
{
    kv_tell_time(s->env, now.mono.us / 1000000);
}

void store_reader_reset(struct store *s)
{
    if (!s->reader_open)
        return;
    kv_reader_reset(s->reader);
    map_memory_forget(s->memory);
    s->reader_open = false;
}

void store_reader_close(struct store *s)
{
    store_reader_reset(s);
    for (uint32_t i = 0; i < s->cursors_count; i++)
        kv_cursor_free(s->cursors[i]);
    map_memory_free(s->memory);
    s->memory = NULL;
    free(s->cursors);
    s->cursors = NULL;
    s->cursors_count = 0;
    kv_cursor_free(s->tree_cursor);
    s->tree_cursor = NULL;
    kv_reader_free(s->reader);
    s->reader = NULL;
}

static struct kv_cursor **cursor_of(struct store *s, uint32_t kv_slot)
{
    if (kv_slot >= s->cursors_count) {
        uint32_t n = s->cursors_count ? s->cursors_count : 32;
        while (n <= kv_slot)
            n *= 2;
        s->cursors = realloc(s->cursors, n * sizeof *s->cursors);
        ensure(s->cursors != NULL);
        memset(s->cursors + s->cursors_count, 0, (n - s->cursors_count) * sizeof *s->cursors);
        s->cursors_count = n;
    }
    return &s->cursors[kv_slot];
}

err_t store_level_view(struct store *s, const struct table *t, struct level_view *out, bool *has)
{
    const struct level_table *stored = catalogue_record(&s->tables, t);
    *has = stored != NULL;
    if (!*has)
        return OK;
    if (!s->reader_open) {
        TRY(kv_reader_renew(s->reader));
        s->reader_open = true;
        s->memory = s->memory ? s->memory : map_memory_new();
    }
    struct kv_cursor **cursor = cursor_of(s, stored->kv_slot);
    if (*cursor == NULL)
        TRY(kv_cursor_new(s->reader, stored->kv_slot, cursor));
    *out = (struct level_view){.table = stored,
                               .map = {.txn = s->reader,
                                       .slot = stored->kv_slot,
                                       .kv = *cursor,
                                       .state = &stored->blocks,
                                       .memory = s->memory,
                                       .has_blocks = s->has_blocks},
                               .hash_seed = s->hash_seed};
    return OK;
}

static void spread_count(struct store_spread *x, uint64_t n)
{
    uint32_t top = n ? 63 - (uint32_t)__builtin_clzll(n) : 0;
    uint32_t bucket = n < 2 ? (uint32_t)n : 2 * top + (uint32_t)(n >> (top - 1) & 1);
    x->counts[bucket < SPREAD_BUCKETS ? bucket : SPREAD_BUCKETS - 1]++;
}

uint64_t store_spread_value(uint32_t bucket)
{
    return bucket < 2 ? bucket : (2 + (bucket & 1)) * (1ull << (bucket / 2 - 1));
}

void store_count_read(struct store *s, const struct table *t, const struct read_sources *from)
{
    s->rows_read += from->rows_read;
    s->covered_read += from->covered_read;
    s->tombstones_read += from->tombstones_read;
    struct table_counter *c = table_counters_of(&s->counters, t->slot);
    c->reads++;
    c->rows_read += from->rows_read;
    c->tombstones_read += from->tombstones_read;
    if (from->rows_read > c->now.rows_max)
        c->now.rows_max = from->rows_read;
    if (from->tombstones_read > c->now.tombstones_max)
        c->now.tombstones_max = from->tombstones_read;
    spread_count(&c->rows, from->rows_read);
    spread_count(&c->tombstones, from->tombstones_read);
}

err_t store_read(struct store *s, const struct read_command *cmd, struct read_position *pos,
                 const struct read_budget *budget, struct arena *a, struct buf *out, bool *more,
                 uint64_t *seq_used)
{
    struct level_view view;
    bool has_level;
    if (__builtin_expect(s->rebuilding || s->lost_count, 0) && store_lacks(s, cmd->table))
        return ERR_CORRUPT;
    struct read_sources sources = {.memtables = {s->active, s->frozen}, .scratch = &s->scratch};
    size_t begin = out->n;
    s->reads++;
    if (__builtin_expect(cmd->find != NULL, 0) && cmd->table->base) {
        if (!store_has_entries(s, cmd))
            return ERR_UNINDEXED;
    } else if (__builtin_expect(cmd->find != NULL, 0)) {
        const struct find *f = cmd->find;
        if (find_near(f) == NULL && store_find(s, cmd, pos, budget, a, out, more, seq_used))
            return OK;
        if (f->near && store_near(s, cmd, f->near, pos, budget, a, out, more, seq_used))
            return OK;
        if (f->or_fail)
            return ERR_UNINDEXED;
    }
    err_t err = store_level_view(s, cmd->table, &view, &has_level);
    if (err == OK) {
        sources.level = has_level ? &view : NULL;
        err = read_sources(&sources, cmd, pos, budget, a, out, more, seq_used);
    }
    /* Nobody writes: the snapshot stays the newest, and holds no page back. */
    if (s->writers > 0 || err != OK) /* after an error LMDB refuses the rest of the transaction */
        store_reader_reset(s);
    store_count_read(s, cmd->table, &sources);
    if (__builtin_expect(cmd->table->base != NULL, 0) && cmd->find && err == OK)
        err = store_keep_true(s, cmd, out, begin);
    if (__builtin_expect(err == ERR_CORRUPT, 0)) {
        s->corrupt_values++;
        table_counters_of(&s->counters, cmd->table->slot)->damaged_reads++;
    }
    if (__builtin_expect(err == ERR_CORRUPT, 0) && cmd->table->base)
        store_rebuild_index(s, cmd->table->slot);
    return err == ERR_NOT_FOUND || err == ERR_FULL ? ERR_IO : err;
}

bool store_keep_cell(const void *table, uint32_t column_id, int64_t timestamp)
{
    const struct table *t = table;
    const struct column *c = table_column_by_id(t, column_id);
    if (c)
        return timestamp > c->dropped_us;
    for (size_t i = 0; i < t->dropped_count; i++)
        if (t->dropped[i].id == column_id && timestamp <= t->dropped[i].dropped_us)
            return false;
    return true;
}

/* --- When to flush ---------------------------------------------------------------------------- */

static void note_all_periods(struct store *s)
{
    struct memtable_table m;
    s->period_ms = 0;
    s->period_is_stale = false;
    for (size_t i = 0; memtable_table_next(s->active, &i, &m);) {
        const struct table *t = schema_table_by_id(s->schema, &m.table_id);
        if (t)
            note_period(s, t);
    }
}

/* A flush takes out the rows that deletions in memory cover. That is worth it once reads have spent
 * as much on passing these as it costs: it writes at most a page for each entry. */
static bool covers_much(const struct store *s)
{
    enum { ROWS_MIN = 100000, ROWS_OF_PAGE = 100 };
    return s->covered_read >= ROWS_MIN &&
           s->covered_read >= ROWS_OF_PAGE * (uint64_t)memtable_entries(s->active);
}

bool store_flush_wanted(struct store *s, struct now now)
{
    if (!s->schema || store_is_busy(s))
        return false;
    if (s->frozen || s->disk_full || (s->to_empty && !s->is_releasing) || s->late_count ||
        store_has_dead_entries(s) || memtable_pool_wants(s->pool, s->member))
        return true;
    /* Walks of all shards may begin together. */
    if (s->purge_waits && !memtable_pool_is_flushing(s->pool))
        return true;
    if (memtable_is_empty(s->active))
        return false;
    if (__builtin_expect(s->room.wants_flush || covers_much(s), 0) &&
        !memtable_pool_is_flushing(s->pool))
        return true;
    if (s->period_is_stale)
        note_all_periods(s);
    int64_t period = s->period_ms;
    if (period == 0)
        return false;
    if (!s->active_seen) {
        s->active_seen = true;
        s->active_since = now.mono;
    }
    return now.mono.us - s->active_since.us >= period * 1000;
}

bool store_flush_is_unfinished(const struct store *s)
{
    return s->frozen != NULL;
}

bool store_is_releasing(const struct store *s)
{
    return s->is_releasing;
}

void store_release_more(struct store *s)
{
    s->releases_more = s->is_releasing;
}

bool store_is_filling(const struct store *s)
{
    return memtable_pool_is_filling(s->pool, s->member);
}

/* --- Statistics ---------------------------------------------------------------------------- */

void store_stats(const struct store *s, struct store_stats *out)
{
    *out = (struct store_stats){
        .memtable_bytes = memtable_bytes(s->active),
        .frozen_bytes = s->frozen ? memtable_bytes(s->frozen) : 0,
        .level_bytes = kv_bytes(s->env),
        .vectors_bytes = s->vectors.bytes,
        .writes = s->writes,
        .reads = s->reads,
        .rows_read = s->rows_read,
        .tombstones_read = s->tombstones_read,
        .corrupt_values = s->corrupt_values,
        .damaged_files = store_is_damaged(s),
        .flushes = s->flushes,
        .disk_full = store_room(s).lack != ROOM_ENOUGH,
        .room = store_room(s),
    };
}

uint64_t store_tombstones_read(const struct store *s)
{
    return s->tombstones_read;
}

void store_begin_period(struct store *s)
{
    for (size_t i = 0; i < s->counters.cap; i++) {
        struct table_counter *c = s->counters.by_slot[i];
        if (c == NULL)
            continue;
        c->before = c->now;
        c->now = (struct table_period){
            .reads = c->reads, .rows_read = c->rows_read, .tombstones_read = c->tombstones_read};
    }
}

static uint64_t more(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

void store_table_stats(const struct store *s, const struct table *t, struct store_table_stats *out)
{
    *out = (struct store_table_stats){0};
    const struct table_counter *c = t->slot < s->counters.cap ? s->counters.by_slot[t->slot] : NULL;
    if (c) {
        *out = (struct store_table_stats){
            .reads = c->reads,
            .writes = c->writes,
            .rows_read = c->rows_read,
            .rows_written = c->rows_written,
            .tombstones_read = c->tombstones_read,
            .recent_reads = c->reads - c->before.reads,
            .recent_rows = c->rows_read - c->before.rows_read,
            .recent_tombstones = c->tombstones_read - c->before.tombstones_read,
            .rows_max = more(c->now.rows_max, c->before.rows_max),
            .tombstones_max = more(c->now.tombstones_max, c->before.tombstones_max),
            .atoms_purged = c->atoms_purged,
            .conflicts = c->conflicts,
            .rows = c->rows,
            .tombstones = c->tombstones};
    }
    const struct level_table *l = catalogue_record(&s->tables, t);
    if (l) {
        out->level_rows = l->rows;
        out->level_static_rows = l->statics;
        out->level_partition_deletions = l->deletions;
        out->level_range_tombstones = l->ranges;
        out->block_bytes = l->blocks.block_bytes;
        out->entry_bytes = l->blocks.entry_bytes;
    }
}
