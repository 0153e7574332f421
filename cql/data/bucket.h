/* When an atom may be purged, and in which bucket of the hash tree it counts until then.
 *
 * An atom that can go one day (a tombstone, or anything that expires) belongs to a bucket of
 * deletion times; undying ones to bucket 0. A bucket is known by the wall second at which it ends.
 * Purging goes by whole buckets: an atom goes when its bucket ends at or before the horizon. So two
 * replicas that have purged up to different horizons agree on every bucket behind the later one,
 * and those are all that is compared.
 *
 * An expiring atom hides only what was written before it, so the time for which it has lived counts
 * towards its grace period. Its deletion time is its expiry, less the smaller of its TTL and the
 * table's *credit* (cql/schema/expiry.h). It is then kept for the longer of its TTL and the grace
 * period, and not for their sum.
 *
 * A bucket's width is a power of two seconds: 1/64 of the time for which the table keeps
 * tombstones, and for what expires 1/32 of its TTL where that is more. A leaf therefore has few
 * buckets whatever is stored in it. The bucket depends on nothing but the atom and the table's
 * struct bucket_rule. */
#ifndef CQL_DATA_BUCKET_H
#define CQL_DATA_BUCKET_H

#include "cql/data/row.h"
#include "cql/schema/expiry.h"

/* The widest buckets of tombstones have 4096 s. */
enum { BUCKET_SHIFT_MAX = 12, BUCKET_UNDYING = 0 };

/* A zeroed rule has buckets of one second, and goes by the expiry. Forced purges use it. */
struct bucket_rule {
    int32_t credit_s;
    /* log2 of the width of the buckets of tombstones. */
    uint8_t shift;
};

static inline struct bucket_rule table_buckets(const struct table *t)
{
    int32_t kept_s = t->purged.kept_s ? t->purged.kept_s : t->options.gc_grace_seconds;
    int shift = 31 - __builtin_clz((uint32_t)kept_s / 64 | 1);
    return (struct bucket_rule){t->purged.credit_s,
                                (uint8_t)(shift < BUCKET_SHIFT_MAX ? shift : BUCKET_SHIFT_MAX)};
}

static inline bool bucket_rule_equal(struct bucket_rule a, struct bucket_rule b)
{
    return a.credit_s == b.credit_s && a.shift == b.shift;
}

/* Returns the second from which an atom's grace period counts. ttl_s is 0 for a tombstone. The
 * numbers may come from a peer. */
static inline int64_t bucket_deletion_s(int64_t local_deletion_s, int32_t ttl_s,
                                        struct bucket_rule rule)
{
    int32_t lived_s = ttl_s < rule.credit_s ? ttl_s : rule.credit_s;
    if (lived_s <= 0)
        return local_deletion_s;
    return local_deletion_s > lived_s ? local_deletion_s - lived_s : 0;
}

/* Returns the end of an atom's bucket; BUCKET_UNDYING for LOCAL_DELETION_NEVER. */
static inline int64_t bucket_end_s(int64_t local_deletion_s, int32_t ttl_s, struct bucket_rule rule)
{
    uint8_t shift = rule.shift;
    if (local_deletion_s == LOCAL_DELETION_NEVER)
        return BUCKET_UNDYING;
    if (local_deletion_s > INT64_MAX - (INT64_C(1) << 31)) /* nobody means that: it has no bucket */
        return INT64_MAX;
    while ((ttl_s >> (shift + 1)) >= 32)
        shift++;
    /* Deletion times from a peer may be any that are not negative. */
    uint64_t end = (((uint64_t)bucket_deletion_s(local_deletion_s, ttl_s, rule) >> shift) + 1)
                   << shift;
    return end > INT64_MAX ? INT64_MAX : (int64_t)end;
}

/* True if such an atom may be purged. With INT64_MIN as horizon_s nothing may. */
static inline bool bucket_is_purgeable(int64_t local_deletion_s, int32_t ttl_s,
                                       struct bucket_rule rule, int64_t horizon_s)
{
    return local_deletion_s != LOCAL_DELETION_NEVER &&
           bucket_end_s(local_deletion_s, ttl_s, rule) <= horizon_s;
}

/* Returns the TTL that an expiring atom must have so that its deletion time is not before least_s,
 * or is as late as it can be. Clients see only the expiry, which stays the same. Where two copies
 * of an atom meet, the one with the shorter TTL wins (reconcile.h). */
static inline int32_t bucket_renewed_ttl(int64_t local_deletion_s, int32_t ttl_s,
                                         struct bucket_rule rule, int64_t least_s)
{
    if (rule.credit_s == 0 || ttl_s <= 0 ||
        bucket_deletion_s(local_deletion_s, ttl_s, rule) >= least_s)
        return ttl_s;
    return local_deletion_s > least_s ? (int32_t)(local_deletion_s - least_s) : 1;
}

#endif
