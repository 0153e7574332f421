/* Keyspaces over several datacenters: what CREATE and ALTER KEYSPACE keep of the replication given,
 * and what they refuse or warn of, as Cassandra 5.0's NetworkTopologyStrategy and SimpleStrategy do
 * (prepareOptions, validateExpectedOptions, maybeWarnOnOptions). */
#include "cql/lang/parse.h"
#include "cql/plan/ddl/ddl.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct arena arena;
static struct schema *schema;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    schema = schema_initial();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    schema_unref(schema);
    arena_free(&arena);
    return 0;
}

/* Seven nodes: asia 1, eu-west 3, us-east 3. The answer: options of keyspace ks and warnings, or
 * the error. */
static const char *answer(const char *text, const char *ks)
{
    const struct bytes dcs[] = {bytes_str("asia"), bytes_str("eu-west"), bytes_str("us-east")};
    static const int nodes[] = {1, 3, 3};
    struct buf warnings = buf_in(&arena), out = buf_in(&arena);
    const struct schema_env env = {.local_dc = dcs[2],
                                   .datacenters = dcs,
                                   .datacenters_nodes = nodes,
                                   .datacenters_count = 3,
                                   .nodes_count = 7,
                                   .warnings = &warnings};
    struct fail fail = {.arena = &arena};
    struct ast_statement *st;
    struct schema_change change = {0};
    err_t err = cql_parse(bytes_str(text), &arena, &st, &fail);
    if (err == OK)
        err = plan_ddl(st, schema, BYTES_NULL, &env, &arena, &change, &fail);
    if (err != OK)
        return arena_cstr(&arena,
                          arena_printf(&arena, "%s: %.*s", err_name(err), BYTES_FMT(fail.message)));
    if (change.schema) {
        schema_unref(schema);
        schema = change.schema;
    }
    const struct keyspace *k = schema_keyspace(schema, bytes_str(ks));
    assert_non_null(k);
    for (size_t i = 0; i < k->replication.options.count; i++) {
        const struct option_pair *o = &k->replication.options.items[i];
        if (bytes_equal_str(o->key, "class"))
            continue;
        buf_printf(&out, "%s%.*s:%.*s", out.n ? " " : "", BYTES_FMT(o->key), BYTES_FMT(o->value));
    }
    struct cur c = cur_of(buf_bytes(&warnings));
    while (!cur_at_end(&c)) {
        buf_put_str(&out, "; ");
        buf_put_bytes(&out, cur_take(&c, cur_be32(&c)));
    }
    return arena_cstr(&arena, buf_bytes(&out));
}

static void create(const char *replication, const char *wanted)
{
    schema_unref(schema);
    schema = schema_initial();
    const char *text = arena_cstr(
        &arena, arena_printf(&arena, "CREATE KEYSPACE k WITH replication = {%s}", replication));
    assert_string_equal(answer(text, "k"), wanted);
}

static void alter(const char *ks, const char *replication, const char *wanted)
{
    const char *text = arena_cstr(
        &arena, arena_printf(&arena, "ALTER KEYSPACE %s WITH replication = {%s}", ks, replication));
    assert_string_equal(answer(text, ks), wanted);
}

#define NTS    "'class': 'NetworkTopologyStrategy'"
#define SIMPLE "'class': 'SimpleStrategy'"
#define WARN(factor, nodes)                                                             \
    "; Your replication factor " factor " for keyspace k is higher than the number of " \
    "nodes " nodes

#define REPAIR                                                                                  \
    "; When increasing replication factor you need to run a full (-full) repair to distribute " \
    "the "                                                                                      \
    "data."

#define KEEPS(dc, factor)                                                                      \
    "; 'replication_factor' does not change datacenter " dc ", which keeps the factor " factor \
    ": name it to change its factor"
#define DELETE \
    " will delete their copies, without a snapshot, once the other replicas have all rows"

static void test_create(void **state)
{
    (void)state;
    create(NTS ", 'us-east': 3, 'eu-west': 3", "eu-west:3 us-east:3");
    create(NTS ", 'us-east': 2", "us-east:2");
    create(NTS ", 'replication_factor': 1", "asia:1 eu-west:1 us-east:1");
    create(NTS, "asia:1 eu-west:3 us-east:3");
    create(SIMPLE, "replication_factor:3");
    create(NTS ", 'replication_factor': 3",
           "asia:3 eu-west:3 us-east:3" WARN("3", "1") " for datacenter asia");
    create(NTS ", 'replication_factor': 3, 'asia': 1", "asia:1 eu-west:3 us-east:3");
    create(NTS ", 'replication_factor': 2, 'asia': 0", "eu-west:2 us-east:2");
    create(NTS ", 'us-east': 5, 'eu-west': 4",
           "eu-west:4 us-east:5" WARN("4", "3") " for datacenter eu-west" WARN(
               "5", "3") " for datacenter us-east");
    create(SIMPLE ", 'replication_factor': 7", "replication_factor:7");
    create(SIMPLE ", 'replication_factor': 8", "replication_factor:8" WARN("8", "7"));
}

static void test_refused(void **state)
{
    (void)state;
    create(NTS ", 'us-east': 3, 'mars': 1",
           "CONFIG: Unrecognized strategy option {mars} passed to NetworkTopologyStrategy for "
           "keyspace k");
    create(NTS ", 'US-EAST': 3", "CONFIG: Unrecognized strategy option {US-EAST} passed to "
                                 "NetworkTopologyStrategy for keyspace k");
    create(NTS ", 'us-east': 0", "CONFIG: Configuration for at least one datacenter must be "
                                 "present");
    create(NTS ", 'replication_factor': 0",
           "CONFIG: Configuration for at least one datacenter must be present");
    create(NTS ", 'us-east': -1", "CONFIG: Replication factor must be non-negative, found -1");
    create(SIMPLE ", 'us-east': 3",
           "CONFIG: Unrecognized strategy option {us-east} passed to SimpleStrategy for keyspace "
           "k");
}

static void test_alter(void **state)
{
    (void)state;
    /* From SimpleStrategy: its factor everywhere; named datacenters alone when any is named. */
    create(SIMPLE ", 'replication_factor': 2", "replication_factor:2");
    alter("k", NTS, "asia:2 eu-west:2 us-east:2" WARN("2", "1") " for datacenter asia" REPAIR);
    create(SIMPLE ", 'replication_factor': 2", "replication_factor:2");
    alter("k", NTS ", 'us-east': 3", "us-east:3" REPAIR);
    create(SIMPLE ", 'replication_factor': 2", "replication_factor:2");
    alter("k", NTS ", 'replication_factor': 1", "asia:1 eu-west:1 us-east:1" REPAIR);
    /* Between datacenters: what is there already is not changed by expansion; what is not named is
     * gone without it. */
    create(NTS ", 'us-east': 2", "us-east:2");
    alter("k", NTS ", 'replication_factor': 1",
          "asia:1 eu-west:1 us-east:2" KEEPS("us-east", "2") REPAIR);
    alter("k", NTS ", 'replication_factor': 3, 'eu-west': 3",
          "asia:1 eu-west:3 us-east:2" KEEPS("asia", "1") KEEPS("us-east", "2") REPAIR);
    alter("k", NTS ", 'replication_factor': 3, 'us-east': 0",
          "asia:1 eu-west:3" KEEPS("asia", "1"));
    alter("k", NTS ", 'us-east': 3", "us-east:3");
    alter("k", NTS, "asia:1 eu-west:3 us-east:3" REPAIR);
    alter("k", NTS ", 'replication_factor': 2",
          "CONFIG: 'replication_factor' does not change datacenter asia, which would keep the "
          "factor 1: name it to change its factor");
    /* And back. */
    alter("k", SIMPLE ", 'replication_factor': 3", "replication_factor:3");
}

static void test_no_key_is_ignored_in_silence(void **state)
{
    (void)state;
    create(NTS ", 'asia': 1, 'replication_factor': 'foo'", "CONFIG: For input string: \"foo\"");
    create(NTS ", 'asia': 1, 'mars': 0",
           "asia:1; 'mars' has no effect, because there is no such datacenter");
    alter("k", NTS ", 'replication_factor': 'foo'", "CONFIG: For input string: \"foo\"");
    alter("k", NTS ", 'asia': 3, 'asia': 1", "SYNTAX: Multiple definition for property asia");
    alter("k", NTS ", 'replication_factor': 0", "asia:1" KEEPS("asia", "1"));
    alter("k", NTS ", 'replication_factor': 2, 'asia': 1, 'eu-west': 0, 'us-east': 0",
          "asia:1; 'replication_factor' has no effect, because every datacenter is named");
}

static void test_removed_replicas(void **state)
{
    (void)state;
    create(NTS ", 'asia': 2, 'us-east': 3",
           "asia:2 us-east:3" WARN("2", "1") " for datacenter asia");
    answer("CREATE TABLE k.t (k int PRIMARY KEY)", "k");
    alter("k", NTS ", 'asia': 1, 'us-east': 3", "asia:1 us-east:3"); /* asia has one node */
    alter(
        "k", NTS ", 'us-east': 2",
        "us-east:2; Keyspace k goes from 1 to 0 replicas in datacenter asia: all nodes there" DELETE
        "; Keyspace k goes from 3 to 2 replicas in datacenter us-east: the nodes that lose "
        "ranges" DELETE);
    alter("k", SIMPLE ", 'replication_factor': 2",
          "replication_factor:2; The new strategy may move replicas of keyspace k: nodes that lose "
          "ranges" DELETE);
    alter("k", SIMPLE ", 'replication_factor': 1",
          "replication_factor:1; Keyspace k goes from 2 to 1 replicas in the cluster: the nodes "
          "that lose ranges" DELETE);
}

/* Every node has all roles, so system_auth need not name each datacenter. */
static void test_system_keyspaces(void **state)
{
    (void)state;
    static const char *const before[][2] = {{"system_auth", "replication_factor:1"},
                                            {"system_distributed", "replication_factor:3"},
                                            {"system_traces", "replication_factor:2"}};
    for (size_t i = 0; i < 3; i++) {
        const struct keyspace *k = schema_keyspace(schema, bytes_str(before[i][0]));
        assert_int_equal(k->replication.class, REPLICATION_SIMPLE);
        assert_int_equal(k->replication.factor, strchr(before[i][1], ':')[1] - '0');
    }
    alter("system_auth", NTS ", 'us-east': 3", "us-east:3" REPAIR);
    alter("system_auth", NTS ", 'us-east': 3, 'eu-west': 3, 'asia': 1",
          "asia:1 eu-west:3 us-east:3" REPAIR);
    alter("system_auth", SIMPLE ", 'replication_factor': 9", "replication_factor:9" REPAIR);
    alter("system_distributed", NTS ", 'us-east': 3", "us-east:3");
    assert_string_equal(answer("ALTER KEYSPACE system WITH replication = {" SIMPLE
                               ", 'replication_factor': 1}",
                               "system"),
                        "UNAUTHORIZED: system keyspace is not user-modifiable.");
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_create),
        T(test_refused),
        T(test_alter),
        T(test_no_key_is_ignored_in_silence),
        T(test_removed_replicas),
        T(test_system_keyspaces),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
