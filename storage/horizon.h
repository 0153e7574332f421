/* Horizons: up to which deletion time a shard may purge. Purge, flush, digests and repair ask. Each
 * shard has one struct horizons, which its store reads; a job gets a copy of its own at its begin.
 *
 * The horizon of a token depends on the table's tombstone_gc:
 *
 *   disabled, or repair without a record   nothing may be purged
 *   repair                                 the earliest freeze of the last repair of the token's
 *                                          range with all replicas, less gc_grace_seconds and a
 *                                          margin for clocks (propagation_delay)
 *   ttl                                    as in the mode repair, but see below
 *   timeout, and tables with one replica   now - gc_grace_seconds
 *   immediate                              now
 *
 * Besides, in every mode: while a repair session *holds* a range, nothing above the session's
 * cut-off is purged in it; and in a keyspace with Paxos state no horizon passes the floor of its
 * range, because Paxos may still write what was proposed above it (server/paxos/README.md).
 *
 * While the cluster changes its members no horizon moves (horizons_stand()): whoever copies a range
 * may hold rows whose tombstones it lacks. For the same reason a keyspace with spares has none. Nor
 * is there one before a node that starts has compared its clock with the others'.
 *
 * In the mode ttl, the horizon is at least what is *outlived* (cql/schema/expiry.h). Only holds and
 * an unsure clock keep it below that.
 *
 * All times are wall seconds. Ranges are (after, to]. INT64_MIN as a horizon: nothing may be
 * purged. */
#ifndef STORAGE_HORIZON_H
#define STORAGE_HORIZON_H

#include "cql/data/token.h"
#include "cql/schema/schema.h"
#include "storage/token_times.h"

struct horizons;

struct horizons *horizons_new(void);
void horizons_free(struct horizons *h);
/* Returns a copy that the caller frees. */
struct horizons *horizons_copy(const struct horizons *h);

/* True if the table's horizon follows the clock and not repairs: it has another mode than repair
 * or ttl, is local, of a keyspace with one replica, or of system_traces. */
bool table_purges_by_time(const struct table *t);
/* Records that a range of the table was repaired with all replicas, the first of which froze at
 * frozen_s. Where a later freeze is recorded it stays. */
void horizons_repaired(struct horizons *h, const struct uuid *table_id, struct token after,
                       struct token to, int64_t frozen_s);
/* Returns the id under which a repair of all tables of a keyspace is recorded. It counts for each
 * of them, also for those that are made later: these hold no deletion of before. */
struct uuid horizon_keyspace_id(struct bytes keyspace);
/* True if that is the id of a keyspace which the schema has. */
bool horizon_is_of_keyspace(const struct schema *schema, const struct uuid *id);
/* Lets all horizons stand where they were at that time, or go on if it is INT64_MAX: repairs
 * that froze since are remembered, but nothing is purged by them yet. Tables of this node alone
 * go on. */
void horizons_stand(struct horizons *h, int64_t since_s);
/* While the clock is unsure, nothing counts as outlived. */
void horizons_doubt_clock(struct horizons *h, bool is_unsure);
/* Holds a range for a session that compares what is above horizon_s, until horizons_release(). */
void horizons_hold(struct horizons *h, const struct uuid *session, const struct uuid *table_id,
                   struct token after, struct token to, int64_t horizon_s);
/* True if a session holds a range of the table. */
bool horizons_are_held(const struct horizons *h, const struct uuid *table_id);
/* Releases all that the session holds. */
void horizons_release(struct horizons *h, const struct uuid *session);
/* Forgets the repairs of tables that the schema does not have, or has emptied since it was first
 * asked about them. */
void horizons_forget(struct horizons *h, const struct schema *schema);

/* Gives a keyspace's table of rounds, or NULL if it has none. It keeps no pointer to either. */
void horizons_set_votes(struct horizons *h, struct bytes keyspace, const struct table *rounds);
/* Raises the floors of that table's keyspace to these, which all replicas must have stored. */
void horizons_raise_floors(struct horizons *h, const struct table *rounds,
                           const struct token_times *floors);
/* True if the lowest floor in (after, to] is too low for the table's highest horizon there. */
bool horizon_waits_for_floor(const struct horizons *h, const struct table *t, struct token after,
                             struct token to, int64_t now_s);
/* True if the token's forced purge is. */
bool horizon_forced_waits(const struct horizons *h, const struct table *t, struct token token,
                          int64_t now_s);

/* Returns the greatest horizon that any replica may have, whatever has been repaired. */
int64_t horizon_of_anyone(const struct table *t, int64_t now_s);
/* Returns a second that the clocks of all nodes have passed, or INT64_MIN. */
int64_t horizon_of_expiry(const struct horizons *h, int64_t now_s);
/* Returns the horizon that this replica vouches for, without holds: what reads and repairs are
 * told. */
int64_t horizon_at(const struct horizons *h, const struct table *t, struct token token,
                   int64_t now_s);
/* Returns the horizon with holds, for flush and purge. All writes that had arrived by merged_s are
 * flushed; INT64_MIN: that is known of no time. */
int64_t horizon_for_purge(const struct horizons *h, const struct table *t, struct token token,
                          int64_t merged_s, int64_t now_s);
/* Returns the horizon of a forced purge (cql/schema/purge_records.h), lowered to the limits that
 * hold in every mode. It is meant for buckets of one second. */
int64_t horizon_forced(const struct horizons *h, const struct table *t, struct token token,
                       int64_t forced_s, int64_t now_s);
/* True if a session holds the token. */
bool horizon_is_held(const struct horizons *h, const struct table *t, struct token token);

/* Why a tombstone is not purged. */
enum kept_reason {
    KEPT_DISABLED,     /* by tombstone_gc */
    KEPT_GRACE,        /* until a time */
    KEPT_GRACE_REPAIR, /* likewise, and for a repair that begins after that */
    KEPT_REPAIR,       /* only for such a repair */
    KEPT_TTL,          /* until a time, by the TTL limit */
    KEPT_STANDING,     /* see horizons_stand() */
    KEPT_VOTES,        /* until a time, by Paxos state whose floors do not limit purges */
    KEPT_FLOOR,        /* until the Paxos floor has passed a time */
    KEPT_HELD,         /* by a session */
    KEPT_RUNS,         /* until the sorted runs that may have older rows are swept */
    KEPT_RECENT,       /* the purge began too early for it */
    KEPT_REASONS
};
struct kept_cause {
    enum kept_reason reason;
    int64_t until_s; /* 0 if the reason has no time */
};
/* Explains why tombstones that need the horizon gone_s are still there after a purge. is_lapsed:
 * their grace period is over. */
struct kept_cause horizon_why_kept(const struct horizons *h, const struct table *t,
                                   struct token token, int64_t gone_s, bool is_lapsed,
                                   int64_t now_s);
/* Does the same after a forced purge, for which neither grace period nor repairs count. */
struct kept_cause horizon_why_limited(const struct horizons *h, const struct table *t,
                                      struct token token, int64_t gone_s, int64_t now_s);

/* Returns the earliest freeze that is recorded in a range, also since horizons stand; INT64_MIN:
 * some of it was never repaired. */
int64_t horizon_repaired_s(const struct horizons *h, const struct table *t, struct token after,
                           struct token to);
/* Returns the least horizon of a range, which a session starts from. *frozen_s, unless NULL, is
 * horizon_repaired_s(). */
int64_t horizon_of_range(const struct horizons *h, const struct table *t, struct token after,
                         struct token to, int64_t now_s, int64_t *frozen_s);
/* True if the horizon of the whole range is later than time_s. Unless the table has outlived atoms,
 * all writes from before then are flushed, and no other can still arrive. */
bool horizon_has_passed(const struct horizons *h, const struct table *t, struct token after,
                        struct token to, int64_t merged_s, int64_t time_s);
/* Returns that earliest freeze as it is recorded under the id of a table or a keyspace alone. */
int64_t horizon_frozen_s(const struct horizons *h, const struct uuid *id, struct token after,
                         struct token to);

#endif
