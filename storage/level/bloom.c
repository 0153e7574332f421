/* See bloom.h. */
#include "storage/level/bloom.h"

#include "cql/base/hash.h"

enum {
    LINE_BYTES = BLOOM_LINE_BYTES,
    BITS_BYTES = LINE_BYTES - 4,
    PARTITIONS_OF_LINE = 44, /* 11 bits each */
    PROBES = 6,
};

/* A node has only some ranges of tokens, so their high bits are not uniform. */
static uint64_t mixed(struct token token)
{
    return (uint64_t)token.value * 0x9E3779B97F4A7C15u;
}

static size_t line_at(size_t filter_bytes, struct token token)
{
    return (size_t)((unsigned __int128)mixed(token) * (filter_bytes / LINE_BYTES) >> 64) *
           LINE_BYTES;
}

static uint32_t next_bit(uint64_t *state)
{
    *state *= 0xC2B2AE3D27D4EB4Fu;
    return (uint32_t)((*state >> 32) * (8 * BITS_BYTES) >> 32);
}

static uint32_t line_sum(const uint8_t *line, size_t at, uint64_t seed)
{
    return crc32c((uint32_t)(seed * 0x9E3779B1u + at / LINE_BYTES), line, BITS_BYTES);
}

void bloom_begin(struct buf *filter, uint64_t partitions)
{
    size_t bytes = (partitions / PARTITIONS_OF_LINE + 1) * LINE_BYTES;
    memset(buf_extend(filter, bytes), 0, bytes);
}

bool bloom_add(struct buf *filter, struct token token)
{
    uint8_t *line = filter->p + line_at(filter->n, token);
    uint64_t state = mixed(token);
    bool is_new = false;
    for (int i = 0; i < PROBES; i++) {
        uint32_t bit = next_bit(&state);
        is_new |= !(line[bit / 8] >> bit % 8 & 1);
        line[bit / 8] |= (uint8_t)(1u << bit % 8);
    }
    return is_new;
}

void bloom_finish(struct buf *filter, uint64_t seed)
{
    for (size_t at = 0; at < filter->n; at += LINE_BYTES)
        store_be32(filter->p + at + BITS_BYTES, line_sum(filter->p + at, at, seed));
}

uint64_t bloom_set_bits(struct bytes filter)
{
    uint64_t count = 0;
    for (; filter.n >= LINE_BYTES; filter = bytes_skip(filter, LINE_BYTES)) {
        for (size_t at = 0; at < LINE_BYTES; at += 8)
            count += (uint64_t)__builtin_popcountll(load_be64(filter.p + at));
        count -= (uint64_t)__builtin_popcountll(load_be32(filter.p + BITS_BYTES));
    }
    return count;
}

struct bytes bloom_line(struct bytes filter, struct token token)
{
    return bytes_of(filter.p + line_at(filter.n, token), filter.n < LINE_BYTES ? 0 : LINE_BYTES);
}

bool bloom_may_have(struct bytes filter, uint64_t seed, struct token token)
{
    struct bytes line = bloom_line(filter, token);
    uint64_t state = mixed(token);
    for (int i = 0; i < PROBES && line.n; i++) {
        uint32_t bit = next_bit(&state);
        if (!(line.p[bit / 8] >> bit % 8 & 1))
            return load_be32(line.p + BITS_BYTES) !=
                   line_sum(line.p, (size_t)(line.p - filter.p), seed);
    }
    return true;
}
