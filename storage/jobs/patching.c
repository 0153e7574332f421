/* See patching.h. A crash after a patch leaves its placeholders, which become a hole when they are
 * next read, like any damaged block. */
#include "storage/jobs/patching.h"

#include "storage/level/hash_tree.h"
#include "storage/level/level_patch.h"
#include "storage/runs/run_losses.h"
#include "storage/store_priv.h"

struct patching {
    const struct store *store;
    const struct schema *schema;
    struct catalogue *tables;
    /* NULL, or the table that was patched last, and the keys around its adjacent losses. */
    struct level_table *patched;
    struct buf from, to;
};

static struct level_table *owner_of(const struct catalogue *tables, uint32_t kv_slot)
{
    for (uint32_t i = 0; i < tables->cap; i++)
        if (tables->by_slot[i] && tables->by_slot[i]->kv_slot == kv_slot)
            return tables->by_slot[i];
    for (uint32_t i = 0; i < tables->kept_count; i++)
        if (tables->kept[i].kv_slot == kv_slot)
            return &tables->kept[i];
    return NULL;
}

/* Ends the transaction. If err is OK, it commits a changed record, which then replaces *t. */
static err_t commit_record(const struct patching *p, struct kv_txn *txn, err_t err,
                           struct level_table *t, const struct level_table *changed)
{
    if (err == OK)
        err = store_format_raise(p->store, txn, LEVEL_FORMAT_WRITTEN);
    TRY(kv_write_end(txn, err == OK ? level_table_put(txn, changed) : err));
    *t = *changed;
    return OK;
}

/* Returns a table whose hash tree reaches into the loss, or NULL. *shortened is its record with a
 * tree that does not. */
static struct level_table *find_lost_tree(const struct catalogue *tables,
                                          const struct kv_loss *loss, struct level_table *shortened)
{
    for (uint32_t i = 0; loss->slot == LEVEL_TREE_SLOT && i < tables->cap; i++) {
        struct level_table *t = tables->by_slot[i];
        if (t == NULL)
            continue;
        *shortened = *t;
        shortened->tree_leaves = hash_tree_first_between(t->slot, loss->from, loss->to);
        if (shortened->tree_leaves < t->tree_leaves)
            return t;
    }
    return NULL;
}

/* A leaf without a record of corrections has none, so no run stays summed when some are lost.
 * Returns ERR_NOT_FOUND if none is. Otherwise it ends the transaction. */
static err_t clear_summed(const struct patching *p, struct kv_txn *txn)
{
    struct run_lists runs = run_lists_copy(&p->tables->runs);
    size_t i = 0;
    while (i < runs.count && !run_list_clear_summed(&runs.items[i]))
        i++;
    err_t err = i < runs.count ? kv_write_end(txn, run_lists_store(&runs, txn, &runs.items[i]))
                               : ERR_NOT_FOUND;
    if (err == OK)
        (void)run_list_clear_summed(&p->tables->runs.items[i]);
    run_lists_free(&runs);
    return err;
}

static err_t patch(struct patching *p, struct kv_txn *txn, const struct kv_loss *loss)
{
    if (loss->slot == LEVEL_TREE_SLOT)
        return level_patch_trees(txn, loss);
    struct level_table *owner = owner_of(p->tables, loss->slot);
    if (owner != p->patched || !bytes_equal(loss->to, buf_bytes(&p->from))) {
        p->to.n = 0;
        buf_put_bytes(&p->to, loss->to);
    }
    p->patched = owner;
    p->from.n = 0;
    buf_put_bytes(&p->from, loss->from.n ? loss->from : bytes_of("", 1));
    return p->patched ? level_patch_table(txn, loss, p->patched) : ERR_CORRUPT;
}

/* Changes one record or writes one patch. ERR_NOT_FOUND: nothing is left to do. */
static err_t step(struct patching *p)
{
    struct kv_txn *txn;
    struct kv_loss loss;
    struct level_table *t, shortened;
    TRY(kv_write_begin(p->store->env, &txn));
    err_t err = kv_loss_find(txn, &loss);
    if (err == OK && (t = find_lost_tree(p->tables, &loss, &shortened)))
        return commit_record(p, txn, OK, t, &shortened);
    err_t cleared =
        err == OK && loss.slot == LEVEL_TREE_SLOT ? clear_summed(p, txn) : ERR_NOT_FOUND;
    if (cleared != ERR_NOT_FOUND)
        return cleared;
    if (err == OK)
        err = patch(p, txn, &loss);
    kv_write_abort(txn);
    return err;
}

/* A writer's search makes a hole of each placeholder that it passes. */
static err_t make_holes(const struct patching *p)
{
    const struct table *table = record_table(p->schema, p->patched);
    if (table == NULL || table->base || catalogue_record(p->tables, table) != p->patched)
        return OK;
    struct kv_txn *txn;
    struct bytes key;
    struct level_writer w = {0};
    struct level_table changed = *p->patched;
    struct level_setup setup = store_setup(p->store, table);
    TRY(kv_write_begin(p->store->env, &txn));
    err_t err = level_writer_begin(&w, txn, &changed, &setup);
    if (err == OK) {
        entry_map_count_lost_extents(&w.view.map, buf_bytes(&p->from), buf_bytes(&p->to));
        err = entry_map_seek(&w.view.map, MAP_ROWS, buf_bytes(&p->from), &key);
    }
    struct run_lists runs = run_lists_copy(&p->tables->runs);
    err = runs_end_writer(p->store, table, &runs, &w, err == ERR_NOT_FOUND ? OK : err, NULL);
    err = commit_record(p, txn, err, p->patched, &changed);
    run_lists_free(err == OK ? &p->tables->runs : &runs);
    if (err == OK)
        p->tables->runs = runs;
    return err;
}

static err_t patch_all(struct patching *p)
{
    err_t err;
    do {
        while ((err = step(p)) == OK)
            ;
        if (err == ERR_CORRUPT)
            kv_condemn(p->store->env);
        if (err == ERR_NOT_FOUND)
            err = make_holes(p); /* it may meet another damaged page */
    } while (err == ERR_CORRUPT && store_has_damaged_page(p->store));
    return err;
}

err_t patch_damaged_pages(const struct store *s, const struct schema *schema,
                          struct catalogue *tables)
{
    if (!store_has_damaged_page(s))
        return OK;
    struct patching p = {.store = s, .schema = schema, .tables = tables};
    reserve_lend(s->options.reserve, RESERVE_FOR_DROP); /* a DROP may be waiting for this */
    err_t err = patch_all(&p);
    reserve_take_back(s->options.reserve);
    buf_free(&p.from);
    buf_free(&p.to);
    return err;
}
