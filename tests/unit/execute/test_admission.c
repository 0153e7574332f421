/* Which connections are ended so that others can be served, whatever their protocol. */
#include "server/execute/admission.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { MIB = 1 << 20, CLIENTS = 100, TICK_US = 250 * 1000 };

static struct client {
    struct caller caller;
    size_t held_bytes, bytes_per_tick;
    bool is_logging_in;
} clients[CLIENTS];
static const struct topology topology = {.shards = 2};
static struct node_admission node;
static struct request_limits limits;
static struct execute_access rules;
static struct execute_host host, other_host;

static void end(struct caller *c)
{
    c->closing = true;
}

static bool is_logging_in(const struct caller *c)
{
    return container_of(c, struct client, caller)->is_logging_in;
}

static size_t transfer_bytes(const struct caller *c)
{
    return c->closing ? 0 : container_of(c, struct client, caller)->held_bytes;
}

static int setup(void **state)
{
    (void)state;
    static const struct caller_calls calls = {
        .end = end, .is_logging_in = is_logging_in, .transfer_bytes = transfer_bytes};
    memset(&node, 0, sizeof node);
    rules = (struct execute_access){0};
    limits = (struct request_limits){.memory_bytes_max = 64 * MIB,
                                     .node_memory_bytes = 128 * MIB,
                                     .request_timeout_us = 10 * 1000000,
                                     .admission = &node};
    other_host = host = (struct execute_host){
        .topology = &topology, .limits = &limits, .access = &rules, .now.mono.us = 1000000};
    list_init(&host.callers);
    newcomers_init(&host.newcomers, 0);
    for (size_t i = 0; i < CLIENTS; i++) {
        clients[i] = (struct client){.caller = {.host = &host, .calls = &calls, .address = "::1"}};
        list_push_back(&host.callers, &clients[i].caller.link);
    }
    return 0;
}

/* Returns how many clients have been ended after so many seconds. */
static size_t run(int seconds, bool others_wait)
{
    size_t ended = 0;
    for (int tick = 0; tick < seconds * 1000000 / TICK_US; tick++) {
        host.now.mono.us += TICK_US;
        other_host.now = host.now;
        if (others_wait)
            admission_note_waiting(&other_host);
        for (size_t i = 0; i < CLIENTS; i++)
            clients[i].caller.moved_bytes += clients[i].bytes_per_tick;
        admission_tick(&host);
    }
    for (size_t i = 0; i < CLIENTS; i++)
        ended += clients[i].caller.closing;
    return ended;
}

static void test_slow_ones_go_only_when_others_starve(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        clients[i].held_bytes = (i ? 15 : 1) * MIB;
        clients[i].bytes_per_tick = i == 1 ? MIB : 10000;
    }
    assert_int_equal(run(5, false), 0);
    /* A large one goes, which leaves them a quarter of the shard's share. */
    assert_int_equal(run(1, true), 1);
    assert_true(clients[2].caller.closing);
    /* The shortage lasts. Only the one that keeps up stays. */
    assert_int_equal(run(5, true), 3);
    assert_false(clients[1].caller.closing);
}

static void test_full_memory_is_freed_before_anybody_asks(void **state)
{
    (void)state;
    for (size_t i = 0; i < 64; i++)
        clients[i].held_bytes = MIB;
    host.callers_bytes = 64 * MIB;
    assert_int_equal(run(1, false), 0);
    assert_int_equal(run(2, false), 48);
}

static void test_a_pause_of_the_node_blames_nobody(void **state)
{
    (void)state;
    clients[0].held_bytes = 60 * MIB;
    host.now.mono.us += 60 * 1000000;
    assert_int_equal(run(1, true), 0);
}

static void test_newcomers_leave_descriptors_to_others(void **state)
{
    (void)state;
    limits.descriptors_max = 160;
    for (size_t i = 0; i < CLIENTS; i++)
        admission_greet(&clients[i].caller);
    assert_int_equal(run(20, false), CLIENTS - 40);
    /* Only a login has a time limit. */
    rules.authenticates = true;
    clients[98].is_logging_in = true;
    admission_know(&clients[99].caller);
    assert_int_equal(run(1, false), CLIENTS - 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_slow_ones_go_only_when_others_starve, setup),
        cmocka_unit_test_setup(test_full_memory_is_freed_before_anybody_asks, setup),
        cmocka_unit_test_setup(test_a_pause_of_the_node_blames_nobody, setup),
        cmocka_unit_test_setup(test_newcomers_leave_descriptors_to_others, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
