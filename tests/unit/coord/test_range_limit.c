/* The limit on unpaged scans, against a model in which they share one processor. */
#include "server/coord/range_limit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { S = 1000 * 1000, STEP_US = S / 100, TIMEOUT_US = 10 * S, CLIENTS_MAX = 100, TABLE = 7 };

static struct range_limit limit;
static struct mono_us now;
static struct scan {
    struct unpaged_scan is; /* zero: its client has none */
    double done_us;
} scans[CLIENTS_MAX];

struct counts {
    int served, refused, timed_out;
};

static int begin(void **state)
{
    (void)state;
    limit = (struct range_limit){0};
    now.us = S;
    for (int i = 0; i < CLIENTS_MAX; i++)
        scans[i] = (struct scan){0};
    return 0;
}

static void work(struct scan *x, double us, int64_t cost_us, struct counts *c)
{
    struct mono_us deadline = x->is.deadline;
    x->done_us += us;
    if (now.us < deadline.us && x->done_us < (double)cost_us)
        return;
    range_limit_end_unpaged(&limit, &x->is, true, now);
    c->served += now.us < deadline.us;
    c->timed_out += now.us >= deadline.us;
    *x = (struct scan){0};
}

/* Each client asks again as soon as it has an answer. */
static struct counts run(int clients, int64_t cost_us, int seconds)
{
    struct counts c = {0};
    for (int64_t end = now.us + (int64_t)seconds * S; now.us < end;) {
        for (int i = 0; i < clients; i++) {
            struct unpaged_scan next = {TABLE, now, {now.us + TIMEOUT_US}};
            if (scans[i].is.began.us == 0 && range_limit_begin_unpaged(&limit, &next))
                scans[i].is = next;
            c.refused += scans[i].is.began.us == 0;
        }
        now.us += STEP_US;
        uint32_t running = limit.unpaged;
        for (int i = 0; i < CLIENTS_MAX; i++)
            if (scans[i].is.began.us)
                work(&scans[i], (double)STEP_US / running, cost_us, &c);
    }
    return c;
}

static void scans_that_finish_are_not_limited(void **state)
{
    (void)state;
    struct counts c = run(90, S / 10, 100);
    assert_int_equal(c.refused + c.timed_out, 0);
}

static void one_scan_that_is_too_large_limits_no_other(void **state)
{
    (void)state;
    assert_int_equal(run(1, 20 * S, 10).timed_out, 1);
    assert_int_equal(run(50, S / 100, 10).refused, 0);
}

static void an_overload_keeps_the_peak_rate_and_then_ends(void **state)
{
    (void)state;
    assert_int_equal(run(100, S / 2, 10).served, 0);
    struct counts c = run(100, S / 2, 100);
    assert_int_equal(c.timed_out, 0);
    assert_in_range(c.served, 190, 200);
    run(0, S / 2, 10);
    assert_int_equal(run(15, S / 2, 20).refused, 0);
}

static void other_tables_are_not_limited(void **state)
{
    (void)state;
    run(100, 2 * S, 11);
    struct unpaged_scan x = {TABLE, now, {now.us + TIMEOUT_US}};
    assert_false(range_limit_begin_unpaged(&limit, &x));
    x.table_slot++;
    assert_true(range_limit_begin_unpaged(&limit, &x));
}

static void the_limit_follows_the_cost(void **state)
{
    (void)state;
    run(100, S / 2, 30);
    run(100, S / 100, 10);
    assert_int_equal(run(100, S / 100, 10).refused, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(scans_that_finish_are_not_limited, begin),
        cmocka_unit_test_setup(one_scan_that_is_too_large_limits_no_other, begin),
        cmocka_unit_test_setup(an_overload_keeps_the_peak_rate_and_then_ends, begin),
        cmocka_unit_test_setup(other_tables_are_not_limited, begin),
        cmocka_unit_test_setup(the_limit_follows_the_cost, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
