/* Which leaves differ: sums of ranges, then of 64 parts of each that differs, down to single
 * leaves. All participants are asked for the same at once and compared with each other, so any
 * number of them cost one pass.
 *
 * A request takes many parts: those that touch, and those with few leaves between, whose sums are
 * asked for as well and ignored. So a thousand leaves here and there cost one round trip a level,
 * not one each. In agreement it is one sum for each range that does not touch another.
 *
 * Of large tables a leaf has many entries, of which few differ: its parts are summed from the
 * entries then, so that only those of a part that differs need be sent. */
#include "repair/session_priv.h"

#include "cql/base/order.h"

#include <stdlib.h>

void spans_add(struct spans *l, struct token after, struct token to)
{
    if (l->count == l->cap) {
        l->cap = l->cap ? 2 * l->cap : 16;
        l->items = xrealloc(l->items, l->cap * sizeof *l->items);
    }
    l->items[l->count++] = (struct repair_range){after, to};
}

void spans_free(struct spans *l)
{
    free(l->items);
    *l = (struct spans){0};
}

static int span_compare(const void *a, const void *b)
{
    const struct repair_range *x = a, *y = b;
    return (x->after.value > y->after.value) - (x->after.value < y->after.value);
}

size_t ranges_find(const struct repair_range *ranges, size_t count, struct token token)
{
    size_t low = 0, high = count;
    while (low < high) {
        size_t mid = (low + high) / 2;
        if (ranges[mid].to.value < token.value)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

void spans_sort(struct spans *l)
{
    if (l->count)
        qsort(l->items, l->count, sizeof *l->items, span_compare);
}

static uint32_t leaf_of_first(struct token after)
{
    return tree_leaf((struct token){after.value + 1});
}

static bool is_leaf(struct token after, struct token to)
{
    return leaf_of_first(after) == tree_leaf(to);
}

/* Of a leaf: equal pieces of its tokens. */
static void piece_of_leaf(const struct repair_session *s, const struct repair_range *leaf,
                          struct repair_range *out)
{
    uint64_t each = ((uint64_t)leaf->to.value - (uint64_t)leaf->after.value) / s->leaf_parts;
    uint64_t done = (uint64_t)out->after.value - (uint64_t)leaf->after.value;
    if (each && done / each + 1 < s->leaf_parts)
        out->to.value = (int64_t)((uint64_t)out->after.value + each);
}

/* The next part to be asked for; false at the end of the level. Moved past only when `take`. */
static bool next_part(struct repair_session *s, struct repair_range *out, bool whole)
{
    if (s->level_at == s->level.count)
        return false;
    const struct repair_range *span = &s->level.items[s->level_at];
    struct token after = s->sub_begun ? s->sub : span->after;
    *out = (struct repair_range){after, span->to};
    if (whole)
        return true;
    if (s->phase == PHASE_PARTS) {
        piece_of_leaf(s, span, out);
        return true;
    }
    uint32_t first = leaf_of_first(span->after), last = tree_leaf(span->to);
    uint32_t each = (last - first) / FAN_OUT + 1, at = leaf_of_first(after);
    /* Parts begin where the first leaf of the span and a multiple of `each` say. */
    uint32_t end = first + ((at - first) / each + 1) * each - 1;
    if (end < last)
        out->to = tree_leaf_last(end);
    return true;
}

static void take_part(struct repair_session *s, const struct repair_range *part)
{
    s->sub = part->to;
    s->sub_begun = part->to.value != s->level.items[s->level_at].to.value;
    if (!s->sub_begun)
        s->level_at++;
}

/* The first level is whole ranges; `below` of it is divided. */
static bool is_whole(const struct repair_session *s)
{
    return s->phase != PHASE_PARTS && (s->leaves_only || s->phase_first);
}

static bool is_leaf_end(struct token t)
{
    return tree_leaf_last(tree_leaf(t)).value == t.value;
}

/* The session's range that has the token behind `after`, or NULL. */
static const struct repair_range *range_of(const struct repair_session *s, struct token after)
{
    size_t at = ranges_find(s->o.ranges, s->o.ranges_count, (struct token){after.value + 1});
    const struct repair_range *r = &s->o.ranges[at];
    return at < s->o.ranges_count && r->after.value <= after.value ? r : NULL;
}

/* True if a request may go on over what lies between two parts: whole leaves, whose sums are
 * stored, of the session's own ranges. */
static bool may_bridge(const struct repair_session *s, struct token after, struct token to)
{
    if (!is_leaf_end(after) || !is_leaf_end(to) || tree_leaf(to) - tree_leaf(after) > GAP_LEAVES)
        return false;
    const struct repair_range *r = range_of(s, after);
    return r && to.value <= r->to.value;
}

/* Returns how many sums may be out. Those of a leaf's parts are made from its entries, and must be
 * answered within the time of a request. */
static size_t sums_out_max(const struct repair_session *s)
{
    size_t entries = s->phase == PHASE_PARTS ? s->span_entries : 0;
    return entries * SUMS_OUT_MAX > SUMS_ENTRIES_MAX ? SUMS_ENTRIES_MAX / entries + 1
                                                     : SUMS_OUT_MAX;
}

/* Puts the next parts into out, with the gaps between them, and returns their number. */
static size_t take_parts(struct repair_session *s, struct repair_range *out)
{
    struct repair_range part;
    size_t count = 0, max = min_u64(REPAIR_SUMS_MAX, sums_out_max(s) - s->sums_out);
    while (count < max && next_part(s, &part, is_whole(s))) {
        if (count && part.after.value != out[count - 1].to.value) {
            if (count + 1 == REPAIR_SUMS_MAX || !may_bridge(s, out[count - 1].to, part.after))
                break;
            out[count++] = (struct repair_range){part.after, part.after};
        }
        out[count++] = part;
        take_part(s, &part);
    }
    return count;
}

static void ask_for_sums(struct repair_session *s, uint32_t index)
{
    struct sums_batch *b = &s->batches[index];
    struct repair_range ranges[REPAIR_SUMS_MAX];
    struct token bounds[REPAIR_SUMS_MAX + 1];
    size_t count = take_parts(s, ranges);
    *b = (struct sums_batch){.used = true, .count = count};
    b->ranges = memcpy(xmalloc(count * sizeof *ranges), ranges, count * sizeof *ranges);
    b->sums = xcalloc(count * s->parts_count, sizeof *b->sums);
    s->sums_out += count;
    bounds[0] = b->ranges[0].after;
    for (size_t i = 0; i < count; i++)
        bounds[i + 1] = ranges[i].to;
    struct repair_message m = {.kind = REPAIR_SUMS, .bounds = bounds, .bounds_count = count + 1};
    for (size_t i = 0; i < s->parts_count; i++)
        repair_session_send(s, OWNER_SUMS, i, index, &m);
}

static void batch_free(struct repair_session *s, struct sums_batch *b)
{
    s->sums_out -= b->count;
    free(b->ranges);
    free(b->sums);
    *b = (struct sums_batch){0};
}

void sums_free(struct repair_session *s)
{
    for (size_t i = 0; i < SUMS_WINDOW; i++)
        batch_free(s, &s->batches[i]);
}

void sums_begin(struct repair_session *s, struct spans *of, bool leaves)
{
    s->level.count = s->below.count = 0;
    for (size_t i = 0; i < of->count; i++)
        spans_add(&s->level, of->items[i].after, of->items[i].to);
    s->leaves.count = 0;
    s->level_at = 0;
    s->sub_begun = false;
    s->leaves_only = leaves;
    s->phase_first = true;
}

void sums_pump(struct repair_session *s)
{
    struct repair_range part;
    for (;;) {
        bool busy = false;
        for (uint32_t i = 0; i < SUMS_WINDOW; i++) {
            if (!s->batches[i].used && s->sums_out < sums_out_max(s) && next_part(s, &part, true))
                ask_for_sums(s, i);
            busy |= s->batches[i].used;
        }
        if (busy)
            return;
        /* The level is through: what differed in it is the next. */
        if (s->below.count == 0)
            break;
        struct spans below = s->below;
        s->below = s->level;
        s->below.count = 0;
        s->level = below;
        spans_sort(&s->level);
        s->level_at = 0;
        s->sub_begun = false;
        s->phase_first = false;
    }
    spans_sort(&s->empty);
    spans_sort(&s->leaves);
    repair_session_advance(s);
}

void sums_suspect(struct repair_session *s)
{
    for (size_t i = 0, k = 0; i < s->level.count; i++) {
        const struct repair_range *leaf = &s->level.items[i];
        while (k < s->leaves.count && s->leaves.items[k].to.value <= leaf->after.value)
            k++;
        if (k == s->leaves.count || s->leaves.items[k].after.value >= leaf->to.value)
            spans_add(&s->suspects, leaf->after, leaf->to);
    }
}

/* All have answered. */
static void compare(struct repair_session *s, struct sums_batch *b)
{
    for (size_t i = 0; i < b->count; i++) {
        struct token after = b->ranges[i].after, to = b->ranges[i].to;
        bool same = true;
        if (after.value == to.value)
            continue;
        for (size_t p = 1; p < s->parts_count; p++)
            same &= tree_sum_equal(b->sums[i], b->sums[p * b->count + i]);
        if (same)
            continue;
        /* A leaf alone may only lack what is in flight: see the second flush. */
        if (s->in_bulk && s->phase == PHASE_SUMS &&
            (tree_sum_is_zero(b->sums[i]) || s->o.has_few_rows) && !is_leaf(after, to)) {
            spans_add(&s->empty, after, to);
            continue;
        }
        spans_add(is_leaf(after, to) ? &s->leaves : &s->below, after, to);
    }
    batch_free(s, b);
}

void sums_reply(struct repair_session *s, uint32_t batch, size_t part, struct bytes body)
{
    struct sums_batch *b = &s->batches[batch];
    s->progress.bytes_compared += body.n;
    if (repair_sums_decode(body, b->sums + part * b->count, b->count) != OK) {
        repair_session_fail(s, part, ERR_CORRUPT, "sent malformed hashes");
        return;
    }
    b->got |= 1ull << part;
    if (b->got == ~0ull >> (64 - s->parts_count))
        compare(s, b);
}
