/* The output of -F yaml, whose keys may be names and partition keys that users have chosen. */
#include "tools/nodetool/commands.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* Takes over the reference to v. */
static void expect_yaml(json_t *v, const char *wanted)
{
    struct buf out = {0};
    print_yaml(&out, v);
    buf_u8(&out, 0);
    assert_string_equal((const char *)out.p, wanted);
    buf_free(&out);
    json_decref(v);
}

static void test_only_plain_words_have_no_quotes(void **state)
{
    (void)state;
    static const char *const keys[] = {"#news", "007",  "no",   "NULL", "On",
                                       "@ann",  "a: b", "a #b", "",     "a ",
                                       "~",     "<<",   ".inf", "-",    "2027-01-03"};
    char wanted[32];
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        snprintf(wanted, sizeof wanted, "\"%s\": 1\n", keys[i]);
        expect_yaml(json_pack("{s:i}", keys[i], 1), wanted);
    }
    expect_yaml(json_pack("{s:{s:i}}", "ks.t_1", "Native-Transport", 1),
                "ks.t_1:\n  Native-Transport: 1\n");
}

static void test_forbidden_characters_are_escaped_everywhere(void **state)
{
    (void)state;
    expect_yaml(json_pack("{s:s,s:[{s:s}]}", "a\n\xef\xbf\xbe", "\x7f\xc2\x85é", "list", "k",
                          "\xe2\x80\xa8"),
                "\"a\\n\\uFFFE\": \"\\u007F\\u0085é\"\nlist:\n- {\n    \"k\" : \"\\u2028\"\n  }\n");
}

static void test_a_long_key_is_explicit(void **state)
{
    (void)state;
    char key[1100] = {0}, wanted[1200];
    memset(key, 'k', sizeof key - 1);
    snprintf(wanted, sizeof wanted, "top:\n  ? %s\n  : 1\n", key);
    expect_yaml(json_pack("{s:{s:i}}", "top", key, 1), wanted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_plain_words_have_no_quotes),
        cmocka_unit_test(test_forbidden_characters_are_escaped_everywhere),
        cmocka_unit_test(test_a_long_key_is_explicit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
