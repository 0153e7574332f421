/* A coordinator gives timestamps to writes whose clients give none. They ascend on a shard, and are
 * never behind what any shard of the node gave a moment ago, though the wall clock be set back.
 * While it is behind, timestamps go on at seven eighths of the true pace until it has caught up, so
 * that a mistake of the clock heals and does not last. A step back by more than a minute is
 * followed at once: then a timestamp is the greater of now and one more than the shard's last. */
#ifndef SERVER_EXECUTE_TIMESTAMP_H
#define SERVER_EXECUTE_TIMESTAMP_H

#include "cql/base/time.h"

/* Zeroed: nothing seen yet. */
struct timestamps {
    struct now seen;  /* the last look, its wall clock as corrected */
    int64_t given_us; /* the last timestamp */
};

/* Looks at the clock. It is to be called a few times a second even when nothing is asked for, so
 * that all shards have seen the same clock. */
void timestamps_see(struct timestamps *t, struct now now);
/* The cluster has confirmed or corrected the node's time. If the last timestamp is far ahead of it,
 * the next ones do not follow that: they would win against all other nodes' writes for as long. */
void timestamps_confirm(struct timestamps *t, struct now now);
/* Returns the next timestamp, in microseconds since 1970. */
int64_t timestamps_next(struct timestamps *t, struct now now);

#endif
