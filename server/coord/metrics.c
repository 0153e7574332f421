/* See metrics.h. */
#include "server/coord/metrics.h"

uint64_t histogram_bucket_end_us(uint32_t bucket)
{
    enum { FINE = 1u << HISTOGRAM_FINE_BITS };
    bucket++;
    if (bucket < 2 * FINE)
        return bucket;
    return (uint64_t)(bucket % FINE + FINE) << (bucket / FINE - 1);
}

void histogram_record(struct histogram *h, int64_t us, uint32_t count)
{
    uint64_t value = us > 0 ? (uint64_t)us : 0;
    h->buckets[histogram_bucket(value)] += count;
    h->count += count;
    h->sum_us += value * count;
}

void histogram_add(struct histogram *into, const struct histogram *from)
{
    if (from->count == 0)
        return;
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++)
        into->buckets[i] += from->buckets[i];
    into->count += from->count;
    into->sum_us += from->sum_us;
}

uint64_t histogram_quantile_us(const struct histogram *h, double q)
{
    if (h->count == 0)
        return 0;
    uint64_t rank = (uint64_t)(q * (double)h->count), seen = 0;
    if (rank >= h->count)
        rank = h->count - 1;
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        seen += h->buckets[i];
        if (seen > rank)
            return ((i ? histogram_bucket_end_us(i - 1) : 0) + histogram_bucket_end_us(i) - 1) / 2;
    }
    return histogram_bucket_end_us(HISTOGRAM_BUCKETS - 1);
}

enum failure_class failure_class_of(err_t err)
{
    switch (err) {
    case ERR_UNAVAILABLE: return FAILED_UNAVAILABLE;
    case ERR_READ_TIMEOUT:
    case ERR_WRITE_TIMEOUT:
    case ERR_TIMED_OUT: return FAILED_TIMEOUT;
    case ERR_READ_FAILURE:
    case ERR_WRITE_FAILURE:
    case ERR_CAS_WRITE_UNKNOWN: return FAILED_FAILURE;
    case ERR_OVERLOADED:
    case ERR_BOOTSTRAPPING: return FAILED_OVERLOADED;
    case ERR_SYNTAX:
    case ERR_INVALID:
    case ERR_UNPREPARED:
    case ERR_UNAUTHORIZED:
    case ERR_PROTOCOL: return FAILED_INVALID;
    default: return FAILED_OTHER;
    }
}

void metrics_count_failure(struct coord_metrics *m, enum latency_kind kind, uint16_t cl, err_t err)
{
    if (cl < METRIC_LEVELS)
        m->failures[kind][cl][failure_class_of(err)]++;
}

void metrics_note_new(struct coord_metrics *m, enum latency_kind kind, struct mono_us since,
                      uint32_t count, struct histogram *also, struct mono_us now)
{
    if (m->notes_count == LATENCY_NOTES)
        metrics_settle(m, now);
    m->last_note[kind] = (uint8_t)m->notes_count;
    m->notes[m->notes_count++] = (struct latency_note){
        .since_us = since.us, .count = count, .kind = (uint8_t)kind, .also = also};
}

void metrics_settle(struct coord_metrics *m, struct mono_us now)
{
    for (uint32_t i = 0; i < m->notes_count; i++) {
        const struct latency_note *n = &m->notes[i];
        histogram_record(&m->latency[n->kind], now.us - n->since_us, n->count);
        if (n->also)
            histogram_record(n->also, now.us - n->since_us, n->count);
    }
    m->notes_count = 0;
}

void metrics_add(struct coord_metrics *into, const struct coord_metrics *from)
{
    for (int k = 0; k < LATENCIES; k++)
        histogram_add(&into->latency[k], &from->latency[k]);
    for (int k = 0; k < COORDINATED; k++)
        for (int cl = 0; cl < METRIC_LEVELS; cl++) {
            into->requests[k][cl] += from->requests[k][cl];
            for (int f = 0; f < FAILURE_CLASSES; f++)
                into->failures[k][cl][f] += from->failures[k][cl][f];
        }
#define COUNTER(name, ...) into->name += from->name;
#include "server/coord/node_figures.def"
    histogram_add(&into->waits, &from->waits);
    histogram_add(&into->ideal_latency, &from->ideal_latency);
    unavailable_add(&into->unavailable, &from->unavailable);
}
