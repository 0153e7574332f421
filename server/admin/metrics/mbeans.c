/* See mbeans.h. */
#include "server/admin/metrics/mbeans.h"

#include <math.h>
#include <stdlib.h>

enum {
    RATED = MBEAN_METER | MBEAN_TIMER,
    WEIGHTED = MBEAN_HISTOGRAM | MBEAN_TIMER,
    HALF_LIFE_S = 60, /* of an event's weight in percentiles */
};

const struct mbean_attribute mbean_attributes[] = {
    {"Value", "java.lang.Object", MBEAN_GAUGE | MBEAN_REAL_GAUGE, MBEAN_NUMBER, NULL},
    {"Count", "long", MBEAN_COUNTER | RATED | WEIGHTED, MBEAN_NUMBER, NULL},
    {"OneMinuteRate", "double", RATED, MBEAN_RATE_1, NULL},
    {"FiveMinuteRate", "double", RATED, MBEAN_RATE_5, NULL},
    {"FifteenMinuteRate", "double", RATED, MBEAN_RATE_15, NULL},
    {"MeanRate", "double", RATED, MBEAN_RATE_MEAN, NULL},
    {"RateUnit", "java.lang.String", RATED, 0, "events/second"},
    {"DurationUnit", "java.lang.String", MBEAN_TIMER, 0, "microseconds"},
    {"Mean", "double", WEIGHTED, MBEAN_MEAN, NULL},
    {"StdDev", "double", WEIGHTED, MBEAN_DEVIATION, NULL},
    {"Min", "long", MBEAN_HISTOGRAM | MBEAN_ESTIMATES, MBEAN_MIN, NULL},
    {"Max", "long", MBEAN_HISTOGRAM | MBEAN_ESTIMATES, MBEAN_MAX, NULL},
    {"Min", "double", MBEAN_TIMER, MBEAN_MIN, NULL},
    {"Max", "double", MBEAN_TIMER, MBEAN_MAX, NULL},
    {"50thPercentile", "double", WEIGHTED | MBEAN_ESTIMATES, MBEAN_P50, NULL},
    {"75thPercentile", "double", WEIGHTED | MBEAN_ESTIMATES, MBEAN_P75, NULL},
    {"95thPercentile", "double", WEIGHTED | MBEAN_ESTIMATES, MBEAN_P95, NULL},
    {"98thPercentile", "double", WEIGHTED | MBEAN_ESTIMATES, MBEAN_P98, NULL},
    {"99thPercentile", "double", WEIGHTED | MBEAN_ESTIMATES, MBEAN_P99, NULL},
    {"999thPercentile", "double", WEIGHTED | MBEAN_ESTIMATES, MBEAN_P999, NULL},
    {"UpEndpointCount", "int", MBEAN_ENDPOINTS, MBEAN_NUMBER, NULL},
    {"DownEndpointCount", "int", MBEAN_ENDPOINTS, MBEAN_DOWN, NULL},
};

const struct mbean_row mbean_rows[] = {
#define X(owners, type, name, kind, instaclustr, figure) \
    {(owners) & OF_SAMPLE ? OF_TABLE : (owners), MBEAN_##kind, type, name, instaclustr},
#include "server/admin/metrics/mbeans.def"
#undef X
};

/* From MBEAN_MIN to MBEAN_MAX. */
static const double quantiles[] = {0, 0.5, 0.75, 0.95, 0.98, 0.99, 0.999, 1};

struct bucket {
    uint64_t count; /* at the last update */
    double weight;
};

struct mbean {
    double values[MBEAN_VALUES];
    struct bucket *buckets; /* NULL until something has been counted */
};

/* What one update of an owner applies to each of its MBeans. */
struct update {
    struct mbean_owner *owner;
    double elapsed_s, age_s;
    /* The shares of the three rates, and of the weights, that outlast the elapsed time. */
    double rates_kept[3], weight_kept;
};

static struct mbean *set_number(const struct update *u, size_t row, double number)
{
    struct mbean_owner *o = u->owner;
    if (o->by_row[row] == NULL)
        o->by_row[row] = arena_new(&o->arena, struct mbean);
    double *v = o->by_row[row]->values;
    if (mbean_rows[row].kind & RATED && u->elapsed_s > 0) {
        /* A keyspace's count falls when a table is dropped. */
        double rate = fmax(number - v[MBEAN_NUMBER], 0) / u->elapsed_s;
        for (int i = 0; i < 3; i++)
            v[MBEAN_RATE_1 + i] = rate + (v[MBEAN_RATE_1 + i] - rate) * u->rates_kept[i];
        v[MBEAN_RATE_MEAN] = number / u->age_s;
    }
    v[MBEAN_NUMBER] = number;
    return o->by_row[row];
}

/* Ages the weights, and adds the new events. Less than half an event is forgotten. Returns the
 * total weight. */
static double weigh(struct bucket *buckets, const uint64_t *counts, uint32_t count, double kept)
{
    double total = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct bucket *b = &buckets[i];
        double weight =
            b->weight * kept + (double)(counts[i] > b->count ? counts[i] - b->count : 0);
        *b = (struct bucket){counts[i], weight < 0.5 ? 0 : weight};
        total += b->weight;
    }
    return total;
}

static void set_distribution(const struct update *u, struct mbean *m, const uint64_t *counts,
                             uint32_t count, uint64_t (*value_of)(uint32_t bucket))
{
    double *v = m->values;
    if (m->buckets == NULL && v[MBEAN_NUMBER] == 0)
        return;
    if (m->buckets == NULL)
        m->buckets = arena_array(&u->owner->arena, struct bucket, count);
    double total = weigh(m->buckets, counts, count, u->weight_kept), below = 0, squares = 0;
    for (int i = MBEAN_MEAN; i <= MBEAN_MAX; i++)
        v[i] = 0;
    for (uint32_t i = 0, next = MBEAN_MIN; i < count; i++) {
        double weight = m->buckets[i].weight;
        if (weight == 0)
            continue;
        double value = (double)value_of(i);
        below += weight;
        v[MBEAN_MEAN] += value * weight / total;
        squares += value * value * weight / total;
        while (next <= MBEAN_MAX && below >= quantiles[next - MBEAN_MIN] * total)
            v[next++] = value;
    }
    v[MBEAN_DEVIATION] = sqrt(fmax(squares - v[MBEAN_MEAN] * v[MBEAN_MEAN], 0));
}

static uint64_t middle_us(uint32_t bucket)
{
    uint64_t start_us = bucket ? histogram_bucket_end_us(bucket - 1) : 0;
    return (start_us + histogram_bucket_end_us(bucket) - 1) / 2;
}

static void set_latency(const struct update *u, size_t row, const struct histogram *h)
{
    struct mbean *m = set_number(u, row, (double)h->count);
    m->values[MBEAN_SUM] = (double)h->sum_us;
    set_distribution(u, m, h->buckets, HISTOGRAM_BUCKETS, middle_us);
}

static void set_spread(const struct update *u, size_t row, const struct store_spread *x)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < SPREAD_BUCKETS; i++)
        count += x->counts[i];
    set_distribution(u, set_number(u, row, (double)count), x->counts, SPREAD_BUCKETS,
                     store_spread_value);
}

static void set_sizes(const struct update *u, size_t row, const struct sampled_sizes *x)
{
    double *v = set_number(u, row, x->count ? (double)x->count : (double)NAN)->values;
    for (int i = MBEAN_MIN; x->count && i <= MBEAN_MAX; i++)
        v[i] = (double)sampled_quantile(x, quantiles[i - MBEAN_MIN]);
}

static void set_endpoints(const struct update *u, size_t row, const struct view *v)
{
    uint32_t up = 0;
    for (uint32_t i = 0; i < v->members_count; i++)
        up += v->members[i].up;
    set_number(u, row, up)->values[MBEAN_DOWN] = v->members_count - up;
}

static void set_integer(const struct update *u, size_t row, uint64_t number)
{
    set_number(u, row, (double)number);
}

static double ratio(uint64_t part, uint64_t whole)
{
    return whole ? (double)part / (double)whole : (double)NAN;
}

void mbean_owner_update(struct mbean_owner *o, const struct mbean_source *s, struct mono_us now)
{
    const struct shard_metrics *x = &s->snapshot->shards;
    const struct table_figures *t = s->tables;
    double elapsed_s = (double)(now.us - o->updated.us) / 1e6;
    struct update u = {
        .owner = o,
        .elapsed_s = elapsed_s,
        .age_s = (double)(now.us - o->created.us) / 1e6,
        .rates_kept = {exp(-elapsed_s / 60), exp(-elapsed_s / 300), exp(-elapsed_s / 900)},
        .weight_kept = exp(-elapsed_s * M_LN2 / HALF_LIFE_S)};
    unsigned wanted = s->sample ? OF_SAMPLE : o->key.owner;
    size_t row = 0;
    /* clang-format off */
#define X(owners, type, name, kind, instaclustr, figure) \
    if (wanted & (owners))                               \
        _Generic(figure,                                 \
            const struct histogram *: set_latency,       \
            const struct store_spread *: set_spread,     \
            const struct sampled_sizes *: set_sizes,     \
            const struct view *: set_endpoints,          \
            double: set_number,                          \
            default: set_integer)(&u, row, figure);      \
    row++;
    /* clang-format on */
#include "server/admin/metrics/mbeans.def"
#undef X
    o->updated = now;
}

struct mbean_owner *mbean_owner_new(struct mbean_key key, struct mono_us created)
{
    struct mbean_owner *o = xcalloc(1, sizeof *o);
    arena_init(&o->arena, 0);
    o->key = (struct mbean_key){key.owner, arena_cstr(&o->arena, bytes_str(key.path)),
                                arena_cstr(&o->arena, bytes_str(key.keyspace)),
                                arena_cstr(&o->arena, bytes_str(key.scope))};
    o->created = o->updated = created;
    return o;
}

void mbean_owner_free(struct mbean_owner *o)
{
    arena_free(&o->arena);
    free(o);
}

const double *mbean_values(const struct mbean_owner *o, const struct mbean_row *row)
{
    const struct mbean *m = o->by_row[row - mbean_rows];
    return m && !isnan(m->values[MBEAN_NUMBER]) ? m->values : NULL;
}

const char *mbean_domain(const struct mbean_row *row)
{
    return row->kind == MBEAN_ENDPOINTS ? "org.apache.cassandra.net"
                                        : "org.apache.cassandra.metrics";
}

const char *mbean_type(const struct mbean_row *row, enum mbean_owners owner)
{
    return owner == OF_KEYSPACE ? "Keyspace" : row->type;
}
