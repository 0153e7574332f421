/* The receiver's side of a stream: takes its pieces (stream_piece.h) and mutations. For the
 * shard's thread. */
#ifndef STORAGE_STREAM_TAKE_H
#define STORAGE_STREAM_TAKE_H

#include "storage/jobs/copied.h"

/* Memory for taking pieces, one after another. It is zeroed at first. */
struct piece_taker {
    struct stream_reader reader;
    struct copied_scratch scratch;
    /* The items that the caller has to write in place of the last piece. They are mutations. */
    struct buf mutations;
};
/* It may be used again afterwards. */
void piece_taker_free(struct piece_taker *taker);

/* Validates a piece of the table, and takes it as store_write_copied() takes a mutation. If the
 * piece cannot be stored whole, its rows are left in taker->mutations instead, which is empty
 * otherwise. Returns ERR_CORRUPT if the piece is not valid or has tokens that are not the owner's,
 * and the errors of store_write(). */
err_t store_take_piece(struct store *s, const struct table *t, struct bytes item,
                       const struct token_owner *owner, struct wall_us now,
                       struct piece_taker *taker) MUST_USE;

/* Does what store_write_copied() does with a valid mutation of the table. But rows with stamps from
 * recent_us on go through the memtable, and so into a run if the table is large. A later search for
 * recent entries then need not read the level. INT64_MAX means that no row is recent. */
err_t store_take_mutation(struct store *s, const struct table *t, struct bytes mutation,
                          int64_t recent_us) MUST_USE;

#endif
