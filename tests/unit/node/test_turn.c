/* A thread's turn apart from the machines it drives: whose a message is, and what happens when the
 * turn's time is used up. Whole turns are tried by test_world.c and the simulator. */
#include "server/node/turn.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MESSAGES = 1000 };

static struct node node = {.topology = {.shards = 8},
                           .job_threads = {.flush = 2, .merge = 2, .log = 1}};
static struct machines machines = {.node = &node, .loops_count = 3, .passwords_count = 1};
static struct message messages[MESSAGES];
static uint32_t taken;
static int64_t late_us; /* so long the turn has been going on when it looks */

static struct mono_us read_clock(const struct turn *t)
{
    return (struct mono_us){t->now.mono.us + late_us};
}

static void take(struct turn *t, struct message *m)
{
    assert_ptr_equal(m, &messages[taken]);
    assert_int_equal(m->to, ENDPOINT_CONTROL);
    (void)t;
    taken++;
}

/* Of another thread's endpoints nothing stays here. */
static void test_whose_a_message_is(void **state)
{
    static const struct {
        uint16_t to;
        uint32_t thread;
    } cases[] = {{0, 0},
                 {5, 2},
                 {7, 1},
                 {ENDPOINT_LANE, 0},
                 {ENDPOINT_LANE + 3, 3}, /* control's */
                 {ENDPOINT_CONTROL, 3},
                 {ENDPOINT_LOG, 4},
                 {ENDPOINT_JOBS, 5},
                 {ENDPOINT_JOBS + 4, 9},
                 {ENDPOINT_PASSWORDS, 10}};
    struct turn t;
    (void)state;
    turn_init(&t, &machines, 4, (struct now){0}, read_clock, take);
    assert_int_equal(t.kind, TURN_LOG);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct message m = {.to = cases[i].to}, second = m;
        struct message_queue q = {0};
        message_push(&q, &m);
        message_push(&q, &second);
        turn_route(&t, &q);
        assert_null(q.head);
        uint32_t thread = t.thread;
        struct message_queue *mail =
            cases[i].thread == t.thread ? turn_local(&t) : turn_next_mail(&t, &thread);
        assert_int_equal(thread, cases[i].thread);
        assert_ptr_equal(message_pop(mail), &m);
        assert_ptr_equal(message_pop(mail), &second);
        assert_null(turn_next_mail(&t, &thread));
    }
    turn_free(&t);
}

static void test_a_turn_ends_in_time(void **state)
{
    struct turn t;
    struct message_queue q = {0};
    (void)state;
    taken = 0;
    turn_init(&t, &machines, 3, (struct now){0}, read_clock, take);
    for (int i = 0; i < MESSAGES; i++) {
        messages[i] = (struct message){.to = ENDPOINT_CONTROL, .verb = VERB_OPEN};
        message_push(&q, &messages[i]);
    }
    turn_route(&t, &q);
    late_us = 1000000;
    turn_deliver(&t);
    assert_in_range(taken, 1, MESSAGES / 2);
    assert_false(turn_end(&t));
    late_us = 0;
    turn_begin(&t, (struct now){{1000000}, {1000000}});
    turn_deliver(&t);
    assert_int_equal(taken, MESSAGES);
    assert_true(turn_end(&t));
    turn_free(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_whose_a_message_is),
        cmocka_unit_test(test_a_turn_ends_in_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
