/* A moment by the clock of another node is never too early. */
#include "server/internode/link_clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void hear(struct link_clock *c, int64_t sent_us, uint64_t there_us, int64_t came_us)
{
    link_clock_take(c, there_us, (struct mono_us){sent_us}, (struct mono_us){came_us});
}

static uint64_t moment(const struct link_clock *c, int64_t us)
{
    return link_clock_moment(c, (struct mono_us){us}, (struct mono_us){us - 100});
}

static void bounds(void **state)
{
    (void)state;
    struct link_clock c = {0};
    assert_int_equal(moment(&c, 2000), 0);
    hear(&c, 1000, 51100, 9000); /* it is 50,000 ahead, and this answer was read late */
    assert_int_equal(moment(&c, 10000), 0);
    hear(&c, 9000, 62000, 12100); /* and this request */
    assert_int_equal(moment(&c, 20000), 70100);
    hear(&c, 13000, 63020, 13040);
    assert_int_equal(moment(&c, 20000), 70020);
    assert_int_equal(moment(&c, 70000000), 0); /* too long ago */

    /* This machine has slept, or a turn there has told a time that was long over. */
    for (int64_t by = -40000; by <= 40000; by += 80000) {
        struct link_clock other = c;
        hear(&other, 14000, (uint64_t)(64020 + by), 14040);
        hear(&other, 14010, (uint64_t)(64020 + by), 14050);
        assert_int_equal(moment(&other, 20000), 0);
        hear(&other, 15000, (uint64_t)(65020 + by), 15040);
        assert_int_equal(moment(&other, 20000), 70010 + by);
    }
    hear(&c, 16000, UINT64_MAX, 16040);
    assert_int_equal(moment(&c, 20000), 70020);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(bounds)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
