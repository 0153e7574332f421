/* A line of the full query log, which nodes write and helenus-stress replays.
 * tools/manual/reference-security.md describes the format. */
#ifndef CQL_WIRE_QUERY_RECORD_H
#define CQL_WIRE_QUERY_RECORD_H

#include "cql/base/buf.h"
#include "cql/wire/params.h"

/* A file is named after the time in UTC at which it was begun, so the names sort by time. This
 * pattern is for fnmatch(3). */
#define QUERY_LOG_DIGITS "[0-9][0-9][0-9][0-9][0-9][0-9]"
#define QUERY_LOG_FILES \
    "queries-[0-9][0-9]" QUERY_LOG_DIGITS "-" QUERY_LOG_DIGITS "." QUERY_LOG_DIGITS ".log"

enum {
    /* A node records no request with more bytes of texts and values. Each value counts one more. */
    QUERY_RECORD_BYTES_MAX = 32 << 20,
    /* Such a byte becomes at most six ("unset,"). The other fields of a batch fit in 1 MiB. */
    QUERY_RECORD_LINE_BYTES_MAX = 6 * QUERY_RECORD_BYTES_MAX + (1 << 20),
};

/* The first three are BATCH messages, with the numbers of the protocol. */
enum query_record_kind {
    QUERY_RECORD_LOGGED_BATCH,
    QUERY_RECORD_UNLOGGED_BATCH,
    QUERY_RECORD_COUNTER_BATCH,
    QUERY_RECORD_WRITE,
    QUERY_RECORD_READ,
    QUERY_RECORD_NEXT_PAGE,
    QUERY_RECORD_DDL,
    QUERY_RECORD_KINDS,
};

struct recorded_statement {
    bool is_prepared;
    struct bytes keyspace; /* null: the text needs none */
    struct bytes text;
    uint16_t values_count;
    const struct bytes *values; /* in the order of the markers */
};

struct query_record {
    int64_t answered_us, duration_us;
    enum query_record_kind kind;
    /* Only the consistency levels, the timestamp, now_s and the page size are recorded. */
    struct query_params params;
    uint16_t count; /* 1, unless it is a batch */
    struct recorded_statement *statements;
};

static inline bool query_record_is_batch(const struct query_record *r)
{
    return r->kind <= QUERY_RECORD_COUNTER_BATCH;
}

/* Appends the line, with its line feed. */
void query_record_put(struct buf *out, const struct query_record *r);
/* True if a line, without its line feed, has the right checksum. It then begins with its time. */
bool query_record_is_intact(struct bytes line);
/* Parses such a line. *out points only into a. Returns false if the line is
 * malformed or its checksum is wrong. */
bool query_record_parse(struct bytes line, struct arena *a, struct query_record *out);

#endif
