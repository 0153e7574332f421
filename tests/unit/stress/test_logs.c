/* How a replay cuts a full query log into lines. */
#include "tools/stress/logs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

static void put_record(struct buf *log, const char *text, const char *line_end)
{
    struct recorded_statement s = {.text = bytes_str(text)};
    query_record_put(log, &(struct query_record){.kind = QUERY_RECORD_READ,
                                                 .params = query_params_of(1),
                                                 .count = 1,
                                                 .statements = &s});
    log->n--;
    buf_put_str(log, line_end);
}

/* Reads the log from a pipe, and frees it. Each character of texts is one expected statement. */
static void expect_records(struct buf *log, const char *texts, uint64_t damaged)
{
    struct arena a;
    struct fail fail = {.arena = &a};
    struct logs l;
    struct query_record record;
    int ends[2];
    arena_init(&a, 0);
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], log->p, log->n), log->n);
    close(ends[1]);
    const char *path = arena_cstr(&a, arena_printf(&a, "/proc/self/fd/%d", ends[0]));
    assert_int_equal(logs_open(&path, 1, &l, &fail), OK);
    assert_int_equal(l.line_bytes_max, QUERY_RECORD_LINE_BYTES_MAX);
    l.line_bytes_max = 200;
    for (; *texts; texts++) {
        assert_int_equal(logs_next(&l, &a, &record), OK);
        assert_true(bytes_equal(record.statements[0].text, bytes_of(texts, 1)));
    }
    assert_int_equal(logs_next(&l, &a, &record), ERR_NOT_FOUND);
    assert_int_equal(l.damaged, damaged);
    assert_int_equal(l.bytes_read, log->n);
    logs_close(&l);
    close(ends[0]);
    arena_free(&a);
    buf_free(log);
}

static void test_crlf_and_blank_lines_are_no_damage(void **state)
{
    (void)state;
    struct buf log = {0};
    buf_put_str(&log, "\n");
    put_record(&log, "a", "\r\n\r\n");
    put_record(&log, "b", "\n \t\n\n");
    put_record(&log, "c", "");
    expect_records(&log, "abc", 0);
}

static void test_long_lines_and_zeros_are_skipped(void **state)
{
    (void)state;
    struct buf log = {0};
    char text[1000] = {0};
    buf_put(&log, text, sizeof text);
    buf_put_str(&log, "\n");
    memset(text, 'x', sizeof text - 1);
    put_record(&log, text, "\n");
    put_record(&log, "a", "\n");
    put_record(&log, text, "");
    expect_records(&log, "a", 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_crlf_and_blank_lines_are_no_damage),
        cmocka_unit_test(test_long_lines_and_zeros_are_skipped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
