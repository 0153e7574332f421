// Statements with an IF are judged on the rows that they name, whatever else was read.
#include "cql/plan/statement.h"
#include "cql/plan/write/cas.h"
#include "tests/unit/data/mutation_result.h"
#include "tests/unit/plan/modify_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct fixture f;

static int open_schema(void **state)
{
    (void)state;
    static const char *const ddl[] = {"CREATE TABLE o (k int, c int, v int, PRIMARY KEY (k, c))",
                                      NULL};
    fixture_open(&f, ddl);
    return 0;
}

static int close_schema(void **state)
{
    (void)state;
    fixture_close(&f);
    return 0;
}

static struct cas_run *begin(const char *text, struct statement **s)
{
    static const struct batch_limits batch_limits = BATCH_LIMITS_DEFAULT;
    struct cas_run *run;
    f.fail = (struct fail){.arena = &f.arena};
    struct exec_env env = {.batch_limits = &batch_limits,
                           .now = {.wall = {NOW_S * 1000000}},
                           .now_s = NOW_S,
                           .timestamp_us = TIMESTAMP_US,
                           .random = &f.random,
                           .timeuuid = &f.timeuuid,
                           .arena = &f.arena,
                           .protocol_version = 5,
                           .fail = &f.fail};
    assert_int_equal(
        statement_compile(bytes_str(text), f.schema, bytes_str("ks"), NULL, s, &f.fail), OK);
    struct modify_part part = {*s, NULL, 0};
    assert_int_equal(cas_begin(&part, 1, MODIFY_ALONE, &env, bytes_str(""), &run), OK);
    return run;
}

static struct cas_verdict judge(struct cas_run *run, struct bytes rows)
{
    struct cas_verdict v;
    struct cas_moment m = {.now = {.wall = {NOW_S * 1000000}},
                           .random = &f.random,
                           .timeuuid = &f.timeuuid,
                           .arena = &f.arena};
    assert_int_equal(cas_judge(run, &m, rows, &v), OK);
    return v;
}

/* What a statement has written, as the next one's read finds it. */
static struct bytes as_read(const struct cas_verdict *v)
{
    assert_true(v->applied);
    return mutation_result(v->mutation.bytes, &f.arena);
}

static void other_rows_do_not_count(void **state)
{
    (void)state;
    struct statement *s[3];
    struct cas_verdict first = judge(
        begin("INSERT INTO o (k, c, v) VALUES (1, 1, 7) IF NOT EXISTS", &s[0]), bytes_str(""));
    struct bytes rows = as_read(&first);
    struct cas_verdict same =
        judge(begin("INSERT INTO o (k, c, v) VALUES (1, 1, 8) IF NOT EXISTS", &s[1]), rows);
    assert_false(same.applied);
    struct cas_verdict other =
        judge(begin("UPDATE o SET v = 9 WHERE k = 1 AND c = 2 IF v = null", &s[2]), rows);
    assert_true(other.applied);
    for (size_t i = 0; i < 3; i++)
        statement_unref(s[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(other_rows_do_not_count)};
    return cmocka_run_group_tests(tests, open_schema, close_schema);
}
