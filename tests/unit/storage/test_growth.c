/* What jobs and reads cost where there is much: of many small tables no step each, as each step
 * costs what there are tables; of rows that one deletion covers no more than their flush would. */
#include "tests/unit/storage/fixture.h"

#include "cql/base/give_way.h"
#include "storage/jobs/emptying.h"
#include "storage/store_priv.h"

/* However many tables there are, a job over one row of each takes at most so many steps. */
enum { TABLES = 250, STEPS_MAX = 16 };

static const struct table *table_at(struct node *n, int i)
{
    char name[16];
    snprintf(name, sizeof name, "t%d", i);
    const struct table *t = node_find(n, name);
    return t ? t : node_table(n, name, "gc_grace_seconds", "0");
}

static void init_tables(struct node *n)
{
    node_init(n, 8 << 20);
    for (int i = 0; i < TABLES; i++)
        put_simple(n, table_at(n, i), bytes_str("p"), bytes_str("c"), 1, bytes_str("v"));
    node_flush(n);
    node_purge(n);
}

static struct store_table_stats stats_at(struct node *n, int i)
{
    struct store_table_stats stats;
    store_table_stats(n->store, table_at(n, i), &stats);
    return stats;
}

static void delete_partition(struct node *n, const struct table *t, const char *pk)
{
    struct buf ops = {0};
    op_put_partition_deletion(&ops, (struct deletion){2, wall_s(n->now.wall)});
    check_ok(node_write(n, t, bytes_str(pk), &ops), NULL, "delete");
    buf_free(&ops);
}

static void test_purge_of_many_tables(void **state)
{
    (void)state;
    struct node n;
    init_tables(&n);
    for (int i = 0; i < TABLES; i += 2)
        delete_partition(&n, table_at(&n, i), "p");
    n.now.wall.us -= 1000000;
    node_flush(&n);
    assert_int_equal(stats_at(&n, 0).level_partition_deletions, 1);
    n.now.wall.us += 24 * 3600 * 1000000ll;
    assert_in_range(node_purge(&n), 1, STEPS_MAX);
    for (int i = 0; i < TABLES; i++) {
        assert_int_equal(stats_at(&n, i).level_partition_deletions, 0);
        assert_int_equal(stats_at(&n, i).level_rows, i % 2);
    }
    node_free(&n);
}

static void test_emptying_of_many_tables(void **state)
{
    (void)state;
    struct node n;
    struct token_map tokens = {0};
    struct token_set all = {0};
    size_t steps = 0;
    init_tables(&n);
    token_set_add(&all, TOKEN_MIN, TOKEN_MAX);
    token_map_set(&tokens, bytes_str("ks"), all);
    struct fail f = {.arena = &n.arena};
    struct emptying *e = emptying_new(n.store);
    for (bool done = false; !done; steps++) {
        assert_true(emptying_begin(e, &tokens));
        check_ok(emptying_step(e, 1, &done, &f), &f, "step");
        check_ok(emptying_end(e), NULL, "end");
    }
    assert_in_range(steps, 1, STEPS_MAX);
    for (int i = 0; i < TABLES; i++)
        assert_int_equal(stats_at(&n, i).level_rows, 0);
    emptying_free(e);
    token_map_free(&tokens);
    node_free(&n);
}

static void test_drop_of_many_tables(void **state)
{
    (void)state;
    struct node n;
    init_tables(&n);
    struct fail f = {.arena = &n.arena};
    for (int i = 1; i < TABLES; i++) {
        struct schema_change change = {0};
        check_ok(schema_drop_table(n.schema, table_at(&n, i), &change, &f), &f, "drop");
        node_use_schema(&n, change.schema);
    }
    uint64_t before = kv_last_commit(n.store->env);
    node_flush(&n);
    assert_in_range(kv_last_commit(n.store->env) - before, 1, STEPS_MAX);
    node_close(&n);
    node_open(&n);
    assert_int_equal(catalogue_count(&n.store->tables), 1);
    assert_int_equal(stats_at(&n, 0).level_rows, 1);
    node_free(&n);
}

/* They are no tombstones, so no read fails by them; and they do not cost every read for ever. */
static void test_rows_under_a_deletion(void **state)
{
    (void)state;
    enum { ROWS = 1000, READS_MAX = 200 };
    struct node n;
    struct buf out = {0};
    node_init(&n, 8 << 20);
    const struct table *t = table_at(&n, 0);
    for (uint32_t i = 0; i < ROWS; i++) {
        uint8_t ck[4];
        store_be32(ck, i);
        put_simple(&n, t, bytes_str("p"), bytes_of(ck, sizeof ck), 1, bytes_str("v"));
    }
    node_flush(&n);
    delete_partition(&n, t, "p");
    struct bytes pk = bytes_str("p");
    struct read_command cmd = {
        .table = t, .keys = &pk, .keys_count = 1, .slices = &slice_all, .slices_count = 1};
    int reads = 0;
    for (; reads <= READS_MAX && !store_flush_wanted(n.store, n.now); reads++)
        check_ok(node_read(&n, &cmd, UINT32_MAX, &out), NULL, "read");
    assert_in_range(reads, 2, READS_MAX);
    assert_int_equal(count_rows(buf_bytes(&out)), 0);
    assert_int_equal(store_tombstones_read(n.store), 0);
    node_flush(&n);
    put_simple(&n, t, pk, bytes_str("c"), 3, bytes_str("v"));
    assert_false(store_flush_wanted(n.store, n.now));
    buf_free(&out);
    node_free(&n);
}

/* The flush need not write these rows, so their number is no reason to put it off. */
static void test_many_rows_under_a_deletion_in_the_same_memtable(void **state)
{
    (void)state;
    enum { ROWS = 60000 };
    struct node n;
    struct buf out = {0};
    node_init(&n, 64 << 20);
    const struct table *t = table_at(&n, 0);
    struct bytes pk = bytes_str("p");
    for (uint32_t i = 0; i < ROWS; i++) {
        uint8_t ck[4];
        store_be32(ck, i);
        put_simple(&n, t, pk, bytes_of(ck, sizeof ck), 1, bytes_str("v"));
    }
    op_put_range_tombstone(&out, slice_all.lower, slice_all.upper,
                           (struct deletion){2, wall_s(n.now.wall)});
    check_ok(node_write(&n, t, pk, &out), NULL, "delete");
    struct read_command cmd = read_command_of_partition(t, &pk, wall_s(n.now.wall));
    for (int reads = 0; reads < 2; reads++) {
        assert_false(store_flush_wanted(n.store, n.now));
        check_ok(node_read(&n, &cmd, UINT32_MAX, &out), NULL, "read");
    }
    assert_true(store_flush_wanted(n.store, n.now));
    buf_free(&out);
    node_free(&n);
}

static void count_yield(void *ctx)
{
    ++*(size_t *)ctx;
}

/* Whether its rows are in one partition or in many. */
static void test_a_flush_gives_way(void **state)
{
    (void)state;
    enum { ROWS = 10000 };
    for (uint32_t partitions = 1; partitions <= ROWS; partitions *= ROWS) {
        struct node n;
        size_t yields = 0;
        node_init(&n, 64 << 20);
        const struct table *t = node_table(&n, "t", NULL, NULL);
        for (uint32_t row = 0; row < ROWS; row++) {
            uint32_t pk = row % partitions;
            put_simple(&n, t, bytes_of(&pk, sizeof pk), bytes_of(&row, sizeof row), 1,
                       bytes_str("v"));
        }
        give_way_of_thread = (struct give_way){.yield = count_yield, .ctx = &yields};
        node_flush(&n);
        give_way_of_thread = (struct give_way){0};
        assert_in_range(yields, ROWS / GIVE_WAY_UNITS, 5 * ROWS / GIVE_WAY_UNITS);
        node_free(&n);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_purge_of_many_tables),
        cmocka_unit_test(test_emptying_of_many_tables),
        cmocka_unit_test(test_drop_of_many_tables),
        cmocka_unit_test(test_rows_under_a_deletion),
        cmocka_unit_test(test_many_rows_under_a_deletion_in_the_same_memtable),
        cmocka_unit_test(test_a_flush_gives_way),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
