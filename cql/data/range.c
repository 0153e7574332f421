/* Range tombstones as sorted maximal runs: the pointwise maximum of all that were added.
 *
 * The runs lie in blocks, none of which is empty, so that an addition in the middle moves the runs
 * of one block. A list begins with one small block that grows; a full one is split in halves. */
#include "cql/data/reconcile.h"

#include <stdlib.h>

enum { BLOCK_RUNS_MIN = 4, BLOCK_RUNS_MAX = 256 };

struct range_block {
    struct range_tombstone *runs;
    uint32_t count, cap;
};

/* --- Places ----------------------------------------------------------------------------------- */

/* The run behind a place; NULL at the end. */
static struct range_tombstone *run_at(const struct range_list *l, struct range_place p)
{
    return p.block < l->blocks_count ? &l->blocks[p.block].runs[p.at] : NULL;
}

/* Moves over a run, which must be there. */
static void step_on(const struct range_list *l, struct range_place *p)
{
    if (++p->at == l->blocks[p->block].count)
        *p = (struct range_place){p->block + 1, 0};
}

/* Moves back over a run and returns it; NULL at the beginning. */
static struct range_tombstone *step_back(const struct range_list *l, struct range_place *p)
{
    if (p->at == 0 && p->block == 0)
        return NULL;
    if (p->at == 0)
        p->at = l->blocks[--p->block].count;
    return &l->blocks[p->block].runs[--p->at];
}

/* Before the first run whose upper bound is > at. */
static struct range_place first_after(const struct range_list *l, struct bytes at)
{
    struct range_place p = {0, 0};
    for (uint32_t high = l->blocks_count; p.block < high;) {
        uint32_t mid = (p.block + high) / 2;
        const struct range_block *b = &l->blocks[mid];
        if (bytes_compare(b->runs[b->count - 1].upper, at) > 0)
            high = mid;
        else
            p.block = mid + 1;
    }
    if (p.block == l->blocks_count)
        return p;
    const struct range_block *b = &l->blocks[p.block];
    for (uint32_t high = b->count - 1; p.at < high;) {
        uint32_t mid = (p.at + high) / 2;
        if (bytes_compare(b->runs[mid].upper, at) > 0)
            high = mid;
        else
            p.at = mid + 1;
    }
    return p;
}

/* --- Reading ---------------------------------------------------------------------------------- */

struct deletion range_list_at(const struct range_list *l, struct bytes ck)
{
    if (l->count == 0)
        return DELETION_NONE;
    const struct range_tombstone *run = run_at(l, first_after(l, ck));
    return run && bytes_compare(run->lower, ck) <= 0 ? run->deletion : DELETION_NONE;
}

struct range_walk range_walk_between(const struct range_list *l, struct bytes lower,
                                     struct bytes upper, bool reversed)
{
    struct range_walk w = {.list = l,
                           .place = first_after(l, reversed ? upper : lower),
                           .reversed = reversed,
                           .bound = reversed ? lower : upper};
    const struct range_tombstone *run = run_at(l, w.place);
    if (reversed && run && bytes_compare(run->lower, upper) < 0)
        step_on(l, &w.place);
    return w;
}

const struct range_tombstone *range_walk_next(struct range_walk *w)
{
    const struct range_tombstone *run;
    if (w->reversed) {
        run = step_back(w->list, &w->place);
        return run && bytes_compare(run->upper, w->bound) > 0 ? run : NULL;
    }
    run = run_at(w->list, w->place);
    if (run == NULL || (!bytes_is_null(w->bound) && bytes_compare(run->lower, w->bound) >= 0))
        return NULL;
    step_on(w->list, &w->place);
    return run;
}

/* --- Blocks ----------------------------------------------------------------------------------- */

/* An array with room for cap items, of which the first count are those of `from`. */
static void *moved(struct arena *a, const void *from, size_t count, size_t cap, size_t size)
{
    void *to = arena_alloc(a, cap * size);
    if (count)
        memcpy(to, from, count * size);
    return to;
}

/* Makes a block of copies of runs the i-th one. */
static void block_insert(struct range_list *l, struct arena *a, uint32_t i,
                         const struct range_tombstone *runs, uint32_t count, uint32_t cap)
{
    if (l->blocks_count == l->blocks_cap) {
        l->blocks_cap = l->blocks_cap ? l->blocks_cap * 2 : 1;
        l->blocks = moved(a, l->blocks, l->blocks_count, l->blocks_cap, sizeof *l->blocks);
    }
    memmove(&l->blocks[i + 1], &l->blocks[i], (l->blocks_count++ - i) * sizeof *l->blocks);
    l->blocks[i] = (struct range_block){moved(a, runs, count, cap, sizeof *runs), count, cap};
}

/* Puts a run at *p, which stands before it then. */
static void run_insert(struct range_list *l, struct arena *a, struct range_place *p,
                       struct range_tombstone run)
{
    enum { HALF = BLOCK_RUNS_MAX / 2 };
    if (l->count++ == 0) {
        block_insert(l, a, 0, &run, 1, BLOCK_RUNS_MIN);
        return;
    }
    if (p->block == l->blocks_count)
        p->at = l->blocks[--p->block].count;
    struct range_block *b = &l->blocks[p->block];
    if (b->count == BLOCK_RUNS_MAX) {
        b->count = HALF;
        block_insert(l, a, p->block + 1, b->runs + HALF, HALF, BLOCK_RUNS_MAX);
        if (p->at > HALF)
            *p = (struct range_place){p->block + 1, p->at - HALF};
        b = &l->blocks[p->block];
    } else if (b->count == b->cap) {
        b->cap *= 2;
        b->runs = moved(a, b->runs, b->count, b->cap, sizeof run);
    }
    memmove(&b->runs[p->at + 1], &b->runs[p->at], (b->count++ - p->at) * sizeof run);
    b->runs[p->at] = run;
}

/* Takes away so many runs behind a place. */
static void runs_remove(struct range_list *l, struct range_place p, size_t count)
{
    uint32_t kept = p.block;
    l->count -= count;
    for (; count; p = (struct range_place){p.block + 1, 0}) {
        struct range_block b = l->blocks[p.block];
        uint32_t n = count < b.count - p.at ? (uint32_t)count : b.count - p.at;
        count -= n;
        b.count -= n;
        memmove(&b.runs[p.at], &b.runs[p.at + n], (b.count - p.at) * sizeof *b.runs);
        if (b.count)
            l->blocks[kept++] = b;
    }
    if (kept == p.block)
        return;
    memmove(&l->blocks[kept], &l->blocks[p.block], (l->blocks_count - p.block) * sizeof *l->blocks);
    l->blocks_count -= p.block - kept;
}

/* --- Changing --------------------------------------------------------------------------------- */

void range_list_cover(struct range_list *l, struct deletion d)
{
    struct range_place to = {0, 0};
    struct range_walk w = range_walk_all(l);
    size_t kept = 0;
    for (const struct range_tombstone *run; (run = range_walk_next(&w));)
        if (deletion_supersedes(run->deletion, d)) {
            *run_at(l, to) = *run;
            step_on(l, &to);
            kept++;
        }
    runs_remove(l, to, l->count - kept);
}

struct pieces {
    struct range_tombstone *items;
    size_t count;
};

/* Appends [lower, upper) with d; joined to the piece before it when that ends here with the same
 * d. */
static void piece_put(struct pieces *p, struct bytes lower, struct bytes upper, struct deletion d)
{
    if (bytes_compare(lower, upper) >= 0)
        return;
    struct range_tombstone *last = p->count ? &p->items[p->count - 1] : NULL;
    if (last && deletion_equal(last->deletion, d) && bytes_equal(last->upper, lower))
        last->upper = upper;
    else
        p->items[p->count++] = (struct range_tombstone){lower, upper, d};
}

/* Appends what so many runs from a place on, all of which t overlaps, and t become: at most
 * 2 * count + 1 pieces. */
static void pieces_cut(const struct range_list *l, struct range_place from, size_t count,
                       struct range_tombstone t, struct pieces *p)
{
    struct bytes at = t.lower;
    for (size_t i = 0; i < count; i++, step_on(l, &from)) {
        const struct range_tombstone *x = run_at(l, from);
        struct bytes begin = bytes_compare(x->lower, t.lower) > 0 ? x->lower : t.lower;
        struct bytes end = bytes_compare(x->upper, t.upper) < 0 ? x->upper : t.upper;
        piece_put(p, x->lower, t.lower, x->deletion);
        piece_put(p, at, x->lower, t.deletion);
        piece_put(p, begin, end, deletion_max(x->deletion, t.deletion));
        piece_put(p, t.upper, x->upper, x->deletion);
        at = end;
    }
    piece_put(p, at, t.upper, t.deletion);
}

/* Bounds of the pieces that are t's own are copied, once. */
static void pieces_keep(struct pieces *p, struct arena *a, struct range_tombstone t)
{
    struct bytes lower = BYTES_NULL, upper = BYTES_NULL;
    for (size_t i = 0; i < p->count; i++) {
        struct bytes *bounds[2] = {&p->items[i].lower, &p->items[i].upper};
        for (int j = 0; j < 2; j++) {
            struct bytes *own = bounds[j]->p == t.lower.p   ? &lower
                                : bounds[j]->p == t.upper.p ? &upper
                                                            : NULL;
            if (own == NULL)
                continue;
            if (own->p == NULL || own->n != bounds[j]->n)
                *own = arena_dup(a, *bounds[j]);
            *bounds[j] = *own;
        }
    }
}

/* Replaces so many runs from a place on by the pieces. */
static void splice(struct range_list *l, struct arena *a, struct range_place at, size_t count,
                   const struct pieces *p)
{
    for (size_t i = 0; i < p->count; i++, step_on(l, &at))
        if (i < count)
            *run_at(l, at) = p->items[i];
        else
            run_insert(l, a, &at, p->items[i]);
    if (count > p->count)
        runs_remove(l, at, count - p->count);
}

void range_list_add(struct range_list *l, struct arena *a, struct range_tombstone t)
{
    if (deletion_is_none(t.deletion) || bytes_compare(t.lower, t.upper) >= 0)
        return;
    struct range_walk w = range_walk_between(l, t.lower, t.upper, false);
    struct range_place from = w.place, before = from;
    const struct range_tombstone *first = run_at(l, from);
    /* wholly inside a run that is as strong: the common case of repeated deletes */
    if (first && bytes_compare(first->lower, t.lower) <= 0 &&
        bytes_compare(first->upper, t.upper) >= 0 &&
        !deletion_supersedes(t.deletion, first->deletion))
        return;
    size_t count = 0;
    while (range_walk_next(&w))
        count++;
    struct range_tombstone few[16];
    size_t needed = 2 * count + 3;
    struct pieces p = {few, 0};
    if (needed > sizeof few / sizeof *few)
        p.items = xmalloc(needed * sizeof *p.items);
    /* Neighbours that t only touches may join with what it leaves at its ends. */
    const struct range_tombstone *left = step_back(l, &before), *right = run_at(l, w.place);
    bool touches_left = left && bytes_equal(left->upper, t.lower);
    bool touches_right = right && bytes_equal(right->lower, t.upper);
    if (touches_left)
        p.items[p.count++] = *left;
    pieces_cut(l, from, count, t, &p);
    if (touches_right)
        piece_put(&p, right->lower, right->upper, right->deletion);
    pieces_keep(&p, a, t);
    splice(l, a, touches_left ? before : from, count + touches_left + touches_right, &p);
    if (p.items != few)
        free(p.items);
}
