/* cql/base/backoff.h */
#include "cql/base/backoff.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void expect(struct backoff b, const int64_t pauses_us[6])
{
    for (uint32_t i = 0; i < 6; i++) {
        assert_int_equal(backoff_next_us(b, i ? pauses_us[i - 1] : 0), pauses_us[i]);
        assert_int_equal(backoff_after_us(b, i), pauses_us[i]);
    }
    assert_int_equal(backoff_after_us(b, UINT32_MAX), b.max_us);
}

static void test_pauses_grow_up_to_the_bound(void **state)
{
    (void)state;
    expect((struct backoff){.first_us = 100, .max_us = 1000},
           (int64_t[]){100, 200, 400, 800, 1000, 1000});
    expect((struct backoff){.first_us = 100, .max_us = 600, .is_gentle = true},
           (int64_t[]){100, 150, 225, 337, 505, 600});
}

static void test_the_bound_holds_for_the_first_pause(void **state)
{
    (void)state;
    expect((struct backoff){.first_us = 100, .max_us = 7}, (int64_t[]){7, 7, 7, 7, 7, 7});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pauses_grow_up_to_the_bound),
        cmocka_unit_test(test_the_bound_holds_for_the_first_pause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
