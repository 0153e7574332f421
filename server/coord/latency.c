/* Latencies of reads: see replicas.h and latency.h. Of each node an exponentially weighted mean; of
 * all reads together a histogram whose buckets grow by an eighth of a power of two, and whose
 * counts are halved as they grow old.
 *
 * Silence counts: a node is as slow as its oldest question is old. Who is passed over must get
 * another chance. A mean below SILENT_US_MIN shrinks while others are asked, as it costs a client
 * little to try that node again. A larger one does not: such a node gets probes, which nobody waits
 * for, and the answer to one replaces its mean. */
#include "server/coord/latency.h"

#include <math.h>
#include <stdlib.h>

enum {
    BUCKETS_A_POWER = 8,
    BUCKETS = 40 * BUCKETS_A_POWER,
    SAMPLES_HALVED = 8192, /* so many lately: then each counts half */
    SAMPLES_MIN = 100,     /* fewer say nothing of a percentile */
    FORGIVEN_HALF = 1024,  /* samples of others after which a mean counts half */
    KNOWN_PART = 64,       /* of the samples: a percentile is found anew after so many more */
    SILENT_US_MIN = 20 * 1000,
    SILENT_TIMES = 4,
    IN_LINE_US_MAX = 100 * 1000,
    PROBE_US_MIN = 100 * 1000, /* between two probes: it doubles with each */
    PROBE_US_MAX = 2000 * 1000,
    EXTRA_PERIOD_US = 1000 * 1000,
    EXTRA_PART = 10,
    EXTRA_MIN = 100,
    STRAGGLER_SAMPLES_MIN = 10,
    /* So often it must have been late. Reads that were under way together count once: one pause
     * holds up all that a scan asks. */
    STRAGGLER_DELAYS_MIN = 3,
    STRAGGLER_US = 20 * 1000, /* who is faster is none, */
    STRAGGLER_TIMES = 5,      /* nor who takes no longer than so many times what others do */
};
#define WEIGHT_NEW 0.25

struct latency_node {
    double mean_us;
    uint64_t last;         /* sample number; 0: none */
    struct list questions; /* the oldest first */
    bool has_timed_out;    /* and has answered nothing since */
    struct mono_us asked;  /* the last time */
    int64_t probe_us;      /* so long after that it gets a probe */
    /* Of this period, and of the one before. */
    struct latency_period {
        int64_t us;
        uint32_t count, delays;
    } now, before;
    struct mono_us delayed; /* when the last of the delays ended */
};

struct latency {
    struct latency_node **nodes; /* by member number; NULL: never asked */
    uint32_t nodes_count;
    uint64_t samples;
    uint32_t counted;
    uint32_t buckets[BUCKETS];
    /* What latency_percentile_us() said last, and the number of samples up to which it is near
     * enough. Likewise the 99th, by which silence is judged. */
    struct latency_known {
        double percentile;
        int64_t us;
        uint64_t until;
    } known, p99;
    /* So many extra reads are left of the period that began then, at that number of samples. */
    uint64_t extra_left, extra_samples;
    struct mono_us extra_since;
};

struct latency *latency_new(uint64_t seed)
{
    (void)seed; /* nothing is drawn: kept for a reservoir of samples */
    struct latency *l = xcalloc(1, sizeof *l);
    return l;
}

void latency_free(struct latency *l)
{
    if (l == NULL)
        return;
    for (uint32_t i = 0; i < l->nodes_count; i++)
        free(l->nodes[i]);
    free(l->nodes);
    free(l);
}

static uint32_t bucket_of(int64_t us)
{
    if (us < 1)
        us = 1;
    uint32_t power = 63 - (uint32_t)__builtin_clzll((uint64_t)us);
    uint64_t rest = (uint64_t)us - (1ull << power);
    uint32_t part =
        (uint32_t)(power >= 3 ? rest >> (power - 3) : rest << (3 - power)) % BUCKETS_A_POWER;
    uint32_t b = power * BUCKETS_A_POWER + part;
    return b < BUCKETS ? b : BUCKETS - 1;
}

/* The largest latency that falls in it. */
static int64_t bucket_end_us(uint32_t b)
{
    uint32_t power = b / BUCKETS_A_POWER, part = b % BUCKETS_A_POWER;
    double end = ldexp(1.0 + (part + 1.0) / BUCKETS_A_POWER, (int)power);
    return (int64_t)ceil(end) - 1 > 1 ? (int64_t)ceil(end) - 1 : 1;
}

static void halve(struct latency *l)
{
    l->counted = 0;
    for (int i = 0; i < BUCKETS; i++)
        l->counted += l->buckets[i] /= 2;
}

static struct latency_node *find_node(const struct latency *l, member_number node)
{
    return node < l->nodes_count ? l->nodes[node] : NULL;
}

static struct latency_node *node_of(struct latency *l, member_number node)
{
    if (node >= l->nodes_count) {
        uint32_t count = node + 16u;
        l->nodes = xrealloc(l->nodes, count * sizeof *l->nodes);
        memset(l->nodes + l->nodes_count, 0, (count - l->nodes_count) * sizeof *l->nodes);
        l->nodes_count = count;
    }
    if (l->nodes[node] == NULL) {
        struct latency_node *n = l->nodes[node] = xcalloc(1, sizeof *n);
        list_init(&n->questions);
    }
    return l->nodes[node];
}

static void weigh(struct latency *l, struct latency_node *n, int64_t us)
{
    n->mean_us = n->last ? n->mean_us * (1 - WEIGHT_NEW) + (double)us * WEIGHT_NEW : (double)us;
    n->last = ++l->samples;
}

void latency_sample(struct latency *l, member_number node, int64_t us)
{
    struct latency_node *n = node_of(l, node);
    if (us < 0)
        us = 0;
    weigh(l, n, us);
    n->has_timed_out = false;
    n->now.us += us;
    n->now.count++;
    l->buckets[bucket_of(us)]++;
    if (++l->counted >= SAMPLES_HALVED)
        halve(l);
}

void latency_asked(struct latency *l, struct latency_question *q, member_number node, bool is_probe,
                   struct mono_us now)
{
    struct latency_node *n = node_of(l, node);
    *q = (struct latency_question){.sent = now, .node = node, .is_probe = is_probe};
    list_push_back(&n->questions, &q->link);
    n->asked = now;
    n->probe_us = !is_probe                        ? PROBE_US_MIN
                  : n->probe_us < PROBE_US_MAX / 2 ? 2 * n->probe_us
                                                   : PROBE_US_MAX;
}

/* Errors and long waits in line stay out of the percentiles. Those say when to ask another replica,
 * and would say "after seconds" for thousands of reads after an overload. */
void latency_answered(struct latency *l, struct latency_question *q, err_t err, struct mono_us now)
{
    struct latency_node *n = l->nodes[q->node];
    int64_t us = now.us - q->sent.us;
    list_remove(&q->link);
    if (__builtin_expect(err != OK || (q->stood_in_line && us > IN_LINE_US_MAX), 0)) {
        n->has_timed_out |= err == ERR_TIMED_OUT && us >= SILENT_US_MIN;
        n->has_timed_out &= err != OK;
        if ((double)us > n->mean_us)
            weigh(l, n, us);
        return;
    }
    if (q->is_probe) {
        n->last = 0;
        n->probe_us = n->has_timed_out || 2 * us < n->mean_us ? PROBE_US_MIN : n->probe_us;
    }
    if (us >= STRAGGLER_US && q->sent.us >= n->delayed.us) {
        n->now.delays++;
        n->delayed = now;
    }
    latency_sample(l, q->node, us);
}

static int64_t silence_us(const struct latency_node *n, struct mono_us now)
{
    if (list_empty(&n->questions))
        return 0;
    return now.us - container_of(n->questions.next, struct latency_question, link)->sent.us;
}

double latency_score_us(const struct latency *l, member_number node, struct mono_us now)
{
    const struct latency_node *n = find_node(l, node);
    if (n == NULL)
        return 0;
    double us = n->mean_us, silent_us = (double)silence_us(n, now);
    if (us < SILENT_US_MIN)
        us *= exp2(-(double)(l->samples - n->last) / FORGIVEN_HALF);
    return us > silent_us ? us : silent_us;
}

/* What a read took of it on the average; -1: too few to say. */
static int64_t recent_us(const struct latency *l, const struct member *m)
{
    const struct latency_node *n = find_node(l, m->number);
    if (!m->up || !m->is_local_dc || n == NULL)
        return -1;
    uint32_t count = n->now.count + n->before.count;
    return count < STRAGGLER_SAMPLES_MIN ? -1 : (n->now.us + n->before.us) / count;
}

static bool is_often_late(const struct latency_node *n)
{
    return n->now.delays + n->before.delays >= STRAGGLER_DELAYS_MIN;
}

struct straggler latency_straggler(const struct latency *l, const struct view *v)
{
    struct straggler s = {0};
    int64_t sum_us = 0;
    uint32_t others = 0;
    for (uint32_t i = 0; i < v->members_count; i++) {
        int64_t us = recent_us(l, &v->members[i]);
        if (us > s.us && is_often_late(find_node(l, v->members[i].number)))
            s = (struct straggler){.member = v->members[i].number, .us = us};
    }
    for (uint32_t i = 0; i < v->members_count; i++) {
        int64_t us = recent_us(l, &v->members[i]);
        if (us < 0 || v->members[i].number == s.member)
            continue;
        sum_us += us;
        others++;
    }
    s.others_us = others ? sum_us / others : INT64_MAX / STRAGGLER_TIMES;
    return s.us >= STRAGGLER_US && s.us > s.others_us * STRAGGLER_TIMES ? s : (struct straggler){0};
}

void latency_begin_period(struct latency *l)
{
    for (uint32_t i = 0; i < l->nodes_count; i++) {
        struct latency_node *n = l->nodes[i];
        if (n == NULL)
            continue;
        n->before = n->now;
        n->now = (struct latency_period){0};
    }
}

static int64_t find_percentile_us(const struct latency *l, double percentile)
{
    double wanted = percentile / 100 * l->counted;
    uint32_t seen = 0;
    for (uint32_t i = 0; i < BUCKETS; i++) {
        seen += l->buckets[i];
        if (seen > 0 && seen >= wanted)
            return bucket_end_us(i);
    }
    return bucket_end_us(BUCKETS - 1);
}

static int64_t percentile_us(const struct latency *l, struct latency_known *k, double percentile)
{
    if (l->counted < SAMPLES_MIN)
        return -1;
    if (l->samples >= k->until || k->percentile != percentile)
        *k = (struct latency_known){.percentile = percentile,
                                    .us = find_percentile_us(l, percentile),
                                    .until = l->samples + l->counted / KNOWN_PART};
    return k->us;
}

int64_t latency_percentile_us(struct latency *l, double percentile)
{
    return percentile_us(l, &l->known, percentile);
}

/* Its own mean counts, too: a node far away is not silent while its answer is on the way. */
bool latency_is_silent(struct latency *l, member_number node, struct mono_us now)
{
    const struct latency_node *n = find_node(l, node);
    if (n == NULL)
        return false;
    int64_t us = silence_us(n, now);
    return n->has_timed_out || (us >= SILENT_US_MIN && (double)us >= SILENT_TIMES * n->mean_us &&
                                us >= SILENT_TIMES * percentile_us(l, &l->p99, 99));
}

bool latency_wants_probe(struct latency *l, member_number node, struct mono_us now)
{
    const struct latency_node *n = find_node(l, node);
    return n && now.us - n->asked.us >= n->probe_us &&
           (n->mean_us >= SILENT_US_MIN || latency_is_silent(l, node, now));
}

bool latency_may_ask_more(struct latency *l, struct mono_us now)
{
    int64_t us = now.us - l->extra_since.us;
    if (us >= EXTRA_PERIOD_US || l->extra_since.us == 0) {
        uint64_t periods = us > EXTRA_PERIOD_US ? (uint64_t)us / EXTRA_PERIOD_US : 1;
        uint64_t part = (l->samples - l->extra_samples) / periods / EXTRA_PART;
        l->extra_left = part > EXTRA_MIN ? part : EXTRA_MIN;
        l->extra_samples = l->samples;
        l->extra_since = now;
    }
    if (l->extra_left == 0)
        return false;
    l->extra_left--;
    return true;
}
