/* The gate in virtual time: when a shard is over, and what becomes of each read. */
#include "server/shard/gate.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MS = 1000, LIMIT = 5000 * MS, BEGIN = 100000 * MS };

static enum gate_verdict judge(struct gate *g, int64_t now_ms, int64_t waited_ms, int64_t limit_ms,
                               bool may_be_refused)
{
    struct mono_us now = {BEGIN + now_ms * MS}, came = {now.us - waited_ms * MS};
    struct message_read r = {.head = {.came = came, .deadline = {came.us + limit_ms * MS}},
                             .may_be_refused = may_be_refused};
    return gate_judge(g, &r, now, LIMIT);
}

static void make_over(struct gate *g)
{
    for (int ms = 0; ms < 200; ms += 10)
        assert_int_equal(judge(g, ms, 1100, 5000, true), GATE_SERVE);
    assert_false(g->is_over);
    assert_int_equal(judge(g, 200, 1100, 5000, true), GATE_MARK);
    assert_true(g->is_over);
}

static void verdicts(void **state)
{
    (void)state;
    struct gate g = {0};
    make_over(&g);
    assert_int_equal(judge(&g, 210, 1000, 5000, true), GATE_SERVE);
    assert_int_equal(judge(&g, 210, 1500, 5000, true), GATE_MARK);
    assert_int_equal(judge(&g, 210, 1501, 5000, true), GATE_REFUSE);
    assert_int_equal(judge(&g, 210, 4999, 5000, false), GATE_SERVE);
    assert_int_equal(judge(&g, 210, 5000, 5000, false), GATE_LATE);
    assert_int_equal(judge(&g, 210, 10000, 60000, true), GATE_SERVE); /* USING TIMEOUT 60s */
    assert_int_equal(g.refused, 1);
    gate_tick(&g, (struct mono_us){BEGIN + 10209 * MS});
    assert_true(g.is_over);
    gate_tick(&g, (struct mono_us){BEGIN + 10210 * MS});
    assert_false(g.is_over);
}

static void one_slow_read_after_an_overload_is_served(void **state)
{
    (void)state;
    struct gate g = {0};
    make_over(&g);
    assert_int_equal(judge(&g, 2500, 10, 5000, true), GATE_SERVE);
    assert_int_equal(judge(&g, 4000, 1400, 5000, true), GATE_SERVE);
    assert_true(g.is_over);
}

static void a_long_turn_is_remembered(void **state)
{
    (void)state;
    struct gate g = {0};
    struct mono_us began = {BEGIN}, end = {BEGIN + 60 * MS}, soon = {BEGIN + 500 * MS};
    struct mono_us later = {BEGIN + 2000 * MS};
    gate_turn_ended(&g, began, end);
    gate_turn_ended(&g, end, end);
    assert_true(gate_holds(&g, &(struct message){.came = soon}, soon));
    assert_false(gate_holds(&g, &(struct message){.came = later}, later));
}

/* A machine that is busy with other things, or a client that asks for much at once. */
static void a_well_shard_refuses_nothing(void **state)
{
    (void)state;
    struct gate g = {0};
    for (int ms = 0; ms < 60000; ms++) /* a long line that stays */
        assert_int_equal(judge(&g, ms, 990, 5000, true), GATE_SERVE);
    for (int stop = 0; stop < 20; stop++) /* the process stands still, again and again */
        for (int i = 0; i < 1000; i++)
            assert_int_equal(judge(&g, 64000 + 4000 * stop + i / 10, 3000, 5000, true), GATE_SERVE);
    for (int i = 0; i < 100; i++)
        gate_worked(&g, 600 * MS);
    for (int i = 0; i < 100; i++) /* a few reads that are very large */
        assert_int_equal(judge(&g, 200000 + 600 * i, 1800, 5000, true), GATE_SERVE);
    assert_false(g.is_over);
}

static void what_has_begun_goes_first_under_overload(void **state)
{
    (void)state;
    struct gate g = {0};
    struct mono_us now = {BEGIN};
    struct message_read fresh = {.head.came = now, .may_be_refused = true};
    struct message_read soon = {.head.came = {BEGIN + 1000 * MS}};
    struct message_read later = {.head.came = {BEGIN + 1501 * MS}};
    struct message_read *orders[2][3] = {{&fresh, &soon, &later}, {&soon, &fresh, &later}};
    assert_false(gate_holds(&g, &fresh.head, now));
    assert_true(gate_holds(&g, &fresh.head, soon.head.came));
    for (int is_over = 0; is_over < 2; is_over++) {
        if (is_over)
            make_over(&g);
        for (int i = 0; i < 3; i++)
            gate_put(&g, orders[0][i], now);
        assert_true(gate_holds(&g, &fresh.head, now));
        for (int i = 0; i < 3; i++)
            assert_ptr_equal(gate_next(&g, LIMIT), orders[is_over][i]);
        assert_null(gate_next(&g, LIMIT));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(verdicts),
        cmocka_unit_test(one_slow_read_after_an_overload_is_served),
        cmocka_unit_test(a_long_turn_is_remembered),
        cmocka_unit_test(a_well_shard_refuses_nothing),
        cmocka_unit_test(what_has_begun_goes_first_under_overload),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
