/* The events between two schemas: between snapshots that share nothing, as a node gets them that
 * follows the log. */
#include "cql/lang/parse.h"
#include "cql/plan/ddl/ddl.h"
#include "cql/schema/describe/describe.h"
#include "cql/schema/describe/diff.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct text {
    char p[2048];
    size_t n;
};

static void sink(void *ctx, const struct schema_event *e)
{
    static const char *const kinds[] = {"+", "~", "-"}, *const targets[] = {"ks", "table", "type",
                                                                            "function",
                                                                            "aggregate"};
    struct text *t = ctx;
    t->n += (size_t)snprintf(t->p + t->n, sizeof t->p - t->n, "%s%s %.*s.%.*s\n", kinds[e->kind],
                             targets[e->target], BYTES_FMT(e->keyspace), BYTES_FMT(e->name));
    assert_true(t->n < sizeof t->p);
}

/* s is given up. */
static struct schema *apply(struct schema *s, const char *text)
{
    struct arena a;
    arena_init(&a, 0);
    struct bytes dc = bytes_str("datacenter1");
    struct schema_env env = {.now = {1795453349982000},
                             .datacenters = &dc,
                             .datacenters_count = 1,
                             .nodes_count = 1,
                             .functions_enabled = true,
                             .sasi_enabled = true,
                             .views_enabled = true};
    static uint8_t serial;
    struct fail fail = {.arena = &a};
    struct ast_statement *st;
    struct schema_change change = {0};
    env.new_table_id.b[0] = ++serial;
    assert_int_equal(cql_parse(bytes_str(text), &a, &st, &fail), OK);
    struct schema *out;
    if (st->kind == AST_TRUNCATE) {
        const struct table *t;
        assert_int_equal(plan_truncate_table(st, s, BYTES_NULL, &t, &fail), OK);
        assert_int_equal(schema_truncate_table(s, &t->id, &out, &fail), OK);
    } else {
        assert_int_equal(plan_ddl(st, s, BYTES_NULL, &env, &a, &change, &fail), OK);
        assert_non_null(change.schema);
        out = change.schema;
    }
    schema_unref(s);
    arena_free(&a);
    return out;
}

static struct schema *copy(const struct schema *s)
{
    struct buf b = {0};
    struct schema *out;
    schema_encode(s, &b);
    assert_int_equal(schema_decode(buf_bytes(&b), &out, NULL), OK);
    buf_free(&b);
    return out;
}

static const char *base[] = {
    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TYPE k.u (a int)", "CREATE TABLE k.t (a int PRIMARY KEY, b text)",
    "CREATE TABLE k.other (a int PRIMARY KEY, b frozen<u>)"};

/* first: NULL, or a statement that counts among those of base. */
static void check(const char *first, const char *const *steps, const char *expected)
{
    struct schema *before = schema_initial();
    for (size_t i = 0; i < sizeof base / sizeof *base; i++)
        before = apply(before, base[i]);
    if (first)
        before = apply(before, first);
    struct schema *after = copy(before);
    for (size_t i = 0; steps[i]; i++)
        after = apply(after, steps[i]);
    struct schema *apart = copy(after);
    struct text t = {.n = 0};
    t.p[0] = 0;
    schema_diff(before, apart, sink, &t);
    assert_string_equal(t.p, expected);
    schema_unref(before);
    schema_unref(after);
    schema_unref(apart);
}
#define CHECK_AFTER(first, expected, ...) \
    check(first, (const char *const[]){__VA_ARGS__, NULL}, expected)
#define CHECK(expected, ...) CHECK_AFTER(NULL, expected, __VA_ARGS__)

static void test_nothing(void **state)
{
    (void)state;
    CHECK("", NULL);
    CHECK("", "TRUNCATE k.t");
    CHECK("", "CREATE TABLE k.passing (a int PRIMARY KEY)", "DROP TABLE k.passing");
}

static void test_one_change(void **state)
{
    (void)state;
    CHECK("+table k.n\n", "CREATE TABLE k.n (a int PRIMARY KEY)");
    CHECK("~table k.t\n", "ALTER TABLE k.t ADD c int");
    CHECK("~table k.t\n", "ALTER TABLE k.t WITH comment = 'x'");
    CHECK("-table k.t\n", "DROP TABLE k.t");
    CHECK("+type k.v\n", "CREATE TYPE k.v (x int)");
    CHECK("~type k.u\n", "ALTER TYPE k.u ADD b int");
    CHECK("~ks k.\n", "ALTER KEYSPACE k WITH durable_writes = false");
    CHECK("-ks k.\n", "DROP KEYSPACE k");
    CHECK("+ks n.\n", "CREATE KEYSPACE n WITH replication = {'class': 'NetworkTopologyStrategy', "
                      "'datacenter1': 2}");
}

#define FUNCTION(name, body)             \
    "CREATE OR REPLACE FUNCTION k." name \
    " (x int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS '" body "'"
#define SUM                                                                               \
    "CREATE FUNCTION k.plus (x int, y u) CALLED ON NULL INPUT RETURNS int LANGUAGE java " \
    "AS 'return x;'"

static void test_functions(void **state)
{
    (void)state;
    CHECK("+function k.f\n", FUNCTION("f", "return 1;"));
    CHECK("+function k.f\n", FUNCTION("f", "return 1;"), FUNCTION("f", "return 2;"));
    CHECK("", FUNCTION("f", "return 1;"), "DROP FUNCTION k.f");
    CHECK("+function k.plus\n+aggregate k.sum\n", SUM,
          "CREATE AGGREGATE k.sum (u) SFUNC plus STYPE int INITCOND 5");
    CHECK("~type k.u\n+function k.plus\n", SUM, "ALTER TYPE k.u ADD z int");
}

#define VIEW                                                                                 \
    "CREATE MATERIALIZED VIEW k.by_b AS SELECT * FROM k.t WHERE a IS NOT NULL AND b IS NOT " \
    "NULL PRIMARY KEY (b, a)"

static void test_views(void **state)
{
    (void)state;
    CHECK("+table k.by_b\n", VIEW);
    CHECK("", VIEW, "DROP MATERIALIZED VIEW k.by_b");
    CHECK("~table k.t\n+table k.by_b\n", VIEW, "ALTER TABLE k.t ADD c int");
    CHECK("-table k.t\n", VIEW, "DROP MATERIALIZED VIEW k.by_b", "DROP TABLE k.t");
    CHECK_AFTER(VIEW, "~table k.t\n~table k.by_b\n", "ALTER TABLE k.t ADD c int");
    CHECK_AFTER(VIEW, "~table k.t\n~table k.by_b\n", "ALTER TABLE k.t RENAME a TO z");
    CHECK_AFTER(VIEW, "~table k.t\n~table k.by_b\n", "ALTER TABLE k.t ADD c int",
                "ALTER MATERIALIZED VIEW k.by_b WITH comment = 'once'");
    CHECK_AFTER(VIEW, "~table k.t\n", "ALTER TABLE k.t WITH comment = 'x'");
    CHECK_AFTER(VIEW, "~table k.other\n", "ALTER TABLE k.other ADD c int");
}

static void test_a_table_made_anew_is_another(void **state)
{
    (void)state;
    CHECK("~table k.t\n", "DROP TABLE k.t", "CREATE TABLE k.t (a int PRIMARY KEY, b text)");
}

static void test_several_at_once(void **state)
{
    (void)state;
    CHECK("-table k.t\n+ks n.\n+type n.y\n+table n.x\n", "DROP TABLE k.t",
          "CREATE KEYSPACE n WITH replication = {'class': 'SimpleStrategy', 'replication_factor': "
          "3}",
          "CREATE TYPE n.y (a int)", "CREATE TABLE n.x (a int PRIMARY KEY, b frozen<y>)");
}

/* Release 0.2.4 accepted cdc = true. A restore creates a table from its description. */
static void test_a_stored_boolean_cdc_is_read_and_can_be_restored(void **state)
{
    (void)state;
    struct schema *old = apply(apply(schema_initial(), base[0]), base[2]);
    ((struct table *)schema_table(old, bytes_str("k"), bytes_str("t")))->options.cdc = true;
    struct schema *s = apply(copy(old), "ALTER TABLE k.t WITH comment = 'x'");
    struct buf text = {0};
    describe_table(schema_table(s, bytes_str("k"), bytes_str("t")), false, &text);
    buf_u8(&text, 0);
    schema_unref(apply(apply(schema_initial(), base[0]), (const char *)text.p));
    buf_free(&text);
    schema_unref(s);
    schema_unref(old);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing),
        cmocka_unit_test(test_one_change),
        cmocka_unit_test(test_functions),
        cmocka_unit_test(test_views),
        cmocka_unit_test(test_a_table_made_anew_is_another),
        cmocka_unit_test(test_several_at_once),
        cmocka_unit_test(test_a_stored_boolean_cdc_is_read_and_can_be_restored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
