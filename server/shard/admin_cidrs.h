/* The statistics of the cidr_authorizer, under Cassandra's names. A shard answers
 * ADMIN_CIDR_STATS with {name: count}, and with a struct histogram of the checks' latency as its
 * data, if it has one. */
#ifndef SERVER_SHARD_ADMIN_CIDRS_H
#define SERVER_SHARD_ADMIN_CIDRS_H

#include "server/coord/metrics.h"
#include "server/shard/admin_call.h"

#define CIDR_LATENCY_NAME "CIDR checks latency (ns)"

/* These add a shard's answer to a sum. */
void admin_cidr_add_counts(json_t *sum, json_t *result);
void admin_cidr_add_latency(struct histogram *sum, struct bytes data);
/* Returns {"p50th", "p95th", "p99th", "p999th", "max"}, in nanoseconds. */
json_t *admin_cidr_quantiles(const struct histogram *latency);

#endif
