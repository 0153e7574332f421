/* What is kept of statements with passwords, right ones and mistyped ones. */
#include "cql/lang/redact.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void test_passwords_are_hidden(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"CREATE ROLE bob WITH PASSWORD = 'secret' AND LOGIN = true",
         "CREATE ROLE bob WITH PASSWORD *******"},
        {"alter role bob with password='secret'", "alter role bob with password *******"},
        {"\n  ALTER ROLE bob WITH HASHED PASSWORD = '$2a$10$secret'",
         "\n  ALTER ROLE bob WITH HASHED PASSWORD *******"},
        {"CREATE USER bob WITH PASSWORD $$secret$$ SUPERUSER",
         "CREATE USER bob WITH PASSWORD *******"},
        /* Mistyped: no quote, one too few, another word wrong. */
        {"ALTER ROLE bob WITH PASSWORD = secret", "ALTER ROLE bob WITH PASSWORD *******"},
        {"ALTER ROLE 'bob WITH PASSWORD = 'secret'", "ALTER ROLE 'bob WITH PASSWORD *******"},
        {"CRAETE ROLE bob WITH PASSWORD = 'secret'", "CRAETE ROLE bob WITH PASSWORD *******"},
        {"/* mine */ CREATE ROLE bob WITH PASSWORD = 'secret'",
         "/* mine */ CREATE ROLE bob WITH PASSWORD *******"},
        {"USE k; ALTER ROLE bob WITH PASSWORD = 'secret'",
         "USE k; ALTER ROLE bob WITH PASSWORD *******"},
        {"CREATE ROLE bob", "CREATE ROLE bob"},
        {"password", "password *******"},
        {"Create\n access  KEY 'secret' FOR a WITH PASSWORD = 'id'",
         "Create\n access  KEY *******"},
        {"CREATE ACCESS KEY 'id' FOR a WITH SECRET 'secret'", "CREATE ACCESS KEY *******"},
        {"CREATE ACESS KEY 'id' WITH PASSWORD 'secret'",
         "CREATE ACESS KEY 'id' WITH PASSWORD *******"},
        {"LIST ACCESS KEYS FOR a", "LIST ACCESS KEYS FOR a"},
        {"create access ke", "create access ke"},
    };
    struct arena a;
    arena_init(&a, 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes kept = cql_redact(bytes_str(cases[i][0]), &a);
        assert_string_equal(arena_cstr(&a, kept), cases[i][1]);
    }
    arena_free(&a);
}

static void test_data_stays(void **state)
{
    (void)state;
    static const char *const cases[] = {
        "",
        "CREATE ROLE bob",
        "SELECT password FROM ks.users WHERE name = 'bob'",
        "insert into ks.users (name, password) values ('bob', 'x')",
        "BEGIN BATCH UPDATE ks.users SET password = 'x' WHERE name = 'bob'; APPLY BATCH",
        "CREATE TABLE ks.users (name text PRIMARY KEY, password text)",
        "ALTER TABLE ks.users ADD password text",
        "UPDATE t SET \"--password\" = '/* password */' WHERE k = $$// password$$",
        "CREATE INDEX ON ks.users (password)",
    };
    struct arena a;
    arena_init(&a, 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes kept = cql_redact_comments(bytes_str(cases[i]), &a);
        assert_string_equal(arena_cstr(&a, kept), cases[i]);
    }
    arena_free(&a);
}

static void test_comments_with_passwords_are_hidden(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"-- ALTER ROLE a WITH PASSWORD\n-- = 'secret';\nUSE k", " /* ******* */ USE k"},
        {"USE/* mine */k;// password: secret\n", "USE/* mine */k; /* ******* */ "},
        {"SELECT password/*Password secret*/FROM t", "SELECT password /* ******* */ FROM t"},
    };
    struct arena a;
    arena_init(&a, 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(arena_cstr(&a, cql_redact_comments(bytes_str(cases[i][0]), &a)),
                            cases[i][1]);
    arena_free(&a);
}

static void expect_without_values(struct bytes text, size_t bytes_max, const char *wanted)
{
    struct arena a;
    arena_init(&a, 0);
    assert_string_equal(arena_cstr(&a, cql_without_values(text, bytes_max, &a)), wanted);
    arena_free(&a);
}

static void test_values_are_hidden(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"", ""},
        {"SELECT \"A b\"\n  FROM t /* of bob */ WHERE k='it''s' AND c IN (-1, 2.5e3, :x, ?);",
         "SELECT \"A b\" FROM t WHERE k=? AND c IN (?, ?, :x, ?);"},
        {"UPDATE t SET m = {$$a$$: 0xcafe}, b = TRUE, d = 1h30m -- bob\n"
         "WHERE k = abcdefab-0000-1000-8000-00805f9b34fb",
         "UPDATE t SET m = {?: ?}, b = ?, d = ? WHERE k = ?"},
        {"k IN (1, 2, 3, 4, 5, 6, 7, ?, 9, 10) AND c = 1",
         "k IN (?, ?, ?, ?, ?, ?, ?, ?, …) AND c = ?"},
        {"SELECT * FROM t WHERE k = 'not closed", "SELECT * FROM t WHERE k = …"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        expect_without_values(bytes_str(cases[i][0]), 100, cases[i][1]);
    expect_without_values(bytes_str("SELECT a, b FROM things"), 17, "SELECT a, b FROM …");

    /* Wherever a long text is cut, no part of a constant is taken for a name. */
    static const char id[] = "abcdefab-0000-1000-8000-00805f9b34fb";
    static char text[9000];
    for (size_t at = 8192 - sizeof id + 1; at < 8192; at++) {
        memset(text, ' ', sizeof text);
        text[0] = 'k';
        memcpy(text + at, id, sizeof id - 1);
        expect_without_values(bytes_of(text, sizeof text), 100, "k …");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_passwords_are_hidden),
        cmocka_unit_test(test_data_stays),
        cmocka_unit_test(test_comments_with_passwords_are_hidden),
        cmocka_unit_test(test_values_are_hidden),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
