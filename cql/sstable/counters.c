/* See counters.h. */
#include "cql/sstable/counters.h"

#include "cql/data/counter.h"
#include "cql/sstable/piece_priv.h"

#include <stdlib.h>
#include <xxhash.h>

enum { CLOCK_AT = COUNTER_ID_BYTES, COUNT_AT = CLOCK_AT + 8, MARK_BYTES = 2 };

/* Splits a value. *marks is empty if their number is negated. Returns false if it is malformed. */
static bool split(struct bytes value, struct bytes *marks, struct bytes *shards)
{
    struct cur c = cur_of(value);
    int count = (int16_t)cur_be16(&c);
    *marks = cur_take(&c, MARK_BYTES * (size_t)abs(count));
    *shards = bytes_of(c.p, cur_left(&c));
    if (count < 0)
        marks->n = 0;
    return cur_ok(&c) && shards->n % COUNTER_ENTRY_BYTES == 0;
}

static int compare_entries(const void *a, const void *b)
{
    return memcmp(a, b, COUNT_AT);
}

err_t counters_convert(struct bytes value, int64_t covered_us, struct buf *out, struct fail *fail)
{
    struct bytes marks, shards;
    if (!split(value, &marks, &shards))
        return ERR_CORRUPT;
    for (size_t i = 0; i < marks.n; i += MARK_BYTES)
        if ((int16_t)load_be16(marks.p + i) >= 0)
            return fail_set(fail, ERR_INVALID,
                            "it has counters with local shards, which must be added to those in "
                            "the table's other files: import one snapshot at a time with "
                            "`helenus-migrate --sstables`");
    out->n = 0;
    size_t n = counter_union(shards, bytes_str(""), covered_us, out);
    if (n == 0)
        return OK;
    /* Cassandra reads the sum of all shards, even if they are out of order or repeat an id. */
    qsort(out->p, n / COUNTER_ENTRY_BYTES, COUNTER_ENTRY_BYTES, compare_entries);
    uint8_t *last = out->p;
    for (uint8_t *p = last + COUNTER_ENTRY_BYTES; p < out->p + n; p += COUNTER_ENTRY_BYTES) {
        if (memcmp(last, p, COUNTER_ID_BYTES) == 0)
            store_be64(p + COUNT_AT, load_be64(p + COUNT_AT) + load_be64(last + COUNT_AT));
        else
            last += COUNTER_ENTRY_BYTES;
        memmove(last, p, COUNTER_ENTRY_BYTES);
    }
    out->n = (size_t)(last - out->p) + COUNTER_ENTRY_BYTES;
    return OK;
}

static bool has_counter(const struct layout_columns *all)
{
    for (uint16_t i = 0; i < all->count; i++)
        if (all->items[i].type->id == TYPE_COUNTER)
            return true;
    return false;
}

bool counters_are_in(const struct layout *l)
{
    return has_counter(&l->statics) || has_counter(&l->regulars);
}

/* --- Local shards ----------------------------------------------------------------------------- */

struct local_shard {
    XXH128_hash_t key; /* of the primary key, the column's name and the shard's id */
    uint64_t timestamp, clock, count;
};

struct visit {
    struct conversion x;
    struct local_shards *shards;
    struct buf *piece;
    XXH128_hash_t row;
};

static XXH128_hash_t hash_more(XXH128_hash_t before, struct bytes b)
{
    XXH128_hash_t both[] = {before, XXH3_128bits(b.p, b.n)};
    return XXH3_128bits(both, sizeof both);
}

static int compare_keys(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(XXH128_hash_t));
}

static int compare_shards(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct local_shard));
}

static void visit_shard(struct local_shards *s, XXH128_hash_t cell, int64_t timestamp, uint8_t *p)
{
    struct local_shard one = {hash_more(cell, bytes_of(p, COUNTER_ID_BYTES)), (uint64_t)timestamp,
                              load_be64(p + CLOCK_AT), load_be64(p + COUNT_AT)};
    const struct local_shard *sum;
    if (!s->is_summed) {
        buf_put(&s->all, &one, sizeof one);
    } else if (s->all.n &&
               (sum = bsearch(&one, s->all.p, s->all.n / sizeof one, sizeof one, compare_keys))) {
        store_be64(p + CLOCK_AT, sum->clock);
        store_be64(p + COUNT_AT, sum->count);
    }
}

static void visit_cell(struct conversion *x, const struct layout_column *c, const struct cell *cell)
{
    struct visit *v = (struct visit *)x;
    struct bytes marks, shards;
    if (c->type->id != TYPE_COUNTER || !split(cell->value, &marks, &shards))
        return;
    uint8_t *piece = v->piece->p;
    int last = -1;
    for (size_t i = 0; i < marks.n; i += MARK_BYTES) {
        int index = (int16_t)load_be16(marks.p + i);
        if (index <= last || (size_t)index >= shards.n / COUNTER_ENTRY_BYTES)
            continue;
        visit_shard(v->shards, hash_more(v->row, c->name), cell->timestamp,
                    piece + (shards.p - piece) + index * COUNTER_ENTRY_BYTES);
        last = index;
    }
    if (last >= 0 && v->shards->is_summed)
        store_be16(piece + (cell->value.p - piece), (uint16_t)(0 - marks.n / MARK_BYTES));
}

void local_shards_visit(struct local_shards *s, const struct layout *l, struct buf *piece,
                        size_t at)
{
    /* A conversion that matches no column reads all cells, and converts none. */
    struct match *none = xcalloc(1u + l->statics.count + l->regulars.count, sizeof *none);
    struct visit v = {.x = {.to = &(struct piece_target){0},
                            .layout = *l,
                            .statics = none,
                            .regulars = none,
                            .on_cell = visit_cell},
                      .shards = s,
                      .piece = piece};
    struct cur c = cur_of(bytes_skip(buf_bytes(piece), at));
    struct layout_item item = {.kind = LAYOUT_END};
    XXH128_hash_t partition = {0};
    while (!cur_at_end(&c) && layout_next(l, item.kind != LAYOUT_END, &c, &item)) {
        if (item.kind == LAYOUT_PARTITION)
            partition = XXH3_128bits(item.key.p, item.key.n);
        if (item.kind != LAYOUT_ROW && item.kind != LAYOUT_STATIC_ROW)
            continue;
        v.row = partition;
        for (uint16_t i = 0; i < item.values_count; i++)
            v.row = hash_more(v.row, l->values[i]);
        if (conversion_row(&v.x, &item) != OK)
            break;
    }
    buf_free(&v.x.body);
    free(none);
}

void local_shards_sum(struct local_shards *s)
{
    struct local_shard *all = (void *)s->all.p, before = {0};
    size_t count = s->all.n / sizeof *all, kept = 0;
    if (count)
        qsort(all, count, sizeof *all, compare_shards);
    for (size_t i = 0; i < count; i++) {
        struct local_shard one = all[i];
        if (i == 0 || compare_keys(&one, &before) != 0) {
            all[kept++] = one;
        } else if (compare_shards(&one, &before) != 0) { /* else it is from a copy of the file */
            all[kept - 1].clock += one.clock;
            all[kept - 1].count += one.count;
        }
        before = one;
    }
    s->all.n = kept * sizeof *all;
    s->is_summed = true;
}
