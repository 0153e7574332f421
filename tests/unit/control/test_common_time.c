/* A node's time, while its own clock and those of two peers step. */
#include "server/control/common_time.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define S    INT64_C(1000000)
#define HOUR (3600 * S)
#define TRUE (1700000000 * S) /* the offset of a clock that is right */

static struct common_time t;
static struct mono_us now;
static struct common_time_role role;
static int64_t own_us, peers_us[2]; /* by which they are wrong */
static int heard_count;

static struct now system_now(void)
{
    return (struct now){now, {now.us + TRUE + own_us}};
}

static void begin(uint32_t members_count, int64_t wrong_us)
{
    common_time_free(&t);
    now.us = 100 * S;
    own_us = wrong_us;
    peers_us[0] = peers_us[1] = 0;
    heard_count = (int)members_count - 1;
    role = (struct common_time_role){.members_count = members_count};
    common_time_init(&t, system_now());
}

static struct address peer(int i)
{
    return (struct address){.ip = {127, 0, 0, (uint8_t)i}, .ip_bytes = 4, .port = 7000};
}

/* Returns by how much the node's time is wrong after so many half seconds. */
static int64_t after(int looks)
{
    while (looks-- > 0) {
        now.us += S / 2;
        for (int i = 0; i < heard_count; i++)
            common_time_hear(&t, now, peer(i), true, (uint64_t)(now.us + TRUE + peers_us[i]));
        common_time_see(&t, system_now());
        common_time_judge(&t, now, role);
    }
    return t.offset_us - TRUE;
}

static void test_small_steps_are_followed(void **state)
{
    (void)state;
    begin(3, 0);
    own_us = 400;
    assert_int_equal(after(1), 0);
    for (own_us = 0; own_us > -3 * S; own_us -= 400000)
        assert_int_equal(after(1), own_us);
}

static void test_one_clock_is_not_believed(void **state)
{
    (void)state;
    static const int64_t steps[] = {2 * HOUR, -2 * HOUR, 3 * S, -300000 * HOUR};
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        begin(3, 0);
        own_us = steps[i];
        for (heard_count = 2; heard_count >= 0; heard_count--)
            assert_int_equal(after(200), 0);
        own_us = 0;
        heard_count = 2;
        peers_us[0] = steps[i];
        assert_int_equal(after(200), 0);
    }
}

static void test_all_step_together(void **state)
{
    (void)state;
    begin(3, 0);
    after(5);
    own_us = peers_us[0] = 2 * HOUR;
    assert_int_equal(after(1), 2 * HOUR);
    own_us = peers_us[0] = 0;
    assert_int_equal(after(1), 0);
    /* Its own clock is the one that is left behind. */
    peers_us[0] = peers_us[1] = HOUR;
    assert_int_equal(after(4), 0);
    assert_int_equal(after(1), HOUR);
}

static void test_alone_or_one_of_two(void **state)
{
    (void)state;
    for (uint32_t count = 1; count <= 2; count++) {
        begin(count, 0);
        own_us = HOUR;
        assert_int_equal(after(20), 0);
        assert_false(t.is_contested);
        assert_int_equal(after(1), HOUR);
        assert_int_equal(t.is_contested, count == 2);
        own_us = 0;
        assert_int_equal(after(count == 2 ? 1 : 21), 0);
        assert_false(t.is_contested);
    }
}

static void test_a_start_compares(void **state)
{
    (void)state;
    begin(3, 17000 * HOUR);
    role.starts = true;
    heard_count = 1;
    assert_int_equal(after(1), own_us);
    assert_true(common_time_is_disputed(&t, now));
    heard_count = 2;
    assert_int_equal(after(1), 0);
    assert_false(common_time_is_disputed(&t, now));
    /* Who is new has no vote, and is not talked into its clock by waiting. */
    begin(2, -200000 * HOUR);
    role.starts = role.is_new = true;
    assert_int_equal(after(1), 0);
    role.starts = role.is_new = false;
    assert_int_equal(after(200), 0);
}

/* What has waited in its sockets while it was stopped for two minutes comes first. */
static void test_old_messages(void **state)
{
    (void)state;
    begin(3, 0);
    after(5);
    now.us += 120 * S;
    peers_us[0] = peers_us[1] = -120 * S;
    assert_int_equal(after(2), 0);
    peers_us[0] = peers_us[1] = 0;
    assert_int_equal(after(20), 0);
}

static void test_a_clock_may_say_anything(void **state)
{
    (void)state;
    static const uint64_t said[] = {0, INT64_MAX, UINT64_MAX, UINT32_MAX * (uint64_t)S};
    begin(3, 0);
    heard_count = 1;
    for (size_t i = 0; i < sizeof said / sizeof *said; i++) {
        common_time_hear(&t, now, peer(1), true, said[i]);
        common_time_hear(&t, now, peer(2), false, said[i]);
        common_time_hear(&t, now, peer(3), false, said[i]);
        assert_int_equal(after(8), 0);
    }
    common_time_free(&t);
}

static void test_a_start_alone_is_uncompared(void **state)
{
    (void)state;
    begin(3, 2 * HOUR);
    heard_count = 0;
    after(200);
    assert_true(t.is_uncompared);
    for (heard_count = 2; heard_count >= 0; heard_count -= 2) {
        assert_int_equal(after(200), 0);
        assert_false(t.is_uncompared || t.is_contested);
    }
    begin(1, 0);
    after(1);
    role.members_count = 2; /* a node joins */
    after(1);
    assert_false(t.is_uncompared);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_small_steps_are_followed),
        cmocka_unit_test(test_one_clock_is_not_believed),
        cmocka_unit_test(test_all_step_together),
        cmocka_unit_test(test_alone_or_one_of_two),
        cmocka_unit_test(test_a_start_compares),
        cmocka_unit_test(test_a_start_alone_is_uncompared),
        cmocka_unit_test(test_old_messages),
        cmocka_unit_test(test_a_clock_may_say_anything),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
