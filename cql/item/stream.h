/* The streams in the definition of a table (table.h). Successive streams share the table's change
 * log. Their times overlap, because a record can be dated some seconds ahead of the clock. So each
 * stream has a *tag*, which its records have in the tenths of a microsecond of their cdc$time.
 * storage/FORMAT.md describes the stored members. */
#ifndef CQL_ITEM_STREAM_H
#define CQL_ITEM_STREAM_H

#include "cql/types/json_tree.h"

enum { ITEM_STREAM_RETENTION_S = 24 * 3600, ITEM_STREAM_TAGS = 10, ITEM_STREAMS_MAX = 100 };
/* The last time that a record can have. */
#define ITEM_STREAM_US_MAX INT64_C(9999999999999999)

struct item_stream {
    struct bytes label, view_type;
    /* Its records are those with this tag, from begins_us on and before limit_us. */
    uint8_t tag;
    int64_t begins_us, limit_us;
    /* When it was disabled, or INT64_MAX. Its last records may have later times. */
    int64_t ends_us;
};

struct item_streams {
    const struct item_stream *all; /* the oldest first */
    size_t count;
};

/* The members of a definition that describe its streams, and NULL. */
extern const char *const item_stream_members[];

/* Reads those of a definition, which may be any JSON and must outlive the result. */
struct item_streams item_streams_read(const struct json *definition, struct arena *a);
/* Returns the time in the label. */
int64_t item_stream_created_ms(const struct item_stream *s);

static inline bool item_stream_is_gone(const struct item_stream *s, int64_t now_us)
{
    return s->ends_us < now_us - (int64_t)ITEM_STREAM_RETENTION_S * 1000000;
}
/* Returns NULL if there is none. */
static inline const struct item_stream *item_streams_latest(struct item_streams s)
{
    return s.count ? &s.all[s.count - 1] : NULL;
}

/* Gives a definition a new stream, and keeps those of `earlier` that are not gone. These must have
 * ended before now_ms. Returns false if there would be more than ITEM_STREAMS_MAX. */
bool item_stream_begin(struct json *definition, struct item_streams earlier, struct bytes view_type,
                       int64_t now_ms, struct arena *a) MUST_USE;
/* Disables the latest stream of a definition. */
void item_stream_end(struct json *definition, int64_t now_ms, struct arena *a);

#endif
