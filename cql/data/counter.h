/* Counters: what their cells hold, and how an update becomes what is written.
 *
 * The value of a counter's cell is one *entry* for each shard that has counted there, by ascending
 * id: id 16 bytes, clock be64, count be64 (both signed). Readers see the sum of the counts. Of two
 * entries with one id the one with the higher clock counts, so merging one again changes nothing. A
 * deletion covers the entries with a clock up to its timestamp, one by one. The cell's timestamp is
 * the newest clock in it.
 *
 * `c = c + n` makes a *delta*: a cell with the 8 bytes of n in place of entries. Deltas add up, so
 * they must never be written, hinted or sent again: only an *update* holds them, a mutation that is
 * sent once, to the leader, which makes entries of its deltas (server/parts/counters.h). */
#ifndef CQL_DATA_COUNTER_H
#define CQL_DATA_COUNTER_H

#include "cql/data/read.h"

enum { COUNTER_ID_BYTES = 16, COUNTER_ENTRY_BYTES = 32, COUNTER_DELTA_BYTES = 8 };

/* --- Entries ---------------------------------------------------------------------------------- */

/* True if the value holds at least one entry, all in order, and the newest has that clock. */
bool counter_is_valid(struct bytes value, int64_t timestamp);
/* Adds the counts up, which may wrap around as in Cassandra. Returns ERR_CORRUPT if there is part
 * of an entry. */
err_t counter_total(struct bytes value, int64_t *out) MUST_USE;
/* Walks the union of two values without the entries that a deletion at covered_us covers, and
 * appends it to out unless that is NULL. Returns its size. Both must be of whole entries. */
size_t counter_union(struct bytes a, struct bytes b, int64_t covered_us, struct buf *out);
/* True if a live cell, which is newer than a deletion at covered_us, has entries that are not. */
bool counter_is_partly_covered(const struct cell *c, int64_t covered_us);
/* Writes the cell of the merge of two live cells (b may be NULL), at least one of which is newer
 * than covered_us. Returns ERR_CORRUPT if one has part of an entry. */
err_t counter_put_merged(struct row_builder *out, const struct cell *a, const struct cell *b,
                         int64_t covered_us) MUST_USE;

/* --- Updates ---------------------------------------------------------------------------------- */

/* Appends the body that does to a row what two bodies of updates do together, as of one statement
 * or batch: deltas add up, and a deletion wins. */
err_t counter_join(struct bytes a, struct bytes b, struct buf *out) MUST_USE;

/* Says what must be read before the update can be applied: rows, whose slices lie in the arena, the
 * static row or nothing. Returns ERR_CORRUPT if its rows are not in order. */
err_t counter_reads(struct bytes ops, struct arena *a, struct slice **slices, size_t *slices_count,
                    bool *want_static) MUST_USE;

/* Who applies an update. */
struct counter_leader {
    uint8_t id[COUNTER_ID_BYTES];
    /* Its time, which no earlier update of its had. */
    int64_t clock_us;
    struct wall_us now;
};
/* Appends the mutation that an update makes of what the leader has: `existing` is the answer to the
 * read that counter_reads() asks for, with tombstones. Deltas become the leader's entries, newer
 * than all that deletes them; deletions become newer than what they delete. *entries: the most that
 * a cell has from now on. The arena is for scratch. Returns ERR_CORRUPT if something is
 * malformed. */
err_t counter_apply(const struct counter_leader *l, const struct table *t, struct bytes update,
                    struct bytes existing, struct arena *a, struct buf *out,
                    size_t *entries) MUST_USE;

#endif
