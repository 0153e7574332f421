/* SHOW REPLICAS: which nodes keep a token, worked out from system.local, system.peers and the
 * keyspace's replication as the Python driver's metadata does (its replica map, without
 * LocalStrategy). */
#include "client/shell/shell_priv.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>

enum { REPLICAS_MAX = 64 };

struct node {
    struct bytes address, datacenter, rack;
};
struct ring_token {
    int64_t token;
    size_t node;
};
struct ring {
    struct shell *s;
    struct node *nodes;
    size_t nodes_count, nodes_cap;
    struct ring_token *tokens;
    size_t tokens_count, tokens_cap;
    struct bytes replication; /* a map<text, text>, or null */
};

static bool token_of(struct bytes text, int64_t *out)
{
    char digits[32], *end;
    if (text.n == 0 || text.n >= sizeof(digits))
        return false;
    memcpy(digits, text.p, text.n);
    digits[text.n] = 0;
    errno = 0;
    *out = strtoll(digits, &end, 10);
    return *end == 0 && errno == 0;
}

static void node_row(void *context, const struct response *r, const struct bytes *values)
{
    struct ring *ring = context;
    struct arena *a = &ring->s->arena;
    if (ring->nodes_count == ring->nodes_cap) {
        size_t cap = ring->nodes_cap == 0 ? 8 : ring->nodes_cap * 2;
        struct node *nodes = arena_array(a, struct node, cap);
        if (ring->nodes_count > 0)
            memcpy(nodes, ring->nodes, ring->nodes_count * sizeof(*nodes));
        ring->nodes = nodes;
        ring->nodes_cap = cap;
    }
    size_t node = ring->nodes_count++;
    ring->nodes[node] =
        (struct node){query_value(r, values, "rpc_address"), query_value(r, values, "data_center"),
                      query_value(r, values, "rack")};
    struct cur c = cur_of(query_value(r, values, "tokens"));
    uint32_t count = cur_left(&c) > 0 ? cur_be32(&c) : 0;
    for (uint32_t i = 0; i < count && !cur_at_end(&c); i++) {
        int64_t token;
        if (!token_of(wire_bytes(&c), &token))
            continue;
        if (ring->tokens_count == ring->tokens_cap) {
            size_t cap = ring->tokens_cap == 0 ? 64 : ring->tokens_cap * 2;
            struct ring_token *tokens = arena_array(a, struct ring_token, cap);
            if (ring->tokens_count > 0)
                memcpy(tokens, ring->tokens, ring->tokens_count * sizeof(*tokens));
            ring->tokens = tokens;
            ring->tokens_cap = cap;
        }
        ring->tokens[ring->tokens_count++] = (struct ring_token){token, node};
    }
}

static void replication_row(void *context, const struct response *r, const struct bytes *values)
{
    ((struct ring *)context)->replication = query_value(r, values, "replication");
}

static int by_token(const void *a, const void *b)
{
    int64_t x = ((const struct ring_token *)a)->token, y = ((const struct ring_token *)b)->token;
    return (x > y) - (x < y);
}

/* The value of a key in replication; null when there is none. */
static struct bytes option(const struct ring *ring, struct bytes key)
{
    struct cur c = cur_of(ring->replication);
    uint32_t count = cur_left(&c) > 0 ? cur_be32(&c) : 0;
    for (uint32_t i = 0; i < count && !cur_at_end(&c); i++) {
        struct bytes k = wire_bytes(&c), v = wire_bytes(&c);
        if (bytes_equal(k, key))
            return v;
    }
    return BYTES_NULL;
}

static size_t factor_of(struct bytes text)
{
    int64_t n;
    /* "3/1": full and transient replicas. */
    const uint8_t *slash = text.p != NULL ? memchr(text.p, '/', text.n) : NULL;
    if (slash != NULL)
        text.n = (size_t)(slash - text.p);
    return token_of(text, &n) && n > 0 ? (size_t)(n < REPLICAS_MAX ? n : REPLICAS_MAX) : 0;
}

static bool has(const size_t *nodes, size_t count, size_t node)
{
    for (size_t i = 0; i < count; i++)
        if (nodes[i] == node)
            return true;
    return false;
}

static size_t racks_of(const struct ring *ring, struct bytes dc)
{
    size_t racks = 0;
    for (size_t i = 0; i < ring->nodes_count; i++) {
        bool first = bytes_equal(ring->nodes[i].datacenter, dc);
        for (size_t k = 0; k < i && first; k++)
            first = !bytes_equal(ring->nodes[k].datacenter, dc) ||
                    !bytes_equal(ring->nodes[k].rack, ring->nodes[i].rack);
        racks += first;
    }
    return racks;
}

static bool rack_is_used(const struct ring *ring, const size_t *nodes, size_t from, size_t count,
                         struct bytes rack)
{
    for (size_t i = from; i < count; i++)
        if (bytes_equal(ring->nodes[nodes[i]].rack, rack))
            return true;
    return false;
}

/* One datacenter's part: different racks first, nodes of racks that were seen when all racks have
 * one. */
static size_t add_datacenter(const struct ring *ring, size_t start, struct bytes dc, size_t *out,
                             size_t count)
{
    size_t wanted = factor_of(option(ring, dc)), first = count, racks = racks_of(ring, dc),
           seen = 0;
    size_t skipped[REPLICAS_MAX], skipped_count = 0;
    for (size_t i = 0; i < ring->tokens_count && count - first < wanted && count < REPLICAS_MAX;
         i++) {
        size_t node = ring->tokens[(start + i) % ring->tokens_count].node;
        const struct node *n = &ring->nodes[node];
        if (!bytes_equal(n->datacenter, dc) || has(out, count, node) ||
            has(skipped, skipped_count, node))
            continue;
        if (seen < racks && rack_is_used(ring, out, first, count, n->rack)) {
            if (skipped_count < REPLICAS_MAX)
                skipped[skipped_count++] = node;
            continue;
        }
        seen++;
        out[count++] = node;
        for (size_t k = 0;
             seen == racks && k < skipped_count && count - first < wanted && count < REPLICAS_MAX;
             k++)
            out[count++] = skipped[k];
        if (seen == racks)
            skipped_count = 0;
    }
    return count;
}

static size_t find_token(const struct ring *ring, int64_t token, size_t *out)
{
    struct bytes strategy = option(ring, bytes_str("class"));
    size_t start = 0, count = 0;
    while (start < ring->tokens_count && ring->tokens[start].token < token)
        start++;
    const uint8_t *dot = strategy.p != NULL ? memrchr(strategy.p, '.', strategy.n) : NULL;
    if (dot != NULL)
        strategy = bytes_skip(strategy, (size_t)(dot + 1 - strategy.p));
    if (bytes_equal_str(strategy, "SimpleStrategy")) {
        size_t wanted = factor_of(option(ring, bytes_str("replication_factor")));
        for (size_t i = 0; i < ring->tokens_count && count < wanted; i++) {
            size_t node = ring->tokens[(start + i) % ring->tokens_count].node;
            if (!has(out, count, node))
                out[count++] = node;
        }
    } else if (bytes_equal_str(strategy, "NetworkTopologyStrategy")) {
        for (size_t i = 0; i < ring->nodes_count; i++) {
            bool first = true;
            for (size_t k = 0; k < i; k++)
                first &= !bytes_equal(ring->nodes[k].datacenter, ring->nodes[i].datacenter);
            if (first)
                count = add_datacenter(ring, start, ring->nodes[i].datacenter, out, count);
        }
    }
    return count;
}

void replicas_show(struct shell *s, const struct command *c)
{
    struct ring ring = {.s = s};
    struct bytes keyspace = c->argument2.p != NULL ? c->argument2 : shell_keyspace(s);
    int64_t token;
    if (!token_of(c->argument, &token)) {
        shell_error(s, "%.*s is not a token.", BYTES_FMT(c->argument));
        return;
    }
    static const char columns[] = "SELECT rpc_address, data_center, rack, tokens FROM system.";
    struct bytes local = arena_printf(&s->arena, "%slocal", columns);
    struct bytes peers = arena_printf(&s->arena, "%speers", columns);
    if (!connect_ensure(s) || !query_rows(s, local, true, node_row, &ring) ||
        !query_rows(s, peers, true, node_row, &ring))
        return;
    if (keyspace.p != NULL) {
        struct bytes text = arena_printf(
            &s->arena, "SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = %s",
            arena_cstr(&s->arena, query_quote(&s->arena, keyspace)));
        if (!query_rows(s, text, true, replication_row, &ring))
            return;
    }
    if (ring.tokens_count > 0)
        qsort(ring.tokens, ring.tokens_count, sizeof(*ring.tokens), by_token);
    size_t nodes[REPLICAS_MAX], count = find_token(&ring, token, nodes);
    shell_print(s, "[");
    for (size_t i = 0; i < count; i++) {
        char text[INET6_ADDRSTRLEN] = "?";
        struct bytes address = ring.nodes[nodes[i]].address;
        if (address.n == 4 || address.n == 16)
            inet_ntop(address.n == 4 ? AF_INET : AF_INET6, address.p, text, sizeof(text));
        shell_print(s, "%s'%s'", i > 0 ? ", " : "", text);
    }
    shell_print(s, "]\n");
}
