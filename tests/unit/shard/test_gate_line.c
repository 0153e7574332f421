/* A line of the gate in virtual time: when it is over, and what becomes of each read. */
#include "server/shard/gate_line.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MS = 1000, LIMIT = 5000 * MS, BEGIN = 100000 * MS, QUEUE_MAX = 20000 };

static struct mono_us at(int64_t ms)
{
    return (struct mono_us){BEGIN + ms * MS};
}

static enum gate_verdict judge(struct gate_line *l, int64_t now_ms, int64_t waited_ms,
                               int64_t limit_ms, bool may_be_refused)
{
    struct message m = {.came = at(now_ms - waited_ms),
                        .deadline = at(now_ms - waited_ms + limit_ms)};
    return gate_judge(l, &m, may_be_refused, at(now_ms), LIMIT);
}

static void make_over(struct gate_line *l)
{
    for (int ms = 0; ms < 200; ms += 10)
        assert_int_equal(judge(l, ms, 1100, 5000, true), GATE_SERVE);
    assert_false(gate_line_is_over(l, at(199)));
    assert_int_equal(judge(l, 200, 1100, 5000, true), GATE_REFUSE);
    assert_true(gate_line_is_over(l, at(200)));
}

static void verdicts(void **state)
{
    (void)state;
    struct gate_line l = {0};
    make_over(&l);
    assert_int_equal(judge(&l, 210, 60, 5000, true), GATE_SERVE);
    assert_int_equal(judge(&l, 210, 90, 5000, true), GATE_MARK);
    assert_int_equal(judge(&l, 210, 91, 5000, true), GATE_REFUSE);
    assert_int_equal(judge(&l, 210, 4999, 5000, false), GATE_SERVE);
    assert_int_equal(judge(&l, 210, 5000, 5000, false), GATE_LATE);
    assert_int_equal(judge(&l, 210, 700, 60000, true), GATE_SERVE); /* USING TIMEOUT 60s */
}

static void one_slow_read_after_an_overload_is_served(void **state)
{
    (void)state;
    struct gate_line l = {0};
    make_over(&l);
    assert_int_equal(judge(&l, 1200, 1400, 5000, true), GATE_SERVE);
}

/* A client with many requests in flight always has a queue. */
static void a_fixed_queue_does_not_keep_an_overload_alive(void **state)
{
    (void)state;
    struct gate_line l = {0};
    make_over(&l);
    for (int ms = 201; ms < 20000; ms++)
        assert_int_equal(judge(&l, ms, 300, 5000, true), ms < 10200 ? GATE_REFUSE : GATE_SERVE);
}

/* A machine that is busy with other things, or a client that asks for much at once. */
static void a_well_shard_refuses_nothing(void **state)
{
    (void)state;
    struct gate_line l = {0};
    for (int ms = 0; ms < 60000; ms++) /* a long line that stays */
        assert_int_equal(judge(&l, ms, 990, 5000, true), GATE_SERVE);
    for (int stop = 0; stop < 20; stop++) /* the process stands still, again and again */
        for (int i = 0; i < 1000; i++)
            assert_int_equal(judge(&l, 64000 + 4000 * stop + i / 10, 3000, 5000, true), GATE_SERVE);
    for (int i = 0; i < 100; i++)
        gate_line_worked(&l, 600 * MS, true);
    for (int i = 0; i < 100; i++) /* a few reads that are very large */
        assert_int_equal(judge(&l, 200000 + 600 * i, 1800, 5000, true), GATE_SERVE);
}

/* Serves a read each millisecond. At first `burst` reads arrive, and then `tenths` for every ten
 * that are served. Returns when the first one was marked or refused, or 0 if none was within a
 * second. */
static int first_complaint_ms(int burst, int tenths, bool came_together)
{
    static struct message all[QUEUE_MAX];
    struct gate_line l = {0};
    for (int ms = 0, n = 0; ms < 1000; ms++) {
        for (; n < burst + ms * tenths / 10; n++) {
            all[n] =
                (struct message){.came = at(came_together ? 0 : ms), .deadline = at(ms + 5000)};
            gate_line_put(&l, &all[n], true);
        }
        gate_line_watch(&l, at(ms), LIMIT);
        if (l.fresh.head &&
            gate_judge(&l, gate_line_take_fresh(&l), true, at(ms), LIMIT) != GATE_SERVE)
            return ms;
    }
    return 0;
}

static void only_a_growing_queue_is_shed_early(void **state)
{
    (void)state;
    assert_int_equal(first_complaint_ms(900, 0, false), 0);
    assert_int_equal(first_complaint_ms(900, 10, false), 0);
    assert_int_equal(first_complaint_ms(0, 13, false), 0);
    assert_int_equal(first_complaint_ms(0, 100, true), 0); /* a burst, through another line */
    assert_in_range(first_complaint_ms(0, 30, false), 170, 200);
    assert_in_range(first_complaint_ms(0, 100, false), 160, 180);
}

static void the_parts_of_a_few_scans_are_no_growth(void **state)
{
    (void)state;
    enum { PARTS = 16 };
    static const struct read_command range = {.is_range = true};
    static struct message_read all[16 * PARTS];
    struct gate_line l = {.is_of_long = true};
    for (int ms = 0, n = 0; ms < 700; ms += 100) { /* two scans come for each that leaves */
        for (int i = 0; i < 2 * PARTS; i++, n++) {
            all[n] = (struct message_read){
                .head = {.verb = VERB_SCAN, .came = at(ms), .deadline = at(ms + 5000)},
                .command = &range};
            gate_line_put(&l, &all[n].head, true);
        }
        gate_line_watch(&l, at(ms), LIMIT);
        assert_false(gate_line_is_over(&l, at(ms)));
        for (int i = 0; i < PARTS; i++)
            (void)gate_line_take_fresh(&l);
    }
}

static void what_has_begun_goes_first_under_overload(void **state)
{
    (void)state;
    struct gate_line l = {0};
    struct message fresh = {.came = at(0)}, begun = {.came = at(80)};
    gate_line_put(&l, &fresh, true);
    gate_line_put(&l, &begun, false);
    assert_true(gate_line_fresh_is_next(&l, at(200), LIMIT));
    make_over(&l);
    assert_false(gate_line_fresh_is_next(&l, at(200), LIMIT));
    begun.came = at(91);
    assert_true(gate_line_fresh_is_next(&l, at(200), LIMIT));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(verdicts),
        cmocka_unit_test(one_slow_read_after_an_overload_is_served),
        cmocka_unit_test(a_fixed_queue_does_not_keep_an_overload_alive),
        cmocka_unit_test(a_well_shard_refuses_nothing),
        cmocka_unit_test(only_a_growing_queue_is_shed_early),
        cmocka_unit_test(the_parts_of_a_few_scans_are_no_growth),
        cmocka_unit_test(what_has_begun_goes_first_under_overload),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
