/* Runs: which flushes write them, and the histories of storage/runs/README.md in which rows could
 * be lost or come back. test_runs_damage.c has damaged files, and test_runs_backlog.c the order of
 * jobs. */
#include "tests/unit/storage/runs_fixture.h"

#include "storage/horizon.h"

#include "storage/jobs/emptying.h"
#include "storage/repair_view.h"

static struct run_policy compacting(uint32_t fan_in)
{
    struct run_policy p = RUNS_ALWAYS;
    p.fan_in = fan_in;
    return p;
}

static uint64_t level_deletions(struct bench *b)
{
    struct store_table_stats x;
    store_table_stats(b->node.store, table_of(b), &x);
    return x.level_partition_deletions;
}

/* The walk purges as of the last flush. */
static void purge_later(struct bench *b)
{
    pass_s(b, 10 * GRACE_S);
    node_table(&b->node, "other", NULL, NULL);
    put_simple(&b->node, node_find(&b->node, "other"), bytes_str("p"), bytes_str("c"), 1,
               bytes_str("v"));
    node_flush(&b->node);
    node_purge(&b->node);
}

/* --- Which flushes write runs ----------------------------------------------------------------- */

static void test_small_shards_have_no_runs(void **state)
{
    (void)state;
    for (int small = 0; small < 2; small++) {
        struct run_policy p = RUNS_ALWAYS;
        *(small ? &p.shard_bytes_min : &p.table_bytes_min) = 10 << 20;
        struct bench *b = bench_new(p);
        put_run(b, 0, 3, 2);
        assert_int_equal(runs_of(b).count + run_files(b), 0);
        bench_free(b);
    }
}

static void test_dense_rows_go_into_the_level(void **state)
{
    (void)state;
    struct run_policy p = RUNS_ALWAYS;
    p.dense_permille = 250;
    struct bench *b = bench_new(p);
    put_run(b, 0, KEYS / 2, 2);
    assert_int_equal(runs_of(b).count, 0);
    put_run(b, 0, KEYS / 8, 3);
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count, 1);
    put_run(b, KEYS / 2, KEYS, 4);
    assert_int_equal(runs_of(b).count, 2);
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count + run_files(b), 0);
    assert_rows(b, 0, KEYS / 8, 3);
    assert_rows(b, KEYS / 8, KEYS / 2, 2);
    assert_rows(b, KEYS / 2, KEYS, 4);
    bench_free(b);
}

static void test_old_runs_are_swept(void **state)
{
    (void)state;
    struct run_policy p = RUNS_ALWAYS;
    p.age_max_s = 1000;
    struct bench *b = bench_new(p);
    put_run(b, 0, 3, 2);
    pass_s(b, 999);
    assert_false(node_run_job(&b->node));
    pass_s(b, 1);
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count, 0);
    bench_free(b);
}

static void test_the_stores_of_a_node_share_its_maps(void **state)
{
    (void)state;
    struct run_policy p = RUNS_ALWAYS;
    struct bench *a = bench_new(p), *b = bench_new(p);
    p.maps_max = 8;
    a->node.shared_runs = b->node.shared_runs = &p;
    restart(a);
    restart(b);
    for (int ts = 2; ts < 10; ts++)
        put_run(a, 0, 3, ts);
    restart(a);
    put_run(b, 0, 3, 2);
    assert_int_equal(runs_of(a).count, 6);
    assert_int_equal(runs_of(b).count, 0);
    node_sweep(&a->node);
    put_run(b, 0, 3, 3);
    assert_int_equal(runs_of(b).count, 1);
    assert_int_equal(p.runs_count, 1);
    bench_free(a);
    bench_free(b);
}

/* --- Crashes ---------------------------------------------------------------------------------- */

/* After each step of a flush, a compaction and a sweep the process dies. */
static void test_crash_after_each_step(void **state)
{
    (void)state;
    for (size_t steps = 0, left = 0; left == 0; steps++) {
        struct bench *b = bench_new(compacting(2));
        struct fail f = {.arena = &b->node.arena};
        struct store *s = b->node.store;
        bool done = false, waits;
        put_run(b, 0, 60, 2);
        put_rows(b, 40, 100, 3);
        node_sync(&b->node);
        struct flush_job *flush = store_flush_begin(s, b->node.now);
        for (left = steps; left && !done; left--)
            check_ok(flush_job_step(flush, 0, &done, &f), &f, "flush");
        store_flush_end(s, flush, done ? OK : ERR_IO);
        for (struct run_job *j; left && (j = store_run_job_begin(s, b->node.now, true, &waits));) {
            for (done = false; left && !done; left--)
                check_ok(run_job_step(j, 0, &done, &f), &f, "job");
            store_run_job_end(s, j, done ? OK : ERR_IO, b->node.now);
            if (runs_of(b).count == 1 && runs_of(b).pending == 0)
                assert_true(store_sweep_ask(s, NULL, NULL));
        }
        assert_true(left == 0 || (runs_of(b).compactions == 1 && runs_of(b).sweeps == 1));
        restart(b);
        assert_rows(b, 0, 40, 2);
        assert_rows(b, 40, 100, 3);
        assert_rows(b, 100, 110, 1);
        run_all_jobs(b);
        assert_int_equal(run_files(b), runs_of(b).count);
        bench_free(b);
    }
}

/* --- Sweeps ----------------------------------------------------------------------------------- */

static void test_a_flush_during_a_sweep_stays(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    put_run(b, 0, KEYS, 2);
    uint64_t ticket = store_sweep_ask(b->node.store, NULL, NULL);
    for (int i = 0; i < 3; i++)
        assert_true(node_run_job(&b->node));
    put_run(b, 0, KEYS, 3);
    run_all_jobs(b);
    assert_false(store_sweep_is_pending(b->node.store, ticket));
    assert_int_equal(runs_of(b).count, 1);
    assert_rows(b, 0, KEYS, 3);
    bench_free(b);
}

/* A job commits on its own thread, and the store learns of its void tokens later. */
static void test_reads_between_the_steps_of_a_sweep(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct fail f = {.arena = &b->node.arena};
    bool waits;
    put_run(b, 0, KEYS, 2);
    assert_true(store_sweep_ask(b->node.store, NULL, NULL));
    for (struct run_job *j; (j = store_run_job_begin(b->node.store, b->node.now, true, &waits));) {
        for (bool done = false; !done;) {
            assert_rows(b, 0, KEYS, 2);
            check_ok(run_job_step(j, 0, &done, &f), &f, "job");
        }
        assert_rows(b, 0, KEYS, 2);
        store_run_job_end(b->node.store, j, OK, b->node.now);
    }
    assert_int_equal(runs_of(b).count, 0);
    assert_rows(b, 0, KEYS, 2);
    bench_free(b);
}

/* Replicas that swept at their own pace would never have the same Merkle trees. The sweeps that the
 * repair itself asks for must not wait for it. */
static void test_a_repair_holds_back_other_sweeps(void **state)
{
    (void)state;
    struct run_policy p = RUNS_ALWAYS;
    p.age_max_s = 1000;
    struct bench *b = bench_new(p);
    struct horizons *h = horizons_new();
    struct uuid session = {{1}};
    struct token_set range = token_set_of(TOKEN_MIN, token_at(b, 50));
    store_set_horizons(b->node.store, h);
    put_run(b, 0, 100, 2);
    horizons_hold(h, &session, &table_of(b)->id, TOKEN_MIN, token_at(b, 50), 0);
    pass_s(b, p.age_max_s);
    assert_false(node_run_job(&b->node));
    uint64_t ticket = store_sweep_ask(b->node.store, table_of(b), &range);
    run_all_jobs(b);
    assert_true(ticket && !store_sweep_is_pending(b->node.store, ticket));
    assert_int_equal(runs_of(b).count, 1);
    horizons_release(h, &session);
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count, 0);
    token_set_free(&range);
    bench_free(b);
    horizons_free(h);
}

static void test_a_sweep_stops_inside_a_partition(void **state)
{
    (void)state;
    enum { ROWS = 100 };
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct read_command cmd = read_command_of_table(table_of(b), wall_s(b->node.now.wall));
    struct buf out = {0};
    for (uint8_t i = 0; i < ROWS; i++)
        put_simple(&b->node, table_of(b), bytes_str("wide"), bytes_of(&i, 1), 2, bytes_str("v"));
    node_flush(&b->node);
    for (int jobs = 1; runs_of(b).count; jobs++) {
        assert_true(store_sweep_ask(b->node.store, NULL, NULL));
        for (int i = 0; i < jobs; i++)
            (void)node_run_job(&b->node);
        restart(b);
        out.n = 0;
        check_ok(node_read(&b->node, &cmd, 1000, &out), NULL, "read");
        assert_int_equal(count_rows(buf_bytes(&out)), KEYS + ROWS);
    }
    buf_free(&out);
    bench_free(b);
}

static struct tree_sum sum_of(struct bench *b, struct token after, struct token to)
{
    struct tree_position at = {0};
    struct tree_sum sum = {0};
    for (bool more = true; more;)
        check_ok(store_tree_sums(b->node.store, table_of(b), (struct token[]){after, to}, 1,
                                 INT64_MIN, 0, 1000, &at, &sum, &more),
                 NULL, "sums");
    tree_position_free(&at);
    return sum;
}

/* Repair compares replicas of which one has had its rows in runs, range by range. */
static void test_a_swept_range_has_the_sum_of_direct_flushes(void **state)
{
    (void)state;
    struct bench *both[] = {bench_new(compacting(2)), bench_new((struct run_policy){0})};
    struct token after = token_at(both[0], 50), to = token_at(both[0], 200);
    struct token_set range = token_set_of(after, to);
    struct tree_sum sums[2][2];
    for (int i = 0; i < 2; i++) {
        struct bench *b = both[i];
        put_run(b, 0, 250, 5);
        delete_rows(b, 100, 150, 6);
        put_run(b, 120, KEYS, 3);
        assert_int_equal(store_sweep_ask(b->node.store, table_of(b), &range) != 0, i == 0);
        run_all_jobs(b);
        assert_int_equal(store_has_runs(b->node.store, table_of(b)), i == 0);
        assert_int_equal(store_sweep_ask(b->node.store, table_of(b), &range), 0);
        sums[i][0] = sum_of(b, after, to);
        node_sweep(&b->node);
        sums[i][1] = sum_of(b, TOKEN_MIN, TOKEN_MAX);
        bench_free(b);
    }
    assert_memory_equal(sums[0], sums[1], sizeof sums[0]);
    token_set_free(&range);
}

/* --- Tombstones ------------------------------------------------------------------------------- */

/* The rows are in the level, and the run's clustering bounds say nothing of its tombstones. */
static void test_runs_keep_expired_tombstones(void **state)
{
    (void)state;
    struct bench *b = bench_new(compacting(2));
    delete_rows(b, 0, 10, 2);
    put_simple(&b->node, table_of(b), bytes_str("p"), bytes_str("x"), 2, bytes_str("v"));
    pass_s(b, 10 * GRACE_S);
    node_flush(&b->node);
    assert_rows(b, 0, 10, NO_ROW);
    delete_rows(b, 10, 20, 2);
    put_simple(&b->node, table_of(b), bytes_str("q"), bytes_str("x"), 2, bytes_str("v"));
    node_flush(&b->node);
    pass_s(b, 10 * GRACE_S);
    run_all_jobs(b);
    assert_int_equal(runs_of(b).compactions, 1);
    assert_rows(b, 0, 20, NO_ROW);
    node_sweep(&b->node);
    purge_later(b);
    assert_int_equal(level_deletions(b), 0);
    assert_rows(b, 0, 20, NO_ROW);
    bench_free(b);
}

/* A compaction's output is as old as its oldest input. */
static void test_a_tombstone_outlasts_an_older_write_in_a_run(void **state)
{
    (void)state;
    struct bench *b = bench_new(compacting(2));
    delete_rows(b, 0, 10, 5);
    node_flush(&b->node);
    node_sweep(&b->node);
    pass_s(b, GRACE_S / 2);
    put_run(b, 0, 10, 4);
    pass_s(b, 3 * GRACE_S);
    node_flush(&b->node);
    put_run(b, 20, 21, 4);
    pass_s(b, 3 * GRACE_S);
    put_run(b, 20, 30, 4);
    put_run(b, 30, 40, 4);
    put_run(b, 40, 50, 4);
    put_run(b, 50, 60, 4);
    run_all_jobs(b);
    assert_true(runs_of(b).compactions > 0 && runs_of(b).sweeps == 1);
    restart(b);
    purge_later(b);
    assert_int_equal(level_deletions(b), 10);
    assert_rows(b, 0, 10, NO_ROW);
    bench_free(b);
}

/* Makes a run with these rows, which the store then sweeps on its own account. */
static void sweep_by_age(struct bench *b, size_t from, size_t to, int64_t ts)
{
    b->node.runs.age_max_s = GRACE_S;
    put_run(b, from, to, ts);
    pass_s(b, 3 * GRACE_S);
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count, 0);
}

static void test_a_sweep_purges_by_the_rule_of_the_walk(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    delete_rows(b, 0, 10, 5);
    node_flush(&b->node);
    node_sweep(&b->node);
    sweep_by_age(b, 5, KEYS, 4); /* these rows have arrived within the grace period */
    assert_int_equal(level_deletions(b), 10);
    node_flush(&b->node);
    sweep_by_age(b, 10, KEYS, 6);
    assert_int_equal(level_deletions(b), 0);
    assert_rows(b, 0, 10, NO_ROW);
    assert_int_equal(node_check(&b->node, table_of(b)).leaves_wrong, 0);
    bench_free(b);
}

static void test_purges_pass_a_partition_without_a_name(void **state)
{
    (void)state;
    for (int sweeps = 0; sweeps < 2; sweeps++) {
        struct bench *b = bench_new(RUNS_ALWAYS);
        delete_rows(b, KEYS - 1, KEYS, 5);
        add_nameless_partition(b);
        pass_s(b, 10 * GRACE_S);
        node_flush(&b->node);
        assert_int_equal(level_deletions(b), 1);
        if (sweeps)
            sweep_by_age(b, 0, KEYS - 1, 6);
        else
            node_purge(&b->node);
        assert_int_equal(level_deletions(b), 0);
        bench_free(b);
    }
}

/* Imported tombstones may have any age. This flush goes directly into the level. */
static void test_an_old_tombstone_overtakes_a_run(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    put_run(b, 0, 1, 2);
    b->node.runs.table_bytes_min = SIZE_MAX;
    delete_rows_at(b, 0, 1, 3, wall_s(b->node.now.wall) - 10 * GRACE_S);
    node_flush(&b->node);
    assert_int_equal(level_deletions(b), 1);
    purge_later(b);
    assert_rows(b, 0, 1, NO_ROW);
    node_sweep(&b->node);
    node_purge(&b->node);
    assert_int_equal(level_deletions(b), 0);
    assert_rows(b, 0, 1, NO_ROW);
    bench_free(b);
}

/* If runs from both sides of a sweep were compacted, the sweep would not make the result void. */
static void test_no_compaction_crosses_a_sweep(void **state)
{
    (void)state;
    struct bench *b = bench_new(compacting(2));
    struct token_set half = token_set_of(TOKEN_MIN, token_at(b, KEYS / 2));
    put_run(b, 0, KEYS, 2);
    uint64_t ticket = store_sweep_ask(b->node.store, table_of(b), &half);
    put_run(b, 0, KEYS, 3);
    while (store_sweep_is_pending(b->node.store, ticket)) {
        struct run_task task;
        for (size_t i = 0; store_next_run_task(b->node.store, &i, &task);)
            assert_true(task.is_sweep);
        assert_true(node_run_job(&b->node));
    }
    run_all_jobs(b);
    assert_int_equal(runs_of(b).compactions, 1);
    assert_rows(b, 0, KEYS, 3);
    token_set_free(&half);
    bench_free(b);
}

/* --- Rows that are given up ------------------------------------------------------------------- */

static void test_emptied_ranges_leave_the_runs(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    put_run(b, 0, KEYS, 2);
    assert_true(store_sweep_ask(b->node.store, NULL, NULL) && node_run_job(&b->node));
    empty_range(b, token_at(b, 99), token_at(b, 199));
    run_all_jobs(b);
    assert_rows(b, 0, 100, 2);
    assert_rows(b, 100, 200, NO_ROW);
    assert_rows(b, 200, KEYS, 2);
    put_run(b, 150, 151, 3);
    assert_true(has_token(b, token_at(b, 150)));
    bench_free(b);
}

/* The range ends just before the partition, and then at it. */
static void test_emptying_meets_a_partition_without_a_name(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct token nameless = add_nameless_partition(b);
    empty_range(b, TOKEN_MIN, (struct token){nameless.value - 1});
    assert_true(has_token(b, nameless));
    empty_range(b, TOKEN_MIN, nameless);
    assert_false(has_token(b, nameless));
    for (size_t k = 0; k < KEYS; k++)
        assert_rows(b, k, k + 1, token_at(b, k).value < nameless.value ? NO_ROW : 1);
    bench_free(b);
}

/* The key announces a long partition key, but ends before it. If it were taken for a nameless
 * partition, it would get the token of the partition that was found before it. */
static void test_a_truncated_key_is_no_nameless_partition(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct store *s = b->node.store;
    struct table_merge m = {.rules.table = table_of(b)};
    struct token before = token_at(b, 5);
    struct level_partition p;
    struct kv_txn *txn;
    uint8_t key[16] = {[8] = 0x10};
    token_store((struct token){before.value + 1}, key);
    store_reader_reset(s);
    assert_int_equal(store_write_begin(s, &txn), OK);
    assert_int_equal(table_merge_begin(&m, s, txn, catalogue_record(&s->tables, table_of(b))), OK);
    assert_int_equal(entry_map_put(&m.w.view.map, bytes_of(key, sizeof key), bytes_str("v"), false),
                     OK);
    assert_int_equal(purge_find_any(&m.w.view, before, BYTES_NULL, &p), OK);
    assert_int_equal(purge_nameless(&m.w, before, 1000, &(uint64_t){0}), OK);
    /* If both of these succeeded, their callers would repeat them for ever. */
    assert_int_equal(purge_find_any(&m.w.view, before, BYTES_NULL, &p), ERR_CORRUPT);
    assert_int_equal(purge_nameless(&m.w, before, 1000, &(uint64_t){0}), ERR_CORRUPT);
    assert_int_equal(table_merge_end(&m, txn, ERR_CORRUPT), ERR_CORRUPT);
    kv_write_abort(txn);
    bench_free(b);
}

static void test_truncate_and_drop(void **state)
{
    (void)state;
    for (int drops = 0; drops < 2; drops++) {
        struct bench *b = bench_new(compacting(2));
        struct fail f = {.arena = &b->node.arena};
        struct schema_change change = {0};
        put_run(b, 0, KEYS, 2);
        put_run(b, 0, KEYS, 3);
        assert_true(node_run_job(&b->node)); /* a compaction is under way */
        check_ok(drops
                     ? schema_drop_table(b->node.schema, table_of(b), &change, &f)
                     : schema_truncate_table(b->node.schema, &table_of(b)->id, &change.schema, &f),
                 &f, "change");
        node_use_schema(&b->node, change.schema);
        if (drops)
            node_table(&b->node, "t", NULL, NULL);
        assert_rows(b, 0, KEYS, NO_ROW);
        put_run(b, 0, 1, 1);
        run_all_jobs(b);
        assert_int_equal(runs_of(b).count + run_files(b), 0);
        restart(b);
        assert_rows(b, 0, 1, 1);
        assert_rows(b, 1, KEYS, NO_ROW);
        bench_free(b);
    }
}

/* auto_snapshot keeps a truncated table. */
static void test_a_kept_table_keeps_its_runs(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct fail f = {.arena = &b->node.arena};
    struct schema *before = schema_ref(b->node.schema), *after;
    const struct table *t = table_of(b);
    struct read_command cmd = read_command_of_table(t, wall_s(b->node.now.wall));
    struct node kept = {0};
    struct buf out = {0};
    delete_rows(b, 0, 10, 2);
    node_flush(&b->node);
    store_keep(b->node.store, &(struct kept_table){t->id, t->incarnation}, 1);
    check_ok(schema_truncate_table(before, &t->id, &after, &f), &f, "truncate");
    node_use_schema(&b->node, after);
    put_run(b, 0, 1, 1);
    run_all_jobs(b);
    check_ok(store_open_kept(b->node.store, t, &kept.store, &f), &f, "kept");
    store_set_schema(kept.store, before);
    check_ok(node_read(&kept, &cmd, 1000, &out), NULL, "read");
    assert_int_equal(count_rows(buf_bytes(&out)), KEYS - 10);
    store_close(kept.store);

    store_keep(b->node.store, NULL, 0);
    node_flush(&b->node);
    run_all_jobs(b);
    assert_int_equal(run_files(b), 0);
    buf_free(&out);
    schema_unref(before);
    bench_free(b);
}

/* A rolled-back node discards only what other nodes have. */
static void test_an_only_replica_keeps_its_runs(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    put_run(b, 0, 10, 2);
    restart(b);
    check_ok(store_discard(b->node.store, wall_s(b->node.now.wall)), NULL, "discard");
    node_flush(&b->node);
    check_ok(store_rebuilt(b->node.store, NULL, 0), NULL, "rebuilt");
    run_all_jobs(b);
    assert_rows(b, 0, 10, 2);
    bench_free(b);
}

/* Reads that pass many covered rows would otherwise do so until the next sweep. */
static void test_covered_rows_ask_for_a_sweep(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct read_command cmd = read_command_of_table(table_of(b), wall_s(b->node.now.wall));
    struct buf out = {0};
    delete_rows(b, 0, KEYS, 2);
    node_flush(&b->node);
    for (int i = 0; i < 400; i++)
        check_ok(node_read(&b->node, &cmd, 1000, &out), NULL, "read");
    run_all_jobs(b);
    assert_int_equal(level_deletions(b), KEYS);
    buf_free(&out);
    bench_free(b);
}

/* After a restart no reader is open, so the filters are asked only in the course of the read. */
static void test_reads_count_the_runs_that_they_search(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct store_table_spreads x;
    for (size_t keys = 1; keys <= 3; keys++)
        put_run(b, 0, keys, 2);
    restart(b);
    assert_rows(b, 3, 4, 1);
    assert_rows(b, 0, 3, 2);
    store_table_spreads(b->node.store, table_of(b), &x);
    for (uint64_t runs = 0; runs <= 3; runs++) {
        assert_int_equal(x.runs_searched.counts[runs], 1);
        assert_int_equal(store_spread_quantile(&x.runs_searched, (double)runs / 3), runs);
    }
    bench_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_small_shards_have_no_runs),
        cmocka_unit_test(test_dense_rows_go_into_the_level),
        cmocka_unit_test(test_old_runs_are_swept),
        cmocka_unit_test(test_the_stores_of_a_node_share_its_maps),
        cmocka_unit_test(test_crash_after_each_step),
        cmocka_unit_test(test_a_flush_during_a_sweep_stays),
        cmocka_unit_test(test_reads_between_the_steps_of_a_sweep),
        cmocka_unit_test(test_a_repair_holds_back_other_sweeps),
        cmocka_unit_test(test_a_sweep_stops_inside_a_partition),
        cmocka_unit_test(test_a_swept_range_has_the_sum_of_direct_flushes),
        cmocka_unit_test(test_runs_keep_expired_tombstones),
        cmocka_unit_test(test_a_tombstone_outlasts_an_older_write_in_a_run),
        cmocka_unit_test(test_purges_pass_a_partition_without_a_name),
        cmocka_unit_test(test_an_old_tombstone_overtakes_a_run),
        cmocka_unit_test(test_a_sweep_purges_by_the_rule_of_the_walk),
        cmocka_unit_test(test_no_compaction_crosses_a_sweep),
        cmocka_unit_test(test_emptied_ranges_leave_the_runs),
        cmocka_unit_test(test_emptying_meets_a_partition_without_a_name),
        cmocka_unit_test(test_a_truncated_key_is_no_nameless_partition),
        cmocka_unit_test(test_truncate_and_drop),
        cmocka_unit_test(test_a_kept_table_keeps_its_runs),
        cmocka_unit_test(test_an_only_replica_keeps_its_runs),
        cmocka_unit_test(test_covered_rows_ask_for_a_sweep),
        cmocka_unit_test(test_reads_count_the_runs_that_they_search),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
