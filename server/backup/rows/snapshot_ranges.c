/* See snapshot_ranges.h. */
#include "server/backup/rows/snapshot_ranges.h"

#include "cql/base/sha256.h"

/* Adds the node's ranges to `tokens`, and returns their digest. */
static uint64_t find_ranges(const struct placement *p, uint32_t self, struct token_set *tokens)
{
    const struct ring *ring = p->ring;
    struct buf text = {0};
    struct token after, to;
    uint8_t digest[SHA256_BYTES];
    for (uint32_t i = 0; ring->tokens_count && i <= ring->tokens_count; i++) {
        if (!ring_piece(ring, i, &after, &to))
            continue;
        uint16_t count, own = 0;
        const uint16_t *nodes = placement_replicas(p, to, &count);
        while (own < count && nodes[own] != self)
            own++;
        if (own == count)
            continue;
        token_set_add(tokens, after, to);
        buf_be64(&text, (uint64_t)after.value);
        buf_be64(&text, (uint64_t)to.value);
        buf_varint(&text, own);
        for (uint16_t k = 0; k < count; k++)
            buf_put(&text, &ring->nodes[nodes[k]].host_id, sizeof(struct uuid));
    }
    sha256(buf_bytes(&text), digest);
    buf_free(&text);
    return p->sets || tokens->count == 0 ? 0 : load_be64(digest);
}

struct snapshot_ranges snapshot_ranges_of(const struct view *v, struct bytes keyspace,
                                          struct arena *a)
{
    const struct view_keyspace *k = view_keyspace(v, keyspace);
    struct snapshot_ranges ranges = {.keyspace = arena_cstr(a, keyspace), .replicas_count = 1};
    struct token_set tokens = {0};
    if (k && k->placement) {
        ranges.digest = find_ranges(k->placement, v->self, &tokens);
        ranges.replicas_count = (k->placement->sets ? k->placement->before : k->placement)->width;
    } else {
        token_set_add(&tokens, TOKEN_MIN, TOKEN_MAX);
    }
    ranges.tokens.spans = arena_array(a, struct token_span, tokens.count);
    for (size_t i = 0; i < tokens.count; i++)
        ranges.tokens.spans[ranges.tokens.count++] = tokens.spans[i];
    token_set_free(&tokens);
    return ranges;
}
