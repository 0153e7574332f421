/* Values and results as cqlsh 6.2 shows them: colours, widths, tables, vertical rows. Pure: the
 * caller writes the bytes. Source of the layouts: cqlsh's behaviour (recorded goldens in
 * tests/golden/cqlsh). */
#ifndef CLIENT_FORMAT_FORMAT_H
#define CLIENT_FORMAT_FORMAT_H

#include "cql/wire/response.h"

/* What a piece of output is; the shell's cqlshrc and --color map kinds to escape sequences
 * (format_color). */
enum format_kind {
    FORMAT_PLAIN,
    FORMAT_TEXT,
    FORMAT_NUMBER, /* int, float, decimal, boolean, timestamp … each has its own of these below */
    FORMAT_BOOLEAN,
    FORMAT_TIMESTAMP,
    FORMAT_UUID,
    FORMAT_INET,
    FORMAT_DURATION,
    FORMAT_COLLECTION, /* brackets, commas, colons */
    FORMAT_NULL,
    FORMAT_BLOB,
    FORMAT_HEX, /* escapes in text */
    FORMAT_ERROR,
    FORMAT_KEYSPACE,      /* the cluster's name in "Connected to" */
    FORMAT_PARTITION_KEY, /* headings, by kind of column */
    FORMAT_CLUSTERING,
    FORMAT_STATIC,
    FORMAT_REGULAR,
    FORMAT_KIND_COUNT,
};

struct format_options {
    bool color;
    int float_precision,
        double_precision; /* cqlshrc [ui] float_precision, double_precision: 5, 5; COPY TO: 5, 12 */
    struct bytes timestamp_format; /* strftime with %f; null: %Y-%m-%d %H:%M:%S.%f%z */
    /* Offset of the time zone in seconds at a time (ms since 1970), NULL for UTC; cqlshrc [ui]
     * timezone. */
    int (*zone_offset_s)(const void *zone, int64_t time_ms);
    /* Its name then, for %Z in timestamp_format; NULL: its offset. */
    const char *(*zone_name)(const void *zone, int64_t time_ms);
    const void *zone;
    struct bytes decimal_sep, thousands_sep; /* COPY's; "." and "" elsewhere */
    struct bytes bool_true, bool_false;      /* "True", "False" */
    struct bytes null_text;                  /* "null" */
    /* As cqlsh's COPY TO writes values: unquoted top-level text, no colour, own timestamp format */
    bool csv;
    /* With csv: so that COPY FROM reads back what was there, where cqlsh loses some of it (texts as
     * they are, milliseconds of far times, nulls in tuples …). Ordinary values look the same. */
    bool exact;
    bool exact_floats,
        exact_doubles; /* as many digits as it takes, if the precision is too small */
    bool text_escapes; /* with exact: texts with cqlsh's escapes all the same */
};
struct format_options format_options_default(void);

/* The escape sequence that starts a kind ("\033[0;33m"…), "" without colour; and the one that ends
 * it. */
const char *format_color(const struct format_options *o, enum format_kind kind);
const char *format_reset(const struct format_options *o);

/* Appends a value, with escape sequences when colour is on, and returns the columns that it takes
 * on the screen (0 in csv mode, where nobody asks). v null: null_text. What is no value of t is
 * shown as a blob. Text is as cqlsh measures it: what covers two columns counts two, and what cqlsh
 * counts wrongly (an empty list as 0) is counted so too. */
uint32_t format_append(const struct format_options *o, const struct type *t, struct bytes v,
                       struct buf *out);

/* Columns that UTF-8 text takes on the screen, as wcwidth's wcswidth() counts them; control
 * characters count nothing. */
uint32_t format_width(struct bytes text);

/* Kind of each column, for its heading's colour: asked of the shell, which knows the schema. */
typedef enum format_kind format_column_kind_fn(const void *context, const struct result_column *c);

/* A result in cqlsh's layout: heading, rule, rows; or the vertical one of EXPAND ON ("@ Row 1", …).
 * Rows are formatted page by page: widths are those of the page. */
struct format_table {
    const struct format_options *options;
    const struct result_column *columns;
    uint32_t columns_count;
    format_column_kind_fn *kind; /* NULL: regular */
    const void *kind_context;
    bool expand;
    uint32_t rows_before; /* rows shown on earlier pages, for "@ Row n" */
    bool with_heading;    /* false: a page after the first one that needs none, as cqlsh does */
    bool tty;             /* cqlsh prints some blank lines only there */
};
/* rows: rows_count rows × columns. Appends all of the page. */
void format_page(const struct format_table *t, struct cur rows, uint32_t rows_count,
                 struct arena *a, struct buf *out);
/* "(3 rows)\n", after a blank line unless tty (there each page ends with one). */
void format_row_count(uint64_t rows, bool tty, struct buf *out);

/* The message that cqlsh prints for an ERROR answer of the server: "InvalidRequest: Error from
 * server: code=2200 [Invalid query] message=\"…\"", with the fields in braces of timeouts and
 * unavailable. No colour, no newline at its end. */
void format_error(const struct response *r, struct buf *out);
/* The same after the driver's retries: unavailable, overloaded, bootstrapping, truncation and
 * server errors are tried on the next host, and as there is none they end as "NoHostAvailable: (…,
 * {<Host: HOST>: …})". host: "127.0.0.1:9042 datacenter1". */
void format_error_at(const struct response *r, const char *host, struct buf *out);

/* Two formats of times stand for whole numbers since 1970: %s for seconds, and %Q for milliseconds.
 * Returns their unit in milliseconds, and 0 for any other format. */
static inline int64_t format_time_unit_ms(struct bytes format)
{
    return format.n != 2 || format.p[0] != '%' ? 0 : format.p[1] == 's' ? 1000 : format.p[1] == 'Q';
}

/* The table of a traced request, from rows of system_traces.events and .sessions as cqlsh's TRACING
 * and SHOW SESSION print it. */
struct trace_event {
    struct bytes activity, source; /* source: an inet value */
    int64_t event_us;              /* format_trace_event_us(event_id) */
    int32_t source_elapsed_us;     /* -1: null; it and 0 show as "--" */
    struct bytes thread;
};
struct trace_session {
    struct bytes id;                   /* 16 bytes */
    struct bytes request, coordinator; /* coordinator, client: inet values */
    struct bytes client;
    int64_t started_at_us;
    int32_t duration_us;    /* -1: not complete yet */
    int32_t local_offset_s; /* of the machine's time zone: traces show local time */
};
/* Wall time of a timeuuid in microseconds, rounded as the driver does. */
int64_t format_trace_event_us(struct bytes event_id);
/* Nothing when count is 0: cqlsh then prints the error "No rows for session ID found." */
void format_trace(const struct format_options *o, const struct trace_session *s,
                  const struct trace_event *events, size_t count, bool tty, struct arena *a,
                  struct buf *out);

#endif
