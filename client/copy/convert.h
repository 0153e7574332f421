/* CSV cells as serialised values, the way cqlsh's COPY FROM reads them (its behaviour was recorded
 * in tests/unit/copy/convert.def, and where that loses data without a word this does not: see
 * tools/manual/reference-cqlsh.md). Pure; one thread. */
#ifndef CLIENT_COPY_CONVERT_H
#define CLIENT_COPY_CONVERT_H

#include "cql/types/type.h"

struct convert {
    struct bytes null_text;                  /* NULL= */
    struct bytes decimal_sep, thousands_sep; /* "." and "" */
    struct bytes bool_true, bool_false;      /* in any case; the usual words are known besides */
    bool text_escapes;             /* texts have \\, \n, \x1b … in them, as cqlsh writes them */
    bool doubts_backslashes;       /* in single quotes, what may be an escape is refused */
    bool escaped_formulas;         /* see csv_is_formula() */
    struct bytes timestamp_format; /* as strptime takes it */
    /* Offset of a local time (seconds since 1970 as if it were UTC); NULL: UTC. For timestamps
     * without a zone. */
    int (*zone_offset_s)(const void *zone, int64_t local_s);
    const void *zone;
};
struct convert_column {
    struct bytes name;
    const struct type *type;
    bool primary_key;
};

/* Appends the serialised value of a cell to out. quoted: the cell is no null though it may look
 * like one, for it stood in quotes; what has no other meaning is one all the same. *null: the cell
 * is null, nothing was appended. ERR_INVALID with cqlsh's message ("Failed to parse x : …"); out is
 * then as it was. Memory of intermediate steps is in scratch. */
err_t convert_cell(const struct convert *c, const struct type *t, struct bytes cell, bool quoted,
                   struct arena *scratch, struct buf *out, bool *null, struct fail *fail) MUST_USE;
/* Appends a row as the [value]s of a bound statement (int length, -1 for null; bytes), in the order
 * of the columns. quoted: of each cell. ERR_INVALID when the row has not count cells, a column of
 * the primary key is null, or a cell does not parse; out is then as it was. If a cell does not
 * parse, fail->name is the name of its column. */
err_t convert_row(const struct convert *c, const struct convert_column *columns, uint32_t count,
                  const struct bytes *cells, const bool *quoted, uint32_t cells_count,
                  struct arena *scratch, struct buf *out, struct fail *fail) MUST_USE;

/* Without ASCII white space on either side. */
struct bytes text_trim(struct bytes text);

/* A time text by a strptime format: milliseconds since 1970. *has_zone: it named its offset. False
 * when it does not match. */
struct time_parts {
    int64_t local_ms; /* as if it were UTC */
    bool has_zone;
    int32_t offset_s;
};
bool strptime_parse(struct bytes format, struct bytes text, struct time_parts *out);
/* The first directive of format that strptime_parse() does not know, 0 when there is none. */
char strptime_unknown(struct bytes format);

#endif
