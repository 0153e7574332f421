/* When this node repairs what: the scheduler, a machine on each node. It knows the units this node
 * is a replica of (a table, and ranges of it with the same replicas), when each was last repaired
 * with all its replicas (this node's own durable record, which every session leaves at every
 * replica), and who is up. Out of that every node finds for itself what it has to do; nothing has
 * to be agreed on but how much runs at once (permits.h).
 *
 *   due      half of the table's gc_grace_seconds after the last repair (or the given interval, if
 *            shorter), less up to a quarter of that, by lot: so what was repaired together does not
 *            come due together. What was never repaired comes due some time within the first such
 *            interval.
 *   duty     the first replica, in placement order, when it is due; the next one a sixteenth of the
 *            interval later, and so on: so any node may die or hang.
 *   missed   what this node has missed writes of is its own duty, and due at once. It waits for
 *            neither the delay after the start nor the time between two starts.
 *   possible when all replicas are up: a repair without one of them does not count
 *   (storage/horizon.h), so the unit waits for it.
 *   order    what somebody asked for, then what was missed, then what is overdue, most overdue
 *            first, then by priority, then by lateness.
 *   bounds   sessions of this node, permits of the cluster, time between two starts, windows of the
 *            week, the clients' latency.
 *   failure  again after a back-off, doubled each time; after retries_max of them at the longest
 *            one.
 *
 * Overdue is what is older than its gc_grace_seconds: it costs space, not deleted data, as nothing
 * is purged meanwhile. */
#ifndef REPAIR_SCHEDULE_H
#define REPAIR_SCHEDULE_H

#include "cql/schema/schema.h"
#include "repair/permits.h"
#include "repair/windows.h"

struct schedule;

enum { SCHEDULE_NO_DUTY = UINT16_MAX };

struct schedule_options {
    bool enabled;             /* begins anything at all */
    uint32_t sessions_max;    /* of this node at once */
    uint32_t permits_count;   /* of the cluster at once, */
    uint32_t permits_percent; /* or so many of 100 members, if that is more */
    int64_t interval_s;       /* 0: half of gc_grace_seconds */
    int64_t interval_least_s; /* no unit more often, whatever its gc_grace_seconds */
    int64_t start_delay_us;   /* after the start of the node */
    int64_t look_us;          /* between two looks when nothing happens */
    int64_t pace_us;          /* between two starts */
    int64_t backoff_us, backoff_us_max;
    uint32_t retries_max;
    int64_t session_us;  /* a session that takes longer is cancelled */
    int64_t bytes_per_s; /* rows moved by a session; 0: not throttled while clients do not suffer */
    int64_t rate_least;  /* however they suffer */
    /* Clients' p99 may be so many times that of quiet times; 0: not looked at */
    double latency_factor;
    struct windows windows; /* nothing is begun outside; empty: always */
};

/* Returns the time within which a table of that gc_grace_seconds is to be repaired. */
int64_t schedule_grace_s(int64_t gc_grace_s);

/* now: of the start. */
struct schedule *schedule_new(const struct schedule_options *o, const struct permits_options *p,
                              struct now now);
/* None of its permits' requests may be out. */
void schedule_free(struct schedule *s);
/* Takes over other options, at once. */
void schedule_set_options(struct schedule *s, const struct schedule_options *o);
struct permits *schedule_permits(struct schedule *s);

/* --- What there is to repair --- */

struct schedule_unit {
    uint64_t key; /* what it is called on every node: of its table and ranges */
    struct uuid table_id;
    const uint16_t *replicas; /* member numbers, this node among them; copied */
    size_t replicas_count;
    /* Of this node among those who may begin it; SCHEDULE_NO_DUTY: not one of them */
    uint16_t rank;
    int64_t gc_grace_s;
    int64_t born_s; /* since when it is to be repaired: counts for one that never was */
    /* The earliest freeze of the last repair with all replicas; INT64_MIN: never */
    int64_t repaired_s;
    int32_t priority;
    bool enabled; /* of the table */
};
/* Replaces all units: begin, put each, end. What is known of a key's failures and sessions stays; a
 * session of a unit that is gone is cancelled. */
void schedule_units_begin(struct schedule *s);
void schedule_unit_put(struct schedule *s, const struct schedule_unit *u);
void schedule_units_end(struct schedule *s);
/* A newer record of it, if it is one. */
void schedule_unit_repaired(struct schedule *s, uint64_t key, int64_t repaired_s);
/* The unit is due now unless it has been repaired after that second. 0 takes that back. */
void schedule_unit_missed(struct schedule *s, uint64_t key, int64_t until_s);
/* Is that a newer record than the one it knows. */
bool schedule_is_news(const struct schedule *s, uint64_t key, int64_t repaired_s);
/* All members, ascending, this node among them. */
void schedule_set_members(struct schedule *s, const struct permits_member *members, size_t count);

/* --- What to do --- */

enum schedule_action_kind {
    /* Begin a session of the unit; schedule_ended() when it has ended, also when it could not
     * begin */
    SCHEDULE_START,
    /* End the unit's session soon: no permit any more, or its time is over, or the unit is gone */
    SCHEDULE_CANCEL
};
struct schedule_action {
    enum schedule_action_kind kind;
    uint64_t key;
    bool forced;
};
/* False: nothing more now. After it the driver carries what permits_next_send() has. */
bool schedule_next(struct schedule *s, struct now now, struct schedule_action *out);
/* err: OK; ERR_OVERLAPS, ERR_BUSY, ERR_OVERLOADED: somebody else is at it, no failure; else what
 * went wrong, text: why (copied). repaired_s: of OK. */
void schedule_ended(struct schedule *s, struct now now, uint64_t key, err_t err, int64_t repaired_s,
                    const char *text);
/* A part of a large unit has been repaired: the time limit begins anew. */
void schedule_went_on(struct schedule *s, struct now now, uint64_t key);
/* Returns the second after which a part of the unit counts as just repaired. */
int64_t schedule_fresh_s(const struct schedule *s, struct now now, uint64_t key);
/* Instead of schedule_ended(): the session was not begun, as another node has repaired the unit
 * since. */
void schedule_unneeded(struct schedule *s, struct now now, uint64_t key, int64_t repaired_s);
/* Likewise, as another node is at it: this one looks again a little later. */
void schedule_put_off(struct schedule *s, struct now now, uint64_t key);
/* When schedule_next() may have something though nothing came. */
struct mono_us schedule_deadline(const struct schedule *s);

/* --- What an operator does --- */

void schedule_pause(struct schedule *s, bool paused); /* nothing more begins; what runs goes on */
enum schedule_forcing {
    SCHEDULE_FORCE_ALL,
    /* Only the units that are this node's duty first. If all nodes force these, each range is
     * repaired once. */
    SCHEDULE_FORCE_PRIMARY,
    /* Forced units wait for their usual turn again, and their sessions are cancelled. */
    SCHEDULE_FORCE_NONE
};
/* Makes the units of one table due now, or with NULL those of all tables; or takes that back.
 * Returns the number of units. */
size_t schedule_force(struct schedule *s, const struct uuid *table_id, enum schedule_forcing which);

/* --- Sparing the clients --- */

/* What the clients' requests took lately: about once a second. */
void schedule_latency(struct schedule *s, int64_t p99_us, uint64_t requests);
/* How fast sessions may move rows now, each; 0: not throttled. */
int64_t schedule_rate(const struct schedule *s);

/* --- What is shown --- */

enum schedule_state {
    SCHEDULE_WAITING, /* not due */
    SCHEDULE_DUE,     /* waits for a permit, its turn, a window, or the node whose duty it is */
    SCHEDULE_RUNNING, /* a session of this node */
    SCHEDULE_BACKING_OFF,
    SCHEDULE_REPLICA_DOWN, /* due, but not possible */
    SCHEDULE_DISABLED
};
const char *schedule_state_name(enum schedule_state state);

struct schedule_shown {
    uint64_t key;
    enum schedule_state state;
    bool overdue, forced;
    int64_t due_s;              /* when this node begins it at the earliest; INT64_MAX: never */
    int64_t repaired_s, born_s; /* INT64_MIN: never */
    int64_t age_s;              /* since repaired_s, or born_s */
    int64_t began_s, ended_s;   /* of this node's last session; 0: none since the start */
    uint32_t failures;          /* since the last success */
    uint64_t sessions, failed;  /* since the start */
    const char *text;           /* of the last failure, "" */
    int32_t priority;
    uint16_t rank;
    const uint16_t *replicas;
    size_t replicas_count;
};
void schedule_list(const struct schedule *s, struct now now,
                   void (*each)(void *ctx, const struct schedule_shown *u), void *ctx);

struct schedule_stats {
    size_t units, disabled, due, overdue, running, backing_off, replica_down;
    size_t permits_held, permits_wanted;
    uint64_t started, succeeded, failed, excluded, cancelled;
    int64_t oldest_age_s; /* of all that are enabled; 0: none */
    bool enabled, paused, in_window, held_by_latency;
    int64_t rate, quiet_p99_us;
};
void schedule_stats(const struct schedule *s, struct now now, struct schedule_stats *out);

#endif
