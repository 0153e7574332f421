/* Reads all entries of a table in a file that a snapshot has linked, and checks them as a copy
 * checks those that it writes. Any one thread may do that. */
#ifndef STORAGE_JOBS_FILE_CHECK_H
#define STORAGE_JOBS_FILE_CHECK_H

#include "storage/kv/kv.h"

/* The caller sets env, which then belongs to the check, and slot. The rest is zero. */
struct file_check {
    struct kv_env *env;
    uint32_t slot;
    struct kv_txn *reader;
    struct kv_cursor *cursor;
    /* Read so far. */
    uint64_t bytes;
};
/* Reads about bytes_max more. Returns ERR_CORRUPT or ERR_IO. */
err_t file_check_step(struct file_check *c, size_t bytes_max, bool *done) MUST_USE;
/* Closes the file, if there is one, and zeroes the check. */
void file_check_end(struct file_check *c);

#endif
