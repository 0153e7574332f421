/* See commitlog_next.h. */
#include "storage/log/commitlog_next.h"

#include "storage/log/commitlog.h"

/* What a step writes and syncs at most: the log's own syncs wait for the disk meanwhile. */
enum { STEP_BYTES = 1 << 20 };

err_t commitlog_write_header(struct disk *d, struct disk_file *f,
                             const struct log_segment_header *h)
{
    uint8_t header[LOG_HEADER_BYTES];
    log_header_store(header, h);
    TRY(disk_write(f, 0, bytes_of(header, sizeof header)));
    return d->ops->sync(f);
}

void commitlog_next_discard(struct commitlog_next *n)
{
    if (n->file) {
        n->disk->ops->close(n->file);
        (void)!n->disk->ops->unlink(n->disk, n->path);
    }
    n->file = NULL;
}

static err_t make(struct commitlog_next *n)
{
    const struct disk_ops *ops = n->disk->ops;
    uint64_t size = 0;
    err_t err = ops->open(n->disk, n->path, n->is_new, &n->file);
    if (err != OK) {
        n->file = NULL;
        return err;
    }
    if (n->is_new)
        TRY(ops->preallocate(n->file, n->bytes));
    TRY(ops->size(n->file, &size));
    n->filled = n->is_new ? LOG_HEADER_BYTES : n->bytes;
    if (n->is_direct)
        disk_direct_begin(n->file, size);
    return size == n->bytes ? commitlog_write_header(n->disk, n->file, &n->header) : ERR_IO;
}

static err_t fill(struct commitlog_next *n)
{
    static uint8_t zeros[STEP_BYTES]; /* never written: it takes no memory */
    uint64_t left = n->bytes - n->filled, step = STEP_BYTES - n->filled % DISK_BLOCK_BYTES;
    uint64_t some = left < step ? left : step;
    TRY(disk_write(n->file, n->filled, bytes_of(zeros, (size_t)some)));
    n->filled += some;
    return n->disk->ops->sync(n->file);
}

/* When it fails there is none: who needs the next segment makes it then, and hears why not. */
void commitlog_next_run(struct commitlog_next *n)
{
    enum next_state asked = NEXT_ASKED;
    if (!__atomic_compare_exchange_n(&n->state, &asked, NEXT_RUNS, false, __ATOMIC_ACQ_REL,
                                     __ATOMIC_ACQUIRE))
        return;
    if ((n->file ? fill(n) : make(n)) != OK)
        commitlog_next_discard(n);
}
