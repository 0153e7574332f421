/* The COPY statement, its options, its batches and its arithmetic of time. */
#include "client/copy/batch.h"
#include "client/copy/progress.h"
#include "client/copy/statement.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct arena arena;
static struct fail fail = {.arena = &arena};

static int reset(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

#define assert_text(b, s) assert_true(bytes_equal_str((b), (s)))

static void statements_are_taken_apart(void **state)
{
    (void)state;
    struct copy_statement s;
    assert_int_equal(
        copy_statement_parse(
            bytes_str("COPY Ks.\"Ta\"\"ble\" (A, \"B c\") -- comment\n FROM 'f''1.csv, *.x' "
                      "WITH HEADER=TRUE AND delimiter='|' AND MAXROWS=-1 AND NULL = "
                      "'' AND REPORTFREQUENCY=.5 AND QUOTE = $$'$$;"),
            &arena, &s, &fail),
        OK);
    assert_true(s.from);
    assert_text(s.keyspace, "ks");
    assert_text(s.table, "Ta\"ble");
    assert_int_equal(s.columns_count, 2);
    assert_text(s.columns[0], "a");
    assert_text(s.columns[1], "B c");
    assert_text(s.file, "f'1.csv, *.x");
    assert_int_equal(s.settings_count, 6);
    assert_text(s.settings[0].name, "header");
    assert_text(s.settings[0].value, "TRUE");
    assert_text(s.settings[2].value, "-1");
    assert_text(s.settings[5].value, "'");
    assert_int_equal(copy_statement_parse(bytes_str("copy t to stdout"), &arena, &s, &fail), OK);
    assert_true(!s.from && s.keyspace.p == NULL && s.file.p == NULL && s.columns_count == 0);
}

static void improper_statements_are_refused(void **state)
{
    (void)state;
    static const char *const texts[] = {"copy",
                                        "copy t",
                                        "copy t from",
                                        "copy t from stdout",
                                        "copy t to stdin",
                                        "copy t to 'x' with",
                                        "copy t to 'x' with a",
                                        "copy t to 'x' with a=",
                                        "copy t to 'x' with a=1 b=2",
                                        "copy t to 'x' with a=-",
                                        "copy t () to 'x'",
                                        "copy t (a,) to 'x'",
                                        "copy t (a to 'x'",
                                        "copy t to 'x",
                                        "copy t to $$x",
                                        "copy t. to 'x'",
                                        "copy \"t to 'x'",
                                        "copy t to 'x' 'y'"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct copy_statement s;
        assert_int_equal(copy_statement_parse(bytes_str(texts[i]), &arena, &s, &fail), ERR_SYNTAX);
        assert_text(fail.message, "Improper COPY command.");
    }
}

static err_t options(const char *with, bool from, struct copy_options *o)
{
    struct copy_statement s;
    struct bytes text = arena_printf(&arena, "copy t %s 'x'%s%s", from ? "from" : "to",
                                     *with ? " with " : "", with);
    assert_int_equal(copy_statement_parse(text, &arena, &s, &fail), OK);
    return copy_options_parse(s.settings, s.settings_count, from, &arena, o, &fail);
}

static void options_and_their_defaults(void **state)
{
    (void)state;
    struct copy_options o;
    assert_int_equal(options("", true, &o), OK);
    assert_int_equal(o.dialect.delimiter.p[0], ',');
    assert_int_equal(o.dialect.quote.p[0], '"');
    assert_int_equal(o.dialect.escape.p[0], '\\');
    assert_int_equal(o.number[COPY_MAXATTEMPTS], 5);
    assert_int_equal(o.number[COPY_MAXINSERTERRORS], 1000);
    assert_int_equal(o.number[COPY_PREPAREDSTATEMENTS], 1);
    assert_text(o.bool_true, "True");
    assert_text(o.bool_false, "False");
    assert_true(o.report_frequency_s > 0.249 && o.report_frequency_s < 0.251);
    assert_int_equal(options("escape='\"' and boolstyle='ja , nein' and header=True and "
                             "begintoken='-5' and endtoken=7 and maxrows=3 and maxrows=4",
                             false, &o),
                     OK);
    assert_int_equal(o.dialect.escape.n, 0);
    assert_text(o.bool_true, "ja");
    assert_text(o.bool_false, "nein");
    assert_int_equal(o.number[COPY_HEADER], 1);
    assert_true(o.has_begin_token && o.begin_token == -5 && o.has_end_token && o.end_token == 7);
    assert_int_equal(o.number[COPY_MAXROWS], 4);
    assert_int_equal(options("delimiter='\\t' and encoding='ISO-8859-1'", true, &o), OK);
    assert_int_equal(o.dialect.delimiter.p[0], '\t');
    assert_int_equal(o.encoding, ENCODING_LATIN1);
}

static void wrong_options_are_named(void **state)
{
    (void)state;
    static const struct {
        const char *with, *message;
    } cases[] = {
        {"foo=1 and maxrows=2 and bar='x'", "Unrecognized COPY FROM options: foo, bar"},
        {"maxrows=x", "MAXROWS must be a whole number, not 'x'"},
        {"skiprows='99999999999999999999'",
         "SKIPROWS must be a whole number, not '99999999999999999999'"},
        {"delimiter='ab'", "\"delimiter\" must be a 1-character string"},
        {"quote=''", "\"quotechar\" must be a 1-character string"},
        {"boolstyle='a'", "Invalid boolean styles 'a'"},
        {"boolstyle='a,a'", "Invalid boolean styles 'a,a'"},
        {"boolstyle='a,b,c'", "Invalid boolean styles 'a,b,c'"},
        {"numprocesses=0", "NUMPROCESSES must be between 1 and 64"},
        {"reportfrequency=x", "REPORTFREQUENCY must be a number of seconds, not 'x'"},
        {"begintoken=x", "BEGINTOKEN must be a token, not 'x'"},
        {"begintoken=5 and endtoken=3", "Begin token 5 must be smaller than end token 3"},
        {"encoding=ebcdic",
         "utf8, utf16, utf32, latin1 and cp1252 are known as ENCODING, not 'ebcdic'"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct copy_options o;
        assert_int_equal(options(cases[i].with, true, &o), ERR_INVALID);
        assert_text(fail.message, cases[i].message);
    }
    struct copy_options o;
    assert_int_equal(options("encoding=latin1", false, &o), ERR_INVALID);
    assert_text(fail.message, "Only utf8 is known as ENCODING, not 'latin1'");
}

static void batches_by_ring_position(void **state)
{
    (void)state;
    struct token ring[] = {{-100}, {0}, {100}};
    /* positions: 1 1 2 2 2 2 2 0 (beyond the last) 0 (up to the first) 1 */
    struct token tokens[] = {{-50}, {-100}, {0}, {1}, {2}, {3}, {99}, {100}, {-200}, {-1}};
    uint32_t order[10], ends[10];
    uint32_t n = batch_plan(tokens, 10, ring, 3, 2, 3, order, ends);
    static const uint32_t expected[] = {0, 1, 9, 2, 3, 4, 5, 6, 7, 8};
    assert_memory_equal(order, expected, sizeof expected);
    assert_int_equal(n, 4);
    assert_int_equal(ends[0], 3);
    assert_int_equal(ends[1], 6);
    assert_int_equal(ends[2], 8);
    assert_int_equal(ends[3], 10);
    assert_int_equal(batch_plan(tokens, 10, NULL, 0, 10, 4, order, ends), 3);
    assert_int_equal(ends[2], 10);
    assert_int_equal(batch_plan(tokens, 0, ring, 3, 2, 3, order, ends), 0);
}

static struct mono_us at(int64_t ms)
{
    return (struct mono_us){ms * 1000};
}

static void progress_and_its_texts(void **state)
{
    (void)state;
    struct copy_meter m;
    struct buf out = buf_in(&arena);
    copy_meter_init(&m, at(0), 0.25);
    copy_meter_add(&m, 5);
    assert_false(copy_meter_due(&m, at(249)));
    assert_true(copy_meter_due(&m, at(500)));
    assert_false(copy_meter_due(&m, at(1000)));
    copy_meter_print(&m, at(500), &out);
    assert_text(buf_bytes(&out),
                "Processed: 5 rows; Rate:      10 rows/s; Avg. rate:      10 rows/s");
    copy_meter_add(&m, 15);
    assert_true(copy_meter_due(&m, at(1000)));
    out.n = 0;
    copy_meter_print(&m, at(1000), &out);
    assert_text(buf_bytes(&out),
                "Processed: 20 rows; Rate:      20 rows/s; Avg. rate:      20 rows/s");
    static const struct {
        int64_t us;
        const char *text;
    } intervals[] = {{112000, "0.112 seconds"},
                     {90163000, "1 minute and 30.163 seconds"},
                     {INT64_C(3720500000), "1 hour, 2 minutes, and 0.500 seconds"},
                     {INT64_C(172800000000), "2 days and 0.000 seconds"}};
    for (size_t i = 0; i < sizeof intervals / sizeof *intervals; i++) {
        out.n = 0;
        copy_interval_print(intervals[i].us, &out);
        assert_text(buf_bytes(&out), intervals[i].text);
    }
}

static void pauses_between_tries_are_bounded(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 1);
    for (unsigned i = 1; i < 100; i++) {
        int64_t us = copy_backoff_us(&r, i);
        assert_true(us > 0 && us <= 10000000);
        if (i == 1)
            assert_true(us <= 200000);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(statements_are_taken_apart, reset),
        cmocka_unit_test_teardown(improper_statements_are_refused, reset),
        cmocka_unit_test_teardown(options_and_their_defaults, reset),
        cmocka_unit_test_teardown(wrong_options_are_named, reset),
        cmocka_unit_test_teardown(batches_by_ring_position, reset),
        cmocka_unit_test_teardown(progress_and_its_texts, reset),
        cmocka_unit_test_teardown(pauses_between_tries_are_bounded, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
