/* The *copied* items of a store: the mutations and pieces that were streamed to it, and that wait
 * for a flush to write them to the level. They lie in one buffer, each behind its length (be32).
 *
 * A piece is unpacked once, when it arrives, and waits together with all that the flush must know
 * of its rows. The flush goes through the buffer twice. First it has the level adopt pieces
 * (level/whole_piece.h). Then it merges the mutations, and the rows of the pieces that were not
 * adopted. The order does not matter, because merging is commutative. */
#ifndef STORAGE_JOBS_COPIED_H
#define STORAGE_JOBS_COPIED_H

#include "storage/jobs/merge.h"
#include "storage/stream_piece.h"

/* Memory for copied_put_piece(). It is zeroed at first. */
struct copied_scratch {
    struct buf times, tokens, sums;
};
void copied_scratch_free(struct copied_scratch *s);

/* Appends a streamed piece, which the reader has unpacked and validated. Returns false, and appends
 * nothing, if the piece has cells of dropped columns or its times cannot be stored. */
bool copied_put_piece(struct buf *copied, const struct table *t, struct bytes item,
                      const struct stream_reader *reader, struct copied_scratch *scratch);

struct copied_item {
    struct uuid table_id;
    uint64_t incarnation;
    /* The least and the greatest token of its rows. */
    struct token first, last;
    struct bytes bytes;
    /* The offset of the next item. */
    size_t end;
};
/* Reads the item at an offset. Returns false at the end of the buffer. */
bool copied_item_at(struct bytes copied, size_t at, struct copied_item *out);

enum copied_pass { COPIED_ADOPT, COPIED_MERGE, COPIED_PASSES };
/* Moves *at to the first item from there on that the pass has to write, and returns it. Returns
 * false if there is none. COPIED_MERGE must not begin before COPIED_ADOPT has ended. */
bool copied_next(struct bytes copied, enum copied_pass pass, size_t *at, struct copied_item *out);
/* Writes the items from *at on while they are of the rules' table and the transaction has room, and
 * moves *at behind them. The writer must be used for nothing else. The buffer notes which pieces
 * were adopted, so the items of a transaction that fails must be written again from the same
 * offset. The other arguments are those of merge_copied(). */
err_t copied_write(struct buf *copied, enum copied_pass pass, size_t *at, struct level_writer *w,
                   const struct merge_rules *rules, uint64_t work_max, uint64_t *work,
                   uint64_t *corrupt_count) MUST_USE;

#endif
