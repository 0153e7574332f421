/* The steps of builds (index_priv.h). A turn copies the builds that can go on, and advances the
 * copies on the walk's thread. Its end puts the new entries into the memtable. */
#include "storage/index/index_priv.h"
#include "storage/jobs/flush_priv.h"
#include "storage/jobs/table_merge.h"

#include <stdlib.h>

/* The scans of a turn make about so many entries at most, since the shard's thread inserts them. */
enum { SCAN_WORK_MAX = 2048 };

struct index_turn {
    struct store *store;
    struct schema *schema;
    /* So many of the tasks have taken their step. */
    size_t stepped_count;
    size_t count;
    struct task {
        struct index_build build;
        struct index_scan scan;
        /* Of struct index_status, as of the turn's beginning. */
        bool wants_refresh;
        bool is_done, is_damaged;
    } tasks[];
};

/* --- What can go on --------------------------------------------------------------------------- */

/* A command's refresh goes on although the disk is short, because it frees space. */
static enum index_work work_of(const struct store *s, const struct index_status *x)
{
    const struct index_build *b = &x->build;
    bool flush_has_failed = s->frozen && store_has_pressure(s, DISK_FAILED_FLUSH);
    bool awaits_flush = b->phase == BUILD_FLUSH_ROWS || b->phase == BUILD_FLUSH_ENTRIES;
    if (b->phase == BUILD_NONE)
        return INDEX_WORK_NONE;
    enum index_work own =
        x->calls->awaits ? x->calls->awaits(s, x, flush_has_failed) : INDEX_WORK_NONE;
    if (own != INDEX_WORK_NONE)
        return own;
    if (b->sweep && store_sweep_is_pending(s, b->sweep))
        return s->runs.throttle.job_err != OK ? INDEX_WORK_BLOCKED : INDEX_WORK_WAITING;
    if (b->phase == BUILD_SCAN && s->disk_pressures) {
        if (b->renewal == RENEW_NOTHING)
            return store_is_full(s) ? INDEX_WORK_BLOCKED : INDEX_WORK_WAITING;
        awaits_flush = s->frozen || store_active_entries(s) > 0;
    }
    if (awaits_flush || (b->phase == BUILD_SCAN && store_is_backlogged(s)))
        return flush_has_failed ? INDEX_WORK_BLOCKED : INDEX_WORK_WAITING;
    return b->is_refresh ? INDEX_WORK_REFRESH : INDEX_WORK_BUILD;
}

enum index_work store_index_work(const struct store *s)
{
    enum index_work most = INDEX_WORK_NONE;
    const struct index_status *x;
    for (uint32_t slot = 0; s->indexes->phases && (x = index_status_next(s, &slot));) {
        enum index_work work = work_of(s, x);
        most = work > most ? work : most;
    }
    return most;
}

bool store_indexes_want_walk(const struct store *s)
{
    return s->indexes->phases && store_index_work(s) >= INDEX_WORK_REFRESH;
}

struct purge_progress store_index_progress(const struct store *s)
{
    const struct index_status *x, *shown = NULL;
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));)
        if (x->build.phase != BUILD_NONE && (shown == NULL || work_of(s, x) > work_of(s, shown)))
            shown = x;
    if (shown == NULL)
        return (struct purge_progress){0};
    return (struct purge_progress){
        index_status_table(s, shown)->base, WALK_BUILDS_INDEX,
        (uint8_t)(tree_leaf(shown->build.token) / (TREE_LEAVES / PURGE_PARTS))};
}

/* --- On the walk's thread --------------------------------------------------------------------- */

static err_t drop_entries(struct kv_txn *txn, struct catalogue *tables, struct level_table *record,
                          const struct table *entries)
{
    TRY(run_lists_drop(&tables->runs, txn, record->kv_slot));
    TRY(store_table_empty(txn, record, entries));
    record->tree_leaves = 0;
    return level_table_put(txn, record);
}

static err_t purge_entries(struct task *k, struct table_merge *m, uint64_t work_max, uint64_t *work)
{
    err_t err = entries_purge(&m->w, k->build.stamp, &k->build.ck, work_max, work, &k->is_done);
    k->is_damaged = err == ERR_CORRUPT;
    return k->is_damaged ? OK : err;
}

/* The scan reads through a writer, which makes holes of damaged pieces and can then pass them. */
static err_t step_task(const struct store *s, struct task *k, struct kv_txn *txn,
                       struct catalogue *tables, int64_t now_s, uint64_t work_max, uint64_t *work,
                       bool *changed)
{
    const struct table *entries = k->scan.index->entries;
    bool scans = k->build.phase == BUILD_SCAN;
    const struct table *t = scans ? entries->base : entries;
    struct level_table *record = catalogue_record(tables, t);
    struct table_merge m = {.rules = {.table = t, .buckets = table_buckets(t)}};
    k->is_done = record == NULL || k->build.phase == BUILD_DROP;
    if (record && k->is_done) {
        *changed = true;
        return drop_entries(txn, tables, record, entries);
    }
    if (record) {
        m.runs = &tables->runs;
        err_t err = table_merge_begin(&m, s, txn, record);
        if (err == OK)
            err = scans ? index_scan_some(&k->scan, &m.w.view, catalogue_runs(tables, t), work_max,
                                          work, &k->is_done)
                        : purge_entries(k, &m, work_max, work);
        TRY(table_merge_end(&m, txn, err));
        *changed |= m.w.puts > 0;
        k->build.met_damage |= record->blocks.damages > record->blocks.healed;
    }
    if (k->build.phase != BUILD_PURGE || !k->is_done)
        return OK;
    *changed = true;
    if (record && chores_purged(record, t, k->build.renewal, now_s))
        TRY(level_table_put(txn, record));
    return index_refresh_put(txn, entries, k->wants_refresh);
}

/* The tasks share the work evenly, so that the indexes of one table read the same pages. */
err_t index_turn_step(struct index_turn *t, struct catalogue *tables, int64_t now_s,
                      uint64_t work_max)
{
    struct kv_txn *txn;
    uint64_t work = 0;
    size_t count = 0;
    bool changed = false;
    err_t err = OK;
    if (t->stepped_count)
        return OK;
    for (size_t i = 0; i < t->count; i++)
        if (t->tasks[i].build.phase == BUILD_SCAN && work_max > SCAN_WORK_MAX)
            work_max = SCAN_WORK_MAX;
    uint64_t share = work_max / t->count > WORK_MIN ? work_max / t->count : WORK_MIN;
    TRY(store_write_begin(t->store, &txn));
    for (; err == OK && count < t->count && work < work_max; work += TABLE_WORK)
        err = step_task(t->store, &t->tasks[count++], txn, tables, now_s, work + share, &work,
                        &changed);
    if (err == OK && changed)
        err = kv_write_commit(txn);
    else
        kv_write_abort(txn);
    t->stepped_count = err == OK ? count : 0;
    return err;
}

/* --- On the shard's thread -------------------------------------------------------------------- */

static struct index_build build_copy(const struct index_build *b)
{
    struct index_build copy = *b;
    copy.pk = copy.ck = (struct buf){0};
    buf_put_bytes(&copy.pk, buf_bytes(&b->pk));
    buf_put_bytes(&copy.ck, buf_bytes(&b->ck));
    return copy;
}

struct index_turn *index_turn_begin(struct store *s, enum index_work work, int64_t expired_s)
{
    const struct index_status *x;
    struct index_turn *t = xmalloc(sizeof *t + s->indexes->cap * sizeof *t->tasks);
    *t = (struct index_turn){.store = s, .schema = schema_ref(s->schema)};
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));) {
        if (work_of(s, x) != work)
            continue;
        struct task *k = &t->tasks[t->count++];
        *k = (struct task){.build = build_copy(&x->build),
                           .wants_refresh = x->wants_refresh,
                           .scan = {.calls = x->calls,
                                    .index = index_of_entries(index_status_table(s, x)),
                                    .build = &k->build,
                                    .expired_s = expired_s}};
        if (x->calls->scan_begin)
            x->calls->scan_begin(x, &k->scan);
    }
    return t;
}

static void end_task(struct store *s, const struct task *k)
{
    struct index_status *x = index_status_at(s, k->scan.index->slot);
    if (x == NULL || x->build.stamp != k->build.stamp) /* the build was abandoned meanwhile */
        return;
    const struct table *entries = index_status_table(s, x);
    if (!x->calls->scan_take(s, x, &k->scan))
        return;
    index_build_free(&x->build);
    x->build = build_copy(&k->build);
    x->build.sweep = k->scan.needs_sweep ? store_sweep_ask(s, entries->base, NULL) : 0;
    if (tree_leaf(x->build.token) > x->leaves)
        x->leaves = tree_leaf(x->build.token);
    if (k->is_damaged)
        store_rebuild_index(s, entries->slot);
    else if (k->is_done)
        index_build_advance(s, x);
}

void index_turn_end(struct index_turn *t)
{
    if (t == NULL)
        return;
    for (size_t i = 0; i < t->count; i++) {
        if (i < t->stepped_count)
            end_task(t->store, &t->tasks[i]);
        index_build_free(&t->tasks[i].build);
        buf_free(&t->tasks[i].scan.ops);
        if (t->tasks[i].scan.calls->scan_end)
            t->tasks[i].scan.calls->scan_end(&t->tasks[i].scan);
    }
    store_charge_memtable(t->store);
    schema_unref(t->schema);
    free(t);
}
