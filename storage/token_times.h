/* A time for each token, stored as intervals. Times only rise: of two, the later one counts.
 *
 * Intervals are (after, to] and ascend. Two that touch have different times. A zeroed struct has no
 * time for any token. */
#ifndef STORAGE_TOKEN_TIMES_H
#define STORAGE_TOKEN_TIMES_H

#include "cql/data/token.h"

struct token_time {
    struct token after, to;
    int64_t time_s;
};
struct token_times {
    struct token_time *items;
    size_t count, cap;
};

void token_times_free(struct token_times *t);
/* Appends an interval that begins at the end of the last one, or behind it. An empty interval is
 * ignored. */
void token_times_append(struct token_times *t, struct token_time x);
/* Likewise appends what `from` has in (after, to]. */
void token_times_append_range(struct token_times *t, const struct token_times *from,
                              struct token after, struct token to);
/* Gives each token of these ascending, disjoint intervals their time, unless it has a later one.
 * Returns true if anything has changed. The cost is linear in both counts. */
bool token_times_raise(struct token_times *t, const struct token_time *items, size_t count);
/* Returns the earliest time in (after, to], or INT64_MIN if some token there has none. */
int64_t token_times_least(const struct token_times *t, struct token after, struct token to);
/* Returns the latest time in (after, to], or INT64_MIN if no token there has one. */
int64_t token_times_greatest(const struct token_times *t, struct token after, struct token to);

#endif
