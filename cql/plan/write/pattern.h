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

enum pattern_match { PATTERN_NO, PATTERN_YES, PATTERN_TOO_HARD };
enum pattern_match pattern_match(const struct pattern *p, struct bytes text);

#endif
