/* What a store counts, of itself and of each table. */
#include "storage/read_stretches.h"
#include "storage/store_priv.h"

#include "storage/index/find.h"

#include <stdlib.h>

struct table_counter *table_counter_new(struct table_counters *c, uint32_t slot)
{
    ensure(slot < TABLE_SLOTS_MAX);
    if (slot >= c->cap) {
        size_t cap = c->cap ? c->cap : 64;
        while (cap <= slot)
            cap *= 2;
        c->by_slot = xrealloc(c->by_slot, cap * sizeof(struct table_counter *));
        memset(c->by_slot + c->cap, 0, (cap - c->cap) * sizeof(struct table_counter *));
        c->cap = cap;
    }
    c->by_slot[slot] = xcalloc(1, sizeof *c->by_slot[slot]);
    return c->by_slot[slot];
}

void table_counters_free(struct table_counters *c)
{
    for (size_t i = 0; i < c->cap; i++)
        free(c->by_slot[i]);
    free(c->by_slot);
    *c = (struct table_counters){0};
}

uint64_t store_entries_read(const struct store *s)
{
    return s->entries_read;
}

uint64_t store_requests(const struct store *s)
{
    return s->reads + s->writes - s->copied_writes;
}

uint64_t store_changed_blocks(const struct store *s, const struct table *t)
{
    const struct table_counter *c = t->slot < s->counters.cap ? s->counters.by_slot[t->slot] : NULL;
    return c ? c->changed_blocks : 0;
}

static void spread_count(struct store_spread *x, uint64_t n)
{
    uint32_t top = n ? 63 - (uint32_t)__builtin_clzll(n) : 0;
    uint32_t bucket = n < 2 ? (uint32_t)n : 2 * top + (uint32_t)(n >> (top - 1) & 1);
    x->counts[bucket < SPREAD_BUCKETS ? bucket : SPREAD_BUCKETS - 1]++;
}

uint64_t store_spread_value(uint32_t bucket)
{
    return bucket < 2 ? bucket : (2 + (bucket & 1)) * (1ull << (bucket / 2 - 1));
}

uint32_t bucket_of_quantile(const uint64_t *counts, uint32_t buckets, double q)
{
    uint64_t all = 0, below = 0;
    for (uint32_t i = 0; i < buckets; i++)
        all += counts[i];
    for (uint32_t i = 0; i < buckets; i++) {
        below += counts[i];
        if (below && (double)below >= q * (double)all)
            return i;
    }
    return 0;
}

uint64_t store_spread_quantile(const struct store_spread *x, double q)
{
    return store_spread_value(bucket_of_quantile(x->counts, SPREAD_BUCKETS, q));
}

void store_count_read(struct store *s, const struct table *t, const struct read_sources *from)
{
    enum { BULK_ROWS_MIN = 4096 };
    if (__builtin_expect(s->uncounted != NULL, 0)) {
        *s->uncounted = *from;
        return;
    }
    s->entries_read += from->scanned + from->tombstones_read + from->lapsed_read;
    s->rows_read += from->rows_read;
    s->covered_read += from->covered_read;
    if (__builtin_expect(from->covered_read >= BULK_ROWS_MIN, 0))
        s->covered_in_bulk += from->covered_read;
    s->tombstones_read += from->tombstones_read;
    struct table_counter *c = table_counters_of(&s->counters, t->slot);
    c->reads++;
    c->rows_read += from->rows_read;
    c->tombstones_read += from->tombstones_read;
    if (from->rows_read > c->now.rows_max)
        c->now.rows_max = from->rows_read;
    if (from->tombstones_read > c->now.tombstones_max)
        c->now.tombstones_max = from->tombstones_read;
    spread_count(&c->rows, from->rows_read);
    spread_count(&c->tombstones, from->tombstones_read);
    if (from->runs_searched) /* store_table_spreads() derives the reads that searched none */
        spread_count(&c->runs_searched, from->runs_searched);
}

void store_count_stopped_read(struct store *s, const struct table *t,
                              const struct read_sources *from)
{
    s->entries_read += from->scanned + from->tombstones_read + from->lapsed_read;
    s->tombstones_read += from->tombstones_read;
    table_counters_of(&s->counters, t->slot)->tombstones_read += from->tombstones_read;
}

void store_stats(const struct store *s, struct store_stats *out)
{
    *out = (struct store_stats){
        .memtable_bytes = memtable_bytes(s->active),
        .frozen_bytes = s->frozen ? memtable_bytes(s->frozen) : 0,
        .level_bytes = kv_bytes(s->env),
        .writes = s->writes,
        .reads = s->reads,
        .rows_read = s->rows_read,
        .index_entries_read = s->index_entries_read,
        .tombstones_read = s->tombstones_read,
        .corrupt_values = s->corrupt_values,
        .damaged_files = store_is_damaged(s),
        .flushes = s->flushes,
        .disk_full = store_room(s).lack != ROOM_ENOUGH,
        .room = store_room(s),
        .runs = store_run_stats(s, NULL),
    };
}

struct walk_size store_walk_size(const struct store *s)
{
    struct walk_size size = {.file_bytes = kv_bytes(s->env)};
    for (uint32_t i = 0; i < s->tables.cap; i++) {
        const struct level_table *l = s->tables.by_slot[i];
        const struct table *t = record_table(s->schema, l);
        if (t && t->base == NULL)
            size.entries += level_table_entries(l);
    }
    return size;
}

bool store_index_is_built(const struct store *s, const struct table *t, uint32_t slot)
{
    return find_index(s, t, slot) != NULL;
}

uint64_t store_tombstones_read(const struct store *s)
{
    return s->tombstones_read;
}

void store_begin_period(struct store *s)
{
    for (size_t i = 0; i < s->counters.cap; i++) {
        struct table_counter *c = s->counters.by_slot[i];
        if (c == NULL)
            continue;
        c->before = c->now;
        c->now = (struct table_period){
            .reads = c->reads, .rows_read = c->rows_read, .tombstones_read = c->tombstones_read};
    }
}

static uint64_t more(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

void store_table_stats(const struct store *s, const struct table *t, struct store_table_stats *out)
{
    *out = (struct store_table_stats){0};
    const struct table_counter *c = t->slot < s->counters.cap ? s->counters.by_slot[t->slot] : NULL;
    if (c) {
#define STORE_COUNTER(name, ...) out->name = c->name;
#include "storage/table_counters.def"
        out->recent_reads = c->reads - c->before.reads;
        out->recent_rows = c->rows_read - c->before.rows_read;
        out->recent_tombstones = c->tombstones_read - c->before.tombstones_read;
        out->rows_max = more(c->now.rows_max, c->before.rows_max);
        out->tombstones_max = more(c->now.tombstones_max, c->before.tombstones_max);
    }
    const struct level_table *l = catalogue_record(&s->tables, t);
    if (l) {
        out->level_rows = l->rows;
        out->level_static_rows = l->statics;
        out->level_partition_deletions = l->deletions;
        out->level_range_tombstones = l->ranges;
        out->block_bytes = l->blocks.block_bytes;
        out->entry_bytes = l->blocks.entry_bytes;
        out->runs = store_run_stats(s, t);
    }
}

void store_table_spreads(const struct store *s, const struct table *t,
                         struct store_table_spreads *out)
{
    static const struct table_counter unused;
    const struct table_counter *c = t->slot < s->counters.cap ? s->counters.by_slot[t->slot] : NULL;
    c = c ? c : &unused;
    out->rows = c->rows;
    out->tombstones = c->tombstones;
    out->runs_searched = c->runs_searched;
    out->runs_searched.counts[0] = c->reads;
    for (uint32_t i = 1; i < SPREAD_BUCKETS; i++)
        out->runs_searched.counts[0] -= out->runs_searched.counts[i];
}
