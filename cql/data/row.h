/* Rows, cells and tombstones: the one encoding used in mutations, log, memtable, LMDB, read
 * results, hints and repair.
 *
 * A partition is a stream of *ops* in this order: at most one OP_PARTITION_DELETION, at most one
 * OP_STATIC_ROW, then OP_RANGE_TOMBSTONEs ordered by lower bound, then OP_ROWs ordered by
 * clustering key (memcmp), then OP_END where the stream is embedded. In a mutation the order within
 * kinds is free; merged streams (memtable, level, read results) are ordered.
 *
 *   op            = kind u8, content
 *   PARTITION_DELETION  timestamp zigzag, local_deletion_s varint
 *   STATIC_ROW    body lstr
 *   RANGE_TOMBSTONE     lower lstr, upper lstr, timestamp zigzag, local_deletion_s varint
 *   ROW           ck lstr, body lstr
 *   body          = flags u8, base timestamp zigzag,
 *                   [marker: timestamp delta zigzag]               (ROW_MARKER)
 *                   [ttl varint, local_deletion_s varint]          (ROW_MARKER_EXPIRING)
 *                   [form lstr]                                    (ROW_MARKER_FORM)
 *                   [deletion: timestamp delta zigzag, local_deletion_s varint]  (ROW_DELETION)
 *                   cell* to the end, ordered by (column id, complex deletion first, path)
 *   cell          = column id varint, flags u8, timestamp delta zigzag,
 *                   [ttl varint]                (EXPIRING)
 *                   [local_deletion_s varint]   (EXPIRING, TOMBSTONE, COMPLEX_DELETION)
 *                   [form lstr]                 (FORM)
 *                   [path lstr]                 (HAS_PATH)
 *                   [value lstr]                (unless TOMBSTONE or COMPLEX_DELETION)
 *
 * Clustering keys and bounds are byte strings in the order-preserving encoding: type_key_encode()
 * of each component, in order. All ranges are half-open [lower, upper) in memcmp order: "from the
 * prefix P on" is P, "behind everything that starts with P" is P || 0xFF; the unbounded lower is
 * the empty string, the unbounded upper is {0xFF}. A table without clustering columns has one row a
 * partition, with the empty clustering key. A key may end after any of its columns but none
 * (cql/schema/compact.h).
 *
 * A body is *canonical*: its cells are in strict order, and nothing in it is covered by a tombstone
 * in it (row deletion over marker and cells, complex deletion over the cells of its column).
 * row_merge() makes only such, builders must, mutation_validate() checks it.
 *
 * Keys do not tell whether 1.5 or 1.50 was written, so what is alive may say so: the form of a
 * marker, and of a cell without path, are the forms of the clustering columns
 * (cql/types/key_form.h); a cell with a path has that of the path before them. A row shows as the
 * newest that is alive in it was written, an element as its cell was; of several of one time the
 * largest form counts, so of a long one only the marker and the first cells of a write say it.
 * Forms are never empty; what has none was written as its keys decode. They are content, as a value
 * is, so whatever merges, repairs or expires atoms takes care of them too.
 *
 * The value of a counter cell is in counter.h.
 *
 * The path of a cell is, in a list, the 16 bytes of a timeuuid, ordered as type_key_encode() of
 * timeuuid; in a set the element and in a map the key, both order-preserving encoded
 * (type_key_encode() ascending), so that memcmp orders them; in a UDT the field index, 2 bytes
 * big-endian. */
#ifndef CQL_DATA_ROW_H
#define CQL_DATA_ROW_H

#include "cql/base/buf.h"

/* A byte between the empty clustering key and all others. */
#define LEAST_CLUSTERING 0x01

/* "No marker", "no deletion": older than everything. */
#define TIMESTAMP_NONE       INT64_MIN
#define LOCAL_DELETION_NEVER INT64_MAX

/* A tombstone of a partition, row, range or collection. It covers atoms with a timestamp <= its
 * own. */
struct deletion {
    /* Microseconds; TIMESTAMP_NONE: there is none. */
    int64_t timestamp;
    /* The wall second at which it was made: gc_grace_seconds counts from here. */
    int64_t local_deletion_s;
};
#define DELETION_NONE ((struct deletion){TIMESTAMP_NONE, LOCAL_DELETION_NEVER})
static inline bool deletion_is_none(struct deletion d)
{
    return d.timestamp == TIMESTAMP_NONE;
}
static inline bool deletion_equal(struct deletion a, struct deletion b)
{
    return a.timestamp == b.timestamp && a.local_deletion_s == b.local_deletion_s;
}
/* True if a is strictly stronger than b, and so is kept beside it. */
static inline bool deletion_supersedes(struct deletion a, struct deletion b)
{
    return a.timestamp != b.timestamp ? a.timestamp > b.timestamp
                                      : a.local_deletion_s > b.local_deletion_s;
}
/* Returns the stronger one: with the higher timestamp, then the later local deletion time. */
static inline struct deletion deletion_max(struct deletion a, struct deletion b)
{
    if (a.timestamp != b.timestamp)
        return a.timestamp > b.timestamp ? a : b;
    return a.local_deletion_s >= b.local_deletion_s ? a : b;
}

/* The row marker that INSERT writes. It makes a row exist without any cell (Cassandra's primary key
 * liveness). */
struct liveness {
    /* TIMESTAMP_NONE: there is none. */
    int64_t timestamp;
    /* Seconds; 0: it does not expire. */
    int32_t ttl;
    /* The wall second at which it expires, or LOCAL_DELETION_NEVER. */
    int64_t local_deletion_s;
    /* NULL, or its form as an lstr: liveness_form(). */
    const uint8_t *form;
};
#define LIVENESS_NONE ((struct liveness){TIMESTAMP_NONE, 0, LOCAL_DELETION_NEVER, NULL})
/* Returns the marker's form; null if it has none. */
struct bytes liveness_form(struct liveness m) PURE;

enum {
    CELL_TOMBSTONE = 1,
    CELL_EXPIRING = 2,
    /* An element of a multi-cell collection or UDT. */
    CELL_HAS_PATH = 4,
    /* The deletion of a whole multi-cell column. */
    CELL_COMPLEX_DELETION = 8,
    CELL_COUNTER = 16,
    /* Its keys were written in a form of their own. Only what is alive has one. */
    CELL_FORM = 32,
};

/* True if a cell can have these flags together. */
static inline bool cell_flags_are_valid(uint8_t f)
{
    if (f > (CELL_FORM << 1) - 1)
        return false;
    if (f & CELL_COMPLEX_DELETION)
        return f == CELL_COMPLEX_DELETION;
    if ((f & (CELL_EXPIRING | CELL_TOMBSTONE)) &&
        ((f & CELL_TOMBSTONE) ? f & (CELL_EXPIRING | CELL_FORM) : f & CELL_COUNTER))
        return false;
    return true;
}

/* True if the cursor stands on a whole cell without flags, whose column id, timestamp and length
 * have one byte each. Most are such, and are passed without decoding. */
enum { CELL_SHORT_HEAD = 4 };
static inline bool cell_is_short(const struct cur *c)
{
    return cur_left(c) >= CELL_SHORT_HEAD && (load_le32(c->p) & 0x8080FF80) == 0 &&
           cur_left(c) - CELL_SHORT_HEAD >= c->p[3];
}

struct cell {
    uint32_t column_id;
    uint8_t flags;
    int32_t ttl;
    int64_t timestamp;
    /* The wall second at which it expires (EXPIRING), or was made (TOMBSTONE, COMPLEX_DELETION). */
    int64_t local_deletion_s;
    struct bytes path, value;
    /* Only set where flags has CELL_FORM: cell_form(). */
    struct bytes form;
};
static inline PURE struct bytes cell_form(const struct cell *c)
{
    return c->flags & CELL_FORM ? c->form : BYTES_NULL;
}

/* True if the cell has a value at now_s. */
static inline bool cell_is_live(const struct cell *c, int64_t now_s)
{
    return !(c->flags & (CELL_TOMBSTONE | CELL_COMPLEX_DELETION)) &&
           (!(c->flags & CELL_EXPIRING) || c->local_deletion_s > now_s);
}

enum { ROW_MARKER = 1, ROW_MARKER_EXPIRING = 2, ROW_DELETION = 4, ROW_MARKER_FORM = 8 };

/* A body whose header is decoded and whose cells are not. It points into the bytes. */
struct row {
    struct liveness marker;
    struct deletion deletion;
    int64_t base_timestamp;
    struct bytes cells;
};

/* Decodes the header of a body, and does not look at the cells. Returns ERR_CORRUPT when it is
 * malformed. */
err_t row_decode(struct bytes body, struct row *out) MUST_USE;

/* True if the row has no marker, deletion or cell. */
static inline bool row_is_empty(const struct row *r)
{
    return r->cells.n == 0 && r->marker.timestamp == TIMESTAMP_NONE &&
           deletion_is_none(r->deletion);
}
/* Sets *out to true if a body is such a row, or has no bytes. Returns as row_decode(). */
err_t row_says_nothing(struct bytes body, bool *out) MUST_USE;

struct cell_iter {
    struct cur cur;
    int64_t base_timestamp;
};
static inline struct cell_iter row_cells(const struct row *r)
{
    return (struct cell_iter){cur_of(r->cells), r->base_timestamp};
}
/* Returns the next cell. False at the end, or when it is malformed: then it->cur.bad is set. */
bool cell_next(struct cell_iter *it, struct cell *out);

/* Builds a body: begin, then put the cells in the order of (column id, complex deletion first,
 * path). */
struct row_builder {
    struct buf *out;
    int64_t base_timestamp;
    size_t start;
};
void row_begin(struct row_builder *b, struct buf *out, int64_t base_timestamp,
               struct liveness marker, struct deletion deletion);
void row_put_cell(struct row_builder *b, const struct cell *c);

enum op_kind { OP_END, OP_PARTITION_DELETION, OP_STATIC_ROW, OP_RANGE_TOMBSTONE, OP_ROW };

struct op {
    enum op_kind kind;
    /* Of OP_PARTITION_DELETION and OP_RANGE_TOMBSTONE. */
    struct deletion deletion;
    /* Of OP_RANGE_TOMBSTONE. */
    struct bytes lower, upper;
    /* Of OP_ROW. */
    struct bytes ck;
    /* Of OP_ROW and OP_STATIC_ROW. */
    struct bytes body;
};
/* Returns the next op, which points into the bytes; its kind is OP_END also at the end of the
 * input. Returns ERR_CORRUPT when it is malformed. */
err_t op_next(struct cur *c, struct op *out) MUST_USE;
void op_put_partition_deletion(struct buf *out, struct deletion d);
void op_put_range_tombstone(struct buf *out, struct bytes lower, struct bytes upper,
                            struct deletion d);
void op_put_row(struct buf *out, struct bytes ck, struct bytes body);
void op_put_static_row(struct buf *out, struct bytes body);
void op_put_end(struct buf *out);

#endif
