/* Remembers which requests have recently failed as Unavailable, so that health can report them.
 *
 * Each shard has one table in its struct coord_metrics, which only a failing request touches. The
 * table has a fixed size, and a zeroed one is empty. */
#ifndef SERVER_COORD_UNAVAILABLE_H
#define SERVER_COORD_UNAVAILABLE_H

#include "cql/base/bytes.h"
#include "cql/base/err.h"
#include "cql/base/time.h"

enum {
    /* A series of failures ends, and is forgotten, when this time passes without another one. */
    UNAVAILABLE_KEPT_US = 30 * 1000 * 1000,
    UNAVAILABLE_SERIES_MAX = 8,
    UNAVAILABLE_KEYSPACE_BYTES = 64, /* more than a keyspace's name may have */
};

/* The failures of one keyspace at one consistency level. */
struct unavailable_series {
    uint64_t count; /* 0: the slot is free */
    struct mono_us last;
    char keyspace[UNAVAILABLE_KEYSPACE_BYTES];
    uint16_t cl;
    /* These describe the last failure. */
    int32_t required, alive;
    bool had_down; /* some node was down */
};

struct unavailable_table {
    struct unavailable_series series[UNAVAILABLE_SERIES_MAX];
    /* The failures that found no free slot, or whose keyspace is unknown. Only `count` and `last`
     * have a meaning. */
    struct unavailable_series others;
};

/* Counts a failure, whose level and replica counts are in `fail`. The keyspace may be empty. */
void unavailable_note(struct unavailable_table *t, struct bytes keyspace, const struct fail *fail,
                      bool has_down, struct mono_us now);
/* Forgets the series that have ended. */
void unavailable_expire(struct unavailable_table *t, struct mono_us now);
/* Adds the series of `from` to `into`. */
void unavailable_add(struct unavailable_table *into, const struct unavailable_table *from);
/* Returns the number of failures in all series. */
uint64_t unavailable_count(const struct unavailable_table *t);

#endif
