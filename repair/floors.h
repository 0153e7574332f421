/* The Paxos floors and the fence of a keyspace, as a replica stores them and as repair sessions
 * exchange them. "Purging the state" in server/paxos/README.md explains both. Pure.
 *
 * A floor that was raised once holds for ever and for every replica, and a higher fence is always
 * safe. Two of these structs are therefore merged by the highest of each number.
 *
 *   bytes = fence_s varint, (after be64, to be64, floor_s varint) * */
#ifndef REPAIR_FLOORS_H
#define REPAIR_FLOORS_H

#include "cql/base/buf.h"
#include "storage/token_times.h"

/* Ranges with different floors. A repair of wider ranges joins them again. */
enum { FLOORS_MAX = 65536 };

/* Times are the seconds of ballots. Zeroed, there is neither a fence nor a floor. */
struct floors {
    int64_t fence_s;
    struct token_times times;
};

void floors_put(struct buf *out, const struct floors *f);
/* Merges such bytes, or none, into *f. It sets *has_changed, which may be NULL, only to true.
 * Returns ERR_CORRUPT if they are malformed, and ERR_FULL if *f now has more than FLOORS_MAX. */
err_t floors_merge(struct floors *f, struct bytes b, bool *has_changed) MUST_USE;

#endif
