/* Regular expressions that match whole texts, by PCRE2, whose syntax is Java's but for rare parts.
 * A match takes bounded time and memory, whatever the pattern. */
#ifndef CQL_PLAN_WRITE_PATTERN_H
#define CQL_PLAN_WRITE_PATTERN_H

#include "cql/base/arena.h"
#include "cql/base/bytes.h"

struct pattern;

/* Returns NULL if the text is no pattern, or a too large one. It lives in a; any thread may use
 * it. */
const struct pattern *pattern_compile(struct bytes text, struct arena *a);

/* Like pattern_compile(), for a pattern of the schema, which every unprepared write needs. A costly
 * pattern is compiled only once, and is then shared by all threads until the process ends. */
const struct pattern *pattern_compile_cached(struct bytes text, struct arena *a);

/* Returns an upper bound of the number of code points above 255 in the pattern's case-insensitive
 * ranges. PCRE2 visits each of them when it compiles the pattern, in about 10 ns. */
uint64_t pattern_cost(struct bytes text);
/* The limit for all patterns that one statement declares: four ranges over all of Unicode. */
enum { PATTERNS_COST_MAX = 4 * 0x110000 };

enum pattern_match { PATTERN_NO, PATTERN_YES, PATTERN_TOO_HARD };
enum pattern_match pattern_match(const struct pattern *p, struct bytes text);

#endif
