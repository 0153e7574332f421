// Background jobs spare the clients: rests between steps, unless one is urgent.
/* Tiers: quick, and long with sanitizers. */
#include "tests/unit/node/world.h"

#include "server/shard/admin_call.h"
#include "server/shard/compaction_history.h"
#include "storage/jobs/scrub.h"
#include "storage/runs/runs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { ROWS = 17000 }; /* three steps */

/* A job thread, and a job for it that takes some steps. */
struct bench {
    struct jobs jobs;
    struct file_job job;
    int steps_left;
    struct now now;
};

static err_t count_down(struct file_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    (void)budget_us;
    (void)fail;
    *done = --container_of(j, struct bench, job)->steps_left == 0;
    return OK;
}

static const struct file_job_calls flush_calls = {.class = JOB_CLASS_FLUSH, .step = count_down},
                                   cleanup_calls = {.class = JOB_CLASS_MAINTENANCE,
                                                    .step = count_down};

static void send(struct bench *b, const struct file_job_calls *calls, int steps)
{
    b->job = (struct file_job){.head.verb = VERB_JOB, .calls = calls, .share = JOB_SHARE_HALF};
    b->steps_left = steps;
    jobs_message(&b->jobs, &b->job.head);
}

static void begin(struct bench *b, const struct file_job_calls *calls)
{
    b->now = (struct now){.mono = {1000000}};
    jobs_init(&b->jobs);
    send(b, calls, 3);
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
    for (; b->steps_left; steps++) {
        struct mono_us due = jobs_deadline(&b->jobs);
        step_after(b, due.us > b->now.mono.us ? due.us - b->now.mono.us : 0);
    }
    struct message *reply = message_pop(&b->jobs.out);
    assert_ptr_equal(reply, &b->job.head);
    assert_int_equal(reply->err, OK);
    jobs_free(&b->jobs);
    return steps;
}

static void rests_as_long_as_it_worked(void **state)
{
    (void)state;
    struct bench b;
    begin(&b, &flush_calls);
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
    w->now.mono.us += 1000000;
    w->jobs_stuck = true;
    while (store_write_copied(s->store, mutation) == OK)
        ;
    world_pump(w);
    assert_true(s->flush_work && s->flush_of_copied);
    uint32_t share = s->flush.share;
    w->jobs_stuck = false;
    world_pump(w);
    assert_false(s->flush_work);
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
    for (int i = 0; i < 2; i++) {
        begin(&b, i ? &cleanup_calls : &flush_calls);
        assert_true(step_after(&b, 0));
        assert_false(step_after(&b, 3000));
        assert_true(jobs_deadline(&b.jobs).us > b.now.mono.us);
        b.job.is_urgent = true;
        assert_true(jobs_deadline(&b.jobs).us <= b.now.mono.us);
        assert_true(step_after(&b, 0));
        assert_int_equal(finish(&b), 1);
    }
}

static bool always(const struct file_job *j)
{
    (void)j;
    return true;
}

/* Every slice of a sweep is urgent, and clients must not wait behind it for a core. */
static void keeps_its_core_only_for_writes(void **state)
{
    (void)state;
    static const struct file_job_calls delaying = {
        .class = JOB_CLASS_FLUSH, .step = count_down, .delays_writes = always};
    struct bench b;
    for (int i = 0; i < 2; i++) {
        begin(&b, i ? &delaying : &flush_calls);
        b.job.is_urgent = true;
        assert_true(step_after(&b, 0));
        assert_int_equal(b.jobs.is_hurried, i);
        finish(&b);
    }
}

static void idle_time_earns_no_rest(void **state)
{
    (void)state;
    struct bench b;
    begin(&b, &flush_calls);
    while (jobs_deadline(&b.jobs).us != MONO_NEVER.us)
        step_after(&b, 1000);
    assert_ptr_equal(message_pop(&b.jobs.out), &b.job.head);
    send(&b, &flush_calls, 3);
    assert_true(step_after(&b, 1000000));
    finish(&b);
}

static int key_in_shard(const struct world *w, uint16_t shard)
{
    uint8_t key[4] = {0};
    while (topology_shard(&w->node.topology, token_of_key(bytes_of(key, 4))) != shard)
        key[3]++;
    return key[3];
}

static void insert(struct client *c, uint16_t shard, int row, int value_bytes)
{
    struct buf text = {0};
    buf_printf(&text, "INSERT INTO k.t (a, b, v) VALUES (%d, %d, '%0*d')%c",
               key_in_shard(c->w, shard), row, value_bytes, 0, 0);
    client_query(c, (const char *)text.p);
    buf_free(&text);
}

/* Each shard has one run. */
static void start_with_runs(struct world *w, struct client *c)
{
    static struct run_policy policy;
    policy = run_policy_default(0);
    policy.table_bytes_min = 0;
    policy.dense_permille = 1 << 20;
    world_start(w);
    w->runs = &policy;
    world_power_loss(w, 1);
    client_open(c, w, 0, 4);
    client_query(c, "CREATE KEYSPACE k WITH replication = "
                    "{'class': 'SimpleStrategy', 'replication_factor': 1}");
    client_query(c, "CREATE TABLE k.t (a int, b int, v text, PRIMARY KEY (a, b))");
    for (uint16_t i = 0; i < 2 * WORLD_SHARDS; i++) {
        insert(c, i / 2, i, 10);
        w->shards[i / 2].flush_now = true;
        world_advance(w, 1000000);
    }
}

/* Each shard has a sweep waiting at the one merge thread, and the last one's memtable fills up. */
static void the_sweep_that_holds_up_a_flush_goes_first(void **state)
{
    (void)state;
    enum { LAST = WORLD_SHARDS - 1 };
    struct world w;
    struct client c;
    start_with_runs(&w, &c);
    w.merges_stuck = true;
    for (uint16_t i = 0; i < WORLD_SHARDS; i++) {
        assert_true(store_sweep_ask(w.shards[i].store, NULL, NULL));
        world_advance(&w, 1000000);
    }
    for (int row = 0; !run_job_holds_up_flush(w.shards[LAST].runs.slice); row++) {
        assert_true(row < 1000);
        insert(&c, LAST, row, 100000);
    }
    struct turn *merges = &w.turns[WORLD_MERGES];
    turn_deliver(merges);
    assert_true(jobs_step(turn_jobs(merges), w.now));
    assert_ptr_equal(turn_jobs(merges)->out.head, &w.shards[LAST].runs.job.head);
    w.merges_stuck = false;
    client_close(&c);
    world_stop(&w);
}

static void a_flush_does_not_hasten_the_retry_of_a_sweep(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    start_with_runs(&w, &c);
    struct shard *s = &w.shards[0];
    w.merges_stuck = true;
    assert_true(store_sweep_ask(s->store, NULL, NULL));
    world_advance(&w, 1000000);
    message_reply(&w.queue, message_pop(turn_local(&w.turns[WORLD_MERGES])), ERR_DISK_FULL);
    insert(&c, 0, 0, 10);
    s->flush_now = true;
    world_advance(&w, 500000);
    assert_false(s->flush_now || s->flush_work);
    assert_null(s->runs.slice);
    world_advance(&w, 500000);
    assert_non_null(s->runs.slice);
    w.merges_stuck = false;
    client_close(&c);
    world_stop(&w);
}

static void the_history_keeps_the_newest_compactions(void **state)
{
    (void)state;
    struct world w;
    world_start(&w);
    for (uint64_t i = 0; i < COMPACTION_HISTORY_MAX + 3; i++)
        compaction_history_add(&w.shards[0], "Major compaction", NULL, i, 0);
    const json_t *history = w.shards[0].compaction_history;
    assert_int_equal(json_array_size(history), COMPACTION_HISTORY_MAX);
    assert_int_equal(number_at(json_array_get(history, 0), "bytes_in"), 3);
    world_stop(&w);
}

/* Shard 0 has so many rows in its data file that a walk takes several steps. */
static void start_with_stored_rows(struct world *w, struct client *c)
{
    world_start(w);
    client_open(c, w, 0, 4);
    client_query(c, "CREATE KEYSPACE k WITH replication = "
                    "{'class': 'SimpleStrategy', 'replication_factor': 1}");
    client_query(c, "CREATE TABLE k.t (a int, b int, v text, PRIMARY KEY (a, b)) "
                    "WITH compression = {'enabled': false}");
    for (int row = 0; row < ROWS; row++)
        insert(c, 0, row, 500);
    w->shards[0].flush_now = true;
    world_advance(w, 1000000);
    assert_false(w->shards[0].flush_work);
}

static struct message_admin asked;
static bool is_answered;

static void take_answer(struct sender *sender, struct message *m)
{
    (void)sender;
    assert_int_equal(m->err, OK);
    json_decref(asked.result);
    arena_free(&asked.arena);
    is_answered = true;
}

/* Asks shard 0. Jobs then move only with step_and_rest(). */
static void ask(struct world *w, enum admin_call_kind call)
{
    static struct sender sender = {.reply = take_answer};
    asked =
        (struct message_admin){.head = {.sender = &sender, .verb = VERB_ADMIN, .needs_reply = true},
                               .call = call,
                               .fail.arena = &asked.arena};
    arena_init(&asked.arena, 0);
    is_answered = false;
    w->jobs_stuck = true;
    message_push(&w->queue, &asked.head);
    world_pump(w);
}

/* Takes one step of a job, and returns true if a rest would follow it. */
static bool step_and_rest(struct world *w)
{
    struct turn *t = &w->turns[WORLD_JOBS];
    struct jobs *jobs = turn_jobs(t);
    turn_deliver(t);
    jobs->began = MONO_NEVER;
    jobs->rest = w->now.mono;
    assert_true(jobs_step(jobs, w->now));
    for (struct message *m; (m = message_pop(&jobs->out));)
        message_push(&w->queue, m);
    world_advance(w, 100000);
    return job_rest_us(1000, jobs->share) > 0;
}

static void check_rests_only_for_clients(enum admin_call_kind call)
{
    static struct world w;
    struct client c;
    start_with_stored_rows(&w, &c);
    ask(&w, call);
    step_and_rest(&w);
    insert(&c, 0, 0, 1); /* this counts from the step after the next */
    assert_false(step_and_rest(&w));
    assert_true(step_and_rest(&w));
    assert_false(step_and_rest(&w));
    while (!is_answered)
        step_and_rest(&w);
    w.jobs_stuck = false;
    client_close(&c);
    world_stop(&w);
}

static void compaction_rests_only_for_clients(void **state)
{
    (void)state;
    check_rests_only_for_clients(ADMIN_PURGE);
    check_rests_only_for_clients(ADMIN_COMPACT);
}

static int steps_of_purge(struct world *w)
{
    int steps = 0;
    for (ask(w, ADMIN_PURGE); !is_answered; steps++)
        step_and_rest(w);
    w->jobs_stuck = false;
    return steps;
}

static void a_command_does_not_wait_for_the_background_walk(void **state)
{
    (void)state;
    static struct world w;
    struct client c;
    start_with_stored_rows(&w, &c);
    int with_scrub = steps_of_purge(&w), without_scrub = steps_of_purge(&w);
    assert_true(with_scrub > without_scrub);
    for (int scrubs = 0; scrubs <= 1; scrubs++) {
        for (int i = 1; i < WORLD_SHARDS; i++)
            w.shards[i].purge_due = MONO_NEVER;
        world_advance(&w, scrubs ? SCRUB_PERIOD_S * 1000000ll : w.node.purge_period_us);
        assert_true(w.shards[0].purge_walking);
        assert_int_equal(steps_of_purge(&w), scrubs ? with_scrub : without_scrub);
    }
    client_close(&c);
    world_stop(&w);
}

/* Returns how long the next background walk of shard 0 takes, with its scrub. Its jobs stand still
 * for stuck_ms after the first step. */
static int64_t walk_ms(struct world *w, int64_t stuck_ms)
{
    for (int i = 1; i < WORLD_SHARDS; i++)
        w->shards[i].purge_due = MONO_NEVER;
    world_advance(w, SCRUB_PERIOD_S * 1000000ll);
    int64_t ms = 0;
    for (; w->shards[0].purge_walking; ms += 100) {
        w->jobs_stuck = ms < stuck_ms;
        world_advance(w, 100000);
    }
    return ms;
}

/* A shorter limit stands for more data. Partitions of one row need the most steps. */
static void a_walk_is_paced_by_its_size(void **state)
{
    (void)state;
    static struct world w;
    struct client c;
    char text[80];
    world_start(&w);
    client_open(&c, &w, 0, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = "
                     "{'class': 'SimpleStrategy', 'replication_factor': 1}");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY)");
    for (int row = 0; row < WORLD_SHARDS * 10000; row++) {
        snprintf(text, sizeof text, "INSERT INTO k.t (a) VALUES (%d)", row);
        client_query(&c, text);
    }
    w.shards[0].flush_now = true;
    world_advance(&w, 1000000);
    steps_of_purge(&w);
    int64_t steps = steps_of_purge(&w);
    assert_in_range(walk_ms(&w, 0), (steps - 1) * 1000, (steps + 2) * 1000);
    for (int64_t limit_ms = 40000; limit_ms > 2000; limit_ms /= 2) {
        w.shards[0].walk.whole_us = limit_ms * 1000;
        assert_in_range(walk_ms(&w, 0), limit_ms / 2, limit_ms * 6 / 5);
        assert_in_range(walk_ms(&w, limit_ms / 2), limit_ms / 2, limit_ms * 6 / 5);
    }
    client_close(&c);
    world_stop(&w);
}

/* Returns the size at which the memtable of shard 0 is flushed. */
static size_t bytes_at_flush(struct client *c)
{
    struct shard *s = &c->w->shards[0];
    struct store_stats stats;
    c->w->jobs_stuck = true;
    for (int row = 0; !s->flush_work; row++)
        insert(c, 0, row, 8);
    store_stats(s->store, &stats);
    c->w->jobs_stuck = false;
    world_advance(c->w, 1000000);
    return stats.frozen_bytes;
}

static void index_entries_fill_a_memtable_sooner(void **state)
{
    (void)state;
    static struct world w;
    struct client c;
    start_with_stored_rows(&w, &c);
    size_t plain = bytes_at_flush(&c);
    client_query(&c, "CREATE INDEX ON k.t (v)");
    for (int flush = 0; flush < 2; flush++)
        assert_in_range(bytes_at_flush(&c), plain / 4, plain * 2 / 3);
    client_close(&c);
    world_stop(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rests_as_long_as_it_worked),
        cmocka_unit_test(streaming_rests_only_for_clients),
        cmocka_unit_test(compaction_rests_only_for_clients),
        cmocka_unit_test(a_command_does_not_wait_for_the_background_walk),
        cmocka_unit_test(a_walk_is_paced_by_its_size),
        cmocka_unit_test(index_entries_fill_a_memtable_sooner),
        cmocka_unit_test(does_not_rest_when_urgent),
        cmocka_unit_test(keeps_its_core_only_for_writes),
        cmocka_unit_test(idle_time_earns_no_rest),
        cmocka_unit_test(the_sweep_that_holds_up_a_flush_goes_first),
        cmocka_unit_test(a_flush_does_not_hasten_the_retry_of_a_sweep),
        cmocka_unit_test(the_history_keeps_the_newest_compactions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
