/* Tokens of Murmur3Partitioner, and which shard owns one. */
#ifndef CQL_DATA_TOKEN_H
#define CQL_DATA_TOKEN_H

#include "cql/base/bytes.h"

/* INT64_MIN stands for "before every token": no key has it. */
struct token {
    int64_t value;
};

#define TOKEN_MIN ((struct token){INT64_MIN})
#define TOKEN_MAX ((struct token){INT64_MAX})

/* Returns the token of a serialised partition key: the first half of Cassandra's variant of
 * MurmurHash3 x64 128 (with signed bytes in the tail), and INT64_MAX for INT64_MIN. */
struct token token_of_key(struct bytes pk);

/* Returns the token at which the range (before, t] begins that contains only t. TOKEN_MIN has no
 * token before it, and gives an empty range. */
static inline struct token token_before(struct token t)
{
    return (struct token){t.value - (t.value != INT64_MIN)};
}

/* Returns the index of the first of the sorted tokens that is not below t; count if all are. */
static inline uint32_t token_search(const struct token *tokens, uint32_t count, struct token t)
{
    uint32_t low = 0, high = count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (tokens[middle].value < t.value)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns the shard that owns a token, as shard-aware drivers compute it (their
 * "biased-token-round-robin"): the token as an unsigned number, without its ignore_msb top bits,
 * scaled to shards. shards >= 1, ignore_msb < 64. */
uint32_t token_shard(struct token t, uint32_t shards, uint32_t ignore_msb);
/* Returns the least token > t that belongs to shard; false when there is none. */
bool token_shard_next(struct token t, uint32_t shard, uint32_t shards, uint32_t ignore_msb,
                      struct token *out);

/* Which tokens a shard owns. shards is 0 for one that owns all. */
struct token_owner {
    uint32_t shard, shards, ignore_msb;
};
/* True if the owner, whose shards is not 0, has a token with after < token <= to. */
bool token_owns_any(const struct token_owner *o, struct token after, struct token to);
/* Returns about how many tokens with after < token <= to belong to the owner. */
double token_owned(const struct token_owner *o, struct token after, struct token to);

/* Write and read a token as eight bytes whose memcmp order is that of tokens. */
static inline void token_store(struct token t, uint8_t *out)
{
    store_be64(out, (uint64_t)t.value ^ (1ull << 63));
}
static inline struct token token_load(const uint8_t *p)
{
    return (struct token){(int64_t)(load_be64(p) ^ (1ull << 63))};
}

#endif
