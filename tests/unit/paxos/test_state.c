// The times of ballots, whatever clocks say.
#include "server/paxos/state.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { NOW = 1000000 };
static const int64_t year_2100 = INT64_C(4102444800) * 1000000;

static void ballots_rise(void **state)
{
    (void)state;
    assert_int_equal(ballot_next_us(NOW, 0, 0, false), NOW);
    assert_int_equal(ballot_next_us(NOW, NOW, 0, false), NOW + 1);
    assert_int_equal(ballot_next_us(NOW, NOW + 5, NOW + 9, false), NOW + 10);
}

static void a_clock_that_was_wrong_is_not_followed(void **state)
{
    (void)state;
    assert_int_equal(ballot_next_us(year_2100, 0, 0, false), year_2100);
    assert_int_equal(ballot_next_us(NOW, year_2100, 0, true), NOW); // it is right again
    assert_int_equal(ballot_next_us(NOW, 0, year_2100, false), NOW);
    assert_int_equal(ballot_next_us(NOW, 0, year_2100, true), year_2100 + 1);
    assert_int_equal(ballot_next_us(NOW, 0, INT64_MAX, true), NOW);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ballots_rise),
        cmocka_unit_test(a_clock_that_was_wrong_is_not_followed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
