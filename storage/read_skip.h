/* Lets a read (read.c) skip the level's dead pieces, whose rows a purge would remove right now.
 *
 * The answer is then that of a replica which has purged these rows. A row of which a memtable or a
 * run has a part is never skipped: a flush would still apply the level's tombstones to that part,
 * so a read must not show it in the meantime. The thread is the store's. */
#ifndef STORAGE_READ_SKIP_H
#define STORAGE_READ_SKIP_H

#include "storage/source.h"

struct store;

struct read_skip {
    /* NULL: nothing is skipped. */
    const struct store *store;
    /* The times of the piece that was tried last. Each piece is tried once. */
    const uint8_t *tried;
    /* The number of skipped pieces that the read has not counted against its budget yet. */
    uint32_t pieces;
};

/* Moves the level, which is the last source, past the dead pieces that it stands in. The read is in
 * the partition of that token. An answer with tombstones skips nothing above digest_horizon_s.
 * *last_ck is copied into the arena if the level moves. Returns the errors of a source. */
err_t read_skip_dead(struct read_skip *skip, struct source *sources, size_t count,
                     struct token token, int64_t digest_horizon_s, struct arena *a,
                     struct bytes *last_ck) MUST_USE;

#endif
