/* See kv_patch.h, and kv_page.h for the layout of pages. */
#include "storage/kv/kv_patch.h"

#include "storage/kv/kv_meta.h"
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <unistd.h>

/* --- Finding the damage ----------------------------------------------------------------------- */

/* Returns the key that parts a path's damaged page from the pages before it (0) or after it (1).
 * It is empty if there are none. */
static struct bytes parting_key(const struct kv_path *p, uint32_t side)
{
    for (uint32_t level = p->damaged_depth - 1u; level-- > 0;) {
        const struct kv_place *place = &p->places[level];
        if (place->at + side > 0 && place->at + side < place->count)
            return kv_node_key(kv_page_node(place->page, place->at + side));
    }
    return bytes_str("");
}

/* True if a search for the key comes to a damaged page. */
static bool seek_damage(struct kv_path *p, struct bytes key)
{
    p->stands = false;
    return kv_path_seek(p, key) == ERR_CORRUPT && p->damaged_depth;
}

void kv_note_damaged_path(struct kv_txn *t, uint32_t slot, const struct kv_path *p)
{
    struct kv_env *e = t->env;
    struct kv_path again;
    enum kv_damage_state none = KV_DAMAGE_NONE;
    __atomic_store_n(&e->error, MDB_CORRUPTED, __ATOMIC_RELAXED);
    t->has_met_damage = true;
    kv_path_begin(&again, p->file, p->tree);
    if (e->immutable_bytes || e->is_draft) {
        kv_set_damaged(e);
    } else if (!p->damaged_depth || !seek_damage(&again, parting_key(p, 0))) {
        kv_condemn(e); /* keys are out of order, in pages that had no checksums */
    } else if (__atomic_compare_exchange_n(&e->damage.state, &none, KV_DAMAGE_CLAIMED, false,
                                           __ATOMIC_ACQUIRE, __ATOMIC_RELAXED)) {
        struct bytes key = parting_key(p, 0);
        e->damage.slot = slot;
        e->damage.key_n = key.n;
        memcpy(e->damage.key, key.p, key.n);
        __atomic_store_n(&e->damage.state, KV_DAMAGE_KNOWN, __ATOMIC_RELEASE);
    }
}

bool kv_wants_patch(const struct kv_env *e)
{
    return __atomic_load_n(&e->damage.state, __ATOMIC_ACQUIRE) == KV_DAMAGE_KNOWN &&
           !kv_is_damaged(e);
}

/* Returns the number of levels from the damaged page down to the leaves, both included. */
static uint32_t lost_levels(const struct kv_path *p)
{
    return p->tree.depth - p->damaged_depth + 1u;
}

err_t kv_loss_find(struct kv_txn *t, struct kv_loss *out)
{
    struct kv_env *e = t->env;
    struct kv_path *p;
    if (!kv_wants_patch(e))
        return ERR_NOT_FOUND;
    kv_forget_checks(e); /* the pages above are about to be copied */
    *out = (struct kv_loss){.slot = e->damage.slot};
    TRY(kv_txn_path(t, out->slot, &p));
    if (!seek_damage(p, bytes_of(e->damage.key, e->damage.key_n))) {
        __atomic_store_n(&e->damage.state, KV_DAMAGE_NONE, __ATOMIC_RELEASE);
        return ERR_NOT_FOUND;
    }
    do {
        out->from = parting_key(p, 0);
        out->to = parting_key(p, 1);
        out->entries_min = (size_t)1 << (lost_levels(p) - 1);
        if (out->to.n == 0)
            return OK;
    } while (bytes_compare(out->from, out->to) < 0 && seek_damage(p, out->to));
    if (!p->stands)
        return ERR_CORRUPT;
    out->next.key = kv_node_key(kv_path_node(p));
    out->next.value =
        kv_checked(t, out->slot, out->next.key, kv_node_value(p->file, kv_path_node(p)));
    return OK;
}

/* --- New pages -------------------------------------------------------------------------------- */

struct patch {
    struct kv_env *env;
    /* Both meta pages, and that of the last commit among them. */
    struct kv_metas metas;
    uint8_t *meta;
    /* The pages to append, and their checksums for kv_sums_commit(). */
    struct buf pages, sums;
    /* The new record of the slot. Its counts still include what was lost, which is unknown. */
    uint8_t record[KV_RECORD_BYTES];
};

enum record_count { COUNT_BRANCHES, COUNT_LEAVES, COUNT_OVERFLOWS, COUNT_ENTRIES };

static void put_u16(uint8_t *p, size_t v)
{
    memcpy(p, &(uint16_t){(uint16_t)v}, sizeof(uint16_t));
}

static void put_u32(uint8_t *p, uint64_t v)
{
    memcpy(p, &(uint32_t){(uint32_t)v}, sizeof(uint32_t));
}

static void put_u64(uint8_t *p, uint64_t v)
{
    memcpy(p, &v, sizeof v);
}

static void put_child(uint8_t *node, uint64_t number)
{
    put_u32(node, number);
    put_u16(node + 4, number >> 32);
}

static void add_count(struct patch *x, enum record_count which, uint64_t n)
{
    uint8_t *count = x->record + KV_RECORD_COUNTS + which * sizeof n;
    put_u64(count, kv_u64(count) + n);
}

static uint64_t next_number(const struct patch *x)
{
    return kv_meta_pages(x->meta) + x->pages.n / x->env->file.page_bytes;
}

/* Returns the first of so many empty pages, which is valid until the next call. */
static uint8_t *add_pages(struct patch *x, enum kv_page_flags flags, uint64_t count)
{
    size_t page_bytes = x->env->file.page_bytes;
    uint64_t number = next_number(x);
    uint8_t *page = memset(buf_extend(&x->pages, count * page_bytes), 0, count * page_bytes);
    put_u64(page, number);
    put_u16(page + KV_AT_FLAGS, flags);
    put_u16(page + KV_AT_LOWER, KV_PAGE_HEAD);
    put_u16(page + KV_AT_UPPER, page_bytes);
    return page;
}

/* Gives a branch or leaf page its checksum, and returns its number. */
static uint64_t finish_page(struct patch *x, const uint8_t *page, enum kv_tree_kind kind)
{
    kv_sums_add(&x->sums, kv_u64(page), kv_page_sum(&x->env->file, page, kind));
    return kv_u64(page);
}

static uint8_t *add_node(uint8_t *page, struct bytes key, size_t data_bytes)
{
    size_t n = KV_NODE_HEAD + key.n + data_bytes, lower = kv_u16(page + KV_AT_LOWER);
    size_t upper = kv_u16(page + KV_AT_UPPER) - n - n % 2;
    put_u16(page + lower, upper);
    put_u16(page + KV_AT_LOWER, lower + 2);
    put_u16(page + KV_AT_UPPER, upper);
    put_u16(page + upper + 6, key.n);
    memcpy(page + upper + KV_NODE_HEAD, key.p, key.n);
    return page + upper;
}

static uint64_t add_value(struct patch *x, struct bytes value)
{
    uint64_t count = kv_value_pages(&x->env->file, value.n);
    uint8_t *page = add_pages(x, KV_OVERFLOW, count);
    put_u32(page + KV_AT_OVERFLOW_PAGES, count);
    value.p = memcpy(page + KV_PAGE_HEAD, value.p, value.n);
    kv_sums_add(&x->sums, kv_u64(page), kv_value_sum(value, KV_TREE_SLOT));
    add_count(x, COUNT_OVERFLOWS, count);
    return kv_u64(page);
}

/* Each value that is not empty gets pages of its own, so the entries always fit. */
static uint64_t add_leaf(struct patch *x, const struct kv_entry *e, size_t count)
{
    uint64_t overflows[1 + KV_PATCH_EXTRA_MAX];
    ensure(count >= 1 && count <= 1 + KV_PATCH_EXTRA_MAX);
    for (size_t i = 0; i < count; i++)
        overflows[i] = e[i].value.n ? add_value(x, e[i].value) : 0;
    uint8_t *page = add_pages(x, KV_LEAF, 1);
    for (size_t i = 0; i < count; i++) {
        uint8_t *node = add_node(page, e[i].key, overflows[i] ? sizeof *overflows : 0);
        if (overflows[i] == 0)
            continue;
        put_u32(node, e[i].value.n);
        put_u16(node + 4, KV_NODE_OVERFLOWS);
        put_u64(node + KV_NODE_HEAD + e[i].key.n, overflows[i]);
    }
    add_count(x, COUNT_LEAVES, 1);
    add_count(x, COUNT_ENTRIES, count);
    return finish_page(x, page, KV_TREE_SLOT);
}

/* LMDB needs all leaves at the same depth, and at least two children in each branch page. */
static uint64_t add_tree(struct patch *x, const struct kv_entry *e, size_t count, uint32_t levels)
{
    if (levels == 1)
        return add_leaf(x, e, count);
    size_t half = count / 2;
    uint64_t left = add_tree(x, e, half, levels - 1);
    uint64_t right = add_tree(x, e + half, count - half, levels - 1);
    uint8_t *page = add_pages(x, KV_BRANCH, 1);
    put_child(add_node(page, bytes_str(""), 0), left);
    put_child(add_node(page, e[half].key, 0), right);
    add_count(x, COUNT_BRANCHES, 1);
    return finish_page(x, page, KV_TREE_SLOT);
}

/* Copies the first `levels` pages of a path, and returns the new root. The lowest copy leads to
 * `child`. In the tree of names it is a leaf, whose record gets `child` as the slot's root. */
static uint64_t copy_path(struct patch *x, const struct kv_path *p, uint32_t levels, uint64_t child)
{
    while (levels-- > 0) {
        const struct kv_place *place = &p->places[levels];
        uint8_t *page = add_pages(x, KV_BRANCH, 1);
        uint8_t *node = page + (kv_page_node(place->page, place->at) - place->page);
        memcpy(page + KV_AT_FLAGS, place->page + KV_AT_FLAGS, p->file->page_bytes - KV_AT_FLAGS);
        if (kv_u16(page + KV_AT_FLAGS) == KV_BRANCH) {
            put_child(node, child);
        } else {
            put_u64(x->record + KV_RECORD_ROOT, child);
            memcpy(node + KV_NODE_HEAD + kv_node_key(node).n, x->record, KV_RECORD_BYTES);
        }
        child = finish_page(x, page, p->tree.kind);
    }
    return child;
}

/* --- Changing the last commit ----------------------------------------------------------------- */

/* A meta page that was damaged since the open must not replace its copy in data.sum-log. */
static err_t begin_patch(struct patch *x, struct kv_env *e)
{
    *x = (struct patch){.env = e, .meta = x->metas.page[e->sealed % 2]};
    TRY(kv_translate(e, kv_read_metas(e, &x->metas)));
    bool is_sound = kv_meta_commit(x->meta) == e->sealed &&
                    kv_meta_tree(x->meta, KV_TREE_NAMES).root == kv_sealed_names(e).root &&
                    kv_meta_pages(x->meta) >= kv_file_pages(&e->file);
    return is_sound ? OK : kv_translate(e, MDB_CORRUPTED);
}

static err_t write_durably(struct kv_env *e, struct bytes b, uint64_t page)
{
    uint64_t offset = page * e->file.page_bytes;
    int fd, rc = mdb_env_get_fd(e->env, &fd);
    if (rc == 0)
        rc = kv_write_all(fd, b, &offset);
    return kv_translate(e, rc == 0 && fdatasync(fd) != 0 ? errno : rc);
}

/* Until data.sum-log has the new meta page, a start restores the old one from there (kv_meta.h),
 * which undoes the patch. */
static err_t store_patch(struct patch *x)
{
    struct kv_env *e = x->env;
    uint64_t end = next_number(x), pages = x->pages.n ? end : kv_file_pages(&e->file);
    if (end > e->pages_max)
        return kv_translate(e, MDB_MAP_FULL);
    kv_sums_sync(&e->file.sums);
    TRY(write_durably(e, buf_bytes(&x->pages), kv_meta_pages(x->meta)));
    put_u64(x->meta + KV_META_LAST_PAGE, end - 1);
    kv_note_commit(e, 0);
    if (write_durably(e, bytes_of(x->meta, KV_META_BYTES), e->sealed % 2) != OK)
        return ERR_IO;
    kv_note_commit(e, e->sealed + 1);
    kv_sums_commit(&e->file.sums, &x->metas, pages, &x->sums);
    kv_sums_sync(&e->file.sums);
    __atomic_store_n(&e->file.pages, pages, __ATOMIC_RELAXED);
    kv_publish_names(e, kv_meta_tree(x->meta, KV_TREE_NAMES));
    __atomic_fetch_add(&e->patches, 1, __ATOMIC_RELAXED);
    return OK;
}

static bool fits_loss(const struct kv_loss *loss, const struct kv_entry *e, size_t count)
{
    for (size_t i = 1; i < count; i++)
        if (bytes_compare(e[i - 1].key, e[i].key) >= 0)
            return false;
    return e[0].key.n && bytes_compare(loss->from, e[0].key) <= 0 &&
           (loss->to.n == 0 || bytes_compare(e[count - 1].key, loss->to) < 0);
}

err_t kv_patch(struct kv_txn *t, const struct kv_loss *loss, const struct kv_entry *entries,
               size_t count)
{
    struct kv_env *e = t->env;
    struct kv_path *p, names;
    struct patch x;
    uint8_t name[KV_NAME_BYTES];
    TRY(kv_txn_path(t, loss->slot, &p));
    if (!seek_damage(p, loss->from) || loss->entries_min != (size_t)1 << (lost_levels(p) - 1) ||
        !bytes_equal(parting_key(p, 1), loss->to))
        return ERR_BUSY;
    if (!fits_loss(loss, entries, count))
        return ERR_CORRUPT;
    kv_path_begin(&names, &e->file, t->names);
    TRY(kv_of_tree(e, kv_path_seek(&names, kv_slot_name(loss->slot, name))));
    TRY(begin_patch(&x, e));
    memcpy(x.record, kv_node_value(&e->file, kv_path_node(&names)).p, KV_RECORD_BYTES);
    uint64_t root = add_tree(&x, entries, count, lost_levels(p));
    root = copy_path(&x, p, p->damaged_depth - 1u, root);
    put_u64(x.meta + KV_META_NAMES + KV_RECORD_ROOT, copy_path(&x, &names, names.tree.depth, root));
    if (e->copy)
        kv_copy_note_patch(e->copy, loss->slot);
    err_t err = store_patch(&x);
    buf_free(&x.pages);
    buf_free(&x.sums);
    return err;
}

err_t kv_patch_free_tree(struct kv_env *e)
{
    struct patch x;
    TRY(begin_patch(&x, e));
    uint8_t *record = x.meta + KV_META_FREE;
    memset(record + KV_RECORD_DEPTH, 0, KV_RECORD_ROOT - KV_RECORD_DEPTH);
    put_u64(record + KV_RECORD_ROOT, UINT64_MAX);
    return store_patch(&x);
}

uint64_t kv_take_patches(struct kv_env *e)
{
    return __atomic_exchange_n(&e->patches, 0, __ATOMIC_RELAXED);
}
