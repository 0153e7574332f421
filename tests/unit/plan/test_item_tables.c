/* What a change or an expiry has relied on, against the schema that it meets. */
#include "cql/lang/parse.h"
#include "cql/plan/ddl/ddl.h"
#include "cql/schema/items.h"
#include "cql/schema/outdated.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define DEFINITION(more)                                                           \
    "dynamodb = '{\"KeySchema\":[{\"AttributeName\":\"p\",\"KeyType\":\"HASH\"}]," \
    "\"AttributeDefinitions\":[{\"AttributeName\":\"p\",\"AttributeType\":\"S\"}]," more "}'"
#define CREATE                                                          \
    "CREATE TABLE k.t (pk text PRIMARY KEY, item text, size int) WITH " \
    "transactional_mode = 'mixed_reads' AND " DEFINITION("\"Revision\":1")

enum { VERSIONS_MAX = 8 };

static struct arena arena;
static struct schema *versions[VERSIONS_MAX];
static uint8_t newest;

/* Returns k.t after the statement, or NULL. */
static const struct table *ddl(const char *text)
{
    struct schema_env env = {.nodes_count = 1, .new_table_id = {{1, newest}}};
    struct fail fail = {.arena = &arena};
    struct ast_statement *st;
    struct schema_change change;
    assert_int_equal(cql_parse(bytes_str(text), &arena, &st, &fail), OK);
    assert_int_equal(plan_ddl(st, versions[newest], BYTES_NULL, &env, &arena, &change, &fail), OK);
    versions[++newest] = change.schema;
    return schema_table(change.schema, bytes_str("k"), bytes_str("t"));
}

static err_t check(const struct items_basis *basis)
{
    return items_check_basis(versions[newest], basis, &(struct fail){.arena = &arena});
}

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    versions[newest = 0] = schema_initial();
    ddl("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
        "'replication_factor': 1}");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (int i = 0; i <= newest; i++)
        schema_unref(versions[i]);
    arena_free(&arena);
    return 0;
}

static void test_a_basis_holds_only_for_its_table_and_definition(void **state)
{
    (void)state;
    const struct items_basis *first = items_basis_of(ddl(CREATE), &arena);
    ddl("ALTER TABLE k.t WITH comment = 'This is no part of the definition.'");
    assert_int_equal(check(first), OK);
    ddl("DROP TABLE k.t");
    assert_int_equal(check(first), ERR_ALREADY_EXISTS);
    const struct items_basis *second = items_basis_of(ddl(CREATE), &arena);
    assert_int_equal(check(first), ERR_ALREADY_EXISTS);
    assert_int_equal(check(second), OK);
    ddl("ALTER TABLE k.t WITH " DEFINITION("\"Revision\":2"));
    assert_int_equal(check(second), ERR_ALREADY_EXISTS);
}

static void test_the_end_of_a_ttl_outdates_only_expiries(void **state)
{
    (void)state;
    const struct table *none = ddl(CREATE);
    const struct table *a =
        ddl("ALTER TABLE k.t WITH " DEFINITION("\"Revision\":2,\"TimeToLiveAttribute\":\"a\""));
    const struct table *b =
        ddl("ALTER TABLE k.t WITH " DEFINITION("\"Revision\":3,\"TimeToLiveAttribute\":\"b\""));
    assert_true(table_ends_ttl(a, none) && table_ends_ttl(a, b));
    assert_false(table_ends_ttl(none, a) || table_ends_ttl(a, a));
    assert_false(table_is_outdated(a, none));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_basis_holds_only_for_its_table_and_definition, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_the_end_of_a_ttl_outdates_only_expiries, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
