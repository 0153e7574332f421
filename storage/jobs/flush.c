/* Flushes: jobs that write into the level, one LMDB transaction a step (store.h has the contract,
 * merge.h the merge itself). A flush of a frozen memtable:
 *
 *   TABLES ──▶ (runs) ──▶ INDEXES ──▶ ENTRIES ──▶ COPIED ──▶ ROWS ──▶ DONE
 *   drops and truncations                   the last step records the freeze position
 *
 * ENTRIES and ROWS merge each table of the memtable, except those that get a run
 * (runs/run_flush.c). The entries of indexes are durable before any row, as the log may not have
 * the rows: their runs are listed in INDEXES, and those of rows in the last step.
 *
 * What was copied from other replicas goes into the level as it came. It is first, as tombstones of
 * the memtable, which may be purged at once, must find it there. When there is much of it a job
 * writes that alone.
 *
 * A step works on a copy of the job's progress and of the tables' records, which replace the job's
 * own after the commit: after a failed step the job stands where it stood, and the step can be
 * tried again in a smaller way. What a crash or a failed job leaves is a level with some of the
 * memtable merged; the log still has all of it, and merging again changes nothing. */
#include "storage/jobs/flush_priv.h"

#include "cql/data/bucket.h"
#include "storage/jobs/copied.h"
#include "storage/jobs/flush_state.h"
#include "storage/jobs/patching.h"
#include "storage/jobs/table_merge.h"
#include "storage/runs/run_losses.h"

#include <stdlib.h>

/* A larger table is emptied in pieces, beside flushes. Where room lacks pieces are so small that
 * the list of the freed pages fits into one. */
enum { AT_ONCE_BYTES = 64 << 20, PIECE_BYTES = 4 << 20, SMALL_PIECE_BYTES = 512 << 10 };

/* Small tables share a transaction, each for its bytes and so many more. */
enum { TABLE_BYTES = 16 << 10 };

/* An entry costs so much less in a run than in the level. */
enum { RUN_WORK_TIMES = 2 };

enum flush_phase {
    FLUSH_TABLES,
    FLUSH_INDEXES,
    FLUSH_ENTRIES,
    FLUSH_COPIED,
    FLUSH_ROWS,
    FLUSH_DONE
};

struct progress {
    enum flush_phase phase;
    /* The pass over the job's `copied` that is under way, and the bytes that each has done. */
    enum copied_pass copied_pass;
    size_t copied_at[COPIED_PASSES];
    size_t tables_at; /* iteration of the memtable's tables: the next */
    bool in_table;
    struct memtable_table table;
    struct memtable_walk walk;
    struct catalogue tables; /* records of the level as this job has changed them */
};

struct flush_job {
    struct store *store;
    struct kv_env *env;
    const struct memtable *memtable; /* NULL: what was copied alone */
    struct buf copied;               /* see struct store */
    struct schema *schema;
    struct horizons *horizons; /* of its own, as of the begin */
    struct kept_list keep;     /* likewise */
    struct pending_list pending;
    struct table_counters counters;
    uint64_t freeze_seq;
    int64_t now_s;
    struct progress progress;
    struct run_flush runs;
    struct index_flush *indexes;
    uint64_t written_before; /* kv_written_bytes() */
    struct large_list large;
    struct mortal mortal;
    uint64_t corrupt_values,
        work_scale; /* a transaction that was too big halves the next: 1, 2, 4 … */
    bool in_pieces; /* there was no room to empty a table at once */
    /* Of large tables it is to empty so much more, and has left some. */
    int64_t release_bytes;
    bool leaves_some;
    /* NULL unless rows may use it: they are few, or keep dropped ones in the log. */
    struct reserve *reserve;
};

static void progress_copy(struct progress *to, const struct progress *from)
{
    struct merge_position position = to->walk.position;
    struct catalogue tables = to->tables;
    *to = *from;
    to->walk.position = position;
    merge_position_copy(&to->walk.position, &from->walk.position);
    to->tables = tables;
    catalogue_copy(&to->tables, &from->tables);
}

static void progress_free(struct progress *p)
{
    catalogue_free(&p->tables);
    buf_free(&p->walk.position.ck);
}

const struct table *flush_live_table(const struct schema *schema, const struct level_table *t)
{
    const struct table *found = schema_table_by_id(schema, &t->id);
    return found && found->slot == t->slot ? found : NULL;
}

static bool needs_emptying(const struct schema *schema, const struct level_table *t)
{
    const struct table *table = flush_live_table(schema, t);
    /* A lower one than stored: the change that truncated the table was lost with its generation of
     * the metadata log. */
    return !table || table->incarnation != t->incarnation;
}

bool store_slot_needs_emptying(const struct store *s, uint32_t slot)
{
    const struct level_table *t = catalogue_find(&s->tables, slot);
    return t && needs_emptying(s->schema, t);
}

bool store_tables_to_empty(const struct store *s)
{
    if (!s->schema)
        return false;
    for (uint32_t i = 0; i < s->tables.cap; i++)
        if (s->tables.by_slot[i] && needs_emptying(s->schema, s->tables.by_slot[i]))
            return true;
    for (uint32_t i = 0; i < s->tables.kept_count; i++)
        if (!record_is_kept(&s->keep, &s->pending, &s->tables.kept[i]))
            return true;
    return false;
}

err_t store_table_empty(struct kv_txn *txn, struct level_table *t, const struct table *table)
{
    TRY(kv_slot_empty(txn, t->kv_slot));
    TRY(hash_tree_drop(txn, t->slot));
    *t = (struct level_table){.slot = t->slot,
                              .kv_slot = t->kv_slot,
                              .id = t->id,
                              .incarnation = table->incarnation,
                              .tree_buckets = table_buckets(table),
                              .tree_leaves = TREE_LEAVES};
    return level_table_put(txn, t);
}

/* A table leaves its place with its kv slot, which stays as it is. */
static err_t keep_one(struct progress *p, struct kv_txn *txn, uint32_t slot)
{
    struct level_table t = *catalogue_find(&p->tables, slot);
    TRY(hash_tree_drop(txn, slot));
    t.tree_leaves = 0;
    catalogue_remove(&p->tables, slot);
    catalogue_keep(&p->tables, &t);
    TRY(level_table_del(txn, slot));
    return level_kept_put(txn, &t);
}

/* To free a table's pages at once LMDB needs room for their list, in one place. Where that lacks
 * the table goes piece by piece first; *is_small once the rest may go at once. *freed grows by what
 * goes in this transaction. */
static err_t cut_one(struct flush_job *j, struct progress *p, struct kv_txn *txn,
                     const struct level_table *t, size_t *freed, bool *is_small)
{
    TRY(run_lists_drop(&p->tables.runs, txn, t->kv_slot));
    size_t piece = j->in_pieces ? SMALL_PIECE_BYTES : PIECE_BYTES;
    size_t bytes = kv_slot_bytes(txn, t->kv_slot);
    *is_small = bytes <= (j->in_pieces ? piece : AT_ONCE_BYTES);
    *freed += *is_small && !j->in_pieces ? bytes + TABLE_BYTES : PIECE_BYTES;
    j->release_bytes -= (int64_t)piece;
    return *is_small ? OK : kv_slot_cut(txn, t->kv_slot, piece);
}

/* Empties those that were kept, and are not wanted any more; their kv slots stay taken until the
 * job ends. */
static err_t release_kept(struct flush_job *j, struct progress *p, struct kv_txn *txn,
                          size_t *freed)
{
    bool is_small;
    for (uint32_t i = p->tables.kept_count; i-- > 0 && *freed < PIECE_BYTES;) {
        struct level_table t = p->tables.kept[i];
        if (record_is_kept(&j->keep, &j->pending, &t))
            continue;
        if (j->release_bytes <= 0 && kv_slot_bytes(txn, t.kv_slot) > AT_ONCE_BYTES) {
            j->leaves_some = true;
            continue;
        }
        TRY(cut_one(j, p, txn, &t, freed, &is_small));
        if (!is_small)
            break;
        p->tables.kept[i] = p->tables.kept[--p->tables.kept_count];
        TRY(kv_slot_empty(txn, t.kv_slot));
        TRY(level_kept_del(txn, &t));
    }
    return OK;
}

/* Its kv slot stays taken until the job ends: readers may still look into it. */
static err_t drop_one(struct progress *p, struct kv_txn *txn, const struct level_table *t)
{
    uint32_t kv_slot = t->kv_slot, slot = t->slot;
    TRY(kv_slot_empty(txn, kv_slot));
    TRY(hash_tree_drop(txn, slot));
    catalogue_remove(&p->tables, slot);
    catalogue_take(&p->tables, kv_slot);
    return level_table_del(txn, slot);
}

/* Empties some dropped or truncated tables, unless they are to be kept. The phase ends with a
 * transaction that finds none. */
static err_t empty_tables(struct flush_job *j, struct progress *p, struct kv_txn *txn)
{
    size_t freed = 0;
    bool is_small;
    for (uint32_t i = 0; i < p->tables.cap && freed < PIECE_BYTES; i++) {
        struct level_table *t = p->tables.by_slot[i];
        if (!t || !needs_emptying(j->schema, t))
            continue;
        const struct table *table = flush_live_table(j->schema, t);
        if (record_is_kept(&j->keep, &j->pending, t) ||
            kv_slot_bytes(txn, t->kv_slot) > AT_ONCE_BYTES) {
            TRY(keep_one(p, txn, t->slot));
            continue;
        }
        TRY(cut_one(j, p, txn, t, &freed, &is_small));
        if (is_small)
            TRY(table ? store_table_empty(txn, t, table) : drop_one(p, txn, t));
    }
    TRY(release_kept(j, p, txn, &freed));
    if (freed == 0)
        p->phase = FLUSH_INDEXES;
    return OK;
}

void flush_counters_take(struct store *s, struct table_counters *c)
{
    for (uint32_t i = 0; i < c->cap; i++) {
        const struct table_counter *own = c->by_slot[i];
        if (own && own->atoms_purged)
            table_counters_of(&s->counters, i)->atoms_purged += own->atoms_purged;
        if (own && own->changed_blocks)
            table_counters_of(&s->counters, i)->changed_blocks = own->changed_blocks;
    }
    table_counters_free(c);
}

uint64_t walk_work_max(const struct catalogue *tables, int64_t budget_us)
{
    uint64_t work = step_work_max(budget_us), count = catalogue_count(tables);
    return work > count ? work : count;
}

struct horizons *flush_horizons(const struct store *s)
{
    return s->horizons ? horizons_copy(s->horizons) : horizons_new();
}

struct merge_rules flush_rules(const struct table *t, int64_t now_s,
                               struct table_counters *counters)
{
    return (struct merge_rules){.table = t,
                                .now_s = now_s,
                                .merged_s = now_s,
                                .horizon_s = INT64_MIN,
                                .purged = &table_counters_of(counters, t->slot)->atoms_purged,
                                .buckets = table_buckets(t)};
}

static err_t merge_memtable(struct flush_job *j, struct progress *p, struct table_merge *m,
                            bool purges, uint64_t work_max, uint64_t *work)
{
    struct merge_watch watch = {.horizons = purges ? j->horizons : NULL,
                                .large = &j->large,
                                .corrupt = &j->corrupt_values,
                                .asks_ahead = true};
    bool done;
    TRY(merge_partitions(&m->w, &m->rules, &p->walk, &watch, work_max, work, &done));
    p->in_table = !done;
    /* One more, so that the table counts as flushed. */
    table_counters_of(&j->counters, m->w.table->slot)->changed_blocks +=
        entry_map_changed_blocks(&m->w.view.map) + done;
    return OK;
}

/* Goes on with the table in hand: partitions of the memtable, or what was copied. */
static err_t merge_table(struct flush_job *j, struct progress *p, struct kv_txn *txn,
                         const struct table *table, uint64_t work_max, uint64_t *work)
{
    struct level_table *stored;
    TRY(table_merge_record(&p->tables, table, &stored));
    ensure(stored->incarnation == table->incarnation); /* others were emptied first */
    const struct run_list *runs = catalogue_runs(&p->tables, table);
    /* Its run could not be written, and in the level its rows would be hidden with the old ones. */
    if (p->phase == FLUSH_ROWS && run_list_is_hiding(runs))
        return ERR_DISK_FULL;
    struct table_merge m = {.rules = flush_rules(table, j->now_s, &j->counters)};
    m.rules.mortal = &j->mortal;
    m.runs = &p->tables.runs;
    err_t err = table_merge_begin(&m, j->store, txn, stored);
    if (err == OK)
        err = p->phase == FLUSH_COPIED
                  ? copied_write(&j->copied, p->copied_pass, &p->copied_at[p->copied_pass], &m.w,
                                 &m.rules, work_max, work, &j->corrupt_values)
                  : merge_memtable(j, p, &m, runs == NULL, work_max, work);
    return table_merge_end(&m, txn, err);
}

/* Goes on with a pending table. Nothing of it is purged, and no statistics count it. */
static err_t merge_pending(struct flush_job *j, struct progress *p, struct kv_txn *txn,
                           const struct table *table, uint64_t work_max, uint64_t *work)
{
    struct level_table *stored;
    bool done = false;
    TRY(table_merge_kept_record(&p->tables, table, &stored));
    struct table_merge m = {.rules = flush_rules(table, j->now_s, &j->counters),
                            .is_kept = true,
                            .runs = &p->tables.runs};
    struct merge_watch watch = {.corrupt = &j->corrupt_values, .asks_ahead = true};
    err_t err = table_merge_begin(&m, j->store, txn, stored);
    if (err == OK)
        err = merge_partitions(&m.w, &m.rules, &p->walk, &watch, work_max, work, &done);
    p->in_table = !done;
    return table_merge_end(&m, txn, err);
}

static err_t merge_some(struct flush_job *j, struct progress *p, struct kv_txn *txn,
                        uint64_t work_max)
{
    uint64_t work = 0;
    while (work < work_max) {
        if (!p->in_table) {
            if (!memtable_table_next(j->memtable, &p->tables_at, &p->table)) {
                p->phase++;
                p->tables_at = 0;
                return OK;
            }
            p->in_table = true;
            memtable_walk_begin(&p->walk, j->memtable, p->table.slot);
        }
        const struct table *table =
            schema_live_table(j->schema, &p->table.table_id, p->table.incarnation);
        const struct pending_entry *pending =
            pending_list_find(&j->pending, &p->table.table_id, p->table.incarnation);
        bool is_live = table && table->slot == p->table.slot;
        if (is_live && !run_flush_has(&j->runs, table->slot) &&
            p->phase == (table->base ? FLUSH_ENTRIES : FLUSH_ROWS))
            TRY(merge_table(j, p, txn, table, work_max, &work));
        else if (!is_live && pending && p->phase == FLUSH_ROWS)
            TRY(merge_pending(j, p, txn, pending->table, work_max, &work));
        else
            p->in_table = false;
        /* There is no room any more */
        if (p->in_table)
            break;
    }
    return OK;
}

/* Does the schema still have the table, and its rows of then. */
static const struct table *table_of_copied(const struct flush_job *j, const struct copied_item *x)
{
    const struct table *t = schema_live_table(j->schema, &x->table_id, x->incarnation);
    return t && t->base == NULL ? t : NULL;
}

static err_t copied_some(struct flush_job *j, struct progress *p, struct kv_txn *txn,
                         uint64_t work_max)
{
    uint64_t work = 0;
    struct copied_item item;
    for (; p->copied_pass < COPIED_PASSES; p->copied_pass++) {
        size_t *at = &p->copied_at[p->copied_pass];
        while (copied_next(buf_bytes(&j->copied), p->copied_pass, at, &item)) {
            const struct table *table = table_of_copied(j, &item);
            size_t before = *at;
            if (table)
                TRY(merge_table(j, p, txn, table, work_max, &work));
            else
                *at = item.end;
            if (*at == before || (work >= work_max && *at < j->copied.n))
                return OK;
        }
    }
    p->phase = j->memtable ? FLUSH_ROWS : FLUSH_DONE;
    return OK;
}

static err_t put_flushed(struct kv_txn *txn, uint64_t flushed_seq)
{
    uint8_t seq[8];
    store_be64(seq, flushed_seq);
    return level_meta_put(txn, bytes_str(STORE_KEY_FLUSHED), bytes_of(seq, sizeof seq));
}

/* What frees pages may use the reserve, so no row is in its transaction. The last one writes
 * something in any case: LMDB lets no transaction use what the one before has freed. */
static err_t empty_some(struct flush_job *j, struct progress *p)
{
    struct kv_txn *txn;
    TRY(store_write_begin(j->store, &txn));
    reserve_lend(j->store->options.reserve, RESERVE_FOR_DROP);
    err_t err = empty_tables(j, p, txn);
    if (err == OK && p->phase != FLUSH_TABLES && j->memtable)
        err = put_flushed(txn, j->store->flushed_seq);
    err = kv_write_end(txn, err);
    reserve_take_back(j->store->options.reserve);
    return err;
}

static err_t begin_indexes(struct flush_job *j, struct progress *p, struct kv_txn *txn)
{
    p->phase = j->memtable ? FLUSH_ENTRIES : FLUSH_COPIED;
    TRY(index_flush_begin(j->indexes, txn, &p->tables));
    return run_flush_list(&j->runs, true, txn, &p->tables);
}

static err_t record_flush(struct flush_job *j, struct progress *p, struct kv_txn *txn)
{
    TRY(put_flushed(txn, j->freeze_seq));
    TRY(store_mortal_put(j->store, &j->mortal, txn));
    TRY(index_flush_end(j->indexes, txn, &p->tables));
    TRY(run_flush_list(&j->runs, false, txn, &p->tables));
    return runs_hide_suspects(&j->runs, txn, &p->tables);
}

static err_t flush_some(struct flush_job *j, struct progress *p, uint64_t work_max)
{
    if (p->phase == FLUSH_TABLES)
        return empty_some(j, p);
    struct kv_txn *txn;
    TRY(store_write_begin(j->store, &txn));
    err_t err = OK;
    if (p->phase == FLUSH_INDEXES)
        err = begin_indexes(j, p, txn);
    if (err == OK && p->phase == FLUSH_ENTRIES)
        err = merge_some(j, p, txn, work_max);
    if (err == OK && p->phase == FLUSH_COPIED)
        err = copied_some(j, p, txn, work_max);
    if (err == OK && p->phase == FLUSH_ROWS)
        err = merge_some(j, p, txn, work_max);
    if (err == OK && p->phase == FLUSH_DONE && j->memtable)
        err = record_flush(j, p, txn);
    if (err != OK) {
        kv_write_abort(txn);
        return err;
    }
    return kv_write_commit(txn);
}

static uint64_t work_of_step(const struct flush_job *j, int64_t budget_us)
{
    return step_work_max(budget_us / (int64_t)j->work_scale);
}

static void tell_pool(const struct flush_job *j)
{
    if (j->memtable)
        memtable_pool_written(j->store->pool, j->store->member,
                              j->progress.walk.position.entries + j->runs.walk.position.entries,
                              memtable_entries(j->memtable));
}

err_t flush_job_step(struct flush_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    if (j->progress.phase != FLUSH_TABLES && j->runs.at < j->runs.count) {
        run_flush_step(&j->runs, j->store, j->schema, j->memtable, &j->large,
                       RUN_WORK_TIMES * work_of_step(j, budget_us));
        tell_pool(j);
        *done = false;
        return OK;
    }
    struct progress p = {0};
    size_t large = j->large.count;
    err_t err;
    bool again;
    do {
        uint64_t work_max = work_of_step(j, budget_us);
        progress_copy(&p, &j->progress);
        reserve_lend(j->reserve, RESERVE_FOR_JOB);
        err = flush_some(j, &p, work_max);
        reserve_take_back(j->reserve);
        if (err != OK)
            large_cut(&j->large, large);
        again = true;
        /* The reserve lends one portion per transaction, which a full step can exceed. */
        bool exceeds_loan = err == ERR_DISK_FULL && j->reserve && p.phase != FLUSH_TABLES;
        if ((err == ERR_FULL || exceeds_loan) && work_max > WORK_MIN)
            j->work_scale *= 2;
        else if (err == ERR_DISK_FULL && p.phase == FLUSH_TABLES && !j->in_pieces)
            j->in_pieces = true;
        else if (err == ERR_CORRUPT && store_has_damaged_page(j->store))
            again = (err = patch_damaged_pages(j->store, j->schema, &j->progress.tables)) == OK;
        else
            again = false;
    } while (again);
    if (err == ERR_FULL)
        err = ERR_IO;
    if (err == OK) {
        struct progress old = j->progress;
        j->progress = p;
        p = old;
        tell_pool(j);
        *done = j->progress.phase == FLUSH_DONE;
    }
    progress_free(&p);
    if (err != OK)
        return fail_set(fail, err, "flush of shard %u: %s: %s", j->store->options.shard,
                        err_name(err), kv_error_text(j->env));
    return OK;
}

bool flush_job_is_urgent(const struct flush_job *j)
{
    return memtable_pool_is_filling(j->store->pool, j->store->member);
}

uint64_t flush_job_freeze_seq(const struct flush_job *j)
{
    return j->freeze_seq;
}

static bool unlogged_or_newer(const struct store *s)
{
    return !memtable_is_empty(s->active) || s->seq > s->flushed_seq || s->to_empty || s->copied.n ||
           store_indexes_want_flush(s);
}

/* Takes what was copied, and the turn. now_s: what has expired by then has. */
static struct flush_job *job_begin(struct store *s, const struct memtable *m, int64_t now_s)
{
    struct flush_job *j = xcalloc(1, sizeof *j);
    j->store = s;
    j->env = s->env;
    j->memtable = m;
    j->indexes = index_flush_new(s, m);
    j->schema = schema_ref(s->schema);
    j->horizons = flush_horizons(s);
    j->keep = kept_list_copy(&s->keep);
    j->pending = pending_list_copy(&s->pending);
    j->now_s = now_s;
    j->work_scale = 1;
    j->written_before = kv_written_bytes(s->env);
    j->large.bounds = s->large.bounds;
    j->copied = s->copied;
    s->copying = buf_bytes(&j->copied);
    s->copied = s->flush->copied_spare;
    s->flush->copied_spare = (struct buf){0};
    j->release_bytes = 1;
    s->flush->releases_more = false;
    struct progress first = {.phase = store_tables_to_empty(s) ? FLUSH_TABLES : FLUSH_INDEXES,
                             .tables = s->tables};
    progress_copy(&j->progress, &first);
    store_take_turn(s);
    return j;
}

struct flush_job *store_flush_copied(struct store *s, struct now now)
{
    if (!store_copied_is_due(s) || !s->schema || store_is_busy(s))
        return NULL;
    return job_begin(s, NULL, wall_s(now.wall));
}

struct flush_job *store_flush_begin(struct store *s, struct now now)
{
    if (!s->schema || store_is_busy(s))
        return NULL;
    if (!s->frozen) {
        if (!unlogged_or_newer(s)) {
            s->merged_s = wall_s(now.wall);
            return NULL;
        }
        memtable_pool_freeze(s->pool, s->member);
        s->frozen = s->active;
        s->flush->frozen_seq = s->seq;
        s->frozen_s = wall_s(now.wall);
        s->flush->purge_waits = s->runs.must_flush_suspects = false;
        s->covered_read = s->covered_in_bulk = 0;
        s->active = memtable_new();
        memtable_take_huge(s->active, s->options.take_huge);
        s->flush->active_since = MONO_NEVER;
        s->period_ms = 0;
        store_indexes_frozen(s);
    }
    /* What came since could be older than what is purged. */
    struct flush_job *j = job_begin(s, s->frozen, s->frozen_s);
    j->freeze_seq = s->flush->frozen_seq;
    if (s->flushed_seq < s->lost_seq ||
        reserve_is_enough(s->options.reserve, memtable_bytes(s->frozen)))
        j->reserve = s->options.reserve;
    j->release_bytes += 2 * (int64_t)memtable_bytes(s->frozen);
    run_flush_plan(&j->runs, s, now);
    runs_plan_suspects(s, &j->runs.suspects);
    memtable_pool_flush(s->pool, s->member);
    return j;
}

/* What a job that failed has not written goes before what came meanwhile. */
static void copied_end(struct store *s, struct flush_job *j)
{
    struct bytes left = bytes_skip(buf_bytes(&j->copied), j->progress.copied_at[COPIED_MERGE]);
    s->copying = BYTES_NULL;
    if (left.n) {
        struct buf all = {0};
        buf_put_bytes(&all, left);
        buf_put_bytes(&all, buf_bytes(&s->copied));
        buf_free(&s->copied);
        s->copied = all;
    }
    if (j->memtable == NULL && s->flush->copied_spare.cap == 0) {
        s->flush->copied_spare = j->copied; /* there is more to come */
        s->flush->copied_spare.n = 0;
    } else {
        buf_free(&j->copied);
    }
    if (j->memtable)
        buf_free(&s->flush->copied_spare);
}

void store_flush_end(struct store *s, struct flush_job *j, err_t err)
{
    store_give_turn(s);
    s->corrupt_values += j->corrupt_values;
    flush_counters_take(s, &j->counters);
    large_move(&s->large, &j->large);
    /* Steps that were committed changed the level, whatever became of the rest. */
    catalogue_free(&s->tables);
    s->tables = j->progress.tables;
    j->progress.tables = (struct catalogue){0};
    catalogue_count_slots(&s->tables);
    store_runs_look(s);
    run_flush_end(&j->runs, s, err);
    s->runs.totals.flush_written_bytes += kv_written_bytes(s->env) - j->written_before;
    s->to_empty = store_tables_to_empty(s);
    s->flush->is_releasing = s->to_empty && j->leaves_some;
    store_upkeep_look(s);
    store_add_mortal(s, &j->mortal);
    bool done = err == OK && j->progress.phase == FLUSH_DONE;
    if (done || err == ERR_DISK_FULL)
        store_set_pressure(s, DISK_FAILED_FLUSH, !done);
    copied_end(s, j);
    if (j->memtable)
        memtable_pool_flushed(s->pool, s->member, done);
    if (done && j->memtable) {
        struct memtable_table t;
        for (size_t i = 0; memtable_table_next(s->frozen, &i, &t);)
            s->runs.totals.flushed_bytes += t.applied_bytes;
        memtable_free(s->frozen);
        s->frozen = NULL;
        s->flushed_seq = j->freeze_seq;
        s->merged_s = s->frozen_s;
        s->flushes++;
        store_indexes_flushed(s);
    }
    store_indexes_look(s);
    index_flush_free(j->indexes);
    schema_unref(j->schema);
    horizons_free(j->horizons);
    free(j->keep.tables);
    pending_list_free(&j->pending);
    progress_free(&j->progress);
    free(j);
    store_grow_map(s);
}
