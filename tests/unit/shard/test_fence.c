/* A write passes the check of epochs when it comes, waits in its shard for memory, and meanwhile
 * its range goes to another node, which has copied it: it must not be applied here, where nobody
 * would find it, but go on to the other node. */
#include "tests/aborts.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { ROWS_MAX = 3000, VALUE = 8000 };

static void remote(struct world *w, struct message *m)
{
    uint32_t *writes = w->remote_ctx;
    *writes += m->verb == VERB_WRITE;
    message_reply(&w->queue, m, m->verb == VERB_WRITE ? OK : ERR_TIMED_OUT);
}

static void begin(struct world *w, struct client *c)
{
    client_open(c, w, 0, 4);
    client_query(c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                    "'replication_factor': 1}");
    client_query(c, "CREATE TABLE k.t (a int PRIMARY KEY, b text)");
}

/* Writes until one write waits for memory. */
static void fill(struct world *w, struct client *c)
{
    static char text[VALUE + 300];
    struct answer a = {.arrived = true};
    w->jobs_stuck = true;
    for (int i = 0; i < ROWS_MAX && a.arrived; i++) {
        int n = snprintf(text, sizeof text, "INSERT INTO k.t (a, b) VALUES (%d, '", i);
        memset(text + n, 'x', VALUE);
        memcpy(text + n + VALUE, "')", 3);
        client_query_send(c, text);
        a = client_receive(c);
    }
    assert_false(a.arrived);
}

static void test_a_write_that_waits_for_memory(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    uint32_t writes = 0;
    world_start(&w);
    w.remote = remote;
    w.remote_ctx = &writes;
    begin(&w, &c);
    world_show_owner(&w, true, 100);
    fill(&w, &c);
    assert_int_equal(writes, 0);
    world_show_owner(&w, false, 101);
    w.jobs_stuck = false;
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    assert_int_equal(writes, 1);
    client_close(&c);
    world_stop(&w);
}

/* Alters the table while a write of c waits for memory. Returns the answer to that write. */
static struct answer write_across(struct world *w, struct client *c, struct client *other,
                                  const char *alter)
{
    world_start(w);
    begin(w, c);
    fill(w, c);
    client_open(other, w, 1, 4);
    client_query(other, alter);
    w->jobs_stuck = false;
    struct answer a = client_receive(c);
    assert_true(a.arrived);
    return a;
}

/* Applied now, it would go past the rounds of the table. */
static void test_one_whose_table_becomes_transactional(void **state)
{
    (void)state;
    struct world w;
    struct client c, other;
    struct answer a =
        write_across(&w, &c, &other, "ALTER TABLE k.t WITH transactional_mode = 'full'");
    assert_int_equal(a.e.opcode, OPCODE_ERROR);
    assert_int_equal(load_be32(a.body.p), 0x1100); /* WRITE_TIMEOUT */
    client_close(&other);
    client_close(&c);
    world_stop(&w);
}

/* Applied as it is, it would be missing in the log. */
static void test_one_whose_table_gets_a_log(void **state)
{
    (void)state;
    struct world w;
    struct client c, other;
    struct answer a = write_across(&w, &c, &other, "ALTER TABLE k.t WITH cdc = {'enabled': true}");
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    a = client_query(&other, "SELECT count(*) FROM k.t_scylla_cdc_log");
    assert_int_equal(load_be64(a.body.p + a.body.n - 8), 1);
    client_close(&other);
    client_close(&c);
    world_stop(&w);
}

static void test_broken_invariants_are_found(void **state)
{
    (void)state;
    struct world w;
    world_start(&w);
    world_pump(&w);
    struct shard *s = &w.shards[0];
    /* A write is lost at the gate; writes are admitted although the log has failed. */
    assert_check_finds(shard_check_invariants(s), s->queued_writes++);
    assert_check_finds(shard_check_invariants(s), s->log_retry.us = 1);
    assert_check_finds(shard_check_invariants(s), s->file.writer = &s->flush);
    world_stop(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_write_that_waits_for_memory),
                                       cmocka_unit_test(test_one_whose_table_becomes_transactional),
                                       cmocka_unit_test(test_one_whose_table_gets_a_log),
                                       cmocka_unit_test(test_broken_invariants_are_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
