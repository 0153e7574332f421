/* A page in the system's cache hides what the disk has under it, perhaps for months. See kv.h. */
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* To find that a chunk is not in the cache costs about as much as to compare a page. */
enum { CHUNK_BYTES = 1 << 20, SYSTEM_PAGE_MIN = 4096 };

struct scrubbing {
    const struct kv_file *file;
    int fd, direct_fd;
    uint8_t *disk;
    size_t system_page;
    uint64_t rewritten;
};

/* Of the chunk of n bytes at that offset. Returns an errno, and how many bytes were read. */
static int scrub_chunk(struct scrubbing *s, uint64_t offset, size_t n, size_t *read)
{
    unsigned char cached[CHUNK_BYTES / SYSTEM_PAGE_MIN];
    const uint8_t *memory = s->file->map + offset;
    size_t unit = s->system_page, count = n / unit;
    *read = 0;
    if (mincore((void *)(uintptr_t)memory, n, cached) != 0)
        return 0;
    size_t first = 0;
    while (first < count && !(cached[first] & 1))
        first++;
    while (count > first && !(cached[count - 1] & 1))
        count--;
    *read = (count - first) * unit;
    bool is_read = pread(s->direct_fd, s->disk + first * unit, *read,
                         (off_t)(offset + first * unit)) == (ssize_t)*read;
    for (size_t at = first * unit; at < count * unit; at += unit) {
        if (!(cached[at / unit] & 1))
            continue;
        ssize_t got =
            is_read ? (ssize_t)unit : pread(s->direct_fd, s->disk + at, unit, (off_t)(offset + at));
        if (got < 0 ? errno != EIO
                    : got != (ssize_t)unit || !memcmp(s->disk + at, memory + at, unit))
            continue;
        memcpy(s->disk + at, memory + at, unit);
        ssize_t put = pwrite(s->fd, s->disk + at, unit, (off_t)(offset + at));
        if (put != (ssize_t)unit)
            return put < 0 ? errno : EIO;
        s->rewritten++;
    }
    return 0;
}

err_t kv_scrub_cached(struct kv_txn *t, uint64_t *page, size_t bytes, uint64_t *rewritten)
{
    struct kv_env *e = t->env;
    char path[KV_FILE_PATH_BYTES];
    kv_path_of(path, e->directory, "data.mdb");
    struct scrubbing s = {.file = &e->file, .system_page = (size_t)sysconf(_SC_PAGESIZE)};
    uint64_t offset = *page * e->file.page_bytes;
    uint64_t end = kv_file_pages(&e->file) * e->file.page_bytes;
    TRY(kv_translate(e, mdb_env_get_fd(e->env, &s.fd)));
    /* A file system without direct I/O cannot be asked. */
    s.direct_fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
    s.disk = aligned_alloc(s.system_page, CHUNK_BYTES);
    ensure(s.disk != NULL);
    int rc = 0;
    for (size_t done = 0, read; s.direct_fd >= 0 && rc == 0 && offset < end && done < bytes;
         offset += CHUNK_BYTES, done += read + s.system_page)
        rc =
            scrub_chunk(&s, offset, end - offset < CHUNK_BYTES ? end - offset : CHUNK_BYTES, &read);
    if (rc == 0 && s.rewritten && fdatasync(s.fd) != 0)
        rc = errno;
    *page = s.direct_fd >= 0 && offset < end ? offset / e->file.page_bytes : 0;
    *rewritten += s.rewritten;
    if (s.direct_fd >= 0)
        close(s.direct_fd);
    free(s.disk);
    return kv_translate(e, rc);
}
