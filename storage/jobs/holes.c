/* Which tables of a store have holes, and how these are closed: see "Blocks" in store.h.
 * store_upkeep_look() notices them. */
#include "storage/runs/run_losses.h"
#include "storage/store_priv.h"

bool store_has_holes(const struct store *s, const struct table *table)
{
    if (table == NULL)
        return s->holes_mark != 0;
    const struct level_table *t = s->holes_mark ? catalogue_record(&s->tables, table) : NULL;
    return t && t->blocks.damages > t->blocks.healed && table->base == NULL;
}

bool store_holes_are_new(struct store *s, struct now now)
{
    bool are_new = s->holes_changed && s->holes_mark;
    if (are_new) {
        s->holes_seen = now.mono;
        runs_note_suspects(s);
    }
    s->holes_changed = false;
    return are_new;
}

void store_note_repair(struct store *s, const struct uuid *table_id, struct token after,
                       struct token to, struct mono_us began)
{
    if (s->holes_mark == 0)
        return;
    s->refills = s->refills ? s->refills : horizons_new();
    horizons_repaired(s->refills, table_id, after, to, began.us);
}

bool store_is_refilled(const struct store *s, const struct table *t, struct token after,
                       struct token to)
{
    return !s->holes_changed && s->refills &&
           horizon_frozen_s(s->refills, &t->id, after, to) > s->holes_seen.us;
}

struct store_holes store_holes(const struct store *s, const struct table *table)
{
    const struct map_state *b = &catalogue_record(&s->tables, table)->blocks;
    return (struct store_holes){b->lost, level_token(b->holes_from), level_token(b->holes_to)};
}

err_t store_close_holes(struct store *s, const struct table *table)
{
    struct kv_txn *txn;
    if (store_is_busy(s) || run_list_is_hiding(catalogue_runs(&s->tables, table)))
        return ERR_BUSY;
    if (!store_has_holes(s, table))
        return OK;
    struct level_table t = *catalogue_record(&s->tables, table);
    bool changed = s->holes_changed;
    t.blocks.healed = t.blocks.damages;
    t.blocks.lost = 0;
    store_reader_reset(s);
    TRY(store_write_begin(s, &txn));
    struct run_lists runs = run_lists_copy(&s->tables.runs);
    struct run_list *l = run_lists_find(&runs, t.kv_slot);
    err_t err = level_table_put(txn, &t);
    if (err == OK && l) {
        run_list_close_holes(l);
        err = run_lists_store(&runs, txn, l);
    }
    run_lists_free(&runs);
    for (size_t i = 0; err == OK && i < table->lists_count; i++)
        err = index_refresh_put(txn, table->indexes[i].entries, true);
    if (err != OK) {
        kv_write_abort(txn);
        return err;
    }
    TRY(kv_write_commit(txn));
    table_counters_of(&s->counters, table->slot)->failed_refill = 0;
    err = store_tables_load(s);
    s->holes_changed = changed; /* those of other tables are as old as they were */
    /* Where a row's newest version is lost for good, an older one shows, whose entry may be
     * dead. */
    store_refresh_indexes(s, table, RENEW_NOTHING);
    return err;
}
