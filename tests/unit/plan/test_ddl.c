/* Schema statements from text to the next schema, against what Apache Cassandra 5.0.9 answers
 * (ddl_cases.def), and DESCRIBE. After every change the schema is also written and read, so that
 * codec and version see all that statements can make. */
#include "cql/lang/parse.h"
#include "cql/plan/ddl/ddl.h"
#include "cql/plan/ddl/describe.h"
#include "cql/schema/automatic_replication.h"
#include "cql/schema/describe/describe.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct fixture {
    struct schema *schema;
    struct arena arena; /* of one statement */
    uint32_t statements;
    struct bytes keyspace;
};

static void restart(struct fixture *f)
{
    schema_unref(f->schema);
    f->schema = schema_initial();
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    arena_init(&f->arena, 0);
    restart(f);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    schema_unref(f->schema);
    arena_free(&f->arena);
    free(f);
    return 0;
}

/* Gives the schema back as it is after a write and a read of its bytes. */
static struct schema *through_codec(struct schema *s)
{
    struct buf bytes = {0}, again = {0};
    struct schema *copy;
    schema_encode(s, &bytes);
    assert_int_equal(schema_decode(buf_bytes(&bytes), &copy, NULL), OK);
    assert_memory_equal(&s->version, &copy->version, sizeof s->version);
    schema_encode(copy, &again);
    assert_true(bytes_equal(buf_bytes(&bytes), buf_bytes(&again)));
    buf_free(&bytes);
    buf_free(&again);
    schema_unref(s);
    return copy;
}

static void put_event(struct buf *out, const struct schema_event *e)
{
    static const char *const kinds[] = {"CREATED", "UPDATED", "DROPPED"};
    static const char *const targets[] = {"KEYSPACE", "TABLE", "TYPE", "FUNCTION", "AGGREGATE"};
    buf_printf(out, "CHANGE %s %s %.*s", kinds[e->kind], targets[e->target],
               BYTES_FMT(e->keyspace));
    if (e->target != SCHEMA_TARGET_KEYSPACE)
        buf_printf(out, " %.*s", BYTES_FMT(e->name));
}

static err_t execute(struct fixture *f, const char *text, struct buf *warnings, struct buf *out,
                     struct fail *fail)
{
    static const struct bytes dc = {(const uint8_t *)"datacenter1", 11};
    static const int nodes = 1;
    struct schema_env env = {.now = {1795453349982000},
                             .local_dc = dc,
                             .datacenters = &dc,
                             .datacenters_nodes = &nodes,
                             .datacenters_count = 1,
                             .nodes_count = 1,
                             .warnings = warnings};
    memcpy(env.new_table_id.b, &f->statements, sizeof f->statements);
    env.new_table_id.b[6] = 0x10;
    f->statements++;
    struct ast_statement *st;
    struct schema_change change = {0};
    TRY(cql_parse(bytes_str(text), &f->arena, &st, fail));
    if (st->kind == AST_DESCRIBE) {
        struct describe_result result;
        struct describe_env denv = {bytes_str("cluster"), bytes_str("Murmur3Partitioner"),
                                    bytes_str("SimpleSnitch"), NULL, NULL};
        return plan_describe(st, f->schema, f->keyspace, &denv, &f->arena, &result, fail);
    }
    if (!plan_is_ddl(st->kind))
        return plan_unimplemented(st, fail);
    TRY(plan_ddl(st, f->schema, f->keyspace, &env, &f->arena, &change, fail));
    if (!change.schema) {
        buf_put_str(out, "VOID");
        return OK;
    }
    put_event(out, &change.event);
    schema_unref(f->schema);
    f->schema = through_codec(change.schema);
    return OK;
}

static struct bytes outcome(struct fixture *f, const char *text)
{
    arena_reset(&f->arena);
    struct buf warnings = buf_in(&f->arena), done = buf_in(&f->arena), out = buf_in(&f->arena);
    struct fail fail = {.arena = &f->arena};
    err_t err = execute(f, text, &warnings, &done, &fail);
    struct cur c = cur_of(buf_bytes(&warnings));
    struct buf warned = buf_in(&f->arena);
    while (!cur_at_end(&c)) {
        buf_put_str(&warned, "WARN ");
        buf_put_bytes(&warned, cur_take(&c, cur_be32(&c)));
        buf_u8(&warned, '\n');
    }
    buf_put_bytes(&out, buf_bytes(&done));
    if (err != OK)
        buf_printf(&out, "ERR %04x %.*s", err_protocol_code(err), BYTES_FMT(fail.message));
    /* A change is told before its warnings, an error after. */
    struct buf all = buf_in(&f->arena);
    if (err == OK && warned.n) {
        buf_put_bytes(&all, buf_bytes(&out));
        buf_u8(&all, '\n');
        buf_put(&all, warned.p, warned.n - 1);
    } else {
        buf_put_bytes(&all, buf_bytes(&warned));
        buf_put_bytes(&all, buf_bytes(&out));
    }
    return buf_bytes(&all);
}

static unsigned check(struct fixture *f, const char *text, const char *expected)
{
    struct bytes got = outcome(f, text);
    if (bytes_equal_str(got, expected))
        return 0;
    print_error("%s\n  expected %s\n  got      %.*s\n", text, expected, BYTES_FMT(got));
    return 1;
}

static unsigned check_described(struct fixture *f, const char *keyspace, const char *name,
                                const char *expected)
{
    const struct table *t = schema_table(f->schema, bytes_str(keyspace), bytes_str(name));
    struct buf text = {0};
    describe_table(t, false, &text);
    bool found = memmem(text.p, text.n, expected, strlen(expected)) != NULL;
    if (!found)
        print_error("%s.%s is not described with %s\n", keyspace, name, expected);
    buf_free(&text);
    return !found;
}

/* Cassandra has no such warning. */
#define OUR_TTL_WARNING(table, ttl, grace, times)                                                 \
    "\nWARN Values keep their whole size for gc_grace_seconds (" #grace "), even if they expire " \
    "sooner. With default_time_to_live = " #ttl " and steady inserts, " table " will need at "    \
    "least " #times " times the disk space of its live data. Set tombstone_gc = {'mode': 'ttl'} " \
    "if no value needs a longer TTL, or lower gc_grace_seconds"

static void test_as_cassandra_answers(void **state)
{
    struct fixture *f = *state;
    unsigned wrong = 0, count = 0;
#define X(text, expected) wrong += check(f, text, expected), count++;
#define DESCRIBED(keyspace, name, expected) \
    wrong += check_described(f, keyspace, name, expected), count++;
#define RESTART() restart(f);
#include "tests/unit/plan/ddl_cases.def"
#undef X
#undef DESCRIBED
#undef RESTART
    assert_true(count > 400);
    assert_int_equal(wrong, 0);
}

/* Where Cassandra answers with an exception of Java's, we say what is wrong; and our own option. */
static void test_our_own_answers(void **state)
{
    struct fixture *f = *state;
    static const char *const cases[][2] = {
        {"CREATE KEYSPACE o WITH replication = {'class': 'SimpleStrategy', 'replication_factor': "
         "1}",
         "CHANGE CREATED KEYSPACE o"},
        {"CREATE TABLE o.t (k int PRIMARY KEY) WITH id = 6ab09bec-e68e-48d9-a5f8-97e6fb4c9b47",
         "CHANGE CREATED TABLE o t"},
        {"CREATE TABLE o.u (k int PRIMARY KEY) WITH id = 6ab09bec-e68e-48d9-a5f8-97e6fb4c9b47",
         "ERR 2300 Invalid table id: it is that of o.t"},
        {"CREATE TABLE o.e (k int PRIMARY KEY) WITH default_time_to_live = 86400",
         "CHANGE CREATED TABLE o e" OUR_TTL_WARNING("o.e", 86400, 864000, 10)},
        {"ALTER TABLE o.e ADD v int", "CHANGE UPDATED TABLE o e"},
        {"ALTER TABLE o.e WITH comment = 'x'", "CHANGE UPDATED TABLE o e"},
        {"ALTER TABLE o.e WITH gc_grace_seconds = 259199", "CHANGE UPDATED TABLE o e"},
        {"ALTER TABLE o.e WITH gc_grace_seconds = 259200",
         "CHANGE UPDATED TABLE o e" OUR_TTL_WARNING("o.e", 86400, 259200, 3)},
        {"ALTER TABLE o.e WITH tombstone_gc = {'mode': 'immediate'}", "CHANGE UPDATED TABLE o e"},
        {"ALTER TABLE o.e WITH tombstone_gc = {'mode': 'timeout'}",
         "CHANGE UPDATED TABLE o e" OUR_TTL_WARNING("o.e", 86400, 259200, 3)},
        {"ALTER TABLE o.e WITH default_time_to_live = 0", "CHANGE UPDATED TABLE o e"},
        {"ALTER TABLE o.e WITH tombstone_gc = {'mode': 'ttl'}",
         "ERR 2200 The tombstone_gc mode 'ttl' needs a default_time_to_live, or the sub-option "
         "'max_ttl_in_seconds'"},
        {"ALTER TABLE o.e WITH tombstone_gc = {'max_ttl_in_seconds': 5}",
         "ERR 2300 The tombstone_gc sub-option 'max_ttl_in_seconds' needs the mode 'ttl'"},
        {"ALTER TABLE o.e WITH tombstone_gc = {'mode': 'ttl', 'max_ttl_in_seconds': 0}",
         "ERR 2300 Invalid value '0' for tombstone_gc sub-option 'max_ttl_in_seconds': it must be "
         "a number from 1 to 630720000"},
        {"ALTER TABLE o.e WITH tombstone_gc = {'mode': 'ttl', 'max_ttl_in_seconds': 5}",
         "CHANGE UPDATED TABLE o e\nWARN o.e refuses longer TTLs from now on, but is purged as in "
         "the mode 'repair' until its stored data is known to obey the limit. That takes a repair "
         "and at least twice its gc_grace_seconds (259200), so consider lowering that. nodetool "
         "health shows the progress"},
        {"ALTER TABLE o.e WITH default_time_to_live = 6",
         "ERR 2200 default_time_to_live (6) is longer than the tombstone_gc sub-option "
         "'max_ttl_in_seconds' (5)"},
        {"CREATE TABLE o.s (k int PRIMARY KEY) WITH default_time_to_live = 60 AND tombstone_gc = "
         "{'mode': 'TTL'}",
         "CHANGE CREATED TABLE o s"},
        {"CREATE TABLE o.n (k int PRIMARY KEY, n counter) WITH tombstone_gc = {'mode': 'ttl', "
         "'max_ttl_in_seconds': 5}",
         "ERR 2200 Cannot set the tombstone_gc mode 'ttl' on a table with counters"},
        {"ALTER TABLE o.t WITH read_repair = 'x'",
         "ERR 2300 Invalid value x for option 'read_repair': only 'BLOCKING' and 'NONE' are "
         "allowed"},
        {"ALTER TABLE o.t WITH tombstone_gc = {'mode': 'immediate'}",
         "CHANGE UPDATED TABLE o t\nWARN o.t accepts no hints and no replayed batches, because its "
         "tombstone_gc mode is immediate. A replica that misses a write gets it only by repair. If "
         "all its data has a TTL, use the mode 'ttl'"},
        {"ALTER TABLE o.t WITH tombstone_gc = {'mode': 'immediate'}", "VOID"},
        {"ALTER TABLE o.t WITH tombstone_gc = {'mode': 'never'}",
         "ERR 2300 Invalid value 'never' for tombstone_gc sub-option 'mode': only 'repair', "
         "'timeout', 'immediate', 'disabled' and 'ttl' are allowed"},
        {"ALTER TABLE o.t WITH auto_repair = {'enabled': 'false', 'priority': '3'}",
         "CHANGE UPDATED TABLE o t"},
        {"ALTER TABLE o.t WITH auto_repair = {'full_enabled': 'False', 'incremental_enabled': "
         "'false', 'preview_repaired_enabled': 'true', 'priority': '3'}",
         "VOID"},
        {"ALTER TABLE o.t WITH auto_repair = {'full_enabled': 'true', 'incremental_enabled': "
         "'false', 'preview_repaired_enabled': 'false', 'priority': '0'}",
         "CHANGE UPDATED TABLE o t"},
        {"ALTER TABLE o.t WITH auto_repair = {'priority': 'x'}",
         "ERR 2300 Invalid value 'x' for auto_repair sub-option 'priority': an integer is "
         "expected"},
        {"ALTER TABLE o.t WITH auto_repair = {'enabled': '1'}",
         "ERR 2300 Invalid value '1' for auto_repair sub-option 'enabled': true or false is "
         "expected"},
        {"ALTER TABLE o.t WITH auto_repair = {'often': '1'}",
         "ERR 2300 Unknown auto_repair sub-option 'often'"},
        {"ALTER TABLE o.t WITH tombstone_gc = 'repair'",
         "ERR 2000 Invalid value for property 'tombstone_gc'. It should be a map."},
        {"ALTER TABLE o.t WITH tombstone_gc = {'propagation_delay_in_seconds': 'x'}",
         "ERR 2300 Invalid value 'x' for tombstone_gc sub-option 'propagation_delay_in_seconds': "
         "it must be a number of seconds "
         "of 0 or more"},
        {"CREATE TABLE o.m (k int PRIMARY KEY, v text MASKED WITH DEFAULT)",
         "ERR 2200 Cannot mask columns because dynamic data masking is not enabled. You can enable "
         "it with the dynamic_data_masking_enabled property on cassandra.yaml"},
        {"CREATE MATERIALIZED VIEW o.v AS SELECT * FROM o.t WHERE k IS NOT NULL PRIMARY KEY (k)",
         "ERR 2200 Materialized views are disabled. Enable in cassandra.yaml to use."},
        {"CREATE TABLE o.c (k int PRIMARY KEY, v 'DynamicCompositeType(a=>EmptyType)')",
         "ERR 2200 The custom type 'DynamicCompositeType(a=>EmptyType)' is not implemented"},
        {"CREATE TABLE o.helenus_rounds (k int PRIMARY KEY, committed int)",
         "ERR 2200 The name helenus_rounds is kept for a table of Helenus"},
        {"CREATE TABLE o.helenus_rounds (key blob, table_id uuid, promised blob, accepted blob, "
         "committed blob, PRIMARY KEY (key, table_id))",
         "CHANGE CREATED TABLE o helenus_rounds"},
        {"CREATE INDEX ON o.helenus_rounds (accepted)",
         "ERR 2200 Table 'o.helenus_rounds' is kept by Helenus itself and cannot be changed"},
        {"ALTER TABLE o.t WITH sloppy_quorum = true", "CHANGE UPDATED TABLE o t"},
        {"ALTER TABLE o.t WITH sloppy_quorum = false", "CHANGE UPDATED TABLE o t"},
        {"CREATE TABLE o.hits (k int PRIMARY KEY, n counter) WITH sloppy_quorum = true",
         "ERR 2200 Cannot set sloppy_quorum on a table with counters"},
        {"ALTER KEYSPACE o WITH quorum = {'us-east': 4}",
         "ERR 2300 Option 'quorum' gives votes to us-east, where the keyspace has no replicas: the "
         "option requires NetworkTopologyStrategy, and may name only datacenters that have "
         "replicas"},
        {"CREATE KEYSPACE votes WITH replication = {'class': 'NetworkTopologyStrategy', "
         "'datacenter1': 1} AND quorum = {'datacenter1': 4}",
         "CHANGE CREATED KEYSPACE votes"},
        {"ALTER KEYSPACE votes WITH quorum = {'datacenter1': 0}",
         "ERR 2300 Invalid votes '0' of datacenter1 in option 'quorum': a number from 1 to 1000 is "
         "expected"},
        {"ALTER KEYSPACE votes WITH replication = {'class': 'NetworkTopologyStrategy', "
         "'datacenter1': 2}",
         "CHANGE UPDATED KEYSPACE votes\n"
         "WARN Your replication factor 2 for keyspace votes is higher than the number of nodes 1 "
         "for datacenter datacenter1\n"
         "WARN When increasing replication factor you need to run a full (-full) repair to "
         "distribute the data."},
    };
    unsigned wrong = 0;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        wrong += check(f, cases[i][0], cases[i][1]);
    assert_int_equal(wrong, 0);
    /* They stay when the replicas change. */
    struct buf votes = {0};
    describe_keyspace(schema_keyspace(f->schema, bytes_str("votes")), &votes);
    assert_non_null(memmem(votes.p, votes.n, "AND quorum = {'datacenter1': '4'};", 34));
    buf_free(&votes);
    assert_int_equal(
        check_described(
            f, "o", "t",
            "tombstone_gc = {'mode': 'immediate', 'propagation_delay_in_seconds': '3600'};"),
        0);
    assert_int_equal(
        schema_table(f->schema, bytes_str("o"), bytes_str("t"))->options.tombstone_gc.mode,
        TOMBSTONE_GC_IMMEDIATE);
    assert_int_equal(check(f, "ALTER TABLE o.t WITH tombstone_gc = {'mode': 'repair'}",
                           "CHANGE UPDATED TABLE o t"),
                     0);
    assert_int_equal(check_described(f, "o", "t", "speculative_retry = '99p';"), 0);
}

/* A type of types of types … must not make one of a million parts. */
static void test_types_that_grow_too_big(void **state)
{
    struct fixture *f = *state;
    char text[256];
    outcome(f, "CREATE KEYSPACE big WITH replication = {'class': 'SimpleStrategy', "
               "'replication_factor': 1}");
    outcome(f, "CREATE TYPE big.t0 (a int, b int)");
    int made = 0;
    for (int i = 1; i < 40; i++) {
        snprintf(text, sizeof text,
                 "CREATE TYPE big.t%d (a frozen<t%d>, b frozen<t%d>, c frozen<t%d>, d frozen<t%d>)",
                 i, i - 1, i - 1, i - 1, i - 1);
        struct bytes got = outcome(f, text);
        if (bytes_starts_with(got, bytes_str("CHANGE")))
            made = i;
    }
    assert_int_equal(made, 5);
    snprintf(text, sizeof text, "CREATE TABLE big.t (k int PRIMARY KEY, v tuple<t5, t5, t5, t5>)");
    assert_int_equal(
        check(f, text, "ERR 2200 A type may nest at most 64 levels and have at most 8192 parts"),
        0);
    for (int i = 0; i < 100; i++) { /* growing from below */
        snprintf(text, sizeof text, "ALTER TYPE big.t0 ADD f%d int", i);
        struct bytes got = outcome(f, text);
        if (bytes_starts_with(got, bytes_str("ERR 2200 A type may nest")))
            return;
    }
    fail_msg("ALTER TYPE can make a type too big");
}

static void test_ids_of_columns_and_slots(void **state)
{
    struct fixture *f = *state;
    outcome(f, "CREATE KEYSPACE i WITH replication = {'class': 'SimpleStrategy', "
               "'replication_factor': 1}");
    outcome(f, "CREATE TABLE i.t (k int, c int, v int, PRIMARY KEY (k, c))");
    uint32_t v =
        table_column(schema_table(f->schema, bytes_str("i"), bytes_str("t")), bytes_str("v"))->id;
    uint32_t c =
        table_column(schema_table(f->schema, bytes_str("i"), bytes_str("t")), bytes_str("c"))->id;
    outcome(f, "ALTER TABLE i.t DROP v USING TIMESTAMP 5");
    const struct table *t = schema_table(f->schema, bytes_str("i"), bytes_str("t"));
    assert_null(table_column_by_id(t, v));
    assert_int_equal(t->dropped[0].id, v);
    assert_int_equal(t->dropped[0].dropped_us, 5);
    outcome(f, "ALTER TABLE i.t ADD u int");
    outcome(f, "ALTER TABLE i.t ADD v int");
    outcome(f, "ALTER TABLE i.t RENAME c TO cc");
    t = schema_table(f->schema, bytes_str("i"), bytes_str("t"));
    assert_int_not_equal(table_column(t, bytes_str("u"))->id, v);
    assert_int_equal(table_column(t, bytes_str("u"))->dropped_us, INT64_MIN);
    assert_int_equal(table_column(t, bytes_str("v"))->id, v);
    assert_int_equal(table_column(t, bytes_str("v"))->dropped_us, 5);
    assert_int_equal(table_column(t, bytes_str("cc"))->id, c);
    uint32_t slot = t->slot;
    outcome(f, "DROP TABLE i.t");
    outcome(f, "CREATE TABLE i.t (k int PRIMARY KEY)");
    assert_true(schema_table(f->schema, bytes_str("i"), bytes_str("t"))->slot > slot);
}

/* Rows on disk have these ids: see "Change logs" in storage/FORMAT.md. */
static void test_column_ids_of_change_logs(void **state)
{
    static const struct {
        const char *name;
        uint32_t id;
    } stored[] = {
        {"cdc$stream_id", 1},
        {"cdc$time", 2},
        {"cdc$batch_seq_no", 3},
        {"cdc$operation", 4},
        {"cdc$ttl", 5},
        {"cdc$end_of_batch", 6},
        {"k", 7},
        {"c", 10},
        {"v", 13},
        {"cdc$deleted_v", 14},
        {"s", 19}, /* 16 and 17 were those of `gone` */
        {"cdc$deleted_s", 20},
        {"cdc$deleted_elements_s", 21},
    };
    struct fixture *f = *state;
    outcome(f, "CREATE KEYSPACE i WITH replication = {'class': 'SimpleStrategy', "
               "'replication_factor': 1}");
    outcome(f, "CREATE TABLE i.t (v int, gone int, c int, k int, PRIMARY KEY (k, c)) "
               "WITH cdc = {'enabled': true}");
    outcome(f, "ALTER TABLE i.t DROP gone");
    outcome(f, "ALTER TABLE i.t ADD s set<int>");
    const struct table *log =
        schema_table(f->schema, bytes_str("i"), bytes_str("t_scylla_cdc_log"));
    assert_non_null(log);
    assert_int_equal(log->columns_count, sizeof stored / sizeof *stored);
    for (size_t i = 0; i < log->columns_count; i++)
        assert_int_equal(table_column(log, bytes_str(stored[i].name))->id, stored[i].id);
    struct uuid id = schema_table(f->schema, bytes_str("i"), bytes_str("t"))->id;
    for (size_t i = 12; i < sizeof id.b; i++)
        id.b[i] ^= 0xFF;
    assert_memory_equal(log->id.b, id.b, sizeof id.b);
}

/* Long lists are refused before anything is compared with everything. */
static void test_long_lists(void **state)
{
    struct fixture *f = *state;
    outcome(f, "CREATE KEYSPACE l WITH replication = {'class': 'SimpleStrategy', "
               "'replication_factor': 1}");
    outcome(f, "CREATE TABLE l.t (k int PRIMARY KEY)");
    struct buf text = {0};
    buf_put_str(&text, "ALTER TABLE l.t DROP IF EXISTS (a");
    for (int i = 0; i < 40000; i++)
        buf_printf(&text, ", a%d", i);
    buf_put_str(&text, ")");
    buf_u8(&text, 0);
    assert_int_equal(
        check(f, (const char *)text.p, "ERR 2200 A statement may name at most 32000 columns"), 0);
    text.n = 0;
    buf_put_str(&text, "CREATE TABLE l.u (k int PRIMARY KEY) WITH CLUSTERING ORDER BY (a ASC");
    for (int i = 0; i < 40000; i++)
        buf_printf(&text, ", a%d ASC", i);
    buf_put_str(&text, ")");
    buf_u8(&text, 0);
    assert_int_equal(
        check(f, (const char *)text.p, "ERR 2200 A PRIMARY KEY may have at most 1024 columns"), 0);
    buf_free(&text);
}

static void test_truncate(void **state)
{
    struct fixture *f = *state;
    static const char *const cases[][2] = {
        {"TRUNCATE t.nope", "table nope does not exist"},
        {"TRUNCATE nope.t", "keyspace nope does not exist"},
        {"TRUNCATE t", "No keyspace has been specified. USE a keyspace, or explicitly specify "
                       "keyspace.tablename"},
        {"TRUNCATE system_views.settings",
         "Truncation is not supported by table system_views.settings"},
        {"TRUNCATE system.local", "system keyspace is not user-modifiable."},
        {"TRUNCATE system_auth.roles", "system_auth keyspace is not user-modifiable."},
        {"TRUNCATE t.t", ""},
    };
    outcome(f, "CREATE KEYSPACE t WITH replication = {'class': 'SimpleStrategy', "
               "'replication_factor': 1}");
    outcome(f, "CREATE TABLE t.t (k int PRIMARY KEY)");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        arena_reset(&f->arena);
        struct fail fail = {.arena = &f->arena};
        struct ast_statement *st;
        const struct table *t;
        assert_int_equal(cql_parse(bytes_str(cases[i][0]), &f->arena, &st, &fail), OK);
        err_t err = plan_truncate_table(st, f->schema, BYTES_NULL, &t, &fail);
        assert_int_equal(err == OK, cases[i][1][0] == 0);
        if (err != OK)
            assert_true(bytes_equal_str(fail.message, cases[i][1]));
    }
}

/* Late writes and votes of a dropped table are told from those of the next one with its id. */
static void test_id_again(void **state)
{
    struct fixture *f = *state;
    static const char create[] =
        "CREATE TABLE a.t (k int PRIMARY KEY) WITH id = 6ab09bec-e68e-48d9-a5f8-97e6fb4c9b48";
    outcome(f, "CREATE KEYSPACE a WITH replication = {'class': 'SimpleStrategy', "
               "'replication_factor': 1}");
    outcome(f, create);
    uint64_t first = schema_table(f->schema, bytes_str("a"), bytes_str("t"))->incarnation;
    outcome(f, "DROP TABLE a.t");
    outcome(f, create);
    assert_true(schema_table(f->schema, bytes_str("a"), bytes_str("t"))->incarnation > first);
}

/* A schema with indexes passes through its bytes after each statement; what is damaged there is
 * refused, or is another sound schema. */
static void test_indexes(void **state)
{
    struct fixture *f = *state;
    static const char *const cases[][2] = {
        {"CREATE KEYSPACE x WITH replication = {'class': 'SimpleStrategy', 'replication_factor': "
         "1}",
         "CHANGE CREATED KEYSPACE x"},
        {"CREATE TABLE x.t (k int, c int, v int, w text, m map<text, int>, e vector<float, 2>, "
         "PRIMARY KEY (k, c))",
         "CHANGE CREATED TABLE x t"},
        {"CREATE INDEX ON x.t (v)", "CHANGE UPDATED TABLE x t"},
        {"CREATE INDEX ON x.t (entries(m))", "CHANGE UPDATED TABLE x t"},
        {"CREATE INDEX b ON x.t (w) USING 'sai' WITH OPTIONS = {'ascii': 'true'}",
         "CHANGE UPDATED TABLE x t"},
        {"CREATE INDEX a ON x.t (e) USING 'sai'", "CHANGE UPDATED TABLE x t"},
        {"CREATE INDEX a ON x.t (c)", "ERR 2200 Index 'a' already exists"},
        {"CREATE CUSTOM INDEX ON x.t (w) USING 'org.apache.cassandra.index.sasi.SASIIndex'",
         "ERR 2200 SASI indexes are disabled. Enable in cassandra.yaml to use."},
        {"ALTER TABLE x.t ADD y int", "CHANGE UPDATED TABLE x t"},
        {"ALTER TABLE x.t DROP w",
         "ERR 2200 Cannot drop column w because it has dependent secondary indexes (b)"},
        {"CREATE TABLE x.u (k int PRIMARY KEY, v int)", "CHANGE CREATED TABLE x u"},
        {"CREATE INDEX ON x.u (v)", "CHANGE UPDATED TABLE x u"},
        {"DROP INDEX x.t_v_idx", "CHANGE UPDATED TABLE x t"},
        {"CREATE INDEX ON x.t (v)", "CHANGE UPDATED TABLE x t"},
    };
    restart(f);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(check(f, cases[i][0], cases[i][1]), 0);
    struct buf bytes = {0};
    schema_encode(f->schema, &bytes);
    for (size_t i = 0; i < bytes.n; i++)
        for (int bit = 0; bit < 8; bit += 3) {
            struct schema *s;
            bytes.p[i] ^= (uint8_t)(1 << bit);
            if (schema_decode(buf_bytes(&bytes), &s, NULL) == OK)
                schema_unref(s);
            bytes.p[i] ^= (uint8_t)(1 << bit);
        }
    buf_free(&bytes);
}

static void test_automatic_replication(void **state)
{
#define ONE " replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}"
#define ON  " automatic_replication = true"
    static const struct {
        const char *text, *answer;
        bool is_automatic;
    } steps[] = {
        {"CREATE KEYSPACE k WITH" ONE " AND" ON, "CHANGE CREATED", true},
        {"CREATE KEYSPACE IF NOT EXISTS k WITH" ONE, "VOID", true},
        {"COMMENT ON KEYSPACE k IS 'a'", "CHANGE UPDATED", true},
        {"ALTER KEYSPACE k WITH" ONE, "CHANGE UPDATED", false},
        {"CREATE KEYSPACE IF NOT EXISTS k WITH" ONE " AND" ON, "VOID", false},
        {"ALTER KEYSPACE k WITH" ON, "CHANGE UPDATED", true},
        {"ALTER KEYSPACE k WITH durable_writes = true", "CHANGE UPDATED", false},
        {"ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1} "
         "AND" ON,
         "ERR 2300", false},
    };
    struct fixture *f = *state;
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        assert_true(bytes_starts_with(outcome(f, steps[i].text), bytes_str(steps[i].answer)));
        const struct keyspace *ks = schema_keyspace(f->schema, bytes_str("k"));
        struct buf text = buf_in(&f->arena);
        describe_keyspace(ks, &text);
        assert_int_equal(automatic_replication_of(ks) != NULL, steps[i].is_automatic);
        assert_int_equal(memmem(text.p, text.n, ON, strlen(ON)) != NULL, steps[i].is_automatic);
    }
    /* A release that does not know the option keeps its note when it alters the replication. */
    outcome(f, "ALTER KEYSPACE k WITH" ON);
    struct keyspace altered = *schema_keyspace(f->schema, bytes_str("k"));
    altered.replication.dcs = &(struct replication_dc){bytes_str("datacenter1"), 2, 0};
    assert_null(automatic_replication_of(&altered));
#undef ONE
#undef ON
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_as_cassandra_answers, setup, teardown),
        cmocka_unit_test_setup_teardown(test_our_own_answers, setup, teardown),
        cmocka_unit_test_setup_teardown(test_types_that_grow_too_big, setup, teardown),
        cmocka_unit_test_setup_teardown(test_ids_of_columns_and_slots, setup, teardown),
        cmocka_unit_test_setup_teardown(test_column_ids_of_change_logs, setup, teardown),
        cmocka_unit_test_setup_teardown(test_long_lists, setup, teardown),
        cmocka_unit_test_setup_teardown(test_truncate, setup, teardown),
        cmocka_unit_test_setup_teardown(test_id_again, setup, teardown),
        cmocka_unit_test_setup_teardown(test_indexes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_automatic_replication, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
