/* Put, Delete and Get: their keys, their projections, and what they return. */
#include "tests/unit/item/actions.h"

#define NO_MATCH "The provided key element does not match the schema"
#define EMPTY    "The AttributeValue for a key attribute cannot contain an empty string value."
#define OLD \
    "{" KEY ",'l':{'L':[{'N':'7'},{'N':'8'},{'N':'9'}]},'m':{'M':{'a':{'N':'5'},'b':{'N':'6'}}}}"

static const char *put(const char *item)
{
    const char *refusal = run(ITEM_PUT, FORMAT("'Item':{%s}", item), "not parsed");
    return refusal ? refusal : FORMAT("%zu", outcome.size);
}

static void items(void **state)
{
    (void)state;
    const char *const rows[][2] = {
        {KEY ",'x':{'S':'x'}", "4"},
        {"", ITEM_WERE_INVALID "Missing the key k in the item"},
        {"'k':{'N':'1'}", ITEM_WERE_INVALID "Type mismatch for key k expected: S actual: N"},
        {"'k':{'S':''}", ITEM_ARE_NOT_VALID EMPTY " Key: k"},
        {FORMAT("'k':{'S':'%2048s'}", ""), "2049"},
        {FORMAT("'k':{'S':'%2049s'}", ""),
         ITEM_WERE_INVALID "Size of hashkey has exceeded the maximum size limit of2048 bytes"},
        {KEY ",'x':{'NULL':true}", ITEM_WERE_INVALID
         "Type mismatch for Index Key x Expected: S Actual: NULL IndexName: by_x"},
        {KEY ",'x':{'S':''}",
         ITEM_ARE_NOT_VALID "A value specified for a secondary index key is not supported. " EMPTY
                            " IndexName: by_x, IndexKey: x"},
        {FORMAT(KEY ",'x':{'S':'%2049s'}", ""),
         ITEM_WERE_INVALID "Size limit exceeded for Index Key x Actual Size: 2049 bytes Max Size: "
                           "2048 bytes IndexName: by_x"},
        {FORMAT(KEY ",'a':{'S':'%409597s'}", ""), "409600"},
        {FORMAT(KEY ",'a':{'S':'%409598s'}", ""),
         "Item size has exceeded the maximum allowed size"},
    };
    CHECK_ROWS(rows, put);
}

static const char *get(const char *parameters)
{
    const char *refusal = run(ITEM_GET, parameters, OLD);
    return refusal ? refusal : single_quoted(outcome.returned);
}

#define PROJECT(paths) "'Key':{" KEY "},'ProjectionExpression':'" paths "'"

static void keys_and_projections(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"'Key':{" KEY "}", OLD},
        {"'Key':{'k':{'N':'1'}}", NO_MATCH},
        {"'Key':{" KEY ",'x':{'S':'x'}}", NO_MATCH},
        {PROJECT("m.b, l[2], l[0], l[5], z"),
         "{'l':{'L':[{'N':'7'},{'N':'9'}]},'m':{'M':{'b':{'N':'6'}}}}"},
        {PROJECT("m.z, l.a"), "{}"},
        {PROJECT("m, m"),
         "Invalid ProjectionExpression: Two document paths overlap with each other; must remove or "
         "rewrite one of these paths; path one: [m], path two: [m]"},
        {PROJECT("k.a"), "Key attributes must be scalars; list random access '[]' and map lookup "
                         "'.' are not allowed: Key: k"},
        {"'Key':{" KEY "},'AttributesToGet':['m.a','k']", "{" KEY "}"},
        {"'Key':{" KEY "},'AttributesToGet':['m','k','m']",
         ITEM_WERE_INVALID "Duplicate value in attribute name: m"},
    };
    CHECK_ROWS(rows, get);
    assert_null(run(ITEM_GET, PROJECT("k"), NULL));
    assert_null(outcome.returned.p);
}

static void returned_values(void **state)
{
    (void)state;
    assert_null(run(ITEM_DELETE, "'Key':{" KEY "},'ReturnValues':'ALL_OLD'", "not parsed"));
    assert_string_equal(single_quoted(outcome.returned), "not parsed");
    assert_null(outcome.text.p);
    assert_string_equal(run(ITEM_PUT, "'Item':{" KEY "},'ReturnValues':'ALL_NEW'", NULL),
                        "ReturnValues can only be ALL_OLD or NONE");
    const char *create = "'Item':{" KEY "},'ConditionExpression':'attribute_not_exists(k)'";
    assert_null(run(ITEM_PUT, create, NULL));
    assert_string_equal(single_quoted(outcome.text), "{" KEY "}");
    assert_string_equal(run(ITEM_PUT, FORMAT("%s,'ReturnValues':'ALL_OLD'", create), OLD), "false");
    assert_null(outcome.returned.p);
    run(ITEM_PUT, FORMAT("%s,'ReturnValuesOnConditionCheckFailure':'ALL_OLD'", create), OLD);
    assert_string_equal(single_quoted(outcome.returned), OLD);
}

static const char *reads(const char *update)
{
    struct item_action action;
    const char *parameters = strchr(update, '{')
                                 ? FORMAT("'Key':{" KEY "},'AttributeUpdates':%s", update)
                                 : with_values("UpdateExpression", update);
    assert_int_equal(
        item_action_read(ITEM_UPDATE, json_of(FORMAT("{%s}", parameters)), &arena, &action, &why),
        OK);
    return item_action_reads(&action) ? "reads" : "blind";
}

static void updates_that_read(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"SET a = :1, b = :l REMOVE c", "blind"},
        {"SET a = :1, b = c", "reads"},
        {"SET a = b + :1", "reads"},
        {"SET a = if_not_exists(a, :1)", "reads"},
        {"SET a = list_append(:l, a)", "reads"},
        {"SET a.b = :1", "reads"},
        {"REMOVE a[0]", "reads"},
        {"ADD a :1", "reads"},
        {"DELETE a :s", "reads"},
        {"{'a':{'Value':{'N':'1'}},'b':{'Action':'DELETE'}}", "blind"},
        {"{'a':{'Action':'ADD','Value':{'N':'1'}}}", "reads"},
        {"{'a':{'Action':'DELETE','Value':{'SS':['a']}}}", "reads"},
    };
    CHECK_ROWS(rows, reads);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(items),
        cmocka_unit_test(keys_and_projections),
        cmocka_unit_test(returned_values),
        cmocka_unit_test(updates_that_read),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
