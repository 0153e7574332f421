/* The CSV reader and writer against what Python's csv module was recorded to do (csv.def, by
 * record_csv.py). */
#include "client/copy/csv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

struct case_ {
    const char *delimiter, *quote, *escape, *input, *expected;
};
static const struct case_ reads[] = {
#define READ(...) {__VA_ARGS__},
#define WRITE(...)
#include "tests/unit/copy/csv.def"
#undef READ
#undef WRITE
};
static const struct case_ writes[] = {
#define READ(...)
#define WRITE(...) {__VA_ARGS__},
#include "tests/unit/copy/csv.def"
#undef READ
#undef WRITE
};

/* What is read otherwise than by Python: doubled quotes are one whatever the escape character is,
 * and what needs no escape has none. */
static const struct case_ ours[] = {
    {",", "\"", "\\", "\"a\"\"b\",c\n", "<a\"b><c>|"},
    {",", "\"", "\\", "x\\", "<x\\>|"},
    {",", "\"", "\\", "\"x\\", "<x\\>|"},
    {"|", "'", "\\", "\"a\\\"b\",c\n", "<\"a\\\"b\",c>|"},
    {"|", "'", "\\", "a\\,b,c\n", "<a\\,b,c>|"},
    {"|", "'", "\\", "x\\", "<x\\>|"},
    {"|", "'", "\\", "\"x\\", "<\"x\\>|"},
    {"|", "'", "\\", "'a''b'|c\n", "<a'b><c>|"},
    {"|", "'", "\\", "\\\"a,b\n", "<\\\"a,b>|"},
    {"\302\247", "\"", "\\", "\"a\"\"b\",c\n", "<a\"b,c>|"},
    {"\302\247", "\"", "\\", "a\\,b,c\n", "<a\\,b,c>|"},
    {"\302\247", "\"", "\\", "x\\", "<x\\>|"},
    {"\302\247", "\"", "\\", "\"x\\", "<x\\>|"},
};

static const char *expected_of(const struct case_ *c)
{
    for (size_t i = 0; i < sizeof ours / sizeof *ours; i++)
        if (strcmp(ours[i].delimiter, c->delimiter) == 0 && strcmp(ours[i].quote, c->quote) == 0 &&
            strcmp(ours[i].escape, c->escape) == 0 && strcmp(ours[i].input, c->input) == 0)
            return ours[i].expected;
    return c->expected;
}

static struct csv_dialect dialect_of(const struct case_ *c)
{
    struct csv_dialect d = {0};
    assert_int_equal(csv_char_of(bytes_str(c->delimiter), "delimiter", &d.delimiter, NULL), OK);
    assert_int_equal(csv_char_of(bytes_str(c->quote), "quotechar", &d.quote, NULL), OK);
    if (strcmp(c->quote, c->escape) != 0)
        assert_int_equal(csv_char_of(bytes_str(c->escape), "escapechar", &d.escape, NULL), OK);
    return d;
}

/* All records of text, whose first `visible` bytes are there at first, and one more whenever the
 * reader asks. */
static void read_all(const struct case_ *c, size_t visible, struct buf *out)
{
    struct csv_dialect d = dialect_of(c);
    struct csv_reader r;
    size_t n = strlen(c->input), at = 0, used;
    csv_reader_init(&r, &d);
    visible = visible < n ? visible : n;
    while (at < n) {
        /* A copy of exactly what may be read, so that a sanitizer sees a read past it. */
        uint8_t *copy = malloc(visible - at + 1);
        memcpy(copy, c->input + at, visible - at);
        if (csv_read(&r, bytes_of(copy, visible - at), visible == n, &used)) {
            for (uint32_t i = 0; i < r.fields_count; i++)
                buf_printf(out, "<%.*s>", BYTES_FMT(r.fields[i]));
            buf_u8(out, '|');
            assert_true(used > 0 && used <= visible - at);
            at += used;
        } else {
            assert_true(visible < n);
            visible++;
        }
        free(copy);
    }
    csv_reader_free(&r);
}

static void records_are_read_as_python_reads_them(void **state)
{
    (void)state;
    unsigned wrong = 0;
    for (size_t i = 0; i < sizeof reads / sizeof *reads; i++) {
        for (size_t visible = 0; visible <= strlen(reads[i].input); visible++) {
            struct buf out = {0};
            read_all(&reads[i], visible, &out);
            const char *expected = expected_of(&reads[i]);
            if (!bytes_equal_str(buf_bytes(&out), expected)) {
                print_message("'%s' '%s' '%s' [%s] first %zu: expected %s, got %.*s\n",
                              reads[i].delimiter, reads[i].quote, reads[i].escape, reads[i].input,
                              visible, expected, BYTES_FMT(buf_bytes(&out)));
                wrong++;
            }
            buf_free(&out);
        }
    }
    assert_int_equal(wrong, 0);
}

static uint32_t fields_of(const char *text, struct bytes *fields)
{
    uint32_t n = 0;
    for (const char *p = text; *p; p++) {
        const char *end = strchr(p, '>');
        fields[n++] = bytes_of(p + 1, (size_t)(end - p - 1));
        p = end;
    }
    return n;
}

static void records_are_written_as_python_writes_them(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
        struct csv_dialect d = dialect_of(&writes[i]);
        struct bytes fields[8];
        struct buf out = {0};
        uint32_t n = fields_of(writes[i].input, fields);
        csv_write(&d, fields, NULL, n, &out);
        assert_int_equal(out.n, strlen(writes[i].expected));
        assert_memory_equal(out.p, writes[i].expected, out.n);
        /* What was written is read back. */
        struct csv_reader r;
        size_t used;
        csv_reader_init(&r, &d);
        assert_true(csv_read(&r, buf_bytes(&out), true, &used));
        assert_int_equal(r.fields_count, n);
        assert_int_equal(r.flaw, CSV_SOUND);
        for (uint32_t k = 0; k < n; k++)
            assert_true(bytes_equal(r.fields[k], fields[k]));
        csv_reader_free(&r);
        buf_free(&out);
    }
}

static void files_of_other_systems(void **state)
{
    (void)state;
    static const struct case_ cases[] = {
        {",", "\"", "\\", "1,\"She said \"\"yes\"\"\"\r\n", "<1><She said \"yes\">|"},
        {",", "\"", "\\", "1,\"She said \\\"yes\\\"\"\r\n", "<1><She said \"yes\">|"},
        {",", "\"", "\\", "\"\"\"\",\"\",\"\"\"\"\"\"\n", "<\"><><\"\">|"},
        {",", "\"", "\"", "1,\"She said \"\"yes\"\"\"\r\n", "<1><She said \"yes\">|"},
        {";", "\"", "'", "\"a\"\"b\";'\"c\n", "<a\"b><\"c>|"},
        {",", "\"", "\\", "C:\\temp,\"C:\\new, old\"\n", "<C:\\temp><C:\\new, old>|"},
        {",", "\"", "\\", "C:\\\\temp,\\N\n", "<C:\\temp><\\N>|"},
        {",", "\"", "\\", "a,b\r\nc,d\r\n", "<a><b>|<c><d>|"},
        {",", "\"", "\\", "a,b\rc,d\r", "<a><b>|<c><d>|"},
        {",", "\"", "\\", "\"a\r\nb\",c\r\n",
         "<a\r\nb><c>|"}, /* kept, where Python makes \n of it */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        for (size_t visible = 0; visible <= strlen(cases[i].input); visible++) {
            struct buf out = {0};
            read_all(&cases[i], visible, &out);
            assert_true(bytes_equal_str(buf_bytes(&out), cases[i].expected));
            buf_free(&out);
        }
}

static void quotes_and_lines_are_told(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        uint32_t lines;
        bool second_quoted, unclosed, needless;
    } cases[] = {{"a,\n", 1, false, false, false},        {"a,\"\"\n", 1, true, false, false},
                 {"a,\"NULL\"\n", 1, true, false, false}, {"a,\"b\nc\n\"\n", 3, true, false, false},
                 {"a,\" b\"", 1, true, false, false},     {"\"sep=;\",b\n", 1, false, false, false},
                 {"a,\"b\"\n", 1, true, false, true},     {"a,\"b\n", 2, true, true, false}};
    struct csv_dialect d = dialect_of(&reads[0]);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct csv_reader r;
        size_t used;
        csv_reader_init(&r, &d);
        assert_true(csv_read(&r, bytes_str(cases[i].line), true, &used));
        assert_int_equal(r.fields_count, 2);
        assert_int_equal(r.lines, cases[i].lines);
        assert_int_equal(r.quoted[1], cases[i].second_quoted);
        assert_int_equal(r.flaw == CSV_UNCLOSED, cases[i].unclosed);
        assert_int_equal(csv_quotes_needlessly(&r, bytes_str("NULL")), cases[i].needless);
        csv_reader_free(&r);
    }
}

static void flaws_are_told(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        enum csv_flaw flaw;
    } cases[] = {
        {"1,\"C:\\dir\\\"\n2,\"y\"\n", CSV_AFTER_QUOTE},
        {"1,\"a\\\"\"b\"\n", CSV_AFTER_QUOTE},
        {"1,\"x\"y,\"x\"y\n", CSV_AFTER_QUOTE},
        {"1,\"x\" ,2\n", CSV_AFTER_QUOTE},
        {"1,\"x\"\\,2\n", CSV_AFTER_QUOTE},
        {"1,\"dir\\\"\n2,y\n", CSV_UNCLOSED},
        {"1,\\\\host\\new\n", CSV_MIXED_ESCAPES},
        {"1,\"\\\\host\\share\"\n", CSV_MIXED_ESCAPES},
        {"1,\"a\\\\b\\n\\\"c\\\"\"\r\n", CSV_SOUND}, /* from cqlsh with Python 3.9 */
        {"C:\\\\temp,\\N\n", CSV_SOUND},
        {"1,5\" disk,\"\",\"x\"", CSV_SOUND},
    };
    struct csv_dialect d = dialect_of(&reads[0]);
    struct csv_reader r;
    csv_reader_init(&r, &d);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes text = bytes_str(cases[i].text);
        size_t used, visible = 0;
        while (!csv_read(&r, bytes_of(text.p, visible), visible == text.n, &used))
            visible++;
        assert_int_equal(r.flaw, cases[i].flaw);
        assert_true(r.flaw == CSV_SOUND || r.flaw_index == 1);
    }
    csv_reader_free(&r);
}

static void characters_of_a_dialect(void **state)
{
    (void)state;
    struct csv_char c;
    assert_int_equal(csv_char_of(bytes_str("\xc2\xa7"), "x", &c, NULL), OK);
    assert_int_equal(c.n, 2);
    assert_int_equal(csv_char_of(bytes_str("\\t"), "x", &c, NULL), OK);
    assert_true(c.n == 1 && c.p[0] == '\t');
    assert_int_equal(csv_char_of(bytes_str("\\x1F"), "x", &c, NULL), OK);
    assert_true(c.n == 1 && c.p[0] == 0x1F);
    assert_int_equal(csv_char_of(bytes_str("\\x80"), "x", &c, NULL), ERR_INVALID);
    assert_int_equal(csv_char_of(bytes_str("\\n"), "x", &c, NULL), ERR_INVALID);
    assert_int_equal(csv_char_of(bytes_str("ab"), "x", &c, NULL), ERR_INVALID);
    assert_int_equal(csv_char_of(bytes_str(""), "x", &c, NULL), ERR_INVALID);
    assert_int_equal(csv_char_of(bytes_str("\n"), "x", &c, NULL), ERR_INVALID);
    assert_int_equal(csv_char_of(bytes_str("\xc2"), "x", &c, NULL), ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_are_read_as_python_reads_them),
        cmocka_unit_test(records_are_written_as_python_writes_them),
        cmocka_unit_test(files_of_other_systems),
        cmocka_unit_test(quotes_and_lines_are_told),
        cmocka_unit_test(flaws_are_told),
        cmocka_unit_test(characters_of_a_dialect),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
