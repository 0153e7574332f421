/* Finds out whether a table's level is still what an earlier snapshot has copied, and links that
 * copy into a new snapshot. FORMAT.md specifies the files, under "Snapshots". Any one thread may
 * call these functions. */
#ifndef STORAGE_JOBS_SAVED_LEVEL_H
#define STORAGE_JOBS_SAVED_LEVEL_H

#include "storage/jobs/file_check.h"
#include "storage/store.h"

struct level_table;

/* Appends the *fingerprint* of the table in that slot, as the reader of s's environment sees it.
 * Levels with equal fingerprints have the same entries. It appends nothing unless the table has a
 * whole and trusted Merkle tree, all of which it reads. */
void saved_level_fingerprint(const struct store *s, struct kv_txn *reader, uint32_t slot,
                             struct buf *out);
/* Stores a fingerprint beside the copy in the directory, unless it is empty. The file is not
 * synced. Returns ERR_DISK_FULL or ERR_IO. */
err_t saved_level_note(const char *directory, struct bytes fingerprint) MUST_USE;

struct saved_level {
    /* Set by the caller: the directory of the earlier copy, and that of the new snapshot. */
    const char *earlier, *directory;
    size_t map_bytes;
    struct file_check check;
    size_t file_bytes;
};
/* Links the earlier copy if it has that fingerprint, and opens it. False if it has another, or if
 * anything fails. The copy may have been damaged since, so l->check is to be completed next. */
bool saved_level_link(struct saved_level *l, struct bytes fingerprint,
                      const struct level_table *record);
/* Closes the copy. Unless it `stays`, its links are removed. */
void saved_level_end(struct saved_level *l, bool stays);

#endif
