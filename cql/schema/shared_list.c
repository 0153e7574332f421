/* Shared lists: see shared_list.h. A place is the number of a chunk times SHARED_CHUNK_MAX, plus
 * that of the record in it. */
#include "cql/schema/shared_list.h"

#include "cql/base/err.h"

#include <stdlib.h>

/* A table of a few columns takes about this much, and one of many has chunks of its own. */
enum { RECORD_BYTES = 1024 };

/* --- Records ---------------------------------------------------------------------------------- */

struct schema_record *record_new(void)
{
    struct schema_record *r = xcalloc(1, sizeof *r);
    r->refs = 1;
    arena_init(&r->arena, RECORD_BYTES);
    return r;
}

struct schema_record *record_ref(struct schema_record *r)
{
    __atomic_fetch_add(&r->refs, 1, __ATOMIC_RELAXED);
    return r;
}

void record_unref(struct schema_record *r)
{
    while (r && __atomic_sub_fetch(&r->refs, 1, __ATOMIC_ACQ_REL) == 0) {
        struct schema_record *under = r->under;
        arena_free(&r->arena);
        free(r);
        r = under;
    }
}

static int compare(const struct schema_record *r, const struct record_key *key)
{
    int order = bytes_compare(r->key.keyspace, key->keyspace);
    if (order == 0)
        order = (r->key.kind > key->kind) - (r->key.kind < key->kind);
    return order ? order : bytes_compare(r->key.name, key->name);
}

/* --- Chunks ----------------------------------------------------------------------------------- */

static struct shared_chunk *chunk_new(struct schema_record *const *records, uint32_t count)
{
    struct shared_chunk *c = xmalloc(sizeof *c);
    c->refs = 1;
    c->count = count;
    c->is_summed = false;
    if (count)
        memcpy(c->records, records, count * sizeof *records);
    return c;
}

static void chunk_unref(struct shared_chunk *c)
{
    if (__atomic_sub_fetch(&c->refs, 1, __ATOMIC_ACQ_REL) != 0)
        return;
    for (uint32_t i = 0; i < c->count; i++)
        record_unref(c->records[i]);
    free(c);
}

/* The chunk as one that only this list has, and may change. */
static struct shared_chunk *own_chunk(struct shared_list *l, size_t i)
{
    struct shared_chunk *c = l->chunks[i];
    if (__atomic_load_n(&c->refs, __ATOMIC_ACQUIRE) != 1) {
        l->chunks[i] = chunk_new(c->records, c->count);
        for (uint32_t k = 0; k < c->count; k++)
            record_ref(c->records[k]);
        chunk_unref(c);
    }
    l->chunks[i]->is_summed = false;
    return l->chunks[i];
}

static void insert_chunk(struct shared_list *l, size_t at, struct shared_chunk *c)
{
    /* The array has room up to the next power of two. */
    if ((l->chunks_count & (l->chunks_count - 1)) == 0) {
        size_t cap = l->chunks_count ? 2 * l->chunks_count : 1;
        l->chunks = xrealloc(l->chunks, cap * sizeof(struct shared_chunk *));
    }
    memmove(l->chunks + at + 1, l->chunks + at,
            (l->chunks_count - at) * sizeof(struct shared_chunk *));
    l->chunks[at] = c;
    l->chunks_count++;
}

static void remove_chunk(struct shared_list *l, size_t at)
{
    chunk_unref(l->chunks[at]);
    l->chunks_count--;
    memmove(l->chunks + at, l->chunks + at + 1,
            (l->chunks_count - at) * sizeof(struct shared_chunk *));
}

/* --- Lists ------------------------------------------------------------------------------------ */

void shared_list_copy(struct shared_list *l, const struct shared_list *from)
{
    size_t cap = 1;
    while (cap < from->chunks_count)
        cap *= 2;
    *l = *from;
    if (from->chunks_count == 0)
        return;
    l->chunks = xmalloc(cap * sizeof(struct shared_chunk *));
    for (size_t i = 0; i < from->chunks_count; i++) {
        l->chunks[i] = from->chunks[i];
        __atomic_fetch_add(&l->chunks[i]->refs, 1, __ATOMIC_RELAXED);
    }
}

void shared_list_free(struct shared_list *l)
{
    for (size_t i = 0; i < l->chunks_count; i++)
        chunk_unref(l->chunks[i]);
    free(l->chunks);
    *l = (struct shared_list){0};
}

/* The chunk where a record of that key is or would be, and the place in it; false: it is not
 * there. */
static bool find(const struct shared_list *l, const struct record_key *key, size_t *chunk,
                 uint32_t *at)
{
    size_t low = 0, high = l->chunks_count;
    while (high - low > 1) {
        size_t middle = (low + high) / 2;
        if (compare(l->chunks[middle]->records[0], key) <= 0)
            low = middle;
        else
            high = middle;
    }
    *chunk = low;
    *at = 0;
    if (l->chunks_count == 0)
        return false;
    const struct shared_chunk *c = l->chunks[low];
    uint32_t first = 0, end = c->count;
    while (first < end) {
        uint32_t middle = (first + end) / 2;
        int order = compare(c->records[middle], key);
        if (order == 0) {
            *at = middle;
            return true;
        }
        if (order < 0)
            first = middle + 1;
        else
            end = middle;
    }
    *at = first;
    return false;
}

struct schema_record *shared_list_get(const struct shared_list *l, struct record_key key)
{
    size_t chunk;
    uint32_t at;
    return find(l, &key, &chunk, &at) ? l->chunks[chunk]->records[at] : NULL;
}

/* Makes room in a full chunk. What is appended in order, as a whole schema is, fills chunks. */
static void split(struct shared_list *l, size_t *chunk, uint32_t *at)
{
    struct shared_chunk *c = l->chunks[*chunk];
    uint32_t keep = *at == SHARED_CHUNK_MAX ? SHARED_CHUNK_MAX : SHARED_CHUNK_MAX / 2;
    insert_chunk(l, *chunk + 1, chunk_new(c->records + keep, c->count - keep));
    c->count = keep;
    if (*at >= keep) {
        ++*chunk;
        *at -= keep;
    }
}

void shared_list_put(struct shared_list *l, struct schema_record *r)
{
    size_t chunk;
    uint32_t at;
    bool found = find(l, &r->key, &chunk, &at);
    if (l->chunks_count == 0)
        insert_chunk(l, 0, chunk_new(NULL, 0));
    struct shared_chunk *c = own_chunk(l, chunk);
    if (found) {
        record_unref(c->records[at]);
        c->records[at] = r;
        return;
    }
    if (c->count == SHARED_CHUNK_MAX) {
        split(l, &chunk, &at);
        c = l->chunks[chunk];
    }
    memmove(c->records + at + 1, c->records + at, (c->count - at) * sizeof(struct schema_record *));
    c->records[at] = r;
    c->count++;
    l->count++;
}

/* Puts a chunk that has become small together with the one behind it. */
static void merge(struct shared_list *l, size_t chunk)
{
    struct shared_chunk *c = l->chunks[chunk];
    const struct shared_chunk *next = chunk + 1 < l->chunks_count ? l->chunks[chunk + 1] : NULL;
    if (c->count == 0) {
        remove_chunk(l, chunk);
    } else if (next && c->count + next->count <= SHARED_CHUNK_MAX / 2) {
        for (uint32_t i = 0; i < next->count; i++)
            c->records[c->count++] = record_ref(next->records[i]);
        remove_chunk(l, chunk + 1);
    }
}

void shared_list_remove(struct shared_list *l, struct record_key key)
{
    size_t chunk;
    uint32_t at;
    if (!find(l, &key, &chunk, &at))
        return;
    struct shared_chunk *c = own_chunk(l, chunk);
    struct schema_record *r = c->records[at];
    c->count--;
    l->count--;
    memmove(c->records + at, c->records + at + 1, (c->count - at) * sizeof(struct schema_record *));
    merge(l, chunk);
    record_unref(r);
}

static void sum_chunk(struct shared_chunk *c)
{
    c->extent = (struct extent){0};
    c->digest[0] = c->digest[1] = 0;
    c->marks = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        extent_add(&c->extent, &c->records[i]->extent);
        c->digest[0] += c->records[i]->digest[0];
        c->digest[1] += c->records[i]->digest[1];
        c->marks |= c->records[i]->marks;
    }
    c->is_summed = true;
}

uint32_t shared_list_sum(struct shared_list *l, uint64_t digest[2])
{
    uint32_t marks = 0;
    digest[0] = digest[1] = 0;
    for (size_t i = 0; i < l->chunks_count; i++) {
        struct shared_chunk *c = l->chunks[i];
        if (!c->is_summed) /* then only this list has it */
            sum_chunk(c);
        digest[0] += c->digest[0];
        digest[1] += c->digest[1];
        marks |= c->marks;
    }
    return marks;
}

/* --- Ranges ----------------------------------------------------------------------------------- */

static size_t place_of(const struct shared_list *l, const struct record_key *key)
{
    size_t chunk;
    uint32_t at;
    find(l, key, &chunk, &at);
    /* Behind the last record of a chunk is the first of the next. */
    if (chunk < l->chunks_count && at == l->chunks[chunk]->count) {
        chunk++;
        at = 0;
    }
    return chunk * SHARED_CHUNK_MAX + at;
}

struct shared_range shared_list_range(const struct shared_list *l, struct record_key from,
                                      struct record_key to)
{
    return (struct shared_range){l, place_of(l, &from), place_of(l, &to)};
}

struct shared_range shared_list_all(const struct shared_list *l)
{
    return (struct shared_range){l, 0, l->chunks_count * SHARED_CHUNK_MAX};
}

static const struct shared_chunk *chunk_at(const struct shared_range *r)
{
    return r->list->chunks[r->at / SHARED_CHUNK_MAX];
}

static struct schema_record *record_at(const struct shared_range *r)
{
    return r->at < r->end ? chunk_at(r)->records[r->at % SHARED_CHUNK_MAX] : NULL;
}

static void step(struct shared_range *r)
{
    size_t chunk = r->at / SHARED_CHUNK_MAX, next = r->at % SHARED_CHUNK_MAX + 1;
    r->at = next < r->list->chunks[chunk]->count ? r->at + 1 : (chunk + 1) * SHARED_CHUNK_MAX;
}

/* True if the range goes on with a whole chunk. */
static bool has_chunk(const struct shared_range *r)
{
    return r->at % SHARED_CHUNK_MAX == 0 && r->at + SHARED_CHUNK_MAX <= r->end;
}

struct schema_record *shared_next(struct shared_range *r)
{
    struct schema_record *next = record_at(r);
    if (next)
        step(r);
    return next;
}

/* Returns how many records of the range are left in its present chunk. */
static size_t left_in_chunk(const struct shared_range *r)
{
    size_t left = chunk_at(r)->count - r->at % SHARED_CHUNK_MAX;
    return left < r->end - r->at ? left : r->end - r->at;
}

/* Both ranges are at the same record. Moves them to the last of the records that they share from
 * there on in their present chunks. */
static void skip_to_last_shared(struct shared_range *x, struct shared_range *y)
{
    struct schema_record *const *a = chunk_at(x)->records + x->at % SHARED_CHUNK_MAX;
    struct schema_record *const *b = chunk_at(y)->records + y->at % SHARED_CHUNK_MAX;
    size_t most = left_in_chunk(x) < left_in_chunk(y) ? left_in_chunk(x) : left_in_chunk(y), n = 1;
    while (n < most && a[n] == b[n])
        n++;
    x->at += n - 1;
    y->at += n - 1;
}

bool shared_next_change(struct shared_range *before, struct shared_range *after,
                        struct schema_record **was, struct schema_record **is)
{
    for (;;) {
        if (has_chunk(before) && has_chunk(after) && chunk_at(before) == chunk_at(after)) {
            before->at += SHARED_CHUNK_MAX;
            after->at += SHARED_CHUNK_MAX;
            continue;
        }
        struct schema_record *a = record_at(before), *b = record_at(after);
        if (a == NULL && b == NULL)
            return false;
        if (a == b)
            skip_to_last_shared(before, after);
        int order = !a ? 1 : !b ? -1 : a == b ? 0 : compare(a, &b->key);
        if (order <= 0)
            step(before);
        if (order >= 0)
            step(after);
        if (a == b)
            continue;
        *was = order <= 0 ? a : NULL;
        *is = order >= 0 ? b : NULL;
        return true;
    }
}

struct extent shared_extent(struct shared_range r)
{
    struct extent e = {0};
    while (r.at < r.end) {
        if (has_chunk(&r)) {
            extent_add(&e, &chunk_at(&r)->extent);
            r.at += SHARED_CHUNK_MAX;
        } else {
            extent_add(&e, &record_at(&r)->extent);
            step(&r);
        }
    }
    return e;
}

void shared_seek(struct shared_range *r, size_t *offset)
{
    while (r->at < r->end) {
        bool whole = has_chunk(r) && chunk_at(r)->extent.n <= *offset;
        size_t n = whole ? chunk_at(r)->extent.n : record_at(r)->field.n;
        if (n > *offset)
            return;
        *offset -= n;
        if (whole)
            r->at += SHARED_CHUNK_MAX;
        else
            step(r);
    }
}
