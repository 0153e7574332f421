/* An SSTable cut into pieces (piece.h), from its first partition to its last. The reader knows no
 * table: so a program can read files for a cluster on other machines.
 *
 * Its memory is that of a few chunks, or of twice the largest row. After an error a reader can only
 * be closed. Errors have a message that follows the file's name:
 *   ERR_CORRUPT  the files are damaged
 *   ERR_INVALID  they are of a kind that is not read: version, compressor, encryption
 *   ERR_IO       they cannot be read */
#ifndef CQL_SSTABLE_READER_H
#define CQL_SSTABLE_READER_H

#include "cql/sstable/chunks.h"
#include "cql/sstable/counters.h"

/* The token ranges that a node is a replica of. Range i ends with tokens[i] and begins after the
 * token before it; range 0 also has what is beyond the last token. */
struct sstable_ranges {
    const int64_t *tokens; /* ascending */
    const bool *is_owned;
    size_t count; /* at least 1 */
};

struct sstable_options {
    /* Of the file, such as "nb-12-big-Data.db". */
    struct bytes name;
    /* The schema.cql of its snapshot, which tells when columns were dropped; or null. */
    struct bytes schema;
    /* Columns that the table lacks are left out. Else they are a reason to refuse the file. */
    bool leaves_out;
    /* A row that the table refuses is listed and left out. Else its whole piece is refused. */
    bool lists_refusals;
    /* Partitions outside of these ranges are skipped; NULL: none is. They outlive the reader, and
     * apply only to a file of the Murmur3Partitioner. */
    const struct sstable_ranges *ranges;
    /* Collects or replaces the local shards of counters. If it is NULL, they stay in the pieces,
     * and piece_convert() refuses them. */
    struct local_shards *local_shards;
    /* Where to begin: 0, or a position that an earlier reader of this file has reached. */
    uint64_t position;
    /* A piece ends when it has so many bytes of rows; 0: 256 KiB. */
    size_t piece_bytes;
};

struct sstable {
    /* All partitions before this byte of the data are in the pieces so far; so many rows were in
     * those that this reader has read. */
    uint64_t position, rows;
    /* How many partitions this reader has skipped, as they are outside of the ranges. */
    uint64_t skipped;
    /* chunks.data_bytes is where the position ends. */
    struct chunks chunks;
    const struct sstable_version *version;
    struct layout layout;
    /* What follows is the reader's own. */
    struct arena arena;
    struct buf head; /* what each piece begins with */
    size_t piece_bytes;
    const struct sstable_ranges *ranges;
    struct local_shards *local_shards;
    /* Unpacked data: it is read from byte `at` on, and ends at window_end of the data. */
    struct buf window;
    size_t at;
    uint64_t window_end;
    /* Within a partition: its rows so far, how it began, and the marker of the range that is
 * open. */
    bool is_within, is_skipping;
    uint64_t rows_within;
    struct buf partition, marker;
    /* How far sstable_verify() is. */
    uint64_t verified_bytes;
    uint32_t crc;
};

/* Reads what describes the data. files must outlive *out, which needs sstable_close() after an
 * error too. */
err_t sstable_open(const struct components *files, const struct sstable_options *o,
                   struct sstable *out, struct fail *fail) MUST_USE;
void sstable_close(struct sstable *s);

/* Checks some megabytes more of Data.db against the checksum of the whole; where that is missing,
 * against those of their chunks. *done is set at the end. If chunks.has_checksums, pieces are
 * checked anyway, and this only finds damage before the first of them. Otherwise it is the only
 * check, and must not be skipped. */
err_t sstable_verify(struct sstable *s, bool *done, struct fail *fail) MUST_USE;

static inline bool sstable_is_done(const struct sstable *s)
{
    return s->position == s->chunks.data_bytes;
}
/* Appends the next piece, which has no data if all of that was skipped. The reader must not be
 * done. */
err_t sstable_next(struct sstable *s, struct buf *out, struct fail *fail) MUST_USE;

#endif
