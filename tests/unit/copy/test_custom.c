/* Numbers and dates of files, by what all cells of a file show. */
#include "client/copy/custom.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Reads cells that are set apart by "|"; "?" stands for one with two ways. ahead: all are noted
 * before the first is read. */
static void expect(enum type_id id, const char *format, bool ahead, const char *cells,
                   const char *wanted)
{
    struct arena a;
    arena_init(&a, 0);
    struct custom c = custom_of(bytes_str(format), false);
    struct buf got = buf_in(&a);
    for (int reads = !ahead; reads < 2; reads++)
        for (const char *p = cells; p;) {
            size_t n = strcspn(p, "|");
            /* A copy, so that sanitizers see who reads beyond it. */
            struct bytes cell = arena_dup(&a, bytes_of(p, n));
            custom_note(&c, type_native(id), cell);
            if (reads && !custom_read(&c, type_native(id), &cell, &a))
                cell = bytes_str("?");
            if (reads)
                buf_printf(&got, "%s%.*s", p == cells ? "" : "|", BYTES_FMT(cell));
            p = p[n] ? p + n + 1 : NULL;
        }
    assert_string_equal(arena_cstr(&a, buf_bytes(&got)), wanted);
    arena_free(&a);
}

static void test_numbers(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"1,250.50|-1,234,567|+7.25|1,250|1.250", "1250.50|-1234567|+7.25|1250|1.250"},
        {"1,250|1.250|1.250,50| 7,25 |1,5E+03", "1.250|1250|1250.50|7.25|1.5E+03"},
        {"1 250|1\u00a0250,5|1'250|1\u202f250\u202f000", "1250|1250.5|1250|1250000"},
        {"\u22123,75|(1.250,50)|12-|(7)|(-1)|--|()", "-3.75|-1250.50|-12|-7|(-1)|--|()"},
        {"0,250|1234,567", "0.250|1234.567"},
        {"1,250|12", "?|12"},
        {"1.250|2.000", "1.250|2.000"},
        {"7.25|7,25|1,250|1.250", "7.25|7.25|?|?"},
        {"|,|1,|1,2,3|12,34.5|1 25|1,250 000|1e3|NaN|.5|-", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        expect(TYPE_DECIMAL, "", true, cases[i][0], cases[i][cases[i][1] != NULL]);
    expect(TYPE_INT, "", true, "1,000|1,250", "1000|1250");
    expect(TYPE_INT, "", true, "1,000|1.250|1.000", "?|?|1.000");
    expect(TYPE_INT, "", true, "1.000|1.250.000", "1000|1250000");
    expect(TYPE_TEXT, "", true, "7,25|14.03.2026", "7,25|14.03.2026");
    /* What was read by habit is not contradicted without a word. */
    expect(TYPE_DOUBLE, "", false, "1.250|7,25|1.500", "1.250|?|?");
}

static void test_dates(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"2026/03/14|2026.3.4|2026-03-14", "2026-03-14|2026-03-04|2026-03-14"},
        {"02/11/2026|14/03/2026|1-2-2026", "2026-11-02|2026-03-14|2026-02-01"},
        {"02.11.2026|03/14/2026", "2026-02-11|2026-03-14"},
        {"02.11.2026|2. 1. 2026", "2026-11-02|2026-01-02"},
        {"02/11/2026|05/05/2026|2 Nov 2026", "?|2026-05-05|2026-11-02"},
        {"14/03/2026|03/14/2026|02/11/2026", "2026-03-14|2026-03-14|?"},
        {"14-mar-2026|Sat, March 14, 2026|3 Sept 2026", "2026-03-14|2026-03-14|2026-09-03"},
        {"14-Mar-26|3/14/26", "?|?"},
        {"3/14/2026 9:30 PM|3/14/2026 12:05:07.5 am +0100",
         "2026-03-14 21:30:00|2026-03-14 00:05:07.5 +0100"},
        {"3/14/2026 9:30\u202fPM|3/14/2026 9:30\u00a0AM",
         "2026-03-14 21:30:00|2026-03-14 09:30:00"},
        {"2026-03-14 9:30|2026-03-14 09:30 pm", "2026-03-14 09:30:00|2026-03-14 21:30:00"},
        {"20260314|46095|1773480600", "?|?|?"},
        {"|1430659854234|-1|-0043-03-15|13/13/2026|3/14/2026 13:00 PM|May May 2026|"
         "2026-03-14T09:30:00Z|1/2|Mar",
         NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        expect(TYPE_TIMESTAMP, "", true, cases[i][0], cases[i][cases[i][1] != NULL]);
    expect(TYPE_DATE, "%m/%d/%Y %H:%M", true, "02/11/2026|02/11/2026 00:00",
           "2026-02-11|02/11/2026 00:00");
    expect(TYPE_DATE, "", false, "02.11.2026|03.14.2026", "2026-11-02|?");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_numbers),
        cmocka_unit_test(test_dates),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
