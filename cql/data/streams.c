/* Generations of streams, and their ids. See streams.h. */
#include "cql/data/streams.h"

#include <stdlib.h>

/* --- Generations ------------------------------------------------------------------------------ */

static struct streams *streams_new(uint32_t room)
{
    struct streams *s = xcalloc(1, sizeof *s);
    arena_init(&s->arena, 0);
    s->refs = 1;
    s->generations = arena_array(&s->arena, struct stream_generation, room);
    return s;
}

struct streams *streams_ref(struct streams *s)
{
    if (s)
        __atomic_fetch_add(&s->refs, 1, __ATOMIC_RELAXED);
    return s;
}

void streams_unref(struct streams *s)
{
    if (s == NULL || __atomic_sub_fetch(&s->refs, 1, __ATOMIC_ACQ_REL) != 0)
        return;
    arena_free(&s->arena);
    free(s);
}

static void add_copy(struct streams *s, struct stream_generation g)
{
    g.ends =
        (const void *)arena_dup(&s->arena, bytes_of(g.ends, g.ranges_count * sizeof *g.ends)).p;
    s->generations[s->count++] = g;
}

struct streams *streams_add(const struct streams *before, uint32_t forgotten,
                            const struct stream_generation *g)
{
    uint32_t had = before ? before->count : 0;
    if (forgotten > had || had - forgotten >= STREAMS_GENERATIONS_MAX ||
        (had && g->begins_ms <= before->generations[had - 1].begins_ms))
        return NULL;
    struct streams *s = streams_new(had - forgotten + 1);
    for (uint32_t i = forgotten; i < had; i++)
        add_copy(s, before->generations[i]);
    add_copy(s, *g);
    return s;
}

const struct stream_generation *streams_at(const struct streams *s, int64_t timestamp_us)
{
    for (uint32_t i = s ? s->count : 0; i-- > 0;)
        if (timestamp_us >= s->generations[i].begins_ms * 1000)
            return &s->generations[i];
    return NULL;
}

/* --- Bytes: generation = begins_ms shards ignore_msb ranges { end be64 } ---------------------- */

void stream_generation_put(struct buf *out, const struct stream_generation *g)
{
    buf_varint(out, (uint64_t)g->begins_ms);
    buf_varint(out, g->shards);
    buf_varint(out, g->ignore_msb);
    buf_varint(out, g->ranges_count);
    for (uint32_t i = 0; i < g->ranges_count; i++)
        buf_be64(out, (uint64_t)g->ends[i].value);
}

struct stream_generation stream_generation_read(struct cur *c, struct arena *a)
{
    uint64_t begins_ms = cur_varint(c), shards = cur_varint(c), ignore_msb = cur_varint(c),
             count = cur_varint(c);
    c->bad |= begins_ms > INT64_MAX / 1000 || shards == 0 || shards > STREAMS_SHARDS_MAX ||
              ignore_msb >= 64 || count == 0 || count > STREAMS_RANGES_MAX ||
              count > cur_left(c) / 8;
    if (!cur_ok(c))
        return (struct stream_generation){0};
    struct token *ends = arena_array(a, struct token, (size_t)count);
    for (size_t i = 0; i < count; i++) {
        ends[i].value = (int64_t)cur_be64(c);
        c->bad |= i && ends[i].value <= ends[i - 1].value;
    }
    return (struct stream_generation){(int64_t)begins_ms, (uint32_t)shards, (uint32_t)ignore_msb,
                                      ends, (uint32_t)count};
}

void streams_put(struct buf *out, const struct streams *s)
{
    buf_varint(out, s->count);
    for (uint32_t i = 0; i < s->count; i++)
        stream_generation_put(out, &s->generations[i]);
}

struct streams *streams_read(struct cur *c)
{
    uint64_t count = cur_varint(c);
    c->bad |= count == 0 || count > STREAMS_GENERATIONS_MAX;
    struct streams *s = streams_new(cur_ok(c) ? (uint32_t)count : 0);
    for (; cur_ok(c) && s->count < count; s->count++) {
        struct stream_generation *g = &s->generations[s->count];
        *g = stream_generation_read(c, &s->arena);
        c->bad |= s->count && g->begins_ms <= g[-1].begins_ms;
    }
    if (cur_ok(c))
        return s;
    streams_unref(s);
    return NULL;
}

/* --- Murmur3 of 16 bytes, which has an inverse ------------------------------------------------ */

static const uint64_t c1 = 0x87c37b91114253d5, c1_inverse = 0xa98409e882ce4d7d,
                      c2 = 0x4cf5ad432745937f, c2_inverse = 0xa81e14edd9de2c7f,
                      five_inverse = 0xcccccccccccccccd;

static uint64_t rotate(uint64_t x, unsigned left)
{
    return x << left | x >> (64 - left);
}

static uint64_t mix_by(uint64_t k, uint64_t first, uint64_t second)
{
    k = (k ^ k >> 33) * first;
    k = (k ^ k >> 33) * second;
    return k ^ k >> 33;
}

static uint64_t mix(uint64_t k)
{
    return mix_by(k, 0xff51afd7ed558ccd, 0xc4ceb9fe1a85ec53);
}

static uint64_t unmix(uint64_t k)
{
    return mix_by(k, 0x9cb4b2f8129337db, 0x4f74430c22a54005);
}

struct bytes stream_id_of_key(struct bytes key, uint8_t out[STREAM_ID_BYTES])
{
    if (key.n != STREAM_ID_BYTES)
        return key;
    uint64_t h1 = rotate(rotate(load_le64(key.p) * c1, 31) * c2, 27) * 5 + 0x52dce729;
    uint64_t h2 = (rotate(rotate(load_le64(key.p + 8) * c2, 33) * c1, 31) + h1) * 5 + 0x38495ab5;
    h2 ^= STREAM_ID_BYTES;
    h1 = (h1 ^ STREAM_ID_BYTES) + h2;
    h2 = mix(h2 + h1);
    store_be64(out, mix(h1) + h2);
    store_be64(out + 8, h2);
    return bytes_of(out, STREAM_ID_BYTES);
}

struct bytes stream_key_of_id(struct bytes id, uint8_t out[STREAM_ID_BYTES])
{
    if (id.n != STREAM_ID_BYTES)
        return id;
    uint64_t h2 = load_be64(id.p + 8), h1 = unmix(load_be64(id.p) - h2);
    h2 = unmix(h2) - h1;
    h1 = (h1 - h2) ^ STREAM_ID_BYTES;
    h2 = rotate(((h2 ^ STREAM_ID_BYTES) - 0x38495ab5) * five_inverse - h1, 64 - 31);
    h1 = rotate((h1 - 0x52dce729) * five_inverse, 64 - 27);
    store_be64(out, __builtin_bswap64(rotate(h1 * c2_inverse, 64 - 31) * c1_inverse));
    store_be64(out + 8, __builtin_bswap64(rotate(h2 * c1_inverse, 64 - 33) * c2_inverse));
    return bytes_of(out, STREAM_ID_BYTES);
}

/* --- Ids -------------------------------------------------------------------------------------- */

/* The first token of the range that the shard owns, or its end if the shard owns none. */
static struct token token_of_stream(const struct stream_generation *g, uint32_t range,
                                    uint32_t shard)
{
    struct token after = g->ends[(range ? range : g->ranges_count) - 1], end = g->ends[range], t;
    bool found = token_shard_next(after, shard, g->shards, g->ignore_msb, &t);
    if (range == 0 && found)
        return t;
    if (range == 0)
        found = token_shard_next(TOKEN_MIN, shard, g->shards, g->ignore_msb, &t);
    if (found && t.value <= end.value)
        return t;
    return end.value == TOKEN_MIN.value ? TOKEN_MAX : end;
}

void stream_id_of(const struct stream_generation *g, uint32_t range, uint32_t shard, uint8_t *out)
{
    uint64_t hash = mix(mix((uint64_t)g->begins_ms) + shard);
    store_be64(out, (uint64_t)token_of_stream(g, range, shard).value);
    store_be64(out + 8, hash << 26 | (uint64_t)range << 4 | 1);
}

void stream_key_for(const struct stream_generation *g, struct token t, uint8_t *out)
{
    uint8_t id[STREAM_ID_BYTES];
    uint32_t i = token_search(g->ends, g->ranges_count, t);
    stream_id_of(g, i < g->ranges_count ? i : 0, token_shard(t, g->shards, g->ignore_msb), id);
    stream_key_of_id(bytes_of(id, sizeof id), out);
}
