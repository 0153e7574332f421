/* A node's record of missed writes: when it ends, and how often it causes repairs. */
#include "server/cluster/missed_writes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { START_S = 1700000000, DAY_S = 86400 };

static void miss(struct catch_up *c, uint64_t keyspaces, int64_t at_s, int64_t now_s)
{
    catch_up_take(c, &(struct missed_writes){1, keyspaces, at_s * 1000000, at_s}, now_s);
}

static void test_a_record_ends_only_if_all_of_it_is_repaired(void **state)
{
    (void)state;
    struct catch_up c = {0};
    miss(&c, 1, START_S, START_S + 5);
    for (int later_s = 0; later_s < 2; later_s++) { /* another keyspace, then a later write */
        struct missed_writes checked = c.missed;
        miss(&c, 2, START_S + later_s, START_S + 5);
        catch_up_repaired(&c, &checked);
        assert_int_equal(c.missed.since_us, START_S * INT64_C(1000000));
    }
    catch_up_repaired(&c, &c.missed);
    miss(&c, 1, START_S, START_S + 50); /* a dead coordinator still announces it */
    assert_int_equal(c.missed.since_us, 0);
    miss(&c, 4, START_S + 60, START_S + 60);
    assert_int_equal(c.missed.keyspaces, 4);
}

/* Writes are missed again and again for a day, and each repair succeeds at once. */
static void test_rounds_become_rare_and_end(void **state)
{
    (void)state;
    static const int periods_s[] = {1, 15, 25, 90, 300, 1800};
    for (size_t i = 0; i < sizeof periods_s / sizeof *periods_s; i++) {
        struct catch_up c = {0};
        int rounds = 0;
        for (int s = 0; s <= DAY_S + CATCH_UP_PAUSE_S_MAX; s++) {
            if (s < DAY_S && s % periods_s[i] == 0)
                miss(&c, 1, START_S + s, START_S + s);
            catch_up_tick(&c, START_S + s);
            if (c.round_until_s == 0)
                continue;
            assert_true(rounds++ || s == CATCH_UP_DELAY_S);
            catch_up_repaired(&c, &c.missed);
        }
        assert_in_range(rounds, 6, 16);
        assert_int_equal(c.missed.since_us, 0);
        miss(&c, 1, START_S + 2 * DAY_S, START_S + 2 * DAY_S);
        assert_int_equal(c.round_s, START_S + 2 * DAY_S + CATCH_UP_DELAY_S);
    }
}

static void test_a_clock_that_was_ahead_does_not_delay_the_repair(void **state)
{
    (void)state;
    struct catch_up c = {0};
    miss(&c, 1, START_S + DAY_S, START_S + DAY_S);
    catch_up_tick(&c, START_S);
    catch_up_tick(&c, START_S + CATCH_UP_PAUSE_S_MIN);
    assert_int_equal(c.round_until_s, START_S);
}

/* Nodes of different releases exchange these bytes. */
static void test_format(void **state)
{
    (void)state;
    struct buf b = {0};
    struct missed_writes m = {2, missed_keyspace(bytes_str("123456789")), 4, 5};
    missed_put(&b, &m);
    assert_int_equal(b.n, 22);
    assert_memory_equal(b.p, "\0\2\0\0\0\0\0\0\0\10\0\0\0\0\0\0\0\4\0\0\0\5", b.n);
    for (size_t n = 0; n <= b.n; n++) {
        struct cur in = cur_of(bytes_of(b.p, n));
        assert_int_equal(missed_read(&in, &m), n == b.n);
    }
    buf_free(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_record_ends_only_if_all_of_it_is_repaired),
        cmocka_unit_test(test_rounds_become_rare_and_end),
        cmocka_unit_test(test_a_clock_that_was_ahead_does_not_delay_the_repair),
        cmocka_unit_test(test_format),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
