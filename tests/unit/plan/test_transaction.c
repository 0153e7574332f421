// Transactions: which partitions they touch, and the timestamp that each gets. What they answer and
// refuse is in tests/golden/cassandra6.
#include "cql/plan/write/transaction.h"
#include "tests/unit/data/mutation_result.h"
#include "tests/unit/plan/modify_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define AHEAD_US INT64_C(4000000000000000)
#define AHEAD    "4000000000000000"

static struct fixture f;
static struct statement *statement;
static struct built_mutation mutations[TRANSACTION_PARTITIONS_MAX];

static int open_schema(void **state)
{
    (void)state;
    static const char *const ddl[] = {
        "CREATE TABLE t (k int, c int, s int STATIC, v int, PRIMARY KEY (k, c)) WITH "
        "transactional_mode = 'full'",
        NULL};
    fixture_open(&f, ddl);
    return 0;
}

static int close_schema(void **state)
{
    (void)state;
    statement_unref(statement);
    fixture_close(&f);
    return 0;
}

static err_t try_begin(const char *text, struct cas_run **run)
{
    f.fail = (struct fail){.arena = &f.arena};
    struct exec_env env = {.now = {.wall = {NOW_S * 1000000}},
                           .now_s = NOW_S,
                           .timestamp_us = TIMESTAMP_US,
                           .random = &f.random,
                           .timeuuid = &f.timeuuid,
                           .arena = &f.arena,
                           .protocol_version = 5,
                           .fail = &f.fail};
    statement_unref(statement);
    assert_int_equal(
        statement_compile(bytes_str(text), f.schema, bytes_str("ks"), NULL, &statement, &f.fail),
        OK);
    return cas_begin(&(struct modify_part){statement, NULL, 0}, 1, MODIFY_ALONE, &env,
                     bytes_str(""), run);
}

static struct cas_run *begin(const char *text)
{
    struct cas_run *run;
    assert_int_equal(try_begin(text, &run), OK);
    return run;
}

static struct cas_verdict judge(struct cas_run *run, const struct bytes *rows)
{
    struct cas_verdict v;
    struct cas_moment m = {.now.wall = {NOW_S * 1000000},
                           .random = &f.random,
                           .timeuuid = &f.timeuuid,
                           .arena = &f.arena};
    assert_int_equal(transaction_judge(run, &m, rows, mutations, &v), OK);
    return v;
}

/* What a statement writes into an empty partition, as a read finds it. */
static struct bytes rows_of(const char *text)
{
    judge(begin(text), (struct bytes[]){bytes_str("")});
    return mutation_result(mutations[0].bytes, &f.arena);
}

/* Of the deletion, or the cell, with which a mutation begins. */
static int64_t timestamp_of(const struct built_mutation *built)
{
    struct mutation m;
    struct op op;
    struct row row;
    struct cell cell;
    assert_int_equal(mutation_decode(built->bytes, &m), OK);
    struct cur ops = cur_of(m.ops);
    assert_int_equal(op_next(&ops, &op), OK);
    if (op.kind != OP_ROW)
        return op.deletion.timestamp;
    assert_int_equal(row_decode(op.body, &row), OK);
    struct cell_iter it = row_cells(&row);
    assert_true(cell_next(&it, &cell));
    return cell.timestamp;
}

static void a_clock_that_is_ahead_does_not_spread(void **state)
{
    (void)state;
    struct bytes ahead =
        rows_of("UPDATE t USING TIMESTAMP " AHEAD " SET v = 1 WHERE k = 1 AND c = 1");
    assert_int_equal(timestamp_of(&mutations[0]), AHEAD_US);
    struct cas_run *run =
        begin("BEGIN TRANSACTION LET x = (SELECT * FROM t WHERE k = 3 AND c = 1); "
              "UPDATE t SET v = 2 WHERE k IN (1, 2) AND c = 1; COMMIT TRANSACTION");
    const struct transaction_partition *p;
    assert_int_equal(transaction_partitions(run, &p), 3);
    assert_true(p[0].is_written && p[1].is_written && !p[2].is_written);
    judge(run, (struct bytes[]){ahead, bytes_str(""), bytes_str("")});
    assert_int_equal(timestamp_of(&mutations[0]), AHEAD_US + 1);
    assert_int_equal(timestamp_of(&mutations[1]), TIMESTAMP_US);
    assert_int_equal(mutations[2].bytes.n, 0);
    judge(run, (struct bytes[]){bytes_str(""), bytes_str(""), bytes_str("")}); /* once more */
    assert_int_equal(timestamp_of(&mutations[0]), TIMESTAMP_US);
}

static void deletions_cover_all_that_they_name(void **state)
{
    (void)state;
    struct bytes row =
        rows_of("UPDATE t USING TIMESTAMP " AHEAD " SET v = 1 WHERE k = 1 AND c = 7");
    struct bytes statics = rows_of("UPDATE t USING TIMESTAMP " AHEAD " SET s = 1 WHERE k = 1");
    judge(begin("DELETE FROM t WHERE k = 1 AND c > 5"), &row);
    assert_true(timestamp_of(&mutations[0]) >= AHEAD_US);
    judge(begin("DELETE FROM t WHERE k = 1 AND c > 7"), &row);
    assert_int_equal(timestamp_of(&mutations[0]), TIMESTAMP_US);
    judge(begin("BEGIN TRANSACTION DELETE FROM t WHERE k = 1; COMMIT TRANSACTION"), &row);
    assert_true(timestamp_of(&mutations[0]) >= AHEAD_US);
    judge(begin("DELETE FROM t WHERE k = 1"), &statics);
    assert_true(timestamp_of(&mutations[0]) >= AHEAD_US);
}

static void what_is_read_in_a_partition_is_joined(void **state)
{
    (void)state;
    const struct transaction_partition *p;
    struct cas_run *run = begin(
        "BEGIN TRANSACTION LET x = (SELECT * FROM t WHERE k = 1 AND c > 2 AND c < 6 LIMIT 1); "
        "LET y = (SELECT * FROM t WHERE k = 1 AND c = 9); "
        "SELECT * FROM t WHERE k = 1 AND c > 4 AND c < 8; COMMIT TRANSACTION");
    assert_int_equal(transaction_partitions(run, &p), 1);
    assert_int_equal(p->command.slices_count, 2);
    assert_false(transaction_may_write(run));
    assert_false(judge(run, (struct bytes[]){bytes_str("")}).applied);
}

static void partitions_are_limited(void **state)
{
    (void)state;
    struct cas_run *run;
    struct buf keys = buf_in(&f.arena);
    for (int k = 0; k <= TRANSACTION_PARTITIONS_MAX; k++) {
        buf_printf(&keys, "%s%d", k ? ", " : "", k);
        struct bytes text = arena_printf(
            &f.arena, "BEGIN TRANSACTION SELECT * FROM t WHERE k IN (%.*s); COMMIT TRANSACTION",
            BYTES_FMT(buf_bytes(&keys)));
        assert_int_equal(try_begin(arena_cstr(&f.arena, text), &run),
                         k < TRANSACTION_PARTITIONS_MAX ? OK : ERR_INVALID);
    }
    assert_non_null(strstr(arena_cstr(&f.arena, f.fail.message), "at most 128 partitions"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_clock_that_is_ahead_does_not_spread),
        cmocka_unit_test(deletions_cover_all_that_they_name),
        cmocka_unit_test(what_is_read_in_a_partition_is_joined),
        cmocka_unit_test(partitions_are_limited),
    };
    return cmocka_run_group_tests(tests, open_schema, close_schema);
}
