/* See kv_meta.h. */
#include "storage/kv/kv_meta.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    AT_MAGIC = 16,
    AT_VERSION = 20,
    AT_MAP_BYTES = 32,
    IS_META = 8,
    /* The flags of a tree that say how its keys are compared, and the one of the free pages. */
    TREE_FLAGS = 0x7E,
    INTEGER_KEYS = 8,
    PAGE_BYTES_MIN = 4096,
    PAGE_BYTES_MAX = 32768,
};
#define MAGIC 0xBEEFC0DEu

static size_t page_bytes_of(const uint8_t *meta)
{
    return kv_u32(meta + KV_META_FREE);
}

static bool is_well_formed(const uint8_t *meta)
{
    size_t n = page_bytes_of(meta);
    return kv_u16(meta + KV_AT_FLAGS) == IS_META && kv_u32(meta + AT_MAGIC) == MAGIC &&
           kv_u32(meta + AT_VERSION) == 1 && n >= PAGE_BYTES_MIN && n <= PAGE_BYTES_MAX &&
           (n & (n - 1)) == 0 &&
           (kv_u16(meta + KV_META_FREE + KV_RECORD_FLAGS) & TREE_FLAGS) == INTEGER_KEYS &&
           kv_u16(meta + KV_META_NAMES + KV_RECORD_FLAGS) == 0;
}

/* LMDB finds the page of a commit by the lowest bit of its number. */
static bool belong_together(const struct kv_metas *m)
{
    uint64_t a = kv_meta_commit(m->page[0]), b = kv_meta_commit(m->page[1]);
    return is_well_formed(m->page[0]) && is_well_formed(m->page[1]) &&
           page_bytes_of(m->page[0]) == page_bytes_of(m->page[1]) && a % 2 == 0 &&
           (a == b + 1 || b == a + 1 || (a == 0 && b == 0));
}

/* True if the page is that of the commit after the known ones, and not the known older page with a
 * damaged number. */
static bool is_next_commit(const uint8_t *meta, const uint8_t *was, uint64_t known_commit)
{
    return kv_meta_commit(meta) == known_commit + 1 && memcmp(meta, was, AT_MAP_BYTES) == 0 &&
           memcmp(meta, was, KV_META_COMMIT) != 0;
}

/* If both pages differ from the known ones, then it is another file, or a program that keeps no
 * checksums has written to it. Returns an errno. */
static int restore(int fd, struct kv_metas *m, const struct kv_metas *known, bool *is_known)
{
    uint64_t commit = kv_meta_commit(kv_metas_newer(known));
    bool differs[2];
    for (size_t i = 0; i < 2; i++)
        differs[i] = memcmp(m->page[i], known->page[i], KV_META_BYTES) != 0;
    size_t i = differs[1];
    *is_known = !differs[0] || !differs[1];
    if (differs[0] == differs[1] || is_next_commit(m->page[i], known->page[i], commit))
        return 0;
    /* The first page of a new file is the same in all files. */
    if (kv_meta_commit(known->page[!i]) == 0 && belong_together(m) && kv_meta_commit(m->page[i]))
        return *is_known = false;
    memcpy(m->page[i], known->page[i], KV_META_BYTES);
    ssize_t n = pwrite(fd, m->page[i], KV_META_BYTES, (off_t)(i * page_bytes_of(m->page[i])));
    return n == KV_META_BYTES && fdatasync(fd) == 0 ? 0 : n < 0 ? errno : EIO;
}

/* What the file lacks reads as zeros. Returns an errno. */
static int read_metas(int fd, const struct kv_metas *known, struct kv_metas *out)
{
    *out = (struct kv_metas){0};
    if (pread(fd, out->page[0], KV_META_BYTES, 0) < 0)
        return errno;
    /* The size of a page may be what is damaged in the first one. */
    if (known && pread(fd, out->page[1], KV_META_BYTES, (off_t)page_bytes_of(known->page[0])) > 0 &&
        is_well_formed(out->page[1]))
        return 0;
    return pread(fd, out->page[1], KV_META_BYTES, (off_t)page_bytes_of(out->page[0])) < 0 ? errno
                                                                                          : 0;
}

static err_t check_file(int fd, const char *path, const struct kv_metas *known, bool *is_known,
                        struct fail *fail)
{
    struct kv_metas m;
    struct stat st;
    int rc = fstat(fd, &st) != 0 ? errno : read_metas(fd, known, &m);
    if (rc == 0 && st.st_size == 0)
        return OK;
    if (rc == 0 && known)
        rc = restore(fd, &m, known, is_known);
    if (rc != 0)
        return fail_set(fail, ERR_IO, "%s: %s", path, strerror(rc));
    if (!belong_together(&m))
        return fail_set(fail, ERR_CORRUPT,
                        "%s: its meta pages are damaged, or it is not an LMDB file", path);
    /* The last pages may never have been written, if one transaction took and freed them. So only
     * a clear lack is reported here, and any other when a tree leads to a missing page. */
    uint64_t pages = (uint64_t)st.st_size / page_bytes_of(m.page[0]);
    if (pages < KV_META_PAGES || pages < kv_u64(kv_metas_newer(&m) + KV_META_LAST_PAGE) / 2)
        return fail_set(fail, ERR_CORRUPT, "%s is shorter than its header says", path);
    return OK;
}

err_t kv_metas_check(const char *path, const struct kv_metas *known, bool *is_known,
                     struct fail *fail)
{
    *is_known = false;
    int fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? OK : fail_set(fail, ERR_IO, "%s: %s", path, strerror(errno));
    err_t err = check_file(fd, path, known, is_known, fail);
    close(fd);
    return err;
}
