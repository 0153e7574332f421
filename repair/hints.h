/* Delivering hints to one node: what to read next, how fast, what has arrived, when to try again. A
 * machine: the driver (server/parts/hinter.h) reads rows of system.hints, sends their mutations,
 * and takes out what this says has been delivered.
 *
 *   IDLE ──may_read()──▶ a batch is read, each hint of it sent ──all answered──▶ the ones up to the first that failed are taken out
 *    ▲                      │ while it is on its way: the next                     │
 *    └──────────────────────┴──── pace; after a failure, when all are back: back-off, doubled each time ──┘
 *
 * Several batches travel at once, as many as the distance holds: their number grows by one with
 * each that arrives whole, so it doubles in a round trip, until the pace or HINTS_WINDOW_MAX holds
 * it back.
 *
 * Batches are read in the order of the hints. What is taken out of one is a range of rows, so a
 * hint that arrives in between (there is none: a shard's hints are written by that shard, in
 * ascending order) would not be touched. Delivery may repeat a hint, never leave one out: mutations
 * are idempotent.
 *
 * The sender judges how old a hint is. One that its target calls too old, by a clock that may be
 * wrong, is *put off*: it stays, the hints behind it go on, as their tables may have more time, and
 * it is read again after the last of them. */
#ifndef REPAIR_HINTS_H
#define REPAIR_HINTS_H

#include "cql/base/buf.h"
#include "cql/base/time.h"

struct hints_options {
    uint32_t batch_count, batch_bytes;      /* of one batch at most (but one hint always fits) */
    int64_t backoff_us_min, backoff_us_max; /* 500 ms, 30 s */
};

enum { HINTS_BATCH_MAX = 128, HINTS_WINDOW_MAX = 64 };

/* Hints that travel together. Zeroed: empty. */
struct hints_batch {
    uint32_t count, answered;
    size_t bytes;
    struct hint_slot {
        struct bytes ck; /* borrowed: the driver keeps the batch until it has ended */
        int64_t timestamp;
        bool done, failed, is_put_off;
    } slots[HINTS_BATCH_MAX];
};

/* Zeroed: ready to deliver from the beginning. */
struct hints_delivery {
    struct mono_us due; /* nothing is read before */
    int64_t backoff_us;
    uint32_t window, on_way;               /* batches: how many may travel, how many do */
    bool failing;                          /* one has failed: nothing is read until all are back */
    bool has_put_off;                      /* some stay behind those that were read since */
    uint64_t delivered, dropped, failures; /* counters */
};

/* True if a batch may be read now. */
bool hints_may_read(const struct hints_delivery *d, struct now now);
/* True if there is room in the batch for one more hint of so many bytes. */
bool hints_fits(const struct hints_batch *b, const struct hints_options *o, size_t bytes);
/* Adds the next hint, in order: its row's clustering key and write timestamp. Returns its slot. */
uint32_t hints_add(struct hints_batch *b, struct bytes ck, int64_t timestamp, size_t bytes);
/* The batch, which is not empty, is on its way. The next is read at `due` at the earliest. */
void hints_sent(struct hints_delivery *d, struct mono_us due);
/* What became of a hint: applied, useless for ever (too old, of a table that is gone, malformed),
 * not delivered, or too old by its target's word alone. */
enum hint_outcome { HINT_DELIVERED, HINT_DROPPED, HINT_FAILED, HINT_PUT_OFF };
void hints_answer(struct hints_delivery *d, struct hints_batch *b, uint32_t slot,
                  enum hint_outcome outcome);
/* How the receiver's answer is to be taken. */
enum hint_outcome hint_outcome_of(err_t err);
bool hints_all_answered(const struct hints_batch *b);
/* Ends a batch that was sent and whose hints are all answered. Returns how many of its first ones
 * have not failed: but for those that are put off they are to be taken out, written at *timestamp
 * at the latest. Fewer than b->count: the rest is to be read again, when no batch is on its way any
 * more. */
uint32_t hints_end(struct hints_delivery *d, const struct hints_options *o, struct now now,
                   const struct hints_batch *b, int64_t *timestamp);

/* True if a hint needs not be sent at all: the table is gone or was truncated since, or the
 * mutation could bring back a deleted row (cql/schema/purged.h). */
struct schema;
bool hint_is_useless(const struct schema *s, struct bytes mutation, struct wall_us now);

/* --- Pace ------------------------------------------------------------------------------------- */

/* How fast all shards of a node deliver together: each batch takes its time on the way to its node,
 * whichever shard sends it, so that those with hints share what there is. Zeroed: nobody delivers.
 * Any thread. */
enum { HINTS_PACE_LANES = 256 };
struct hints_pace {
    struct hints_pace_lane {
        _Atomic int64_t busy_until_us;
        _Atomic uint32_t shards; /* that deliver to it */
    } lanes[HINTS_PACE_LANES];   /* by member number; a large cluster's may share one */
    _Atomic uint32_t nodes;      /* that are delivered to */
};
/* A shard begins, or ends, to deliver to that member. */
void hints_pace_join(struct hints_pace *p, uint16_t member);
void hints_pace_leave(struct hints_pace *p, uint16_t member);
/* Takes the time of so many bytes to that member, and returns when it is over. bytes_per_s is what
 * the member may get in all (0: no bound): who else is alive and needs no hints itself probably
 * delivers to it too, and gets an equal part. live_count: members that are up, with this node. */
struct mono_us hints_pace_take(struct hints_pace *p, uint16_t member, struct now now, size_t bytes,
                               int64_t bytes_per_s, uint32_t live_count);

#endif
