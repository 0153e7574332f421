/* See snapshot_ranges.h. */
#include "server/backup/rows/snapshot_ranges.h"

#include "cql/base/sha256.h"

/* Adds the node's ranges to `tokens`, and returns their digest. */
static uint64_t find_ranges(const struct placement *p, uint32_t self, struct token_set *tokens)
{
    struct buf text = {0};
    uint8_t digest[SHA256_BYTES];
    for (struct own_piece x = {0}; placement_next_own(p, self, &x);) {
        token_set_add(tokens, x.after, x.to);
        buf_be64(&text, (uint64_t)x.after.value);
        buf_be64(&text, (uint64_t)x.to.value);
        buf_varint(&text, x.own_index);
        for (uint16_t k = 0; k < x.replicas_count; k++)
            buf_put(&text, &p->ring->nodes[x.replicas[k]].host_id, sizeof(struct uuid));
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
