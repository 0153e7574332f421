/* Indexes with runs: what their upkeep costs, damage, and files of earlier releases.
 * test_index_rules.c has the random histories. */
#include "tests/unit/storage/index_fixture.h"
#include "tests/unit/storage/runs_fixture.h"

#include "storage/store_priv.h"

static const struct index *index_of(struct bench *b)
{
    return &table_of(b)->indexes[0];
}

static struct bench *indexed_bench(void)
{
    struct bench *b = bench_new(RUNS_ALWAYS);
    node_index(&b->node, "by_v", "v1", INDEX_VALUE);
    node_purge(&b->node);
    return b;
}

/* Their keys are not those of the bench. */
static void flush_values(struct bench *b, uint32_t from, uint32_t to, int64_t ts, const char *value)
{
    for (uint32_t key = from; key < to; key++)
        put_simple(&b->node, table_of(b), bytes_of(&key, sizeof key), ONE_CK, ts, bytes_str(value));
    node_flush(&b->node);
}

enum { NOT_READY = -1 };
/* Returns how many rows a search gives, including those of stale entries. */
static int hits(struct bench *b, const char *value)
{
    struct buf keys = {0};
    err_t err = node_search(&b->node, index_of(b), bytes_str(value), &keys);
    int count = err == OK ? (int)(keys.n / sizeof(uint32_t)) : NOT_READY;
    buf_free(&keys);
    return count;
}

static uint64_t stored_entries(struct bench *b)
{
    return catalogue_rows(&b->node.store->tables, index_of(b)->entries);
}

static void test_a_new_index_needs_no_sweep(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    flush_values(b, 0, 3, 2, "a");
    node_index(&b->node, "by_v", "v1", INDEX_VALUE);
    flush_values(b, 3, 6, 2, "a");
    assert_int_equal(hits(b, "a"), NOT_READY);
    node_purge(&b->node);
    restart(b);
    assert_int_equal(hits(b, "a"), 6);
    assert_int_equal(store_run_stats(b->node.store, table_of(b)).count, 2);
    bench_free(b);
}

static void test_dead_entries_outlive_flushes(void **state)
{
    (void)state;
    struct bench *b = indexed_bench();
    flush_values(b, 0, 100, 2, "pending");
    flush_values(b, 1, 100, 3, "done");
    assert_int_equal(hits(b, "pending"), 100);
    node_flush(&b->node);
    restart(b);
    assert_int_equal(hits(b, "pending"), 1);
    /* Polls that pass them again and again get a sweep, which removes them. */
    for (int i = 0; i < 1100; i++)
        assert_int_equal(hits(b, "pending"), 1);
    run_all_jobs(b);
    assert_int_equal(stored_entries(b), KEYS + 100);
    bench_free(b);
}

/* As a scheduler asks for the rows that are due, and then moves them into the future. */
static void test_searches_for_a_range_hide_stale_entries(void **state)
{
    (void)state;
    struct bench *b = indexed_bench();
    struct arena *a = &b->node.arena;
    struct slice due = terms_between(table_of(b), index_of(b), bytes_str("time 0"), true,
                                     bytes_str("time 5"), true, a);
    struct find find = {
        .slot = index_of(b)->slot, .term = bytes_str(""), .ranges = &due, .ranges_count = 1};
    struct read_command cmd = read_command_of_table(table_of(b), 0);
    struct buf rows = buf_in(a);
    cmd.find = &find;
    flush_values(b, 0, 3000, 2, "time 1");
    flush_values(b, 1, 3000, 3, "time 9");
    for (int polls = 0; polls < 3; polls++) {
        rows.n = 0;
        assert_int_equal(node_read(&b->node, &cmd, 5000, &rows), OK);
    }
    assert_int_equal(count_rows(buf_bytes(&rows)), 1);
    bench_free(b);
}

static void test_a_lookup_skips_the_runs_of_other_terms(void **state)
{
    (void)state;
    struct bench *b = indexed_bench();
    for (uint32_t i = 0; i < 8; i++) {
        put_simple(&b->node, table_of(b), bytes_str("low"), ONE_CK, 2, bytes_str("a"));
        put_simple(&b->node, table_of(b), bytes_str("high"), ONE_CK, 2, bytes_str("z"));
        flush_values(b, i, i + 1, 2, (char[]){(char)('b' + i), 0});
    }
    struct arena *a = &b->node.arena;
    struct bytes none = bytes_str("");
    struct slice term =
        terms_alike(term_of_condition(table_of(b), index_of(b), BYTES_NULL, bytes_str("e"), a), a);
    struct read_command cmd = {.table = index_of(b)->entries,
                               .keys = &none,
                               .keys_count = 1,
                               .slices = &term,
                               .slices_count = 1};
    struct read_budget budget = {.rows_max = 9, .bytes_max = SIZE_MAX, .scanned_max = 9};
    struct read_sources met = {0};
    struct buf out = buf_in(a);
    uint64_t seq;
    bool more;
    assert_int_equal(store_read_sources(b->node.store, &met, &cmd, &(struct read_position){0},
                                        &budget, a, &out, &more, &seq),
                     OK);
    assert_int_equal(met.rows_read, 1);
    assert_int_equal(met.runs_searched, 1);
    bench_free(b);
}

static void test_only_stale_entries_start_a_refresh(void **state)
{
    (void)state;
    enum { ROWS = 3000 };
    struct bench *b = indexed_bench();
    flush_values(b, 0, ROWS, 2, "a");
    flush_values(b, 0, ROWS / 2, 3, "b");
    node_sweep(&b->node);
    assert_int_equal(store_index_work(b->node.store), INDEX_WORK_NONE);
    flush_values(b, 0, ROWS, 4, "c");
    node_sweep(&b->node);
    assert_int_equal(store_index_work(b->node.store), INDEX_WORK_REFRESH);
    assert_false(store_builds_indexes(b->node.store));
    node_purge(&b->node);
    assert_int_equal(stored_entries(b), KEYS + ROWS);
    assert_int_equal(store_index_work(b->node.store), INDEX_WORK_NONE);
    bench_free(b);
}

static void test_deleted_rows_are_no_tombstones_of_a_search(void **state)
{
    (void)state;
    struct bench *b = indexed_bench();
    struct buf ops = buf_in(&b->node.arena), body = buf_in(&b->node.arena);
    struct row_builder row;
    flush_values(b, 0, 100, 2, "a");
    row_begin(&row, &body, 3, LIVENESS_NONE, (struct deletion){3, wall_s(b->node.now.wall)});
    op_put_row(&ops, ONE_CK, buf_bytes(&body));
    for (uint32_t key = 0; key < 100; key++)
        check_ok(node_write(&b->node, table_of(b), bytes_of(&key, sizeof key), &ops), NULL,
                 "delete");
    node_flush(&b->node);
    assert_int_equal(hits(b, "a"), 0);
    assert_int_equal(store_tombstones_read(b->node.store), 0);
    bench_free(b);
}

static void lose_run(struct bench *b, const struct table *t)
{
    assert_int_equal(
        unlink(run_path(b, catalogue_runs(&b->node.store->tables, t)->runs[0].file->name)), 0);
    restart(b);
}

/* Whether a search or a sweep meets it first. */
static void test_a_lost_run_of_entries_is_rebuilt(void **state)
{
    (void)state;
    for (int sweeps = 0; sweeps < 2; sweeps++) {
        struct bench *b = indexed_bench();
        flush_values(b, 0, 10, 2, "a");
        lose_run(b, index_of(b)->entries);
        if (sweeps) {
            run_all_jobs(b);
            restart(b);
        }
        assert_int_equal(hits(b, "a"), NOT_READY);
        node_purge(&b->node);
        assert_int_equal(hits(b, "a"), 10);
        bench_free(b);
    }
}

/* Without these entries a search would not fail, but leave the lost rows out. */
static void test_a_refresh_keeps_the_entries_of_lost_rows(void **state)
{
    (void)state;
    struct bench *b = indexed_bench();
    flush_values(b, 0, 10, 2, "a");
    lose_run(b, table_of(b));
    store_refresh_indexes(b->node.store, NULL, RENEW_NOTHING);
    node_purge(&b->node);
    assert_true(store_has_holes(b->node.store, table_of(b)));
    assert_int_equal(hits(b, "a"), NOT_READY);
    bench_free(b);
}

static void check_rows_that_show_again(int restarts)
{
    struct bench *b = indexed_bench();
    flush_values(b, 0, 10, 2, "old");
    node_sweep(&b->node);
    flush_values(b, 0, 10, 3, "new");
    (void)hits(b, "old");
    node_flush(&b->node);
    lose_run(b, table_of(b));
    run_all_jobs(b);
    assert_int_equal(store_close_holes(b->node.store, table_of(b)), OK);
    for (int i = 0; i < restarts; i++) {
        restart(b);
        flush_values(b, 20, 21, 4, "other");
    }
    node_purge(&b->node);
    assert_int_equal(hits(b, "old"), 10);
    restart(b);
    assert_int_equal(store_index_work(b->node.store), INDEX_WORK_NONE);
    bench_free(b);
}

static void test_rows_that_show_again_get_their_entries(void **state)
{
    (void)state;
    for (int restarts = 0; restarts < 3; restarts++)
        check_rows_that_show_again(restarts);
}

static void test_a_flush_records_that_a_refresh_is_due(void **state)
{
    (void)state;
    struct bench *b = indexed_bench();
    store_refresh_indexes(b->node.store, NULL, RENEW_NOTHING);
    flush_values(b, 0, 1, 2, "a");
    restart(b);
    assert_int_equal(store_index_work(b->node.store), INDEX_WORK_REFRESH);
    bench_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_new_index_needs_no_sweep),
        cmocka_unit_test(test_dead_entries_outlive_flushes),
        cmocka_unit_test(test_searches_for_a_range_hide_stale_entries),
        cmocka_unit_test(test_a_lookup_skips_the_runs_of_other_terms),
        cmocka_unit_test(test_only_stale_entries_start_a_refresh),
        cmocka_unit_test(test_deleted_rows_are_no_tombstones_of_a_search),
        cmocka_unit_test(test_a_lost_run_of_entries_is_rebuilt),
        cmocka_unit_test(test_a_refresh_keeps_the_entries_of_lost_rows),
        cmocka_unit_test(test_rows_that_show_again_get_their_entries),
        cmocka_unit_test(test_a_flush_records_that_a_refresh_is_due),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
