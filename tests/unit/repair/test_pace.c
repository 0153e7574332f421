/* repair/pace.h: clients that suffer are spared, others are not waited for, and nothing stands
 * still. */
#include "repair/pace.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct pace learned(int64_t most)
{
    struct pace p = {.most = most, .least = 1 << 20, .factor = 1.5, .rate = most};
    for (int i = 0; i < 50; i++)
        pace_note(&p, 10000, 1000, true);
    assert_int_equal(p.quiet_p99_us, 10000);
    return p;
}

static void who_suffers_is_spared_down_to_the_floor(void **state)
{
    (void)state;
    struct pace p = learned(0);
    pace_note(&p, 15000, 1000, false);
    assert_int_equal(p.rate, 0);
    int64_t before = 64 << 20;
    for (int i = 0; i < 6; i++, before = p.rate) {
        pace_note(&p, 16000, 1000, false);
        assert_int_equal(p.rate, before / 2);
    }
    assert_false(p.held);
    pace_note(&p, 90000, 1000, false);
    assert_int_equal(p.rate, 1 << 20);
    assert_true(p.held);
    assert_int_equal(p.quiet_p99_us, 10000); /* what is met meanwhile is not the usual */
}

static void who_suffers_much_is_spared_sooner(void **state)
{
    (void)state;
    struct pace p = learned(0);
    pace_note(&p, 90000, 1000, false);
    assert_int_equal(p.rate, 8 << 20);
    pace_note(&p, 90000, 1000, false);
    assert_int_equal(p.rate, 1 << 20);
    assert_false(p.held);
}

static void it_goes_faster_again(void **state)
{
    (void)state;
    struct pace p = learned(8 << 20);
    p.rate = 1 << 20;
    pace_note(&p, 14000, 1000, false); /* near the limit it stays as it is */
    assert_int_equal(p.rate, 1 << 20);
    pace_note(&p, 90000, 3, false); /* three requests say nothing */
    assert_int_equal(p.rate, (1 << 20) * 5 / 4 + 1);
    for (int i = 0; i < 10; i++)
        pace_note(&p, 10000, 1000, false);
    assert_int_equal(p.rate, 8 << 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_suffers_is_spared_down_to_the_floor),
        cmocka_unit_test(who_suffers_much_is_spared_sooner),
        cmocka_unit_test(it_goes_faster_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
