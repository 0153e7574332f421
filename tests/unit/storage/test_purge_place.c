/* The walk of the purge over processes: each goes on where the one before was. */
#include "tests/unit/storage/fixture.h"

enum { PARTITIONS = 500, STEPS_OF_A_PROCESS = 2, PROCESSES_MAX = 50 };

/* In each partition of the table a tombstone, which may go, and a row, which stays. */
static void put_tombstones(struct node *n)
{
    const struct table *t = node_find(n, "t");
    struct buf ops = {0};
    op_put_range_tombstone(&ops, bytes_str("a"), bytes_str("z"),
                           (struct deletion){n->now.wall.us, wall_s(n->now.wall)});
    op_simple_row(&ops, t, bytes_str("zz"), n->now.wall.us, bytes_str("value"));
    for (int i = 0; i < PARTITIONS; i++) {
        char pk[16];
        snprintf(pk, sizeof pk, "%d", i);
        check_ok(node_write(n, t, bytes_str(pk), &ops), NULL, "write");
    }
    buf_free(&ops);
    node_flush(n);
    n->now.wall.us += 100 * 1000000ll;
}

static uint64_t tombstones(struct node *n)
{
    struct store_table_stats stats;
    store_table_stats(n->store, node_find(n, "t"), &stats);
    return stats.level_range_tombstones;
}

/* Each step comes so long after the one before. True: the walk ended. */
static bool live_shortly(struct node *n, int64_t step_s)
{
    struct fail f = {.arena = &n->arena};
    bool done = false;
    for (int i = 0; i < STEPS_OF_A_PROCESS && !done; i++) {
        struct purge_job *j = store_purge_begin(n->store, n->now, 0);
        assert_non_null(j);
        check_ok(purge_job_step(j, 300, &done, &f), &f, "purge");
        check_ok(store_purge_end(n->store, j), NULL, "purge end");
        n->now.mono.us += step_s * 1000000;
    }
    return done;
}

static void test_no_process_ends_a_walk(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    node_table(&n, "t", "gc_grace_seconds", "20");
    put_tombstones(&n);
    assert_int_equal(tombstones(&n), PARTITIONS);
    for (int i = 0; i < PROCESSES_MAX && tombstones(&n) > 0; i++) {
        assert_false(live_shortly(&n, 400));
        node_close(&n);
        node_open(&n);
    }
    assert_int_equal(tombstones(&n), 0);
    node_free(&n);
}

/* One that lives long enough goes over all, wherever it began. */
static void test_a_walk_goes_over_all(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    node_table(&n, "t", "gc_grace_seconds", "20");
    put_tombstones(&n);
    for (int i = 0; i < 3; i++)
        assert_false(live_shortly(&n, 400));
    node_close(&n);
    node_open(&n);
    put_tombstones(&n);
    assert_int_equal(tombstones(&n), PARTITIONS);
    node_purge(&n);
    assert_int_equal(tombstones(&n), 0);
    put_tombstones(&n);
    node_purge(&n);
    assert_int_equal(tombstones(&n), 0);
    node_free(&n);
}

static void test_a_rewound_walk_begins_at_the_first_token(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    node_table(&n, "t", "gc_grace_seconds", "20");
    put_tombstones(&n);
    for (int i = 0; i < 3; i++)
        assert_false(live_shortly(&n, 400));
    uint8_t reached = store_purge_progress(n.store).parts;
    node_close(&n);
    node_open(&n);
    put_tombstones(&n);
    store_purge_rewind(n.store);
    assert_false(live_shortly(&n, 1));
    assert_in_range(store_purge_progress(n.store).parts, 1, reached - 1);
    node_purge(&n);
    assert_int_equal(tombstones(&n), 0);
    node_free(&n);
}

/* Makes one step of a new walk, and returns whether the shard is to be flushed for it. */
static bool wants_flush(struct node *n, int64_t lag_s)
{
    struct fail f = {.arena = &n->arena};
    bool done;
    struct purge_job *j = store_purge_begin(n->store, n->now, lag_s);
    assert_non_null(j);
    check_ok(purge_job_step(j, 300, &done, &f), &f, "purge");
    check_ok(store_purge_end(n->store, j), NULL, "purge end");
    return store_flush_wanted(n->store, n->now);
}

/* Rows that came since the last flush, which was 100 s ago, keep little from being purged. */
static void test_few_flushes_for_walks(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    const struct table *t = node_table(&n, "t", "gc_grace_seconds", "20");
    put_tombstones(&n);
    put_simple(&n, t, bytes_str("1"), bytes_str("a"), n.now.wall.us, bytes_str("value"));
    assert_false(wants_flush(&n, 101));
    node_purge(&n);
    node_flush(&n);
    node_purge(&n);
    n.now.wall.us += 100 * 1000000ll;
    put_simple(&n, t, bytes_str("1"), bytes_str("a"), n.now.wall.us, bytes_str("value"));
    assert_true(wants_flush(&n, 100));
    node_free(&n);
}

/* A flush ran while the clock was years ahead. A later walk must not purge as of that time. */
static void test_a_clock_that_was_ahead(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    node_table(&n, "t", "gc_grace_seconds", "3600");
    put_tombstones(&n);
    struct now right = n.now;
    n.now.wall.us += 4 * 365 * 86400 * 1000000ll;
    node_flush(&n); /* of nothing, so that it purges nothing itself */
    n.now = right;
    store_tell_time(n.store, n.now);
    put_simple(&n, node_find(&n, "t"), bytes_str("1"), bytes_str("zzz"), n.now.wall.us,
               bytes_str("value"));
    node_purge(&n);
    assert_int_equal(tombstones(&n), PARTITIONS);
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_process_ends_a_walk),
        cmocka_unit_test(test_a_walk_goes_over_all),
        cmocka_unit_test(test_a_rewound_walk_begins_at_the_first_token),
        cmocka_unit_test(test_few_flushes_for_walks),
        cmocka_unit_test(test_a_clock_that_was_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
