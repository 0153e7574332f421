/* Writes that go past the system's cache (O_DIRECT), for a file that is synced after each of them:
 * the system then neither copies them into its pages, nor has to find these again. Such writes must
 * be of whole blocks, so what stands beside the data in its first and last block is written again,
 * unchanged. A cache does the same with its pages: a block that a power loss tears has in each
 * sector what was there before, or that and more.
 *
 * A direct write is not durable before the sync: the disk has a cache too. */
#ifndef STORAGE_LOG_DISK_DIRECT_H
#define STORAGE_LOG_DISK_DIRECT_H

#include "storage/log/disk.h"

enum { DISK_BLOCK_BYTES = 4096 };

/* Has disk_write() go past the cache from now on, unless the system refuses that, or `size` is not
 * whole blocks. The file has that size, keeps it, and is written by one thread at a time and by
 * disk_write() alone. */
void disk_direct_begin(struct disk_file *f, uint64_t size);
/* Frees what that has taken, if anything. A disk's close() calls it. */
void disk_direct_free(struct disk_file *f);
/* As the disk's write(). It reads nothing if the data begins in a block of the write before, and
 * ends in that same block or with a whole one. */
err_t disk_write(struct disk_file *f, uint64_t offset, struct bytes data) MUST_USE;

#endif
