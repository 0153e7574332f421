// Background jobs spare the clients: rests between steps, unless one is urgent.
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { ROWS = 17000 }; /* three steps */

struct bench {
    struct world w;
    struct client c;
    struct jobs jobs;
    struct message_flush flush;
    struct now now;
};

/* A shard with rows in its memtable, and a flush of them that is ours to step. */
static void begin(struct bench *b)
{
    char text[100];
    world_start(&b->w);
    client_open(&b->c, &b->w, 0, 4);
    client_query(&b->c, "CREATE KEYSPACE k WITH replication = "
                        "{'class': 'SimpleStrategy', 'replication_factor': 1}");
    client_query(&b->c, "CREATE TABLE k.t (a int, b int, PRIMARY KEY (a, b))");
    for (int i = 0; i < ROWS; i++) {
        snprintf(text, sizeof text, "INSERT INTO k.t (a, b) VALUES (1, %d)", i);
        client_query(&b->c, text);
    }
    struct store_stats stats;
    int shard = 0;
    while (store_stats(b->w.shards[shard].store, &stats), stats.memtable_bytes < ROWS)
        shard++;
    assert_true(shard < WORLD_SHARDS);
    jobs_init(&b->jobs);
    b->now = b->w.now;
    b->flush = (struct message_flush){.head = {.from = (uint16_t)shard, .verb = VERB_FLUSH},
                                      .job = store_flush_begin(b->w.shards[shard].store, b->w.now),
                                      .share = JOB_SHARE_HALF};
    assert_non_null(b->flush.job);
    jobs_message(&b->jobs, &b->flush.head);
}

static bool step_after(struct bench *b, int64_t us)
{
    b->now.mono.us += us;
    return jobs_step(&b->jobs, b->now);
}

/* The rest of the steps, each at once after its rest; their number. */
static int finish(struct bench *b)
{
    int steps = 0;
    for (; b->jobs.flushes.head; steps++) {
        struct mono_us due = jobs_deadline(&b->jobs);
        step_after(b, due.us > b->now.mono.us ? due.us - b->now.mono.us : 0);
    }
    struct message *reply = message_pop(&b->jobs.out);
    assert_ptr_equal(reply, &b->flush.head);
    assert_int_equal(reply->err, OK);
    store_flush_end(b->w.shards[reply->to].store, b->flush.job, OK);
    jobs_free(&b->jobs);
    struct answer a = client_query(&b->c, "SELECT a FROM k.t");
    assert_int_equal(answer_rows(&a), ROWS);
    client_close(&b->c);
    world_stop(&b->w);
    return steps;
}

static void rests_as_long_as_it_worked(void **state)
{
    (void)state;
    struct bench b;
    begin(&b);
    assert_true(step_after(&b, 0));
    assert_true(jobs_deadline(&b.jobs).us <= b.now.mono.us);
    assert_false(step_after(&b, 3000)); /* the step took 3 ms */
    assert_int_equal(jobs_deadline(&b.jobs).us, b.now.mono.us + 3000);
    assert_false(step_after(&b, 2999));
    assert_true(step_after(&b, 1));
    /* A step that took very long is not rested from as long. */
    assert_false(step_after(&b, 10000000));
    assert_true(jobs_deadline(&b.jobs).us <= b.now.mono.us + 100000);
    assert_int_equal(finish(&b), 1);
}

/* Streams rows of a partition into its shard until that flushes them, and returns the share of the
 * flush. */
static uint32_t share_of_streamed(struct world *w, struct shard *s, struct bytes mutation)
{
    w->jobs_stuck = true;
    while (store_write_copied(s->store, mutation) == OK)
        ;
    world_pump(w);
    assert_true(s->flush_out && s->flush_of_copied);
    uint32_t share = s->flush.share;
    w->jobs_stuck = false;
    world_pump(w);
    assert_false(s->flush_out);
    return share;
}

static void streaming_rests_only_for_clients(void **state)
{
    (void)state;
    static struct world w;
    struct client c;
    struct buf mutation = {0};
    struct bytes pk = bytes_str("p");
    world_start(&w);
    client_open(&c, &w, 0, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = "
                     "{'class': 'SimpleStrategy', 'replication_factor': 1}");
    client_query(&c, "CREATE TABLE k.t (a text PRIMARY KEY)");
    struct shard *s = &w.shards[topology_shard(&w.node.topology, token_of_key(pk))];
    mutation_begin(&mutation, schema_table(s->host.schema, bytes_str("k"), bytes_str("t")),
                   w.now.wall, pk);
    (void)share_of_streamed(&w, s, buf_bytes(&mutation));
    assert_int_equal(share_of_streamed(&w, s, buf_bytes(&mutation)), JOB_SHARE_ALL);
    client_query(&c, "SELECT a FROM k.t WHERE a = 'p'");
    assert_int_equal(share_of_streamed(&w, s, buf_bytes(&mutation)), JOB_SHARE_HALF);
    buf_free(&mutation);
    client_close(&c);
    world_stop(&w);
}

static void does_not_rest_when_urgent(void **state)
{
    (void)state;
    struct bench b;
    begin(&b);
    assert_true(step_after(&b, 0));
    assert_false(step_after(&b, 3000));
    assert_true(jobs_deadline(&b.jobs).us > b.now.mono.us);
    b.flush.urgent = true;
    assert_true(jobs_deadline(&b.jobs).us <= b.now.mono.us);
    assert_true(step_after(&b, 0));
    assert_int_equal(finish(&b), 1);
}

/* Requests wait while ranges are emptied that the node has again. */
static void does_not_rest_before_urgent_emptying(void **state)
{
    (void)state;
    struct jobs jobs;
    struct message_purge step = {.head = {.verb = VERB_PURGE}};
    jobs_init(&jobs);
    jobs.rest.us = 1000;
    jobs_message(&jobs, &step.head);
    assert_int_equal(jobs_deadline(&jobs).us, 1000);
    step.urgent = true;
    assert_int_equal(jobs_deadline(&jobs).us, 0);
    jobs_free(&jobs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rests_as_long_as_it_worked),
        cmocka_unit_test(streaming_rests_only_for_clients),
        cmocka_unit_test(does_not_rest_when_urgent),
        cmocka_unit_test(does_not_rest_before_urgent_emptying),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
