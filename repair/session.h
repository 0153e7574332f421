/* One anti-entropy repair session: compares the Merkle trees of some token ranges of one table, and
 * makes the replicas equal. This state machine runs on the node that coordinates the repair. It
 * says which request goes to which participant, consumes the responses, and ends with a result. It
 * uses no clock and no I/O; the driver is server/repairer/repairer.h.
 *
 *   PREPARE ──all──▶ SUMS ──equal──────────────────────────────▶ END ──all──▶ ended
 *   (exclusion,       │ differ: the same for their parts, down to leaves
 *    cut-off, flush)  ▼
 *                   FLUSH again, SUMS of the leaves that differed (what was only in flight agrees
 *                   now)
 *                     │ still differ
 *                     ▼
 *                   ENTRIES of each leaf, a chunk of every participant at a time, merged in key
 *                   order
 *                     │ keys whose hashes differ
 *                     ▼
 *                   ROWS of those from the participants that have them ──▶ merged ──▶ WRITE to those that have something else
 *                                                                                 ──▶ HEAL those that were damaged
 *
 * If the driver knows since when the participants may differ, the leaves are first compared only in
 * their recent entries: see session_recent.c.
 *
 * Data that one of two participants has, and of which this node has nothing, is streamed in bulk
 * (LEAVES) before the second flush.
 *
 * A session may also compare *other* tables, using one sum for each (TABLES, before its own SUMS).
 * Tables whose sums agree count as repaired by this session. No data is moved for the rest, which
 * need their own sessions. This comparison needs no cut-off and no exclusion: equal sums mean equal
 * atoms, and whatever a participant omits as older than its own horizon was compared before.
 *
 * A session of a table of rounds also exchanges Paxos floors, and may raise them. It then has
 * further steps before its flush and before END: see session_floors.c.
 *
 * The cut-off (up to which all sides treat tombstones as purged) is the highest horizon of all
 * participants, and is announced in the second round of PREPARE. All participants hold their purge
 * at the cut-off until END. Options limit the memory, and the transfer is throttled. If a
 * participant fails or is lost, the session fails and names it; rows that were already moved
 * remain. If the driver stops sending requests, the leases at the participants expire
 * (replica.h). */
#ifndef REPAIR_SESSION_H
#define REPAIR_SESSION_H

#include "cql/base/time.h"
#include "repair/wire.h"

struct repair_session;

enum { REPAIR_HINTS_MAX = 2 };

struct repair_session_options {
    struct uuid id, parent;
    const struct schema *schema; /* a reference is taken */
    const struct table *table;   /* of schema */
    /* Further tables to compare, up to REPAIR_TABLES_MAX; all participants know TABLES */
    const struct table *const *others;
    size_t others_count;
    const struct repair_range *ranges;
    size_t ranges_count;
    /* The ranges lie in one cell of a *grid* that divides the ring into 2^grid_bits equal cells.
     * With asks_grid, a participant that has too much data there may ask for a finer grid. The
     * session then ends with ERR_FULL before anything is flushed. */
    uint8_t grid_bits;
    bool asks_grid;
    const uint16_t *participants; /* member numbers; self first */
    size_t participants_count;
    bool all_replicas; /* every replica of the ranges takes part: the outcome moves the horizon */
    /* A bit for each participant that does not know REPAIR_DAMAGE, and so hides no rows. */
    uint64_t without_damage;
    /* All other tables of the keyspace have just been repaired, and none froze before
     * whole_frozen_s. The participants record that for all. */
    bool is_whole;
    int64_t whole_frozen_s;
    bool preview; /* count, move nothing */
    /* Every participant recomputes its leaves from what is stored, before sums are asked for */
    bool full;
    uint32_t leaf_entries; /* about how many entries a leaf has; 0: few, or not known */
    /* Write timestamps since which the participants may differ, the latest first; 0 ends the list.
     * The search for the first one leaps (struct recency), so it is worth repeating as the second.
     * They only affect the cost. */
    int64_t since_us[REPAIR_HINTS_MAX];
    /* True if a participant is known to lack writes since the first of them. */
    bool is_behind;
    /* The shards of this node, for what is copied in bulk. Zero: it comes as mutations only. */
    struct stream_receiver receiver;
    /* This node has so few rows that all which differs is copied to it in bulk. The other
     * participant then does not get those rows. Not with all_replicas. */
    bool has_few_rows;
    /* A participant that refuses rows for want of space only gives; the outcome names it. Not with
     * all_replicas. */
    bool spares_full;
    /* The replicas of the ranges change, so the outcome also names those that were found to lack
     * rows during the session. */
    bool hands_over;
    bool incremental; /* skip leaves unchanged since they were last repaired in agreement */
    /* All replicas take part and no range moves, so the floors may rise. They stay floor_age_s
     * behind the slowest clock. */
    bool raises_floors;
    int64_t floor_age_s;
    size_t memory_max; /* of entries and rows held; 4 MiB */
    /* It has the fewest lanes, because clients wait behind what these read. */
    bool is_gentle;
    /* time limit of a request; PREPARE and flushes get more by being asked again */
    int64_t request_us;
};

/* Everything is copied. */
struct repair_session *repair_session_new(const struct repair_session_options *o);
/* No request may be out. */
void repair_session_free(struct repair_session *s);

/* The next thing to send, until false: that is all of this turn, so that nobody else's work waits
 * long (when there is more to do, the deadline is 0). The driver sends it to the participant (self:
 * to this node's own replica machine) and gives back the answer with the slot. */
struct repair_request {
    uint32_t slot;
    uint16_t participant; /* member number */
    /* body is a mutation of `token`: VERB_WRITE of kind WRITE_REPAIR; else VERB_REPAIR, body as
     * wire.h */
    bool is_write;
    struct token token;
    struct bytes body; /* valid until the answer */
    struct mono_us deadline;
};
bool repair_session_next(struct repair_session *s, struct now now, struct repair_request *out);
/* err: OK, or what became of the message (ERR_LOST, ERR_TIMED_OUT, …). body: the reply's. */
void repair_session_reply(struct repair_session *s, struct now now, uint32_t slot, err_t err,
                          struct bytes body);
/* When repair_session_next() may have something though nothing came: throttle, asking again. */
struct mono_us repair_session_deadline(const struct repair_session *s);
/* Of rows moved, from the next ones on; 0, as at first: not throttled. */
void repair_session_set_rate(struct repair_session *s, int64_t bytes_per_s);
/* Stops as soon as what is out has come back; the participants are told. */
void repair_session_cancel(struct repair_session *s);
bool repair_session_is_over(const struct repair_session *s); /* and nothing is out */

struct repair_progress {
    uint64_t leaves_compared, leaves_differed, rows_differed, rows_moved, rows_healed;
    uint64_t bytes_compared, bytes_moved; /* bytes_compared: sums and entries that came */
    uint16_t percent;
};
struct repair_outcome {
    err_t err;            /* OK; ERR_CANCELLED; what failed */
    uint16_t participant; /* who failed; 0: nobody in particular */
    /* Why, to be read behind "Endpoint <address> " where it was a participant; with OK: empty, or
     * what was lost */
    char text[200];
    struct repair_progress progress;
    int64_t frozen_s; /* the earliest wall second at which a participant froze */
    /* A bit for each participant, in their order, that has lost rows of the ranges and had not got
     * them back when the session began: what only it and absent replicas had is missing. */
    uint64_t lacking;
    /* Likewise of those that were full: the others have what they had, but they lack some. */
    uint64_t full;
    /* With OK: the second to which it has raised the floors, or 0. */
    int64_t floor_s;
    /* The finest of the session's own grid and those that its participants have asked for. */
    uint8_t grid_bits;
    /* With OK: which of the other tables are the same at all participants. */
    bool agrees[REPAIR_TABLES_MAX];
};
void repair_session_progress(const struct repair_session *s, struct repair_progress *out);
void repair_session_outcome(const struct repair_session *s, struct repair_outcome *out);

#endif
