/* The files of vector indexes. Each is written once, and is then mapped into memory. It has a
 * checksum for each page, which a reader verifies before it uses the page. All that these files
 * hold can be computed again from the rows.
 *
 * Any thread may read a file. */
#ifndef STORAGE_VECTORS_CACHE_FILE_H
#define STORAGE_VECTORS_CACHE_FILE_H

#include "cql/base/time.h"
#include "storage/log/disk.h"

#include <stdatomic.h>

enum { CACHE_PAGE_BYTES = 16 << 10 };

struct cache_name {
    char text[56];
};

struct cache_directory {
    struct disk *disk;
    char *path;
    /* A page that was found in memory and verified is trusted while this stays the same. It changes
     * every few seconds, and whenever a reader misses a page, because the system may then have
     * evicted others too. */
    _Atomic uint8_t period;
    /* Only cache_directory_tell_time() uses it. */
    struct mono_us period_began;
};
void cache_directory_init(struct cache_directory *d, struct disk *disk, const char *path);
void cache_directory_free(struct cache_directory *d);
/* One thread calls this a few times a second. */
void cache_directory_tell_time(struct cache_directory *d, struct mono_us now);
/* Also removes what a failed writer has left of the file. A missing file is no error. Call
 * cache_directory_sync() after the last one. */
err_t cache_directory_remove(struct cache_directory *d, const struct cache_name *name) MUST_USE;
err_t cache_directory_sync(struct cache_directory *d) MUST_USE;

struct cache_file {
    struct cache_directory *directory;
    struct cache_name name;
    struct bytes mapping, content;
    uint32_t *sums;
    /* For each page: the period in which it was last verified, or 0. */
    _Atomic uint8_t *periods;
};
/* Returns ERR_CORRUPT if the file is incomplete or of another version. */
err_t cache_file_open(struct cache_directory *d, const struct cache_name *name,
                      struct cache_file *out) MUST_USE;
/* f may be zeroed, or have failed to open. */
void cache_file_close(struct cache_file *f);
/* Starts to read a part into memory, unless it is trusted to be there. The part is clipped. */
void cache_file_prefetch(const struct cache_file *f, uint64_t offset, uint64_t bytes);
err_t cache_file_verify(const struct cache_file *f, uint64_t page, bool may_wait) MUST_USE;

/* Returns OK if a part of the content may be read now, ERR_CORRUPT if it is damaged or beyond the
 * end, or ERR_WOULD_BLOCK if it is not in memory and the caller may not wait. */
MUST_USE static inline err_t cache_file_need(const struct cache_file *f, uint64_t offset,
                                             uint64_t bytes, bool may_wait)
{
    uint8_t period = atomic_load_explicit(&f->directory->period, memory_order_relaxed);
    if (offset > f->content.n || bytes > f->content.n - offset)
        return ERR_CORRUPT;
    for (uint64_t page = offset / CACHE_PAGE_BYTES; page * CACHE_PAGE_BYTES < offset + bytes;
         page++)
        if (atomic_load_explicit(&f->periods[page], memory_order_relaxed) != period)
            TRY(cache_file_verify(f, page, may_wait));
    return OK;
}
/* Opens a file and verifies all of it. */
err_t cache_file_load(struct cache_directory *d, const struct cache_name *name,
                      struct cache_file *out) MUST_USE;

/* Writes a file under a temporary name. A zeroed one has not begun. */
struct cache_writer {
    struct cache_directory *directory;
    struct cache_name name;
    struct disk_file *file;
    /* The caller appends the content to this. */
    struct buf pending;
    struct buf sums;
    uint64_t written, synced;
};
err_t cache_writer_begin(struct cache_writer *w, struct cache_directory *d,
                         const struct cache_name *name) MUST_USE;
static inline uint64_t cache_writer_offset(const struct cache_writer *w)
{
    return w->written + w->pending.n;
}
/* Writes what is pending, if that is much. */
err_t cache_writer_drain(struct cache_writer *w) MUST_USE;
/* Makes the file durable under its name. */
err_t cache_writer_end(struct cache_writer *w) MUST_USE;
/* Removes the file unless it was ended. */
void cache_writer_free(struct cache_writer *w);
/* Writes a whole file. */
err_t cache_file_save(struct cache_directory *d, const struct cache_name *name,
                      struct bytes content) MUST_USE;

#endif
