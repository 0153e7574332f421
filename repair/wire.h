/* The bytes of VERB_REPAIR between the node that repairs and a participant. Every number and length
 * that comes is checked.
 *
 *   request = kind u8, session id 16 bytes, by kind
 *   reply   = by kind; what went wrong is the message's err (ERR_OVERLAPS: another session has some
 *           of the range; ERR_NOT_FOUND: no such
 *             session any more, or no such table; ERR_BUSY: not ready yet, ask again)
 *
 * Integers are big-endian, token ranges and bounds are flat lists in which a bound at the end of a
 * leaf takes a byte or two. */
#ifndef REPAIR_WIRE_H
#define REPAIR_WIRE_H

#include "cql/base/buf.h"
#include "storage/repair_view.h"

/*   PREPARE  parent 16, table 16, incarnation varint, gc_grace varint, flags u8, ranges → u8, or
 *            nothing for 0: registers, holds all purging there. Bit 0 of the reply: it lacks rows
 *            that it had there (store_lacks()). Flag 8: TABLES will be asked, so FLUSH is of all
 *            tables. Flag 16: if the ranges have too much data for one session, the other
 *            bits of the reply are the grid_bits that it needs
 *   FLUSH    round varint → horizon_s zigzag, frozen_s zigzag; ERR_BUSY until a freeze of that
 *            round or a later one is flushed. Round 1 is the session's freeze: frozen_s is no later
 *            than it, horizon_s is as of this reply
 *   HOLD     cut-off zigzag → nothing: holds the purge there. With `full` ERR_BUSY until the ranges
 *            are checked
 *   TABLES   count varint, of each its id 16 and incarnation varint → 16 bytes each: the sum of
 *            that table over the session's ranges, above the participant's own horizons. Of one
 *            that is large there, or unknown, a sum that no other participant has
 *   SUMS     bounds → 16 bytes each
 *   ENTRIES  bytes varint, position lstr, ranges → more u8, position lstr, entries
 *            (tree_entry_put())
 *   ROWS     bytes varint, pk lstr, keys (tree_entry_put()) → how many are answered varint,
 *            operations, one each (OP_END: no such entry)
 *   LEAVES   bytes varint, position lstr, ranges, [shards be16, ignore_msb u8] → more u8, position
 *            lstr, rows varint, items (storage/stream_piece.h): all that is stored there. The items
 *            are mutations, and also pieces if the request has the asker's shards.
 *            ERR_CORRUPT: some of it cannot be read, ask for ENTRIES. A position begins with the
 *            number of a part, be16: what one shard has of all ranges; nothing behind it: the begin
 *            of the first part from there on that has some
 *   TAKE     such items → nothing: writes them there
 *   HEAL     pk lstr, keys → nothing
 *   CHECK    round varint, ranges → nothing; ERR_BUSY until their leaves are recomputed
 *   END      flags u8 (1: all went well; 2: so did the sessions of all other tables of the
 *            keyspace for these ranges, none of which froze before), frozen_s zigzag → nothing:
 *            records the fact where it counts, lets go of everything
 *
 * With the feature HIDDEN_ROWS, if a participant lacks rows:
 *
 *   DAMAGE   has_failed u8 → three sets of tokens for each shard (token_set_put()): where it lacks
 *            rows, has holes, and hides rows (storage/runs/run_losses.h). has_failed: the session
 *            has found that it cannot refill these
 *
 * To compare recent writes first. `since` is a positive timestamp, as a varint:
 *
 *   RANGE_SUMS      ranges → 16 bytes each
 *   RECENT_ENTRIES  since, leaps u8, then as ENTRIES → as ENTRIES, but only recent entries, with
 *                   hashes that add up (storage/repair_view.h)
 *
 * Without a session. The session's id only has to be unique:
 *
 *   CURRENT_SUMS  parent 16, table 16, incarnation varint, cut-off zigzag, ranges → as RANGE_SUMS.
 *                 They include all writes that arrived before the first request with that parent.
 *                 ERR_CORRUPT: the participant lacks rows of the table that it had
 *
 * Only for a table of rounds:
 *
 *   FLOORS   floors (floors.h), or nothing → the participant's wall second zigzag, floors: stores
 *            them durably, and tells those that it then has in the session's ranges
 *   SETTLE   floor_s zigzag → nothing; ERR_BUSY until all up to there is finished and written
 *   ERASE    nothing → nothing; ERR_BUSY until the votes below its floors are deleted */
enum repair_kind {
    REPAIR_PREPARE = 1,
    REPAIR_HOLD,
    REPAIR_FLUSH,
    REPAIR_SUMS,
    REPAIR_ENTRIES,
    REPAIR_ROWS,
    REPAIR_HEAL,
    REPAIR_END,
    REPAIR_CHECK,
    REPAIR_LEAVES,
    REPAIR_TAKE,
    REPAIR_TABLES,
    REPAIR_FLOORS,
    REPAIR_SETTLE,
    REPAIR_ERASE,
    REPAIR_RANGE_SUMS,
    REPAIR_RECENT_ENTRIES,
    REPAIR_CURRENT_SUMS,
    REPAIR_DAMAGE
};

enum {
    REPAIR_PARTICIPANTS_MAX = 64,
    REPAIR_RANGES_MAX = 4096,
    REPAIR_SUMS_MAX = 1024, /* of one request */
    REPAIR_KEYS_MAX = 1024,
    REPAIR_TABLES_MAX = 256,
    REPAIR_CHUNK_MAX = 1 << 20, /* bytes that may be asked for at once */
    REPAIR_POSITION_MAX = MUTATION_CK_MAX + MUTATION_PK_MAX + 64
};

struct repair_range {
    struct token after, to; /* (after, to], after < to */
};

/* Returns which part of the ring disjoint ranges are, from 0 to 1. */
static inline double repair_ranges_share(const struct repair_range *ranges, size_t count)
{
    double tokens = 0;
    for (size_t i = 0; i < count; i++)
        tokens += (double)((uint64_t)ranges[i].to.value - (uint64_t)ranges[i].after.value);
    return tokens / 18446744073709551616.0;
}

struct repair_table {
    struct uuid id;
    uint64_t incarnation;
};

/* A request. Of a decoded one, bytes point into it and arrays into the arena given. */
struct repair_message {
    enum repair_kind kind;
    struct uuid session;
    /* PREPARE; the first three also of CURRENT_SUMS */
    struct uuid parent, table_id;
    uint64_t incarnation;
    int32_t gc_grace_s;
    bool full, preview, all_replicas, with_others, asks_grid;
    /* PREPARE, CHECK, ENTRIES, LEAVES: ascending, disjoint, at least one */
    const struct repair_range *ranges;
    size_t ranges_count;
    uint64_t round;             /* FLUSH, CHECK */
    int64_t cutoff_s;           /* HOLD, CURRENT_SUMS; the floor of SETTLE */
    int64_t frozen_s;           /* END */
    bool has_failed;            /* DAMAGE */
    bool well, is_whole;        /* END */
    const struct token *bounds; /* SUMS: ascending */
    size_t bounds_count;        /* at least 2 */
    struct bytes position;      /* ENTRIES, LEAVES */
    size_t bytes_max;           /* ENTRIES, LEAVES, ROWS */
    struct bytes pk;            /* ROWS, HEAL */
    struct token token;
    struct bytes keys;                  /* flat */
    const struct tree_entry *keys_list; /* decoded; encoding takes `keys` */
    size_t keys_count;
    struct bytes mutations;            /* TAKE */
    struct stream_receiver receiver;   /* LEAVES */
    const struct repair_table *tables; /* TABLES: at least one */
    size_t tables_count;
    struct bytes floors;   /* FLOORS */
    struct recency recent; /* RECENT_ENTRIES */
};
void repair_message_put(struct buf *out, const struct repair_message *m);
/* ERR_CORRUPT when anything is malformed, out of order or over a limit above. */
err_t repair_message_decode(struct bytes b, struct arena *a, struct repair_message *out) MUST_USE;

/* Replies. count: as many sums as were asked for. */
void repair_put_prepared(struct buf *out, bool lacks, uint8_t grid_bits);
err_t repair_prepared_decode(struct bytes b, bool *lacks, uint8_t *grid_bits) MUST_USE;
void repair_put_flushed(struct buf *out, int64_t horizon_s, int64_t frozen_s);
err_t repair_flushed_decode(struct bytes b, int64_t *horizon_s, int64_t *frozen_s) MUST_USE;
void repair_put_sums(struct buf *out, const struct tree_sum *sums, size_t count);
err_t repair_sums_decode(struct bytes b, struct tree_sum *sums, size_t count) MUST_USE;
void repair_put_entries(struct buf *out, bool more, struct bytes position, struct bytes entries);
err_t repair_entries_decode(struct bytes b, bool *more, struct bytes *position,
                            struct bytes *entries) MUST_USE;
void repair_put_rows(struct buf *out, size_t done, struct bytes operations);
/* count: of the keys that were asked for. */
err_t repair_rows_decode(struct bytes b, size_t count, size_t *done,
                         struct bytes *operations) MUST_USE;
void repair_put_leaves(struct buf *out, bool more, struct bytes position, size_t rows,
                       struct bytes mutations);
err_t repair_leaves_decode(struct bytes b, bool *more, struct bytes *position, size_t *rows,
                           struct bytes *mutations) MUST_USE;

#endif
