/* Streams: the partitions of the logs of changes (cql/schema/cdc.h), the same for all tables.
 *
 * A *generation* of streams begins at some time and has one for each range of the ring of then and
 * each shard. A stream's token lies in its range and its shard: so the rows that log a change have
 * the replicas, and on these the shard, of the partition that was changed.
 *
 *     id = token be64, then in 64 bits: 38 of a hash, 22 the index of the range, 4 the version 1
 *
 * Readers and drivers take the first half of an id for its token, as ScyllaDB does. Here the
 * partition key that is stored is not the id, but the 16 bytes whose Murmur3 hash is the id: so
 * only who shows a key or takes one knows of streams, and to all others a log is any table. */
#ifndef CQL_DATA_STREAMS_H
#define CQL_DATA_STREAMS_H

#include "cql/base/buf.h"
#include "cql/data/token.h"

enum {
    STREAM_ID_BYTES = 16,
    STREAMS_RANGES_MAX = 1 << 22,
    STREAMS_SHARDS_MAX = 4096,
    STREAMS_GENERATIONS_MAX = 256,
};

struct stream_generation {
    int64_t begins_ms;
    uint32_t shards, ignore_msb;
    /* Ascending. Range i is (ends[i - 1], ends[i]], and the first one goes round the ring. */
    const struct token *ends;
    uint32_t ranges_count;
};

/* The generations that logs may have rows of. It is immutable, and shared by threads. */
struct streams {
    struct arena arena;
    int refs; /* atomic */
    /* At least one, ascending by time. */
    struct stream_generation *generations;
    uint32_t count;
};

/* Returns the generations of `before` without the first `forgotten`, and then a copy of g, with one
 * reference; before may be NULL. Returns NULL if g does not begin after them, or they are too
 * many. */
struct streams *streams_add(const struct streams *before, uint32_t forgotten,
                            const struct stream_generation *g);
/* Both take NULL. */
struct streams *streams_ref(struct streams *s);
void streams_unref(struct streams *s);

/* As bytes, and back. What is none sets c->bad; streams_read() returns NULL then. */
void stream_generation_put(struct buf *out, const struct stream_generation *g);
struct stream_generation stream_generation_read(struct cur *c, struct arena *a);
void streams_put(struct buf *out, const struct streams *s);
struct streams *streams_read(struct cur *c);

/* Returns the generation that a timestamp falls in; NULL if it is before all, or s is NULL. */
const struct stream_generation *streams_at(const struct streams *s, int64_t timestamp_us);

/* Writes the id of the stream of a range and a shard into out. */
void stream_id_of(const struct stream_generation *g, uint32_t range, uint32_t shard, uint8_t *out);
/* Writes the partition key of the stream that logs the changes of a token into out. */
void stream_key_for(const struct stream_generation *g, struct token t, uint8_t *out);

/* Return the partition key of an id, and the id of a key, in out. What has not the length of an id
 * is returned as it is. */
struct bytes stream_key_of_id(struct bytes id, uint8_t out[STREAM_ID_BYTES]);
struct bytes stream_id_of_key(struct bytes key, uint8_t out[STREAM_ID_BYTES]);

#endif
