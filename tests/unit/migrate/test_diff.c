/* What is written at TO for each way in which a cell can differ, with which time, and as few
 * statements as there are times. */
#include "tools/migrate/create.h"
#include "tools/migrate/decide.h"
#include "tools/migrate/diff.h"

#include "cql/types/value.h"
#include "cql/wire/request.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena arena;

enum { K, C, S, A, B, L, M, COLUMNS };

/* (k, c), static s, regular a, b, list l, map m */
static struct table table_of(void)
{
    const struct type *number = type_native(TYPE_INT);
    struct column *columns = arena_array(&arena, struct column, COLUMNS);
    const struct column now[COLUMNS] = {
        {.name = bytes_str("k"), .kind = COLUMN_PARTITION, .type = number},
        {.name = bytes_str("c"), .kind = COLUMN_CLUSTERING, .type = number},
        {.name = bytes_str("s"), .kind = COLUMN_STATIC, .type = number},
        {.name = bytes_str("a"), .kind = COLUMN_REGULAR, .type = number},
        {.name = bytes_str("b"), .kind = COLUMN_REGULAR, .type = number},
        {.name = bytes_str("l"),
         .kind = COLUMN_REGULAR,
         .multicell = true,
         .type = type_list(&arena, number, false)},
        {.name = bytes_str("m"),
         .kind = COLUMN_REGULAR,
         .multicell = true,
         .type = type_map(&arena, number, number, false)},
    };
    memcpy(columns, now, sizeof now);
    struct table t = {
        .keyspace = bytes_str("ks"), .name = bytes_str("t"), .columns = columns, .count = COLUMNS};
    table_arrange(&t);
    return t;
}

static struct bytes number(int32_t n)
{
    return value_of_i32(&arena, n);
}

/* "{1: 10@5, 2: 20@6}" as value and times: count pairs of element and time; of a map each element
 * is key and value alike. */
static void put_cells(const struct table *t, struct bytes *row, int column, int count,
                      const int64_t (*cells)[2])
{
    struct buf values = buf_in(&arena), times = buf_in(&arena), ttls = buf_in(&arena);
    collection_begin(&values, (uint32_t)count);
    collection_begin(&times, (uint32_t)count);
    collection_begin(&ttls, (uint32_t)count);
    for (int i = 0; i < count; i++) {
        value_put(&values, number((int32_t)cells[i][0]));
        if (column == M)
            value_put(&values, number((int32_t)cells[i][0]));
        value_put(&times, value_of_i64(&arena, cells[i][1]));
        value_put(&ttls, BYTES_NULL);
    }
    struct bytes *v = &row[t->columns[column].at[TO]];
    v[0] = buf_bytes(&values);
    v[1] = buf_bytes(&times);
    v[2] = buf_bytes(&ttls);
}
#define CELLS(...)                                                                        \
    (int)(sizeof((int64_t[][2]){__VA_ARGS__}) / sizeof(int64_t[2])), (const int64_t[][2]) \
    {                                                                                     \
        __VA_ARGS__                                                                       \
    }

static void put_plain(const struct table *t, struct bytes *row, int column, int32_t value,
                      int64_t time_us, int32_t ttl_s)
{
    struct bytes *v = &row[t->columns[column].at[TO]];
    v[0] = number(value);
    v[1] = value_of_i64(&arena, time_us);
    v[2] = ttl_s ? number(ttl_s) : BYTES_NULL;
}

static struct bytes *row_of(const struct table *t)
{
    struct bytes *row = arena_array(&arena, struct bytes, t->selected[TO]);
    row[0] = number(1);
    row[1] = number(2);
    return row;
}

static struct diff diff_of(const struct table *t, const struct bytes *from, const struct bytes *to,
                           int64_t mirror_us)
{
    struct diff_rules rules = {.mirror_us = mirror_us, .timeless_us = 999, .age_s = 3};
    struct diff d = {.arena = &arena};
    diff_row(t, &rules, from, to, &d);
    return d;
}

/* A run without --mirror, after one that found `was` at FROM and the same values at TO. */
static struct diff diff_after(const struct table *t, const struct bytes *was,
                              const struct bytes *from, const struct bytes *to)
{
    struct diff_rules rules = {.mirror_us = INT64_MIN,
                               .timeless_us = 999,
                               .baseline = diff_of(t, was, to, INT64_MIN).baseline};
    struct diff d = {.arena = &arena};
    diff_row(t, &rules, from, to, &d);
    return d;
}

static void expect(const struct change *c, enum statement s, int64_t time_us, int32_t ttl_s)
{
    assert_int_equal(c->statement, s);
    bool insert = s == STATEMENT_INSERT || s == STATEMENT_INSERT_KEY;
    const struct bytes *time = s == STATEMENT_INSERT       ? c->values + c->values_count - 2
                               : s == STATEMENT_INSERT_KEY ? c->values + c->values_count - 1
                                                           : c->values;
    assert_int_equal(value_i64(time[0]), time_us);
    if (s == STATEMENT_INSERT ||
        (!insert && s != STATEMENT_DELETE && s != STATEMENT_REMOVE && s != STATEMENT_CLEAR))
        assert_int_equal(value_i32(time[1]), ttl_s);
}

/* A missing row: one statement for each time, the oldest inserts the row, TTLs go on ageing. */
static void test_missing_row(void **state)
{
    (void)state;
    struct table t = table_of();
    struct bytes *from = row_of(&t);
    put_plain(&t, from, A, 10, 50, 100);
    put_plain(&t, from, B, 20, 40, 0);
    struct diff d = diff_of(&t, from, NULL, INT64_MIN);
    assert_int_equal(d.count, 2);
    expect(&d.changes[0], STATEMENT_INSERT, 40, 0);
    assert_true(bytes_is_unset(d.changes[0].values[2]));
    assert_int_equal(value_i32(d.changes[0].values[3]), 20);
    expect(&d.changes[1], STATEMENT_UPDATE, 50, 97);
    assert_int_equal(d.found, FOUND_MISSING);

    put_plain(&t, from, B, 20, 50, 100);
    d = diff_of(&t, from, NULL, INT64_MIN);
    assert_int_equal(d.count, 1);
    /* What expires while it is copied is gone, and leaves no key that would stay. */
    put_plain(&t, from, A, 10, 50, 3);
    put_plain(&t, from, B, 10, 50, 2);
    d = diff_of(&t, from, NULL, INT64_MIN);
    assert_int_equal(d.count, 0);
    assert_int_equal(d.found, 0);
    /* A row that is only a key. */
    d = diff_of(&t, row_of(&t), NULL, INT64_MIN);
    assert_int_equal(d.count, 1);
    expect(&d.changes[0], STATEMENT_INSERT_KEY, 999, 0);
}

static void test_cell_of_both(void **state)
{
    (void)state;
    struct table t = table_of();
    struct bytes *from = row_of(&t), *to = row_of(&t);
    put_plain(&t, from, A, 10, 50, 0);
    put_plain(&t, to, A, 10, 50, 0);
    assert_int_equal(diff_of(&t, from, to, 100).found, 0);
    put_plain(&t, to, A, 11, 49, 0);
    struct diff d = diff_of(&t, from, to, 100);
    assert_int_equal(d.found, FOUND_OLDER);
    expect(&d.changes[0], STATEMENT_UPDATE, 50, 0);
    put_plain(&t, to, A, 9, 50, 0);
    assert_int_equal(diff_of(&t, from, to, 100).found, FOUND_OTHER);
    put_plain(&t, to, A, 11, 50, 0);
    assert_true(diff_of(&t, from, to, 100).is_undecided);
    put_plain(&t, to, A, 11, 51, 0);
    d = diff_of(&t, from, to, INT64_MIN);
    assert_int_equal(d.found, FOUND_NEWER);
    assert_int_equal(d.count, 0);
}

/* What only TO has goes with the time of its write, where TO is a mirror. */
static void test_extra(void **state)
{
    (void)state;
    struct table t = table_of();
    struct bytes *from = row_of(&t), *to = row_of(&t);
    put_plain(&t, to, A, 10, 50, 0);
    struct diff d = diff_of(&t, from, to, 50);
    assert_int_equal(d.found, FOUND_EXTRA);
    assert_int_equal(d.count, 1);
    expect(&d.changes[0], STATEMENT_UPDATE, 50, 0);
    assert_null(d.changes[0].values[2].p);
    assert_int_equal(diff_of(&t, from, to, 49).count, 0);
    assert_int_equal(diff_of(&t, from, to, INT64_MIN).count, 0);

    put_cells(&t, to, M, CELLS({1, 60}));
    d = diff_of(&t, NULL, to, 100);
    assert_int_equal(d.count, 1);
    expect(&d.changes[0], STATEMENT_DELETE, 60, 0);
    assert_int_equal(diff_of(&t, NULL, to, 59).count, 0);
    assert_int_equal(diff_of(&t, NULL, to, INT64_MIN).count, 0);
}

/* TO expires a row a little later than FROM. That is not a deletion at FROM. */
static void test_expiry(void **state)
{
    (void)state;
    struct table t = table_of();
    struct bytes *row = row_of(&t);
    put_plain(&t, row, A, 10, 50, 103);
    struct diff_rules rules = {.mirror_us = INT64_MIN,
                               .baseline = diff_of(&t, row, NULL, INT64_MIN).baseline};
    for (rules.now_s = 90; rules.now_s <= 110; rules.now_s += 10) {
        struct diff whole = {.arena = &arena}, only_key = whole;
        diff_row(&t, &rules, NULL, row, &whole);
        diff_row(&t, &rules, NULL, row_of(&t), &only_key);
        assert_int_equal(whole.is_undecided, rules.now_s < 100);
        assert_int_equal(only_key.is_undecided, rules.now_s != 100);
    }
}

static void test_map(void **state)
{
    (void)state;
    struct table t = table_of();
    struct bytes *from = row_of(&t), *to = row_of(&t);
    put_cells(&t, from, M, CELLS({1, 5}, {3, 7}, {4, 5}));
    struct diff d = diff_of(&t, from, NULL, 100);
    assert_int_equal(d.count, 3); /* two times, and the row, as old as its oldest element */
    expect(&d.changes[0], STATEMENT_ADD, 5, 0);
    assert_int_equal(collection_count(t.columns[M].type, d.changes[0].values[2]), 2);
    expect(&d.changes[1], STATEMENT_ADD, 7, 0);
    expect(&d.changes[2], STATEMENT_INSERT, 5, 0);

    put_cells(&t, to, M, CELLS({1, 5}, {2, 6}, {3, 8}, {4, 5}));
    assert_true(diff_of(&t, from, to, 7).is_undecided);
    d = diff_of(&t, from, to, 8);
    assert_int_equal(d.count, 1);
    expect(&d.changes[0], STATEMENT_REMOVE, 6, 0);
    assert_int_equal(d.found, FOUND_EXTRA);
}

/* Elements of a list keep order and times; one that is there already is replaced, not added to. */
static void test_list(void **state)
{
    (void)state;
    struct table t = table_of();
    struct bytes *from = row_of(&t), *to = row_of(&t);
    put_plain(&t, from, A, 1, 5, 0);
    put_plain(&t, to, A, 1, 5, 0);
    put_cells(&t, from, L, CELLS({1, 5}, {2, 5}, {3, 4}, {4, 5}));
    struct diff d = diff_of(&t, from, to, 100);
    assert_int_equal(d.count, 3);
    expect(&d.changes[0], STATEMENT_ADD, 5, 0);
    expect(&d.changes[1], STATEMENT_ADD, 4, 0);
    expect(&d.changes[2], STATEMENT_ADD, 5, 0);
    assert_true(!d.changes[0].joined && d.changes[1].joined && d.changes[2].joined);

    put_cells(&t, to, L, CELLS({1, 5}, {2, 5}, {3, 4}, {4, 5}));
    assert_int_equal(diff_of(&t, from, to, 100).found, 0);
    /* As a write that was tried twice leaves it. */
    put_cells(&t, to, L, CELLS({1, 5}, {2, 5}, {1, 5}, {2, 5}));
    d = diff_of(&t, from, to, 100);
    assert_int_equal(d.count, 2);
    expect(&d.changes[0], STATEMENT_CLEAR, 5, 0);
    expect(&d.changes[1], STATEMENT_ADD, 6, 0);
    assert_int_equal(collection_count(t.columns[L].type, d.changes[1].values[2]), 4);
    assert_true(d.changes[1].joined);
}

/* FROM is a Cassandra before 5.0, which has no write times for elements. */
static struct table timeless_table(bool to_as_well)
{
    struct table t = table_of();
    for (int column = L; column <= M; column++) {
        t.columns[column].timeless[FROM] = true;
        t.columns[column].timeless[TO] = to_as_well;
    }
    table_arrange(&t);
    return t;
}

/* A row with two elements in one column, laid out for a side without their times. */
static struct bytes *timeless_row(const struct table *t, int column, int64_t one, int64_t two)
{
    struct table timed = table_of();
    struct bytes *with_times = row_of(&timed), *row = row_of(&timed);
    put_cells(&timed, with_times, column, CELLS({one, 0}, {two, 0}));
    struct bytes value = with_times[timed.columns[column].at[TO]];
    row[t->columns[column].at[FROM]] = value;
    return row;
}

/* What an earlier run wrote is replaced, and what a client of TO wrote later stays. */
static void test_timeless_source(void **state)
{
    (void)state;
    struct table t = timeless_table(false);
    struct bytes *from = timeless_row(&t, L, 1, 2), *to = row_of(&t);
    put_cells(&t, to, L, CELLS({1, 900}, {7, 900}));
    struct diff d = diff_after(&t, timeless_row(&t, L, 1, 7), from, to);
    assert_int_equal(d.count, 2);
    expect(&d.changes[0], STATEMENT_CLEAR, 900, 0);
    expect(&d.changes[1], STATEMENT_ADD, 999, 0);
    put_cells(&t, to, L, CELLS({1, 900}, {2, 900}, {3, 5000}));
    d = diff_of(&t, from, to, INT64_MIN);
    assert_true(d.count == 0 && d.is_undecided);
    /* A client that wrote the same value has left a deletion that would hide the new elements. */
    put_cells(&t, to, L, CELLS({1, 5000}, {7, 5000}));
    assert_true(diff_after(&t, timeless_row(&t, L, 1, 7), from, to).is_undecided);

    /* A mirror deletes a row with all of its elements. */
    put_plain(&t, to, A, 10, 50, 0);
    put_cells(&t, to, L, CELLS({1, 900}));
    d = diff_of(&t, NULL, to, 999);
    assert_int_equal(d.count, 1);
    expect(&d.changes[0], STATEMENT_DELETE, 900, 0);
}

/* If TO has no times either, its elements count as those of an earlier run. */
static void test_timeless_target(void **state)
{
    (void)state;
    struct table t = timeless_table(true);
    struct bytes *from = timeless_row(&t, L, 1, 2), *to = timeless_row(&t, L, 1, 3);
    struct diff d = diff_after(&t, to, from, to);
    assert_int_equal(d.count, 2);
    expect(&d.changes[0], STATEMENT_CLEAR, 998, 0);
    expect(&d.changes[1], STATEMENT_ADD, 999, 0);
    assert_int_equal(diff_of(&t, from, from, INT64_MIN).found, 0);
    put_plain(&t, to, A, 10, 50, 0);
    d = diff_of(&t, NULL, to, 999);
    assert_int_equal(d.count, 1);
    expect(&d.changes[0], STATEMENT_DELETE, 998, 0);
}

/* The promises of decide.h hold for every combination of facts. */
static void test_every_decision(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4 << 10; i++) {
        struct facts f = {(enum subject)(i >> 10),
                          i & 1,
                          i & 2,
                          i & 4,
                          i & 8,
                          i & 16,
                          i & 32,
                          i & 64,
                          i & 128,
                          i & 256,
                          i & 512};
        enum decision d = decide(&f);
        bool writes = d == COPY && !f.is_equal;
        bool times_decide = f.subject == SUBJECT_CELL && f.is_at_from && f.is_at_to;
        bool deletes_row = f.subject == SUBJECT_ROW && !f.is_at_from;
        assert_false(writes && f.is_blocked);
        if (f.mirrors) {
            assert_int_equal(d, f.is_blocked && !f.is_equal ? UNDECIDED : COPY);
            continue;
        }
        /* No write or deletion of a client is undone. */
        assert_false(writes && f.to_changed && !(times_decide && f.from_changed));
        assert_false(writes && f.is_unknown && !f.is_at_to && !f.yields_to_deletion);
        assert_false(writes && deletes_row);
        /* No change at FROM is dropped silently, and no row is listed without a reason. */
        assert_false(d == KEEP && f.from_changed && !(times_decide && f.is_blocked));
        assert_false(d == UNDECIDED && !f.from_changed);
        assert_false(d == UNDECIDED &&
                     !(f.to_changed || f.is_unknown || f.is_blocked || deletes_row));
    }
}

static void expect_text(struct bytes got, const char *text)
{
    if (!bytes_equal_str(got, text))
        fail_msg("\"%.*s\" is not \"%s\"", BYTES_FMT(got), text);
}

static void test_create(void **state)
{
    (void)state;
    struct buf b = buf_in(&arena);
    assert_true(create_if_not_exists(bytes_str("CREATE CUSTOM INDEX i ON a.b (c)"), &b));
    expect_text(buf_bytes(&b), "CREATE CUSTOM INDEX IF NOT EXISTS i ON a.b (c)");
    assert_false(create_if_not_exists(bytes_str("/* a table that CQL cannot make */"), &b));
    expect_text(create_with_replication(
                    bytes_str("CREATE KEYSPACE a WITH replication = {'class': 'x'} AND b = c;"),
                    "{'r': 1}", &arena),
                "CREATE KEYSPACE a WITH replication = {'r': 1} AND b = c;");
    struct bytes out,
        table = bytes_str("CREATE TABLE a (b int) WITH x = {'AND ': '}'}\n    AND y = "
                          "'it''s; AND '\n    AND z = 5;");
    expect_text(create_unknown_property(bytes_str("Unknown property 'y'")), "y");
    assert_null(create_unknown_property(bytes_str("Unknown type y")).p);
    assert_true(create_without_property(table, bytes_str("x"), &arena, &out));
    expect_text(out, "CREATE TABLE a (b int) WITH y = 'it''s; AND '\n    AND z = 5;");
    assert_true(create_without_property(table, bytes_str("y"), &arena, &out));
    expect_text(out, "CREATE TABLE a (b int) WITH x = {'AND ': '}'}\n    AND z = 5;");
    assert_true(create_without_property(table, bytes_str("z"), &arena, &out));
    expect_text(out,
                "CREATE TABLE a (b int) WITH x = {'AND ': '}'}\n    AND y = 'it''s; AND '\n    ;");
    assert_false(create_without_property(table, bytes_str("w"), &arena, &out));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_missing_row),
        cmocka_unit_test(test_cell_of_both),
        cmocka_unit_test(test_extra),
        cmocka_unit_test(test_expiry),
        cmocka_unit_test(test_map),
        cmocka_unit_test(test_every_decision),
        cmocka_unit_test(test_list),
        cmocka_unit_test(test_create),
        cmocka_unit_test(test_timeless_source),
        cmocka_unit_test(test_timeless_target),
    };
    arena_init(&arena, 0);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
