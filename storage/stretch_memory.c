/* See stretch_memory.h. */
#include "storage/stretch_memory.h"

#include "cql/base/order.h"

#include <stdlib.h>

enum {
    CHAINS = 4096,
    MALLOC_OVERHEAD_BYTES = 16,
    /* After so many new segments, the old ones of a partition are joined. */
    AGEING_SEGMENTS = 64,
    /* Coordinators send horizons that differ a little. Each of them is to find an old segment
     * gone. */
    AGEING_MARGIN_S = 600,
};

struct dead_partition {
    struct dead_partition *next; /* in its chain */
    struct list use;
    struct uuid table_id;
    struct token token;
    /* Ascending and disjoint. Both keys of each are in one allocation, at span.lower.p. */
    struct dead_segment *segments;
    size_t count, cap;
    uint32_t added;
    size_t pk_bytes;
    uint8_t pk[];
};

/* --- Segments --------------------------------------------------------------------------------- */

static size_t keys_bytes(struct slice span)
{
    return span.lower.n + span.upper.n + MALLOC_OVERHEAD_BYTES;
}

static struct slice copy_keys(struct stretch_memory *m, struct slice span)
{
    uint8_t *p = xmalloc(span.lower.n + span.upper.n);
    if (span.lower.n)
        memcpy(p, span.lower.p, span.lower.n);
    memcpy(p + span.lower.n, span.upper.p, span.upper.n);
    m->bytes += keys_bytes(span);
    return (struct slice){bytes_of(p, span.lower.n), bytes_of(p + span.lower.n, span.upper.n)};
}

static void free_keys(struct stretch_memory *m, struct slice span)
{
    m->bytes -= keys_bytes(span);
    free((void *)span.lower.p);
}

/* Returns the index of the first segment that ends behind the key. */
static size_t first_behind(const struct dead_partition *p, struct bytes key)
{
    size_t low = 0, high = p->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(p->segments[middle].span.upper, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns the index of the first segment that begins at the key or behind it. */
static size_t first_from(const struct dead_partition *p, struct bytes key)
{
    size_t i = first_behind(p, key);
    return i + (i < p->count && bytes_compare(p->segments[i].span.lower, key) < 0);
}

/* Replaces the segments in [from, to) by others, whose keys have been copied. */
static void replace(struct stretch_memory *m, struct dead_partition *p, size_t from, size_t to,
                    const struct dead_segment *others, size_t count)
{
    size_t total = p->count - (to - from) + count;
    for (size_t i = from; i < to; i++)
        free_keys(m, p->segments[i].span);
    if (total > p->cap) {
        size_t more = p->cap / 4 + 2;
        p->cap += more;
        p->segments = xrealloc(p->segments, p->cap * sizeof *p->segments);
        m->bytes += more * sizeof *p->segments;
    }
    memmove(p->segments + from + count, p->segments + to, (p->count - to) * sizeof *p->segments);
    memcpy(p->segments + from, others, count * sizeof *others);
    p->count = total;
}

/* True if all its atoms were behind the horizon when it was summed up. Such a segment may have any
 * length. */
static bool is_old(const struct dead_segment *s)
{
    return s->gone_s == s->low_s;
}

/* Forgets what is known of a span. An old segment loses only that part. */
static void cut_out(struct stretch_memory *m, struct dead_partition *p, struct slice span)
{
    size_t from = first_behind(p, span.lower), to = first_from(p, span.upper), count = 0;
    if (from >= to)
        return;
    const struct dead_segment *first = &p->segments[from], *last = &p->segments[to - 1];
    struct dead_segment kept[2];
    if (is_old(first) && bytes_compare(first->span.lower, span.lower) < 0) {
        kept[count] = *first;
        kept[count++].span = copy_keys(m, (struct slice){first->span.lower, span.lower});
    }
    if (is_old(last) && bytes_compare(span.upper, last->span.upper) < 0) {
        kept[count] = *last;
        kept[count++].span = copy_keys(m, (struct slice){span.upper, last->span.upper});
    }
    replace(m, p, from, to, kept, count);
}

/* Returns the segment that a and b, which follows it, make together. It points to their keys. */
static struct dead_segment joined(const struct dead_segment *a, const struct dead_segment *b)
{
    struct dead_segment s = {.span = {a->span.lower, b->span.upper},
                             .dead_s = max_i64(a->dead_s, b->dead_s),
                             .sum = a->sum,
                             .low_s = max_i64(a->low_s, b->low_s),
                             .high_s = min_i64(a->high_s, b->high_s),
                             .gone_s = max_i64(a->gone_s, b->gone_s),
                             .seq = max_u64(a->seq, b->seq),
                             .rows = a->rows + b->rows};
    tree_sum_add(&s.sum, b->sum);
    return s;
}

/* Joins the segment at an index with the next one, if the finder can use the result. */
static void try_join(struct stretch_memory *m, struct dead_partition *p, size_t at,
                     const struct segment_finder *by)
{
    if (at + 1 >= p->count)
        return;
    const struct dead_segment *a = &p->segments[at], *b = a + 1;
    struct dead_segment s = joined(a, b);
    if (!bytes_equal(a->span.upper, b->span.lower) || is_old(a) != is_old(b) ||
        s.rows > DEAD_SEGMENT_ROWS_MAX || s.dead_s > by->now_s ||
        !dead_segment_has_sum(&s, by->horizon_s) ||
        bytes_compare(s.span.lower, by->span.lower) < 0 ||
        bytes_compare(s.span.upper, by->span.upper) > 0)
        return;
    s.span = copy_keys(m, s.span);
    replace(m, p, at, at + 2, &s, 1);
}

/* Joins the segments that the horizon has passed, so that those of a queue do not grow for ever. */
static void age(struct stretch_memory *m, struct dead_partition *p, const struct segment_finder *by)
{
    size_t kept = 0;
    if (by->horizon_s < AGEING_MARGIN_S)
        return;
    for (size_t i = 0; i < p->count; i++) {
        struct dead_segment s = p->segments[i], *last = &p->segments[kept ? kept - 1 : 0];
        bool is_gone =
            dead_segment_is_gone(&s, by->horizon_s - AGEING_MARGIN_S) && s.dead_s <= by->now_s;
        if (is_gone) {
            s.sum = (struct tree_sum){0};
            s.low_s = s.gone_s;
            s.high_s = INT64_MAX;
            s.rows = 0;
        }
        if (!is_gone || kept == 0 || !is_old(last) || !dead_segment_is_gone(last, by->horizon_s) ||
            last->dead_s > by->now_s || !bytes_equal(last->span.upper, s.span.lower)) {
            p->segments[kept++] = s;
            continue;
        }
        struct dead_segment both = joined(last, &s);
        both.span = copy_keys(m, both.span);
        free_keys(m, last->span);
        free_keys(m, s.span);
        *last = both;
    }
    p->count = kept;
}

/* --- Partitions ------------------------------------------------------------------------------- */

static struct dead_partition **chain_of(const struct stretch_memory *m, struct token token)
{
    return &m->by_token[(uint64_t)token.value % CHAINS];
}

static struct dead_partition *find(const struct stretch_memory *m, const struct uuid *table_id,
                                   struct token token, struct bytes pk)
{
    struct dead_partition *p = m->count ? *chain_of(m, token) : NULL;
    while (p && (p->token.value != token.value || !uuid_equal(&p->table_id, table_id) ||
                 !bytes_equal(bytes_of(p->pk, p->pk_bytes), pk)))
        p = p->next;
    return p;
}

static struct dead_partition *partition_new(struct stretch_memory *m, const struct uuid *table_id,
                                            struct token token, struct bytes pk)
{
    if (m->by_token == NULL) {
        m->by_token = xcalloc(CHAINS, sizeof *m->by_token);
        list_init(&m->by_use);
    }
    struct dead_partition *p = xcalloc(1, sizeof *p + pk.n), **chain = chain_of(m, token);
    p->table_id = *table_id;
    p->token = token;
    p->pk_bytes = pk.n;
    if (pk.n)
        memcpy(p->pk, pk.p, pk.n);
    p->next = *chain;
    *chain = p;
    list_push_back(&m->by_use, &p->use);
    m->count++;
    m->bytes += sizeof *p + pk.n;
    return p;
}

static void forget(struct stretch_memory *m, struct dead_partition *p)
{
    struct dead_partition **at = chain_of(m, p->token);
    while (*at != p)
        at = &(*at)->next;
    *at = p->next;
    list_remove(&p->use);
    for (size_t i = 0; i < p->count; i++)
        free_keys(m, p->segments[i].span);
    m->count--;
    m->bytes -= sizeof *p + p->pk_bytes + p->cap * sizeof *p->segments;
    free(p->segments);
    free(p);
}

static struct dead_partition *least_used(const struct stretch_memory *m)
{
    return container_of(m->by_use.next, struct dead_partition, use);
}

static void note_use(struct stretch_memory *m, struct dead_partition *p)
{
    list_remove(&p->use);
    list_push_back(&m->by_use, &p->use);
}

void stretch_memory_clear(struct stretch_memory *m)
{
    while (m->count)
        forget(m, least_used(m));
    free(m->by_token);
    m->by_token = NULL;
}

const struct dead_segment *stretch_memory_find(struct stretch_memory *m, const struct table *t,
                                               struct bytes pk, struct slice span,
                                               size_t *count_out)
{
    struct dead_partition *p = find(m, &t->id, token_of_key(pk), pk);
    *count_out = 0;
    if (p == NULL || bytes_compare(span.lower, span.upper) >= 0)
        return NULL;
    note_use(m, p);
    size_t from = first_behind(p, span.lower);
    *count_out = first_from(p, span.upper) - from;
    return p->segments + from;
}

bool stretch_memory_add(struct stretch_memory *m, const struct segment_finder *by,
                        const struct dead_segment *s)
{
    struct token token = token_of_key(by->pk);
    struct dead_partition *p = find(m, &by->table->id, token, by->pk);
    p = p ? p : partition_new(m, &by->table->id, token, by->pk);
    note_use(m, p);
    if (++p->added % AGEING_SEGMENTS == 0)
        age(m, p, by);
    while (m->bytes >= STRETCH_MEMORY_BYTES_MAX && least_used(m) != p)
        forget(m, least_used(m));
    if (m->bytes >= STRETCH_MEMORY_BYTES_MAX)
        return false;
    struct dead_segment copy = *s;
    copy.span = copy_keys(m, s->span);
    cut_out(m, p, copy.span);
    size_t at = first_behind(p, copy.span.lower);
    replace(m, p, at, at, &copy, 1);
    try_join(m, p, at, by);
    if (at > 0)
        try_join(m, p, at - 1, by);
    return true;
}

/* --- Forgetting ------------------------------------------------------------------------------- */

static void cut_out_row(struct stretch_memory *m, struct dead_partition *p, struct bytes ck)
{
    size_t at = first_behind(p, ck);
    if (at == p->count || bytes_compare(ck, p->segments[at].span.lower) < 0)
        return;
    struct buf behind = {0};
    buf_put_bytes(&behind, ck);
    buf_u8(&behind, 0);
    cut_out(m, p, (struct slice){ck, buf_bytes(&behind)});
    buf_free(&behind);
}

void stretch_memory_note_write(struct stretch_memory *m, const struct mutation *w)
{
    struct dead_partition *p = find(m, &w->table_id, w->token, w->pk);
    if (p == NULL)
        return;
    struct cur ops = cur_of(w->ops);
    for (struct op op; p->count && op_next(&ops, &op) == OK && op.kind != OP_PARTITION_DELETION;) {
        if (op.kind == OP_END)
            return;
        if (op.kind == OP_ROW)
            cut_out_row(m, p, op.ck);
        else if (op.kind == OP_RANGE_TOMBSTONE && bytes_compare(op.lower, op.upper) < 0)
            cut_out(m, p, (struct slice){op.lower, op.upper});
    }
    forget(m, p);
}

void stretch_memory_forget_span(struct stretch_memory *m, const struct table *t, struct bytes pk,
                                struct slice span)
{
    struct dead_partition *p = find(m, &t->id, token_of_key(pk), pk);
    if (p && bytes_compare(span.lower, span.upper) < 0)
        cut_out(m, p, span);
}

void stretch_memory_forget_if(struct stretch_memory *m,
                              bool (*is_stale)(const void *ctx, const struct uuid *table_id,
                                               struct token token),
                              const void *ctx)
{
    if (m->count == 0)
        return;
    list_for_each_safe(it, tmp, &m->by_use)
    {
        struct dead_partition *p = container_of(it, struct dead_partition, use);
        if (is_stale(ctx, &p->table_id, p->token))
            forget(m, p);
    }
}

struct table_tokens {
    const struct uuid *table_id;
    struct token first, last;
};

static bool is_among(const void *ctx, const struct uuid *table_id, struct token token)
{
    const struct table_tokens *x = ctx;
    return token.value >= x->first.value && token.value <= x->last.value &&
           uuid_equal(table_id, x->table_id);
}

void stretch_memory_forget(struct stretch_memory *m, const struct uuid *table_id,
                           struct token first, struct token last)
{
    struct table_tokens x = {table_id, first, last};
    if (m->count == 0 || first.value != last.value) {
        stretch_memory_forget_if(m, is_among, &x);
        return;
    }
    for (struct dead_partition *p = *chain_of(m, first), *next; p; p = next) {
        next = p->next;
        if (is_among(&x, &p->table_id, p->token))
            forget(m, p);
    }
}
