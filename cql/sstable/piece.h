/* A *piece* of an SSTable: some of its rows, as Cassandra wrote them, with all that is needed to
 * understand them. Whoever reads files (reader.h) gives pieces to a shard, which makes mutations of
 * them here and writes these to their replicas.
 *
 *   piece = version u8 (1), flags u8, header lstr, drops lstr, data
 *   drops = { name of a column lstr, timestamp of its drop zigzag }*
 *
 * Header and data are those of layout.h. The data may end within a partition. The next piece then
 * begins that partition again, and repeats the marker of a range that is open.
 *
 * Pieces may be written in any order and any number of times, also those of other replicas' files:
 * timestamps decide, and a counter keeps what each of Cassandra's nodes has counted as an entry of
 * its own (cql/data/counter.h). */
#ifndef CQL_SSTABLE_PIECE_H
#define CQL_SSTABLE_PIECE_H

#include "cql/data/mutation.h"

enum { PIECE_PARTITIONS_MAX = 2048 };

struct piece_head {
    bool has_unsigned_times; /* see layout.h */
    bool leaves_out;         /* see reader.h */
    bool lists_refusals;     /* see reader.h */
    /* See version.h. Older nodes refuse a piece with this flag, so it is set only if the header has
     * a column to which it applies. */
    bool may_omit_frozen;
    struct bytes header, drops;
};
/* These append what stands before a piece's data, and one of its drops. */
void piece_put_head(struct buf *out, const struct piece_head *h);
void piece_put_drop(struct buf *out, struct bytes column, int64_t dropped_us);

/* What a piece is to be written into. */
struct piece_target {
    const struct table *table;
    struct wall_us now;
};
struct piece_rows {
    /* Valid mutations, at most PIECE_PARTITIONS_MAX. */
    struct piece_mutation {
        struct token token;
        struct bytes bytes;
    } *mutations;
    size_t count;
    /* A line for the user about what was left out or mended; empty if nothing was. */
    struct bytes warning;
    /* The rows that were refused, if the piece lists them: the table with the row's key as CQL, and
     * the reason, each as a value of the native protocol. */
    struct buf refusals;
    uint32_t refusals_count;
};
/* Makes the mutations of a piece, which may be any bytes, in a. Columns are matched by their names,
 * and every key and value is checked against its type. Returns ERR_INVALID with a message that
 * follows the file's name: the piece is damaged, does not fit the table, or makes more than 128 MiB
 * of mutations. */
err_t piece_convert(struct bytes piece, const struct piece_target *to, struct arena *a,
                    struct piece_rows *out, struct fail *fail) MUST_USE;

#endif
