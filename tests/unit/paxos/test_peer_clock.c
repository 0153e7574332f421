// Time limits by another node's clock: they end no later there than here, whatever was on its way
// for how long.
#include "server/paxos/peer_clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { S = 1000000 };

/* Two machines; `at_us` is the time of both. */
static struct now here(int64_t at_us)
{
    return (struct now){{at_us + 500 * (int64_t)S}, {at_us + 1700000000 * (int64_t)S}};
}

static struct now there(int64_t at_us)
{
    return (struct now){{at_us + 20 * (int64_t)S}, {at_us + 1700000003 * (int64_t)S}};
}

/* There it was read at one time, and came here at another. */
static void hear(struct peer_clock *p, int64_t read_us, int64_t came_us)
{
    struct buf b = {0};
    peer_clock_put(&b, there(read_us));
    assert_int_equal(b.n, PEER_CLOCK_BYTES);
    peer_clock_take(p, b.p, here(came_us).mono);
    buf_free(&b);
}

/* Returns the limit, in the time of both, that a message brings there. INT64_MIN: none. */
static int64_t limit(const struct peer_clock *p, int64_t limit_us, int64_t sent_us, struct now now)
{
    struct buf b = {0};
    peer_clock_put_limit(&b, p, here(limit_us).mono, here(sent_us).mono);
    assert_int_equal(b.n, PEER_CLOCK_BYTES);
    int64_t us = peer_clock_limit(b.p, now).us;
    buf_free(&b);
    return us ? us - there(0).mono.us : INT64_MIN;
}

static void a_limit_ends_no_later_there(void **state)
{
    (void)state;
    struct peer_clock p = {0};
    assert_int_equal(limit(&p, 3 * S, 2 * S, there(2 * S)), INT64_MIN); /* nothing was heard */
    hear(&p, 1 * S, 1 * S + 900);
    assert_int_equal(limit(&p, 3 * S, 2 * S, there(2 * S)), 3 * S - 900 - 499); /* 499: drift */
    assert_int_equal(limit(&p, 3 * S, 2 * S, there(9 * S)), 3 * S - 900 - 499); /* it was held up */
    hear(&p, 2 * S, 4 * S); /* so was an answer, which tells less */
    assert_int_equal(limit(&p, 6 * S, 5 * S, there(5 * S)), 6 * S - 900 - 1999);
    hear(&p, 5 * S, 5 * S + 100);
    assert_int_equal(limit(&p, 7 * S, 6 * S, there(6 * S)), 7 * S - 100 - 499);
}

static void old_clocks_do_not_count(void **state)
{
    (void)state;
    struct peer_clock p = {0};
    hear(&p, 1 * S, 1 * S);
    assert_int_equal(limit(&p, 602 * S, 601 * S, there(601 * S)), INT64_MIN);
    assert_int_equal(limit(&p, 62 * S, 61 * S, there(61 * S)), 62 * S - 30000);
    hear(&p, 61 * S, 61 * S + 700); /* tells less, but clocks may have run apart since */
    assert_int_equal(limit(&p, 63 * S, 62 * S, there(62 * S)), 63 * S - 700 - 499);
}

static void who_began_anew_knows_no_limit(void **state)
{
    (void)state;
    struct peer_clock p = {0};
    hear(&p, 1 * S, 1 * S);
    struct now anew = there(9 * S);
    anew.mono.us = 2 * S;
    assert_int_equal(limit(&p, 10 * S, 9 * S, anew), INT64_MIN);
}

static void any_bytes_harm_nobody(void **state)
{
    (void)state;
    static const int64_t values[] = {INT64_MIN, INT64_MIN / 8 + 1, -1, 0, INT64_MAX / 8, INT64_MAX};
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        for (size_t k = 0; k < sizeof values / sizeof *values; k++) {
            struct peer_clock p = {0};
            struct buf b = {0};
            buf_be64(&b, (uint64_t)values[i]);
            buf_be64(&b, (uint64_t)values[k]);
            assert_true(peer_clock_limit(b.p, there(0)).us >= 0);
            peer_clock_take(&p, b.p, here(0).mono);
            limit(&p, 1 * S, 0, there(0));
            buf_free(&b);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_limit_ends_no_later_there),
        cmocka_unit_test(old_clocks_do_not_count),
        cmocka_unit_test(who_began_anew_knows_no_limit),
        cmocka_unit_test(any_bytes_harm_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
