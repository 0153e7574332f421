/* The reads that a batch needs before it can write. The test answers for the other replica. */
#include "server/execute/prior_reads.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { PARTITIONS = 2 * PRIOR_READS_AT_ONCE + 3, SHARD = 1 };

static struct world w;
static struct client c;
static struct message *held[PARTITIONS];
static uint32_t held_count, reads, writes;

static void remote(struct world *world, struct message *m)
{
    if (m->verb == VERB_WRITE) {
        writes++;
        message_reply(&world->queue, m, OK);
        return;
    }
    assert_int_equal(m->verb, VERB_READ);
    assert_true(reads++ < PARTITIONS);
    held[held_count++] = m;
}

/* Answers the newest read. The table is empty. */
static void answer_one(err_t err)
{
    struct message *m = held[--held_count];
    struct message_read *r = container_of(m, struct message_read, head);
    if (err == OK && r->digest_wanted)
        assert_int_equal(coord_read_digest(r), OK);
    message_reply(&w.queue, m, err);
    world_pump(&w);
}

static void answer_all(void)
{
    while (held_count)
        answer_one(OK);
}

static int begin(void **state)
{
    (void)state;
    world_start(&w);
    w.remote = remote;
    held_count = reads = writes = 0;
    client_open(&c, &w, SHARD, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 2}");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY, l list<int>)");
    return 0;
}

static int end(void **state)
{
    (void)state;
    assert_int_equal(w.shards[SHARD].host.requests_count, 0);
    client_close(&c);
    world_stop(&w);
    return 0;
}

/* Removes the element i from the list of each partition i. */
static void send_batch(const char *level)
{
    struct buf text = {0};
    buf_printf(&text, "BEGIN UNLOGGED BATCH USING CONSISTENCY %s ", level);
    for (int i = 0; i < PARTITIONS; i++)
        buf_printf(&text, "UPDATE k.t SET l = l - [%d] WHERE a = %d; ", i, i);
    buf_printf(&text, "APPLY BATCH%c", 0);
    client_query_send(&c, (const char *)text.p);
    buf_free(&text);
}

static void send_batch_to_both(void)
{
    world_show_neighbour(&w, true);
    send_batch("ALL");
    assert_false(client_receive(&c).arrived);
}

static void assert_answered(uint8_t opcode)
{
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    assert_int_equal(a.e.opcode, opcode);
}

static void partitions_are_read_concurrently_up_to_the_limit(void **state)
{
    (void)state;
    send_batch_to_both();
    assert_int_equal(held_count, PRIOR_READS_AT_ONCE);
    answer_one(OK);
    assert_int_equal(held_count, PRIOR_READS_AT_ONCE);
    while (held_count > 1)
        answer_one(OK);
    assert_int_equal(reads, PARTITIONS);
    assert_false(client_receive(&c).arrived); /* the very first read is still missing */
    answer_one(OK);
    assert_answered(OPCODE_RESULT);
}

static void each_partition_is_changed_by_its_own_rows(void **state)
{
    (void)state;
    char text[100];
    for (int i = 0; i < PARTITIONS; i++) {
        snprintf(text, sizeof text, "INSERT INTO k.t (a, l) VALUES (%d, [%d, -1, %d])", i, i, i);
        client_query(&c, text);
    }
    send_batch("ONE");
    assert_answered(OPCODE_RESULT);
    for (int i = -1; i < PARTITIONS; i++) {
        snprintf(text, sizeof text, "SELECT a FROM k.t WHERE l CONTAINS %d ALLOW FILTERING", i);
        struct answer a = client_query(&c, text);
        assert_int_equal(answer_rows(&a), i < 0 ? PARTITIONS : 0);
    }
}

/* The request has failed while reads were running. It stays until they are back. */
static void assert_given_up(void)
{
    assert_answered(OPCODE_ERROR);
    assert_int_equal(w.shards[SHARD].host.requests_count, 1);
    answer_all();
    assert_false(client_receive(&c).arrived);
    assert_int_equal(reads, PRIOR_READS_AT_ONCE);
    assert_int_equal(writes, 0);
}

static void one_failed_read_fails_the_write_at_once(void **state)
{
    (void)state;
    send_batch_to_both();
    answer_one(ERR_CORRUPT);
    assert_given_up();
}

static void answers_after_the_timeout_begin_nothing(void **state)
{
    (void)state;
    send_batch_to_both();
    world_advance(&w, w.shards[SHARD].host.limits->write_timeout_us);
    assert_given_up();
}

static void too_few_replicas_fail_the_write_before_anything_is_sent(void **state)
{
    (void)state;
    world_show_neighbour(&w, false);
    send_batch("ALL");
    assert_answered(OPCODE_ERROR);
    assert_int_equal(reads + writes, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(partitions_are_read_concurrently_up_to_the_limit),
        TEST(each_partition_is_changed_by_its_own_rows),
        TEST(one_failed_read_fails_the_write_at_once),
        TEST(answers_after_the_timeout_begin_nothing),
        TEST(too_few_replicas_fail_the_write_before_anything_is_sent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
