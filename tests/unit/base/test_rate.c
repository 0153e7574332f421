/* cql/base/rate.h */
#include "cql/base/rate.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static int64_t take(int64_t busy_until_us, int64_t now_us, uint64_t bytes, int64_t bytes_per_s)
{
    return rate_take((struct mono_us){busy_until_us}, (struct mono_us){now_us}, bytes, bytes_per_s)
        .us;
}

static void test_bytes_wait_behind_earlier_ones(void **state)
{
    (void)state;
    assert_int_equal(take(0, 0, 500, 1000), 500000);
    assert_int_equal(take(500000, 100, 500, 1000), 1000000);
    assert_int_equal(take(0, 0, UINT64_C(1) << 42, 1 << 30), INT64_C(4096000000));
}

static void test_idle_time_is_not_saved_up(void **state)
{
    (void)state;
    assert_int_equal(take(500000, 9000000, 500, 1000), 9500000);
}

static void test_no_limit(void **state)
{
    (void)state;
    assert_int_equal(take(7, 100, 500, 0), 7);
    assert_int_equal(take(7, 100, 500, -1), 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bytes_wait_behind_earlier_ones),
        cmocka_unit_test(test_idle_time_is_not_saved_up),
        cmocka_unit_test(test_no_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
