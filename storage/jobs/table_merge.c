/* See table_merge.h. */
#include "storage/jobs/table_merge.h"

#include "storage/index/entries.h"
#include "storage/jobs/flush_priv.h"
#include "storage/runs/run_losses.h"

err_t table_merge_record(struct catalogue *tables, const struct table *t, struct level_table **out)
{
    if (catalogue_find(tables, t->slot) == NULL) {
        struct level_table fresh = {.slot = t->slot,
                                    .id = t->id,
                                    .incarnation = t->incarnation,
                                    .tree_buckets = table_buckets(t),
                                    .tree_leaves = TREE_LEAVES};
        if (!catalogue_find_room(tables, &fresh.kv_slot))
            return ERR_FULL;
        catalogue_set(tables, &fresh);
    }
    *out = catalogue_find(tables, t->slot);
    return OK;
}

err_t table_merge_kept_record(struct catalogue *tables, const struct table *t,
                              struct level_table **out)
{
    if (catalogue_find_kept(tables, t) == NULL) {
        struct level_table fresh = {.slot = t->slot,
                                    .id = t->id,
                                    .incarnation = t->incarnation,
                                    .tree_buckets = table_buckets(t)};
        if (!catalogue_find_room(tables, &fresh.kv_slot))
            return ERR_FULL;
        catalogue_keep(tables, &fresh);
    }
    *out = catalogue_find_kept(tables, t);
    return OK;
}

err_t table_merge_begin(struct table_merge *m, const struct store *s, struct kv_txn *txn,
                        struct level_table *stored)
{
    const struct table *table = m->rules.table;
    struct level_setup setup = store_setup(s, table);
    m->store = s;
    m->w = (struct level_writer){0};
    m->tree = (struct hash_tree_writer){0};
    TRY(kv_slot_create(txn, stored->kv_slot));
    if (table->base == NULL) { /* an index has no hash tree */
        TRY(store_format_raise(s, txn, LEVEL_FORMAT_CORRECTIONS));
        TRY(hash_tree_begin(&m->tree, txn, stored, m->rules.buckets));
        m->w.tree = &m->tree;
    }
    return level_writer_begin(&m->w, txn, stored, &setup);
}

err_t table_merge_end(struct table_merge *m, struct kv_txn *txn, err_t err)
{
    err = hash_tree_end(&m->tree, err);
    err = runs_end_writer(m->store, m->rules.table, m->runs, &m->w, err, &m->has_hidden);
    return err == OK ? (m->is_kept ? level_kept_put : level_table_put)(txn, m->w.table) : err;
}

void memtable_walk_begin(struct memtable_walk *w, const struct memtable *m, uint32_t slot)
{
    memtable_seek(m, slot, TOKEN_MIN, &w->cursor);
    w->in_partition = false;
}

/* The partitions whose pages the system is reading already. */
struct ahead {
    struct kv_ahead pages;
    struct memtable_cursor cursor;
    const struct level_view *view;
    size_t count;
};

/* Of a table larger than memory nearly each partition's page must be read first: a disk reads many
 * at once in little more time than one. */
enum { AHEAD_MAX = 256 };

static void ask_ahead(struct ahead *a)
{
    struct memtable_partition p;
    if (a->pages.file == NULL || a->count > AHEAD_MAX / 2)
        return;
    while (a->count < AHEAD_MAX && memtable_next(&a->cursor, &p)) {
        level_ask(a->view, &a->pages, p.token, p.pk);
        a->count++;
    }
}

err_t merge_partitions(struct level_writer *w, struct merge_rules *rules,
                       struct memtable_walk *walk, const struct merge_watch *watch,
                       uint64_t work_max, uint64_t *work, bool *done)
{
    err_t err = OK;
    struct memtable_partition *p = &walk->partition;
    struct ahead ahead = {.cursor = walk->cursor, .view = &w->view};
    if (watch->asks_ahead)
        kv_ahead_begin(w->view.map.txn, w->table->kv_slot, &ahead.pages);
    rules->measures = rules->table->base == NULL && watch->large && large_is_watched(watch->large);
    *done = false;
    while (err == OK && merge_has_room(w, *work, work_max)) {
        ask_ahead(&ahead);
        if (!walk->in_partition) {
            if ((*done = !memtable_next(&walk->cursor, p)))
                break;
            walk->in_partition = true;
            walk->position.phase = MERGE_BEGIN;
            ahead.count -= ahead.count > 0;
            if (watch->begins)
                watch->begins(watch->ctx, p);
        }
        bool is_merged;
        if (watch->horizons)
            rules->horizon_s = horizon_for_purge(watch->horizons, rules->table, p->token,
                                                 rules->merged_s, rules->now_s);
        err = rules->table->base
                  ? entries_merge(w, watch, p, &walk->position, work_max, work, &is_merged)
                  : merge_partition(w, rules, p, &walk->position, work_max, work, watch->corrupt,
                                    &is_merged);
        walk->in_partition = err != OK || !is_merged;
        if (!walk->in_partition && rules->measures)
            large_note(watch->large, rules->table, p->pk, &walk->position.extent);
    }
    if (watch->asks_ahead)
        kv_ahead_end(w->view.map.txn);
    return err;
}
