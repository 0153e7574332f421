/* The pace at which rows are moved between nodes, so that clients do not suffer. It rises by and by
 * while their requests take about as long as in quiet times. It is halved whenever they take
 * longer, and falls to an eighth when they take much longer. It never falls below a floor, so that
 * what is begun also ends. */
#ifndef REPAIR_PACE_H
#define REPAIR_PACE_H

#include <stdbool.h>
#include <stdint.h>

/* The factor of streaming and of background jobs. */
#define PACE_FACTOR 1.5
/* Fewer say nothing about latency. */
enum { PACE_REQUESTS_LEAST = 50 };

struct pace {
    /* Bytes a second, at most; 0: not throttled while clients do not suffer. */
    int64_t most;
    /* Bytes a second, however clients suffer. */
    int64_t least;
    /* The clients' 99th percentile may be so many times that of quiet times. 0: it is not looked
     * at. */
    double factor;
    /* Bytes a second now; 0: not throttled. */
    int64_t rate;
    /* What the 99th percentile is in quiet times; 0: not known. */
    double quiet_p99_us;
    /* The pace is at its floor, and clients still suffer much. */
    bool held;
};

/* Notes what clients' requests took lately, about once a second. They were quiet times if nothing
 * was moved. */
void pace_note(struct pace *p, int64_t p99_us, uint64_t requests, bool quiet);

#endif
