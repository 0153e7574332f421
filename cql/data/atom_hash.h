/* Hashes of atoms, and sums of them: what the hash trees of storage and repair are made of.
 *
 * An atom is what lives and dies alone: a row marker, a cell, a tombstone of a cell, collection,
 * row, range or partition. Its hash is over what it is (table id, partition key, kind of entry,
 * clustering key, column id and flags, path, timestamp, ttl, deletion time, value), never over
 * stored bytes, so it does not tell base timestamps, schema versions or how a row came about. What
 * expires is hashed as it was written: no clock takes part.
 *
 * Sums are modulo 2^128 and kept by bucket of deletion times (bucket.h): undying atoms in one, all
 * others in the one that their purge goes by. Adding and subtracting in any order gives the same
 * sums. */
#ifndef CQL_DATA_ATOM_HASH_H
#define CQL_DATA_ATOM_HASH_H

#include "cql/data/bucket.h"
#include "cql/schema/schema.h"

struct tree_sum {
    uint64_t low, high;
};
static inline void tree_sum_add(struct tree_sum *a, struct tree_sum b)
{
    a->low += b.low;
    a->high += b.high + (a->low < b.low);
}
static inline void tree_sum_subtract(struct tree_sum *a, struct tree_sum b)
{
    a->high -= b.high + (a->low < b.low);
    a->low -= b.low;
}
static inline bool tree_sum_equal(struct tree_sum a, struct tree_sum b)
{
    return a.low == b.low && a.high == b.high;
}
static inline bool tree_sum_is_zero(struct tree_sum s)
{
    return (s.low | s.high) == 0;
}

/* The sum of a bucket that ends at end_s. */
struct bucket_sum {
    int64_t end_s;
    struct tree_sum sum;
};
/* Sums of all buckets, in the order of their ends. Zeroed at first, but for the rule, which is
 * table_buckets() of the table. Freed with bucket_sums_free(). */
struct bucket_sums {
    struct bucket_rule rule;
    /* True if something was added to undying. */
    bool any_undying;
    struct tree_sum undying;
    struct bucket_sum *items;
    size_t count, cap;
};
void bucket_sums_free(struct bucket_sums *s);
/* Empties the sums and keeps their memory and the rule. */
static inline void bucket_sums_clear(struct bucket_sums *s)
{
    s->undying = (struct tree_sum){0};
    s->any_undying = false;
    s->count = 0;
}
/* Returns the sum of a bucket, which is made when it is not there. Valid until the next call. */
struct tree_sum *bucket_sums_at(struct bucket_sums *s, int64_t end_s);
void bucket_sums_add_all(struct bucket_sums *to, const struct bucket_sums *from);
/* Drops buckets whose sum is zero. */
void bucket_sums_trim(struct bucket_sums *s);
/* True if all sums are the same. Neither may have a bucket of sum zero: bucket_sums_trim(). */
bool bucket_sums_equal(const struct bucket_sums *a, const struct bucket_sums *b);
/* Returns the sum of what counts at a horizon: undying atoms, and buckets that end after it. False:
 * nothing was ever added to any of those. */
bool bucket_sums_total(const struct bucket_sums *s, int64_t horizon_s, struct tree_sum *out);

/* What an atom belongs to, hashed: a partition of a table, and an entry of it. The kind of an entry
 * is storage's, any number below 256. */
struct atom_partition {
    uint64_t low, high;
};
struct atom_entry {
    uint64_t low, high;
};
struct atom_partition atom_partition_of(const struct uuid *table_id, struct bytes pk);
struct atom_entry atom_entry_of(const struct atom_partition *p, uint8_t kind, struct bytes ck);

/* Adds the atoms of a body (row.h) to the sums, or subtracts them. keep is NULL, or says which
 * cells count, as in struct row_filter. Returns ERR_CORRUPT when the body is malformed; then some
 * atoms may have been added. */
err_t atom_sum_body(struct bucket_sums *s, const struct atom_entry *e, struct bytes body,
                    bool subtract, bool (*keep)(const void *ctx, uint32_t column_id, int64_t ts),
                    const void *ctx) MUST_USE;
/* Does the same for a partition's deletion, with upper null, or for a range tombstone, with the
 * entry of its lower bound. */
void atom_sum_deletion(struct bucket_sums *s, const struct atom_entry *e, struct deletion d,
                       struct bytes upper, bool subtract);

#endif
