/* Pulses of two loops, the log, the jobs and the merges in virtual time, and troubles as bytes. */
#include "server/control/pulse.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MS = 1000, LOOP = 1, LOG = 2, JOBS = 3, THREADS = 5, NEVER = INT32_MAX };
enum { WELL = 0, SLOW = 1 << TROUBLE_SLOW, STUCK = 1 << TROUBLE_STUCK };

static struct pulses p;
static struct mono_us now;
static int64_t takes_us[THREADS];
static struct troubles told;

static int begin(void **state)
{
    (void)state;
    now.us = 1000 * MS;
    memset(takes_us, 0, sizeof takes_us);
    pulses_init(&p, 2, (struct job_threads){.flush = 1, .merge = 1}, now);
    return 0;
}

static int end(void **state)
{
    (void)state;
    pulses_free(&p);
    return 0;
}

/* Returns the troubles after so many beats. */
static unsigned beat(int count)
{
    while (count-- > 0) {
        struct message_queue out = {0};
        if (now.us < pulses_deadline(&p).us)
            now = pulses_deadline(&p);
        for (int i = 0; i < THREADS; i++) {
            struct pulse *x = &p.threads[i];
            x->message.answered.us = takes_us[i] ? x->sent.us + takes_us[i] : now.us;
            if (x->is_owed && takes_us[i] == 0 && x->beats_owed == 0)
                x->message.answered = x->sent;
            if (x->is_owed && x->message.answered.us <= now.us)
                pulses_take_answer(&p, &x->message.head);
        }
        pulses_beat(&p, now, &out);
    }
    told = (struct troubles){0};
    pulses_tell(&p, now, &told);
    return told.set;
}

static void test_stuck(void **state)
{
    (void)state;
    assert_int_equal(beat(3), WELL);
    takes_us[LOOP] = NEVER;
    assert_int_equal(beat(3), WELL);
    assert_int_equal(beat(1), STUCK);
    assert_string_equal(told.of[TROUBLE_STUCK].cause, "its thread loop-1 does not answer");
    beat(5);
    assert_false(pulses_repel(&p, now));
    beat(1);
    assert_true(pulses_repel(&p, now));
    beat(9);
    assert_false(pulses_give_up(&p, LOOP));
    beat(1);
    assert_true(pulses_give_up(&p, LOOP) && !pulses_give_up(&p, 0));
    assert_int_equal(pulses_wait_us(&p, LOOP), 10000 * MS);
    takes_us[LOOP] = 0;
    assert_int_equal(beat(1), SLOW);
    assert_false(pulses_give_up(&p, LOOP));
    assert_int_equal(beat(18), SLOW);
    assert_true(pulses_repel(&p, now));
    assert_int_equal(beat(2), WELL);
    assert_false(pulses_repel(&p, now));
}

static void test_jobs_take_their_time(void **state)
{
    (void)state;
    takes_us[JOBS] = 8000 * MS;
    for (int i = 0; i < 100; i++)
        assert_int_equal(beat(1), WELL);
    takes_us[JOBS] = NEVER;
    assert_int_equal(beat(20), STUCK);
}

static void test_slow(void **state)
{
    (void)state;
    beat(1);
    takes_us[LOG] = 300 * MS;
    assert_int_equal(beat(1), WELL);
    assert_int_equal(beat(1), SLOW);
    assert_string_equal(told.of[TROUBLE_SLOW].cause, "its thread commitlog took 0.3 s to answer");
    takes_us[LOG] = 150 * MS;
    assert_int_equal(beat(60), SLOW);
    takes_us[LOG] = 50 * MS;
    assert_int_equal(beat(21), WELL);
    takes_us[LOG] = 150 * MS;
    assert_int_equal(beat(60), WELL);
}

/* It is stopped for a minute while pulses are out, and control is the first to go on. */
static void test_a_process_that_was_stopped_is_well(void **state)
{
    (void)state;
    beat(1);
    now.us += 60000 * MS;
    for (int i = 0; i < THREADS; i++)
        takes_us[i] = NEVER;
    assert_int_equal(beat(1), WELL);
    memset(takes_us, 0, sizeof takes_us);
    for (int i = 0; i < 5; i++)
        assert_int_equal(beat(1), WELL);
}

static void test_what_shards_say(void **state)
{
    (void)state;
    beat(1);
    troubles_add(&p.threads[LOOP].message.troubles, TROUBLE_FULL, "shard %d", 1);
    assert_int_equal(beat(1), 1 << TROUBLE_FULL);
    assert_string_equal(told.of[TROUBLE_FULL].cause, "shard 1");
    assert_int_equal(beat(1), WELL);
}

static void test_bytes(void **state)
{
    (void)state;
    struct troubles t = {0}, back;
    struct buf b = {0};
    buf_u8(&b, 200); /* of a later program */
    buf_be64(&b, 1);
    buf_lstr(&b, bytes_str("unknown"));
    troubles_add(&t, TROUBLE_OVER, "%500s", "long");
    t.of[TROUBLE_OVER].since_s = 77;
    troubles_put(&b, &t);
    for (size_t n = 0; n <= b.n; n++) {
        troubles_get(bytes_of(b.p, n), &back);
        assert_int_equal(back.set, n == b.n ? t.set : 0);
    }
    assert_int_equal(back.of[TROUBLE_OVER].since_s, 77);
    assert_string_equal(back.of[TROUBLE_OVER].cause, t.of[TROUBLE_OVER].cause);
    buf_free(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_stuck, begin, end),
        cmocka_unit_test_setup_teardown(test_jobs_take_their_time, begin, end),
        cmocka_unit_test_setup_teardown(test_slow, begin, end),
        cmocka_unit_test_setup_teardown(test_a_process_that_was_stopped_is_well, begin, end),
        cmocka_unit_test_setup_teardown(test_what_shards_say, begin, end),
        cmocka_unit_test(test_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
