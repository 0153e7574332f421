/* The cost of compiling the patterns of constraints, and the cache of costly ones. */
#include "cql/plan/write/pattern.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define LAST "\xf4\x8f\xbf\xbf" /* U+10FFFF */

static void test_every_spelling_of_a_range_counts(void **state)
{
    (void)state;
    static const char *const wide[] = {
        "(?i)[ -\\x{10ffff}]",       "(?si:[ -\\x{00010FFFF}])", "(?^i)[ -\\o{4177777}]",
        "(?i)[ -\\N{U+10FFFF}]",     "(?i)[ -" LAST "]",         "(?i)[ -\\" LAST "]",
        "(?i)[ -\\E\\Q" LAST "\\E]", "(?xxi)[a - \\x{10ffff}]",
    };
    static const char *const cheap[] = {"",      "[ -\\x{10ffff}]", "(?i)[a-z]\\p{L}",
                                        "(?i)-", "(?i)-\\x{",       "(?"};
    for (size_t i = 0; i < sizeof wide / sizeof *wide; i++)
        assert_int_equal(pattern_cost(bytes_str(wide[i])), 0x10ffff);
    for (size_t i = 0; i < sizeof cheap / sizeof *cheap; i++)
        assert_int_equal(pattern_cost(bytes_str(cheap[i])), 0);
}

/* Earlier versions stored patterns above the limit. */
static void test_a_stored_pattern_is_compiled_once(void **state)
{
    (void)state;
    struct bytes text = bytes_str("(?i)[a-" LAST "b-" LAST "c-" LAST "d-" LAST "e-" LAST "]");
    struct arena a;
    arena_init(&a, 0);
    assert_true(pattern_cost(text) > PATTERNS_COST_MAX);
    const struct pattern *first = pattern_compile_cached(text, &a);
    /* More patterns than the cache holds. */
    for (int i = 0; i < 300; i++) {
        const struct pattern *p =
            pattern_compile_cached(arena_printf(&a, "(?i)[a-\\x{2000}]%d", i), &a);
        assert_int_equal(pattern_match(p, arena_printf(&a, "A%d", i)), PATTERN_YES);
    }
    assert_ptr_equal(pattern_compile_cached(text, &a), first);
    arena_free(&a);
    assert_int_equal(pattern_match(first, bytes_str("A")), PATTERN_YES);
    assert_int_equal(pattern_match(first, bytes_str("1")), PATTERN_NO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_spelling_of_a_range_counts),
        cmocka_unit_test(test_a_stored_pattern_is_compiled_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
