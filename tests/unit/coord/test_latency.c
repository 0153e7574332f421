/* How fast nodes answer, and which one is at fault. */
#include "server/coord/latency.h"
#include "tests/unit/coord/cluster.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* So many reads are asked at once, and answered after that time. */
static void together(struct cluster *c, member_number node, int64_t us, int count)
{
    struct latency_question q[20];
    for (int i = 0; i < count; i++)
        latency_asked(c->env.latency, &q[i], node, false, c->env.now.mono);
    c->env.now.mono.us += us;
    for (int i = 0; i < count; i++)
        latency_answered(c->env.latency, &q[i], OK, c->env.now.mono);
}

static void sample(struct cluster *c, member_number node, int64_t us, int times)
{
    for (int i = 0; i < times; i++)
        together(c, node, us, 1);
}

static member_number straggler(const struct cluster *c)
{
    return latency_straggler(c->env.latency, c->env.view).member;
}

static void test_straggler(void **state)
{
    (void)state;
    struct cluster c;
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc2/r1", "SimpleStrategy replication_factor 3");
    c.env.latency = latency_new(1);
    assert_int_equal(straggler(&c), MEMBER_NONE);
    sample(&c, 1, 100, 50);
    sample(&c, 2, 900, 50);
    sample(&c, 4, 300000, 50); /* far away */
    assert_int_equal(straggler(&c), MEMBER_NONE);
    sample(&c, 3, 210000, 5); /* too few to say */
    assert_int_equal(straggler(&c), MEMBER_NONE);
    sample(&c, 3, 210000, 5);
    struct straggler s = latency_straggler(c.env.latency, c.env.view);
    assert_int_equal(s.member, 3);
    assert_int_equal(s.us, 210000);
    assert_int_equal(s.others_us, 500);
    /* Where all are slow none is to blame, and what is long ago is over. */
    sample(&c, 1, 100000, 1000);
    assert_int_equal(straggler(&c), MEMBER_NONE);
    latency_begin_period(c.env.latency);
    latency_begin_period(c.env.latency);
    sample(&c, 3, 210000, 20);
    assert_int_equal(straggler(&c), MEMBER_NONE); /* there is nobody to compare it with */
    sample(&c, 1, 100, 20);
    assert_int_equal(straggler(&c), 3);
    /* One pause is none, however many reads it holds up. */
    latency_begin_period(c.env.latency);
    latency_begin_period(c.env.latency);
    sample(&c, 1, 100, 20);
    together(&c, 3, 67000, 20);
    assert_int_equal(straggler(&c), MEMBER_NONE);
    latency_free(c.env.latency);
    cluster_free(&c);
}

static uint8_t first_of(struct cluster *c, int64_t now_us, uint32_t without)
{
    struct replicas all;
    struct contacts contacts;
    c->env.now.mono.us = now_us;
    replicas_of(&c->env, c->table->ks, (struct token){500}, &all);
    assert_int_equal(read_contacts(CL_ONE, &c->env, &all, NULL, without, &contacts, NULL), OK);
    return (uint8_t)c->env.view->members[all.nodes[contacts.replicas[0]]].number;
}

static void test_silence_counts(void **state)
{
    (void)state;
    enum { MS = 1000 };
    struct cluster c;
    struct latency_question q, probes[8];
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 3");
    struct latency *l = c.env.latency = latency_new(1);
    for (member_number node = 1; node <= 3; node++)
        sample(&c, node, 500, 50);
    assert_int_equal(first_of(&c, 1000 * MS, 0), 1);
    latency_asked(l, &q, 1, false, c.env.now.mono);
    assert_int_equal(first_of(&c, 1000 * MS + 900, 0), 1);
    assert_int_not_equal(first_of(&c, 1005 * MS, 0), 1);
    assert_false(latency_is_silent(l, 1, (struct mono_us){1019 * MS}));
    assert_true(latency_is_silent(l, 1, (struct mono_us){1020 * MS}));
    c.limits.dynamic_badness_threshold = HUGE_VAL; /* dynamic_snitch: false */
    assert_int_equal(first_of(&c, 1020 * MS, 0), 1);
    c.limits.dynamic_badness_threshold = 1;
    /* It is asked all the same where nobody else is left. */
    assert_int_equal(first_of(&c, 1020 * MS, 6), 1);

    static const int64_t probed_ms[] = {1100, 1300, 1700, 2500, 4100, 6100, 8100};
    size_t n = 0;
    for (struct mono_us now = {1020 * MS}; now.us <= 9000 * MS; now.us += 10 * MS) {
        assert_false(latency_wants_probe(l, 2, now));
        if (!latency_wants_probe(l, 1, now))
            continue;
        assert_true(n < 7);
        assert_int_equal(now.us, probed_ms[n] * MS);
        latency_asked(l, &probes[n++], 1, true, now);
    }
    assert_int_equal(n, 7);

    /* Neither timeouts, nor errors that come at once, nor time make it seem faster. */
    struct mono_us now = {14000 * MS};
    latency_answered(l, &q, ERR_TIMED_OUT, now);
    while (n)
        latency_answered(l, &probes[--n], ERR_TIMED_OUT, now);
    for (int i = 0; i < 100; i++) {
        latency_asked(l, &q, 1, false, now);
        latency_answered(l, &q, ERR_LOST, now);
    }
    sample(&c, 2, 500, 100000);
    assert_true(latency_score_us(l, 1, now) > 1000 * MS);
    assert_true(latency_is_silent(l, 1, now));
    assert_true(latency_percentile_us(l, 100) < MS);

    /* Nor does an overload say how long answers usually take. */
    for (int i = 0; i < 1000; i++) {
        latency_asked(l, &q, 3, false, now);
        q.stood_in_line = true;
        latency_answered(l, &q, OK, (struct mono_us){now.us + 1000 * MS});
    }
    assert_true(latency_score_us(l, 3, now) > 900 * MS);
    assert_true(latency_percentile_us(l, 100) < MS);

    /* One answer to a probe brings it back. */
    sample(&c, 3, 500, 1);
    latency_asked(l, &q, 1, true, now);
    latency_answered(l, &q, OK, (struct mono_us){now.us + 400});
    assert_int_equal(first_of(&c, now.us + 400, 0), 1);
    latency_free(l);
    cluster_free(&c);
}

static int extra_reads(struct latency *l, int64_t now_us)
{
    int n = 0;
    while (latency_may_ask_more(l, (struct mono_us){now_us}))
        n++;
    return n;
}

static void test_extra_reads_have_a_budget(void **state)
{
    (void)state;
    struct latency *l = latency_new(1);
    assert_int_equal(extra_reads(l, 1000000), 100);
    for (int i = 0; i < 5000; i++)
        latency_sample(l, 1, 100);
    assert_int_equal(extra_reads(l, 1999999), 0);
    assert_int_equal(extra_reads(l, 2000000), 500);
    for (int i = 0; i < 5000; i++)
        latency_sample(l, 1, 100);
    assert_int_equal(extra_reads(l, 62000000), 100); /* nothing is saved up */
    latency_free(l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_straggler),
                                       cmocka_unit_test(test_silence_counts),
                                       cmocka_unit_test(test_extra_reads_have_a_budget)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
