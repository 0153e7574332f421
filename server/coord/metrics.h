/* What a shard counts of its requests: how long they took (histograms), how they ended, what the
 * coordinator did behind them. Each shard has its own, which only its thread touches; who reports
 * them copies them there (VERB_ADMIN), so no counter is shared.
 *
 * Cheap enough for every request: when one ends, only (kind, when it began) is noted, and those
 * that began in the same turn share a note. The driver settles the notes once a turn, before
 * outputs are sent, with one reading of the clock: so a latency counts the turn in which the answer
 * was made, and costs no clock reading of its own.
 *
 * Buckets after the manner of HDR histograms (Tene): 8 to each power of two, in microseconds, so a
 * quantile is off by at most 7 %. */
#ifndef SERVER_COORD_METRICS_H
#define SERVER_COORD_METRICS_H

#include "cql/base/bytes.h"
#include "cql/base/err.h"
#include "cql/base/time.h"
#include "cql/data/consistency.h"
#include "server/coord/unavailable.h"

enum {
    HISTOGRAM_FINE_BITS = 3,
    /* They go up to 2^27 us, two minutes. The last one takes what is longer. */
    HISTOGRAM_BUCKETS = 25 << HISTOGRAM_FINE_BITS,
};

/* A zeroed one is empty. */
struct histogram {
    uint64_t count, sum_us;
    uint64_t buckets[HISTOGRAM_BUCKETS];
};

static inline uint32_t histogram_bucket(uint64_t us)
{
    if (us < 1u << HISTOGRAM_FINE_BITS)
        return (uint32_t)us;
    uint32_t shift = 63 - (uint32_t)__builtin_clzll(us) - HISTOGRAM_FINE_BITS;
    uint64_t bucket = ((uint64_t)shift << HISTOGRAM_FINE_BITS) + (us >> shift);
    return bucket < HISTOGRAM_BUCKETS ? (uint32_t)bucket : HISTOGRAM_BUCKETS - 1;
}
/* Returns the least value of the next bucket, which all values of this one are below. */
uint64_t histogram_bucket_end_us(uint32_t bucket);
/* Counts `count` values of us microseconds; a negative one counts as 0. */
void histogram_record(struct histogram *h, int64_t us, uint32_t count);
/* Adds the counts of `from` to `into`. */
void histogram_add(struct histogram *into, const struct histogram *from);
/* Returns what a share q (0 to 1) of all values does not exceed, as the middle of its bucket; 0
 * when there are none. */
uint64_t histogram_quantile_us(const struct histogram *h, double q);

/* What takes time. The kinds before COORDINATED are requests of clients; the others are what this
 * node did as a replica, and its log. */
enum latency_kind {
#define X(name, label, text) LATENCY_##name,
#include "server/coord/latencies.def"
#undef X
    LATENCIES,
    COORDINATED = LATENCY_REPLICA_READ
};

/* How a request has failed, in few words. */
enum failure_class {
    FAILED_UNAVAILABLE,
    FAILED_TIMEOUT,
    FAILED_FAILURE,
    FAILED_OVERLOADED,
    FAILED_INVALID,
    FAILED_OTHER,
    FAILURE_CLASSES
};
enum failure_class failure_class_of(err_t err);

/* Requests are counted by enum consistency; those of levels above these are not. */
enum { METRIC_LEVELS = CL_COUNT, LATENCY_NOTES = 128 };

struct coord_metrics {
    struct histogram latency[LATENCIES];
    uint64_t requests[COORDINATED][METRIC_LEVELS];
    uint64_t failures[COORDINATED][METRIC_LEVELS][FAILURE_CLASSES];
#define COUNTER(name, ...) uint64_t name;
#include "server/coord/node_figures.def"
    struct histogram waits; /* of reads that stood in line */
    /* Of writes that have reached ideal_consistency_level. */
    struct histogram ideal_latency;
    /* Notes that are not settled yet, and the newest of each kind. */
    uint32_t notes_count;
    uint8_t last_note[LATENCIES];
    struct latency_note {
        int64_t since_us;
        uint32_t count;
        uint8_t kind;
        struct histogram *also;
    } notes[LATENCY_NOTES];
    struct unavailable_table unavailable;
};

/* Counts an answered request of a client. One that failed before its level was known counts
 * nowhere. */
static inline void metrics_count_request(struct coord_metrics *m, enum latency_kind kind,
                                         uint16_t cl)
{
    if (cl < METRIC_LEVELS)
        m->requests[kind][cl]++;
}
/* Counts one that has failed. */
void metrics_count_failure(struct coord_metrics *m, enum latency_kind kind, uint16_t cl, err_t err);

void metrics_note_new(struct coord_metrics *m, enum latency_kind kind, struct mono_us since,
                      uint32_t count, struct histogram *also, struct mono_us now);
/* Notes that what began at `since` ends in this turn, whose time is `now`. It counts in `also`, too
 * (a table's histogram, which lives until the turn ends), unless that is NULL. */
static inline void metrics_note(struct coord_metrics *m, enum latency_kind kind,
                                struct mono_us since, uint32_t count, struct histogram *also,
                                struct mono_us now)
{
    struct latency_note *n = &m->notes[m->last_note[kind]];
    if (m->last_note[kind] < m->notes_count && n->since_us == since.us && n->kind == kind &&
        n->also == also)
        n->count += count;
    else
        metrics_note_new(m, kind, since, count, also, now);
}
/* Counts what the turn has noted. now: when its answers are sent. */
void metrics_settle(struct coord_metrics *m, struct mono_us now);

/* Adds the counts of `from` to `into`, but for what is not settled. */
void metrics_add(struct coord_metrics *into, const struct coord_metrics *from);

#endif
