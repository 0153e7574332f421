/* Repair, streams and purges of a table that has runs. tests/model/test_model_merged.c compares
 * their results with a sweep's; these tests pin down what they cost, and the rare cases. */
#include "tests/unit/storage/moving_fixture.h"
#include "tests/unit/storage/runs_fixture.h"

static void sum_runs(struct bench *b, const struct uuid *session)
{
    uint64_t ticket = store_sums_ask(b->node.store, table_of(b), NULL, session, false);
    run_all_jobs(b);
    assert_false(store_sweep_is_pending(b->node.store, ticket));
}

/* Fails unless the sum is found without reading entries. */
static uint64_t sum_of(struct bench *b, const struct uuid *session)
{
    struct tree_position pos = {0};
    struct tree_sum sum = {0};
    bool more;
    store_runs_read_for(b->node.store, session);
    check_ok(store_tree_sums(b->node.store, table_of(b), (struct token[]){TOKEN_MIN, TOKEN_MAX}, 1,
                             INT64_MIN, 7, 1, &pos, &sum, &more),
             NULL, "sums");
    store_runs_read_for(b->node.store, NULL);
    assert_false(more);
    tree_position_free(&pos);
    return sum.low;
}

static void assert_sum_of_a_sweep(struct bench *b)
{
    uint64_t sum = sum_of(b, NULL);
    node_sweep(&b->node);
    assert_int_equal(runs_of(b).count, 0);
    assert_int_equal(sum_of(b, NULL), sum);
}

/* --- Sums ------------------------------------------------------------------------------------- */

static void test_sums_need_no_sweep_and_are_computed_once(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    put_run(b, 0, KEYS, 2);
    delete_rows(b, 10, 20, 3);
    put_run(b, 15, 30, 4);
    sum_runs(b, NULL);
    assert_int_equal(runs_of(b).count, 2);
    assert_int_equal(runs_of(b).sweep_written_bytes, 0);
    restart(b);
    uint64_t written = kv_written_bytes(b->node.store->env);
    sum_runs(b, NULL);
    assert_int_equal(kv_written_bytes(b->node.store->env), written);
    assert_sum_of_a_sweep(b);
    bench_free(b);
}

static void test_a_small_shard_has_runs_only_for_a_repair(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct uuid session = {{1}};
    b->node.runs.shard_bytes_min = SIZE_MAX;
    b->node.runs.table_bytes_min = 4 * BLOCK_BYTES;
    b->node.runs.small_age_max_s = 600;
    b->node.runs.dense_permille = 600;
    put_run(b, 0, 100, 2);
    store_runs_pin(b->node.store, &session);
    put_run(b, 0, 4, 3); /* too few to be worth a file */
    assert_int_equal(runs_of(b).count, 0);
    put_run(b, 0, 100, 4);
    put_run(b, 200, KEYS, 4); /* as a run, these would make a sweep due */
    sum_runs(b, &session);
    store_runs_unpin(b->node.store, &session);
    put_run(b, 50, 60, 5);
    pass_s(b, 599);
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count, 1);
    assert_int_equal(runs_of(b).sweep_written_bytes, 0);
    pass_s(b, 1);
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count, 0);
    assert_rows(b, 0, 50, 4);
    assert_rows(b, 50, 60, 5);
    assert_rows(b, 200, KEYS, 4);
    bench_free(b);
}

static void test_a_session_ignores_later_runs(void **state)
{
    (void)state;
    struct run_policy policy = RUNS_ALWAYS;
    policy.fan_in = 2;
    struct bench *b = bench_new(policy);
    struct uuid session = {{1}};
    store_runs_pin(b->node.store, &session);
    put_run(b, 0, 100, 2);
    sum_runs(b, &session);
    uint64_t sum = sum_of(b, &session);
    put_run(b, 50, 150, 3);
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count, 2);
    assert_int_equal(sum_of(b, &session), sum);
    sum_runs(b, &session);
    assert_int_not_equal(sum_of(b, &session), sum);
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count, 1);
    assert_sum_of_a_sweep(b);
    bench_free(b);
}

static void test_only_a_large_deletion_is_swept(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    uint8_t ck[4];
    for (uint32_t i = 0; i < 40000; i++) {
        store_be32(ck, i);
        put_simple(&b->node, table_of(b), bytes_str(b->keys[7]), bytes_of(ck, 4), 1, bytes_str(""));
    }
    node_flush(&b->node);
    node_sweep(&b->node);
    delete_rows(b, 5, 10, 2);
    node_flush(&b->node);
    sum_runs(b, NULL);
    assert_int_equal(catalogue_record(&b->node.store->tables, table_of(b))->rows, KEYS - 1);
    assert_sum_of_a_sweep(b);
    bench_free(b);
}

/* --- Entries ---------------------------------------------------------------------------------- */

#define RECENT_US (INT64_C(100) << 20)

/* Returns how many entries are listed. *work grows with the pieces whose heads were read. */
static size_t list_recent(struct bench *b, size_t first, size_t last, uint64_t *work)
{
    struct tree_position pos = {0};
    struct tree_entry e;
    struct buf out = {0};
    size_t count = 0;
    bool more;
    check_ok(store_tree_entries(b->node.store, table_of(b), token_before(token_at(b, first)),
                                token_at(b, last), INT64_MIN,
                                (struct recency){.since_us = RECENT_US}, 7, SIZE_MAX, &pos, &out,
                                &more),
             NULL, "entries");
    assert_false(more);
    for (struct tree_entry_iter it = {.cur = cur_of(buf_bytes(&out))}; tree_entry_next(&it, &e);)
        count++;
    *work = pos.work;
    tree_position_free(&pos);
    buf_free(&out);
    return count;
}

static void test_a_search_skips_the_leaves_without_recent_stamps(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    uint64_t work, work_of_one;
    put_run(b, 10, 13, RECENT_US);
    delete_rows(b, 290, 291, RECENT_US);
    put_run(b, 100, 200, 2);
    assert_int_equal(list_recent(b, 0, KEYS - 1, &work), 4);
    node_sweep(&b->node);
    restart(b);
    assert_int_equal(list_recent(b, 0, 280, &work), 3);
    assert_int_equal(list_recent(b, 20, KEYS - 1, &work), 1);
    assert_int_equal(list_recent(b, 20, 20, &work_of_one), 0);
    assert_int_equal(list_recent(b, 20, 280, &work), 0);
    assert_int_equal(work, work_of_one);
    bench_free(b);
}

/* --- Streams ---------------------------------------------------------------------------------- */

static void test_a_stream_merges_before_it_cuts_off(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS), *to = bench_new(RUNS_ALWAYS);
    struct buf items = {0};
    size_t pieces = 0;
    empty_range(&to->node, TOKEN_MIN, TOKEN_MAX);
    put_rows(b, 50, 51, 2);
    delete_rows(b, 150, 151, 2);
    node_flush(&b->node);
    items_of(&b->node, TOKEN_MIN, TOKEN_MAX, wall_s(b->node.now.wall) + 10 * GRACE_S,
             (struct stream_receiver){.shards = 1}, &items);
    for (struct cur c = cur_of(buf_bytes(&items)); !cur_at_end(&c);)
        pieces += item_is_piece(cur_take(&c, cur_be32(&c)));
    assert_true(pieces > 0);
    take_items(&to->node, buf_bytes(&items));
    flush_copied(&to->node, SIZE_MAX);
    node_flush(&to->node);
    for (size_t key = 0; key < KEYS; key++)
        assert_int_equal(row_at(to, key), key == 50 ? 2 : key == 150 ? NO_ROW : 1);
    assert_int_equal(runs_of(b).count, 1);
    buf_free(&items);
    bench_free(b);
    bench_free(to);
}

static void test_only_the_recent_rows_of_a_stream_go_into_a_run(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS), *to = bench_new(RUNS_ALWAYS);
    struct buf items = {0};
    uint64_t work;
    put_rows(b, 0, KEYS, 2);
    for (size_t key = 50; key < 53; key++)
        put_simple(&b->node, table_of(b), bytes_str(b->keys[key]), bytes_str("d"), RECENT_US,
                   bytes_str("recent"));
    node_flush(&b->node);
    items_of(&b->node, TOKEN_MIN, TOKEN_MAX, INT64_MIN, (struct stream_receiver){0}, &items);
    for (struct cur c = cur_of(buf_bytes(&items)); !cur_at_end(&c);) {
        struct bytes item = cur_take(&c, cur_be32(&c));
        check_ok(store_take_mutation(to->node.store, table_of(to), item, RECENT_US), NULL, "take");
        flush_copied(&to->node, SIZE_MAX);
    }
    node_flush(&to->node);
    assert_int_equal(catalogue_record(&to->node.store->tables, table_of(to))->rows, KEYS);
    assert_int_equal(catalogue_rows(&to->node.store->tables, table_of(to)), KEYS + 3);
    assert_int_equal(list_recent(to, 0, KEYS - 1, &work), 3);
    sum_runs(b, NULL);
    sum_runs(to, NULL);
    assert_int_equal(sum_of(to, NULL), sum_of(b, NULL));
    buf_free(&items);
    bench_free(b);
    bench_free(to);
}

/* --- Purges ----------------------------------------------------------------------------------- */

static void test_a_run_keeps_only_the_tombstones_that_may_cover_its_rows(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    delete_rows(b, 0, 100, 5);
    node_flush(&b->node);
    node_sweep(&b->node);
    put_run(b, 0, 10, 4);
    put_run(b, 10, 20, 6);
    pass_s(b, 10 * GRACE_S);
    restart(b);
    store_runs_pause(b->node.store, NULL, true);
    node_purge(&b->node);
    assert_int_equal(runs_of(b).count, 2);
    assert_rows(b, 0, 10, NO_ROW);
    assert_rows(b, 10, 20, 6);
    assert_in_range(catalogue_record(&b->node.store->tables, table_of(b))->deletions, 10, 15);
    bench_free(b);
}

static void test_runs_tell_when_they_expire(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    int64_t expiry_s = 0;
    delete_rows(b, 0, 10, 5);
    node_flush(&b->node);
    assert_true(store_runs_expire(b->node.store, table_of(b), &expiry_s));
    assert_int_equal(expiry_s, wall_s(b->node.now.wall));
    put_run(b, 20, 21, 6);
    assert_false(store_runs_expire(b->node.store, table_of(b), &expiry_s));
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count, 0);
    bench_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sums_need_no_sweep_and_are_computed_once),
        cmocka_unit_test(test_a_small_shard_has_runs_only_for_a_repair),
        cmocka_unit_test(test_a_session_ignores_later_runs),
        cmocka_unit_test(test_only_a_large_deletion_is_swept),
        cmocka_unit_test(test_a_search_skips_the_leaves_without_recent_stamps),
        cmocka_unit_test(test_a_stream_merges_before_it_cuts_off),
        cmocka_unit_test(test_only_the_recent_rows_of_a_stream_go_into_a_run),
        cmocka_unit_test(test_a_run_keeps_only_the_tombstones_that_may_cover_its_rows),
        cmocka_unit_test(test_runs_tell_when_they_expire),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
