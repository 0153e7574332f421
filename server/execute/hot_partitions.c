/* See hot_partitions.h. A cell is: second (16 bits), part of the hash (24), count (24). */
#include "server/execute/hot_partitions.h"

#include "cql/base/hash.h"
#include "server/execute/rates.h"

#include <stdlib.h>

enum { BUCKETS = 8192, BUCKET_CELLS = 8, COUNT_BITS = 24, TAG_BITS = 24 };
static const uint64_t count_mask = (1u << COUNT_BITS) - 1;
_Static_assert(RATE_LIMIT_MAX < 1 << COUNT_BITS, "a cell holds any count");

void hot_partitions_free(struct hot_partitions *p)
{
    free(atomic_load(&p->cells));
}

static _Atomic uint64_t *cells_of(struct hot_partitions *p)
{
    _Atomic uint64_t *cells = atomic_load_explicit(&p->cells, memory_order_acquire);
    if (cells)
        return cells;
    _Atomic uint64_t *made = xcalloc((size_t)BUCKETS * BUCKET_CELLS, sizeof *made);
    if (atomic_compare_exchange_strong(&p->cells, &cells, made))
        return made;
    free(made);
    return cells;
}

/* Returns the count of a cell if it is of the same second as `name`, and otherwise 0. */
static uint64_t count_of(uint64_t cell, uint64_t name)
{
    return (cell ^ name) >> (COUNT_BITS + TAG_BITS) ? 0 : cell & count_mask;
}

bool hot_partitions_admit(struct hot_partitions *p, uint64_t hash, int64_t second, uint32_t most)
{
    _Atomic uint64_t *bucket = cells_of(p) + hash % BUCKETS * BUCKET_CELLS;
    uint64_t name = (uint64_t)second << (COUNT_BITS + TAG_BITS) | hash >> (64 - TAG_BITS)
                                                                              << COUNT_BITS;
    for (;;) {
        size_t at = 0;
        uint64_t old = 0;
        bool is_found = false;
        for (size_t i = 0; i < BUCKET_CELLS && !is_found; i++) {
            uint64_t cell = atomic_load_explicit(&bucket[i], memory_order_relaxed);
            is_found = (cell & ~count_mask) == name;
            if (is_found || i == 0 || count_of(cell, name) < count_of(old, name)) {
                at = i;
                old = cell;
            }
        }
        if (is_found && (old & count_mask) >= most)
            return false;
        if (atomic_compare_exchange_weak(&bucket[at], &old, (is_found ? old : name) + 1))
            return true;
    }
}

err_t hot_partitions_check(struct request *r, const struct table *t, const struct bytes *keys,
                           size_t count, bool is_write)
{
    struct execute_host *h = r->host;
    uint32_t most = is_write ? t->options.rate_limit.writes : t->options.rate_limit.reads;
    if (most == 0 || h->access == NULL || h->access->uses == NULL)
        return OK;
    int64_t second = h->now.mono.us / 1000000;
    /* With the second in the hash, a cell from long ago cannot pass for a current one. */
    uint64_t seed =
        load_be64(t->id.b) ^ load_be64(t->id.b + 8) ^ ((uint64_t)second << 1 | is_write);
    for (size_t i = 0; i < count; i++) {
        if (hot_partitions_admit(&h->access->uses->partitions, hash_bytes(keys[i], seed), second,
                                 most))
            continue;
        h->coord.metrics.refused_by_partition++;
        return fail_set(&r->fail, ERR_CONFIG,
                        "A partition of table %.*s.%.*s has reached its per_partition_rate_limit: "
                        "max_%s_per_second is %u",
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name), is_write ? "writes" : "reads",
                        most);
    }
    return OK;
}
