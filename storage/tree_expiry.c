/* Finds out from a table's hash tree whether all its data expires, and which row does not:
 * store_tree_expiry() and store_find_undying() of repair_view.h. */
#include "storage/repair_view_priv.h"

#include "storage/level/hash_tree.h"
#include "storage/store_priv.h"

/* Entries of one call. */
enum { SCANNED_MAX = 1024 };

static enum tree_expiry expiry_of_leaves(const struct tree_view *v, const struct table *t,
                                         uint32_t first, uint32_t end, int64_t *expiry_s,
                                         uint32_t *leaf)
{
    struct bucket_sums sums = {.rule = table_buckets(t)};
    enum tree_expiry found = TREE_EXPIRES;
    bool trusted;
    err_t err = hash_tree_seek(v->records, t->slot, first, leaf, &sums, &trusted);
    while (err == OK && *leaf < end) {
        int64_t last_s = sums.count ? sums.items[sums.count - 1].end_s : 0;
        if (!trusted)
            found = TREE_UNKNOWN;
        else if (!tree_sum_is_zero(sums.undying) || last_s > INT64_MAX / 1000000)
            found = TREE_UNDYING;
        else if (last_s + sums.rule.credit_s > *expiry_s)
            *expiry_s = last_s + sums.rule.credit_s;
        if (found != TREE_EXPIRES)
            break;
        err = hash_tree_seek(v->records, t->slot, HASH_TREE_NEXT, leaf, &sums, &trusted);
    }
    bucket_sums_free(&sums);
    return err == OK || err == ERR_NOT_FOUND ? found : TREE_UNKNOWN;
}

enum tree_expiry store_tree_expiry(struct store *s, const struct table *t, uint32_t first,
                                   uint32_t end, int64_t *expiry_s, uint32_t *leaf)
{
    struct tree_view v;
    bool has;
    err_t err = tree_view_begin(s, t, &v, &has);
    enum tree_expiry found = err != OK || (has && v.leaves < end) ? TREE_UNKNOWN
                             : has ? expiry_of_leaves(&v, t, first, end, expiry_s, leaf)
                                   : TREE_EXPIRES;
    tree_view_end(s, &v, TOKEN_MIN, TOKEN_MAX, err);
    return found;
}

static bool is_undying(const struct table *t, const struct scan_entry *e)
{
    struct bucket_sums sums = {.rule = table_buckets(t)};
    struct atom_partition partition = atom_partition_of(&t->id, e->pk);
    bool is = e->state == SCAN_GOOD && scan_entry_sum(e, &partition, NULL, NULL, &sums) == OK &&
              sums.any_undying;
    bucket_sums_free(&sums);
    return is;
}

/* The position stays before the row that is found. */
static err_t search_leaf(struct undying_search *x, struct tree_view *v, uint32_t leaf, bool *is_new)
{
    struct merged_scan scan = {0};
    struct scan_entry e;
    size_t count = 0;
    err_t err;
    v->merged.runs_count = 0; /* the tree is of the level alone */
    scan_from(&scan, v, &x->behind, tree_leaf_after(leaf), tree_leaf_last(leaf), ALL_ENTRIES);
    while ((err = merged_scan_next(&scan, &e)) == OK && !is_undying(v->merged.table, &e)) {
        position_set(&x->behind, &e);
        if (++count == SCANNED_MAX) {
            err = ERR_BUSY;
            break;
        }
    }
    if (err == OK) {
        *is_new = !bytes_equal(e.pk, buf_bytes(&x->found.pk)) ||
                  !bytes_equal(e.ck, buf_bytes(&x->found.ck));
        position_set(&x->found, &e);
    }
    merged_scan_end(&scan);
    return err;
}

err_t store_find_undying(struct store *s, const struct table *t, uint32_t leaf,
                         struct tree_entry *out, bool *is_new)
{
    struct undying_search *x = &s->undying;
    struct tree_view v;
    bool has;
    err_t err = tree_view_begin(s, t, &v, &has);
    if (err == OK && !has)
        err = ERR_NOT_FOUND;
    if (err == OK) {
        x->behind.begun &= uuid_equal(&x->table_id, &t->id) && tree_leaf(x->behind.token) == leaf;
        x->table_id = t->id;
        err = search_leaf(x, &v, leaf, is_new);
    }
    tree_view_end(s, &v, TOKEN_MIN, TOKEN_MAX, err == ERR_CORRUPT ? ERR_NOT_FOUND : err);
    x->behind.begun &= err == OK || err == ERR_BUSY;
    *out = (struct tree_entry){.token = x->found.token,
                               .pk = buf_bytes(&x->found.pk),
                               .kind = x->found.kind,
                               .ck = buf_bytes(&x->found.ck)};
    return err;
}
