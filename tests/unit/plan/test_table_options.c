/* Takes every row of table_options.def through CREATE, ALTER, DESCRIBE and the schema's codec. */
#include "cql/schema/expiry.h"
#include "tests/unit/plan/modify_fixture.h"

#include "cql/schema/describe/describe.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const struct option_row {
    const char *name, *words;
    enum { BOOLEAN, ENUM, MAP, TEXT } value;
    uint32_t mark;
} rows[] = {
#define OPTION(name, value, words, views, mark, ...) {#name, words, value, mark},
#include "cql/schema/options/table_options.def"
    {0},
};

/* A value as DESCRIBE prints it, and its stored bytes, which must never change. */
#define STORED(text) {(const uint8_t *)text, sizeof text - 1}
static const struct example {
    const char *name, *value;
    struct bytes stored;
} examples[] = {
    {"cdc",
     "{'delta': 'keys', 'enabled': 'true', 'postimage': 'true', 'preimage': 'full', 'ttl': '9'}",
     STORED("\5\0\0\0\5\0\0\0delta\4\0\0\0keys\7\0\0\0enabled\4\0\0\0true"
            "\11\0\0\0postimage\4\0\0\0true\10\0\0\0preimage\4\0\0\0full\3\0\0\0ttl\1\0\0\09")},
    {"tombstone_gc", "{'mode': 'immediate', 'propagation_delay_in_seconds': '7'}",
     STORED("\1\2\0\0\0\7")},
    {"auto_repair", "{'enabled': 'false', 'priority': '3'}", STORED("\1\0\0\0\0\3")},
    {"lost_writes", "'log'", STORED("\1\2")},
    {"per_partition_rate_limit", "{'max_reads_per_second': '5', 'max_writes_per_second': '6'}",
     STORED("\1\0\0\0\5\0\0\0\6")},
    {"siblings", "'v'", STORED("\1\0\0\0\2")},
    {"transactional_mode", "'mixed_reads'", STORED("\1\1")},
    {0},
};

#define FORMAT(f, ...) arena_cstr(&(f)->arena, arena_printf(&(f)->arena, __VA_ARGS__))
#define CREATE         "CREATE TABLE t (k int PRIMARY KEY, v int)"

/* Executes the statement, and returns the table after its schema has been encoded and decoded. */
static const struct table *changed(struct fixture *f, const char *cql)
{
    struct buf encoded = buf_in(&f->arena);
    fixture_ddl(f, cql);
    schema_encode(f->schema, &encoded);
    schema_unref(f->schema);
    assert_int_equal(schema_decode(buf_bytes(&encoded), &f->schema, NULL), OK);
    return schema_table(f->schema, bytes_str("ks"), bytes_str("t"));
}

static const char *described(struct fixture *f, const struct table *t)
{
    struct buf text = buf_in(&f->arena);
    describe_table(t, false, &text);
    return arena_cstr(&f->arena, buf_bytes(&text));
}

/* default_value is NULL if the option is not to be reset afterwards. */
static void check_value(const struct option_row *r, const char *value, struct bytes stored,
                        const char *default_value)
{
    struct fixture f;
    fixture_open(&f, (const char *[]){NULL});
    const char *option = FORMAT(&f, "%s = %s", r->name, value);
    const struct table *t = changed(&f, FORMAT(&f, CREATE " WITH %s", option));
    const char *text = described(&f, t);
    if (!strstr(text, option) || !strstr(text, "extensions = {}"))
        fail_msg("%s is described as %s", option, text);
    assert_int_equal(t->options.extensions.count, 2); /* the other is the credit */
    assert_false(table_lacks_credit(t));
    const struct option_pair *own = t->options.extensions.items;
    own += !bytes_equal_str(own->key, r->name);
    assert_true(bytes_equal_str(own->key, r->name));
    assert_true(bytes_equal(own->value, stored));
    assert_int_equal(f.schema->marks, r->mark);

    fixture_ddl(&f, "DROP TABLE t");
    assert_string_equal(described(&f, changed(&f, text)), text);

    fixture_ddl(&f, "DROP TABLE t");
    const char *plain = described(&f, changed(&f, CREATE));
    assert_string_equal(described(&f, changed(&f, FORMAT(&f, "ALTER TABLE t WITH %s", option))),
                        text);
    fixture_ddl(&f, "ALTER TABLE t WITH comment = 'another option changes'");
    assert_string_equal(described(&f, changed(&f, "ALTER TABLE t WITH comment = ''")), text);
    if (default_value) {
        t = changed(&f, FORMAT(&f, "ALTER TABLE t WITH %s = '%s'", r->name, default_value));
        assert_string_equal(described(&f, t), plain);
        assert_int_equal(t->options.extensions.count, 1);
        assert_false(table_lacks_credit(t));
        assert_int_equal(f.schema->marks, 0);
    }
    fixture_close(&f);
}

static void check_enum(const struct option_row *r)
{
    char words[200], value[200], *rest = words;
    snprintf(words, sizeof words, "%s", r->words);
    const char *first = strsep(&rest, " ");
    for (uint8_t stored[] = {1, 1}; rest; stored[1]++) {
        snprintf(value, sizeof value, "'%s'", strsep(&rest, " "));
        check_value(r, value, bytes_of(stored, sizeof stored), first);
    }
}

#define DEFINITION                                                                   \
    "{\"AttributeDefinitions\":[{\"AttributeName\":\"p\",\"AttributeType\":\"S\"}]," \
    "\"KeySchema\":[{\"AttributeName\":\"p\",\"KeyType\":\"HASH\"}]}"

/* This option needs a table with certain columns, and cannot be added later. */
static void check_items(const struct option_row *r)
{
    struct fixture f;
    fixture_open(&f, (const char *[]){NULL});
    const struct table *t =
        changed(&f, "CREATE TABLE t (pk text PRIMARY KEY, item text, size int) WITH "
                    "transactional_mode = 'mixed_reads' AND dynamodb = '" DEFINITION "'");
    const char *text = described(&f, t);
    assert_non_null(strstr(text, "dynamodb = '" DEFINITION "'"));
    assert_true(bytes_equal_str(t->options.extensions.items[0].key, r->name));
    assert_true(bytes_equal_str(t->options.extensions.items[0].value, DEFINITION));
    assert_true(f.schema->marks & r->mark);
    fixture_ddl(&f, "DROP TABLE t");
    assert_string_equal(described(&f, changed(&f, text)), text);
    fixture_close(&f);
}

static void every_option_is_stored_and_described(void **state)
{
    (void)state;
    for (const struct option_row *r = rows; r->name; r++) {
        const struct example *x = examples;
        while (x->name && strcmp(x->name, r->name) != 0)
            x++;
        if (x->name)
            check_value(r, x->value, x->stored, NULL);
        if (r->value == BOOLEAN)
            check_value(r, "true", bytes_str("\1"), "false");
        else if (r->value == ENUM)
            check_enum(r);
        else if (r->mark == SCHEMA_HAS_ITEMS)
            check_items(r);
        else if (x->name == NULL)
            fail_msg("the option %s needs an example", r->name);
    }
}

static void choices_reach_their_fields(void **state)
{
    (void)state;
    struct fixture f;
    fixture_open(&f, (const char *[]){NULL});
    const struct table *t =
        changed(&f, CREATE " WITH sloppy_quorum = true AND lost_writes = 'LOG'");
    assert_true(t->options.sloppy_quorum);
    assert_int_equal(t->options.lost_writes, LOST_WRITES_LOG);
    t = changed(&f, "ALTER TABLE t WITH sloppy_quorum = false AND transactional_mode = 'full'");
    assert_false(t->options.sloppy_quorum);
    assert_int_equal(t->options.transactional_mode, TRANSACTIONAL_FULL);
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_option_is_stored_and_described),
        cmocka_unit_test(choices_reach_their_fields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
