/* DynamoDB's streams. A stream is a stretch of time in its table's change log, which has preimages.
 *
 * The log has a partition for each range and shard of the ring. Readers see STREAM_SHARDS permanent
 * *stream shards* instead, each a fixed slice of the ring. The server keeps no state for a reader:
 * an iterator is the stream's ARN, the shard and a position. */
#ifndef SERVER_DYNAMODB_STREAMS_H
#define SERVER_DYNAMODB_STREAMS_H

#include "server/dynamodb/call.h"
#include "server/execute/seal.h"

enum { STREAM_SHARDS = 16, STREAM_RETENTION_S = 24 * 3600 };
/* The last time that a position can have. */
#define STREAM_US_MAX INT64_C(9999999999999999)

/* A stream shard is the tokens with the same highest bits. */
enum { STREAM_SHARD_SHIFT = 60 };
_Static_assert(STREAM_SHARDS == 1 << (64 - STREAM_SHARD_SHIFT), "the shards must cover the ring");
static inline struct token stream_shard_first(uint32_t shard)
{
    return (struct token){(int64_t)((uint64_t)shard << STREAM_SHARD_SHIFT ^ 1ull << 63)};
}
static inline struct token stream_shard_last(uint32_t shard)
{
    return (struct token){stream_shard_first(shard).value + ((1ll << STREAM_SHARD_SHIFT) - 1)};
}

/* A place in a stream, which clients see as a sequence number. That of a record is the timestamp,
 * the rest of cdc$time and the cdc$batch_seq_no of its row in the log. */
struct stream_position {
    int64_t us;
    uint64_t rest;
    uint32_t row;
};
int stream_position_compare(struct stream_position a, struct stream_position b);
/* Returns its 40 digits. */
struct bytes stream_position_text(struct stream_position p, struct arena *a);

/* The latest stream of a table. */
struct table_stream {
    const struct table *table;
    struct bytes label, view_type;
    /* It has the changes from begins_us on. It was disabled at ends_us, which is INT64_MAX while it
     * is enabled. Its last changes may have later times. */
    int64_t begins_us, ends_us;
};

struct shard_iterator {
    struct table_stream stream;
    uint32_t shard;
    /* The first position that is still to be read. Zero means the oldest stored record. */
    struct stream_position next;
};
struct bytes shard_iterator_text(struct call *c, const struct shard_iterator *it);
/* Reads an iterator. Fails if its stream is gone, its next record has expired, or this node cannot
 * tell that because it is not sure of the time. */
err_t shard_iterator_read(struct call *c, struct bytes text, struct shard_iterator *out) MUST_USE;

/* Returns the time of the oldest change that the stream still has. */
int64_t stream_oldest_us(const struct call *c, const struct table_stream *s);

/* False while a node of an older version is up, or if the table has changed during the call. */
bool stream_can_seal(const struct call *c, const struct table_stream *s);
/* Starts the request that seals the iterator's shard. Its answer is for stream_seal_take(). */
void stream_seal(struct call *c, const struct shard_iterator *it, int64_t until_us);
err_t stream_seal_take(struct call *c, const struct request *r, const struct request_result *answer,
                       struct seal *out) MUST_USE;

#endif
