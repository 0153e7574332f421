/* Checks of the committed pages that LMDB is about to read for a writer. See kv_priv.h.
 *
 * To find a key, LMDB reads pages that the transaction has written, and those that lead to the key
 * in the committed tree. From the first or last entry of a leaf it may go on to the neighbouring
 * leaf. To rebalance after a delete it may read further neighbours, which are not foreseen here:
 * kv_seal() checks every page that a commit has replaced. */
#include "storage/level/kv_priv.h"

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

err_t kv_guard_begin(struct kv_txn *t)
{
    struct kv_walk w = {.file = &t->env->file, .value = kv_walk_checks_free};
    TRY(kv_of_tree(t->env, kv_walk(&w, t->names)));
    return kv_of_tree(t->env, kv_walk(&w, kv_sealed_free(t->env)));
}

/* Moves the path to the key, and checks the next leaf too where the key is at an end of its own. */
static err_t check_around(struct kv_path *p, struct bytes key)
{
    err_t err = kv_path_seek(p, key);
    for (int step = -1; step <= 1 && err != ERR_CORRUPT && p->stands; step += 2) {
        const struct kv_place *leaf = kv_path_leaf(p);
        if (p->tree.depth > 1 && leaf->at + (uint32_t)step >= leaf->count) {
            struct kv_path neighbour = *p;
            err = kv_path_step(&neighbour, step);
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
    return kv_of_tree(t->env, check_around(p, key));
}

/* LMDB frees as many pages as the header of a value's first page says. So a damaged value gets a
 * correct header before it is replaced. If the page has never had a checksum, the damage may as
 * well be in the leaf, and the page may belong to something else. Returns an error of LMDB's. */
static int repair_header(struct kv_env *e, uint64_t number, struct bytes value)
{
    struct kv_file *f = &e->file;
    if (kv_value_is_current(f, number, value, KV_TREE_SLOT))
        return 0;
    if (kv_sums_get(&f->sums, number) == KV_SUM_UNKNOWN)
        return MDB_CORRUPTED;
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

err_t kv_guard_change(struct kv_txn *t, uint32_t slot, struct bytes key)
{
    struct kv_path *p;
    TRY(kv_txn_path(t, slot, &p));
    TRY(kv_of_tree(t->env, check_around(p, key)));
    const uint8_t *node = p->stands ? kv_path_node(p) : NULL;
    if (!node || !kv_node_overflow(node) || !bytes_equal(kv_node_key(node), key))
        return OK;
    int rc = repair_header(t->env, kv_node_overflow(node), kv_node_value(p->file, node));
    return rc == 0 ? OK : kv_translate(t->env, rc);
}

struct slot_walk {
    struct kv_walk walk;
    struct kv_env *env;
    int rc;
};

static bool repair_in_walk(struct kv_walk *w, uint64_t number, struct bytes value,
                           enum kv_tree_kind kind)
{
    struct slot_walk *s = (struct slot_walk *)w;
    (void)kind;
    s->rc = repair_header(s->env, number, value);
    return s->rc == 0;
}

err_t kv_guard_slot(struct kv_txn *t, uint32_t slot)
{
    struct slot_walk s = {{.file = &t->env->file, .value = repair_in_walk}, t->env, 0};
    struct kv_tree tree;
    err_t err = kv_txn_tree(t, slot, NULL, &tree);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    err = kv_walk(&s.walk, tree);
    return s.rc ? kv_translate(t->env, s.rc) : kv_of_tree(t->env, err);
}
