/* See kv_clone.h. The file is shared in parts, because the file system locks it meanwhile. A reader
 * keeps the pages of the cloned commit from being reused until the last part is shared. */
#include "storage/kv/kv_clone.h"

#include "storage/kv/kv_ahead.h"
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* The work of one step. */
enum { SHARE_BYTES = 64 << 20, MARK_LEAVES = 256, PUNCH_HOLES = 64, PUNCH_PAGES = 1 << 16 };

struct kv_clone {
    struct kv_walk walk; /* first, for its callbacks */
    struct kv_env *from, *to;
    int from_fd, fd;
    /* While the file is shared: the commit, and how many of its bytes are shared. */
    struct kv_txn *reader;
    struct kv_metas metas;
    uint64_t shared_bytes, file_bytes;
    /* While it is trimmed: a bit for each page in use, the next leaf to mark, and the next page
     * that may begin a hole. */
    uint64_t *used, used_count;
    struct kv_path leaf;
    bool is_marked;
    err_t clearing_err;
    uint64_t page;
    char directory[KV_PATH_BYTES];
};

static err_t share_range(const struct kv_clone *c, uint64_t offset, uint64_t bytes)
{
    struct file_clone_range range = {
        .src_fd = c->from_fd, .src_offset = offset, .src_length = bytes, .dest_offset = offset};
    return ioctl(c->fd, FICLONERANGE, &range) == 0 ? OK : kv_of_errno(errno);
}

/* The files are empty and have no names, so this takes no space and leaves nothing behind. */
bool kv_clone_is_unsupported(const char *directory)
{
    int fds[2];
    for (size_t i = 0; i < 2; i++)
        fds[i] = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    bool is_unsupported = fds[0] >= 0 && fds[1] >= 0 && ioctl(fds[1], FICLONE, fds[0]) != 0 &&
                          (errno == EOPNOTSUPP || errno == ENOTTY);
    for (size_t i = 0; i < 2; i++)
        if (fds[i] >= 0)
            close(fds[i]);
    return is_unsupported;
}

static bool pin_commit(struct kv_clone *c)
{
    struct stat st;
    if (mdb_env_get_fd(c->from->env, &c->from_fd) != 0 || fstat(c->from_fd, &st) != 0)
        return false;
    c->file_bytes = (uint64_t)st.st_size / c->from->file.page_bytes * c->from->file.page_bytes;
    return kv_read_metas(c->from, &c->metas) == 0 && kv_reader_new(c->from, &c->reader) == OK &&
           kv_reader_renew(c->reader) == OK;
}

struct kv_clone *kv_clone_begin(struct kv_env *e, const char *to)
{
    if (strlen(to) >= KV_PATH_BYTES || (mkdir(to, 0700) != 0 && errno != EEXIST))
        return NULL;
    char path[KV_FILE_PATH_BYTES];
    kv_path_of(path, to, "data.mdb");
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return NULL;
    struct kv_clone *c = xcalloc(1, sizeof *c);
    c->from = e;
    c->fd = fd;
    memcpy(c->directory, to, strlen(to) + 1);
    /* Sharing one page also fails if the blocks of the file system are larger. */
    if (pin_commit(c) && share_range(c, 0, e->file.page_bytes) == OK)
        return c;
    kv_clone_end(c, false);
    return NULL;
}

/* --- Sharing ---------------------------------------------------------------------------------- */

/* Later commits have overwritten the meta pages, but not the checksums of the pinned pages. */
static err_t return_to_commit(struct kv_clone *c)
{
    const struct kv_file *f = &c->from->file;
    for (size_t i = 0; i < KV_META_PAGES; i++)
        if (pwrite(c->fd, c->metas.page[i], KV_META_BYTES, (off_t)(i * f->page_bytes)) < 0)
            return kv_of_errno(errno);
    return kv_sums_clone(&f->sums, c->directory, &c->metas) ? OK : kv_of_errno(errno);
}

static err_t open_clone(struct kv_clone *c)
{
    const struct kv_options o = {.directory = c->directory,
                                 .map_bytes = c->from->map_bytes,
                                 .slots_max = c->from->slots_max,
                                 .open_max = c->from->open_max};
    TRY(return_to_commit(c));
    kv_reader_free(c->reader);
    c->reader = NULL;
    return kv_open(&o, &c->to, NULL);
}

err_t kv_clone_share(struct kv_clone *c, struct kv_env **out)
{
    *out = NULL;
    if (c->shared_bytes < c->file_bytes) {
        uint64_t left = c->file_bytes - c->shared_bytes;
        uint64_t bytes = left < SHARE_BYTES ? left : SHARE_BYTES;
        TRY(share_range(c, c->shared_bytes, bytes));
        c->shared_bytes += bytes;
        return OK;
    }
    TRY(open_clone(c));
    *out = c->to;
    return OK;
}

/* --- Trimming --------------------------------------------------------------------------------- */

static bool is_used(const struct kv_clone *c, uint64_t page)
{
    return page < kv_file_pages(&c->to->file) && c->used[page / 64] >> page % 64 & 1;
}

static void mark(struct kv_clone *c, uint64_t first, uint64_t count)
{
    for (uint64_t page = first; page - first < count && page < kv_file_pages(&c->to->file);
         page++) {
        c->used_count += !is_used(c, page);
        c->used[page / 64] |= (uint64_t)1 << page % 64;
    }
}

static err_t punch(const struct kv_clone *c, uint64_t first, uint64_t count)
{
    size_t page_bytes = c->to->file.page_bytes;
    return fallocate(c->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)(first * page_bytes),
                     (off_t)(count * page_bytes)) == 0
               ? OK
               : kv_of_errno(errno);
}

/* The page becomes a hole first. XFS would otherwise set 32 blocks aside to unshare it. */
static err_t rewrite(const struct kv_clone *c, uint64_t number, struct bytes page)
{
    TRY(punch(c, number, 1));
    ssize_t written = pwrite(c->fd, page.p, page.n, (off_t)(number * page.n));
    return written == (ssize_t)page.n ? OK : kv_of_errno(written < 0 ? errno : ENOSPC);
}

/* The free middle of a branch or leaf page may have parts of other slots. No checksum covers it. */
static void mark_and_clear(struct kv_clone *c, const uint8_t *page)
{
    uint64_t number = kv_u64(page);
    size_t lower = kv_u16(page + KV_AT_LOWER), upper = kv_u16(page + KV_AT_UPPER);
    if (is_used(c, number) || c->clearing_err != OK)
        return;
    mark(c, number, 1);
    struct buf cleared = {0};
    buf_put(&cleared, page, c->to->file.page_bytes);
    memset(cleared.p + lower, 0, upper - lower);
    if (memcmp(cleared.p, page, cleared.n) != 0)
        c->clearing_err = rewrite(c, number, buf_bytes(&cleared));
    buf_free(&cleared);
}

static const uint8_t *mark_page(struct kv_walk *w, uint64_t number, enum kv_page_flags flags,
                                enum kv_tree_kind kind)
{
    const uint8_t *page = kv_page_checked(w->file, number, flags, kind);
    if (page)
        mark_and_clear((struct kv_clone *)w, page);
    return page;
}

static bool mark_value(struct kv_walk *w, uint64_t number, struct bytes value,
                       enum kv_tree_kind kind)
{
    (void)kind;
    mark((struct kv_clone *)w, number, kv_value_pages(w->file, value.n));
    return true;
}

static err_t find_tree(struct kv_env *e, uint32_t slot, struct kv_tree *out)
{
    const uint8_t *record;
    TRY(kv_tree_find_slot(&e->file, kv_sealed_names(e), slot, NULL, &record));
    *out = kv_tree_of_record(record, KV_TREE_SLOT);
    return OK;
}

static err_t note_last_leaf(struct kv_clone *c, err_t err)
{
    c->is_marked = err == ERR_NOT_FOUND;
    return c->is_marked ? OK : err;
}

/* Marks all but the large slot, and goes to its first leaf. */
static err_t begin_marks(struct kv_clone *c, uint32_t slot, uint32_t small_slot)
{
    struct kv_file *f = &c->to->file;
    struct kv_tree tree;
    /* Only the leaves are needed, which lie between the far more numerous pages of the values. */
    (void)madvise((void *)(uintptr_t)f->map, kv_file_pages(f) * f->page_bytes, MADV_RANDOM);
    c->used = xcalloc(kv_file_pages(f) / 64 + 1, sizeof *c->used);
    c->walk = (struct kv_walk){.file = f, .page = mark_page, .value = mark_value};
    mark(c, 0, KV_META_PAGES);
    TRY(kv_walk(&c->walk, kv_sealed_names(c->to)));
    TRY(find_tree(c->to, small_slot, &tree));
    TRY(kv_walk(&c->walk, tree));
    TRY(find_tree(c->to, slot, &tree));
    kv_path_begin(&c->leaf, f, tree);
    return note_last_leaf(c, kv_path_edge(&c->leaf, 1));
}

/* Marks the leaf with its values and the pages above it, and goes to the next one. */
static err_t mark_leaf(struct kv_clone *c)
{
    struct kv_file *f = &c->to->file;
    struct kv_place *leaf = &c->leaf.places[c->leaf.tree.depth - 1];
    for (const struct kv_place *p = c->leaf.places; p < leaf; p++)
        mark_and_clear(c, p->page);
    if (leaf > c->leaf.places && leaf[-1].at == 0)
        for (uint32_t i = 1; i < leaf[-1].count; i++)
            kv_pages_ask(f, kv_node_child(kv_page_node(leaf[-1].page, i)), 1);
    TRY(kv_walk(&c->walk, (struct kv_tree){kv_u64(leaf->page), 1, KV_TREE_SLOT}));
    leaf->at = leaf->count - 1;
    return note_last_leaf(c, kv_path_step(&c->leaf, 1));
}

static err_t punch_some(struct kv_clone *c, bool *done)
{
    struct stat st;
    if (fstat(c->fd, &st) != 0)
        return kv_of_errno(errno);
    uint64_t pages = (uint64_t)st.st_size / c->to->file.page_bytes;
    uint64_t end = pages - c->page > PUNCH_PAGES ? c->page + PUNCH_PAGES : pages;
    for (int holes = 0; holes < PUNCH_HOLES && c->page < end; holes++) {
        while (c->page < end && is_used(c, c->page))
            c->page++;
        uint64_t first = c->page;
        while (c->page < end && !is_used(c, c->page))
            c->page++;
        if (c->page > first)
            TRY(punch(c, first, c->page - first));
    }
    if (c->page < pages)
        return OK;
    kv_sums_sync(&c->to->file.sums);
    *done = fsync(c->fd) == 0;
    return *done ? OK : kv_of_errno(errno);
}

err_t kv_clone_trim(struct kv_clone *c, uint32_t slot, uint32_t small_slot, bool *done)
{
    *done = false;
    if (c->is_marked)
        return punch_some(c, done);
    kv_work_begin(c->from->directory); /* a block that cannot be read is the original's too */
    err_t err = c->used ? OK : begin_marks(c, slot, small_slot);
    for (int i = 0; i < MARK_LEAVES && err == OK && !c->is_marked; i++)
        err = mark_leaf(c);
    kv_work_end();
    return err == OK ? c->clearing_err : err;
}

size_t kv_clone_bytes(const struct kv_clone *c)
{
    return c->used_count * c->from->file.page_bytes;
}

void kv_clone_end(struct kv_clone *c, bool stays)
{
    kv_reader_free(c->reader);
    kv_close(c->to);
    close(c->fd);
    kv_copy_remove_files(c->directory, stays);
    free(c->used);
    free(c);
}
