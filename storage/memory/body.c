/* See body.h. */
#include "storage/memory/body.h"

enum {
    CLASS_BYTES_MIN = 32,
    /* A layer stays apart if it has so many bytes, and so many times those of what comes on top. */
    LAYER_BYTES_MIN = 512,
    LAYER_TIMES = 4,
    /* Below this a merge at each write is cheaper than one at each read. */
    FLAT_BYTES_MAX = 1024,
    SECTION_BYTES = 1024,
};

struct layer {
    struct layer *below;
    /* Of the body, and of the outline behind it; 0: it has none. */
    uint32_t n, outline_n;
    /* Of all its memory. */
    uint32_t cap;
    uint8_t bytes[];
};

struct spare_bytes {
    struct spare_bytes *next;
};

/* --- Memory ----------------------------------------------------------------------------------- */

void body_scratch_free(struct body_scratch *s)
{
    buf_free(&s->merged[0]);
    buf_free(&s->merged[1]);
    buf_free(&s->picked);
}

size_t body_scratch_bytes(const struct body_scratch *s)
{
    return s->merged[0].cap + s->merged[1].cap + s->picked.cap;
}

void body_memory_free(struct body_memory *m)
{
    body_scratch_free(&m->scratch);
    buf_free(&m->spans);
}

size_t body_memory_bytes(const struct body_memory *m)
{
    return body_scratch_bytes(&m->scratch) + m->spans.cap;
}

/* Small memtables (virtual tables, idle shards) take little; large ones ask the system seldom. */
void *body_memory_take(struct body_memory *m, size_t n)
{
    size_t used = arena_bytes(m->arena);
    m->arena->chunk_bytes = used < 64 << 10  ? 16 << 10
                            : used < 1 << 20 ? 128 << 10
                                             : ARENA_CHUNK_BYTES_HUGE;
    return arena_alloc(m->arena, (n + 15) & ~(size_t)15);
}

/* The sizes are 32, 48, 64, 96, 128 and so on. Returns the least class that holds n. */
static unsigned class_of(uint32_t n, uint32_t *cap)
{
    if (n <= CLASS_BYTES_MIN) {
        *cap = CLASS_BYTES_MIN;
        return 0;
    }
    unsigned log2 = 31 - (unsigned)__builtin_clz(n - 1); /* 2^log2 < n <= 2^(log2 + 1) */
    uint32_t low = 1u << log2;
    bool half = n <= low + low / 2;
    *cap = half ? low + low / 2 : low * 2;
    return (log2 - 5) * 2 + (half ? 1 : 2);
}

static void *take_of_class(struct body_memory *m, uint32_t n, uint32_t *cap)
{
    struct spare_bytes **first = &m->spare[class_of(n, cap)], *spare = *first;
    if (spare == NULL)
        return body_memory_take(m, *cap);
    *first = spare->next;
    return spare;
}

/* What is of no class, or lies behind a key at an odd place, is left where it is. */
static void give_back(struct body_memory *m, void *p, uint32_t cap)
{
    uint32_t class_cap;
    struct spare_bytes **first = &m->spare[class_of(cap, &class_cap)], *spare = p;
    if (class_cap != cap || (uintptr_t)p % 16)
        return;
    spare->next = *first;
    *first = spare;
}

/* --- Reading ---------------------------------------------------------------------------------- */

static struct bytes body_of(const struct layer *l)
{
    return bytes_of(l->bytes, l->n);
}

static struct bytes outline_of(const struct layer *l)
{
    return bytes_of(l->bytes + l->n, l->outline_n);
}

static err_t get_section(void *body, size_t index, size_t begin, size_t end, struct bytes *out)
{
    (void)index;
    *out = bytes_of(((const struct bytes *)body)->p + begin, end - begin);
    return OK;
}

static err_t pick_layer(const struct layer *l, const struct row_pick *pick, struct buf *out)
{
    struct bytes body = body_of(l);
    struct sections sections = {outline_of(l), get_section, &body};
    out->n = 0;
    return l->outline_n ? row_pick_sections(&sections, pick, out) : row_pick(body, pick, out);
}

/* Merges `below` into *so_far, which may be in the scratch, and is there afterwards. */
static err_t merge_into(struct body_scratch *s, struct bytes below, struct bytes *so_far)
{
    struct buf *to = &s->merged[so_far->p == s->merged[0].p];
    bool is_empty;
    to->n = 0;
    TRY(row_merge(below, *so_far, DELETION_NONE, to, &is_empty));
    *so_far = buf_bytes(to);
    return OK;
}

err_t layers_read(const struct layer *top, const struct row_pick *pick, struct body_scratch *s,
                  struct bytes *out)
{
    *out = pick ? bytes_str("") : body_of(top);
    for (const struct layer *l = pick ? top : top->below; l; l = l->below) {
        if (pick)
            TRY(pick_layer(l, pick, &s->picked));
        TRY(merge_into(s, pick ? buf_bytes(&s->picked) : body_of(l), out));
    }
    return OK;
}

bool layers_are_cheaper_whole(const struct layer *top, const struct row_pick *pick)
{
    return !top->below && top->outline_n && outline_bytes_of(outline_of(top), pick) > top->n / 2;
}

/* --- Writing ---------------------------------------------------------------------------------- */

static void note_conflict(struct bytes met, struct bytes added, struct body_conflicts *c)
{
    struct row_loss loss;
    if (row_conflicts(met, added, &loss, c->count ? NULL : c->won) && c->count++ == 0)
        c->loss = loss;
}

/* Layers are only searched for a write that is not newer than all of them. */
static err_t note_conflict_in_layers(struct body_memory *m, const struct layer *top,
                                     struct bytes added, struct body_conflicts *c)
{
    struct row own, other;
    struct row_pick pick;
    struct bytes met;
    TRY(row_decode(added, &own));
    for (const struct layer *l = top; l; l = l->below) {
        TRY(row_decode(body_of(l), &other));
        if (other.base_timestamp < own.base_timestamp)
            continue;
        TRY(row_pick_like(added, &m->spans, &pick));
        TRY(layers_read(top, &pick, &m->scratch, &met));
        note_conflict(met, added, c);
        break;
    }
    return OK;
}

/* Makes a body that has no layers these bytes. */
static void put_flat(struct body_memory *m, struct body *b, struct bytes bytes)
{
    if (bytes.n > b->cap) {
        give_back(m, b->p, b->cap);
        b->p = take_of_class(m, (uint32_t)bytes.n, &b->cap);
    }
    memcpy(b->p, bytes.p, bytes.n);
    b->n = (uint32_t)bytes.n;
}

/* Puts a layer on a body that has layers, or is none. Most rows are written once, so the first one
 * takes no more than it needs. */
static void push(struct body_memory *m, struct body *b, struct bytes bytes, bool is_first)
{
    struct buf *outline = &m->scratch.picked;
    outline->n = 0;
    if (bytes.n > 2 * SECTION_BYTES)
        row_outline(bytes, SECTION_BYTES, outline);
    uint32_t cap = (uint32_t)(sizeof(struct layer) + bytes.n + outline->n);
    struct layer *l = is_first ? body_memory_take(m, cap) : take_of_class(m, cap, &cap);
    *l = (struct layer){b->top, (uint32_t)bytes.n, (uint32_t)outline->n, cap};
    memcpy(l->bytes, bytes.p, bytes.n);
    if (outline->n)
        memcpy(l->bytes + bytes.n, outline->p, outline->n);
    *b = (struct body){.top = l, .n = b->n + l->n};
}

/* Makes these bytes, which may be its own, the only layer of a body that has none. */
static void begin_layers(struct body_memory *m, struct body *b, struct bytes bytes)
{
    struct body flat = *b;
    *b = (struct body){0};
    push(m, b, bytes, flat.n == 0);
    give_back(m, flat.p, flat.cap);
}

static bool stays_apart(size_t bytes, size_t bytes_on_top)
{
    return bytes >= LAYER_BYTES_MIN && bytes >= LAYER_TIMES * bytes_on_top;
}

static err_t add_layer(struct body_memory *m, struct body *b, struct bytes added,
                       struct body_conflicts *conflicts)
{
    struct layer *stays = b->top;
    if (conflicts)
        TRY(note_conflict_in_layers(m, b->top, added, conflicts));
    for (; stays && !stays_apart(stays->n, added.n); stays = stays->below)
        if (!row_replaces(body_of(stays), added))
            TRY(merge_into(&m->scratch, body_of(stays), &added));
    if (b->n + added.n > 2 * (size_t)BODY_BYTES_MAX || added.n > BODY_BYTES_MAX)
        return ERR_CORRUPT;
    while (b->top != stays) {
        struct layer *l = b->top;
        *b = (struct body){.top = l->below, .n = b->n - l->n};
        give_back(m, l, l->cap);
    }
    if (stays || added.n >= BODY_LARGE_BYTES)
        push(m, b, added, false);
    else
        put_flat(m, b, added);
    return OK;
}

/* The merge of what does not just take the place of a small body. */
static __attribute__((noinline)) err_t merge(struct body_memory *m, struct body *b,
                                             struct bytes added, struct body_conflicts *conflicts)
{
    bool says_nothing, is_no_newer;
    if (added.n > BODY_BYTES_MAX)
        return ERR_CORRUPT;
    TRY(row_says_nothing(added, &says_nothing));
    if (says_nothing)
        return OK;
    if (b->n > FLAT_BYTES_MAX && b->cap && stays_apart(b->n, added.n))
        begin_layers(m, b, bytes_of(b->p, b->n));
    if (body_layers(b))
        return add_layer(m, b, added, conflicts);
    struct bytes met = bytes_of(b->p, b->n), merged = added;
    if (met.n) {
        struct buf *to = m->scratch.merged;
        to->n = 0;
        TRY(row_merge_noting(met, added, to, &says_nothing, &is_no_newer));
        if (is_no_newer && conflicts)
            note_conflict(met, added, conflicts);
        merged = says_nothing ? met : buf_bytes(to);
    }
    if (merged.n >= BODY_LARGE_BYTES)
        begin_layers(m, b, merged);
    else if (merged.p != b->p)
        put_flat(m, b, merged);
    return OK;
}

err_t body_merge(struct body_memory *m, struct body *b, struct bytes added,
                 struct body_conflicts *conflicts)
{
    if (b->cap == 0 || added.n >= BODY_LARGE_BYTES || !row_replaces(bytes_of(b->p, b->n), added))
        return merge(m, b, added, conflicts);
    put_flat(m, b, added);
    return OK;
}
