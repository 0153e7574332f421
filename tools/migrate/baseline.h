/* The baseline of a table on disk: for each row, hashes of what the runs so far have left on both
 * sides (decide.h). It is in the directory <state file>.baseline/<ID of the table at TO>/:
 *
 *   <range>       the records of one token range of state.h, sorted by key; absent if it has none
 *   <range>.new   the beginning of its next version, while a worker goes through the range
 *   complete      exists if every row that was ever copied has a record
 *
 *   record = length be32, CRC32C be32, key lstr, value
 *
 * A key begins with the row's token. The value is defined in diff_row.c. A worker reads the records
 * in step with the rows, so its memory does not depend on the size of the table.
 *
 * The errors are ERR_CORRUPT and ERR_CONFIG, which a worker does not retry. Both have a message. */
#ifndef TOOLS_MIGRATE_BASELINE_H
#define TOOLS_MIGRATE_BASELINE_H

#include "cql/base/buf.h"

#include <limits.h>
#include <stdio.h>

/* Returns the directory of a table's baseline, in a. */
const char *baseline_directory(const char *state_path, const uint8_t id[16], struct arena *a);
/* Creates the directory if it is missing. With `clears`, removes what is in it. */
err_t baseline_prepare(const char *directory, bool clears, struct fail *fail) MUST_USE;
bool baseline_is_complete(const char *directory, struct arena *a);
err_t baseline_set_complete(const char *directory, struct fail *fail) MUST_USE;

struct baseline_reader {
    FILE *file;
    struct buf record;
    struct bytes key, value; /* of the current record; the key is null at the end */
};

/* One range, for one thread. It starts zeroed. */
struct baseline {
    bool was_interrupted; /* the last attempt at this range did not finish */
    struct buf pending;   /* the records since baseline_commit() */
    struct baseline_reader old;
    FILE *new;
    char path[PATH_MAX], new_path[PATH_MAX];
};

/* Appends the beginning of a key. */
void baseline_put_token(struct buf *key, int64_t token);

/* Begins to replace the records whose tokens are greater than `after`. */
err_t baseline_open(struct baseline *b, const char *directory, uint32_t range, int64_t after,
                    struct fail *fail) MUST_USE;
/* Keys must be asked for in ascending order. *out is null if there is no record, and is valid until
 * the next call. A record is dropped unless it is put again. */
err_t baseline_get(struct baseline *b, struct bytes key, struct bytes *out,
                   struct fail *fail) MUST_USE;
void baseline_put(struct baseline *b, struct bytes key, struct bytes value);
/* Writes the records that were put. TO must have acknowledged the writes that they describe. */
err_t baseline_commit(struct baseline *b, struct fail *fail) MUST_USE;
/* Keeps the old records whose tokens are greater than `last`, syncs the file and closes it. */
err_t baseline_finish(struct baseline *b, int64_t last, struct fail *fail) MUST_USE;
/* Frees everything, at any point. The next baseline_open() finds what was committed. */
void baseline_close(struct baseline *b);

#endif
