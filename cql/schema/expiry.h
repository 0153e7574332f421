/* How soon the expired data of a table may be purged. All times are wall seconds.
 *
 * **The credit.** The grace period of an expiring atom begins when it is written, and not when it
 * expires (cql/data/bucket.h). All replicas must agree on that, so a table has its credit only
 * after the metadata log has recorded it.
 *
 * **The TTL limit.** With tombstone_gc in the mode ttl, a table refuses live data whose TTL is
 * longer than its limit, or that has none. Whatever an atom hides was written before it, and has
 * therefore expired everywhere when the limit has passed. Such an atom is *outlived*. It may be
 * purged without a repair, and whatever is still in hints, runs or Paxos votes.
 *
 * Nodes learn of an ALTER TABLE one after another, and stored data keeps its TTL. So struct
 * ttl_record has two more numbers, with accepted <= limit <= proven:
 *
 *     ALTER ──▶ all members have it ──▶ stored data has a bound ──▶ the bound has passed
 *                accepted = limit        until = the bound           proven = limit
 *
 * If the table had a limit before, the bound follows from that. Otherwise every member looks at its
 * data, once it has been repaired after the grace period. server/control/control_expiry.c takes
 * these steps. A new table needs none, and TRUNCATE does without the last two. */
#ifndef CQL_SCHEMA_EXPIRY_H
#define CQL_SCHEMA_EXPIRY_H

#include "cql/schema/purged.h"

/* --- The credit ------------------------------------------------------------------------------- */

/* True of a table that is to have a credit, and has none yet. */
bool table_lacks_credit(const struct table *t);
/* Gives a table that is being edited its credit. */
void expiry_give_credit(struct arena *a, struct table *t);
/* Makes a schema in which all tables have their credit. Returns NULL if they have it already. */
struct schema *schema_give_credit(const struct schema *s);

/* --- Horizons --------------------------------------------------------------------------------- */

/* Returns how long after its deletion time an atom is outlived, or INT64_MAX. */
static inline int64_t table_outlived_after_s(const struct table *t)
{
    int64_t proven_s = t->purged.ttl.proven_s;
    return proven_s ? proven_s + t->options.tombstone_gc.propagation_delay_s : INT64_MAX;
}
/* Returns the deletion time up to which atoms are outlived, or INT64_MIN. */
static inline int64_t table_outlived_s(const struct table *t, int64_t now_s)
{
    return t->purged.ttl.proven_s && now_s > 0 ? now_s - table_outlived_after_s(t) : INT64_MIN;
}
/* Returns the deletion time before which an atom is outlived, or its grace period is over. */
static inline int64_t table_lapsed_s(const struct table *t, int64_t now_s)
{
    int64_t by_grace_s = table_grace_over_s(t, now_s), outlived_s = table_outlived_s(t, now_s);
    return by_grace_s > outlived_s ? by_grace_s : outlived_s;
}
/* Lowers a horizon that another node has sent, so that no live atom is behind it. It may be too
 * high for t if it was derived from an earlier version of the table. */
int64_t table_cap_horizon(const struct table *t, int64_t horizon_s, int64_t now_s);

/* An import or a restore writes old tombstones, and the rows that these delete may be in a file
 * that is still to come. Returns the deletion time to which a tombstone or an expiring atom must be
 * raised so that it is not purged for TABLE_LOADED_DELETIONS_KEPT_S. */
enum { TABLE_LOADED_DELETIONS_KEPT_S = 24 * 3600 };
static inline int64_t table_least_deletion_s(const struct table *t, int64_t now_s)
{
    int64_t least = table_lapsed_s(t, now_s) + TABLE_LOADED_DELETIONS_KEPT_S;
    return least > 0 ? least : 0;
}

/* --- The TTL limit ---------------------------------------------------------------------------- */

/* A TTL of 0 means none, and is longer than all others. */
static inline bool ttl_is_longer(int32_t a, int32_t b)
{
    return (uint32_t)a - 1 > (uint32_t)b - 1;
}
/* Returns the limit that the options ask for, or 0 if the mode is not ttl. */
int32_t ttl_limit_of(const struct table_options *o);
/* Returns ERR_INVALID if the options of the mode ttl contradict each other. */
err_t ttl_limit_check_options(const struct table_options *o, struct fail *fail) MUST_USE;

/* True if the table accepts live data with that TTL. Every source of new data asks. */
static inline bool table_takes_ttl(const struct table *t, int32_t ttl_s)
{
    return !ttl_is_longer(ttl_s, t->purged.ttl.accepted_s);
}
/* Sets the error for a TTL that the table does not take, and returns ERR_INVALID. */
err_t table_refuse_ttl(const struct table *t, int32_t ttl_s, struct fail *fail) MUST_USE;
/* Does both for an atom that an import or a restore brings. One that has expired is taken. */
static inline MUST_USE err_t table_check_loaded(const struct table *t, int32_t ttl_s,
                                                int64_t expiry_s, int64_t now_s, struct fail *fail)
{
    return expiry_s <= now_s || table_takes_ttl(t, ttl_s) ? OK : table_refuse_ttl(t, ttl_s, fail);
}
/* Returns the TTL of a write that names none. A longer default waits like a longer limit. */
static inline int32_t table_default_ttl(const struct table *t)
{
    int32_t ttl_s = t->options.default_time_to_live;
    return table_takes_ttl(t, ttl_s) || t->purged.ttl.accepted_s == ttl_limit_of(&t->options)
               ? ttl_s
               : t->purged.ttl.accepted_s;
}

enum ttl_stage {
    TTL_SETTLED,
    /* Some member may not have the last ALTER TABLE yet. */
    TTL_AWAITS_MEMBERS,
    /* Nothing is known of the TTLs of the stored data. */
    TTL_AWAITS_BOUND,
    /* Data with a longer TTL may live until ttl_record.until_s. */
    TTL_AWAITS_EXPIRY,
};
enum ttl_stage table_ttl_stage(const struct table *t);

/* Sets credit_s, kept_s and ttl of t->purged from the table's extensions. */
void expiry_read(struct table *t);
/* Records the limit of `is`, which is being edited in `next`. `was` is NULL for a new table. */
void ttl_note_options(struct schema *next, const struct table *was, struct table *is);
/* Notes that a table, which is being edited, loses all its data. */
void ttl_note_truncate(struct arena *a, struct table *t);
/* Gives a directory, which is being edited, the credit and the limit of its base table. */
void expiry_follow_base(struct arena *a, const struct table *base, struct table *directory);

/* What a node has found out about a schema, while no ranges move. */
struct ttl_facts {
    bool members_have_schema;
    /* No member has data in such a table that lives beyond that second. */
    const struct ttl_bound {
        uint32_t slot;
        int64_t expiry_s;
    } *bounds;
    size_t bounds_count;
};
/* Takes the next step for each table for which the facts and the time allow one. Returns NULL if
 * there is none. */
struct schema *schema_advance_ttl_limits(const struct schema *s, const struct ttl_facts *facts,
                                         struct wall_us now);

#endif
