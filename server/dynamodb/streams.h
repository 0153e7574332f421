/* DynamoDB's streams. A stream is a part of its table's change log, which has preimages
 * (cql/item/stream.h). The log outlives its table (cql/schema/kept_logs.h).
 *
 * The log has a partition for each range and shard of the ring. Readers see STREAM_SHARDS permanent
 * *stream shards* instead, each a fixed slice of the ring. The server keeps no state for a reader:
 * an iterator is the stream's ARN, the shard and a position. */
#ifndef SERVER_DYNAMODB_STREAMS_H
#define SERVER_DYNAMODB_STREAMS_H

#include "server/dynamodb/call.h"
#include "server/execute/seal.h"

enum { STREAM_SHARDS = 16 };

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

/* A stream that can be read. */
struct table_stream {
    const struct table *table; /* NULL if it was dropped */
    const struct table *log;
    const struct item_table *items;
    const struct item_stream *is;
};

/* Fails while this node is not sure of the time. */
err_t stream_check_clock(struct call *c) MUST_USE;
/* Gives the new definition of t a new stream. t is NULL if it is being created. */
err_t stream_begin(struct call *c, const struct table *t, struct json *definition,
                   struct bytes view_type) MUST_USE;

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

/* False if the table has changed or is gone. */
bool stream_can_seal(const struct call *c, const struct table_stream *s);
/* Starts the request that seals the iterator's shard. Its answer is for stream_seal_take(). */
void stream_seal(struct call *c, const struct shard_iterator *it, int64_t until_us);
err_t stream_seal_take(struct call *c, const struct request *r, const struct request_result *answer,
                       struct seal *out) MUST_USE;

#endif
