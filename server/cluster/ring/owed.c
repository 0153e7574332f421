/* See owed.h.
 *
 *     list = count { keyspace host_id(16) count { after(be64) to(be64) } }
 *
 * The keyspace has its length in front, counts are varints. */
#include "server/cluster/ring/owed.h"

#include <stdlib.h>

struct owed_list owed_copy(const struct owed_list *l, struct arena *a,
                           bool (*keeps)(void *ctx, const struct owed *m), void *ctx)
{
    struct owed *items = arena_array(a, struct owed, l->count);
    struct owed_list out = {.items = items};
    for (uint32_t i = 0; i < l->count; i++) {
        if (keeps && !keeps(ctx, &l->items[i]))
            continue;
        struct owed *m = &items[out.count++];
        *m = l->items[i];
        m->keyspace = arena_dup(a, m->keyspace);
        m->ranges = (const struct owed_range *)(const void *)arena_dup(
                        a, bytes_of(m->ranges, m->count * sizeof *m->ranges))
                        .p;
    }
    return out;
}

static bool is_of(const struct owed *m, const struct uuid *host_id)
{
    return uuid_equal(&m->host_id, host_id);
}

bool owed_has(const struct owed_list *l, const struct uuid *host_id)
{
    for (uint32_t i = 0; i < l->count; i++)
        if (is_of(&l->items[i], host_id))
            return true;
    return false;
}

/* The next entry of a keyspace from *i on, which then is behind it; NULL: there is none. */
static const struct owed *next_of(const struct owed_list *l, struct bytes keyspace, uint32_t *i)
{
    while (*i < l->count) {
        const struct owed *m = &l->items[(*i)++];
        if (bytes_equal(m->keyspace, keyspace))
            return m;
    }
    return NULL;
}

bool owed_is_same(const struct owed_list *a, struct bytes keyspace_a, const struct owed_list *b,
                  struct bytes keyspace_b)
{
    const struct owed *x, *y;
    for (uint32_t i = 0, k = 0;;) {
        x = next_of(a, keyspace_a, &i);
        y = next_of(b, keyspace_b, &k);
        if (x == NULL || y == NULL)
            return x == y;
        if (!is_of(x, &y->host_id) || x->count != y->count ||
            memcmp(x->ranges, y->ranges, x->count * sizeof *x->ranges) != 0)
            return false;
    }
}

/* --- Rings and placements --------------------------------------------------------------------- */

static int by_value(const void *a, const void *b)
{
    const struct token *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

/* Where ranges begin and end: ascending, each once. */
static struct token *find_cuts(const struct owed_list *l, struct arena *a, uint32_t *count)
{
    size_t n = 0, kept = 0;
    for (uint32_t i = 0; i < l->count; i++)
        n += 2 * (size_t)l->items[i].count;
    struct token *cuts = arena_array(a, struct token, n);
    n = 0;
    for (uint32_t i = 0; i < l->count; i++)
        for (uint32_t k = 0; k < l->items[i].count; k++) {
            cuts[n++] = l->items[i].ranges[k].after;
            cuts[n++] = l->items[i].ranges[k].to;
        }
    if (n)
        qsort(cuts, n, sizeof *cuts, by_value);
    for (size_t i = 0; i < n; i++)
        if (kept == 0 || cuts[i].value != cuts[kept - 1].value)
            cuts[kept++] = cuts[i];
    *count = (uint32_t)kept;
    return cuts;
}

static bool same_node(const struct ring_node *a, const struct ring_node *b)
{
    return uuid_equal(&a->host_id, &b->host_id) && bytes_equal(a->dc, b->dc) &&
           bytes_equal(a->rack, b->rack) && a->tokens_count == b->tokens_count &&
           (a->tokens_count == 0 ||
            memcmp(a->tokens, b->tokens, a->tokens_count * sizeof *a->tokens) == 0);
}

static bool is_made(const struct ring *made, const struct ring_node *nodes, size_t count,
                    const struct token *cuts, uint32_t cuts_count)
{
    if (made == NULL || made->nodes_count != count || made->cuts_count != cuts_count ||
        (cuts_count && memcmp(made->cuts, cuts, cuts_count * sizeof *cuts) != 0))
        return false;
    for (size_t i = 0; i < count; i++)
        if (!same_node(&made->nodes[i], &nodes[i]))
            return false;
    return true;
}

err_t owed_ring(const struct owed_list *l, struct ring *made, const struct ring_node *nodes,
                size_t count, struct ring **out, struct fail *fail)
{
    struct arena a;
    uint32_t cuts_count;
    err_t err = OK;
    arena_init(&a, 0);
    const struct token *cuts = find_cuts(l, &a, &cuts_count);
    if (is_made(made, nodes, count, cuts, cuts_count))
        *out = ring_ref(made);
    else
        err = ring_new_cut(nodes, count, cuts, cuts_count, out, fail);
    arena_free(&a);
    return err;
}

static void leave_out(struct placement *p, const struct owed *m)
{
    const struct ring *ring = p->ring;
    uint32_t node = 0;
    while (node < ring->nodes_count && !uuid_equal(&ring->nodes[node].host_id, &m->host_id))
        node++;
    if (node == ring->nodes_count)
        return;
    for (uint32_t i = 0; i < m->count; i++) {
        uint32_t end = ring_find(ring, m->ranges[i].to), at = ring_find(ring, m->ranges[i].after);
        do {
            at = (at + 1) % ring->tokens_count;
            placement_leave_out(p, at, (uint16_t)node);
        } while (at != end);
    }
}

struct placement *owed_place(const struct owed_list *l, struct ring *ring, struct bytes keyspace,
                             const struct replication *r)
{
    struct placement *p = placement_new(ring, r);
    const struct owed *m;
    for (uint32_t i = 0; (m = next_of(l, keyspace, &i));)
        leave_out(p, m);
    return p;
}

/* --- Bytes ------------------------------------------------------------------------------------ */

void owed_put(struct buf *out, const struct owed_list *l)
{
    buf_varint(out, l->count);
    for (uint32_t i = 0; i < l->count; i++) {
        const struct owed *m = &l->items[i];
        buf_lstr(out, m->keyspace);
        buf_put(out, m->host_id.b, sizeof m->host_id.b);
        buf_varint(out, m->count);
        for (uint32_t k = 0; k < m->count; k++) {
            buf_be64(out, (uint64_t)m->ranges[k].after.value);
            buf_be64(out, (uint64_t)m->ranges[k].to.value);
        }
    }
}

static bool read_one(struct cur *c, struct arena *a, struct owed *out)
{
    out->keyspace = arena_dup(a, cur_lstr(c));
    struct bytes id = cur_take(c, sizeof out->host_id.b);
    uint64_t count = cur_varint(c);
    if (!cur_ok(c) || count == 0 || count > cur_left(c) / 16)
        return false;
    struct owed_range *ranges = arena_array(a, struct owed_range, (size_t)count);
    memcpy(out->host_id.b, id.p, id.n);
    for (size_t i = 0; i < count; i++) {
        ranges[i].after.value = (int64_t)cur_be64(c);
        ranges[i].to.value = (int64_t)cur_be64(c);
        if (i && ranges[i].to.value <= ranges[i - 1].to.value)
            return false;
    }
    out->ranges = ranges;
    out->count = (uint32_t)count;
    return true;
}

struct owed_list owed_read(struct cur *c, struct arena *a)
{
    uint64_t count = cur_varint(c);
    if (!cur_ok(c) || count == 0 || count > cur_left(c) / 34) {
        c->bad = true;
        return (struct owed_list){0};
    }
    struct owed *items = arena_array(a, struct owed, (size_t)count);
    for (size_t i = 0; i < count; i++)
        if (!read_one(c, a, &items[i])) {
            c->bad = true;
            return (struct owed_list){0};
        }
    return (struct owed_list){.items = items, .count = (uint32_t)count};
}
