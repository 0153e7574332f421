/* The option `recall` of vector indexes, and the hidden option that holds its default. */
#include "cql/lang/parse.h"
#include "cql/plan/ddl/ddl.h"
#include "cql/schema/describe/describe.h"
#include "cql/schema/describe/vtables.h"
#include "cql/schema/index.h"
#include "tests/unit/schema/old_schema.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena arena;
static struct schema *schema;
static struct fail failure;

/* The schema is encoded and decoded after each change, as it is for other nodes. */
static err_t ddl(const char *text)
{
    struct schema_env env = {.nodes_count = 1, .new_table_id = {{1}}};
    struct ast_statement *st;
    struct schema_change change = {0};
    struct buf bytes = buf_in(&arena);
    failure = (struct fail){.arena = &arena};
    assert_int_equal(cql_parse(bytes_str(text), &arena, &st, &failure), OK);
    TRY(plan_ddl(st, schema, BYTES_NULL, &env, &arena, &change, &failure));
    if (change.schema == NULL)
        return OK;
    schema_encode(change.schema, &bytes);
    schema_unref(change.schema);
    schema_unref(schema);
    return schema_decode(buf_bytes(&bytes), &schema, NULL);
}

static err_t create_with(const char *column, const char *option, const char *value)
{
    return ddl(arena_cstr(
        &arena,
        arena_printf(&arena, "CREATE INDEX x ON k.t (%s) USING 'sai' WITH OPTIONS = {'%s': '%s'}",
                     column, option, value)));
}

static const struct table *table(void)
{
    return schema_table(schema, bytes_str("k"), bytes_str("t"));
}

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    schema = schema_initial();
    return ddl("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
               "'replication_factor': 1}") != OK ||
           ddl("CREATE TABLE k.t (p int PRIMARY KEY, w int, v vector<float, 3>)") != OK;
}

static int teardown(void **state)
{
    (void)state;
    schema_unref(schema);
    arena_free(&arena);
    return 0;
}

static void put_row(void *out, const struct table *t, const struct bytes *values)
{
    for (size_t i = 0; i < t->columns_count; i++)
        buf_put_bytes(out, values[i]);
}

static bool contains(const struct buf *b, const char *text)
{
    return memmem(b->p, b->n, text, strlen(text));
}

static void assert_shown(const char *text, bool is_shown)
{
    struct buf described = buf_in(&arena), row = buf_in(&arena);
    describe_index(table(), table()->indexes, &described);
    vtable_rows(schema, schema_table(schema, bytes_str("system_schema"), bytes_str("indexes")),
                bytes_str("k"), BYTES_NULL, put_row, &row);
    assert_true(contains(&described, "sai") && contains(&row, "sai"));
    assert_int_equal(contains(&described, text), is_shown);
    assert_int_equal(contains(&row, text), is_shown);
}

static void valid_values(void **state)
{
    static const struct {
        const char *text;
        float recall;
    } cases[] = {{"1", 1},      {"1.0", 1},     {"1.", 1},
                 {"0.5", 0.5f}, {".99", 0.99f}, {"0.9999999", 0.9999999f}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(create_with("v", "recall", cases[i].text), OK);
        assert_true(table()->indexes->recall == cases[i].recall);
        assert_shown("recall", true);
        assert_shown(INDEX_DEFAULT_RECALL, false);
        assert_int_equal(ddl("DROP INDEX k.x"), OK);
    }
}

static void invalid_values(void **state)
{
    static const char *const cases[] = {
        "",     ".",    "0",   "0.49",  "1.01", "95",  "95%",
        "-0.9", " 0.9", "0,9", "0.9.1", "9e-1", "NaN", "0.99999999999999999999999"};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(create_with("v", "recall", cases[i]), ERR_INVALID);
        assert_true(bytes_starts_with(failure.message, bytes_str("recall '")));
    }
    assert_int_not_equal(create_with("w", "recall", "0.9"), OK);
}

static void the_default_is_hidden(void **state)
{
    (void)state;
    assert_int_not_equal(create_with("v", INDEX_DEFAULT_RECALL, "0.9"), OK);
    assert_int_equal(ddl("CREATE INDEX x ON k.t (v) USING 'sai'"), OK);
    assert_true(table()->indexes->recall == 0.95f);
    assert_shown("recall", false);
}

static void make_index_old(void)
{
    struct schema *old = old_schema_without_recall(schema, table());
    schema_unref(schema);
    schema = old;
}

static void an_old_index_stays_exact(void **state)
{
    (void)state;
    assert_int_equal(ddl("CREATE INDEX x ON k.t (v) USING 'sai'"), OK);
    make_index_old();
    assert_int_equal(ddl("ALTER TABLE k.t ADD more int"), OK);
    assert_true(table()->indexes->recall == 1);
}

static void if_not_exists_finds_old_and_new_indexes(void **state)
{
    (void)state;
    for (int is_new = 0; is_new < 2; is_new++) {
        assert_int_equal(ddl("CREATE INDEX x ON k.t (v) USING 'sai'"), OK);
        if (!is_new)
            make_index_old();
        assert_int_equal(ddl("CREATE INDEX IF NOT EXISTS ON k.t (v) USING 'sai'"), OK);
        assert_int_equal(ddl("CREATE INDEX y ON k.t (v) USING 'sai'"), ERR_INVALID);
        assert_int_equal(table()->indexes_count, 1);
        assert_int_equal(ddl("DROP INDEX k.x"), OK);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(valid_values),
        TEST(invalid_values),
        TEST(the_default_is_hidden),
        TEST(an_old_index_stays_exact),
        TEST(if_not_exists_finds_old_and_new_indexes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
