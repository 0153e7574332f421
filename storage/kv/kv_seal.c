/* Sealing a commit: the pages that it wrote get their checksums. See kv_priv.h.
 *
 * LMDB does not say which pages these are, but its lists of free pages do. A page that the new
 * trees lead to was written by the commit if it was free before, or lay behind the end of the file.
 * A page that the old trees lead to was replaced if it is free now. Both commits are whole in the
 * file, so a start after a crash seals the last commit in the same way. */
#include "storage/kv/kv_ahead.h"
#include "storage/kv/kv_meta.h"
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ROOT_BITS = 48 };

int kv_read_metas(const struct kv_env *e, struct kv_metas *out)
{
    int fd, rc = mdb_env_get_fd(e->env, &fd);
    for (size_t i = 0; i < KV_META_PAGES && rc == 0; i++) {
        ssize_t n = pread(fd, out->page[i], KV_META_BYTES, (off_t)(i * e->file.page_bytes));
        rc = n == KV_META_BYTES ? 0 : n < 0 ? errno : EIO;
    }
    return rc;
}

struct kv_tree kv_sealed_names(const struct kv_env *e)
{
    uint64_t word = __atomic_load_n(&e->sealed_names, __ATOMIC_ACQUIRE);
    return (struct kv_tree){word ? word & (((uint64_t)1 << ROOT_BITS) - 1) : UINT64_MAX,
                            (uint16_t)(word >> ROOT_BITS), KV_TREE_NAMES};
}

/* Pairs with kv_sealed_names(): a reader of this commit also sees the map, the number of pages, the
 * checksums, and which pages are to be checked again. */
void kv_publish_names(struct kv_env *e, struct kv_tree names)
{
    __atomic_store_n(&e->sealed_names, names.root | (uint64_t)names.depth << ROOT_BITS,
                     __ATOMIC_RELEASE);
}

struct kv_tree kv_sealed_free(const struct kv_env *e)
{
    if (e->file.map == NULL)
        return (struct kv_tree){UINT64_MAX, 0, KV_TREE_FREE};
    return kv_meta_tree(e->file.map + e->sealed % 2 * e->file.page_bytes, KV_TREE_FREE);
}

bool kv_walk_checks_free(struct kv_walk *w, uint64_t number, struct bytes value,
                         enum kv_tree_kind kind)
{
    return kv_value_is_current(w->file, number, value, kind, NULL) &&
           kv_u64(value.p) < value.n / sizeof(uint64_t);
}

/* A walk that gathers something. */
struct gathering {
    struct kv_walk walk;
    struct buf out;
    /* True if the pages may have no checksums yet. */
    bool is_new;
    /* See kv_env.is_large. */
    bool is_large;
    /* The pages and values that were summed (struct span). */
    struct buf spans;
};

struct span {
    uint64_t first, count;
};

/* Gathers the addresses of the leaves' nodes. */
static const uint8_t *gather_nodes(struct kv_walk *w, uint64_t number, enum kv_page_flags flags,
                                   enum kv_tree_kind kind)
{
    struct gathering *g = (struct gathering *)w;
    const uint8_t *page = g->is_new ? kv_page_well_formed(w->file, number, flags, kind)
                                    : kv_page_checked(w->file, number, flags, kind);
    for (uint32_t i = 0; page && flags == KV_LEAF && i < kv_page_count(page); i++) {
        const uint8_t *node = kv_page_node(page, i);
        buf_put(&g->out, &node, sizeof node);
    }
    return page;
}

static const uint8_t *node_at(const struct buf *nodes, size_t at)
{
    const uint8_t *node = NULL;
    if (at < nodes->n)
        memcpy(&node, nodes->p + at, sizeof node);
    return node;
}

int kv_first_name(MDB_txn *txn, const uint8_t **out)
{
    MDB_dbi dbi;
    MDB_cursor *cursor;
    MDB_val key = {0}, value;
    int rc = mdb_dbi_open(txn, NULL, 0, &dbi);
    if (rc == 0 && (rc = mdb_cursor_open(txn, dbi, &cursor)) == 0) {
        rc = mdb_cursor_get(cursor, &key, &value, MDB_FIRST);
        mdb_cursor_close(cursor);
    }
    *out = key.mv_data;
    return rc;
}

/* LMDB does not say where it has mapped the file. That follows from the address of the first name,
 * whose offset in the file is found through a second map, after the pages that lead to it have been
 * checked there. */
static int find_map(struct kv_env *e, MDB_txn *txn, int fd, struct kv_tree names)
{
    struct kv_file own = {.page_bytes = e->file.page_bytes, .pages = kv_file_pages(&e->file)};
    struct gathering g = {{.file = &own, .page = gather_nodes}, .is_new = true};
    const uint8_t *name;
    void *map = mmap(NULL, own.pages * own.page_bytes, PROT_READ, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED)
        return errno;
    own.map = map;
    int rc = kv_walk(&g.walk, names) == OK ? kv_first_name(txn, &name) : MDB_CORRUPTED;
    if (rc == 0)
        e->file.map = name - (kv_node_key(node_at(&g.out, 0)).p - own.map);
    munmap(map, own.pages * own.page_bytes);
    buf_free(&g.out);
    return rc;
}

/* --- Which pages have changed ----------------------------------------------------------------- */

static void mark(struct kv_env *e, uint64_t page, bool is_changed)
{
    if (page < kv_file_pages(&e->file))
        e->changed[page / 64] = is_changed ? e->changed[page / 64] | (uint64_t)1 << page % 64 : 0;
}

/* A list is a count, and as many numbers of pages. */
static void mark_list(struct kv_env *e, struct bytes list, bool is_changed)
{
    for (size_t i = 1; i < list.n / sizeof(uint64_t) && i <= kv_u64(list.p); i++)
        mark(e, kv_u64(list.p + i * sizeof(uint64_t)), is_changed);
}

/* Sets or clears the bits of the pages that were added to the file, and of those in the lists that
 * are not the same in both commits. Lists are in the order of their keys, which are numbers. */
static void mark_changes(struct kv_env *e, const struct buf *old, const struct buf *new,
                         uint64_t old_pages, bool is_changed)
{
    for (uint64_t page = old_pages; page < kv_file_pages(&e->file); page++)
        mark(e, page, is_changed);
    for (size_t i = 0, k = 0; i < old->n || k < new->n;) {
        const uint8_t *a = node_at(old, i), *b = node_at(new, k);
        uint64_t key_a = a ? kv_u64(kv_node_key(a).p) : UINT64_MAX;
        uint64_t key_b = b ? kv_u64(kv_node_key(b).p) : UINT64_MAX;
        struct bytes was = a && key_a <= key_b ? kv_node_value(&e->file, a) : BYTES_NULL;
        struct bytes is = b && key_b <= key_a ? kv_node_value(&e->file, b) : BYTES_NULL;
        i += was.p ? sizeof a : 0;
        k += is.p ? sizeof b : 0;
        if (was.p == is.p || bytes_equal(was, is))
            continue;
        mark_list(e, was, is_changed);
        mark_list(e, is, is_changed);
    }
}

/* --- Their checksums -------------------------------------------------------------------------- */

static const uint8_t *sum_page(struct kv_walk *w, uint64_t number, enum kv_page_flags flags,
                               enum kv_tree_kind kind)
{
    const uint8_t *page = kv_page_well_formed(w->file, number, flags, kind);
    if (page == NULL)
        return NULL;
    kv_page_forget(w->file, number);
    buf_put(&((struct gathering *)w)->spans, &(struct span){number, 1}, sizeof(struct span));
    kv_sums_add(&((struct gathering *)w)->out, number, kv_page_sum(w->file, page, kind));
    return page;
}

/* When memory is scarce, the system evicts pages as soon as they are written. They come back in
 * stretches then, and not one by one. */
static void fetch_written(const struct kv_walk *w, uint64_t first)
{
    uint64_t end = first + 1;
    if (!((const struct gathering *)w)->is_large || kv_page_is_in_memory(w->file, first))
        return;
    while (end < first + KV_SCAN_PAGES && end < kv_file_pages(w->file) &&
           w->wanted[end / 64] >> end % 64 & 1)
        end++;
    kv_pages_ask(w->file, first, end - first);
}

static bool sum_value(struct kv_walk *w, uint64_t number, struct bytes value,
                      enum kv_tree_kind kind)
{
    struct span span = {number, kv_value_pages(w->file, value.n)};
    fetch_written(w, number);
    buf_put(&((struct gathering *)w)->spans, &span, sizeof span);
    kv_page_forget(w->file, number);
    kv_sums_add(&((struct gathering *)w)->out, number, kv_value_sum(value, kind));
    return true;
}

static int compare_spans(const void *a, const void *b)
{
    const struct span *x = a, *y = b;
    return (x->first > y->first) - (x->first < y->first);
}

static void count_written(struct kv_env *e, struct buf *written)
{
    struct span *spans = (void *)written->p;
    size_t count = written->n / sizeof *spans;
    uint64_t pages = 0, stretches = 0;
    if (count)
        qsort(spans, count, sizeof *spans, compare_spans);
    for (size_t i = 0; i < count; i++) {
        pages += spans[i].count;
        stretches += i == 0 || spans[i].first != spans[i - 1].first + spans[i - 1].count;
    }
    __atomic_fetch_add(&e->written_pages, pages, __ATOMIC_RELAXED);
    __atomic_fetch_add(&e->written_stretches, stretches, __ATOMIC_RELAXED);
    kv_cache_note_turnover(pages * e->file.page_bytes);
}

static err_t walk_commit(struct kv_walk *w, const uint8_t *meta)
{
    TRY(kv_walk(w, kv_meta_tree(meta, KV_TREE_FREE)));
    return kv_walk(w, kv_meta_tree(meta, KV_TREE_NAMES));
}

/* If a page that the commit has replaced is damaged, then so is its copy, which must not get a
 * checksum. */
static err_t sum_commit(struct kv_env *e, const struct kv_metas *metas, uint64_t commit)
{
    struct kv_file *f = &e->file;
    const uint8_t *old = metas->page[(commit - 1) % 2], *new = metas->page[commit % 2];
    struct gathering old_lists = {{.file = f, .page = gather_nodes, .value = kv_walk_checks_free},
                                  .is_new = false};
    struct gathering new_lists = {{.file = f, .page = gather_nodes}, .is_new = true};
    struct kv_walk replaced = {.file = f, .wanted = e->changed, .enters_slots = true};
    struct gathering sums = {.walk = replaced,
                             .is_large = __atomic_load_n(&e->is_large, __ATOMIC_RELAXED)};
    sums.walk.page = sum_page;
    sums.walk.value = sum_value;
    err_t err = kv_walk(&old_lists.walk, kv_meta_tree(old, KV_TREE_FREE));
    if (err == OK)
        err = kv_walk(&new_lists.walk, kv_meta_tree(new, KV_TREE_FREE));
    if (err == OK) {
        mark_changes(e, &old_lists.out, &new_lists.out, kv_meta_pages(old), true);
        err = walk_commit(&replaced, old);
        if (err == OK)
            err = walk_commit(&sums.walk, new);
        mark_changes(e, &old_lists.out, &new_lists.out, kv_meta_pages(old), false);
    }
    count_written(e, &sums.spans);
    if (err == OK)
        kv_sums_commit(&f->sums, metas, kv_file_pages(f), &sums.out);
    buf_free(&old_lists.out);
    buf_free(&new_lists.out);
    buf_free(&sums.out);
    buf_free(&sums.spans);
    return err;
}

int kv_seal(struct kv_env *e, MDB_txn *txn, uint64_t commit)
{
    struct kv_metas metas;
    struct stat st;
    int fd, rc = kv_read_metas(e, &metas);
    if (rc != 0 || (rc = mdb_env_get_fd(e->env, &fd)) != 0)
        return rc;
    if (fstat(fd, &st) != 0)
        return errno;
    const uint8_t *meta = metas.page[commit % 2];
    struct kv_tree names = kv_meta_tree(meta, KV_TREE_NAMES);
    uint64_t pages = (uint64_t)st.st_size / e->file.page_bytes;
    /* Slots are never removed, so only a new file has none. */
    if (kv_meta_commit(meta) != commit || commit - e->sealed > 1 ||
        (commit > 0) != (names.depth > 0) || (commit > 0 && names.root >> ROOT_BITS))
        return MDB_CORRUPTED;
    if (commit == 0)
        return 0;
    __atomic_store_n(&e->file.pages, pages < kv_meta_pages(meta) ? pages : kv_meta_pages(meta),
                     __ATOMIC_RELAXED);
    if (e->file.map == NULL && (rc = find_map(e, txn, fd, names)) != 0)
        return rc;
    if (commit != e->sealed && sum_commit(e, &metas, commit) != OK)
        return MDB_CORRUPTED;
    kv_publish_names(e, names);
    __atomic_store_n(&e->sealed, commit, __ATOMIC_RELEASE);
    return 0;
}
