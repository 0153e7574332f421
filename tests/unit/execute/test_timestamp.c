/* Server-side timestamps under clocks that are set back and forth. */
#include "server/execute/timestamp.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>

#include <cmocka.h>

enum { S = 1000 * 1000 };

static struct now at(int64_t mono_us, int64_t wall_us)
{
    return (struct now){{mono_us}, {wall_us}};
}

static void test_unique(void **state)
{
    (void)state;
    struct timestamps t = {0};
    int64_t last = 0;
    for (int i = 0; i < 1000; i++) {
        int64_t us = timestamps_next(&t, at(S, 1700 * (int64_t)S));
        assert_true(us > last);
        last = us;
    }
    assert_int_equal(last, 1700 * (int64_t)S + 999);
    assert_int_equal(timestamps_next(&t, at(2 * S, 1701 * (int64_t)S)), 1701 * (int64_t)S);
}

/* Two shards; the clock goes back by a minute while one of them is idle. */
static void test_clock_set_back(void **state)
{
    (void)state;
    struct timestamps busy = {0}, idle = {0};
    const int64_t wall = 1700 * (int64_t)S;
    int64_t last = 0, back = 0;
    bool caught_up = false;
    for (int64_t s = 1; s < 1000; s++) {
        if (s == 100)
            back = 60 * S;
        struct now now = at(s * S, wall + s * S - back);
        timestamps_see(&idle, now);
        int64_t us = timestamps_next(&busy, now);
        assert_true(us > last);
        last = us;
        if (s == 101) { /* the idle shard is asked right after the busy one */
            us = timestamps_next(&idle, at(s * S + 10, now.wall.us + 10));
            assert_true(us > last);
            last = us;
        }
        assert_true(us >= now.wall.us && us <= now.wall.us + 60 * S);
        if (s > 100 && us <= now.wall.us + 1)
            caught_up = true;
    }
    assert_true(caught_up);
}

static void test_clock_set_forward(void **state)
{
    (void)state;
    struct timestamps t = {0};
    timestamps_next(&t, at(S, 10 * S));
    assert_int_equal(timestamps_next(&t, at(2 * S, 500 * S)), 500 * S);
    assert_int_equal(timestamps_next(&t, at(10 * S, 480 * S)), 500 * S + 7 * S);
    /* A large mistake lasts no longer than it was large. */
    assert_int_equal(timestamps_next(&t, at(11 * S, 19 * S)), 507 * S + 1);
    assert_int_equal(timestamps_next(&t, at(500 * S, 508 * S)), 508 * S);
}

static void test_a_wrong_start_is_forgotten(void **state)
{
    (void)state;
    struct timestamps t = {0};
    timestamps_next(&t, at(S, 500 * S));
    timestamps_confirm(&t, at(S, 499 * S));
    assert_int_equal(timestamps_next(&t, at(S, 499 * S)), 500 * S + 1);
    timestamps_confirm(&t, at(2 * S, 20 * S));
    assert_int_equal(timestamps_next(&t, at(2 * S, 20 * S)), 20 * S);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_unique),
        cmocka_unit_test(test_a_wrong_start_is_forgotten),
        cmocka_unit_test(test_clock_set_back),
        cmocka_unit_test(test_clock_set_forward),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
