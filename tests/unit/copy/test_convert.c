/* Cells against what the real cqlsh makes of them (convert.def, recorded by record.py), but for the
 * cases below, where it loses data without a word. */
#include "client/copy/convert.h"

#include "cql/types/value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct {
    const char *type, *options, *cell, *expected;
} recorded[] = {
#define X(type, options, cell, expected) {type, options, cell, expected},
#include "tests/unit/copy/convert.def"
#undef X
};

/* What we do instead, and why. */
static const struct {
    const char *type, *options, *cell, *expected;
} ours[] = {
    /* cqlsh drops the time of day. */
    {"timestamp", "", "2015-05-03T13:30:54", "0000014d19f8eeb0"},
    {"timestamp", "", "2015-05-03 13:30", "0000014d19f81bc0"},
    /* It adds the offset where it has to be taken off. */
    {"timestamp", "", "2015-05-03 13:30:54+0200", "0000014d198b11b0"},
    /* It makes 2 March of 30 February. */
    {"timestamp", "", "2015-02-30 13:30:54.0+0000", "!"},
    {"timestamp", "", "2015-02-30", "!"},
    /* It ignores what it does not understand at the end. */
    {"timestamp", "", "2015-05-03 13:30:54.234+0000 tail", "!"},
    /* It cuts off the first two characters, whatever they are. */
    {"blob", "", "cafe", "!"},
    /* It reads ten digits as 2.3 seconds. */
    {"time", "", "13:30:54.2345678911", "!"},
    /* It means to take any text in a collection (its own COPY TO writes them so), but knows the
     * type by a name that is not used. */
    {"list<text>", "", "['']", "0000000100000000"},
    {"list<text>", "", "['a','']", "00000002000000016100000000"},
    /* It drops fields, and stores an empty value for a null. */
    {"addr", "", "{nosuch: 1, zip: 5}", "!"},
    {"tuple<int,text>", "", "(1, 'a', 3)", "!"},
    {"map<text,int>", "null", "{'a': NULL}", "!"},
    /* It cannot read JSON's empty list, or PostgreSQL's null. */
    {"list<int>", "", "[ ]", "00000000"},
    {"tuple<int,int>", "", "(, 2)", "ffffffff0000000400000002"},
    /* It cannot read what its own COPY TO writes of times in a map. */
    {"map<time,int>", "", "{13:30:54: 1}", "000000010000000800002c4024630c000000000400000001"},
    /* It takes whatever is not its word for true for false. */
    {"boolean", "", "yes", "01"},
    {"boolean", "bool", "True", "01"},
    {"list<boolean>", "", "[True, False, x]", "!"},
    /* It cannot read any. */
    {"duration", "", "1y2mo", "1c0000"},
};

/* What cqlsh was not asked. */
static const struct {
    const char *type, *options, *cell, *expected;
} more[] = {
    {"int", "", "2.0", "00000002"},
    {"int", "", "-20.00", "ffffffec"},
    {"int", "", "2.01", "!"},
    {"int", "", ".0", "!"},
    {"int", "sep", "1.000,0", "000003e8"},
    {"boolean", "", "0", "00"},
    {"boolean", "", " t ", "01"},
    {"boolean", "", "wahr", "!Failed to parse wahr : 'wahr' is neither True nor False (BOOLSTYLE)"},
    {"timestamp", "", "2021-07-04 05:06:07 UTC", "0000017a6fe8d218"},
    {"timestamp", "", "2021-07-04 05:06:07.000 utc", "0000017a6fe8d218"},
    {"timestamp", "", "2021-07-04T05:06:07Z", "0000017a6fe8d218"},
    {"timestamp", "", " 2021-07-04 07:06:07 +0200 ", "0000017a6fe8d218"},
    {"timestamp", "", "2021-07-04 05:06:07 CET", "!"},
    {"timestamp", "", "2021-07-04 07:06:07+02", "0000017a6fe8d218"}, /* PostgreSQL's */
    {"timestamp", "", "2021-07-04 07:06:07+020", "!"},
    {"timestamp", "", "2021-07-04 07:06:07+02:", "!"},
    {"date", "", "2021-07-04 00:00:00", "8000497c"},
    {"date", "", "2021-07-04T00:00:00.000", "8000497c"},
    {"date", "", "2021-07-04 00:00:01", "!"},
    {"date", "", "20210704", "!"},
    {"date", "", "+10000-01-01", "802cc0a1"},
    {"date", "", "-5877641-06-23", "00000000"},
    {"date", "", "-5877641-06-22", "!"},
    {"date", "", "+5881580-07-11", "ffffffff"},
    {"date", "", "+5881580-07-12", "!"},
    {"set<int>", "", " {1} ", "000000010000000400000001"},
    {"blob", "", " 0xcafe ", "cafe"},
    {"date", "dmy", "04/07/2021 00:00", "8000497c"},
    {"date", "dmy", "04/07/2021 00:01", "!"},
    {"inet", "", " 1.2.3.4", "01020304"},
    {"inet", "", "::ffff:1.2.3.4", "00000000000000000000ffff01020304"},
    {"text", "", "C:\\\\new\\n", "433a5c5c6e65775c6e"},
    {"text", "escapes", "C:\\\\new\\n", "433a5c6e65770a"},
    {"text", "escapes", "\\t\\r\\x1b\\xa0\\x1", "090d1bc2a05c7831"},
    {"tuple<int,text>", "", "(1, None)", "0000000400000001ffffffff"},
    {"tuple<int,text>", "", "(None, 'None')", "ffffffff000000044e6f6e65"},
    {"tuple<inet,int>", "", "('None', 1)", "ffffffff0000000400000001"},
    {"addr", "", "{street: '', zip: 1}", "000000000000000400000001ffffffff"},
    {"map<int,text>", "null", "{1: 'NULL'}",
     "00000001000000040000000100000004"
     "4e554c4c"},
};

/* Messages that are cqlsh's to the letter. */
static const char *const exact[] = {"invalid literal for int() with base 10",
                                    "could not convert string to float",
                                    "Invalid composite string",
                                    "Empty values are not allowed",
                                    "can't interpret",
                                    "The length of given vector",
                                    "badly formed hexadecimal UUID",
                                    "non-hexadecimal number found in fromhex",
                                    "time data '10000"};

struct parser {
    const char *at;
    struct arena *a;
};

static const struct type *address_type(struct arena *a)
{
    const struct type **fields = arena_array(a, const struct type *, 3);
    struct bytes *names = arena_array(a, struct bytes, 3);
    names[0] = bytes_str("street");
    names[1] = bytes_str("zip");
    names[2] = bytes_str("tags");
    fields[0] = type_native(TYPE_TEXT);
    fields[1] = type_native(TYPE_INT);
    fields[2] = type_set(a, type_native(TYPE_TEXT), true);
    return type_udt(a, bytes_str("ks"), bytes_str("addr"), names, fields, 3, true);
}

static const struct type *parse_type(struct parser *p)
{
    const char *start = p->at;
    while (*p->at >= 'a' && *p->at <= 'z')
        p->at++;
    struct bytes name = bytes_of(start, (size_t)(p->at - start));
    if (*p->at != '<') {
        if (bytes_equal_str(name, "addr"))
            return address_type(p->a);
        const struct type *t = type_native_by_name(name);
        assert_non_null(t);
        return t;
    }
    const struct type **params = arena_array(p->a, const struct type *, 8);
    uint16_t n = 0;
    uint32_t dimension = 0;
    do {
        p->at++;
        if (*p->at >= '0' && *p->at <= '9')
            dimension = (uint32_t)strtoul(p->at, (char **)&p->at, 10);
        else
            params[n++] = parse_type(p);
    } while (*p->at == ',');
    assert_int_equal(*p->at++, '>');
    if (bytes_equal_str(name, "list"))
        return type_list(p->a, params[0], true);
    if (bytes_equal_str(name, "set"))
        return type_set(p->a, params[0], true);
    if (bytes_equal_str(name, "map"))
        return type_map(p->a, params[0], params[1], true);
    if (bytes_equal_str(name, "vector"))
        return type_vector(p->a, params[0], dimension);
    if (bytes_equal_str(name, "frozen"))
        return params[0];
    assert_true(bytes_equal_str(name, "tuple"));
    return type_tuple(p->a, params, n);
}

static struct convert options_of(const char *name)
{
    struct convert c = {.null_text = bytes_str(""),
                        .decimal_sep = bytes_str("."),
                        .thousands_sep = bytes_str(""),
                        .bool_true = bytes_str("True"),
                        .bool_false = bytes_str("False"),
                        .timestamp_format = bytes_str("%Y-%m-%d %H:%M:%S.%f%z")};
    static const struct {
        const char *name, *format;
    } formats[] = {{"dmy", "%d/%m/%Y %H:%M"},    {"us", "%b %d %Y %I:%M:%S %p"},
                   {"z", "%Y-%m-%dT%H:%M:%S%z"}, {"mon", "%A, %d. %B %y %j %%"},
                   {"iso", "%Y%m%d%H%M%S"},      {"named", "%d %b %Y %X %Z"}};
    if (strcmp(name, "null") == 0) {
        c.null_text = bytes_str("NULL");
    } else if (strcmp(name, "sep") == 0) {
        c.decimal_sep = bytes_str(",");
        c.thousands_sep = bytes_str(".");
    } else if (strcmp(name, "thousands") == 0) {
        c.thousands_sep = bytes_str(",");
    } else if (strcmp(name, "escapes") == 0) {
        c.text_escapes = true;
    } else if (strcmp(name, "bool") == 0) {
        c.bool_true = bytes_str("Yes");
        c.bool_false = bytes_str("No");
    }
    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
        if (strcmp(name, formats[i].name) == 0)
            c.timestamp_format = bytes_str(formats[i].format);
    return c;
}

/* "hex", "null" or "!message", in a. */
static const char *convert(const char *type, const char *options, const char *cell, struct arena *a)
{
    struct parser p = {type, a};
    struct convert c = options_of(options);
    struct fail fail = {.arena = a};
    struct buf out = buf_in(a), hex = buf_in(a);
    bool null;
    buf_put_str(&out, "before");
    err_t err = convert_cell(&c, parse_type(&p), bytes_str(cell), false, a, &out, &null, &fail);
    assert_memory_equal(out.p, "before", 6);
    if (err != OK || null)
        assert_int_equal(out.n, 6);
    if (err != OK)
        return arena_cstr(a, arena_printf(a, "!%.*s", BYTES_FMT(fail.message)));
    if (null)
        return "null";
    for (size_t i = 6; i < out.n; i++)
        buf_printf(&hex, "%02x", out.p[i]);
    return arena_cstr(a, buf_bytes(&hex));
}

static const char *expected_of(size_t i)
{
    for (size_t k = 0; k < sizeof ours / sizeof *ours; k++)
        if (strcmp(ours[k].type, recorded[i].type) == 0 &&
            strcmp(ours[k].options, recorded[i].options) == 0 &&
            strcmp(ours[k].cell, recorded[i].cell) == 0)
            return ours[k].expected;
    return recorded[i].expected;
}

static bool message_is_exact(const char *message)
{
    if (strncmp(message, "!Failed to parse", 16) != 0)
        return false;
    for (size_t i = 0; i < sizeof exact / sizeof *exact; i++)
        if (strstr(message, exact[i]))
            return true;
    return false;
}

/* 1 when it is not. */
static unsigned is_wrong(const char *type, const char *options, const char *cell,
                         const char *expected)
{
    struct arena a;
    arena_init(&a, 0);
    const char *got = convert(type, options, cell, &a);
    bool same = expected[0] == '!' && !message_is_exact(expected) ? got[0] == '!'
                                                                  : strcmp(expected, got) == 0;
    if (!same)
        print_message("%s (%s) '%s': expected %s, got %s\n", type, options, cell, expected, got);
    arena_free(&a);
    return !same;
}

static void cells_are_read_as_cqlsh_reads_them(void **state)
{
    (void)state;
    unsigned wrong = 0;
    for (size_t i = 0; i < sizeof recorded / sizeof *recorded; i++)
        wrong += is_wrong(recorded[i].type, recorded[i].options, recorded[i].cell, expected_of(i));
    assert_int_equal(wrong, 0);
}

static void cells_are_read_as_people_write_them(void **state)
{
    (void)state;
    unsigned wrong = 0;
    for (size_t i = 0; i < sizeof more / sizeof *more; i++)
        wrong += is_wrong(more[i].type, more[i].options, more[i].cell, more[i].expected);
    assert_int_equal(wrong, 0);
}

static void values_are_read_as_other_programs_write_them(void **state)
{
    (void)state;
    static const struct {
        const char *type, *options, *cell, *meant;
    } cases[] = {
        /* JSON */
        {"list<text>", "", "[\"a, b\", \"it's\", \"\", \"null\"]", "['a, b', 'it''s', '', 'null']"},
        {"list<text>", "escapes", "[\"\\\\n\\n\\ud83d\\ude00\"]", "['\\\\n\\n😀']"},
        {"map<int,text>", "", "{\"2\": \"a:b\", \"1\": 5}", "{1: '5', 2: 'a:b'}"},
        {"map<text,double>", "sep", "{\"a\": 1.5}", "{'a': '1,5'}"},
        {"map<text,double>", "", "{\"a\": NaN}", "{'a': NaN}"},
        {"map<list<int>,int>", "", "{\"[1, 2]\": 3}", "{[1, 2]: 3}"},
        {"tuple<int,text>", "", "[null, \"x\"]", "(None, 'x')"},
        {"list<addr>", "", "[{\"\\\"Street\\\"\": null, \"ZIP\": 1, \"tags\": [\"a\"]}]",
         "[{zip: 1, tags: {'a'}}]"},
        /* Python and NumPy */
        {"set<text>", "", "{\"it's\\n\\xe9\", 'say \"b\"'}", "{'it''s\né', 'say \"b\"'}"},
        {"set<text>", "", "set()", "{}"},
        {"addr", "", "{'street': None, 'zip': nan}", "{}"},
        {"list<text>", "", "['a b' \"it's\"\n 'c']", "['a b', 'it''s', 'c']"},
        {"list<list<int>>", "", "[[1 2]\n [ 3  4]]", "[[1, 2], [3, 4]]"},
        /* PostgreSQL */
        {"list<text>", "", "{it's,\"a, \\\"b\\\\\",f(x),\"NULL\"}",
         "['it''s', 'a, \"b\\', 'f(x)', 'NULL']"},
        {"list<list<boolean>>", "", "{{t,f},{f,t}}", "[[true, false], [false, true]]"},
        {"addr", "", "(\"Main \"\"St\"\"\",,\"{a,b}\")",
         "{street: 'Main \"St\"', tags: {'a', 'b'}}"},
        {"list<addr>", "", "{\"(\\\"a b\\\",1,)\"}", "[{street: 'a b', zip: 1}]"},
        {"map<text,text>", "", "\"a=\"=>\"b, c\", \"d\"=>\"\"", "{'a=': 'b, c', 'd': ''}"},
        /* People */
        {"addr", "", "{Street: null, ZIP: 1}", "{zip: 1}"},
    };
    struct arena a;
    arena_init(&a, 0);
    unsigned wrong = 0;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *meant = convert(cases[i].type, cases[i].options, cases[i].meant, &a);
        assert_int_not_equal(meant[0], '!');
        wrong += is_wrong(cases[i].type, cases[i].options, cases[i].cell, meant);
    }
    assert_int_equal(wrong, 0);
    arena_free(&a);
}

static void what_cannot_be_stored_as_meant_is_refused(void **state)
{
    (void)state;
    static const struct {
        const char *type, *cell, *cause;
    } cases[] = {
        {"addr", "{stret: 'Main'}", "has no field 'stret'"},
        {"addr", "{\"stret\": \"Main\"}", "has no field 'stret'"},
        {"addr", "{zip: 1, Zip: 2}", "twice"},
        {"addr", "(Main,1)", "2 fields"},
        {"addr", "(None,1,)", "a text for PostgreSQL"},
        {"list<text>", "[\"a\", null]", "null"},
        {"list<text>", "{a,NULL}", "null"},
        {"map<text,text>", "{'a': None}", "null"},
        {"list<text>", "{\"a\": \"b\"}", "JSON object"},
        {"list<text>", "[[\"a\"]]", "JSON array"},
        {"list<text>", "{{a},{b}}", "needs quotes"},
        {"list<text>", "[b'a']", "needs quotes"},
        {"list<text>", "[np.str_('a')]", "needs quotes"},
        {"list<text>", "{a(b,c)}", "needs quotes"},
        {"list<text>", "['a', 'b', ...]", "shortened"},
        {"list<text>", "['a', 'b]", "not closed"},
        {"list<text>", "{'a': 1}", "closing quote"},
        {"list<text>", "[\"\\q\"]", "escape"},
        {"list<text>", "[a], [b]", "brackets"},
        {"list<timestamp>", "[1704164645]", "seconds"},
        {"int", "1\u202f", "U+202F"},
    };
    struct arena a;
    arena_init(&a, 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *got = convert(cases[i].type, "", cases[i].cell, &a);
        if (got[0] != '!' || strstr(strstr(got, " : "), cases[i].cause) == NULL)
            fail_msg("%s: %s", cases[i].cell, got);
    }
    arena_free(&a);
}

static void quotes_tell_texts_from_nulls(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct convert c = options_of("null");
    struct buf out = buf_in(&a);
    bool null;
    assert_int_equal(
        convert_cell(&c, type_native(TYPE_TEXT), bytes_str("NULL"), true, &a, &out, &null, NULL),
        OK);
    assert_true(!null && bytes_equal_str(buf_bytes(&out), "NULL"));
    /* No number looks so. */
    assert_int_equal(
        convert_cell(&c, type_native(TYPE_INT), bytes_str("NULL"), true, &a, &out, &null, NULL),
        OK);
    assert_true(null);
    arena_free(&a);
}

static int two_hours(const void *zone, int64_t local_s)
{
    (void)zone;
    (void)local_s;
    return 7200;
}

static void times_without_zone_are_local(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct convert c = options_of("");
    c.zone_offset_s = two_hours;
    struct buf out = buf_in(&a);
    bool null;
    assert_int_equal(convert_cell(&c, type_native(TYPE_TIMESTAMP),
                                  bytes_str("2015-05-03 15:30:54.234"), false, &a, &out, &null,
                                  NULL),
                     OK);
    assert_int_equal(load_be64(out.p), UINT64_C(0x14d19f8ef9a));
    assert_int_equal(convert_cell(&c, type_native(TYPE_TIMESTAMP),
                                  bytes_str("2015-05-03 13:30:54.234+0000"), false, &a, &out, &null,
                                  NULL),
                     OK);
    assert_int_equal(load_be64(out.p + 8), UINT64_C(0x14d19f8ef9a));
    arena_free(&a);
}

static void rows_are_checked_and_bound(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct convert c = options_of("");
    struct fail fail = {.arena = &a};
    struct convert_column columns[] = {
        {bytes_str("k"), type_native(TYPE_INT), true},
        {bytes_str("v"), type_native(TYPE_TEXT), false},
        {bytes_str("n"), type_native(TYPE_COUNTER), false},
    };
    struct bytes row[] = {bytes_str("1"), bytes_str(""), bytes_str("")};
    bool quoted[3] = {false};
    struct buf out = buf_in(&a);
    assert_int_equal(convert_row(&c, columns, 3, row, quoted, 3, &a, &out, &fail), OK);
    static const uint8_t expected[] = {0,   0,   0,   4,   0,   0,   0,   1,
                                       255, 255, 255, 255, 255, 255, 255, 255};
    assert_int_equal(out.n, sizeof expected);
    assert_memory_equal(out.p, expected, sizeof expected);
    assert_int_equal(convert_row(&c, columns, 3, row, quoted, 2, &a, &out, &fail), ERR_INVALID);
    assert_true(bytes_equal_str(fail.message, "Invalid row length 2 should be 3"));
    row[0] = bytes_str("");
    assert_int_equal(convert_row(&c, columns, 3, row, quoted, 3, &a, &out, &fail), ERR_INVALID);
    assert_true(bytes_equal_str(
        fail.message, "Cannot insert null value for primary key column 'k'. If you want to insert "
                      "empty strings, consider using the WITH NULL=<marker> option for COPY."));
    c.null_text = bytes_str("NULL");
    assert_int_equal(convert_row(&c, columns, 3, row, quoted, 3, &a, &out, &fail), ERR_INVALID);
    assert_true(
        bytes_equal_str(fail.message, "Cannot insert null value for primary key column 'k'."));
    row[0] = bytes_str("1");
    row[2] = bytes_str("x");
    assert_int_equal(convert_row(&c, columns, 3, row, quoted, 3, &a, &out, &fail), ERR_INVALID);
    assert_true(bytes_equal(fail.name, columns[2].name));
    assert_int_equal(out.n, sizeof expected);
    arena_free(&a);
}

static void unknown_directives_are_named(void **state)
{
    (void)state;
    assert_int_equal(strptime_unknown(bytes_str("%Y-%m-%d %H:%M:%S.%f%z %%")), 0);
    assert_int_equal(strptime_unknown(bytes_str("%Y %U")), 'U');
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cells_are_read_as_cqlsh_reads_them),
        cmocka_unit_test(cells_are_read_as_people_write_them),
        cmocka_unit_test(values_are_read_as_other_programs_write_them),
        cmocka_unit_test(what_cannot_be_stored_as_meant_is_refused),
        cmocka_unit_test(quotes_tell_texts_from_nulls),
        cmocka_unit_test(times_without_zone_are_local),
        cmocka_unit_test(rows_are_checked_and_bound),
        cmocka_unit_test(unknown_directives_are_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
