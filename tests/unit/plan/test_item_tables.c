/* What a change or an expiry has relied on, against the schema that it meets, and what
 * becomes of streams that end. */
#include "cql/lang/parse.h"
#include "cql/plan/ddl/ddl.h"
#include "cql/schema/items.h"
#include "cql/schema/kept_logs.h"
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

#define STREAMED(tag)                                                                    \
    DEFINITION("\"LatestStreamLabel\":\"1970-01-01T00:00:00.000\",\"StreamTag\":" #tag   \
               ",\"Revision\":" #tag ",\"StreamSpecification\":{\"StreamEnabled\":true," \
               "\"StreamViewType\":\"KEYS_ONLY\"}")
#define CREATE_STREAMED                                                                   \
    "CREATE TABLE k.t (pk text PRIMARY KEY, item text, size int) WITH "                   \
    "transactional_mode = 'mixed_reads' AND cdc = {'enabled': true, 'preimage': 'full'} " \
    "AND " STREAMED(0)
#define DAY_US (INT64_C(1000000) * ITEM_STREAM_RETENTION_S)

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

static void test_another_stream_outdates_writes(void **state)
{
    (void)state;
    const struct table *first = ddl(CREATE_STREAMED);
    assert_true(table_is_outdated(first, ddl("ALTER TABLE k.t WITH " STREAMED(1))));
}

static void test_a_log_is_kept_by_a_sure_time_and_for_a_day(void **state)
{
    (void)state;
    const struct table *t = ddl(CREATE_STREAMED);
    struct schema *next;
    assert_int_equal(schema_keep_log(versions[newest], t,
                                     &(struct schema_env){.time_is_unsure = true}, &next, NULL),
                     ERR_BOOTSTRAPPING);
    ddl("DROP TABLE k.t");
    assert_null(schema_drop_kept_logs(versions[newest], (struct wall_us){DAY_US}));
    next = schema_drop_kept_logs(versions[newest], (struct wall_us){DAY_US + 1});
    assert_true(versions[newest]->marks & ~next->marks & SCHEMA_HAS_KEPT_LOGS);
    schema_unref(next);
}

/* A node may learn of the DROP and of the next CREATE at once. */
static void test_a_kept_log_is_not_lost_to_its_namesake(void **state)
{
    (void)state;
    const struct table *first = ddl(CREATE_STREAMED), *was, *is;
    ddl("DROP TABLE k.t");
    const struct table *second = ddl(CREATE_STREAMED);
    assert_false(bytes_equal(first->items->streams.all->label, second->items->streams.all->label));
    struct schema_changes c = schema_changes(versions[newest - 2], versions[newest]);
    int renamed = 0, created = 0;
    while (schema_next_change(&c, &was, &is)) {
        if (is->kind != TABLE_KIND_CHANGE_LOG)
            continue;
        assert_true(was ? !table_is_lost(was, is) && is->dropped_items : !is->dropped_items);
        renamed += was != NULL;
        created += was == NULL;
    }
    assert_true(renamed == 1 && created == 1);
}

static bool replace(struct json *definition, int64_t now_ms)
{
    struct item_streams earlier = item_streams_read(definition, &arena);
    return item_stream_begin(definition, earlier, bytes_str("KEYS_ONLY"), now_ms, &arena);
}

static void test_streams_are_disjoint_and_bounded(void **state)
{
    (void)state;
    struct json *definition = json_new(&arena, JSON_MAP);
    int64_t ms = 1000000;
    for (int i = 0; i < ITEM_STREAMS_MAX; i++)
        assert_true(replace(definition, ms += 1000));
    assert_false(replace(definition, ms + 1000));
    struct item_streams s = item_streams_read(definition, &arena);
    assert_int_equal(s.count, ITEM_STREAMS_MAX);
    for (size_t i = 0; i < s.count; i++)
        for (size_t k = i + 1; k < s.count; k++) {
            assert_true(s.all[i].tag != s.all[k].tag || s.all[i].limit_us <= s.all[k].begins_us);
            assert_true(s.all[i].limit_us > s.all[i + 1].begins_us);
        }
    item_stream_end(definition, ms + 1000, &arena);
    assert_true(replace(definition, ms + 500 + DAY_US / 1000));
    assert_int_equal(item_streams_read(definition, &arena).count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_basis_holds_only_for_its_table_and_definition, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_the_end_of_a_ttl_outdates_only_expiries, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_another_stream_outdates_writes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_log_is_kept_by_a_sure_time_and_for_a_day, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_kept_log_is_not_lost_to_its_namesake, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_streams_are_disjoint_and_bounded, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
