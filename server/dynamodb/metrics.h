/* What a shard counts for each operation of the API. Latencies are noted as those of CQL are
 * (server/coord/metrics.h), and the number of requests is that of the latencies. */
#ifndef SERVER_DYNAMODB_METRICS_H
#define SERVER_DYNAMODB_METRICS_H

#include "cql/base/arena.h"
#include "server/coord/metrics.h"
#include "server/dynamodb/api.h"

struct api_metrics {
    /* The last one is for requests that name no operation that is served. */
    struct operation_metrics {
        struct histogram latency;
        uint64_t errors[API_ERRORS];
    } operations[API_OPERATIONS + 1];
};

/* Adds `from`, which may be NULL, to *sum. That is made in the arena when it is first needed. */
static inline void api_metrics_add(struct api_metrics **sum, const struct api_metrics *from,
                                   struct arena *a)
{
    if (from == NULL)
        return;
    struct api_metrics *into = *sum = *sum ? *sum : arena_new(a, struct api_metrics);
    for (int o = 0; o <= API_OPERATIONS; o++) {
        histogram_add(&into->operations[o].latency, &from->operations[o].latency);
        for (int e = 0; e < API_ERRORS; e++)
            into->operations[o].errors[e] += from->operations[o].errors[e];
    }
}

#endif
