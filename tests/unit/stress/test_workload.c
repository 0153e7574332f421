/* Requests as the server's decoder reads them, and answers that are checked: right ones pass, any
 * changed byte is found. */
#include "tools/stress/ring.h"
#include "tools/stress/workload.h"

#include "cql/base/prng.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena arena;

static struct stress_options options_of(int count, const char *const *args)
{
    struct stress_options o;
    struct fail fail = {.arena = &arena};
    if (stress_options_parse(count, (char *const *)(uintptr_t)args, &arena, &o, &fail) != OK)
        fail_msg("%.*s", BYTES_FMT(fail.message));
    return o;
}
#define OPTIONS(...) \
    options_of(sizeof (const char *[]){__VA_ARGS__} / sizeof(char *), (const char *[]){__VA_ARGS__})

static struct prepared prepared_of(const struct stress_options *o, enum statement s,
                                   uint16_t values, uint8_t version)
{
    struct response r = {.opcode = OPCODE_RESULT,
                         .kind = RESULT_PREPARED,
                         .prepared_id = bytes_str("0123456789abcdef"),
                         .result_metadata_id = bytes_str("fedcba9876543210")};
    r.metadata.columns_count = values;
    struct prepared p;
    assert_int_equal(workload_prepared(o, s, version, &r, &p, NULL), OK);
    r.metadata.columns_count++;
    assert_int_equal(workload_prepared(o, s, version, &r, &p, NULL), ERR_PROTOCOL);
    r.metadata.columns_count--;
    assert_int_equal(workload_prepared(o, s, version, &r, &p, NULL), OK);
    return p;
}

static struct request_execute execute_of(const struct stress_options *o, const struct prepared *p,
                                         const struct operation *op, struct bytes paging,
                                         uint8_t version)
{
    struct buf b = buf_in(&arena);
    buf_put_str(&b, "what stands before");
    workload_put_execute(o, p, op, paging, &b);
    struct request_execute e;
    assert_int_equal(
        request_decode_execute(bytes_skip(buf_bytes(&b), 18), version, &arena, &e, NULL), OK);
    assert_true(bytes_equal_str(e.id, "0123456789abcdef"));
    assert_int_equal(e.params.consistency, o->consistency);
    return e;
}

static void test_write_and_read(void **state)
{
    (void)state;
    for (uint8_t version = 3; version <= 5; version++) {
        struct stress_options o = OPTIONS("write", "--keys", "50..99", "--rows", "3", "--columns",
                                          "2", "-s", "0..300", "--consistency", "QUORUM");
        struct prepared p = prepared_of(&o, STATEMENT_WRITE, 4, version);
        for (uint64_t i = 0; i < 300; i++) {
            struct operation op = workload_operation(&o, i);
            assert_int_equal(op.key, 50 + i / 3 % 50);
            assert_int_equal(op.row, i % 3);
            struct request_execute e = execute_of(&o, &p, &op, BYTES_NULL, version);
            assert_int_equal(e.params.values_count, 4);
            assert_int_equal(load_be64(e.params.values[0].p), op.key);
            assert_int_equal(load_be64(e.params.values[1].p), op.row);
            assert_true(e.params.values[2].n <= 300);
            assert_int_equal(e.params.flags, QUERY_VALUES);
        }
    }
}

static void test_counters(void **state)
{
    (void)state;
    struct buf b = buf_in(&arena);
    struct stress_options o = OPTIONS("counter_write", "--rows", "3", "--columns", "2");
    workload_put_create_table(&o, &b);
    workload_put_statement(&o, STATEMENT_WRITE, &b);
    assert_true(bytes_equal_str(
        buf_bytes(&b),
        "CREATE TABLE IF NOT EXISTS stress.counters (k bigint, c bigint, v0 counter, "
        "v1 counter, PRIMARY KEY (k, c))"
        "UPDATE stress.counters SET v0 = v0 + ?, v1 = v1 + ? WHERE k = ? AND c = ?"));
    struct prepared p = prepared_of(&o, STATEMENT_WRITE, 4, 5);
    struct operation op = workload_operation(&o, 7);
    struct request_execute e = execute_of(&o, &p, &op, BYTES_NULL, 5);
    assert_int_equal(e.params.values_count, 4);
    assert_int_equal(load_be64(e.params.values[0].p), 1);
    assert_int_equal(load_be64(e.params.values[1].p), 1);
    assert_int_equal(load_be64(e.params.values[2].p), op.key);
    assert_int_equal(load_be64(e.params.values[3].p), op.row);
}

static void test_conditional_updates(void **state)
{
    (void)state;
    struct buf b = buf_in(&arena), value = buf_in(&arena);
    struct stress_options o = OPTIONS("lwt", "--columns", "2");
    workload_put_statement(&o, STATEMENT_WRITE, &b);
    assert_true(bytes_equal_str(buf_bytes(&b),
                                "UPDATE stress.data SET v0 = ?, v1 = ? WHERE k = ? IF EXISTS"));
    struct prepared p = prepared_of(&o, STATEMENT_WRITE, 3, 5);
    struct operation op = workload_operation(&o, 7);
    struct request_execute e = execute_of(&o, &p, &op, BYTES_NULL, 5);
    workload_put_value(&o, op.key, op.row, 1, op.generation, &value);
    assert_true(bytes_equal(e.params.values[1], bytes_skip(buf_bytes(&value), 4)));
    assert_int_equal(load_be64(e.params.values[2].p), op.key);
}

static void test_pages(void **state)
{
    (void)state;
    for (uint8_t version = 4; version <= 5; version++) {
        struct stress_options o = OPTIONS("scan", "--ranges", "7", "--page-size", "123");
        struct prepared p = prepared_of(&o, STATEMENT_SCAN, 2, version);
        int64_t last = INT64_MIN;
        for (uint64_t i = 0; i < 7; i++) {
            struct operation op = workload_operation(&o, i);
            struct bytes paging = i % 2 ? bytes_str("state") : BYTES_NULL;
            struct request_execute e = execute_of(&o, &p, &op, paging, version);
            assert_int_equal(e.params.page_size, 123);
            assert_true(bytes_equal(e.params.paging_state, paging));
            assert_true(e.params.flags & QUERY_SKIP_METADATA);
            int64_t first = (int64_t)load_be64(e.params.values[0].p);
            assert_int_equal(first,
                             i ? last + 1 : INT64_MIN); /* the ranges cover all tokens once */
            last = (int64_t)load_be64(e.params.values[1].p);
            assert_true(last > first);
        }
        assert_int_equal(last, INT64_MAX);
    }
}

static void test_statements(void **state)
{
    (void)state;
    struct buf b = buf_in(&arena);
    struct stress_options o =
        OPTIONS("slice", "--rows", "10", "--slice-rows", "5", "--columns", "2");
    workload_put_create_table(&o, &b);
    assert_true(bytes_equal_str(
        buf_bytes(&b), "CREATE TABLE IF NOT EXISTS stress.data (k bigint, c bigint, v0 blob, "
                       "v1 blob, PRIMARY KEY (k, c))"));
    b.n = 0;
    workload_put_statement(&o, STATEMENT_SLICE, &b);
    assert_true(bytes_equal_str(
        buf_bytes(&b), "SELECT c, v0, v1 FROM stress.data WHERE k = ? AND c >= ? LIMIT 5"));
    for (uint64_t i = 0; i < 1000; i++)
        assert_true(workload_operation(&o, i).row <= 5);
}

static void test_series(void **state)
{
    (void)state;
    struct stress_options o = OPTIONS("write", "--keys", "10..12", "--rows", "2", "-d", "series:5");
    for (uint64_t i = 0; i < 12; i++) {
        struct operation op = workload_operation(&o, i);
        assert_int_equal(op.key, 10 + i % 3);
        assert_int_equal(op.row, 5 + i / 3 % 2);
    }
}

static void test_mixed_has_its_ratio(void **state)
{
    (void)state;
    struct stress_options o = OPTIONS("mixed", "--ratio", "3:1");
    uint32_t writes = 0;
    for (uint64_t i = 0; i < 100000; i++)
        writes += workload_operation(&o, i).statement == STATEMENT_WRITE;
    assert_true(writes > 24000 && writes < 26000);
}

/* A ROWS body with the rows that op should find, as a server would send it. */
static struct buf rows_body(const struct stress_options *o, const struct operation *op,
                            uint32_t count, uint32_t generation)
{
    struct buf b = buf_in(&arena);
    buf_be32(&b, RESULT_ROWS);
    buf_be32(&b, METADATA_NO_METADATA);
    buf_be32(&b, (uint32_t)o->columns + 1);
    buf_be32(&b, count);
    for (uint32_t i = 0; i < count; i++) {
        buf_be32(&b, 8);
        buf_be64(&b, op->row + i);
        for (uint64_t c = 0; c < o->columns; c++)
            workload_put_value(o, op->key, op->row + i, c, generation, &b);
    }
    return b;
}

static struct check check_body(const struct stress_options *o, const struct operation *op,
                               struct bytes body, struct buf *scratch)
{
    struct envelope e = {.version = 4, .response = true, .opcode = OPCODE_RESULT};
    struct rows_answer rows;
    struct check c = {0};
    if (workload_read_rows(&e, body, &arena, &rows, NULL) != OK)
        c.wrong = 1;
    else
        workload_check(o, op, &rows, scratch, &c);
    return c;
}

static void check_kind(struct stress_options o)
{
    struct buf scratch = {0};
    struct operation op = {.statement = STATEMENT_SLICE, .key = 77, .row = 3};
    struct buf b = rows_body(&o, &op, 4, 123456);
    struct check c = check_body(&o, &op, buf_bytes(&b), &scratch);
    assert_int_equal(c.wrong + c.missing, 0);
    assert_int_equal(c.rows, 4);
    /* Any byte of the rows changed is found, those of the generation included: the rest follows
     * from them. */
    for (size_t i = 16; i < b.n; i++) {
        b.p[i] ^= 1;
        c = check_body(&o, &op, buf_bytes(&b), &scratch);
        assert_true(c.wrong + c.missing > 0);
        b.p[i] ^= 1;
    }
    /* And any that is not there: never a read past the end. */
    for (size_t n = 0; n < b.n; n++) {
        uint8_t *copy = malloc(n ? n : 1);
        memcpy(copy, b.p, n);
        c = check_body(&o, &op, bytes_of(copy, n), &scratch);
        assert_true(c.wrong > 0);
        free(copy);
    }
    b = rows_body(&o, &op, 3, 1);
    assert_int_equal(check_body(&o, &op, buf_bytes(&b), &scratch).missing, 1);
    op.key = 78; /* another key's rows */
    assert_int_equal(check_body(&o, &op, buf_bytes(&b), &scratch).wrong, 3);
    buf_free(&scratch);
}

static void test_checks(void **state)
{
    (void)state;
    check_kind(OPTIONS("slice", "--rows", "9", "--slice-rows", "4", "--columns", "3", "-s", "20"));
    check_kind(OPTIONS("slice", "--rows", "9", "--slice-rows", "4", "-s", "5..70", "--value-type",
                       "text"));
}

static void test_text_is_ascii(void **state)
{
    (void)state;
    struct stress_options o = OPTIONS("write", "-s", "0..50", "--value-type", "text");
    for (uint64_t key = 0; key < 200; key++) {
        struct buf b = buf_in(&arena);
        workload_put_value(&o, key, 0, 0, (uint32_t)key, &b);
        assert_int_equal(load_be32(b.p), b.n - 4);
        for (size_t i = 4; i < b.n; i++)
            assert_true(b.p[i] >= '0' && b.p[i] <= 'o');
    }
}

static void test_ring(void **state)
{
    (void)state;
    struct ring r = {0};
    assert_int_equal(ring_host(&r, (struct token){0}), RING_NO_HOST);
    assert_true(ring_add(&r, bytes_str("100"), 0));
    assert_true(ring_add(&r, bytes_str("-100"), RING_NO_HOST));
    assert_true(ring_add(&r, bytes_str("-100"), 1));
    assert_true(ring_add(&r, bytes_str("9223372036854775807"), 2));
    assert_false(ring_add(&r, bytes_str("9223372036854775808"), 2));
    assert_false(ring_add(&r, bytes_str("1x"), 2));
    assert_false(ring_add(&r, bytes_str(""), 2));
    ring_sort(&r);
    assert_int_equal(r.count, 3);
    assert_int_equal(ring_host(&r, (struct token){INT64_MIN + 1}), 1);
    assert_int_equal(ring_host(&r, (struct token){-100}), 1);
    assert_int_equal(ring_host(&r, (struct token){-99}), 0);
    assert_int_equal(ring_host(&r, (struct token){100}), 0);
    assert_int_equal(ring_host(&r, (struct token){101}), 2);
    ring_free(&r);
    assert_true(ring_add(&r, bytes_str("5"), 7));
    ring_sort(&r);
    assert_int_equal(ring_host(&r, (struct token){6}), 7); /* around the end */
    ring_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_write_and_read),      cmocka_unit_test(test_counters),
        cmocka_unit_test(test_conditional_updates), cmocka_unit_test(test_pages),
        cmocka_unit_test(test_statements),          cmocka_unit_test(test_series),
        cmocka_unit_test(test_mixed_has_its_ratio), cmocka_unit_test(test_checks),
        cmocka_unit_test(test_text_is_ascii),       cmocka_unit_test(test_ring),
    };
    arena_init(&arena, 0);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
