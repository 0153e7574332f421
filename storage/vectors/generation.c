/* See generation.h. */
#include "storage/vectors/generation.h"

#include "cql/base/heap.h"

static void take_ref(atomic_uint *refs)
{
    atomic_fetch_add_explicit(refs, 1, memory_order_relaxed);
}

static bool drops_last_ref(atomic_uint *refs)
{
    return atomic_fetch_sub_explicit(refs, 1, memory_order_acq_rel) == 1;
}

/* --- Generations ------------------------------------------------------------------------------ */

struct generation *generation_new(const struct index *x, uint64_t id, uint32_t shards)
{
    struct generation *g = xcalloc(1, sizeof *g + shards * sizeof *g->shards);
    g->refs = 1;
    g->id = id;
    g->index_id = x->entries->id;
    g->incarnation = x->entries->incarnation;
    g->recall = x->recall;
    g->measured_recall = 1;
    g->shards_count = shards;
    return g;
}

struct generation *generation_ref(struct generation *g)
{
    take_ref(&g->refs);
    return g;
}

void generation_unref(struct generation *g)
{
    if (!drops_last_ref(&g->refs))
        return;
    codebook_free(&g->book);
    offered_free(g->offered);
    free(g);
}

struct generation_totals generation_totals(const struct generation *g)
{
    struct generation_totals t = {.all = UINT32_MAX};
    for (const struct generation_shard *s = g->shards; s < g->shards + g->shards_count; s++) {
        uint32_t flags = atomic_load_explicit(&s->flags, memory_order_acquire);
        t.all &= flags;
        t.any |= flags;
        t.entries += atomic_load_explicit(&s->entries, memory_order_relaxed);
        t.bytes += atomic_load_explicit(&s->bytes, memory_order_relaxed);
        t.rows += atomic_load_explicit(&s->rows, memory_order_relaxed);
        t.searches += atomic_load_explicit(&s->searches, memory_order_relaxed);
    }
    return t;
}

/* --- Offers ----------------------------------------------------------------------------------- */

const char *search_kind_text(enum search_kind kind)
{
    static const char *const texts[] = {
#define X(name, text) text,
#include "storage/vectors/search_kinds.def"
#undef X
    };
    return texts[kind];
}

struct offered *offered_new(enum search_kind kind, const struct nearest *q)
{
    struct offered *o = xmalloc(sizeof *o);
    *o = (struct offered){.kind = kind, .question = *q};
    arena_init(&o->arena, 0);
    size_t bytes = q->probe.dimension * sizeof *q->probe.floats;
    struct slice *slices = arena_array(&o->arena, struct slice, q->slices_count);
    for (size_t i = 0; i < q->slices_count; i++)
        slices[i] = (struct slice){arena_dup(&o->arena, q->slices[i].lower),
                                   arena_dup(&o->arena, q->slices[i].upper)};
    o->question.slices = slices;
    o->question.probe.floats = memcpy(arena_alloc(&o->arena, bytes), q->probe.floats, bytes);
    return o;
}

struct offered *offered_of_row(const struct vector_space *space, struct bytes value)
{
    float *floats = xmalloc(value.n);
    vector_floats(value, floats);
    struct nearest q = nearest_of_all(probe_of(space->similarity, floats, space->dimension), 1);
    struct offered *o = offered_new(SEARCH_OF_ROW, &q);
    free(floats);
    return o;
}

void offered_free(struct offered *o)
{
    if (o)
        arena_free(&o->arena);
    free(o);
}

void generation_offer(struct generation *g, struct offered *o)
{
    struct offered *none = NULL;
    if (!atomic_compare_exchange_strong(&g->offered, &none, o))
        offered_free(o);
}

/* --- Sets ------------------------------------------------------------------------------------- */

static struct vector_set *set_new(struct generation *g, struct segment *const *segments,
                                  size_t count)
{
    struct vector_set *s = xmalloc(sizeof *s + g->shards_count * sizeof *s->tails);
    *s = (struct vector_set){1, generation_ref(g), xcalloc(count + 1, sizeof(struct segment *)),
                             count};
    for (size_t i = 0; i < count; i++)
        s->segments[i] = segment_ref(segments[i]);
    return s;
}

struct vector_set *vector_set_new(struct generation *g, struct segment *const *segments,
                                  size_t count, const struct tail_place *tails)
{
    struct vector_set *s = set_new(g, segments, count);
    for (uint32_t i = 0; i < g->shards_count; i++)
        s->tails[i] = tail_ref(tails[i]);
    return s;
}

struct vector_set *vector_set_of_segments(struct generation *g, struct segment *const *segments,
                                          size_t count)
{
    struct vector_set *s = set_new(g, segments, count);
    for (uint32_t i = 0; i < g->shards_count; i++) {
        s->tails[i] = tail_new(vector_set_coverage(s, i).to);
        g->shards[i].entries = s->tails[i].number;
    }
    return s;
}

struct vector_set *vector_set_ref(struct vector_set *s)
{
    take_ref(&s->refs);
    return s;
}

void vector_set_unref(struct vector_set *s)
{
    if (s == NULL || !drops_last_ref(&s->refs))
        return;
    for (size_t i = 0; i < s->segments_count; i++)
        segment_unref(s->segments[i]);
    for (uint32_t i = 0; i < s->generation->shards_count; i++)
        tail_unref(s->tails[i]);
    generation_unref(s->generation);
    free(s->segments);
    free(s);
}

struct coverage vector_set_coverage(const struct vector_set *s, uint32_t shard)
{
    struct coverage all = {0};
    if (s->segments_count)
        all = s->segments[s->segments_count - 1]->shards[shard];
    all.from = 0;
    return all;
}

/* --- States ----------------------------------------------------------------------------------- */

struct vector_state *vector_state_ref(struct vector_state *s)
{
    take_ref(&s->refs);
    return s;
}

void vector_state_unref(struct vector_state *s)
{
    for (struct vector_state *next; s && drops_last_ref(&s->refs); s = next) {
        next = s->next;
        for (size_t i = 0; i < s->count; i++) {
            vector_set_unref(s->indexes[i].current);
            vector_set_unref(s->indexes[i].successor);
        }
        free(s);
    }
}

bool vector_state_advance(struct vector_state **s)
{
    struct vector_state *newest = *s, *old = *s;
    for (struct vector_state *next; (next = newest->next);)
        newest = next;
    if (newest == old)
        return false;
    *s = vector_state_ref(newest);
    vector_state_unref(old);
    return true;
}

struct vector_sets vector_state_find(const struct vector_state *s, const struct table *entries)
{
    for (size_t i = 0; i < s->count; i++)
        if (generation_is_of(s->indexes[i].current->generation, entries))
            return s->indexes[i];
    return (struct vector_sets){0};
}
