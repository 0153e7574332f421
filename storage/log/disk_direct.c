/* See disk_direct.h. */
#include "storage/log/disk_direct.h"

enum { BLOCK = DISK_BLOCK_BYTES, WRITE_BYTES_MAX = 1 << 20 };

/* The blocks that were written last: bytes [from, to) of the file. */
struct disk_direct {
    uint8_t *blocks;
    uint64_t from, to;
};

void disk_direct_begin(struct disk_file *f, uint64_t size)
{
    if (size % BLOCK != 0)
        return;
    f->direct = xcalloc(1, sizeof *f->direct);
    f->direct->blocks = disk_blocks_new(WRITE_BYTES_MAX);
    if (f->direct->blocks == NULL || !f->disk->ops->set_direct(f, true))
        disk_direct_free(f);
}

void disk_direct_free(struct disk_file *f)
{
    if (f->direct && f->direct->blocks)
        disk_blocks_free(f->direct->blocks, WRITE_BYTES_MAX);
    free(f->direct);
    f->direct = NULL;
}

static err_t read_block(struct disk_file *f, uint64_t at, uint8_t *out)
{
    size_t got;
    TRY(f->disk->ops->read(f, at, out, BLOCK, &got));
    memset(out + got, 0, BLOCK - got);
    return OK;
}

/* Makes the blocks those in which the data lies, as they are to become. */
static err_t lay_blocks(struct disk_file *f, uint64_t offset, struct bytes data)
{
    struct disk_direct *d = f->direct;
    uint64_t end = offset + data.n, from = offset - offset % BLOCK, to = end + -end % BLOCK;
    bool needs_first = offset != from || end < from + BLOCK;
    bool has_first = from >= d->from && from < d->to;
    if (needs_first && has_first && from != d->from)
        memcpy(d->blocks, d->blocks + (from - d->from), BLOCK);
    d->from = d->to = from;
    if (needs_first && !has_first)
        TRY(read_block(f, from, d->blocks));
    if (end != to && to - from > BLOCK)
        TRY(read_block(f, to - BLOCK, d->blocks + (to - BLOCK - from)));
    memcpy(d->blocks + (offset - from), data.p, data.n);
    d->to = to;
    return OK;
}

/* After any error the file is written through the cache. A write that failed may have spoilt all of
 * its blocks, also what was synced in them: so the cache gets them whole, and the next start finds
 * them there as after a sync that failed. ERR_INVALID: the system has refused direct I/O. */
static err_t write_blocks(struct disk_file *f, uint64_t offset, struct bytes data)
{
    const struct disk_ops *ops = f->disk->ops;
    struct disk_direct *d = f->direct;
    err_t err = lay_blocks(f, offset, data);
    struct bytes blocks = bytes_of(d->blocks, (size_t)(d->to - d->from));
    if (err == OK)
        err = ops->write(f, d->from, blocks);
    if (err == OK)
        return OK;
    if (ops->set_direct(f, false) && blocks.n)
        (void)!ops->write(f, d->from, blocks);
    disk_direct_free(f);
    return err;
}

err_t disk_write(struct disk_file *f, uint64_t offset, struct bytes data)
{
    while (f->direct && data.n) {
        size_t room = WRITE_BYTES_MAX - offset % BLOCK, n = data.n < room ? data.n : room;
        err_t err = write_blocks(f, offset, bytes_of(data.p, n));
        if (err == ERR_INVALID)
            break;
        TRY(err);
        data = bytes_skip(data, n);
        offset += n;
    }
    return data.n ? f->disk->ops->write(f, offset, data) : OK;
}
