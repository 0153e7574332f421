/* Checks of the committed pages that LMDB is about to read for a writer. See kv_priv.h.
 *
 * To find a key, LMDB reads pages that the transaction has written, and those that lead to the key
 * in the committed tree. From the first or last entry of a leaf it may go on to the neighbouring
 * leaf. To rebalance after a delete it reads a sibling at each level. Many deletes may take it to
 * further pages, which are not foreseen here: kv_seal() checks every page that a commit has
 * replaced. */
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <unistd.h>

/* For how long a page that has passed its check is trusted. Under memory pressure a page may be
 * dropped and read from the disk again much sooner. */
enum { TRUSTED_S = 30, TRUSTED_LARGE_S = 1 };

void kv_forget_checks(struct kv_env *e)
{
    kv_pages_forget(&e->file);
}

void kv_tell_time(struct kv_env *e, int64_t now_s)
{
    uint64_t trusted_s =
        __atomic_load_n(&e->is_large, __ATOMIC_RELAXED) ? TRUSTED_LARGE_S : TRUSTED_S;
    if ((uint64_t)(now_s - e->forgotten_s) < trusted_s)
        return;
    e->forgotten_s = now_s;
    kv_forget_checks(e);
}

err_t kv_txn_tree(struct kv_txn *t, uint32_t slot, struct kv_cold *cold, struct kv_tree *out)
{
    const uint8_t *record;
    TRY(kv_of_tree(t->env, kv_tree_find_slot(&t->env->file, t->names, slot, cold, &record)));
    *out = kv_tree_of_record(record, KV_TREE_SLOT);
    return OK;
}

err_t kv_txn_path(struct kv_txn *t, uint32_t slot, struct kv_path **out)
{
    struct kv_tree tree;
    for (size_t i = 0; i < KV_PATHS && i < t->paths_made; i++)
        if (t->path_slots[i] == slot) {
            *out = &t->paths[i];
            return OK;
        }
    err_t err = kv_txn_tree(t, slot, NULL, &tree);
    if (err == ERR_NOT_FOUND)
        tree = (struct kv_tree){0};
    else
        TRY(err);
    size_t i = t->paths_made++ % KV_PATHS;
    t->path_slots[i] = slot;
    kv_path_begin(*out = &t->paths[i], &t->env->file, tree);
    return OK;
}

err_t kv_guard_begin(struct kv_env *e)
{
    struct kv_walk w = {.file = &e->file, .value = kv_walk_checks_free};
    TRY(kv_of_tree(e, kv_walk(&w, kv_sealed_names(e))));
    if (kv_walk(&w, kv_sealed_free(e)) == OK)
        return OK;
    TRY(kv_patch_free_tree(e));
    return ERR_BUSY;
}

/* Moves the path to the key, and checks the next leaf too where the key is at an end of its own. */
static err_t check_around(struct kv_txn *t, uint32_t slot, struct kv_path *p, struct bytes key)
{
    err_t err = kv_of_path(t, slot, p, kv_path_seek(p, key));
    for (int step = -1; step <= 1 && err != ERR_CORRUPT && p->stands; step += 2) {
        const struct kv_place *leaf = kv_path_leaf(p);
        if (p->tree.depth > 1 && leaf->at + (uint32_t)step >= leaf->count) {
            struct kv_path neighbour = *p;
            err = kv_of_path(t, slot, &neighbour, kv_path_step(&neighbour, step));
        }
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t kv_guard_read(struct kv_txn *t, uint32_t slot, struct bytes key)
{
    struct kv_path *p;
    TRY(kv_txn_path(t, slot, &p));
    if (p->stands) {
        const struct kv_place *leaf = kv_path_leaf(p);
        if (bytes_compare(kv_node_key(kv_page_node(leaf->page, 0)), key) < 0 &&
            bytes_compare(kv_node_key(kv_page_node(leaf->page, leaf->count - 1)), key) > 0)
            return OK;
    }
    return check_around(t, slot, p, key);
}

/* LMDB frees as many pages as the header of a value's first page says. So a damaged value gets a
 * correct header before it is replaced. If the page has never had a checksum, the damage may as
 * well be in the leaf, and the page may belong to something else. Returns an error of LMDB's. */
static int repair_header(struct kv_env *e, uint64_t number, struct bytes value)
{
    struct kv_file *f = &e->file;
    if (kv_value_is_current(f, number, value, KV_TREE_SLOT, NULL))
        return 0;
    if (kv_sums_get(&f->sums, number) == KV_SUM_UNKNOWN) {
        kv_condemn(e);
        return MDB_CORRUPTED;
    }
    struct {
        uint64_t number;
        uint16_t unused, flags;
        uint32_t pages;
    } header = {number, 0, KV_OVERFLOW, (uint32_t)kv_value_pages(f, value.n)};
    int fd, rc = mdb_env_get_fd(e->env, &fd);
    if (rc != 0 || memcmp(&header, value.p - KV_PAGE_HEAD, sizeof header) == 0)
        return rc;
    ssize_t n = pwrite(fd, &header, sizeof header, (off_t)(number * f->page_bytes));
    return n == sizeof header ? 0 : n < 0 ? errno : EIO;
}

static err_t guard_value(struct kv_env *e, const uint8_t *node)
{
    uint64_t overflow = kv_node_overflow(node);
    int rc = overflow ? repair_header(e, overflow, kv_node_value(&e->file, node)) : 0;
    return rc == 0 ? OK : kv_translate(e, rc);
}

err_t kv_guard_change(struct kv_txn *t, uint32_t slot, struct bytes key)
{
    struct kv_path *p;
    TRY(kv_txn_path(t, slot, &p));
    TRY(check_around(t, slot, p, key));
    const uint8_t *node = p->stands ? kv_path_node(p) : NULL;
    if (!node || !kv_node_overflow(node) || !bytes_equal(kv_node_key(node), key))
        return OK;
    return guard_value(t->env, node);
}

static err_t check_below(struct kv_txn *t, uint32_t slot, struct kv_path p, uint32_t level,
                         uint32_t node)
{
    return kv_of_path(t, slot, &p, kv_path_below(&p, level, node));
}

/* LMDB rebalances a page with its left sibling, or with the right one if it is the first child,
 * which earlier deletes may have made it. It also reads the first key below both pages. */
err_t kv_guard_delete(struct kv_txn *t, uint32_t slot, struct bytes key)
{
    struct kv_path *p;
    TRY(kv_guard_change(t, slot, key));
    TRY(kv_txn_path(t, slot, &p));
    if (!p->stands || kv_path_leaf(p)->page == t->guarded_leaf)
        return OK;
    for (uint32_t level = 0; level + 1 < p->tree.depth; level++) {
        const struct kv_place *parent = &p->places[level];
        for (uint32_t node = parent->at ? parent->at - 1 : 0;
             node <= parent->at + 1 && node < parent->count; node++)
            TRY(check_below(t, slot, *p, level, node));
    }
    t->guarded_leaf = kv_path_leaf(p)->page;
    return OK;
}

err_t kv_guard_slot(struct kv_txn *t, uint32_t slot)
{
    struct kv_path *p;
    TRY(kv_txn_path(t, slot, &p));
    err_t err = kv_path_edge(p, 1);
    for (; err == OK; err = kv_path_step(p, 1))
        TRY(guard_value(t->env, kv_path_node(p)));
    return err == ERR_NOT_FOUND ? OK : kv_of_path(t, slot, p, err);
}
