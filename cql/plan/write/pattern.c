/* See pattern.h. */
#include "cql/plan/write/pattern.h"

#include "cql/base/err.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

/* One step of PCRE2's may run over the whole text, so a long text gets fewer of them. */
enum { STEPS_MAX = 1000 * 1000, STEPS_MIN = 64, STEP_BYTES_MAX = 1 << 28, HEAP_KIB_MAX = 8192 };
enum { PATTERN_BYTES_MAX = 4096 };

static void *take(size_t bytes, void *arena)
{
    return arena_alloc(arena, bytes);
}

static void leave(void *p, void *arena)
{
    (void)p, (void)arena;
}

const struct pattern *pattern_compile(struct bytes text, struct arena *a)
{
    int error;
    PCRE2_SIZE at;
    if (text.n > PATTERN_BYTES_MAX)
        return NULL;
    pcre2_compile_context *in_arena =
        pcre2_compile_context_create(pcre2_general_context_create(take, leave, a));
    return (const struct pattern *)pcre2_compile(text.n ? text.p : (const uint8_t *)"", text.n,
                                                 PCRE2_UTF | PCRE2_ANCHORED | PCRE2_ENDANCHORED |
                                                     PCRE2_NEVER_BACKSLASH_C,
                                                 &error, &at, in_arena);
}

enum pattern_match pattern_match(const struct pattern *p, struct bytes text)
{
    /* Both are the heap's: nothing of a match goes to the pattern's arena. */
    pcre2_match_context *limits = pcre2_match_context_create(NULL);
    pcre2_match_data *data = pcre2_match_data_create(1, NULL);
    ensure(limits != NULL && data != NULL);
    size_t steps = STEPS_MIN + STEP_BYTES_MAX / (text.n + 1);
    pcre2_set_match_limit(limits, steps < STEPS_MAX ? (uint32_t)steps : STEPS_MAX);
    pcre2_set_heap_limit(limits, HEAP_KIB_MAX);
    int found = pcre2_match((const pcre2_code *)p, text.n ? text.p : (const uint8_t *)"", text.n, 0,
                            0, data, limits);
    pcre2_match_data_free(data);
    pcre2_match_context_free(limits);
    return found >= 0 ? PATTERN_YES : found == PCRE2_ERROR_NOMATCH ? PATTERN_NO : PATTERN_TOO_HARD;
}
