/* Dead stretches: ranges of a partition's clustering keys in which a replica has no live row. An
 * answer with tombstones leaves their atoms out, and has a list of their sums instead:
 *
 *   stretches = { lower lstr, upper lstr, sum be64 be64 }*     ascending and disjoint
 *
 * The sum is that of the hashes of the atoms (atom_hash.h), without those behind the read's
 * horizon. It is additive, so replicas that hold the same agree even if they have left out
 * different stretches. A range tombstone adds a hash at its lower bound and subtracts one at its
 * upper bound, so that cutting it in two changes nothing. The partition's deletion and its static
 * row are never part of a stretch.
 *
 * All commands here are of one key. All functions return ERR_CORRUPT for malformed input. */
#ifndef CQL_DATA_STRETCH_H
#define CQL_DATA_STRETCH_H

#include "cql/data/atom_hash.h"
#include "cql/data/digest.h"
#include "cql/data/resolve.h"

struct stretch {
    struct slice span;
    struct tree_sum sum;
};
void stretch_put(struct buf *list, const struct stretch *s);
/* Takes the next stretch of a list, and points into it. Returns false at the end, and if the list
 * is malformed. */
bool stretch_next(struct cur *list, struct stretch *out);
/* Checks a list that has come from a peer. */
err_t stretches_validate(struct bytes list) MUST_USE;
/* True if a sum of the list is not zero. Otherwise nothing that counts was left out. */
bool stretches_have_atoms(struct bytes list);

/* True if a chunk that ends at `end` has not entered the span. */
bool stretch_is_beyond(const struct read_command *cmd, struct slice span,
                       const struct read_position *end);

/* Returns how many of a stretch's rows are left out of an answer at a level above 0: all at
 * STRETCH_FIRST, fewer at each further one, and none at STRETCH_LAST. */
uint64_t stretch_rows_at_level(uint64_t rows, uint8_t level);

/* It is zeroed at first. The caller frees the sums. */
struct stretch_tally {
    struct bucket_sums sums;
    uint64_t live_rows;
};
/* Adds the rows and range tombstones of an answer that lie in the spans to the tally, and appends
 * an answer with all else to rest, unless that is NULL. The spans are ascending and disjoint. */
err_t stretch_split(const struct read_command *cmd, struct bytes result, const struct slice *spans,
                    size_t count, struct stretch_tally *tally, struct buf *rest) MUST_USE;

/* Does what read_digest() does, for an answer with stretches. The digest does not depend on which
 * stretches were left out. It differs from that of read_digest(). */
err_t stretch_digest(const struct read_command *cmd, struct bytes result, struct bytes list,
                     const struct read_position *end, int64_t horizon_s,
                     uint8_t out[DIGEST_BYTES]) MUST_USE;

/* Finds out whether the answers hold the same atoms, and no live row, wherever one of them has a
 * stretch. If they do, nothing has to be merged or repaired there, and rests[i] has what answer i
 * holds elsewhere. Stretches beyond the end of an answer do not count. The caller frees rests. */
err_t stretches_compare(const struct read_command *cmd, const struct replica_answer *answers,
                        const struct bytes *lists, size_t count, int64_t horizon_s,
                        struct buf *rests, bool *agree_out) MUST_USE;

#endif
