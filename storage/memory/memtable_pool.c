/* See memtable_pool.h. All numbers are atomics without order: they only say how much memory is
 * taken, about. */
#include "storage/memory/memtable_pool.h"

#include "cql/base/order.h"

#include <stdlib.h>

struct memtable_pool {
    size_t bytes_max;
    uint32_t count, threads;
    size_t headroom;   /* for the flushes of all threads but one */
    size_t used;       /* by active and frozen memtables */
    size_t leaving;    /* of the frozen ones: those whose flush is under way */
    size_t left;       /* of those: not written yet */
    uint32_t flushing; /* flushes under way */
    struct member {
        size_t active, frozen, leaving, left;
    } members[];
};

static size_t load_size(const size_t *x)
{
    return __atomic_load_n(x, __ATOMIC_RELAXED);
}

/* Makes *x, which one thread writes, n, and the sum of all such follow. */
static void set(size_t *x, size_t n, size_t *sum)
{
    __atomic_fetch_add(sum, n - *x, __ATOMIC_RELAXED);
    __atomic_store_n(x, n, __ATOMIC_RELAXED);
}

struct memtable_pool *memtable_pool_new(size_t bytes_max, uint32_t members)
{
    struct memtable_pool *p = xcalloc(1, sizeof *p + members * sizeof p->members[0]);
    p->bytes_max = bytes_max;
    p->count = members;
    p->threads = 1;
    return p;
}

static size_t flush_threshold(const struct memtable_pool *p)
{
    return p->bytes_max / 16 * 13;
}

/* Under even writes, the average active memtable has half the size at which it is flushed. The
 * average flush takes three such halves: its memtable, and the unwritten half of it once more. */
void memtable_pool_set_threads(struct memtable_pool *p, uint32_t threads)
{
    p->threads = threads < p->count ? threads : p->count;
    p->headroom = flush_threshold(p) * 3 * (p->threads - 1) / (p->count + 3 * p->threads);
}

void memtable_pool_free(struct memtable_pool *p)
{
    free(p);
}

void memtable_pool_set(struct memtable_pool *p, uint32_t member, size_t bytes)
{
    struct member *m = &p->members[member];
    if (__builtin_expect(m->active != bytes, 0))
        set(&m->active, bytes, &p->used);
}

void memtable_pool_freeze(struct memtable_pool *p, uint32_t member)
{
    struct member *m = &p->members[member];
    ensure(m->frozen == 0);
    __atomic_store_n(&m->frozen, m->active, __ATOMIC_RELAXED);
    __atomic_store_n(&m->active, 0, __ATOMIC_RELAXED);
}

void memtable_pool_flush(struct memtable_pool *p, uint32_t member)
{
    struct member *m = &p->members[member];
    set(&m->leaving, m->frozen, &p->leaving);
    set(&m->left, m->frozen, &p->left);
    __atomic_fetch_add(&p->flushing, 1, __ATOMIC_RELAXED);
}

void memtable_pool_written(struct memtable_pool *p, uint32_t member, size_t done, size_t all)
{
    struct member *m = &p->members[member];
    double part = all > done ? (double)(all - done) / (double)all : 0;
    set(&m->left, (size_t)((double)m->frozen * part), &p->left);
}

void memtable_pool_flushed(struct memtable_pool *p, uint32_t member, bool freed)
{
    struct member *m = &p->members[member];
    set(&m->left, 0, &p->left);
    if (freed)
        set(&m->frozen, 0, &p->used);
    set(&m->leaving, 0, &p->leaving);
    __atomic_fetch_sub(&p->flushing, 1, __ATOMIC_RELAXED);
}

/* What is left of the frozen memtables counts as the need of the next flushes. That is no larger
 * than an eighth and the headroom while several shards are written: when all are frozen at once
 * there must be room from the beginning on. */
static size_t taken(const struct memtable_pool *p)
{
    return load_size(&p->used) + min_u64(load_size(&p->left), p->bytes_max / 8 + p->headroom);
}

/* A thread runs its flushes one after another, so it needs room for one memtable, however many are
 * frozen. Counting a second one would stop all writes until the first flush has ended. */
static bool has_room_for_next_flush(const struct memtable_pool *p)
{
    size_t largest = 0, frozen = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        size_t bytes = load_size(&p->members[i].frozen);
        largest = bytes > largest ? bytes : largest;
        frozen += bytes;
    }
    size_t left = load_size(&p->left), others = frozen - min_u64(frozen, p->threads * largest);
    return load_size(&p->used) + (left > others ? left - others : 0) < p->bytes_max;
}

bool memtable_pool_is_full(const struct memtable_pool *p, uint32_t member)
{
    const struct member *m = &p->members[member];
    return load_size(&m->active) + load_size(&m->left) >= p->bytes_max / 4 ||
           (taken(p) >= p->bytes_max && !has_room_for_next_flush(p));
}

bool memtable_pool_is_filling(const struct memtable_pool *p, uint32_t member)
{
    const struct member *m = &p->members[member];
    return load_size(&m->active) + load_size(&m->left) >= p->bytes_max / 16 * 3 ||
           taken(p) >= p->bytes_max / 8 * 7;
}

static uint32_t flushes_count(const struct memtable_pool *p)
{
    return __atomic_load_n(&p->flushing, __ATOMIC_RELAXED);
}

bool memtable_pool_is_busy(const struct memtable_pool *p)
{
    return flushes_count(p) >= p->threads;
}

/* True if a memtable of `own` bytes needs a flush, although other flushes will free `leaving`. */
static bool needs_flush(const struct memtable_pool *p, size_t own, size_t leaving)
{
    return own >= p->bytes_max / 8 ||
           load_size(&p->used) + own + p->headroom >= flush_threshold(p) + leaving;
}

bool memtable_pool_wants(const struct memtable_pool *p, uint32_t member)
{
    size_t own = load_size(&p->members[member].active), leaving = load_size(&p->leaving);
    if (!needs_flush(p, own, leaving) || load_size(&p->members[member].leaving))
        return false;
    /* Larger memtables go first. They count as begun, because one may have to wait for its file. */
    uint32_t flushes = flushes_count(p);
    for (uint32_t i = 0; i < p->count && flushes < p->threads; i++) {
        size_t bytes = load_size(&p->members[i].active);
        if (bytes > own && load_size(&p->members[i].leaving) == 0) {
            leaving += bytes;
            flushes++;
        }
    }
    return flushes < p->threads && needs_flush(p, own, leaving);
}
