/* With --pressure: reads that take time, asked for at a fixed rate whatever comes back. A run has
 * stages, and each is judged when its answers are there:
 *
 *   peak    10 reads at a time: what the cluster can do
 *   0.8     of that: nothing fails
 *   3, 10   times that: goodput is 80 % of the peak or more, and what is served has waited for no
 *           more than 200 ms, or 350 ms where another replica is asked after a refusal; most
 *           refusals are the coordinators'
 *   after   10 at a time again, from 2 s after the load: nothing fails
 *   hang    a replica stands still: few reads meet it, and it serves none that is out of time
 *
 * Writes go on beside all but the last, and none may fail. The workload has connections of its own,
 * as it has thousands of requests under way. */
#include "tests/sim/line.h"
#include "tests/sim/tables.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    CONNECTIONS = 6,
    AT_A_TIME = 10,
    LARGE_ROWS = 14,
    CLIENT_LIMIT_US = 2000 * 1000, /* drivers give up then */
    REST_US = 2000 * 1000,
    ONSET_US = 1000 * 1000, /* of an overload: the p99 is of what comes after it */
    P99_US = 200 * 1000,
    HANG_US = 2000 * 1000,
    WRITES_APART_US = 50 * 1000,
};
enum stage { PEAK, BELOW, THREE_TIMES, TEN_TIMES, AFTER, HANG, STAGES };
static const struct {
    const char *name;
    double load; /* 0: AT_A_TIME */
    int64_t us;
} stages[STAGES] = {{"peak", 0, 2000000},       {"0.8 times", 0.8, 2000000},
                    {"3 times", 3, 8000000},    {"10 times", 10, 8000000},
                    {"afterwards", 0, 2000000}, {"a replica hangs", 0.5, 1000000}};

enum kind { SMALL, LARGE, WRITE, KINDS };

struct ask {
    int64_t sent_us;
    uint8_t stage, kind;
};

struct pressure {
    struct sim_line lines[CONNECTIONS];
    struct buf asks; /* struct ask, by tag - 1 */
    bool has_begun;
    enum stage stage;
    int64_t until_us;
    double peak, peak_rows; /* a second */
    struct sim_node *hangs;
    /* Of the stage. */
    struct tally {
        uint64_t asked[KINDS], good[KINDS], failed, good_rows;
        struct histogram served;
        struct coord_metrics before;
    } now;
};

static struct pressure *model(const struct sim *s)
{
    return s->models[MODEL_PRESSURE];
}

/* --- What a seed decides ---------------------------------------------------------------------- */

static bool is_mixed(const struct sim *s)
{
    return s->seed % 5 < 2;
}

void measuring_options(struct sim *s, uint32_t nodes, uint32_t replicas)
{
    struct sim_options *o = &s->options;
    *o = (struct sim_options){.mix = o->mix,
                              .old_features = SIM_FEATURES,
                              .read_repair = true,
                              .nodes_count = nodes,
                              .dcs_count = 1,
                              .factor = {replicas},
                              .num_tokens = 4,
                              .sync_mode = SYNC_GROUP,
                              .memtable_bytes_max = 1 << 20,
                              .segment_bytes = 1 << 18,
                              .log_bytes_max = 1 << 20,
                              .clients_count = 1,
                              .operations = 1,
                              .protocol_version = 4,
                              .hints = true,
                              .latency_us_min = o->latency_us_min,
                              .latency_us_max = o->latency_us_min + 200,
                              .sync_us_max = o->sync_us_max};
    for (uint32_t i = 0; i < o->nodes_count; i++) {
        o->node_shards[i] = (uint16_t)sim_between(&s->work, 1, 3);
        o->node_loops[i] = (uint16_t)sim_between(&s->work, 1, o->node_shards[i]);
    }
}

void pressure_options(struct sim *s)
{
    measuring_options(s, s->seed % 3 == 0 ? 1 : 3, s->seed % 3 == 2 ? 3 : 1);
    s->options.entry_us = 300;
    s->options.read_timeout_us = s->seed % 2 ? 5000000 : 500000;
}

/* --- Asking ----------------------------------------------------------------------------------- */

/* All is of one token, and so of one shard of each replica. */
static void ask(struct sim *s, struct sim_line *l, enum kind kind)
{
    static const char *const texts[KINDS] = {"SELECT * FROM ks.small WHERE k = 1",
                                             "SELECT * FROM ks.large WHERE k = 1",
                                             "INSERT INTO ks.written (k, c) VALUES (1, 1)"};
    struct pressure *p = model(s);
    struct ask a = {s->now_us, (uint8_t)p->stage, (uint8_t)kind};
    buf_put(&p->asks, &a, sizeof a);
    p->now.asked[kind]++;
    sim_line_ask(l, texts[kind], p->asks.n / sizeof a);
}

static void read_one(struct sim *s, void *ctx, uint64_t stage)
{
    struct pressure *p = model(s);
    if (stage != p->stage || s->now_us >= p->until_us)
        return;
    size_t line = stage == HANG ? 0 : prng_below(&s->work, CONNECTIONS);
    ask(s, &p->lines[line], is_mixed(s) && sim_chance(&s->work, 50) ? SMALL : LARGE);
    if (stages[stage].load > 0)
        sim_in(s, sim_between(&s->work, 0, (int64_t)(2e6 / (stages[stage].load * p->peak))),
               read_one, ctx, stage);
}

static void write_one(struct sim *s, void *ctx, uint64_t stage)
{
    struct pressure *p = model(s);
    if (stage != p->stage || s->now_us >= p->until_us)
        return;
    ask(s, &p->lines[prng_below(&s->work, CONNECTIONS)], WRITE);
    sim_in(s, WRITES_APART_US, write_one, ctx, stage);
}

static void answered(struct sim *s, uint64_t tag, const struct response *r)
{
    struct pressure *p = model(s);
    struct ask a = ((const struct ask *)(const void *)p->asks.p)[tag - 1];
    bool may_fail = a.kind != WRITE &&
                    (stages[a.stage].load > 1 || (a.stage == HANG && s->options.factor[0] == 1));
    if (r->opcode == OPCODE_ERROR && (!may_fail || r->error_code != CODE_READ_TIMEOUT))
        sim_fail(s, "%s: a %s fails: %04x %.*s", stages[a.stage].name,
                 a.kind == WRITE ? "write" : "read", r->error_code, BYTES_FMT(r->error.message));
    int64_t us = s->now_us - a.sent_us;
    if (a.stage != p->stage || a.kind == WRITE)
        return;
    if (r->opcode == OPCODE_ERROR) {
        p->now.failed++;
        if (us < 20 * 1000 - 4000) /* a turn may have begun before it was sent */
            sim_fail(s, "a read is refused after %lld us", (long long)us);
    } else {
        s->counts.ok++;
        if (stages[a.stage].load <= 1 || a.sent_us > p->until_us - stages[a.stage].us + ONSET_US)
            histogram_record(&p->now.served, us, 1);
        p->now.good[a.kind] += us <= CLIENT_LIMIT_US;
        if (us <= CLIENT_LIMIT_US && s->now_us <= p->until_us)
            p->now.good_rows += 1 + (a.kind == LARGE ? LARGE_ROWS : 1);
    }
    if (stages[a.stage].load == 0)
        sim_in(s, 0, read_one, NULL, a.stage);
}

/* --- Stages ----------------------------------------------------------------------------------- */

static void count(const struct sim *s, struct coord_metrics *sum)
{
    memset(sum, 0, sizeof *sum);
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        for (uint16_t k = 0; k < s->nodes[i].node.topology.shards; k++)
            metrics_add(sum, &s->nodes[i].machines.shards[k].host.coord.metrics);
}

static void judge_overload(struct sim *s, const struct coord_metrics *m, int64_t p99_us)
{
    const struct pressure *p = model(s);
    const struct tally *t = &p->now;
    uint64_t by_gate = m->refused_by_gate - t->before.refused_by_gate;
    uint64_t by_limit = m->refused_by_limit - t->before.refused_by_limit;
    if (p99_us > P99_US * (s->options.factor[0] > 1 ? 7 : 4) / 4)
        sim_fail(s, "%s: the p99 of what is served is %lld ms", stages[p->stage].name,
                 (long long)p99_us / 1000);
    if (p->stage == TEN_TIMES && by_gate > by_limit)
        sim_fail(s, "%s: replicas refuse %llu reads, their coordinators %llu",
                 stages[p->stage].name, (unsigned long long)by_gate, (unsigned long long)by_limit);
    if (is_mixed(s) && p->stage == TEN_TIMES && 2 * t->good[SMALL] < 3 * t->good[LARGE])
        sim_fail(s, "%llu small reads are served, and %llu large ones: they count alike",
                 (unsigned long long)t->good[SMALL], (unsigned long long)t->good[LARGE]);
}

static void judge_hang(struct sim *s, const struct coord_metrics *m)
{
    const struct pressure *p = model(s);
    uint64_t met = m->speculative_retries - p->now.before.speculative_retries;
    uint64_t asked = p->now.asked[SMALL] + p->now.asked[LARGE];
    if (met > 10 + asked / 10)
        sim_fail(s, "%llu of %llu reads have met a replica that hangs", (unsigned long long)met,
                 (unsigned long long)asked);
    if (p->hangs && p->hangs->worked_us && s->options.read_timeout_us < HANG_US - stages[HANG].us)
        sim_fail(s, "node %u has served reads that were out of time", p->hangs->index);
}

static void begin_stage(struct sim *s, void *ctx, uint64_t stage);

static void end_stage(struct sim *s, void *ctx, uint64_t stage)
{
    static struct coord_metrics m;
    struct pressure *p = model(s);
    const struct tally *t = &p->now;
    double rows = (double)t->good_rows * 1e6 / (double)stages[stage].us;
    int64_t p99_us = (int64_t)histogram_quantile_us(&t->served, 0.99);
    if (stage == PEAK) {
        p->peak = (double)(t->good[SMALL] + t->good[LARGE]) * 1e6 / (double)stages[stage].us;
        p->peak_rows = rows;
    }
    count(s, &m);
    sim_trace(s, "%s: goodput %.0f %% of the peak, p99 %lld ms, %llu of %llu reads fail",
              stages[stage].name, 100 * rows / p->peak_rows, (long long)p99_us / 1000,
              (unsigned long long)t->failed,
              (unsigned long long)(t->asked[SMALL] + t->asked[LARGE]));
    if (stage >= THREE_TIMES && stage <= AFTER && rows < 0.8 * p->peak_rows)
        sim_fail(s, "%s: goodput is %.0f %% of the peak", stages[stage].name,
                 100 * rows / p->peak_rows);
    if (stages[stage].load > 1)
        judge_overload(s, &m, p99_us);
    if (stage == HANG)
        judge_hang(s, &m);
    s->counts.operations += t->asked[SMALL] + t->asked[LARGE];
    s->counts.refused += t->failed;
    if (stage + 1 < STAGES)
        begin_stage(s, ctx, stage + 1);
    else
        s->operations_left = 0;
}

/* The replica that has worked most, but for the node that is asked. */
static void hang(struct sim *s)
{
    struct pressure *p = model(s);
    for (uint32_t i = 1; i < s->options.nodes_count; i++)
        if (p->hangs == NULL || s->nodes[i].worked_us > p->hangs->worked_us)
            p->hangs = &s->nodes[i];
    if (p->hangs == NULL)
        return;
    p->hangs->worked_us = 0;
    sim_node_pause(p->hangs, s->now_us + HANG_US);
}

static void begin_stage(struct sim *s, void *ctx, uint64_t stage)
{
    struct pressure *p = model(s);
    p->stage = (enum stage)stage;
    p->until_us = s->now_us + stages[stage].us;
    memset(&p->now, 0, sizeof p->now);
    count(s, &p->now.before);
    for (uint32_t i = 0; stage == AFTER && i < s->options.nodes_count; i++)
        s->nodes[i].worked_us = 0;
    if (stage == HANG)
        hang(s);
    else
        write_one(s, ctx, stage);
    for (int i = 0; i < (stages[stage].load > 0 ? 1 : AT_A_TIME); i++)
        read_one(s, ctx, stage);
    sim_at(s, p->until_us + REST_US, end_stage, ctx, stage);
}

/* --- The workload ----------------------------------------------------------------------------- */

static const struct sim_table_kind tables[] = {
    {.name = "small", .columns = "k int, c int", .key = "k, c"},
    {.name = "large", .columns = "k int, c int", .key = "k, c"},
    {.name = "written", .columns = "k int, c int", .key = "k, c"},
    {0},
};

static bool setup(struct sim *s, uint32_t i, char *text, size_t text_bytes)
{
    (void)s;
    snprintf(text, text_bytes, "INSERT INTO ks.%s (k, c) VALUES (1, %u)", tables[i > 0].name, i);
    return i <= LARGE_ROWS;
}

/* The run lasts until the last stage says that no operation is left. It begins when no node counts
 * as one that is just back. */
static bool next(struct sim *s, struct sim_op *op)
{
    struct pressure *p = model(s);
    op->workload = NULL;
    s->operations_left = s->phase == SIM_RUN;
    if (p->has_begun)
        return false;
    p->has_begun = true;
    for (uint32_t i = 0; i < CONNECTIONS; i++)
        sim_line_open(&p->lines[i], &s->nodes[i % s->options.nodes_count],
                      &(struct connection_options){.version = 4}, answered);
    sim_in(s, MEMBER_BACK_US + REST_US, begin_stage, NULL, PEAK);
    return false;
}

/* Each state has ended. */
static bool verify(struct sim *s, uint32_t i, struct sim_op *op)
{
    (void)op;
    for (i = 0; i < s->options.nodes_count; i++)
        for (uint16_t k = 0; k < s->nodes[i].node.topology.shards; k++)
            if (s->nodes[i].machines.shards[k].overload.is_on)
                sim_fail(s, "node %u: shard %u is still overloaded", i, k);
    return false;
}

static void end(struct sim *s)
{
    struct pressure *p = model(s);
    for (uint32_t i = 0; i < CONNECTIONS; i++)
        sim_line_free(&p->lines[i]);
    buf_free(&p->asks);
}

const struct sim_workload workload_pressure = {.feature = MIX(PRESSURE),
                                               .tables = tables,
                                               .model = MODEL_PRESSURE,
                                               .model_bytes = sizeof(struct pressure),
                                               .setup = setup,
                                               .next = next,
                                               .verify = verify,
                                               .end = end};
