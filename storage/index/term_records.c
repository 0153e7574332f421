/* What a flush records about indexes of terms: the stamp, how far each index is built, and whether
 * it needs a refresh. The entries themselves are flushed like rows. */
#include "storage/index/index_priv.h"
#include "storage/jobs/table_merge.h"

#include <stdio.h>

/* The stamp, and whether the rows in runs have their entries. */
#define STATE_KEY "indexes"
enum { STATE_BYTES = 9 };

struct terms_flush {
    const struct store *store;
    const struct memtable *memtable;
    int64_t stamp;
    size_t count;
    struct flushed_index {
        const struct table *entries;
        /* Of struct index_status. */
        uint32_t leaves, frozen_leaves;
        bool needs_refresh;
    } indexes[];
};

err_t store_indexes_load(struct store *s)
{
    struct index_state *state = s->indexes;
    struct bytes value;
    err_t err = store_state_get(s, bytes_str(STATE_KEY), &state->scratch, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (value.n != STATE_BYTES)
        return ERR_CORRUPT;
    state->stamp = (int64_t)load_be64(value.p);
    state->runs_had_entries = value.p[8];
    return OK;
}

uint32_t index_stored_leaves(const struct catalogue *tables, const struct table *entries)
{
    const struct level_table *record = catalogue_record(tables, entries);
    return record ? record->tree_leaves : catalogue_record(tables, entries->base) ? 0 : TREE_LEAVES;
}

/* --- Refreshes that a restart must not forget ------------------------------------------------- */

enum { REFRESH_KEY_BYTES = 32 };

static struct bytes refresh_key(const struct table *entries, char space[REFRESH_KEY_BYTES])
{
    snprintf(space, REFRESH_KEY_BYTES, STATE_KEY "/refresh/%u", entries->slot);
    return bytes_str(space);
}

/* The value is the index's id, because a later index may get the same slot. */
err_t index_refresh_put(struct kv_txn *txn, const struct table *entries, bool is_needed)
{
    char space[REFRESH_KEY_BYTES];
    return store_state_put_in(txn, refresh_key(entries, space),
                              bytes_of(entries->id.b, is_needed ? sizeof entries->id.b : 0));
}

bool index_refresh_is_stored(struct store *s, const struct table *entries)
{
    char space[REFRESH_KEY_BYTES];
    struct bytes value;
    arena_reset(&s->indexes->scratch);
    err_t err = store_state_get(s, refresh_key(entries, space), &s->indexes->scratch, &value);
    return err == OK ? bytes_equal(value, bytes_of(entries->id.b, sizeof entries->id.b))
                     : err != ERR_NOT_FOUND;
}

/* --- Flushes ---------------------------------------------------------------------------------- */

void *terms_flush_new(struct store *s, const struct memtable *m)
{
    struct index_status *x;
    struct terms_flush *f = xmalloc(sizeof *f + s->indexes->cap * sizeof *f->indexes);
    *f = (struct terms_flush){.store = s, .memtable = m, .stamp = s->indexes->stamp};
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));)
        if (x->calls == &term_calls)
            f->indexes[f->count++] = (struct flushed_index){
                index_status_table(s, x), x->leaves, x->frozen_leaves,
                x->wants_refresh || (x->build.phase != BUILD_NONE && x->build.is_refresh)};
    return f;
}

static err_t put_leaves(const struct terms_flush *f, struct kv_txn *txn, struct catalogue *tables,
                        const struct table *entries, uint32_t leaves)
{
    struct level_table *record = catalogue_record(tables, entries);
    struct table_merge m = {.rules.table = entries};
    if (record && record->tree_leaves == leaves)
        return OK;
    TRY(table_merge_record(tables, entries, &record));
    record->tree_leaves = leaves;
    return table_merge_end(&m, txn, table_merge_begin(&m, f->store, txn, record));
}

/* The flush may write rows that lack entries, so no record may claim more than the store does. An
 * index gets its record before its table does: see index_stored_leaves(). */
err_t terms_flush_begin(const void *flush, struct kv_txn *txn, struct catalogue *tables)
{
    const struct terms_flush *f = flush;
    uint8_t value[STATE_BYTES] = {[8] = true};
    if (f->count == 0)
        return OK;
    for (const struct flushed_index *x = f->indexes; x < f->indexes + f->count; x++) {
        const struct table *t = x->entries;
        uint32_t stored = index_stored_leaves(tables, t);
        if (catalogue_record(tables, t) || catalogue_record(tables, t->base) ||
            store_memtable_holds(f->memtable, t) || store_memtable_holds(f->memtable, t->base))
            TRY(put_leaves(f, txn, tables, t, x->leaves < stored ? x->leaves : stored));
        if (x->needs_refresh)
            TRY(index_refresh_put(txn, t, true));
    }
    store_be64(value, (uint64_t)f->stamp);
    return store_state_put_in(txn, bytes_str(STATE_KEY), bytes_of(value, sizeof value));
}

err_t terms_flush_end(const void *flush, struct kv_txn *txn, struct catalogue *tables)
{
    const struct terms_flush *f = flush;
    for (const struct flushed_index *x = f->indexes; x < f->indexes + f->count; x++)
        if (index_stored_leaves(tables, x->entries) < x->frozen_leaves)
            TRY(put_leaves(f, txn, tables, x->entries, x->frozen_leaves));
    return OK;
}
