/* A share of the reserve: a file of real blocks, which are given to who frees space, or keeps the
 * node's state, when the disk has none. Nobody else gets them: they are lent for one transaction
 * or one small compaction, and what is left is taken back at once.
 *
 * Any thread may call anything but reserve_open() and reserve_close(). A share that is NULL lends
 * nothing. Nothing here fails: a share that cannot be made or filled is as large as it can be. */
#ifndef STORAGE_RESERVE_H
#define STORAGE_RESERVE_H

#include "storage/log/disk.h"

struct reserve;

struct reserve_options {
    struct disk *disk;
    /* Is made when missing. */
    const char *directory;
    const char *name;
    /* Of the share, and what one transaction may need of it. */
    uint64_t bytes, portion_bytes;
    /* The limit for reserve_enlarge(), or 0 if the share does not grow. One that grows keeps the
     * size that its file had in the last process, unless that is above the limit. Its portion is
     * always half of it. */
    uint64_t bytes_max;
};

/* Returns the share, as full as the disk allows. The strings are copied. */
struct reserve *reserve_open(const struct reserve_options *o);
/* The file stays. */
void reserve_close(struct reserve *r);

/* Raises the size of a share that grows to at least so many bytes. One thread at a time calls
 * it. */
void reserve_enlarge(struct reserve *r, uint64_t bytes);

/* The purpose decides how much of the share a borrower may use up: see reserve.c. */
enum reserve_purpose {
    RESERVE_FOR_JOB, /* a flush, a sweep, a purge or a cleanup */
    RESERVE_FOR_SNAPSHOT,
    RESERVE_FOR_LOG,
    RESERVE_FOR_COMPACTION,
    RESERVE_FOR_DROP, /* and for TRUNCATE */
    RESERVE_FOR_STATE,
};
/* Gives the disk as much as it lacks to have a portion free. reserve_take_back() must follow. */
void reserve_lend(struct reserve *r, enum reserve_purpose purpose);
/* Does the same for so many bytes, instead of a portion. */
void reserve_lend_bytes(struct reserve *r, enum reserve_purpose purpose, uint64_t bytes);
void reserve_take_back(struct reserve *r);
/* Takes from the disk what the share lacks, unless some is lent just now. */
void reserve_fill(struct reserve *r);
/* True if so much is at most a quarter of what the share has. */
bool reserve_is_enough(const struct reserve *r, uint64_t bytes);
uint64_t reserve_lacks(const struct reserve *r);

#endif
