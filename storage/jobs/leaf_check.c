/* See leaf_check.h. */
#include "storage/jobs/leaf_check.h"

#include "storage/level/entry_times.h"

void leaf_check_free(struct leaf_check *c)
{
    buf_free(&c->pk);
    buf_free(&c->ck);
    bucket_sums_free(&c->sums);
    bucket_sums_free(&c->stored);
}

void leaf_check_restart(struct leaf_check *c)
{
    if (c->in_leaf) {
        c->result.entries -= c->leaf_entries;
        c->result.damaged -= c->leaf_damaged;
    }
    c->in_leaf = false;
}

static void remember(struct leaf_check *c, const struct scan_entry *e)
{
    c->token = e->token;
    c->kind = e->kind;
    c->nameless = e->state == SCAN_NAMELESS;
    c->pk.n = c->ck.n = 0;
    if (c->nameless)
        return;
    buf_put_bytes(&c->pk, e->pk);
    buf_put_bytes(&c->ck, e->ck);
}

/* A piece whose head has wrong times is packed again. */
static err_t check_times(struct leaf_check *c, struct level_writer *w)
{
    bool is_wrong;
    TRY(entry_check_times(&w->view.map, MAP_ROWS, &is_wrong));
    c->result.heads_wrong += is_wrong;
    c->puts += is_wrong;
    return OK;
}

/* Sums entries of the leaf in hand; *done: all of them. */
static err_t sum_some(struct leaf_check *c, struct level_writer *w, const struct table *table,
                      uint64_t work_max, uint64_t *work, bool *done)
{
    struct entry_scan scan = {0};
    struct scan_entry e;
    struct atom_partition partition = {0};
    struct token last = tree_leaf_last(c->leaf);
    err_t err;
    if (!c->in_leaf) {
        bucket_sums_clear(&c->sums);
        c->sums.rule = table_buckets(table);
        c->leaf_entries = c->leaf_damaged = 0;
        c->in_leaf = true;
        entry_scan_begin(&scan, &w->view, tree_leaf_after(c->leaf), last);
    } else if (c->nameless) {
        entry_scan_begin(&scan, &w->view, c->token, last);
    } else {
        entry_scan_resume(&scan, &w->view, c->token, buf_bytes(&c->pk), c->kind, buf_bytes(&c->ck),
                          last);
    }
    while ((err = entry_scan_next(&scan, &e)) == OK) {
        if (e.new_partition)
            partition = atom_partition_of(&table->id, e.pk);
        bool good =
            e.state == SCAN_GOOD && scan_entry_sum(&e, &partition, NULL, NULL, &c->sums) == OK;
        if (good && (err = check_times(c, w)) != OK)
            break;
        c->leaf_entries++;
        c->leaf_damaged += !good;
        c->result.entries++;
        c->result.damaged += !good;
        c->result.bytes += e.ck.n + e.payload.n;
        if (++*work >= work_max) {
            remember(c, &e);
            break;
        }
    }
    entry_scan_end(&scan);
    *done = err == ERR_NOT_FOUND;
    return *done ? OK : err;
}

/* The leaf's record becomes what was computed. Leaves behind those that the tree has are only added
 * one by one. */
static err_t settle(struct leaf_check *c, struct level_writer *w)
{
    struct level_table *t = w->table;
    bool trusted, good = c->leaf_damaged == 0;
    c->in_leaf = false;
    c->result.leaves += c->leaf_entries > 0;
    if (c->leaf > t->tree_leaves)
        return OK;
    TRY(hash_tree_get(w->view.map.txn, t->slot, c->leaf, &c->stored, &trusted));
    bucket_sums_trim(&c->sums);
    bool same = trusted == good && bucket_sums_equal(&c->stored, &c->sums);
    if (c->leaf == t->tree_leaves) {
        t->tree_leaves++;
        c->puts++;
    } else if (!same) {
        c->result.leaves_wrong++;
    }
    if (same)
        return OK;
    c->puts++;
    return hash_tree_put(w->view.map.txn, t->slot, c->leaf, &c->sums, good);
}

/* Passes over leaves without entries and records. */
static err_t skip_empty(struct leaf_check *c, struct level_writer *w, struct kv_cursor *records)
{
    struct bytes key;
    uint8_t at[8];
    bool trusted;
    uint32_t next = c->to, found;
    struct token after = tree_leaf_after(c->leaf);
    token_store((struct token){after.value + 1}, at);
    err_t err = entry_map_seek(&w->view.map, MAP_ROWS, bytes_of(at, sizeof at), &key);
    if (err == OK && key.n >= 8 && tree_leaf(token_load(key.p)) < next)
        next = tree_leaf(token_load(key.p));
    if (err == OK && key.n < 8)
        next = c->leaf; /* no key of ours: it is met as nameless */
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    err = hash_tree_seek(records, w->table->slot, c->leaf, &found, &c->stored, &trusted);
    if (err == OK && found < next)
        next = found;
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    if (w->table->tree_leaves >= c->leaf && w->table->tree_leaves < next) {
        w->table->tree_leaves = next;
        c->puts++;
    }
    c->leaf = next;
    return OK;
}

err_t leaf_check_some(struct leaf_check *c, struct level_writer *w, const struct table *table,
                      uint64_t work_max)
{
    uint64_t work = 0;
    struct kv_cursor *records;
    TRY(hash_tree_follow(w->view.map.txn, w->table, table_buckets(table), &c->puts));
    TRY(kv_cursor_new(w->view.map.txn, LEVEL_TREE_SLOT, &records));
    err_t err = OK;
    while (err == OK && c->leaf < c->to && work < work_max) {
        bool done = true;
        if (!c->in_leaf)
            err = skip_empty(c, w, records);
        if (err != OK || c->leaf >= c->to)
            break;
        err = sum_some(c, w, table, work_max, &work, &done);
        if (err == OK && done)
            err = settle(c, w);
        if (err == OK && done)
            c->leaf++;
        work++;
    }
    kv_cursor_free(records);
    return err;
}
