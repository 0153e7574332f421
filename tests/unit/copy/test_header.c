/* What files say of themselves: the order of their cells, their delimiter, their encoding. */
#include "client/copy/encoding.h"
#include "client/copy/header.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Cells cut at bars. */
static uint32_t cut(const char *text, struct bytes *out)
{
    uint32_t n = 0;
    for (;; text++) {
        size_t length = strcspn(text, "|");
        out[n++] = bytes_of(text, length);
        text += length;
        if (*text == 0)
            return n;
    }
}

static void headers_name_columns(void **state)
{
    (void)state;
    /* expected: an index or - for each cell, then the first wrong one */
    static const struct {
        const char *names, *header, *expected;
        uint32_t wrong;
    } cases[] = {
        {"id|first|last", "id|last|first", "021", 3},
        {"id|first|last", "last|id", "20", 2},
        {"id|first|last", "ID| First |LAST", "012", 3},
        {"id|first|last", "id|name|last", "0-2", 1},
        {"id|first|last", "id|last|last", "022", 2},
        {"id|first|last", "id||last", "0-2", 1},
        {"id|Id|ID", "ID|id|Id", "201", 3},
        {"Id|ID", "id", "-", 0},
        {"first_name|zip-code", "First Name|ZIP Code", "01", 2},
        {"a b|a_b", "a-b|a b", "-0", 0},
        {"id", "1", "-", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes names[8], cells[8];
        uint32_t of[8], n = cut(cases[i].header, cells);
        bool skip[8] = {false};
        header_match(cells, n, names, cut(cases[i].names, names), of);
        for (uint32_t k = 0; k < n; k++)
            assert_int_equal(of[k], cases[i].expected[k] == '-'
                                        ? HEADER_NONE
                                        : (uint32_t)(cases[i].expected[k] - '0'));
        assert_int_equal(header_wrong(of, skip, n), cases[i].wrong);
        if (cases[i].wrong < n) {
            skip[cases[i].wrong] = true;
            assert_true(header_wrong(of, skip, n) > cases[i].wrong);
        }
    }
}

static void other_delimiters_are_found(void **state)
{
    (void)state;
    struct csv_dialect d = {{{','}, 1}, {{'"'}, 1}, {{'\\'}, 1}, false};
    assert_int_equal(header_delimiter(&d, bytes_str("id;name;note\r\n"), 3), ';');
    assert_int_equal(header_delimiter(&d, bytes_str("id;name;note\r\n"), 2), 0);
    assert_int_equal(header_delimiter(&d, bytes_str("id;name;note\r\n"), 0), ';');
    assert_int_equal(header_delimiter(&d, bytes_str("1\t\"a;b\"\n"), 2), '\t');
    assert_int_equal(header_delimiter(&d, bytes_str("name\n"), 0), 0);
    d.delimiter.p[0] = ';';
    assert_int_equal(header_delimiter(&d, bytes_str("1,2\n"), 2), ',');
}

/* text in an encoding, given in pieces of every size, as UTF-8. */
static void assert_decoded(enum encoding e, struct bytes text, const char *expected,
                           bool expect_bad)
{
    for (size_t step = 1; step <= text.n; step++) {
        struct buf in = {0}, out = {0};
        bool bad = false;
        for (size_t at = 0; at < text.n; at += step) {
            buf_put(&in, text.p + at, at + step < text.n ? step : text.n - at);
            size_t used = encoding_decode(e, buf_bytes(&in), &out, &bad);
            in.n -= used;
            memmove(in.p, in.p + used, in.n);
        }
        assert_int_equal(in.n, 0);
        assert_true(bytes_equal_str(buf_bytes(&out), expected));
        assert_int_equal(bad, expect_bad);
        buf_free(&in);
        buf_free(&out);
    }
}

static void encodings_are_decoded(void **state)
{
    (void)state;
    assert_decoded(ENCODING_UTF16LE, bytes_of("Z\0o\0\xEB\0\x3D\xD8\x00\xDE", 10), "Zoë😀", false);
    assert_decoded(ENCODING_UTF16BE, bytes_of("\x20\xAC\xD8\x3D\xDE\x00", 6), "€😀", false);
    assert_decoded(ENCODING_UTF16BE, bytes_of("\xDE\x00\0a", 4),
                   "\xEF\xBF\xBD"
                   "a",
                   true);
    assert_decoded(ENCODING_UTF32LE, bytes_of("\x00\xF6\x01\0", 4), "😀", false);
    assert_decoded(ENCODING_LATIN1, bytes_str("Zo\xEB \x80"), "Zoë \xC2\x80", false);
    assert_decoded(ENCODING_CP1252, bytes_str("Zo\xEB \x80\x9F"), "Zoë €Ÿ", false);
    assert_decoded(ENCODING_CP1252, bytes_str("\x81"), "\xEF\xBF\xBD", true);
}

static void encodings_are_known(void **state)
{
    (void)state;
    size_t mark;
    enum encoding e;
    assert_int_equal(encoding_by_mark(bytes_of("\xFF\xFEi\0", 4), &mark), ENCODING_UTF16LE);
    assert_int_equal(mark, 2);
    assert_int_equal(encoding_by_mark(bytes_of("\xFF\xFE\0\0", 4), &mark), ENCODING_UTF32LE);
    assert_int_equal(mark, 4);
    assert_int_equal(encoding_by_mark(bytes_str("\xEF\xBB\xBFi"), &mark), ENCODING_UTF8);
    assert_int_equal(mark, 3);
    assert_int_equal(encoding_by_mark(bytes_str("i"), &mark), ENCODING_UTF8);
    assert_int_equal(mark, 0);
    assert_true(encoding_by_name(bytes_str("Windows-1252"), &e) && e == ENCODING_CP1252);
    assert_true(encoding_by_name(bytes_str("UTF_16"), &e) && e == ENCODING_UTF16LE);
    assert_false(encoding_by_name(bytes_str(""), &e));
    assert_false(encoding_by_name(bytes_str("a-name-of-too-many-letters"), &e));
    assert_int_equal(encoding_valid_utf8(bytes_str("1,Zo\xEB,x")), 4);
    assert_int_equal(encoding_valid_utf8(bytes_str("1,Zoë,😀\xF0\x9F")), 11);
    assert_int_equal(encoding_valid_utf8(bytes_str("\x80")), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(headers_name_columns),
        cmocka_unit_test(other_delimiters_are_found),
        cmocka_unit_test(encodings_are_decoded),
        cmocka_unit_test(encodings_are_known),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
