/* Estimates how long a joining node will still be streaming, from the growth of its stored data.
 * The functions are pure. */
#ifndef SERVER_ADMIN_JOIN_TIME_H
#define SERVER_ADMIN_JOIN_TIME_H

#include "cql/base/buf.h"
#include "cql/base/time.h"

/* It is zeroed at first. */
struct join_time {
    /* True once it has the first sample of this streaming, which the other fields describe. */
    bool has_begun;
    struct mono_us began;
    double first_kib;
};

/* Takes a sample, and returns the seconds that are left at the mean rate since the first one.
 * expected_kib is negative while the node is not streaming. The result is negative if there is no
 * estimate: before the data has grown, and once there is more of it than was expected. */
int64_t join_time_left_s(struct join_time *t, struct mono_us now, double stored_kib,
                         double expected_kib);

/* Appends a text such as "has about 37% of its data; about 5 hours left". */
void join_time_print(double fraction, int64_t left_s, struct buf *out);

#endif
