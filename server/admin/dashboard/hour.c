/* See hour.h. */
#include "server/admin/dashboard/hour.h"

#include "cql/data/consistency.h"
#include "server/admin/join_time.h"
#include "server/admin/members.h"

#include <stdlib.h>

enum { JOIN_LOG_US = 60 * 1000 * 1000 };

struct sample {
    int64_t at_s;
    float rate[COORDINATED], failures;
    uint32_t p50_us[COORDINATED], p99_us[COORDINATED];
    uint64_t hints;
    struct hour_recent counts;
};

struct hour {
    struct sample samples[HOUR_SAMPLES];
    uint32_t first, count;
    struct histogram before[COORDINATED]; /* as of the last sample */
    uint64_t failures_before;
    struct hour_recent counts_before;
    double cpu_before_s;
    struct mono_us taken;
    bool begun;
    struct join_time join;
    struct mono_us join_log_due;
};

struct hour *hour_new(void)
{
    struct hour *h = xcalloc(1, sizeof *h);
    return h;
}

void hour_free(struct hour *h)
{
    free(h);
}

/* What is in `now` and was not in `before`, which becomes `now`. */
static struct histogram since(struct histogram *before, const struct histogram *now)
{
    struct histogram d = *now;
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++)
        d.buckets[i] -= before->buckets[i];
    d.count -= before->count;
    d.sum_us -= before->sum_us;
    *before = *now;
    return d;
}

static uint64_t failures_of(const struct coord_metrics *m)
{
    uint64_t n = 0;
    for (int k = 0; k < COORDINATED; k++)
        for (int cl = 0; cl < METRIC_LEVELS; cl++)
            for (int f = 0; f < FAILURE_CLASSES; f++)
                n += m->failures[k][cl][f];
    return n;
}

static struct hour_recent counts_of(const struct coord_metrics *m)
{
    static const enum consistency quorums[] = {CL_QUORUM, CL_LOCAL_QUORUM, CL_EACH_QUORUM};
    struct hour_recent x = {.reads =
                                m->latency[LATENCY_READ].count + m->latency[LATENCY_RANGE].count,
                            .digest_mismatches = m->digest_mismatches,
                            .lost_writes = m->lost_writes,
                            .late_writes = m->late_writes};
    for (int k = 0; k < COORDINATED; k++)
        for (size_t i = 0; i < sizeof quorums / sizeof *quorums; i++) {
            x.quorum_requests += m->requests[k][quorums[i]];
            for (int f = 0; f < FAILURE_CLASSES; f++)
                x.quorum_failures += f == FAILED_INVALID ? 0 : m->failures[k][quorums[i]][f];
        }
    return x;
}

static struct hour_recent minus(struct hour_recent a, const struct hour_recent *b)
{
    a.quorum_requests -= b->quorum_requests;
    a.quorum_failures -= b->quorum_failures;
    a.reads -= b->reads;
    a.digest_mismatches -= b->digest_mismatches;
    a.lost_writes -= b->lost_writes;
    a.late_writes -= b->late_writes;
    return a;
}

struct hour_recent hour_recent(const struct admin *a)
{
    const struct hour *h = a->hour;
    struct hour_recent sum = {0};
    for (uint32_t i = 0; i < h->count; i++) {
        const struct sample *x = &h->samples[(h->first + i) % HOUR_SAMPLES];
        if (wall_s(a->now.wall) - x->at_s > HOUR_RECENT_S)
            continue;
        sum.quorum_requests += x->counts.quorum_requests;
        sum.quorum_failures += x->counts.quorum_failures;
        sum.reads += x->counts.reads;
        sum.digest_mismatches += x->counts.digest_mismatches;
        sum.lost_writes += x->counts.lost_writes;
        sum.late_writes += x->counts.late_writes;
    }
    return sum;
}

static json_t *rounded(double value)
{
    return json_real((double)(int64_t)(value * 100 + 0.5) / 100);
}

/* While this node joins, it adds the time left to its vitals, and logs it once a minute. */
static void add_join_time(struct admin *a, double stored_kib, json_t *vitals)
{
    struct hour *h = a->hour;
    struct arena arena;
    arena_init(&arena, 0);
    const struct shown_member *self = control_is_ready(a->control) || !control_view(a->control)
                                          ? NULL
                                          : member_self(a->control, &arena);
    double expected_kib = self ? member_expected_kib(a->control, self) : -1;
    int64_t left_s = join_time_left_s(&h->join, a->now.mono, stored_kib, expected_kib);
    if (left_s >= 0)
        add_number(vitals, "join_left_s", left_s);
    if (left_s >= 0 && a->now.mono.us >= h->join_log_due.us) {
        struct buf text = buf_in(&arena);
        join_time_print(stored_kib / expected_kib, left_s, &text);
        control_log(a->control, EVENT_CLUSTER, EVENT_ROUTINE, "this node is joining and %s",
                    arena_cstr(&arena, buf_bytes(&text)));
        h->join_log_due.us = a->now.mono.us + JOIN_LOG_US;
    }
    arena_free(&arena);
}

/* Takes `rates`, an object. */
static void tell_vitals(struct admin *a, const struct snapshot *s, json_t *rates)
{
    char text[512];
    json_object_update_new(rates, json_pack("{s:s?,s:i,s:i,s:I,s:I,s:I}", "admin_address",
                                            a->options.address, "admin_port", (int)a->options.port,
                                            "cores", (int)s->loops_count, "connections",
                                            (json_int_t)s->shards.sessions, "rss_mib",
                                            (json_int_t)(s->process.rss_bytes >> 20), "disk_bytes",
                                            (json_int_t)s->process.disk_bytes));
    const struct store_stats *x = &s->shards.store;
    json_int_t data_kib = (json_int_t)((x->room.used_bytes + x->runs.bytes) >> 10);
    add_number(rates, "data_kib", data_kib);
    add_join_time(a, (double)data_kib, rates);
    size_t n = json_dumpb(rates, text, sizeof text, JSON_COMPACT | JSON_REAL_PRECISION(9));
    if (n && n <= sizeof text)
        gossip_announce(control_gossip(a->control), GOSSIP_VITALS, bytes_of(text, n));
    json_decref(rates);
}

json_t *hour_vitals_of(const struct control *c, const struct uuid *host_id)
{
    struct bytes v = gossip_value(control_gossip(c), host_id, GOSSIP_VITALS);
    return v.n ? json_loadb((const char *)v.p, v.n, 0, NULL) : NULL;
}

static json_t *rates_json(const struct sample *x, const struct histogram *all, double cores)
{
    double reads = x->rate[LATENCY_READ] + x->rate[LATENCY_RANGE] + x->rate[LATENCY_CAS_READ],
           writes = x->rate[LATENCY_WRITE] + x->rate[LATENCY_BATCH] + x->rate[LATENCY_COUNTER] +
                    x->rate[LATENCY_CAS_WRITE];
    return json_pack("{s:o,s:o,s:o,s:o,s:i}", "reads", rounded(reads), "writes", rounded(writes),
                     "failures", rounded(x->failures), "p99_us",
                     all->count ? json_integer((json_int_t)histogram_quantile_us(all, 0.99))
                                : json_null(),
                     "cpu_percent", (int)(100 * cores + 0.5));
}

void hour_add(struct admin *a, const struct snapshot *s)
{
    struct hour *h = a->hour;
    const struct coord_metrics *m = &s->shards.coord;
    double seconds = (double)(a->now.mono.us - h->taken.us) / 1e6;
    bool first = !h->begun;
    struct sample x = {.at_s = wall_s(a->now.wall)};
    uint64_t failures = failures_of(m);
    struct histogram all = {0};
    double cpu_s = s->process.cpu_s - h->cpu_before_s;
    h->cpu_before_s = s->process.cpu_s;
    h->begun = true;
    h->taken = a->now.mono;
    for (int k = 0; k < COORDINATED; k++) {
        struct histogram d = since(&h->before[k], &m->latency[k]);
        histogram_add(&all, &d);
        x.rate[k] = (float)((double)d.count / seconds);
        x.p50_us[k] = (uint32_t)histogram_quantile_us(&d, 0.5);
        x.p99_us[k] = (uint32_t)histogram_quantile_us(&d, 0.99);
    }
    x.failures = (float)((double)(failures - h->failures_before) / seconds);
    h->failures_before = failures;
    struct hour_recent counts = counts_of(m);
    x.counts = minus(counts, &h->counts_before);
    h->counts_before = counts;
    for (uint32_t i = 0; i < s->hints_count; i++)
        x.hints += s->hints[i].count;
    if (first || seconds <= 0) {
        tell_vitals(a, s, json_object());
        return;
    }
    tell_vitals(a, s, rates_json(&x, &all, cpu_s / seconds));
    if (h->count == HOUR_SAMPLES)
        h->first = (h->first + 1) % HOUR_SAMPLES;
    else
        h->count++;
    h->samples[(h->first + h->count - 1) % HOUR_SAMPLES] = x;
}

static json_t *kind_json(const struct hour *h, int k)
{
    json_t *rate = json_array(), *p50 = json_array(), *p99 = json_array();
    for (uint32_t i = 0; i < h->count; i++) {
        const struct sample *x = &h->samples[(h->first + i) % HOUR_SAMPLES];
        bool any = x->rate[k] > 0;
        json_array_append_new(rate, rounded(x->rate[k]));
        json_array_append_new(p50, any ? json_integer(x->p50_us[k]) : json_null());
        json_array_append_new(p99, any ? json_integer(x->p99_us[k]) : json_null());
    }
    return json_pack("{s:o,s:o,s:o}", "rate", rate, "p50_us", p50, "p99_us", p99);
}

json_t *hour_json(const struct admin *a)
{
    static const char *const labels[] = {
#define X(name, label, text) label,
#include "server/coord/latencies.def"
#undef X
    };
    const struct hour *h = a->hour;
    json_t *out = json_object(), *at = json_array(), *failures = json_array(),
           *hints = json_array();
    for (uint32_t i = 0; i < h->count; i++) {
        const struct sample *x = &h->samples[(h->first + i) % HOUR_SAMPLES];
        json_array_append_new(at, json_integer(x->at_s));
        json_array_append_new(failures, rounded(x->failures));
        json_array_append_new(hints, json_integer((json_int_t)x->hints));
    }
    json_object_set_new(out, "at_s", at);
    for (int k = 0; k < COORDINATED; k++)
        json_object_set_new(out, labels[k], kind_json(h, k));
    json_object_set_new(out, "failures", failures);
    json_object_set_new(out, "hints", hints);
    return out;
}
