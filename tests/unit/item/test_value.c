/* Values: their validation, canonical text, sizes and order, and their forms as keys. */
#include "cql/item/key.h"
#include "cql/types/number.h"
#include "tests/unit/item/texts.h"

#define NOT_NUMERIC "The parameter cannot be converted to a numeric value"
#define ONE_TYPE    ", must contain exactly one of the supported datatypes"

static struct item_value value_of(const char *text)
{
    struct item_value v;
    assert_int_equal(item_value_read(json_of(text), &arena, &v, &why), OK);
    return v;
}

static const char *canonical(const char *text)
{
    struct item_value v;
    err_t err = item_value_read(json_of(text), &arena, &v, &why);
    if (err)
        return message_of(err);
    struct buf out = buf_in(&arena);
    item_value_put(&out, &v);
    return single_quoted(buf_bytes(&out));
}

static const char *number(const char *text)
{
    struct item_value v;
    err_t err = item_value_read(json_of(FORMAT("{'N':'%s'}", text)), &arena, &v, &why);
    return err ? message_of(err) : arena_cstr(&arena, v.bytes);
}

static void numbers(void **state)
{
    (void)state;
    const char *const rows[][2] = {
        {"001.500", "1.5"},
        {"15e-1", "1.5"},
        {"+.5", "0.5"},
        {"5.", "5"},
        {"-0.0", "0"},
        {"0e999", "0"},
        {"-1.02E+3", "-1020"},
        {"0.00120", "0.0012"},
        {"10.01e-4", "0.001001"},
        {"9.9e125", FORMAT("99%s", repeated("0", 124))},
        {FORMAT("-1.%se-130", repeated("1", 37)),
         FORMAT("-0.%s%s", repeated("0", 129), repeated("1", 38))},
        {"1e126", "Number overflow. Attempting to store a number with magnitude larger than "
                  "supported range"},
        {"1e-99999999999999999999999", "Number underflow. Attempting to store a number with "
                                       "magnitude smaller than supported range"},
        {repeated("1", 39), "Attempting to store more than 38 significant digits in a Number"},
        {"", NOT_NUMERIC},
        {".", NOT_NUMERIC ": ."},
        {"-", NOT_NUMERIC ": -"},
        {"1e", NOT_NUMERIC ": 1e"},
        {" 1", NOT_NUMERIC ":  1"},
        {"1.2.3", NOT_NUMERIC ": 1.2.3"},
        {"NaN", NOT_NUMERIC ": NaN"},
    };
    CHECK_ROWS(rows, number);
}

static void texts(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"{'S':'', 'N':null, 'X':1}", "{'S':''}"},
        {"{'NS':['10','-2','9.0','0','-10','0.5']}", "{'NS':['-10','-2','0','0.5','9','10']}"},
        {"{'SS':['b','','a']}", "{'SS':['','a','b']}"},
        {"{'BS':['/w==','AAE=','','AAEC']}", "{'BS':['','AAE=','AAEC','/w==']}"},
        {"{'M':{'b':{'N':'1'},'a':{'L':[{'NULL':true}]},'b':{'BOOL':false}}}",
         "{'M':{'a':{'L':[{'NULL':true}]},'b':{'BOOL':false}}}"},
        {"{}", "Supplied AttributeValue is empty" ONE_TYPE},
        {"{'L':[null]}", "Supplied AttributeValue is empty" ONE_TYPE},
        {"{'S':'a','N':'1'}", "Supplied AttributeValue has more than one datatypes set" ONE_TYPE},
        {"{'NULL':false}",
         ITEM_WERE_INVALID "Null attribute value types must have the value of true"},
        {"{'SS':[]}", ITEM_WERE_INVALID "An string set  may not be empty"},
        {"{'NS':[]}", ITEM_WERE_INVALID "An number set  may not be empty"},
        {"{'BS':[]}", ITEM_WERE_INVALID "Binary sets should not be empty"},
        {"{'SS':['a','b','a']}",
         ITEM_WERE_INVALID "Input collection [a, b, a] contains duplicates."},
        {"{'NS':['1','1.0']}", "Input collection contains duplicates"},
        {"{'BS':['YQ==','YQ==']}",
         ITEM_WERE_INVALID "Input collection [YQ==, YQ==]of type BS contains duplicates."},
        {"{'M':{'':{'S':'a'}}}", ITEM_WERE_INVALID "Empty attribute name"},
        {"{'N':1}", "syntax: NUMBER_VALUE cannot be converted to String"},
        {"{'S':{}}", "syntax: Start of structure or map found where not expected"},
        {"'a'", "syntax: Unexpected value type in payload"},
        {"{'B':'YQ'}",
         "syntax: Base64 encoded length is expected a multiple of 4 bytes but found: 2"},
        {"{'B':'YR=='}", "syntax: Invalid last non-pad Base64 character dectected"},
        {"{'B':'Y==='}", "syntax: Invalid last non-pad Base64 character dectected"},
        {"{'B':'YW*jYWJj'}", "syntax: Invalid last non-pad Base64 character dectected"},
    };
    CHECK_ROWS(rows, canonical);
}

static const char *nested(size_t lists)
{
    return FORMAT("%s{'S':'a'}%s", repeated("{'L':[", lists), repeated("]}", lists));
}

static void limits(void **state)
{
    (void)state;
    const char *longest = FORMAT("{'M':{'%s':{'S':''}}}", repeated("a", 65535));
    const char *const rows[][2] = {
        {nested(31), nested(31)},
        {nested(32), "Nesting Levels have exceeded supported limits: Attributes in the item have "
                     "nested levels beyond supported limit"},
        {longest, longest},
        {FORMAT("{'M':{'%s':{'S':''}}}", repeated("a", 65536)),
         ITEM_WERE_INVALID "Attribute name is too large, must be less than 65536 bytes"},
        {FORMAT("{'N':'a%s'}", repeated("é", 9999)),
         FORMAT(NOT_NUMERIC ": a%s", repeated("é", 511))},
    };
    CHECK_ROWS(rows, canonical);
}

static const char *size(const char *text)
{
    struct item_value v = value_of(text);
    return FORMAT("%zu", item_value_size(&v));
}

static void sizes(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"{'S':'é'}", "2"},
        {"{'B':'AAEC'}", "3"},
        {"{'NULL':true}", "1"},
        {"{'N':'0'}", "1"},
        {"{'N':'12'}", "2"},
        {"{'N':'1.2'}", "3"},
        {"{'N':'0.12'}", "2"},
        {"{'N':'0.012'}", "3"},
        {"{'N':'-123'}", "4"},
        {"{'N':'1e100'}", "2"},
        {"{'SS':['a','bc']}", "3"},
        {"{'L':[{'S':'a'}]}", "5"},
        {"{'M':{'ab':{'S':'a'}}}", "7"},
    };
    CHECK_ROWS(rows, size);
}

static void numbers_as_keys(void **state)
{
    (void)state;
    static const char *const ascending[] = {"-9.9e125", "-10",    "-1.5",   "-1", "-1e-130",
                                            "0",        "1e-130", "0.5",    "1",  "1.01",
                                            "9",        "100",    "9.9e125"};
    struct item_value previous = {0}, back;
    for (size_t i = 0; i < COUNT(ascending); i++) {
        struct item_value v = value_of(FORMAT("{'N':'%s'}", ascending[i]));
        struct bytes column = item_column_value(&v, &arena);
        assert_true(item_of_column_value(ITEM_N, column, &arena, &back));
        assert_true(item_value_equal(&v, &back));
        if (i > 0) {
            assert_true(item_scalar_compare(&previous, &v) < 0);
            assert_true(decimal_compare(item_column_value(&previous, &arena), column) < 0);
        }
        previous = v;
    }
    assert_false(item_of_column_value(ITEM_N, bytes_str("abc"), &arena, &back));
    assert_false(item_of_column_value(ITEM_N, bytes_str("abcde"), &arena, &back));
    assert_false(item_of_column_value(ITEM_S, bytes_str("\xff"), &arena, &back));
}

static const char *index_value(const char *name)
{
    struct bytes text =
        double_quoted("{'a':{'M':{'k':{'S':'}\\\\'}}},'b\\'':{'S':'\\'{'},'e':{'S':''},"
                      "'k':{'S':'key'},'long':{'S':'12345'},'n':{'N':'1'}}");
    struct item_key_attribute attribute = {bytes_str(name), ITEM_S};
    return single_quoted(item_index_value(text, &attribute, 4, &arena));
}

static void stored_texts(void **state)
{
    (void)state;
    static const char *const rows[][2] = {{"k", "key"},  {"b\"", "'{"},    {"a", "none"},
                                          {"e", "none"}, {"long", "none"}, {"n", "none"},
                                          {"z", "none"}};
    CHECK_ROWS(rows, index_value);
    struct item_value item;
    assert_int_equal(item_load(double_quoted("{'a':1}"), &arena, &item), ERR_CORRUPT);
    assert_int_equal(item_load(bytes_str("{"), &arena, &item), ERR_CORRUPT);
}

static bool is_short(const void *ctx, struct bytes quoted)
{
    (void)ctx;
    return quoted.n == 3;
}

static void parts_of_stored_texts(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"{'a':{'S':'x'},'bb':{'N':'1'},'c':{'L':[]}}", "{'a':{'S':'x'},'c':{'L':[]}}"},
        {"{'aa':{'M':{'b':{'S':'},'}}},'c':{'S':'\\'{'}}", "{'c':{'S':'\\'{'}}"},
        {"{'aa':{'S':'x'}}", "{}"},
        {"{'a':{'S':'x'}", NULL},
        {"{'a':{'S':'x'}}}", NULL},
        {"{'a'", NULL},
        {"", NULL},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct buf kept = buf_in(&arena);
        bool is_item = item_text_keep(double_quoted(rows[i][0]), is_short, NULL, &kept);
        assert_int_equal(is_item, rows[i][1] != NULL);
        assert_true(!is_item || bytes_equal(buf_bytes(&kept), double_quoted(rows[i][1])));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers),
        cmocka_unit_test(texts),
        cmocka_unit_test(limits),
        cmocka_unit_test(sizes),
        cmocka_unit_test(numbers_as_keys),
        cmocka_unit_test(stored_texts),
        cmocka_unit_test(parts_of_stored_texts),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
