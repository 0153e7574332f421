/* The test plays the clock and the other threads. */
#include "server/os/yield.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { TURNS = 100000, TURN_US = 200 };

static int64_t now_us, others_us;
static int yields;

int clock_gettime(clockid_t clock, struct timespec *out)
{
    (void)clock;
    *out = (struct timespec){now_us / 1000000, now_us % 1000000 * 1000};
    return 0;
}

int sched_yield(void)
{
    now_us += others_us;
    yields++;
    return 0;
}

/* Returns how many turns yield if other threads keep the core for so long. */
static int yields_beside(int64_t us, int64_t lost_percent)
{
    int64_t paused_until_us = 0;
    others_us = us;
    yields = 0;
    for (int i = 0; i < TURNS; i++, now_us += TURN_US)
        yield_briefly(&paused_until_us, lost_percent);
    return yields;
}

static void short_work_runs_after_every_turn(void **state)
{
    (void)state;
    assert_int_equal(yields_beside(50, 1), TURNS);
}

static void a_busy_thread_gains_only_the_given_share(void **state)
{
    (void)state;
    for (int64_t percent = 1; percent <= 50; percent *= 7) {
        int64_t share_us = percent * TURNS * TURN_US / (100 - percent);
        assert_in_range(yields_beside(4000, percent) * 4000, share_us * 9 / 10, share_us * 11 / 10);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(short_work_runs_after_every_turn),
                                       cmocka_unit_test(a_busy_thread_gains_only_the_given_share)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
