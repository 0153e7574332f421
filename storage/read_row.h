/* One row of a read (read.c): what its sources have of it, merged into what the reader is to see.
 *
 * Of a wide row only the cells are merged that the reader looks at (struct projection). Where none
 * of them lives, the row may still live by another one: a few more cells mostly tell, else all of
 * it is read. The thread is the store's. */
#ifndef STORAGE_READ_ROW_H
#define STORAGE_READ_ROW_H

#include "storage/source.h"

enum { SOURCES_MAX = 2 + RUNS_MAX + 1 };

/* Buffers that reads reuse. Zeroed at first. */
struct read_scratch {
    struct buf merged, other, cleaned, ops, ranges, path;
    struct body_scratch of_sources[SOURCES_MAX];
};
void read_scratch_free(struct read_scratch *s);
/* Frees them if large rows have made them too large to keep. */
void read_scratch_trim(struct read_scratch *s);

struct row_reader {
    const struct read_command *cmd;
    struct read_scratch *scratch;
    /* Atoms of the last row that were met and dropped: within their grace period, and beyond it. */
    uint64_t dead, lapsed;
    /* True once a row was large. */
    bool met_large;
};

/* Returns the deletion time before which a read does not count tombstones against its limits. As in
 * Cassandra, these are the ones beyond their grace period, and here also outlived ones. The entries
 * of an index have none. */
static inline int64_t read_lapsed_s(const struct read_command *cmd)
{
    return cmd->table->base ? INT64_MIN : table_lapsed_s(cmd->table, cmd->now_s);
}

/* True if a body is what the reader is to see, as it is. Where rows are only counted, that they are
 * there is enough: a marker that does not expire says it at once, and *body is made empty. */
static inline bool read_row_passes(const struct read_command *cmd, struct bytes *body)
{
    if (cmd->with_tombstones || cmd->table->dropped_count)
        return false;
    if (cmd->bodies_unneeded && body->n && body->p[0] == ROW_MARKER) {
        *body = bytes_str("");
        return true;
    }
    return row_is_plain(*body, cmd->now_s);
}

/* Merges one or more bodies under a covering deletion, and drops what the reader is not to see.
 * *out is one of them, or in the scratch, or BYTES_NULL when nothing is left. Returns
 * ERR_CORRUPT. */
err_t read_row_merge(struct row_reader *r, const struct bytes *bodies, size_t count,
                     struct deletion covering, struct bytes *out) MUST_USE;
/* Does the same for the row that these sources stand on. May also return ERR_IO. */
err_t read_row(struct row_reader *r, struct source *const *having, size_t count,
               struct deletion covering, struct bytes *out) MUST_USE;

#endif
