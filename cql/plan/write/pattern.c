/* See pattern.h. */
#include "cql/plan/write/pattern.h"

#include "cql/base/ascii.h"
#include "cql/base/err.h"
#include "cql/base/utf8.h"

#include <stdatomic.h>
#include <stdlib.h>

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

/* --- The cost of compiling -------------------------------------------------------------------- */

/* These functions do not parse the pattern. They count everything that could be a flag or a range,
 * so they can only overestimate. */

static struct bytes skip_any(struct bytes text, const char *characters)
{
    while (text.n && text.p[0] && strchr(characters, text.p[0]))
        text = bytes_skip(text, 1);
    return text;
}

static bool may_ignore_case(struct bytes text)
{
    for (; text.n; text = bytes_skip(text, 1))
        if (bytes_starts_with(text, bytes_str("(?")) &&
            bytes_starts_with(skip_any(bytes_skip(text, 2), "^amnrsxDJPSTUW"), bytes_str("i")))
            return true;
    return false;
}

/* Returns the code point at the start of the text that follows a hyphen. It is a character, or one
 * of \x{...}, \o{...} and \N{U+...}. Other escapes stand for small code points. */
static uint32_t range_end(struct bytes text)
{
    enum { CODE_POINT_MAX = 0x10ffff };
    uint32_t end = 0;
    text = skip_any(text, "\\QE \t");
    if (text.n < 2)
        return 0;
    if (text.p[1] != '{')
        return utf8_read(text.p, text.n, &end) ? end : 0;
    uint32_t base = text.p[0] == 'o' ? 8 : 16;
    text = skip_any(bytes_skip(text, 2), "U+ \t");
    for (size_t i = 0; i < text.n && hex_digit(text.p[i]) >= 0 && end <= CODE_POINT_MAX; i++)
        end = end * base + (uint32_t)hex_digit(text.p[i]);
    return end <= CODE_POINT_MAX ? end : 0;
}

uint64_t pattern_cost(struct bytes text)
{
    uint64_t cost = 0;
    if (!may_ignore_case(text))
        return 0;
    for (size_t i = 0; i < text.n; i++) {
        uint32_t end = text.p[i] == '-' ? range_end(bytes_skip(text, i + 1)) : 0;
        cost += end > UINT8_MAX ? end : 0;
    }
    return cost;
}

/* --- Compiling once --------------------------------------------------------------------------- */

enum { CACHED_COST_MIN = 4096, CACHED_MAX = 256 };

struct cached {
    struct arena arena;
    struct bytes text;
    const struct pattern *pattern;
};

/* Statements of any thread point into the entries, so an entry is never changed or removed. When
 * the cache is full, further patterns are compiled for each statement. */
static struct cached *_Atomic cache[CACHED_MAX];

/* Returns the entry in the slot, which is another thread's if that thread has filled it first. */
static struct cached *fill_slot(size_t slot, struct bytes text)
{
    struct cached *entry = xcalloc(1, sizeof *entry), *other = NULL;
    arena_init(&entry->arena, 0);
    entry->text = arena_dup(&entry->arena, text);
    entry->pattern = pattern_compile(text, &entry->arena);
    if (atomic_compare_exchange_strong(&cache[slot], &other, entry))
        return entry;
    arena_free(&entry->arena);
    free(entry);
    return other;
}

const struct pattern *pattern_compile_cached(struct bytes text, struct arena *a)
{
    if (pattern_cost(text) < CACHED_COST_MIN)
        return pattern_compile(text, a);
    for (size_t slot = 0; slot < CACHED_MAX; slot++) {
        const struct cached *entry = atomic_load(&cache[slot]);
        if (entry == NULL)
            entry = fill_slot(slot, text);
        if (bytes_equal(entry->text, text))
            return entry->pattern;
    }
    return pattern_compile(text, a);
}

/* --- Matching --------------------------------------------------------------------------------- */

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
