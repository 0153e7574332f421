/* See reserve.h. The file is never synced: after a crash it is filled anew. */
#include "storage/reserve.h"

#include "cql/base/order.h"

#include <stdio.h>
#include <stdlib.h>

enum { PATH_BYTES = 1024 + 64, BLOCK_BYTES = 4096 };

/* How many quarters of the share each purpose may use up. */
static const uint8_t quarters[] = {
    /* These may never return the space. */
    [RESERVE_FOR_JOB] = 2,
    [RESERVE_FOR_SNAPSHOT] = 2,
    /* Flushes wait for the commit log, and a compaction returns what it borrows. */
    [RESERVE_FOR_LOG] = 3,
    [RESERVE_FOR_COMPACTION] = 3,
    /* An operator needs these to free space. */
    [RESERVE_FOR_DROP] = 4,
    [RESERVE_FOR_STATE] = 4,
};

struct reserve {
    struct disk *disk;
    struct disk_file *file; /* NULL: it could not be made yet */
    uint64_t portion_bytes, bytes_max;
    /* All four are atomic. `busy` is held while the file's size changes. */
    uint64_t bytes, has;
    uint32_t borrowers;
    bool busy;
    char directory[PATH_BYTES], path[PATH_BYTES];
};

static bool try_hold(struct reserve *r)
{
    return !__atomic_exchange_n(&r->busy, true, __ATOMIC_SEQ_CST);
}

static void let_go(struct reserve *r)
{
    __atomic_store_n(&r->busy, false, __ATOMIC_SEQ_CST);
}

static uint64_t has_bytes(const struct reserve *r)
{
    return __atomic_load_n(&r->has, __ATOMIC_RELAXED);
}

static uint64_t full_bytes(const struct reserve *r)
{
    return __atomic_load_n(&r->bytes, __ATOMIC_RELAXED);
}

static void raise_to(struct reserve *r, uint64_t bytes)
{
    if (bytes > full_bytes(r))
        __atomic_store_n(&r->bytes, bytes / BLOCK_BYTES * BLOCK_BYTES, __ATOMIC_RELAXED);
}

static void cut(struct reserve *r, uint64_t bytes)
{
    if (r->disk->ops->truncate(r->file, bytes) == OK)
        __atomic_store_n(&r->has, bytes, __ATOMIC_RELAXED);
}

/* A copy of a data directory may have holes for blocks, so all of the file is asked for. */
static void grow(struct reserve *r, uint64_t bytes)
{
    if (bytes && r->disk->ops->preallocate(r->file, bytes) == OK)
        __atomic_store_n(&r->has, bytes, __ATOMIC_RELAXED);
    else
        cut(r, has_bytes(r));
}

static bool open_file(struct reserve *r)
{
    const struct disk_ops *ops = r->disk->ops;
    struct disk_file *file;
    uint64_t size = 0;
    err_t err = ops->open(r->disk, r->path, false, &file);
    if (err == ERR_NOT_FOUND && full_bytes(r) && ops->make_directory(r->disk, r->directory) == OK)
        err = ops->open(r->disk, r->path, true, &file);
    if (err != OK)
        return false;
    r->file = file;
    if (ops->size(file, &size) == OK && size <= r->bytes_max)
        raise_to(r, size);
    if (size > full_bytes(r))
        cut(r, full_bytes(r));
    grow(r, min_u64(size, full_bytes(r)));
    return true;
}

struct reserve *reserve_open(const struct reserve_options *o)
{
    struct reserve *r = xcalloc(1, sizeof *r);
    r->disk = o->disk;
    r->bytes = o->bytes / BLOCK_BYTES * BLOCK_BYTES;
    r->portion_bytes = o->portion_bytes;
    r->bytes_max = o->bytes_max;
    snprintf(r->directory, sizeof r->directory, "%s", o->directory);
    snprintf(r->path, sizeof r->path, "%s/%s", o->directory, o->name);
    if (open_file(r))
        reserve_fill(r);
    return r;
}

void reserve_close(struct reserve *r)
{
    if (r && r->file)
        r->disk->ops->close(r->file);
    free(r);
}

void reserve_enlarge(struct reserve *r, uint64_t bytes)
{
    raise_to(r, min_u64(bytes, r->bytes_max));
    reserve_fill(r);
}

void reserve_lend(struct reserve *r, enum reserve_purpose purpose)
{
    if (r)
        reserve_lend_bytes(r, purpose, r->bytes_max ? full_bytes(r) / 2 : r->portion_bytes);
}

/* Returns what the disk lacks to have so many bytes free, or 0 if that is unknown. */
static uint64_t disk_lacks(const struct reserve *r, uint64_t bytes)
{
    uint64_t free_bytes;
    if (r->disk->ops->free_bytes(r->disk, r->directory, &free_bytes) != OK)
        return 0;
    return bytes - min_u64(bytes, free_bytes);
}

void reserve_lend_bytes(struct reserve *r, enum reserve_purpose purpose, uint64_t bytes)
{
    if (r == NULL)
        return;
    __atomic_add_fetch(&r->borrowers, 1, __ATOMIC_SEQ_CST);
    /* All job threads come here, and must not spin for each other while the disk has room. A
     * reserve_fill() that sets `busy` after this load sees the borrower, and takes nothing. */
    if (!__atomic_load_n(&r->busy, __ATOMIC_SEQ_CST) && disk_lacks(r, bytes) == 0)
        return;
    while (!try_hold(r)) /* for two system calls of another thread */
        ;
    uint64_t has = has_bytes(r), stays = full_bytes(r) / 4 * (4 - quarters[purpose]);
    uint64_t loan = has > stays ? min_u64(has - stays, disk_lacks(r, bytes)) : 0;
    if (loan)
        cut(r, (has - loan) / BLOCK_BYTES * BLOCK_BYTES);
    let_go(r);
}

void reserve_take_back(struct reserve *r)
{
    if (r == NULL)
        return;
    __atomic_sub_fetch(&r->borrowers, 1, __ATOMIC_SEQ_CST);
    reserve_fill(r);
}

void reserve_fill(struct reserve *r)
{
    uint64_t free_bytes;
    if (reserve_lacks(r) == 0 || !try_hold(r))
        return;
    if (__atomic_load_n(&r->borrowers, __ATOMIC_SEQ_CST) == 0 && (r->file || open_file(r)) &&
        r->disk->ops->free_bytes(r->disk, r->directory, &free_bytes) == OK &&
        free_bytes >= BLOCK_BYTES)
        grow(r, has_bytes(r) + min_u64(reserve_lacks(r), free_bytes / BLOCK_BYTES * BLOCK_BYTES));
    let_go(r);
}

bool reserve_is_enough(const struct reserve *r, uint64_t bytes)
{
    return r && bytes <= has_bytes(r) / 4;
}

uint64_t reserve_lacks(const struct reserve *r)
{
    if (r == NULL)
        return 0;
    uint64_t bytes = full_bytes(r);
    return bytes - min_u64(bytes, has_bytes(r));
}
