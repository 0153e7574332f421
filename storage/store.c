/* A store is opened and closed, and follows the schema. store.h says how it is used. */
#include "storage/store_priv.h"

#include "storage/jobs/copied.h"

#include <stdlib.h>

enum {
    MUTATION_BYTES_MAX_DEFAULT = 16 << 20,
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
    store_runs_look(s);
    store_upkeep_look(s);
    store_indexes_look(s);
    store_grow_map(s);
    return err;
}

/* --- Open and close -------------------------------------------------------------------------- */

/* format = version be32, shard be32, hash seed be64. Put by the first transaction that writes
 * anything else: a new directory, with its many shards, then opens without a sync. */
err_t store_format_raise(const struct store *s, struct kv_txn *txn, uint32_t version)
{
    uint8_t format[16];
    struct bytes found;
    ensure(store_allows_file_version(s, version));
    TRY(kv_slot_create(txn, LEVEL_META_SLOT));
    err_t err = level_meta_get(txn, bytes_str(LEVEL_KEY_FORMAT), &found);
    if (err == OK && found.n != sizeof format)
        return ERR_CORRUPT;
    if (err == OK ? load_be32(found.p) >= version : err != ERR_NOT_FOUND)
        return err;
    if (err == ERR_NOT_FOUND && store_stays_cleared(s))
        TRY(store_state_put_in(txn, bytes_str(STORE_KEY_CLEARED), bytes_str("")));
    store_be32(format, version);
    store_be32(format + 4, s->options.shard);
    store_be64(format + 8, s->hash_seed);
    return level_meta_put(txn, bytes_str(LEVEL_KEY_FORMAT), bytes_of(format, sizeof format));
}

void store_allow_file_version(struct store *s, uint32_t version)
{
    ensure(version <= LEVEL_FORMAT_NEWEST);
    if (version > s->file_version_max)
        __atomic_store_n(&s->file_version_max, version, __ATOMIC_RELAXED);
}

void store_expect_rollback(struct store *s, bool is_possible)
{
    __atomic_store_n(&s->may_roll_back, is_possible, __ATOMIC_RELAXED);
}

err_t store_write_begin_as(const struct store *s, uint32_t version, struct kv_txn **out)
{
    TRY(kv_write_begin(s->env, out));
    err_t err = store_format_raise(s, *out, version);
    if (err != OK)
        kv_write_abort(*out);
    return err;
}

err_t store_write_begin(const struct store *s, struct kv_txn **out)
{
    return store_write_begin_as(s, LEVEL_FORMAT_WRITTEN, out);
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
    uint32_t version = err == OK && v.n >= 4 ? load_be32(v.p) : LEVEL_FORMAT_VALUES;
    if (version < LEVEL_FORMAT_VALUES || version > LEVEL_FORMAT_NEWEST)
        err = fail_set(fail, ERR_CONFIG, "%s has format version %u, this program reads %d to %d",
                       s->options.directory, version, LEVEL_FORMAT_VALUES, LEVEL_FORMAT_NEWEST);
    else if (err == OK && v.n == 16 && load_be32(v.p + 4) != s->options.shard)
        err = fail_set(fail, ERR_CONFIG, "%s holds shard %u, not shard %u", s->options.directory,
                       load_be32(v.p + 4), s->options.shard);
    else if (err != OK || v.n != 16)
        err = fail_set(fail, err == OK ? ERR_CORRUPT : err, "%s: its format record is damaged",
                       s->options.directory);
    else
        s->hash_seed = load_be64(v.p + 8);
    if (err == OK) {
        store_allow_file_version(s, version);
        err = level_meta_get(s->reader, bytes_str(STORE_KEY_FLUSHED), &v);
        if (err == OK && v.n == 8)
            s->flushed_seq = load_be64(v.p);
        else if (err != ERR_NOT_FOUND)
            err = fail_set(fail, ERR_CORRUPT, "%s: its commit log position is damaged",
                           s->options.directory);
        if (err == ERR_NOT_FOUND)
            err = OK;
    }
    kv_reader_reset(s->reader);
    return err;
}

static struct store *store_new(const struct store_options *o)
{
    struct store *s = xmalloc(sizeof *s);
    *s = (struct store){.options = *o,
                        .flush = flush_state_new(),
                        .purge = purge_state_new(),
                        .indexes = index_state_new(),
                        .room = room_state_new(),
                        .active = memtable_new(),
                        .merged_s = INT64_MIN,
                        .file_version_max = LEVEL_FORMAT_WRITTEN};
    return s;
}

err_t store_open(const struct store_options *o, struct store **out, struct fail *fail)
{
    struct store *s = store_new(o);
    if (s->options.mutation_bytes_max == 0)
        s->options.mutation_bytes_max = MUTATION_BYTES_MAX_DEFAULT;
    if (s->options.copied_bytes == 0)
        s->options.copied_bytes = COPIED_BYTES_DEFAULT;
    if (s->options.piece_bytes == 0)
        s->options.piece_bytes = PIECE_BYTES_DEFAULT;
    s->pool = o->pool;
    s->member = o->shard;
    if (s->pool == NULL) {
        s->pool = memtable_pool_new(8 * o->memtable_bytes_max, 1);
        s->member = 0;
    }
    memtable_take_huge(s->active, s->options.take_huge);
    struct kv_options kv = {.directory = o->directory,
                            .map_bytes = o->map_bytes,
                            .slots_max = LEVEL_SLOTS_MAX,
                            .open_max = o->tables_max};
    s->rebuilding = kv_is_rebuilding(o->directory, &s->damaged_s);
    err_t err = kv_open(&kv, &s->env, fail);
    if (err == OK) {
        store_runs_open(s, o->directory);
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
        if (err == OK)
            err = store_indexes_load(s);
        if (err != OK)
            fail_set(fail, err, "%s: a record of its meta slot is damaged", o->directory);
    }
    if (err != OK) {
        store_close(s);
        return err;
    }
    store_runs_find_strays(s);
    store_mortal_load(s);
    s->options.directory = NULL; /* the caller's memory */
    s->seq = s->taken_seq = s->synced_seq = s->flushed_seq;
    *out = s;
    return OK;
}

bool store_is_busy(const struct store *s)
{
    return s->has_writer;
}

/* Reads see streamed rows as soon as the job has written them. */
static void forget_copied_stretches(struct store *s)
{
    for (struct copied_item x = {0}; s->stretches.count && copied_item_at(s->copying, x.end, &x);)
        stretch_memory_forget(&s->stretches, &x.table_id, x.first, x.last);
}

void store_take_turn(struct store *s)
{
    ensure(!s->has_writer);
    s->has_writer = true;
    forget_copied_stretches(s);
    store_reader_reset(s);
}

void store_give_turn(struct store *s)
{
    ensure(s->has_writer);
    s->has_writer = false;
    store_reader_reset(s);
}

void store_close(struct store *s)
{
    if (!s)
        return;
    ensure(!s->has_writer || s->borrows);
    store_runs_close(s);
    store_reader_close(s);
    if (!s->borrows)
        kv_close(s->env);
    kv_close(s->shed);
    free(s->keep.tables);
    pending_list_free(&s->pending);
    flush_state_free(s->flush);
    purge_state_free(s->purge);
    store_indexes_close(s);
    free(s->room);
    memtable_free(s->active);
    if (s->frozen)
        memtable_free(s->frozen);
    if (s->options.pool == NULL)
        memtable_pool_free(s->pool);
    catalogue_free(&s->tables);
    read_scratch_free(&s->scratch);
    stretch_memory_clear(&s->stretches);
    dead_watch_free(&s->watch);
    buf_free(&s->log);
    buf_free(&s->log_spare);
    buf_free(&s->won);
    tree_position_free(&s->undying.behind);
    tree_position_free(&s->undying.found);
    buf_free(&s->copied);
    table_counters_free(&s->counters);
    large_cut(&s->large, 0);
    free(s->lost);
    if (s->refills)
        horizons_free(s->refills);
    if (s->schema)
        schema_unref(s->schema);
    free(s);
}

/* True if reads see the same atoms in both versions of a table, and sum them up alike. */
static bool has_same_stretches(const struct table *was, const struct table *is)
{
    if (table_is_lost(was, is) || was->columns_count != is->columns_count ||
        was->dropped_count != is->dropped_count || was->statics_in_rows != is->statics_in_rows)
        return false;
    for (uint16_t i = 0; i < was->columns_count; i++)
        if (was->columns[i].id != is->columns[i].id ||
            was->columns[i].dropped_us != is->columns[i].dropped_us)
            return false;
    return bucket_rule_equal(table_buckets(was), table_buckets(is)) &&
           was->options.gc_grace_seconds == is->options.gc_grace_seconds &&
           was->options.tombstone_gc.mode == is->options.tombstone_gc.mode;
}

/* What the change of a table means for what is stored; `was` and `is` as schema_next_change() gives
 * them. */
static void table_changed(struct store *s, const struct table *was, const struct table *is)
{
    struct memtable_table m;
    if (was && !has_same_stretches(was, is))
        stretch_memory_forget(&s->stretches, &was->id, TOKEN_MIN, TOKEN_MAX);
    const struct pending_entry *pending =
        was && table_is_lost(was, is) ? pending_list_find(&s->pending, &was->id, was->incarnation)
                                      : NULL;
    if (pending) {
        memtable_move_table(s->active, was->slot, pending->memtable_slot);
        s->period_is_stale = true;
    } else if (was && table_is_lost(was, is) &&
               (store_memtable_holds(s->active, was) || store_memtable_holds(s->frozen, was))) {
        s->lost_seq = s->seq;
    }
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
    s->runs.has_judged_losses = false;
    if (old == NULL) {
        s->to_empty = store_tables_to_empty(s);
        store_indexes_open(s);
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

void store_note_kept(struct store *s)
{
    s->to_empty = store_tables_to_empty(s);
    store_recount_pages(s);
}

void store_keep(struct store *s, const struct kept_table *tables, size_t count)
{
    free(s->keep.tables);
    s->keep =
        kept_list_copy(&(struct kept_list){.tables = (struct kept_table *)tables, .count = count});
    store_note_kept(s);
}

void store_keep_all(struct store *s)
{
    free(s->keep.tables);
    s->keep = (struct kept_list){.has_all = true};
    store_note_kept(s);
}

bool store_memtable_holds(const struct memtable *m, const struct table *t)
{
    struct memtable_table x;
    return m && memtable_table_find(m, t->slot, &x) && x.incarnation == t->incarnation;
}

static bool may_have_tokens(const struct copied_item *x, const struct token_set *tokens)
{
    struct token_span next;
    return token_set_has(tokens, x->first) ||
           (token_set_next(tokens, x->first, &next) && next.after.value < x->last.value);
}

static bool copied_has(struct bytes copied, const struct table *t, const struct token_set *tokens)
{
    for (struct copied_item x = {0}; copied_item_at(copied, x.end, &x);)
        if (uuid_equal(&x.table_id, &t->id) && x.incarnation == t->incarnation &&
            (tokens == NULL || may_have_tokens(&x, tokens)))
            return true;
    return false;
}

bool store_copied_has(const struct store *s, const struct table *t, const struct token_set *tokens)
{
    return copied_has(buf_bytes(&s->copied), t, tokens) || copied_has(s->copying, t, tokens);
}

bool store_has_flushed(const struct store *s, const struct table *t)
{
    return catalogue_record(&s->tables, t) != NULL;
}

void store_holds(const struct store *s, const struct table *t, bool *memory, bool *level)
{
    const struct level_table *x = catalogue_record(&s->tables, t);
    *memory = store_memtable_holds(s->active, t) || store_memtable_holds(s->frozen, t) ||
              store_copied_has(s, t, NULL);
    *level = x && level_table_entries(x) + store_has_runs(s, t) > 0;
}

const struct level_table *store_kept_record(const struct store *s, const struct table *t)
{
    const struct level_table *kept = catalogue_find_kept(&s->tables, t);
    return kept ? kept : catalogue_record(&s->tables, t);
}

err_t store_open_table(struct kv_env *e, uint32_t shard, uint64_t hash_seed,
                       const struct level_table *record, struct store **out)
{
    struct store *k = store_new(&(struct store_options){.shard = shard});
    k->env = e;
    k->borrows = true;
    k->hash_seed = hash_seed;
    err_t err = kv_reader_new(e, &k->reader);
    if (err != OK) {
        store_close(k);
        return err;
    }
    catalogue_set(&k->tables, record);
    *out = k;
    return OK;
}

err_t store_open_kept(struct store *s, const struct table *t, struct store **out, struct fail *fail)
{
    const struct level_table *record = store_kept_record(s, t);
    struct store *k;
    if (record == NULL)
        return fail_set(fail, ERR_NOT_FOUND, "shard %u stores no data of the table",
                        s->options.shard);
    err_t err = store_open_table(s->env, s->options.shard, s->hash_seed, record, &k);
    if (err != OK)
        return fail_set(fail, err, "shard %u: %s", s->options.shard, kv_error_text(s->env));
    k->has_writer = true; /* that of s: the reader is renewed for each read */
    const struct run_list *runs = run_lists_find(&s->tables.runs, record->kv_slot);
    if (runs) {
        /* It maps the files anew, so that it does not depend on when s removes them. */
        *run_lists_get(&k->tables.runs, record->kv_slot) = run_list_copy(runs);
        size_t n = strlen(s->runs.directory) + 1;
        k->runs.directory = memcpy(xmalloc(n), s->runs.directory, n);
        store_runs_look(k);
    }
    *out = k;
    return OK;
}

void store_set_horizons(struct store *s, const struct horizons *h)
{
    s->horizons = h;
}

static __attribute__((noinline)) void begin_second(struct store *s, struct now now)
{
    int64_t now_s = wall_s(now.wall);
    s->second_began.us = now_s * 1000000;
    kv_tell_time(s->env, now.mono.us / 1000000);
    if (s->reader)
        kv_reader_age(s->reader);
    store_runs_tell_time(s, now);
    /* Jobs purge as of these times. If the clock was set back, nobody knows what they should be. */
    if (s->merged_s > now_s)
        s->merged_s = 0;
    if (s->frozen_s > now_s)
        s->frozen_s = 0;
}

void store_tell_time(struct store *s, struct now now)
{
    if (__builtin_expect((uint64_t)now.wall.us - (uint64_t)s->second_began.us >= 1000000, 0))
        begin_second(s, now);
    if (__builtin_expect(s->runs.throttle.is_on, 0))
        runs_give_credit(s, now.mono);
}
