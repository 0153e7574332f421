/* See atom_hash.h. Every hash is over a few big-endian words of fixed place, longer strings
 * standing in them by their own hashes: no copy of a value is made, and no two contents run
 * together. */
#include "cql/data/atom_hash.h"

#include <stdlib.h>

#define XXH_INLINE_ALL /* for short inputs of known length the call would cost more than the hash */
#include <xxhash.h>

enum atom_kind { ATOM_MARKER = 1, ATOM_ROW_DELETION, ATOM_CELL, ATOM_DELETION };

/* --- Sums by bucket --------------------------------------------------------------------------- */

void bucket_sums_free(struct bucket_sums *s)
{
    free(s->items);
    *s = (struct bucket_sums){.rule = s->rule};
}

struct tree_sum *bucket_sums_at(struct bucket_sums *s, int64_t end_s)
{
    if (end_s == BUCKET_UNDYING) {
        s->any_undying = true;
        return &s->undying;
    }
    /* What is written now mostly goes into the last one. */
    size_t low = 0, high = s->count;
    if (high && s->items[high - 1].end_s <= end_s)
        low = s->items[high - 1].end_s == end_s ? high - 1 : high;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (s->items[middle].end_s < end_s)
            low = middle + 1;
        else
            high = middle;
    }
    if (low < s->count && s->items[low].end_s == end_s)
        return &s->items[low].sum;
    if (s->count == s->cap) {
        s->cap = s->cap ? s->cap * 2 : 8;
        s->items = xrealloc(s->items, s->cap * sizeof *s->items);
    }
    memmove(s->items + low + 1, s->items + low, (s->count - low) * sizeof *s->items);
    s->count++;
    s->items[low] = (struct bucket_sum){.end_s = end_s};
    return &s->items[low].sum;
}

void bucket_sums_add_all(struct bucket_sums *to, const struct bucket_sums *from)
{
    tree_sum_add(&to->undying, from->undying);
    to->any_undying |= from->any_undying;
    for (size_t i = 0; i < from->count; i++)
        tree_sum_add(bucket_sums_at(to, from->items[i].end_s), from->items[i].sum);
}

void bucket_sums_trim(struct bucket_sums *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->count; i++)
        if (!tree_sum_is_zero(s->items[i].sum))
            s->items[kept++] = s->items[i];
    s->count = kept;
}

bool bucket_sums_equal(const struct bucket_sums *a, const struct bucket_sums *b)
{
    if (!tree_sum_equal(a->undying, b->undying) || a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (a->items[i].end_s != b->items[i].end_s ||
            !tree_sum_equal(a->items[i].sum, b->items[i].sum))
            return false;
    return true;
}

bool bucket_sums_total(const struct bucket_sums *s, int64_t horizon_s, struct tree_sum *out)
{
    bool any = s->any_undying;
    *out = s->undying;
    for (size_t i = s->count; i-- > 0 && s->items[i].end_s > horizon_s;) {
        tree_sum_add(out, s->items[i].sum);
        any = true;
    }
    return any;
}

/* --- Hashes ----------------------------------------------------------------------------------- */

static inline uint8_t *put_128(uint8_t *out, XXH128_hash_t h)
{
    store_be64(out, h.high64);
    store_be64(out + 8, h.low64);
    return out + 16;
}

struct atom_partition atom_partition_of(const struct uuid *table_id, struct bytes pk)
{
    uint8_t w[32];
    memcpy(w, table_id->b, 16);
    put_128(w + 16, XXH3_128bits(pk.p ? pk.p : (const uint8_t *)"", pk.n));
    XXH128_hash_t h = XXH3_128bits(w, sizeof w);
    return (struct atom_partition){h.low64, h.high64};
}

struct atom_entry atom_entry_of(const struct atom_partition *p, uint8_t kind, struct bytes ck)
{
    uint8_t w[40], *end = w + 24;
    store_be64(w, p->high);
    store_be64(w + 8, p->low);
    store_be64(w + 16, (uint64_t)kind | (ck.n ? 1u << 8 : 0));
    if (ck.n)
        end = put_128(end, XXH3_128bits(ck.p, ck.n));
    XXH128_hash_t h = XXH3_128bits(w, (size_t)(end - w));
    return (struct atom_entry){h.low64, h.high64};
}

enum { HAS_DEATH = 1 << 16, HAS_VALUE = 1 << 17, HAS_PATH = 1 << 18 };

/* kind_flags: atom_kind, flags of a cell at bit 8, column id at bit 32. What an atom does not have
 * is left out, and its bit is not set: most have neither death nor path. Empty strings are as
 * absent ones; where both can be, the flags of the cell tell them apart. A marker with a form has
 * the flag that such a cell has. */
static inline void bucket_add(struct bucket_sums *s, const struct atom_entry *e,
                              uint64_t kind_flags, int64_t timestamp, int64_t local_deletion_s,
                              int32_t ttl, struct bytes path, struct bytes value, struct bytes form,
                              bool subtract)
{
    uint8_t w[72], *end = w + 32;
    bool dies = local_deletion_s != LOCAL_DELETION_NEVER || ttl != 0;
    store_be64(w, e->high);
    store_be64(w + 8, e->low);
    store_be64(w + 16, kind_flags | (dies ? HAS_DEATH : 0) | (value.n ? HAS_VALUE : 0) |
                           (path.n ? HAS_PATH : 0));
    store_be64(w + 24, (uint64_t)timestamp);
    if (value.n) {
        store_be64(end, XXH3_64bits(value.p, value.n));
        end += 8;
    }
    if (path.n) {
        store_be64(end, XXH3_64bits(path.p, path.n));
        end += 8;
    }
    if (form.n) {
        store_be64(end, XXH3_64bits(form.p, form.n));
        end += 8;
    }
    if (dies) {
        store_be64(end, (uint64_t)local_deletion_s);
        store_be64(end + 8, (uint64_t)ttl);
        end += 16;
    }
    XXH128_hash_t h = XXH3_128bits(w, (size_t)(end - w));
    struct tree_sum *sum = bucket_sums_at(s, bucket_end_s(local_deletion_s, ttl, s->rule));
    if (subtract)
        tree_sum_subtract(sum, (struct tree_sum){h.low64, h.high64});
    else
        tree_sum_add(sum, (struct tree_sum){h.low64, h.high64});
}

err_t atom_sum_body(struct bucket_sums *s, const struct atom_entry *e, struct bytes body,
                    bool subtract, bool (*keep)(const void *ctx, uint32_t column_id, int64_t ts),
                    const void *ctx)
{
    struct row r;
    TRY(row_decode(body, &r));
    if (r.marker.timestamp != TIMESTAMP_NONE)
        bucket_add(s, e, ATOM_MARKER | (r.marker.form ? CELL_FORM << 8 : 0), r.marker.timestamp,
                   r.marker.local_deletion_s, r.marker.ttl, BYTES_NULL, BYTES_NULL,
                   liveness_form(r.marker), subtract);
    if (!deletion_is_none(r.deletion))
        bucket_add(s, e, ATOM_ROW_DELETION, r.deletion.timestamp, r.deletion.local_deletion_s, 0,
                   BYTES_NULL, BYTES_NULL, BYTES_NULL, subtract);
    struct cell_iter it = row_cells(&r);
    struct cell c;
    while (cell_next(&it, &c))
        if (!keep || keep(ctx, c.column_id, c.timestamp))
            bucket_add(s, e, ATOM_CELL | (uint64_t)c.flags << 8 | (uint64_t)c.column_id << 32,
                       c.timestamp, c.local_deletion_s, c.ttl, c.path, c.value, cell_form(&c),
                       subtract);
    return it.cur.bad ? ERR_CORRUPT : OK;
}

void atom_sum_deletion(struct bucket_sums *s, const struct atom_entry *e, struct deletion d,
                       struct bytes upper, bool subtract)
{
    if (!deletion_is_none(d))
        bucket_add(s, e, ATOM_DELETION, d.timestamp, d.local_deletion_s, 0, BYTES_NULL, upper,
                   BYTES_NULL, subtract);
}
