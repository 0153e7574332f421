/* Counters for nodetool: of requests, and of what goes between nodes. */
#include "server/admin/metrics/snapshot.h"
#include "server/admin/route_tools.h"

/* --- Latencies -------------------------------------------------------------------------------- */

json_t *json_of_histogram(const struct histogram *h)
{
    uint32_t first = 0, last = 0;
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++)
        if (h->buckets[i])
            last = i;
    for (uint32_t i = HISTOGRAM_BUCKETS; i-- > 0;)
        if (h->buckets[i])
            first = i;
    json_int_t min = h->count && first ? (json_int_t)histogram_bucket_end_us(first - 1) : 0,
               max = h->count ? (json_int_t)histogram_bucket_end_us(last) : 0;
    return json_pack("{s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "p50",
                     (json_int_t)histogram_quantile_us(h, 0.50), "p75",
                     (json_int_t)histogram_quantile_us(h, 0.75), "p95",
                     (json_int_t)histogram_quantile_us(h, 0.95), "p98",
                     (json_int_t)histogram_quantile_us(h, 0.98), "p99",
                     (json_int_t)histogram_quantile_us(h, 0.99), "min", min, "max", max, "count",
                     (json_int_t)h->count);
}

static void proxyhistograms_answer(struct admin_request *r)
{
    const struct histogram *h = ((const struct snapshot *)r->state)->shards.coord.latency;
    static const struct histogram none;
    struct histogram *writes = arena_new(&r->arena, struct histogram), *reads;
    reads = arena_new(&r->arena, struct histogram);
    *reads = h[LATENCY_READ];
    histogram_add(reads, &h[LATENCY_CAS_READ]);
    *writes = h[LATENCY_WRITE];
    histogram_add(writes, &h[LATENCY_BATCH]);
    histogram_add(writes, &h[LATENCY_COUNTER]);
    admin_answer(r,
                 json_pack("{s:o,s:o,s:o,s:o,s:o,s:o}", "read", json_of_histogram(reads), "write",
                           json_of_histogram(writes), "range", json_of_histogram(&h[LATENCY_RANGE]),
                           "cas_read", json_of_histogram(&h[LATENCY_CAS_READ]), "cas_write",
                           json_of_histogram(&h[LATENCY_CAS_WRITE]), "view_write",
                           json_of_histogram(&none)));
}

/* {"read", "write", "range", "cas_read", "cas_write", "view_write": {"p50", "p75", "p95", "p98",
 * "p99", "min", "max": µs, "count"}}: of requests that this node coordinates. As in Cassandra
 * SERIAL reads are among the reads too, and conditional updates not among the writes. No view is
 * written to. */
void route_proxyhistograms(struct admin_request *r)
{
    snapshot_take(r, SNAPSHOT_COUNTERS, proxyhistograms_answer);
}

/* --- tpstats ---------------------------------------------------------------------------------- */

static void tpstats_answer(struct admin_request *r)
{
    const struct snapshot *s = r->state;
    json_t *pools = json_array(), *messages = json_array();
    struct snapshot_pool all[SNAPSHOT_POOLS];
    snapshot_pools(s, all);
    for (const struct snapshot_pool *p = all; p < all + SNAPSHOT_POOLS; p++)
        json_array_append_new(
            pools,
            json_pack("{s:s,s:I,s:I,s:I,s:I,s:I}", "name", p->name, "active", (json_int_t)p->active,
                      "pending", (json_int_t)p->pending, "completed", (json_int_t)p->completed,
                      "blocked", (json_int_t)p->blocked, "all_blocked", (json_int_t)p->refused));
    const char *name;
    uint64_t dropped;
    for (size_t i = 0; (name = snapshot_dropped(s, i, &dropped)); i++)
        json_array_append_new(messages,
                              json_pack("{s:s,s:I}", "name", name, "dropped", (json_int_t)dropped));
    admin_answer(r, json_pack("{s:o,s:o}", "pools", pools, "messages", messages));
}

/* {"pools": [{"name", "active", "pending", "completed", "blocked", "all_blocked": refused as too
 * many}], "messages": [{"name", "dropped"}]}: Cassandra's names where something like its pool is
 * there. Shards do the work of all of them: reads at once; writes are active until they are as
 * durable as they must be, and pending while memory is full. */
void route_tpstats(struct admin_request *r)
{
    snapshot_take(r, SNAPSHOT_COUNTERS, tpstats_answer);
}
