/* See token_times.h. */
#include "storage/token_times.h"

#include "cql/base/heap.h"

#include <stdlib.h>

void token_times_free(struct token_times *t)
{
    free(t->items);
    *t = (struct token_times){0};
}

/* Returns the index of the first interval that ends behind the token. */
static size_t search(const struct token_times *t, struct token token)
{
    size_t low = 0, high = t->count;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (t->items[mid].to.value <= token.value)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

void token_times_append(struct token_times *t, struct token_time x)
{
    if (x.after.value >= x.to.value)
        return;
    struct token_time *last = t->count ? &t->items[t->count - 1] : NULL;
    if (last && last->to.value == x.after.value && last->time_s == x.time_s) {
        last->to = x.to;
        return;
    }
    if (t->count == t->cap) {
        t->cap = t->cap ? 2 * t->cap : 8;
        t->items = xrealloc(t->items, t->cap * sizeof *t->items);
    }
    t->items[t->count++] = x;
}

/* Appends (after, to] as `from` has it, but with no time before least_s. Unless that is INT64_MIN,
 * tokens without a time get it too. */
static void append_raised(struct token_times *t, const struct token_times *from, struct token after,
                          struct token to, int64_t least_s)
{
    for (size_t i = search(from, after); after.value < to.value;) {
        const struct token_time *e = i < from->count ? &from->items[i] : NULL;
        struct token_time x = {after, e ? e->after : to, least_s};
        if (e && e->after.value <= after.value) {
            x.to = e->to;
            x.time_s = e->time_s > least_s ? e->time_s : least_s;
            i++;
        }
        after = x.to = x.to.value < to.value ? x.to : to;
        if (x.time_s != INT64_MIN)
            token_times_append(t, x);
    }
}

void token_times_append_range(struct token_times *t, const struct token_times *from,
                              struct token after, struct token to)
{
    append_raised(t, from, after, to, INT64_MIN);
}

bool token_times_raise(struct token_times *t, const struct token_time *items, size_t count)
{
    struct token_times made = {0};
    struct token at = TOKEN_MIN;
    bool has_changed = false;
    for (size_t i = 0; i < count; i++) {
        const struct token_time *x = &items[i];
        has_changed |= token_times_least(t, x->after, x->to) < x->time_s;
        token_times_append_range(&made, t, at, x->after);
        append_raised(&made, t, x->after, x->to, x->time_s);
        at = x->to;
    }
    token_times_append_range(&made, t, at, TOKEN_MAX);
    token_times_free(t);
    *t = made;
    return has_changed;
}

int64_t token_times_least(const struct token_times *t, struct token after, struct token to)
{
    int64_t least = after.value < to.value ? INT64_MAX : INT64_MIN;
    for (size_t i = search(t, after); i < t->count && after.value < to.value; i++) {
        if (t->items[i].after.value > after.value)
            break;
        if (t->items[i].time_s < least)
            least = t->items[i].time_s;
        after = t->items[i].to;
    }
    return after.value < to.value ? INT64_MIN : least;
}

int64_t token_times_greatest(const struct token_times *t, struct token after, struct token to)
{
    int64_t greatest = INT64_MIN;
    for (size_t i = search(t, after); i < t->count && t->items[i].after.value < to.value; i++)
        if (t->items[i].time_s > greatest)
            greatest = t->items[i].time_s;
    return greatest;
}
