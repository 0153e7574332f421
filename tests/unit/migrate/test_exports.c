/* DynamoDB's exports: bad manifests, descriptions and records are refused with their cause, and
 * exports are chosen only in an order that loses no change. */
#include "cql/item/export.h"
#include "tools/migrate/dynamodb/described.h"
#include "tools/migrate/dynamodb/order.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))

static struct arena arena;
static struct fail why = {.arena = &arena};

struct refused {
    const char *text, *words;
};

/* Single quotes stand for double ones. */
static struct bytes json_of(const char *before, const char *text)
{
    char *json = arena_cstr(&arena, arena_printf(&arena, "%s%s", before, text));
    for (char *p = json; (p = strchr(p, '\''));)
        *p = '"';
    return bytes_str(json);
}

static void assert_refused(err_t err, const char *words)
{
    const char *message = err == OK ? "accepted" : arena_cstr(&arena, why.message);
    if (strstr(message, words) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", message, words);
}

static void test_summaries(void **state)
{
    (void)state;
    static const char sound[] =
        "{'outputFormat':'DYNAMODB_JSON','tableId':'i','itemCount':8,"
        "'tableArn':'arn:table/Orders','exportTime':'1970-01-01T00:00:01.028Z'";
#define INCREMENTAL ",'exportType':'INCREMENTAL_EXPORT','outputView':'NEW_IMAGE'"
    static const struct refused cases[] = {
        {"", "not JSON"},
        {",'itemCount':-1}", "itemCount"},
        {",'itemCount':'8'}", "itemCount"},
        {",'itemCount':99999999999999999999}", "itemCount"},
        {",'tableId':null}", "tableId"},
        {",'outputFormat':7}", "outputFormat"},
        {",'exportTime':'yesterday'}", "exportTime"},
        {",'exportType':'OTHER'}", "exportType"},
        {",'exportToTime':'2026-03-01T12:00:00Z'}", "exportType"},
        {INCREMENTAL "}", "exportFromTime"},
        {INCREMENTAL ",'outputView':'KEYS_ONLY'}", "outputView"},
        {INCREMENTAL
         ",'exportFromTime':'2026-03-02T00:00:00Z','exportToTime':'2026-03-01T00:00:00Z'}",
         "exportToTime"}};
    struct table_export e;
    assert_int_equal(manifest_read_summary(json_of(sound, "}"), &arena, &e, &why), OK);
    assert_true(bytes_equal_str(e.table_name, "Orders") && !e.is_incremental);
    assert_int_equal(e.to_ms, 1028);
    for (size_t i = 0; i < COUNT(cases); i++)
        assert_refused(manifest_read_summary(json_of(sound, cases[i].text), &arena, &e, &why),
                       cases[i].words);
}

static void test_lists_of_files(void **state)
{
    (void)state;
    static const char sound[] = "\r\n{'itemCount':2,'md5Checksum':'1B2M2Y8AsgTpgAmY7PhCfg==',"
                                "'dataFileS3Key':'../AWSDynamoDB/data/a.gz'";
    static const struct refused cases[] = {
        {"}\n{", "line 3: it is not JSON"},
        {",'itemCount':1}", "fewer than the 2"},
        {",'itemCount':3}", "more than the 2"},
        {",'md5Checksum':'1B2M2Y8AsgTpgAmY7PhCf!=='}", "md5Checksum"},
        {",'md5Checksum':null}", "md5Checksum"},
        {",'dataFileS3Key':'data/..'}", "dataFileS3Key"},
        {",'dataFileS3Key':'data/'}", "dataFileS3Key"},
        {",'dataFileS3Key':'a\\u0000b'}", "dataFileS3Key"}};
    const struct table_export e = {.items_count = 2};
    struct listed_files files;
    assert_int_equal(manifest_read_files(json_of(sound, "}\r\n"), &e, &arena, &files, &why), OK);
    assert_true(files.count == 1 && files.at->is_shared);
    assert_string_equal(files.at->name, "a.gz");
    for (size_t i = 0; i < COUNT(cases); i++)
        assert_refused(manifest_read_files(json_of(sound, cases[i].text), &e, &arena, &files, &why),
                       cases[i].words);
    assert_true(manifest_has_checksum(bytes_str(""), bytes_str("1B2M2Y8AsgTpgAmY7PhCfg==\n")));
    assert_true(
        manifest_has_checksum(bytes_str(""), bytes_str("d41d8cd98f00b204e9800998ecf8427e")));
    assert_false(manifest_has_checksum(bytes_str("x"), bytes_str("1B2M2Y8AsgTpgAmY7PhCfg==")));
    assert_false(manifest_has_checksum(bytes_str(""), bytes_str("")));
}

static void test_descriptions(void **state)
{
    (void)state;
    static const char sound[] =
        "{'TableName':'abc','KeySchema':[{'AttributeName':'p','KeyType':'HASH'}],"
        "'AttributeDefinitions':[{'AttributeName':'p','AttributeType':'B'}]";
    static const struct refused cases[] = {{"", "not JSON"},
                                           {",'TableName':1}", "no TableName"},
                                           {",'KeySchema':{}}", "KeySchema"},
                                           {",'AttributeDefinitions':[]}", "no definition"},
                                           {",'GlobalSecondaryIndexes':[7]}", "IndexName"},
                                           {",'VectorIndexes':[{}]}", "VectorIndexes"}};
    struct described d;
    assert_int_equal(described_read(json_of(sound, ",'DeletionProtectionEnabled':true}"),
                                    bytes_str("a-copy"), 1, &arena, &d, &why),
                     OK);
    assert_true(bytes_equal_str(d.name, "abc") && bytes_equal_str(d.table.name, "a-copy"));
    assert_true(d.is_protected && !d.table.is_protected);
    for (size_t i = 0; i < COUNT(cases); i++)
        assert_refused(
            described_read(json_of(sound, cases[i].text), BYTES_NULL, 1, &arena, &d, &why),
            cases[i].words);
}

static void test_records(void **state)
{
    (void)state;
    static const struct refused cases[] = {
        {"7", "neither Item nor Keys"},
        {"{'Item':[]}", ""},
        {"{'Item':{'p':{'N':'1'}}}", "Type mismatch"},
        {"{'Keys':{'p':{'S':'a'},'s':{'S':'a'}}}", "does not match"},
        {"{'Keys':{'p':{'S':'a'}},'NewImage':{'p':{'S':'b'}}}", "another key"},
        {"{'Keys':{'p':{'S':'a'}},'NewImage':7}", ""},
        {"{'Keys':{'p':{'S':'a'}},'OldImage':{'n':{'N':'x'}}}", "numeric"}};
    const struct item_key_schema key = {
        .attributes = {{bytes_str("p"), ITEM_S}}, .hash_count = 1, .count = 1};
    for (size_t i = 0; i < COUNT(cases); i++) {
        const struct json *j;
        struct json_error error;
        struct item_action action;
        assert_true(json_parse_strict(json_of("", cases[i].text), 100, &arena, &j, &error));
        assert_int_equal(item_record_read(j, &key, 0, &arena, &action, &why), ERR_INVALID);
        assert_refused(ERR_INVALID, cases[i].words);
    }
}

static void test_order(void **state)
{
    (void)state;
    /* An export is its start, which is 0 for a full one, and its end. They are named a, b, c. */
    static const struct {
        int64_t reached_ms, begun_ms, periods[3][2];
        const char *chosen, *words;
    } cases[] = {{0, 0, {{2000, 3000}, {0, 1000}, {1000, 2000}}, "bca", NULL},
                 {0, 0, {{0, 1000}, {1000, 2000}, {0, 2000}}, "c", NULL},
                 {0, 1000, {{0, 1000}, {1000, 2000}, {0, 2000}}, "ab", NULL},
                 {0, 0, {{0, 1028}, {1000, 2000}}, "ab", NULL},
                 {1000, 0, {{1000, 2000}, {1000, 3000}}, "b", NULL},
                 {1000, 2000, {{1000, 2000}, {1000, 3000}}, NULL, "an overlap"},
                 {2000, 0, {{0, 1000}, {1000, 2000}}, "", NULL},
                 {0, 0, {{0, 1028}, {1029, 2000}}, NULL, "a gap"},
                 {0, 0, {{0, 2028}, {1999, 3000}}, NULL, "an overlap"},
                 {0, 0, {{0, 1000}, {1000, 2000}, {3000, 4000}}, NULL, "a gap: c"},
                 {0, 0, {{1000, 2000}}, NULL, "full export first"},
                 {3000, 0, {{1000, 2000}}, NULL, "already been imported"},
                 {1000, 0, {{0, 2000}}, NULL, "second full export"},
                 {0, 1000, {{1000, 2000}}, NULL, "finish it first"}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct table_export each[3];
        struct exports all = {each, 0}, chosen;
        struct position p = {.reached_ms = cases[i].reached_ms, .begun_ms = cases[i].begun_ms};
        char names[4] = {0};
        for (size_t k = 0; k < 3 && cases[i].periods[k][1]; k++)
            each[all.count++] = (struct table_export){.folder = (const char *[]){"a", "b", "c"}[k],
                                                      .format = bytes_str("DYNAMODB_JSON"),
                                                      .is_incremental = cases[i].periods[k][0] != 0,
                                                      .has_old_images = true,
                                                      .from_ms = cases[i].periods[k][0],
                                                      .to_ms = cases[i].periods[k][1]};
        err_t err = order_exports(all, &p, false, &chosen, &why);
        assert_refused(err, cases[i].words ? cases[i].words : "accepted");
        for (size_t k = 0; err == OK && k < chosen.count; k++)
            names[k] = *chosen.at[k].folder;
        assert_string_equal(names, cases[i].chosen ? cases[i].chosen : "");
    }
}

static void test_position(void **state)
{
    (void)state;
    struct position p = {.source = bytes_str("s"),
                         .reached_ms = 5,
                         .begun_ms = 6,
                         .manifest = bytes_str("m"),
                         .left_out = 1,
                         .left_out_bytes = 9,
                         .limit_ms = 10},
                    back;
    struct buf text = buf_in(&arena), again = buf_in(&arena);
    position_begin_files(&p, 3, &arena);
    p.done[1] = 7;
    p.done[2] = FILE_IS_DONE;
    buf_put(&p.owed[1], ((int64_t[]){2, -1, 6}), 3 * sizeof(int64_t));
    position_print(&p, bytes_str("one"), &text);
    assert_true(position_parse(buf_bytes(&text), bytes_str("one"), &arena, &back));
    assert_true(position_owed_count(&back, 1) == 2 && position_owed(&back, 1)[1] == 6);
    position_print(&back, bytes_str("one"), &again);
    assert_true(bytes_equal(buf_bytes(&text), buf_bytes(&again)));
    assert_true(position_parse(buf_bytes(&text), bytes_str("two"), &arena, &back));
    assert_true(back.reached_ms == 0 && back.begun_ms == 0 && back.source.n == 0);
    for (size_t n = 0; n < text.n - 1; n++)
        assert_false(position_parse(bytes_of(text.p, n), bytes_str("one"), &arena, &back));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_summaries),    cmocka_unit_test(test_lists_of_files),
        cmocka_unit_test(test_descriptions), cmocka_unit_test(test_records),
        cmocka_unit_test(test_order),        cmocka_unit_test(test_position),
    };
    arena_init(&arena, 0);
    int status = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return status;
}
