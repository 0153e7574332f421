// Conditional updates that another node judges: they mean the same there, and bytes that no node
// would send harm nobody.
#include "cql/lang/parse.h"
#include "cql/plan/ddl.h"
#include "server/session/cas_wire.h"
#include "server/session/session_priv.h"
#include "tests/unit/cluster/six_members.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct topology topology = {.shards = 1, .ignore_msb = 8};
static struct session_limits limits = {
    .memory_bytes_max = 1 << 20, .prepared_max = 10, .batches = BATCH_LIMITS_DEFAULT};
static struct session_host host;
static struct message_queue out;
static struct six six;
static struct arena arena;

static struct schema *change(struct schema *s, const char *cql)
{
    struct fail fail = {.arena = &arena};
    struct ast_statement *ast;
    struct schema_change made = {0};
    struct schema_env env = {
        .new_table_id = {{1, 1}}, .local_dc = bytes_str("us-east"), .nodes_count = 1};
    assert_int_equal(cql_parse(bytes_str(cql), &arena, &ast, &fail), OK);
    assert_int_equal(plan_ddl(ast, s, bytes_str("ks"), &env, &arena, &made, &fail), OK);
    schema_unref(s);
    return made.schema;
}

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    six_init(&six);
    struct schema *s = change(schema_initial(), "CREATE KEYSPACE ks WITH replication = "
                                                "{'class': 'SimpleStrategy', "
                                                "'replication_factor': 1}");
    s = change(s, "CREATE TABLE ks.t (k int PRIMARY KEY, v int)");
    struct view *v = six_view(&six, s, SIX);
    assert_non_null(v);
    memset(&host, 0, sizeof host);
    session_host_init(&host, 0, &topology, &limits, v, 1, &out);
    host.now.wall.us = INT64_C(1700000000) * 1000000;
    view_unref(v);
    schema_unref(s);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    session_host_free(&host);
    arena_free(&arena);
    return 0;
}

static const char update[] = "UPDATE t SET v = ? WHERE k = ? IF v = ?";
static const char transaction[] = "BEGIN TRANSACTION LET x = (SELECT * FROM t WHERE k = ?); SELECT "
                                  "x.v; UPDATE t SET v = x.v WHERE k = ?; DELETE FROM t WHERE k = "
                                  "blob_as_int(0x00000007); INSERT INTO t (k, v) VALUES (9, ?); "
                                  "COMMIT TRANSACTION";

/* As its client's node sends it: v = 8 where k = 1, if there is no v. */
static struct bytes sent(const char *text)
{
    static const struct bytes values[] = {
        {(const uint8_t *)"\0\0\0\10", 4}, {(const uint8_t *)"\0\0\0\1", 4}, {NULL, 0}};
    struct fail fail = {.arena = &arena};
    struct statement *s;
    struct exec_env env = {.now = host.now,
                           .now_s = wall_s(host.now.wall),
                           .timestamp_us = 5,
                           .random = &host.random,
                           .timeuuid = &host.timeuuid,
                           .arena = &arena,
                           .values = values,
                           .values_count = 3,
                           .protocol_version = 5,
                           .batch_limits = &limits.batches,
                           .fail = &fail};
    assert_int_equal(
        statement_compile(bytes_str(text), host.schema, bytes_str("ks"), NULL, &s, &fail), OK);
    struct modify_part part = {s, values, 3};
    struct message_cas c = {
        .serial = CL_SERIAL, .commit = CL_QUORUM, .env = &env, .parts = &part, .parts_count = 1};
    assert_int_equal(cas_begin(&part, 1, MODIFY_ALONE, &env, &c.run), OK);
    c.table = cas_table(c.run);
    c.key = cas_command(c.run)->keys[0];
    c.token = token_of_key(c.key);
    struct buf b = buf_in(&arena);
    cas_put(&b, &c, bytes_str("eu-west"));
    statement_unref(s);
    return buf_bytes(&b);
}

static struct cas_verdict judge(struct message_cas *c)
{
    struct cas_moment m = {
        .now = host.now, .random = &host.random, .timeuuid = &host.timeuuid, .arena = &c->answer};
    struct bytes rows[] = {bytes_str(""), bytes_str(""), bytes_str(""), bytes_str("")};
    struct built_mutation mutations[4];
    assert_int_equal(transaction_judge(c->run, &m, rows, mutations, &c->verdict), OK);
    c->verdict.mutation = mutations[0];
    return c->verdict;
}

static void it_means_the_same_elsewhere(void **state)
{
    (void)state;
    struct message_cas there = {0}, back = {0};
    struct buf outcome = buf_in(&arena);
    assert_int_equal(cas_take(&host, sent(update), &there), OK);
    assert_int_equal(there.commit, CL_QUORUM);
    assert_true(bytes_equal_str(there.dc, "eu-west"));
    assert_true(judge(&there).applied && there.verdict.mutation.bytes.n > 0);
    assert_true(cas_put_outcome(&outcome, &there, OK));
    arena_init(&back.answer, 0);
    assert_int_equal(cas_take_outcome(buf_bytes(&outcome), &back), OK);
    assert_int_equal(back.verdict.rows_count, 1);
    assert_true(bytes_equal(buf_bytes(&back.verdict.rows), bytes_of("\0\0\0\1\1", 5)));
    outcome.n = 0;
    there.stage = CAS_COMMIT_LATE;
    there.contentions = 300;
    assert_true(cas_put_outcome(&outcome, &there, ERR_TIMED_OUT));
    assert_int_equal(cas_take_outcome(buf_bytes(&outcome), &back), ERR_TIMED_OUT);
    assert_int_equal(back.stage, CAS_COMMIT_LATE);
    assert_int_equal(back.contentions, 300);
    assert_int_equal(cas_take_outcome(bytes_of(outcome.p, 2), &back), ERR_TIMED_OUT); /* of old */
    assert_int_equal(back.contentions, 0);
    assert_false(cas_put_outcome(&outcome, &there, ERR_STALE_EPOCH));
    arena_free(&back.answer);
    cas_forget(&there);
}

static void refuse_malformed(struct bytes whole)
{
    for (size_t n = 0; n < whole.n; n++) {
        struct message_cas c = {0};
        assert_int_not_equal(cas_take(&host, bytes_of(whole.p, n), &c), OK);
        cas_forget(&c);
    }
    for (size_t i = 0; i < whole.n; i++)
        for (int bit = 0; bit < 8; bit++) {
            struct message_cas c = {0};
            struct bytes copy = arena_dup(&arena, whole);
            ((uint8_t *)copy.p)[i] ^= (uint8_t)(1 << bit);
            if (cas_take(&host, copy, &c) == OK && c.run)
                judge(&c);
            cas_forget(&c);
        }
}

static void malformed_ones_are_refused(void **state)
{
    (void)state;
    refuse_malformed(sent(update));
}

static void a_transaction_has_the_same_partitions_elsewhere(void **state)
{
    (void)state;
    const struct transaction_partition *p;
    struct message_cas there = {0}, other = {0};
    struct schema *s =
        change(schema_ref(host.schema), "ALTER TABLE t WITH transactional_mode = 'full'");
    struct view *v = six_view(&six, s, SIX);
    session_host_free(&host);
    memset(&host, 0, sizeof host);
    session_host_init(&host, 0, &topology, &limits, v, 1, &out);
    view_unref(v);
    schema_unref(s);
    assert_int_equal(cas_take(&host, sent(transaction), &there), OK);
    assert_int_equal(transaction_partitions(there.run, &p), 4);
    assert_int_equal(judge(&there).rows_count, 1);
    cas_forget(&there);
    struct bytes drawn =
        sent("BEGIN TRANSACTION UPDATE t SET v = ? WHERE k = ?; UPDATE t SET v = ? "
             "WHERE k = CAST(to_unix_timestamp(now()) AS int); COMMIT TRANSACTION");
    host.now.wall.us += 1000000; /* the second key is another one there */
    assert_int_equal(cas_take(&host, drawn, &other), ERR_NOT_FOUND);
    cas_forget(&other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_means_the_same_elsewhere),
        cmocka_unit_test(malformed_ones_are_refused),
        cmocka_unit_test(a_transaction_has_the_same_partitions_elsewhere),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
