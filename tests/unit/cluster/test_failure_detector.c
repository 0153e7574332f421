// The detector's arithmetic against values worked out by hand.
#include "server/cluster/gossip/failure_detector.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { MS = 1000, SECOND = 1000 * MS, INTERVAL_US = 500 * MS };

static struct mono_us at(int64_t us)
{
    return (struct mono_us){us};
}

static void test_begins_with_an_estimate(void **state)
{
    (void)state;
    struct failure_detector d;
    struct arrivals a = {0};
    failure_detector_init(&d, INTERVAL_US, 8, at(0));
    assert_int_equal(arrivals_mean_us(&a), 0);
    assert_true(arrivals_phi(&a, &d, at(SECOND)) == 0);
    arrivals_add(&a, &d, at(SECOND), 0);
    assert_int_equal(arrivals_mean_us(&a), SECOND);
    assert_int_equal(arrivals_silence_us(&a, at(4 * SECOND)), 3 * SECOND);
    assert_true(fabs(arrivals_phi(&a, &d, at(4 * SECOND)) - 3 * 0.4342944819) < 1e-9);
    arrivals_free(&a);
}

// A heartbeat that came through others counts from when it was made; the intervals are those of the
// arrivals.
static void test_passed_on(void **state)
{
    (void)state;
    struct failure_detector d;
    struct arrivals a = {0};
    failure_detector_init(&d, INTERVAL_US, 8, at(0));
    arrivals_add(&a, &d, at(10 * SECOND), 3 * SECOND);
    assert_int_equal(arrivals_silence_us(&a, at(10 * SECOND)), 3 * SECOND);
    assert_true(arrivals_phi(&a, &d, at(10 * SECOND)) == 0);
    arrivals_add(&a, &d, at(10 * SECOND + INTERVAL_US), 4 * SECOND);
    assert_int_equal(arrivals_silence_us(&a, at(11 * SECOND)), 4 * SECOND);
    assert_int_equal(arrivals_mean_us(&a), 750 * MS);
    arrivals_free(&a);
}

static void test_mean_of_the_last_thousand(void **state)
{
    (void)state;
    struct failure_detector d;
    struct arrivals a = {0};
    failure_detector_init(&d, INTERVAL_US, 8, at(0));
    int64_t now_us = 0;
    for (int i = 0; i < 3000; i++)
        arrivals_add(&a, &d, at(now_us += i < 2000 ? 900 * MS : 600 * MS), 0);
    assert_int_equal(a.count, 1000);
    assert_int_equal(arrivals_mean_us(&a), 600 * MS);
    for (int i = 0; i < 500; i++)
        arrivals_add(&a, &d, at(now_us += 800 * MS), 0);
    assert_int_equal(arrivals_mean_us(&a), 700 * MS);
    // 8 / 0.4343 means of silence.
    assert_true(arrivals_phi(&a, &d, at(now_us + 12894 * MS)) < 8);
    assert_true(arrivals_phi(&a, &d, at(now_us + 12895 * MS)) > 8);
    arrivals_free(&a);
}

static void test_outages_are_not_recorded(void **state)
{
    (void)state;
    struct failure_detector d;
    struct arrivals a = {0};
    failure_detector_init(&d, INTERVAL_US, 8, at(0));
    arrivals_add(&a, &d, at(0), 0);
    arrivals_add(&a, &d, at(500 * MS), 0);
    int64_t mean_us = arrivals_mean_us(&a);
    arrivals_add(&a, &d, at(500 * MS + SECOND + 1), 0);
    assert_int_equal(arrivals_mean_us(&a), mean_us);
    assert_int_equal(arrivals_silence_us(&a, at(500 * MS + SECOND + 1)), 0);
    arrivals_add(&a, &d, at(500 * MS + 2 * SECOND + 1), 0);
    assert_int_equal(arrivals_mean_us(&a), (1000 + 500 + 1000) * MS / 3);
    arrivals_free(&a);
}

// A second's heartbeats that come all at once must not make half a second's silence look like
// death.
static void test_bursts_do_not_shorten_the_mean(void **state)
{
    (void)state;
    struct failure_detector d;
    struct arrivals a = {0};
    failure_detector_init(&d, INTERVAL_US, 8, at(0));
    for (int i = 0; i < 2000; i++)
        arrivals_add(&a, &d, at(i), 0);
    assert_int_equal(arrivals_mean_us(&a), 1);
    assert_true(arrivals_phi(&a, &d, at(2000 + 9 * SECOND)) < 8);
    assert_true(arrivals_phi(&a, &d, at(2000 + 10 * SECOND)) > 8);
    arrivals_free(&a);
}

static void test_own_pause(void **state)
{
    (void)state;
    struct failure_detector d;
    failure_detector_init(&d, INTERVAL_US, 8, at(0));
    int64_t now_us = 0;
    for (int i = 0; i < 100; i++)
        assert_true(failure_detector_look(&d, at(now_us += INTERVAL_US)));
    assert_true(failure_detector_look(&d, at(now_us += 2500 * MS)));
    assert_false(failure_detector_look(&d, at(now_us += 2501 * MS)));
    for (int i = 0; i < 9; i++)
        assert_false(failure_detector_look(&d, at(now_us += INTERVAL_US)));
    assert_true(failure_detector_look(&d, at(now_us += INTERVAL_US)));
    failure_detector_resume(&d, at(now_us));
    assert_false(failure_detector_look(&d, at(now_us += 4999 * MS - 2499 * MS)));
    assert_true(failure_detector_look(&d, at(now_us += 2500 * MS)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_begins_with_an_estimate),
        cmocka_unit_test(test_passed_on),
        cmocka_unit_test(test_mean_of_the_last_thousand),
        cmocka_unit_test(test_outages_are_not_recorded),
        cmocka_unit_test(test_bursts_do_not_shorten_the_mean),
        cmocka_unit_test(test_own_pause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
