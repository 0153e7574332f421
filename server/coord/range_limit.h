/* Limits the range reads that a node coordinates in a cluster. Their work is spread over many
 * loops, so no gate (server/shard/gate.h) sees how many are in progress.
 *
 * Up to RANGES_RUNNING_MAX run at once, and the others wait. That is few enough for pages. An
 * *unpaged* scan, such as COUNT(*), can cost seconds, so that even a few of them all time out
 * together. After such a timeout, a scan of that table is admitted only if no other runs, and is
 * otherwise refused before it costs anything. The limit grows by one with each scan that needs less
 * than a quarter of its time, and shrinks by one with each that needs more than half. It ends when
 * it has refused nothing for ten seconds.
 *
 * Any thread. Shards may begin a few more together, because they look and count in two steps. */
#ifndef SERVER_COORD_RANGE_LIMIT_H
#define SERVER_COORD_RANGE_LIMIT_H

#include "cql/base/time.h"

#include <stdbool.h>
#include <stdint.h>

enum { RANGES_RUNNING_MAX = 64 };

/* A zeroed one has no reads. */
struct range_limit {
    _Atomic uint32_t running, unpaged;
    /* The limit, the tables that it applies to (a bit for each slot, modulo 64), and its end. */
    _Atomic uint32_t unpaged_max;
    _Atomic uint64_t tables;
    _Atomic int64_t limited_until_us;
};

bool range_limit_has_room(const struct range_limit *l);
void range_limit_count(struct range_limit *l, int change);

struct unpaged_scan {
    uint32_t table_slot;
    struct mono_us began, deadline;
};
/* Returns false if the scan is refused. Otherwise it counts until it has ended. */
bool range_limit_begin_unpaged(struct range_limit *l, const struct unpaged_scan *x);
/* is_informative: it has succeeded, or has run out of time while replicas answered. */
void range_limit_end_unpaged(struct range_limit *l, const struct unpaged_scan *x,
                             bool is_informative, struct mono_us now);

#endif
