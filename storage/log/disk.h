/* The system calls of the commit log, the reserve and vector indexes behind a table of functions,
 * so that the same code runs on a real file system and on a simulated one that loses power, fills
 * up or fails at any call.
 *
 * Paths are whole paths. Every function returns OK, ERR_NOT_FOUND, ERR_DISK_FULL or ERR_IO; after
 * an error disk->error holds the errno for the message. Threads may share a real disk. One thread
 * at a time uses a file, but for a background sync, which also writes the segment's header. */
#ifndef STORAGE_LOG_DISK_H
#define STORAGE_LOG_DISK_H

#include "cql/base/buf.h"
#include "cql/base/prng.h"

struct disk;
struct disk_file;

struct disk_ops {
    /* Opens a file, which must exist; with create it is made, or emptied. */
    err_t (*open)(struct disk *d, const char *path, bool create, struct disk_file **out);
    void (*close)(struct disk_file *f);
    /* Makes room for bytes [0, size) and makes the file that long; what is new reads as zeros. */
    err_t (*preallocate)(struct disk_file *f, uint64_t size);
    /* Makes the file shorter, and gives its blocks back. */
    err_t (*truncate)(struct disk_file *f, uint64_t size);
    /* Writes all of data. After an error any part of it may have been written. */
    err_t (*write)(struct disk_file *f, uint64_t offset, struct bytes data);
    /* Reads n bytes; *got is less at the end of the file. */
    err_t (*read)(struct disk_file *f, uint64_t offset, void *p, size_t n, size_t *got);
    /* Has writes and reads go past the system's cache, or through it again; false if the system
     * refuses. Direct ones are of whole blocks, in memory of disk_blocks_new(), and may still be
     * refused, with ERR_INVALID. disk_direct.h sees to all that. */
    bool (*set_direct)(struct disk_file *f, bool on);
    err_t (*size)(struct disk_file *f, uint64_t *out);
    /* Returns an offset behind which all bytes are zeros that need not be read: the size, or less
     * for a preallocated file. */
    err_t (*data_end)(struct disk_file *f, uint64_t *out);
    /* Makes the content durable, and what is needed to read it back (fdatasync). After a failure
     * nothing written before it can be made durable by another sync: the kernel tells an error once
     * and calls the pages clean. */
    err_t (*sync)(struct disk_file *f);
    err_t (*rename)(struct disk *d, const char *from, const char *to);
    err_t (*unlink)(struct disk *d, const char *path);
    /* Makes creations, renames and unlinks in the directory durable. */
    err_t (*sync_directory)(struct disk *d, const char *directory);
    /* Returns OK also when the directory exists. */
    err_t (*make_directory)(struct disk *d, const char *directory);
    /* Calls each with the name (no path) of every regular file, in no order. */
    err_t (*list)(struct disk *d, const char *directory, void (*each)(void *ctx, const char *name),
                  void *ctx);
    /* *out is UINT64_MAX if the file system reports no size, as ramfs does. */
    err_t (*free_bytes)(struct disk *d, const char *directory, uint64_t *out);
    /* Maps the first bytes of a file that no longer changes. The mapping outlives the handle. */
    err_t (*map)(struct disk_file *f, size_t size, struct bytes *out);
    void (*unmap)(struct bytes mapping);
    /* Has a part of a mapping read into memory, so that touching it neither waits nor fails. Unless
     * it may wait, it only starts the read, and returns ERR_WOULD_BLOCK. */
    err_t (*fetch)(struct disk *d, struct bytes part, bool may_wait);
};

struct disk {
    const struct disk_ops *ops;
    /* The errno of the last failure, on whichever thread. */
    _Atomic int error;
};

struct disk_file {
    struct disk *disk;
    struct disk_direct *direct; /* NULL: it is written through the cache */
};

/* Returns memory for direct I/O, or NULL. It is resident once it is used. */
uint8_t *disk_blocks_new(size_t bytes);
void disk_blocks_free(uint8_t *blocks, size_t bytes);

/* Makes d the real disk. There is nothing to free. */
void disk_real_init(struct disk *d);

/* The simulated disk (disk_sim.c): files in memory, each with a durable content and the 512-byte
 * sectors that differ from it. Every call of the table that can fail counts as one operation. */
struct disk_sim;
struct disk_sim *disk_sim_new(void);
void disk_sim_free(struct disk_sim *s);
/* Returns what a commit log is opened with; it is part of s. */
struct disk *disk_sim_disk(struct disk_sim *s);
/* Returns the number of operations so far. */
uint64_t disk_sim_operations(const struct disk_sim *s);
/* Returns how many of them were writes and syncs of files. */
uint64_t disk_sim_writes(const struct disk_sim *s);
/* Lets the operation with this number (from 0) fail with err, and all after it if sticky;
 * UINT64_MAX: none. A failed write leaves a part of its data. A failed sync does what Linux does:
 * what it should have written is still read, but no later sync writes it; it has to be written
 * again. */
void disk_sim_fail_at(struct disk_sim *s, uint64_t operation, err_t err, bool sticky);
/* Sets the room for content: preallocation and growth beyond it return ERR_DISK_FULL. */
void disk_sim_set_capacity(struct disk_sim *s, uint64_t bytes);
/* From now on, every third fetch that may not wait returns ERR_WOULD_BLOCK. */
void disk_sim_set_cold(struct disk_sim *s);
/* Returns a disk that a power loss now could leave, which the caller frees: each file has its
 * durable content, with any of the sectors that no successful sync has written there or not, and
 * the unsynced changes of names are done up to any of them. The same state of the generator gives
 * the same disk. */
struct disk_sim *disk_sim_power_loss(const struct disk_sim *s, struct prng *random);
/* Returns the current content of a file, or BYTES_NULL, for tests that damage what is stored: it
 * may be written through. */
struct bytes disk_sim_content(struct disk_sim *s, const char *path);

#endif
