/* Requests whose functions pause, and what can happen meanwhile. Each look at the clock takes a
 * millisecond, so a turn has one slice. */
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { ROWS = 40, OVERLOADED = 0x1001, WRITE_TIMEOUT = 0x1100, READ_TIMEOUT = 0x1200 };

static struct world w;
static struct client c, other;
static struct mono_us (*world_clock)(const struct turn *t);

static struct mono_us slow_clock(const struct turn *t)
{
    (void)t;
    return (struct mono_us){w.now.mono.us += 1000};
}

static int begin(void **state)
{
    (void)state;
    char text[100];
    world_start(&w);
    w.node.limits.functions = (struct function_limits){INT32_MAX, INT32_MAX};
    client_open(&c, &w, 0, 4);
    client_open(&other, &w, 1, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 1}");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY, v int)");
    client_query(&c, "CREATE FUNCTION k.spin(n int) RETURNS NULL ON NULL INPUT RETURNS int "
                     "LANGUAGE java AS 'for (int i = 0; i != n; i++); return n;'");
    for (int i = 0; i < ROWS; i++) {
        snprintf(text, sizeof text, "INSERT INTO k.t (a, v) VALUES (%d, 300)", i);
        client_query(&c, text);
    }
    return 0;
}

static int end(void **state)
{
    (void)state;
    client_close(&c);
    client_close(&other);
    world_stop(&w);
    return 0;
}

static void take_turns(int count)
{
    struct turn *loop = &w.turns[0];
    world_clock = loop->clock;
    loop->clock = slow_clock;
    for (int i = 0; i < count; i++) {
        turn_begin(loop, w.now);
        turn_tick(loop);
        assert_true(turn_work(loop));
        (void)turn_end(loop);
    }
    loop->clock = world_clock;
}

static void send_until_it_pauses(const char *query)
{
    client_query_send(&c, query);
    for (int i = 0; i < 100 && w.shards[0].host.paused_count == 0; i++)
        take_turns(1);
    assert_int_equal(w.shards[0].host.paused_count, 1);
}

static uint32_t error_of(struct answer a)
{
    assert_int_equal(a.e.opcode, OPCODE_ERROR);
    return load_be32(a.body.p);
}

static void others_are_served_during_a_call(void **state)
{
    (void)state;
    send_until_it_pauses("SELECT k.spin(1000000) FROM k.t WHERE a = 1");
    client_query_send(&other, "SELECT v FROM k.t WHERE a = 1");
    take_turns(4);
    assert_true(session_is_answered(other.session) && !session_is_answered(c.session));
    struct answer a = client_receive(&c);
    assert_int_equal(load_be32(a.body.p + a.body.n - 4), 1000000);
}

/* The other shards' replies arrive during the pauses. */
static void many_short_calls_pause_too(void **state)
{
    (void)state;
    send_until_it_pauses("SELECT sum(k.spin(k.spin(k.spin(v)))) FROM k.t");
    struct answer a = client_receive(&c);
    assert_int_equal(load_be32(a.body.p + a.body.n - 4), ROWS * 300);
}

static void the_request_has_its_timeout(void **state)
{
    (void)state;
    send_until_it_pauses("SELECT k.spin(-1) FROM k.t WHERE a = 1");
    w.now.mono.us += 60 * 1000 * 1000;
    take_turns(1);
    assert_int_equal(error_of(client_receive(&c)), READ_TIMEOUT);
    send_until_it_pauses("INSERT INTO k.t (a, v) VALUES (-1, k.spin(-1))");
    w.now.mono.us += 60 * 1000 * 1000;
    take_turns(1);
    assert_int_equal(error_of(client_receive(&c)), WRITE_TIMEOUT);
}

static void a_call_ends_when_its_client_has_gone(void **state)
{
    (void)state;
    send_until_it_pauses("SELECT k.spin(-1) FROM k.t");
    client_close(&c);
    take_turns(10);
    assert_int_equal(w.shards[0].host.requests_count, 0);
    client_open(&c, &w, 0, 4);
}

/* The statement runs until its first pause before anything else has a turn. */
static void its_table_is_dropped_meanwhile(void **state)
{
    (void)state;
    client_query_send(&c, "INSERT INTO k.t (a, v) VALUES (-1, k.spin(300000))");
    client_query_send(&other, "DROP TABLE k.t");
    w.turns[0].clock = slow_clock;
    struct answer a = client_receive(&c);
    assert_int_equal(error_of(a), 0x2200);
    assert_non_null(memmem(a.body.p, a.body.n, "was dropped", 11));
}

static void paused_calls_count_as_memory(void **state)
{
    (void)state;
    client_query(&c,
                 "CREATE FUNCTION k.hog(n int) RETURNS NULL ON NULL INPUT RETURNS int LANGUAGE "
                 "java AS 'long[] x = new long[100000]; for (int i = 0; i != n; i++); return n;'");
    w.node.limits.memory_bytes_max = 1 << 20;
    for (int i = 0; i < 2; i++)
        client_query_send(&c, "SELECT k.hog(1000000) FROM k.t WHERE a = 1");
    assert_int_equal(error_of(client_receive(&c)), OVERLOADED);
    assert_int_equal(client_receive(&c).e.opcode, OPCODE_RESULT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(others_are_served_during_a_call), TEST(many_short_calls_pause_too),
        TEST(the_request_has_its_timeout),     TEST(a_call_ends_when_its_client_has_gone),
        TEST(its_table_is_dropped_meanwhile),  TEST(paused_calls_count_as_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
