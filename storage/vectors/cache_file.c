/* See cache_file.h, and storage/FORMAT.md for the bytes. */
#include "storage/vectors/cache_file.h"

#include "cql/base/hash.h"
#include "cql/base/heap.h"
#include "cql/base/order.h"

#define TEMPORARY ".tmp"
enum { VERSION = 1, TRAILER_BYTES = 12 };
enum { WRITE_BYTES = 256 << 10, SYNC_BYTES = 16 << 20 };
enum { PERIOD_US = 8 * 1000 * 1000 };

/* --- The directory ---------------------------------------------------------------------------- */

void cache_directory_init(struct cache_directory *d, struct disk *disk, const char *path)
{
    *d = (struct cache_directory){.disk = disk, .path = xstrdup(path), .period = 1};
}

void cache_directory_free(struct cache_directory *d)
{
    free(d->path);
}

static void next_period(struct cache_directory *d)
{
    uint8_t period = atomic_load_explicit(&d->period, memory_order_relaxed);
    atomic_store_explicit(&d->period, (uint8_t)(period % UINT8_MAX + 1), memory_order_relaxed);
}

void cache_directory_tell_time(struct cache_directory *d, struct mono_us now)
{
    if (now.us - d->period_began.us < PERIOD_US)
        return;
    d->period_began = now;
    next_period(d);
}

/* The caller frees the result. */
static char *path_of(const struct cache_directory *d, const struct cache_name *name,
                     const char *suffix)
{
    struct buf path = {0};
    buf_printf(&path, "%s/%s%s", d->path, name->text, suffix);
    buf_u8(&path, 0);
    return (char *)path.p;
}

static err_t remove_file(struct cache_directory *d, const struct cache_name *name,
                         const char *suffix)
{
    char *path = path_of(d, name, suffix);
    err_t err = d->disk->ops->unlink(d->disk, path);
    free(path);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t cache_directory_remove(struct cache_directory *d, const struct cache_name *name)
{
    TRY(remove_file(d, name, TEMPORARY));
    return remove_file(d, name, "");
}

err_t cache_directory_sync(struct cache_directory *d)
{
    err_t err = d->disk->ops->sync_directory(d->disk, d->path);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* A page is valid only in its own file, and at its own place. */
static uint32_t sum_of(const struct cache_name *name, uint64_t page, struct bytes b)
{
    uint32_t seed = crc32c((uint32_t)page, name->text, strlen(name->text));
    return crc32c(seed, b.p, b.n);
}

/* --- Reading ---------------------------------------------------------------------------------- */

static err_t map_file(struct cache_file *f)
{
    struct disk *disk = f->directory->disk;
    struct disk_file *file;
    uint64_t size;
    char *path = path_of(f->directory, &f->name, "");
    err_t err = disk->ops->open(disk, path, false, &file);
    free(path);
    TRY(err);
    if ((err = disk->ops->size(file, &size)) == OK)
        err = size < TRAILER_BYTES ? ERR_CORRUPT : disk->ops->map(file, size, &f->mapping);
    disk->ops->close(file);
    return err;
}

static err_t fetch(const struct cache_file *f, struct bytes part, bool may_wait)
{
    err_t err = f->directory->disk->ops->fetch(f->directory->disk, part, may_wait);
    if (err == ERR_WOULD_BLOCK)
        next_period(f->directory);
    return err == ERR_IO ? ERR_CORRUPT : err;
}

err_t cache_file_open(struct cache_directory *d, const struct cache_name *name,
                      struct cache_file *f)
{
    *f = (struct cache_file){.directory = d, .name = *name};
    TRY(map_file(f));
    struct bytes trailer = bytes_skip(f->mapping, f->mapping.n - TRAILER_BYTES);
    TRY(fetch(f, trailer, true));
    uint64_t bytes = load_be64(trailer.p),
             pages = (bytes + CACHE_PAGE_BYTES - 1) / CACHE_PAGE_BYTES;
    if (load_be32(trailer.p + 8) != VERSION || bytes > f->mapping.n ||
        f->mapping.n - bytes != pages * sizeof *f->sums + TRAILER_BYTES)
        return ERR_CORRUPT;
    TRY(fetch(f, bytes_skip(f->mapping, bytes), true));
    f->content = bytes_of(f->mapping.p, bytes);
    f->sums = xmalloc((pages + 1) * sizeof *f->sums);
    f->periods = xcalloc(pages + 1, sizeof *f->periods);
    for (uint64_t page = 0; page < pages; page++)
        f->sums[page] = load_be32(f->mapping.p + bytes + page * sizeof *f->sums);
    return OK;
}

void cache_file_close(struct cache_file *f)
{
    if (f->mapping.p)
        f->directory->disk->ops->unmap(f->mapping);
    free(f->sums);
    free((void *)f->periods);
    *f = (struct cache_file){0};
}

static struct bytes pages_of(const struct cache_file *f, uint64_t page, uint64_t count)
{
    struct bytes rest = bytes_skip(f->content, page * CACHE_PAGE_BYTES);
    return bytes_of(rest.p, min_u64(rest.n, count * CACHE_PAGE_BYTES));
}

void cache_file_prefetch(const struct cache_file *f, uint64_t offset, uint64_t bytes)
{
    uint8_t period = atomic_load_explicit(&f->directory->period, memory_order_relaxed);
    uint64_t page = offset / CACHE_PAGE_BYTES;
    uint64_t end =
        (min_u64(offset + bytes, f->content.n) + CACHE_PAGE_BYTES - 1) / CACHE_PAGE_BYTES;
    while (page < end && atomic_load_explicit(&f->periods[page], memory_order_relaxed) == period)
        page++;
    if (page < end)
        (void)fetch(f, pages_of(f, page, end - page), false);
}

err_t cache_file_verify(const struct cache_file *f, uint64_t page, bool may_wait)
{
    struct cache_directory *d = f->directory;
    struct bytes b = pages_of(f, page, 1);
    TRY(fetch(f, b, may_wait));
    if (sum_of(&f->name, page, b) != f->sums[page])
        return ERR_CORRUPT;
    atomic_store_explicit(&f->periods[page], atomic_load_explicit(&d->period, memory_order_relaxed),
                          memory_order_relaxed);
    return OK;
}

err_t cache_file_load(struct cache_directory *d, const struct cache_name *name,
                      struct cache_file *f)
{
    TRY(cache_file_open(d, name, f));
    cache_file_prefetch(f, 0, f->content.n);
    return cache_file_need(f, 0, f->content.n, true);
}

/* --- Writing ---------------------------------------------------------------------------------- */

err_t cache_writer_begin(struct cache_writer *w, struct cache_directory *d,
                         const struct cache_name *name)
{
    *w = (struct cache_writer){.directory = d, .name = *name};
    TRY(d->disk->ops->make_directory(d->disk, d->path));
    char *path = path_of(d, name, TEMPORARY);
    struct disk_file *file;
    err_t err = d->disk->ops->open(d->disk, path, true, &file);
    free(path);
    w->file = err == OK ? file : NULL;
    return err;
}

/* Adds the checksums of the first bytes that are pending. */
static void sum_pages(struct cache_writer *w, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += CACHE_PAGE_BYTES)
        buf_be32(&w->sums,
                 sum_of(&w->name, (w->written + at) / CACHE_PAGE_BYTES,
                        bytes_of(w->pending.p + at, min_u64(CACHE_PAGE_BYTES, bytes - at))));
}

/* One sync of a whole large file would hold up those of the commit log. */
err_t cache_writer_drain(struct cache_writer *w)
{
    const struct disk_ops *ops = w->directory->disk->ops;
    size_t bytes = w->pending.n / CACHE_PAGE_BYTES * CACHE_PAGE_BYTES;
    if (bytes < WRITE_BYTES)
        return OK;
    sum_pages(w, bytes);
    TRY(ops->write(w->file, w->written, bytes_of(w->pending.p, bytes)));
    w->written += bytes;
    memmove(w->pending.p, w->pending.p + bytes, w->pending.n -= bytes);
    if (w->written - w->synced < SYNC_BYTES)
        return OK;
    w->synced = w->written;
    return ops->sync(w->file);
}

err_t cache_writer_end(struct cache_writer *w)
{
    struct disk *disk = w->directory->disk;
    uint64_t bytes = cache_writer_offset(w);
    sum_pages(w, w->pending.n);
    buf_put_bytes(&w->pending, buf_bytes(&w->sums));
    buf_be64(&w->pending, bytes);
    buf_be32(&w->pending, VERSION);
    TRY(disk->ops->write(w->file, w->written, buf_bytes(&w->pending)));
    TRY(disk->ops->sync(w->file));
    char *from = path_of(w->directory, &w->name, TEMPORARY),
         *to = path_of(w->directory, &w->name, "");
    err_t err = disk->ops->rename(disk, from, to);
    free(from);
    free(to);
    TRY(err);
    disk->ops->close(w->file);
    w->file = NULL;
    return cache_directory_sync(w->directory);
}

void cache_writer_free(struct cache_writer *w)
{
    if (w->file) {
        w->directory->disk->ops->close(w->file);
        (void)remove_file(w->directory, &w->name, TEMPORARY); /* see cache_directory_remove() */
    }
    buf_free(&w->pending);
    buf_free(&w->sums);
    w->file = NULL;
}

err_t cache_file_save(struct cache_directory *d, const struct cache_name *name,
                      struct bytes content)
{
    struct cache_writer w;
    err_t err = cache_writer_begin(&w, d, name);
    buf_put_bytes(&w.pending, content);
    if (err == OK)
        err = cache_writer_end(&w);
    cache_writer_free(&w);
    return err;
}
