/* The order of compactions and sweeps, pausing them, and the throttle. */
#include "tests/unit/storage/runs_fixture.h"

#include "storage/horizon.h"
#include "storage/jobs/copy_job.h"
#include "storage/store_priv.h"

static struct run_policy usual(void)
{
    struct run_policy p = RUNS_ALWAYS;
    p.fan_in = 8;
    return p;
}

/* Eight small runs become one, and about eight of these a larger one. */
static void test_tiers(void **state)
{
    (void)state;
    struct bench *b = bench_new(usual());
    for (size_t i = 0; i < 73; i++) {
        put_run(b, 4 * i, 4 * i + 4, 2);
        run_all_jobs(b);
        assert_true(runs_of(b).count < 16);
    }
    assert_in_range(runs_of(b).compactions, 8 + 1, 9 + 1);
    assert_rows(b, 0, 4 * 73, 2);
    bench_free(b);
}

/* Few runs are left to the sweep. Many would leave no place for the runs of later flushes. */
static void test_many_runs_are_compacted_during_their_sweep(void **state)
{
    (void)state;
    for (int64_t count = 23; count <= 24; count++) {
        struct bench *b = bench_new(usual());
        for (int64_t i = 1; i < count; i++)
            put_run(b, 0, KEYS, 1 + i);
        delete_rows(b, 0, KEYS / 2, 100);
        node_flush(&b->node);
        uint64_t ticket = store_sweep_ask(b->node.store, table_of(b), NULL);
        while (store_sweep_is_pending(b->node.store, ticket)) {
            assert_true(node_run_job(&b->node));
            assert_rows(b, 0, KEYS / 2, NO_ROW);
            assert_rows(b, KEYS / 2, KEYS, count);
        }
        assert_int_equal(runs_of(b).compactions, count == 24);
        assert_int_equal(runs_of(b).count + run_files(b), 0);
        bench_free(b);
    }
}

static const struct table *compacted_table(struct bench *b)
{
    struct run_task task;
    size_t i = 0;
    assert_true(store_next_run_task(b->node.store, &i, &task) && !task.is_sweep);
    return task.table;
}

/* The table with the most runs gets the compaction, and loses it when it is paused. */
static void test_tables_share_the_compaction(void **state)
{
    (void)state;
    struct bench *b = bench_new(usual());
    node_table(&b->node, "other", NULL, NULL);
    const struct table *other = node_find(&b->node, "other");
    for (int64_t i = 0; i < 11; i++) {
        for (size_t key = 0; key < KEYS; key++)
            put_simple(&b->node, other, bytes_str(b->keys[key]), bytes_str("c"), 1 + i,
                       bytes_str("v"));
        put_run(b, 0, i < 8 ? KEYS : 0, 2 + i);
    }
    assert_true(node_run_job(&b->node));
    assert_ptr_equal(compacted_table(b), other);
    store_runs_pause(b->node.store, other, true);
    run_all_jobs(b);
    assert_int_equal(store_run_stats(b->node.store, table_of(b)).count, 1);
    assert_int_equal(store_run_stats(b->node.store, other).count, 10);
    assert_int_equal(run_files(b), 11);
    bench_free(b);
}

/* Returns how many writes are taken in a second. */
static size_t writes_taken(struct bench *b)
{
    struct buf ops = {0};
    uint8_t value[1000] = {0};
    size_t taken = 0;
    op_simple_row(&ops, table_of(b), bytes_str("c"), 1, bytes_of(value, sizeof value));
    for (int ms = 0; ms < 1000; ms += 10) {
        b->node.now.mono.us += 10000;
        store_tell_time(b->node.store, b->node.now);
        for (int i = 0; i < 20; i++)
            taken += node_write(&b->node, table_of(b), bytes_str("p"), &ops) == OK;
    }
    buf_free(&ops);
    return taken;
}

/* The jobs get no turn, as if they were slow. */
static void look_for_jobs(struct bench *b)
{
    bool waits;
    struct run_job *j = store_run_job_begin(b->node.store, b->node.now, false, &waits);
    struct fail f = {.arena = &b->node.arena};
    for (bool done = j == NULL; !done;)
        check_ok(run_job_step(j, 0, &done, &f), &f, "job");
    if (j)
        store_run_job_end(b->node.store, j, OK, b->node.now);
}

static void test_writes_slow_down_after_the_warning(void **state)
{
    (void)state;
    struct bench *b = bench_new(usual());
    size_t warned_at = 0, before = 2000, steps = 0;
    for (size_t count = 1; count < RUNS_MAX - 2; count++) {
        size_t taken = writes_taken(b);
        assert_true(taken > 100 && taken <= before + 1);
        assert_true(taken == 2000 || (warned_at && runs_of(b).is_throttled));
        steps += taken < before;
        before = taken;
        node_flush(&b->node);
        look_for_jobs(b);
        assert_int_equal(runs_of(b).count, count);
        warned_at = warned_at == 0 && runs_of(b).is_behind ? count : warned_at;
    }
    assert_in_range(warned_at, 20, 30);
    assert_true(before < 250 && steps >= 5);
    run_all_jobs(b);
    assert_int_equal(writes_taken(b), 2000);
    bench_free(b);
}

/* Two memtables that have waited are flushed within a millisecond. */
static void test_the_throttle_follows_writes_and_not_flushes(void **state)
{
    (void)state;
    struct bench *b = bench_new(usual());
    while (runs_of(b).count < 40) {
        writes_taken(b);
        node_flush(&b->node);
        look_for_jobs(b);
        if (runs_of(b).count != 30)
            continue;
        b->node.now.mono.us += 1000;
        put_run(b, 0, KEYS, 2);
        look_for_jobs(b);
    }
    assert_in_range(writes_taken(b), 100, 500);
    bench_free(b);
}

/* Waiting would not help, so writes go on, at last into the level. */
static void test_paused(void **state)
{
    (void)state;
    struct bench *b = bench_new(usual());
    store_runs_pause(b->node.store, table_of(b), true);
    for (size_t i = 0; i < RUNS_MAX + 2; i++) {
        put_run(b, i, i + 1, 2);
        assert_false(node_run_job(&b->node));
    }
    assert_int_equal(runs_of(b).count, RUNS_MAX);
    assert_true(runs_of(b).is_behind && runs_of(b).pending);
    assert_int_equal(writes_taken(b), 2000);
    assert_rows(b, 0, RUNS_MAX + 2, 2);
    node_sweep(&b->node); /* which somebody waits for */
    assert_int_equal(runs_of(b).count, 0);
    bench_free(b);
}

static void test_stop(void **state)
{
    (void)state;
    struct bench *b = bench_new(usual());
    struct run_task task;
    size_t at = 0;
    for (int i = 0; i < 8; i++)
        put_run(b, 0, KEYS, 2 + i);
    assert_true(node_run_job(&b->node) && node_run_job(&b->node));
    assert_true(store_next_run_task(b->node.store, &at, &task));
    assert_true(!task.is_sweep && task.done_bytes > 0 && task.done_bytes < task.total_bytes);
    assert_int_equal(run_files(b), 9);
    store_runs_pause(b->node.store, NULL, true);
    store_runs_stop(b->node.store);
    run_all_jobs(b);
    assert_int_equal(run_files(b), 8);
    store_runs_pause(b->node.store, NULL, false);
    run_all_jobs(b);
    assert_int_equal(run_files(b), 1);
    assert_rows(b, 0, KEYS, 9);
    bench_free(b);
}

/* Three stores of one node, each with a sweep that is due, and a larger backlog than the last. */
static void make_due_stores(struct bench *b[3], struct run_policy *p)
{
    p->dense_permille = 300;
    for (size_t i = 0; i < 3; i++) {
        b[i] = bench_new(*p);
        b[i]->node.shared_runs = p;
        restart(b[i]);
        put_run(b[i], 0, 10, 2);
        put_run(b[i], 0, 100 + 20 * i, 3);
    }
}

static void test_two_threads_sweep_two_stores(void **state)
{
    (void)state;
    struct run_policy p = RUNS_ALWAYS;
    struct bench *b[3];
    p.sweeps_max = 2;
    make_due_stores(b, &p);
    assert_true(node_run_job(&b[0]->node) && node_run_job(&b[1]->node));
    assert_false(node_run_job(&b[2]->node));
    run_all_jobs(b[1]);
    assert_true(node_run_job(&b[2]->node));
    for (size_t i = 0; i < 3; i++)
        bench_free(b[i]);
}

/* Three stores share a policy. The one with the greatest backlog is next, whoever asks first. */
static void test_one_store_sweeps_at_a_time(void **state)
{
    (void)state;
    struct run_policy p = RUNS_ALWAYS;
    struct bench *b[3];
    make_due_stores(b, &p);
    assert_true(node_run_job(&b[0]->node));
    assert_false(node_run_job(&b[1]->node) || node_run_job(&b[2]->node));
    run_all_jobs(b[0]);
    assert_false(node_run_job(&b[1]->node));
    pass_s(b[1], 3); /* the highest bidder has not come back */
    assert_true(node_run_job(&b[1]->node));
    assert_false(node_run_job(&b[2]->node));
    store_runs_pause(b[1]->node.store, NULL, true);
    assert_false(node_run_job(&b[1]->node));
    assert_true(node_run_job(&b[2]->node));
    for (size_t i = 0; i < 3; i++)
        bench_free(b[i]);
    assert_int_equal(p.sweeping, 0);
}

static bool next_job_is_urgent(struct bench *b)
{
    bool waits;
    struct run_job *j = store_run_job_begin(b->node.store, b->node.now, false, &waits);
    assert_non_null(j);
    bool is_urgent = run_job_is_urgent(j);
    store_run_job_end(b->node.store, j, OK, b->node.now);
    return is_urgent;
}

static void test_jobs_hurry_for_a_bid_until_it_expires(void **state)
{
    (void)state;
    struct run_policy p = usual();
    struct bench *b = bench_new(p);
    b->node.shared_runs = &p;
    restart(b);
    for (size_t i = 0; i < p.fan_in; i++)
        put_run(b, i, i + 1, 2);
    p.bid = (uint64_t)(b->node.now.mono.us / 1000000) << 32 | 900;
    assert_true(next_job_is_urgent(b));
    pass_s(b, 3);
    assert_false(next_job_is_urgent(b));
    bench_free(b);
}

/* A table of a few pages, each of whose small transactions also writes its parents. */
static void test_sweeps_report_fragmentation(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct store *s = b->node.store;
    assert_false(store_is_fragmented(s));
    put_run(b, 0, KEYS, 2);
    node_sweep(&b->node);
    assert_true(store_is_fragmented(s));
    store_forget_fragmentation(s);
    for (int sweeps = 0; sweeps < 6; sweeps++) {
        assert_false(store_is_fragmented(s));
        runs_note_swept(s, 1 << 20, 17);
    }
    assert_true(store_is_fragmented(s));
    runs_note_swept(s, 1 << 20, 16);
    assert_false(store_is_fragmented(s));
    bench_free(b);
}

static void test_a_long_repair_does_not_put_sweeps_behind(void **state)
{
    (void)state;
    struct run_policy p = usual();
    p.dense_permille = 125;
    struct bench *b = bench_new(p);
    struct horizons *h = horizons_new();
    store_set_horizons(b->node.store, h);
    horizons_hold(h, &(struct uuid){{1}}, &table_of(b)->id, TOKEN_MIN, token_at(b, 5), 0);
    for (size_t key = 0; key < KEYS; key += 5) {
        put_run(b, key, key + 5, 2);
        assert_false(runs_of(b).is_behind);
        run_all_jobs(b);
    }
    assert_true(runs_of(b).sweeps > 0);
    bench_free(b);
    horizons_free(h);
}

/* Otherwise one step of the copy, and the flushes behind it, could take as long as a sweep. */
static void test_sweeps_wait_for_a_copy_to_catch_up(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct store *s = b->node.store;
    struct fail f = {.arena = &b->node.arena};
    int64_t ts = 1;
    bool done;
    for (int is_wanted = 0; is_wanted < 2; is_wanted++) {
        struct copy_job *copy = store_compact_begin(s, &f);
        for (int step = 0; step < 3; step++) {
            check_ok(copy_job_step(copy, 1 << 20, &done, &f), &f, "copy");
            assert_true(step == 0 || node_run_job(&b->node));
            for (int sweeps = 0; sweeps == 0 || runs_of(b).count == 0; sweeps++) {
                assert_true(sweeps < 5);
                put_run(b, 0, KEYS, ++ts);
                assert_true(store_sweep_ask(s, NULL, NULL));
                run_all_jobs(b);
            }
        }
        check_ok(store_copy_end(s, copy, is_wanted, NULL, &f), &f, "end");
        run_all_jobs(b);
        assert_int_equal(runs_of(b).count, 0);
        assert_rows(b, 0, KEYS, ts);
    }
    bench_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tiers),
        cmocka_unit_test(test_tables_share_the_compaction),
        cmocka_unit_test(test_the_throttle_follows_writes_and_not_flushes),
        cmocka_unit_test(test_many_runs_are_compacted_during_their_sweep),
        cmocka_unit_test(test_writes_slow_down_after_the_warning),
        cmocka_unit_test(test_paused),
        cmocka_unit_test(test_stop),
        cmocka_unit_test(test_two_threads_sweep_two_stores),
        cmocka_unit_test(test_one_store_sweeps_at_a_time),
        cmocka_unit_test(test_jobs_hurry_for_a_bid_until_it_expires),
        cmocka_unit_test(test_sweeps_report_fragmentation),
        cmocka_unit_test(test_a_long_repair_does_not_put_sweeps_behind),
        cmocka_unit_test(test_sweeps_wait_for_a_copy_to_catch_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
