/* Enforces the table option per_partition_rate_limit. The coordinator counts, so a refused request
 * costs the replicas nothing, and no write is applied on only some of them.
 *
 * All shards of a node count in one table of fixed size, by the second. If it has no room for a
 * partition, the one with the lowest count is forgotten. A hot partition therefore stays, and no
 * partition is refused for the requests of others. */
#ifndef SERVER_EXECUTE_HOT_PARTITIONS_H
#define SERVER_EXECUTE_HOT_PARTITIONS_H

#include "server/execute/request.h"

#include <stdatomic.h>

/* A zeroed one is empty. It takes 512 KiB once a table with a limit is used. */
struct hot_partitions {
    _Atomic(_Atomic uint64_t *) cells;
};
void hot_partitions_free(struct hot_partitions *p);

/* Counts one request for what has that hash. Returns false if there have been `most` already in
 * this second. most is up to RATE_LIMIT_MAX. Any thread may call it. */
bool hot_partitions_admit(struct hot_partitions *p, uint64_t hash, int64_t second, uint32_t most);

/* Counts a read or write of these partitions of t. Returns ERR_CONFIG if one is over its limit:
 * that is the error which ScyllaDB's clients expect, and which drivers do not retry. */
err_t hot_partitions_check(struct request *r, const struct table *t, const struct bytes *keys,
                           size_t count, bool is_write) MUST_USE;

#endif
