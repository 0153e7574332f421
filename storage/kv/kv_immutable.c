/* See kv_immutable.h. kv_open.c opens drafts. */
#include "storage/kv/kv_immutable.h"

#include "cql/base/hash.h"
#include "storage/kv/kv_priv.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    ALIGNMENT = 64,
    FOOTER_BYTES = 44,
    SUM_BYTES = 4,
    UNSYNCED_BYTES_MAX = 16 << 20,
};
static const char magic[8] = {'H', 'e', 'l', 'e', 'n', 'R', 'u', 'n'};

static uint64_t aligned(uint64_t bytes)
{
    return (bytes + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
}

/* --- Writing ---------------------------------------------------------------------------------- */

err_t kv_draft_write_out(struct kv_env *e)
{
    int fd;
    if ((e->written_pages - e->synced_pages) * e->file.page_bytes < UNSYNCED_BYTES_MAX)
        return OK;
    e->synced_pages = e->written_pages;
    TRY(kv_translate(e, mdb_env_get_fd(e->env, &fd)));
    return fdatasync(fd) == 0 ? OK : kv_translate(e, errno);
}

int kv_write_all(int fd, struct bytes b, uint64_t *offset)
{
    while (b.n) {
        ssize_t n = pwrite(fd, b.p, b.n, (off_t)*offset);
        if (n <= 0)
            return n < 0 ? errno : EIO;
        b = bytes_skip(b, (size_t)n);
        *offset += (uint64_t)n;
    }
    return 0;
}

err_t kv_draft_finish(struct kv_env *e, struct bytes appendix, struct kv_identity *out)
{
    const struct kv_file *f = &e->file;
    uint8_t footer[FOOTER_BYTES];
    int fd;
    if (f->pages == 0 || f->sums.count < f->pages)
        return kv_translate(e, ENOMEM); /* the checksums were given up */
    TRY(kv_translate(e, mdb_env_get_fd(e->env, &fd)));
    /* The entries are allocated in whole blocks, so there are enough for the padding. */
    struct bytes sums = bytes_of(f->sums.entries, aligned(f->pages * SUM_BYTES));
    memcpy(footer, magic, sizeof magic);
    store_be32(footer + 8, (uint32_t)f->page_bytes);
    store_be64(footer + 12, f->pages);
    store_be64(footer + 20, e->sealed_names);
    store_be64(footer + 28, appendix.n);
    store_be32(footer + 36, crc32c(0, sums.p, sums.n));
    out->stamp = crc32c(0, footer, FOOTER_BYTES - 4);
    store_be32(footer + 40, out->stamp);
    out->bytes = f->pages * f->page_bytes;
    int rc = kv_write_all(fd, sums, &out->bytes);
    if (rc == 0)
        rc = kv_write_all(fd, appendix, &out->bytes);
    if (rc == 0)
        rc = kv_write_all(fd, bytes_of(footer, sizeof footer), &out->bytes);
    if (rc == 0 && (ftruncate(fd, (off_t)out->bytes) != 0 || fdatasync(fd) != 0))
        rc = errno;
    if (rc == 0)
        rc = kv_sync_directory(e->directory);
    return kv_translate(e, rc);
}

/* --- Reading ---------------------------------------------------------------------------------- */

static err_t of_errno(int rc)
{
    return rc == ENOENT || rc == EIO || rc == EISDIR || rc == ENOTDIR ? ERR_CORRUPT : ERR_IO;
}

/* The footer is read with a system call, which returns an error where a map would fault. */
static err_t map_file(struct kv_env *e, int fd, struct kv_identity identity, struct bytes *appendix)
{
    uint8_t footer[FOOTER_BYTES];
    struct stat st;
    if (fstat(fd, &st) != 0)
        return of_errno(errno);
    if ((uint64_t)st.st_size != identity.bytes || identity.bytes < FOOTER_BYTES)
        return ERR_CORRUPT;
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    ssize_t n = pread(fd, footer, sizeof footer, st.st_size - FOOTER_BYTES);
    if (n != FOOTER_BYTES)
        return n < 0 ? of_errno(errno) : ERR_CORRUPT;
    uint64_t page_bytes = load_be32(footer + 8), pages = load_be64(footer + 12),
             appendix_bytes = load_be64(footer + 28);
    if (memcmp(footer, magic, sizeof magic) != 0 || load_be32(footer + 40) != identity.stamp ||
        crc32c(0, footer, FOOTER_BYTES - 4) != identity.stamp || page_bytes < KV_MAP_PAGE_BYTES ||
        page_bytes & (page_bytes - 1) || pages > identity.bytes / page_bytes ||
        appendix_bytes > identity.bytes)
        return ERR_CORRUPT;
    uint64_t sums_at = pages * page_bytes, appendix_at = sums_at + aligned(pages * SUM_BYTES);
    if (appendix_at + appendix_bytes + FOOTER_BYTES != identity.bytes)
        return ERR_CORRUPT;
    uint8_t *map = mmap(NULL, identity.bytes, PROT_READ, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED)
        return ERR_IO;
    (void)madvise(map, identity.bytes, MADV_RANDOM);
    /* The pages of the appendix count too, so that a reader can leave them cold. */
    e->pages_max = (identity.bytes + page_bytes - 1) / page_bytes;
    e->immutable_bytes = identity.bytes;
    e->sealed_names = load_be64(footer + 20);
    e->file = (struct kv_file){
        .map = map,
        .page_bytes = page_bytes,
        .pages = e->pages_max,
        .sums = {.entries = (const void *)(map + sums_at), .count = pages, .fd = -1, .log_fd = -1},
        .checked = xcalloc(e->pages_max / 64 + 1, sizeof(uint64_t))};
    *appendix = bytes_of(map + appendix_at, appendix_bytes);
    return OK;
}

err_t kv_immutable_open(const char *directory, const char *name, struct kv_identity identity,
                        struct kv_env **out, struct bytes *appendix)
{
    char path[KV_FILE_PATH_BYTES];
    kv_path_of(path, directory, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return of_errno(errno);
    struct kv_env *e = xcalloc(1, sizeof *e);
    e->is_large = true;
    err_t err = map_file(e, fd, identity, appendix);
    close(fd);
    if (err == OK)
        *out = e;
    else
        free(e);
    return err;
}

void kv_immutable_close(struct kv_env *e)
{
    munmap((void *)(uintptr_t)e->file.map, e->immutable_bytes);
    free(e->file.checked);
    free(e);
}

/* --- The directory ---------------------------------------------------------------------------- */

void kv_immutable_remove(const char *directory, const char *name)
{
    char path[KV_FILE_PATH_BYTES];
    kv_path_of(path, directory, name);
    (void)unlink(path);
}

void kv_immutable_list(const char *directory, struct buf *out)
{
    DIR *d = opendir(directory);
    for (struct dirent *x; d && (x = readdir(d));)
        if (x->d_name[0] != '.')
            buf_put(out, x->d_name, strlen(x->d_name) + 1);
    if (d)
        closedir(d);
}
