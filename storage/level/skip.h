/* Skips pieces by the times in their heads (storage/blocks/times.h), without unpacking them.
 *
 * A skip begins in the piece that MAP_ROWS stands in, and tells the caller where to seek. It does
 * not move that cursor. It never passes a hole, a damaged head, a piece with unknown times, or one
 * that the writer has changed. The functions return the errors of entry_map.h. */
#ifndef STORAGE_LEVEL_SKIP_H
#define STORAGE_LEVEL_SKIP_H

#include "storage/blocks/times.h"
#include "storage/level/level.h"

/* One skip passes at most so many pieces. */
enum { SKIP_PIECES_MAX = 256 };

struct skip {
    enum {
        /* Passes pieces in which the horizon lets nothing go. */
        SKIP_KEPT,
        /* Passes pieces in which everything has expired by now_s, and is behind the horizon. */
        SKIP_DEAD,
    } kind;
    struct bucket_rule buckets;
    int64_t horizon_s, now_s;
    /* A skip sets this to the number of pieces between its first and its last one. */
    uint32_t pieces;
};

/* Skips rows of a walk that has just returned one. `limit` is within the walk's bounds. *out is the
 * new lower bound of the walk, which is at most limit, or for a reversed walk the new upper bound,
 * which is at least limit. It is null if the row that was returned cannot be skipped. It points
 * into space, or is limit. */
err_t skip_rows(const struct level_iter *it, struct bytes limit, struct skip *skip,
                uint8_t space[KV_KEY_MAX], struct bytes *out) MUST_USE;
/* Skips partitions, from one that was just found on. *out is the first token that may have entries
 * which were not passed. It is p->token if no partition was skipped. */
err_t skip_partitions(const struct level_view *v, const struct level_partition *p,
                      struct skip *skip, struct token *out) MUST_USE;

/* Skips the pieces that have no recent entries, from the piece on in which `from` belongs. It is
 * for a reader, and needs no cursor. It stops at the first bound that reaches `limit`, unless that
 * is empty. *edge is the last bound that was passed, in space, or null. *pieces is raised by the
 * number of pieces that were looked at.
 *
 * A series has its recent rows at one end. So after many old pieces of one partition, a *leap*
 * searches backward from the partition's end for an old block, and continues there. */
err_t skip_older(const struct entry_map *m, struct bytes from, struct bytes limit,
                 struct recency recent, uint8_t space[KV_KEY_MAX], struct bytes *edge,
                 uint64_t *pieces) MUST_USE;

#endif
