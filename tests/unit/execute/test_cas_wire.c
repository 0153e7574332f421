// Conditional updates that another node judges: they mean the same there, and bytes that no node
// would send harm nobody.
#include "cql/lang/parse.h"
#include "cql/plan/ddl/ddl.h"
#include "server/execute/cas_wire.h"
#include "server/execute/checks.h"
#include "server/execute/execute_priv.h"
#include "tests/unit/cluster/six_members.h"
#include "tests/unit/data/mutation_result.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct topology topology = {.shards = 1, .ignore_msb = 8};
static struct request_limits limits = {.memory_bytes_max = 1 << 20,
                                       .prepared_bytes_max = 128 * 1024,
                                       .batches = BATCH_LIMITS_DEFAULT,
                                       .functions = {.fail_us = 1000000}};
static struct execute_host host;
static struct message_queue out;
static struct six six;
static struct arena arena;

static struct schema *change(struct schema *s, const char *cql)
{
    struct fail fail = {.arena = &arena};
    struct ast_statement *ast;
    struct schema_change made = {0};
    struct schema_env env = {.new_table_id = {{1, 1}},
                             .local_dc = bytes_str("us-east"),
                             .nodes_count = 1,
                             .functions_enabled = true};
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
    s = change(s, "CREATE FUNCTION ks.spin(x int) RETURNS NULL ON NULL INPUT RETURNS int "
                  "LANGUAGE java AS 'for (int i = 0; i < 100000; i++) x++; return x;'");
    struct view *v = six_view(&six, s, SIX);
    assert_non_null(v);
    memset(&host, 0, sizeof host);
    execute_host_init(&host, 0, &topology, &limits, v, 1, &out);
    host.now.wall.us = INT64_C(1700000000) * 1000000;
    view_unref(v);
    schema_unref(s);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    execute_host_free(&host);
    arena_free(&arena);
    return 0;
}

static const char update[] = "UPDATE t SET v = ? WHERE k = ? IF v = ?";
static const char transaction[] = "BEGIN TRANSACTION LET x = (SELECT * FROM t WHERE k = ?); SELECT "
                                  "x.v; UPDATE t SET v = x.v WHERE k = ?; DELETE FROM t WHERE k = "
                                  "blob_as_int(0x00000007); INSERT INTO t (k, v) VALUES (9, ?); "
                                  "COMMIT TRANSACTION";

/* As its client's node sends it: v = 8 where k = 1, if there is no v. */
static struct bytes sent_with(const struct checks *checks, const char *text)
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
                           .guard = checks ? &checks->guard : NULL,
                           .fail = &fail};
    assert_int_equal(
        statement_compile(bytes_str(text), host.schema, bytes_str("ks"), NULL, &s, &fail), OK);
    struct modify_part part = {s, values, s->binds_count};
    struct message_cas c = {
        .serial = CL_SERIAL, .commit = CL_QUORUM, .env = &env, .parts = &part, .parts_count = 1};
    assert_int_equal(cas_begin(&part, 1, MODIFY_ALONE, &env, bytes_str(""), &c.run), OK);
    c.table = cas_table(c.run);
    c.key = cas_command(c.run)->keys[0];
    c.token = token_of_key(c.key);
    struct buf b = buf_in(&arena);
    cas_put(&b, &c, bytes_str("eu-west"));
    statement_unref(s);
    return buf_bytes(&b);
}

static struct bytes sent(const char *text)
{
    return sent_with(NULL, text);
}

/* first: the rows of its first partition. The others are empty. */
static err_t judge_on(struct message_cas *c, struct bytes first)
{
    struct cas_moment m = cas_moment_of(&host, 0, &c->answer);
    struct bytes rows[] = {first, bytes_str(""), bytes_str(""), bytes_str("")};
    struct built_mutation mutations[4];
    err_t err = transaction_judge(c->run, &m, rows, mutations, &c->verdict);
    c->verdict.mutation = mutations[0];
    return err;
}

static err_t try_judge(struct message_cas *c)
{
    return judge_on(c, bytes_str(""));
}

static struct cas_verdict judge(struct message_cas *c)
{
    assert_int_equal(try_judge(c), OK);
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
    outcome.n = 0;
    there.stage = CAS_UNKNOWN; /* as when disks fill up after it was proposed */
    assert_true(cas_put_outcome(&outcome, &there, ERR_WRITE_FAILURE));
    assert_int_equal(cas_take_outcome(buf_bytes(&outcome), &back), ERR_TIMED_OUT);
    assert_int_equal(back.stage, CAS_UNKNOWN);
    there.stage = CAS_NOTHING_DONE;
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
                assert_true(try_judge(&c) == OK || c.fail.err == ERR_INVALID);
            cas_forget(&c);
        }
}

static void malformed_ones_are_refused(void **state)
{
    (void)state;
    struct checks checks = checks_none();
    refuse_malformed(sent(update));
    refuse_malformed(sent_with(&checks, update));
}

/* Takes an outcome as its client's node does; what *c gets lives in `arena`. */
static err_t take_back(struct bytes outcome, struct message_cas *c)
{
    *c = (struct message_cas){.fail.arena = &arena};
    arena_init(&c->answer, 0);
    err_t err = cas_take_outcome(outcome, c);
    struct buf warnings = buf_in(&arena);
    buf_put_bytes(&warnings, buf_bytes(&c->verdict.warnings));
    c->verdict.warnings = warnings;
    arena_free(&c->answer);
    return err;
}

/* Whatever becomes of its bytes, the warnings that are taken can be told apart. */
static void survive_malformed(struct bytes whole)
{
    struct message_cas c;
    for (size_t i = 0; i < whole.n; i++)
        for (int bit = 0; bit <= 8; bit++) { /* 8: it is cut off there */
            struct bytes copy = arena_dup(&arena, bytes_of(whole.p, bit < 8 ? whole.n : i));
            if (bit < 8)
                ((uint8_t *)copy.p)[i] ^= (uint8_t)(1 << bit);
            if (take_back(copy, &c) != OK)
                continue;
            struct cur each = cur_of(buf_bytes(&c.verdict.warnings));
            while (cur_ok(&each) && !cur_at_end(&each))
                (void)cur_take(&each, cur_be32(&each));
            assert_true(cur_ok(&each));
        }
}

static void thresholds_go_there_and_warnings_come_back(void **state)
{
    (void)state;
    struct message_cas there = {0}, back;
    struct buf outcome = buf_in(&arena);
    struct checks checks = checks_none();
    checks.thresholds[CHECKED_VALUE_BYTES].warn = 3;
    assert_int_equal(cas_take(&host, sent_with(&checks, update), &there), OK);
    assert_true(judge(&there).applied);
    assert_true(cas_put_outcome(&outcome, &there, OK));
    assert_int_equal(take_back(buf_bytes(&outcome), &back), OK);
    assert_true(bytes_equal_str(bytes_skip(buf_bytes(&back.verdict.warnings), 4),
                                "Guardrail column_value_size violated: Value of column 'v' has "
                                "size 4, this exceeds the warning threshold of 3."));
    survive_malformed(buf_bytes(&outcome));
    cas_forget(&there);
}

static void function_failures_come_back(void **state)
{
    (void)state;
    const struct bytes args[] = {bytes_str("int"), bytes_str("text")};
    struct message_cas there = {0}, back;
    struct buf outcome = buf_in(&arena);
    assert_int_equal(cas_take(&host, sent(update), &there), OK);
    there.fail = (struct fail){.err = ERR_FUNCTION_FAILURE,
                               .message = bytes_str("why"),
                               .keyspace = bytes_str("ks"),
                               .name = bytes_str("f"),
                               .args = args,
                               .args_count = 2};
    assert_true(cas_put_outcome(&outcome, &there, ERR_FUNCTION_FAILURE));
    assert_int_equal(take_back(buf_bytes(&outcome), &back), ERR_FUNCTION_FAILURE);
    assert_true(bytes_equal_str(back.fail.message, "why") && bytes_equal_str(back.fail.name, "f") &&
                bytes_equal_str(back.fail.keyspace, "ks"));
    assert_true(back.fail.args_count == 2 && bytes_equal(back.fail.args[1], args[1]));
    survive_malformed(buf_bytes(&outcome));
    cas_forget(&there);
}

static void a_transaction_has_the_same_partitions_elsewhere(void **state)
{
    (void)state;
    const struct transaction_partition *p;
    struct message_cas there = {0}, other = {0};
    struct schema *s =
        change(schema_ref(host.schema), "ALTER TABLE t WITH transactional_mode = 'full'");
    struct view *v = six_view(&six, s, SIX);
    execute_host_free(&host);
    memset(&host, 0, sizeof host);
    execute_host_init(&host, 0, &topology, &limits, v, 1, &out);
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

/* The coordinator finds no row, so its call is short. It loses the round to a transaction that
 * writes the row, and forwards the operation. */
static void calls_may_become_long_after_forwarding(void **state)
{
    (void)state;
    struct message_cas here = {0}, there = {0};
    struct buf outcome = buf_in(&arena);
    struct bytes operation =
        sent("BEGIN TRANSACTION LET x = (SELECT spin(v) AS v FROM t WHERE k = 1); "
             "IF x.v IS NULL THEN UPDATE t SET v = ? WHERE k = ?; END IF COMMIT TRANSACTION");
    assert_int_equal(cas_take(&host, operation, &here), OK);
    assert_true(judge(&here).applied);
    struct bytes rows = mutation_result(here.verdict.mutation.bytes, &arena);

    assert_int_equal(cas_take(&host, operation, &there), OK);
    assert_int_equal(judge_on(&there, rows), ERR_LONG_CALLS);
    assert_true(cas_put_outcome(&outcome, &there, ERR_LONG_CALLS));
    assert_int_equal(cas_take_outcome(buf_bytes(&outcome), &here), ERR_LONG_CALLS);

    /* There is only one rehearsal. */
    struct cas_moment m = cas_moment_of(&host, 0, &here.answer);
    assert_int_equal(transaction_rehearse(here.run, &m, NULL), OK);
    assert_int_equal(cas_take_outcome(buf_bytes(&outcome), &here), ERR_CORRUPT);
    cas_forget(&here);
    cas_forget(&there);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_means_the_same_elsewhere),
        cmocka_unit_test(malformed_ones_are_refused),
        cmocka_unit_test(thresholds_go_there_and_warnings_come_back),
        cmocka_unit_test(function_failures_come_back),
        cmocka_unit_test(a_transaction_has_the_same_partitions_elsewhere),
        cmocka_unit_test(calls_may_become_long_after_forwarding),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
