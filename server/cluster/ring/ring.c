/* The ring as sorted arrays: looked up by binary search, never changed. See ring.h. */
#include "server/cluster/ring/ring.h"

#include <stdlib.h>

/* Merges two ascending runs. Of equal tokens that of `a` comes first. */
static void merge(const struct ring_token *a, size_t a_count, const struct ring_token *b,
                  size_t b_count, struct ring_token *out)
{
    const struct ring_token *a_end = a + a_count, *b_end = b + b_count;
    while (a < a_end && b < b_end) {
        bool takes_b = b->token.value < a->token.value;
        *out++ = *(takes_b ? b : a);
        a += !takes_b;
        b += takes_b;
    }
    memcpy(out, a, (size_t)(a_end - a) * sizeof *a);
    memcpy(out + (a_end - a), b, (size_t)(b_end - b) * sizeof *b);
}

/* Returns where the ascending run ends that begins at `from`. */
static size_t run_end(const struct ring_token *tokens, size_t from, size_t count)
{
    size_t end = from < count ? from + 1 : count;
    while (end < count && tokens[end - 1].token.value <= tokens[end].token.value)
        end++;
    return end;
}

/* Sorts the tokens, which come in ascending runs, by merging these. Equal ones keep their order. */
static void sort_tokens(struct ring *r)
{
    size_t count = r->tokens_count;
    struct ring_token *spare = xmalloc((count + 1) * sizeof *spare), *from = r->tokens, *to = spare;
    while (run_end(from, 0, count) < count) {
        for (size_t at = 0, middle, end; at < count; at = end) {
            middle = run_end(from, at, count);
            end = run_end(from, middle, count);
            merge(from + at, middle - at, from + middle, end - middle, to + at);
        }
        struct ring_token *merged = to;
        to = from;
        from = merged;
    }
    if (from == spare)
        memcpy(r->tokens, spare, count * sizeof *spare);
    free(spare);
}

static int compare_dcs(const void *x, const void *y)
{
    const struct ring_dc *a = x, *b = y;
    return bytes_compare(a->name, b->name);
}

static struct ring_dc *find_dc(const struct ring *r, struct bytes name)
{
    for (uint32_t i = 0; i < r->dcs_count; i++)
        if (bytes_equal(r->dcs[i].name, name))
            return &r->dcs[i];
    return NULL;
}

const struct ring_dc *ring_dc(const struct ring *r, struct bytes name)
{
    return find_dc(r, name);
}

static void add_dcs(struct ring *r)
{
    for (uint32_t i = 0; i < r->nodes_count; i++) {
        struct ring_dc *dc = find_dc(r, r->nodes[i].dc);
        if (dc == NULL) {
            dc = &r->dcs[r->dcs_count++];
            dc->name = r->nodes[i].dc;
        }
        dc->nodes_count++;
    }
    qsort(r->dcs, r->dcs_count, sizeof *r->dcs, compare_dcs);
}

/* A rack is known by its first node: the same name in another datacenter is another rack. */
static void number_racks(struct ring *r)
{
    uint16_t firsts[RING_NODES_MAX];
    uint32_t firsts_count = 0;
    for (uint32_t i = 0; i < r->nodes_count; i++) {
        struct ring_node *node = &r->nodes[i];
        struct ring_dc *dc = find_dc(r, node->dc);
        node->dc_index = (uint16_t)(dc - r->dcs);
        uint32_t j = 0;
        while (j < firsts_count && !(r->nodes[firsts[j]].dc_index == node->dc_index &&
                                     bytes_equal(r->nodes[firsts[j]].rack, node->rack)))
            j++;
        if (j == firsts_count) {
            firsts[firsts_count++] = (uint16_t)i;
            node->rack_index = (uint16_t)dc->racks_count++;
        }
        node->rack_index = r->nodes[firsts[j]].rack_index;
    }
}

static err_t add_tokens(struct ring *r, struct fail *fail)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < r->nodes_count; i++)
        for (uint32_t j = 0; j < r->nodes[i].tokens_count; j++)
            r->tokens[n++] =
                (struct ring_token){.token = r->nodes[i].tokens[j], .node = (uint16_t)i};
    r->tokens_count = n;
    sort_tokens(r);
    for (uint32_t i = 1; i < n; i++)
        if (r->tokens[i].token.value == r->tokens[i - 1].token.value)
            return fail_set(fail, ERR_INVALID, "Token %lld is claimed twice",
                            (long long)r->tokens[i].token.value);
    return OK;
}

/* A ring of these nodes that has room for so many tokens, and none yet. */
static struct ring *make_ring(const struct ring_node *nodes, size_t count, size_t tokens_count)
{
    struct arena arena;
    arena_init(&arena, 0);
    struct ring *r = arena_new(&arena, struct ring);
    r->refs = 1;
    r->nodes = arena_array(&arena, struct ring_node, count);
    r->nodes_count = (uint32_t)count;
    r->dcs = arena_array(&arena, struct ring_dc, count);
    r->tokens = arena_array(&arena, struct ring_token, tokens_count);
    for (size_t i = 0; i < count; i++) {
        struct ring_node *node = &r->nodes[i];
        *node = nodes[i];
        node->dc = arena_dup(&arena, nodes[i].dc);
        node->rack = arena_dup(&arena, nodes[i].rack);
        size_t n = nodes[i].tokens_count * sizeof *node->tokens;
        node->tokens = (const struct token *)arena_dup(&arena, bytes_of(nodes[i].tokens, n)).p;
    }
    add_dcs(r);
    number_racks(r);
    r->arena = arena;
    return r;
}

/* Behind the tokens of nodes, which are sorted already. */
static void add_cuts(struct ring *r, const struct token *cuts, uint32_t count)
{
    uint32_t owned = r->tokens_count;
    r->cuts = (const struct token *)arena_dup(&r->arena, bytes_of(cuts, count * sizeof *cuts)).p;
    r->cuts_count = count;
    for (uint32_t i = 0, next = 0; i < count && owned; i++) {
        while (next < owned && r->tokens[next].token.value < cuts[i].value)
            next++;
        if (next == owned || r->tokens[next].token.value != cuts[i].value)
            r->tokens[r->tokens_count++] =
                (struct ring_token){cuts[i], r->tokens[next % owned].node};
    }
    sort_tokens(r);
}

err_t ring_new(const struct ring_node *nodes, size_t count, struct ring **out, struct fail *fail)
{
    return ring_new_cut(nodes, count, NULL, 0, out, fail);
}

err_t ring_new_cut(const struct ring_node *nodes, size_t count, const struct token *cuts,
                   uint32_t cuts_count, struct ring **out, struct fail *fail)
{
    *out = NULL;
    if (count > RING_NODES_MAX)
        return fail_set(fail, ERR_INVALID, "A ring has at most %d nodes", RING_NODES_MAX);
    size_t tokens_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (nodes[i].tokens_count == 0)
            return fail_set(fail, ERR_INVALID, "A node of a ring needs a token");
        tokens_count += nodes[i].tokens_count;
    }
    struct ring *r = make_ring(nodes, count, tokens_count + cuts_count);
    err_t err = add_tokens(r, fail);
    if (err != OK) {
        ring_unref(r);
        return err;
    }
    if (cuts_count)
        add_cuts(r, cuts, cuts_count);
    *out = r;
    return OK;
}

/* --- Two rings -------------------------------------------------------------------------------- */

static bool is_same_node(const struct ring_node *a, const struct ring_node *b)
{
    return uuid_equal(&a->host_id, &b->host_id);
}

const uint16_t *ring_map(const struct ring *r, const struct ring *all, struct arena *a)
{
    uint16_t *map = arena_array(a, uint16_t, r->nodes_count), at = 0;
    for (uint32_t i = 0; i < r->nodes_count; i++, at++) {
        while (!is_same_node(&all->nodes[at], &r->nodes[i]))
            at++;
        map[i] = at;
    }
    return map;
}

/* Takes over the tokens of another ring. One that both have belongs to its owner there. */
static void take_tokens(struct ring *r, const struct ring *from, const uint16_t *map)
{
    uint32_t old = r->tokens_count, at = 0;
    for (uint32_t i = 0; i < from->tokens_count; i++) {
        struct ring_token t = {from->tokens[i].token, map[from->tokens[i].node]};
        while (at < old && r->tokens[at].token.value < t.token.value)
            at++;
        if (at < old && r->tokens[at].token.value == t.token.value)
            r->tokens[at] = t;
        else
            r->tokens[r->tokens_count++] = t;
    }
    sort_tokens(r);
}

struct ring *ring_join(const struct ring_node *nodes, size_t count, const struct ring *before,
                       const struct ring *after)
{
    struct arena a;
    arena_init(&a, 0);
    struct ring_node *all = arena_array(&a, struct ring_node, count);
    uint32_t in_before = 0, in_after = 0;
    for (size_t i = 0; i < count; i++) {
        const struct ring_node *was = &before->nodes[in_before], *will = &after->nodes[in_after];
        bool has = in_before < before->nodes_count && is_same_node(&nodes[i], was);
        bool will_have = in_after < after->nodes_count && is_same_node(&nodes[i], will);
        in_before += has;
        in_after += will_have;
        all[i] = has ? *was : will_have ? *will : nodes[i];
        all[i].tokens_count = will_have || has ? all[i].tokens_count : 0;
    }
    ensure(in_before == before->nodes_count && in_after == after->nodes_count);
    struct ring *r = make_ring(all, count, (size_t)before->tokens_count + after->tokens_count);
    take_tokens(r, before, ring_map(before, r, &a));
    take_tokens(r, after, ring_map(after, r, &a));
    arena_free(&a);
    return r;
}

struct ring *ring_ref(struct ring *r)
{
    __atomic_add_fetch(&r->refs, 1, __ATOMIC_RELAXED);
    return r;
}

void ring_unref(struct ring *r)
{
    if (r && __atomic_sub_fetch(&r->refs, 1, __ATOMIC_ACQ_REL) == 0) {
        struct arena arena = r->arena; /* r itself lives in it */
        arena_free(&arena);
    }
}

uint32_t ring_find(const struct ring *r, struct token t)
{
    uint32_t low = 0, high = r->tokens_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (r->tokens[middle].token.value < t.value)
            low = middle + 1;
        else
            high = middle;
    }
    return low == r->tokens_count ? 0 : low;
}
