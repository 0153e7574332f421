/* See token_map.h.
 *
 *     map = count { keyspace(lstr) spans { after(be64) to(be64) } }, counts are varints */
#include "storage/token_map.h"

#include <stdlib.h>

enum { SPAN_BYTES = 16 };

/* --- One set ---------------------------------------------------------------------------------- */

void token_set_free(struct token_set *s)
{
    free(s->spans);
    *s = (struct token_set){0};
}

void token_set_add(struct token_set *s, struct token after, struct token to)
{
    if (after.value >= to.value)
        return;
    if (s->count && s->spans[s->count - 1].to.value == after.value) {
        s->spans[s->count - 1].to = to;
        return;
    }
    if (s->count == s->cap) {
        s->cap = s->cap ? 2 * s->cap : 8;
        s->spans = xrealloc(s->spans, s->cap * sizeof *s->spans);
    }
    s->spans[s->count++] = (struct token_span){after, to};
}

bool token_set_next(const struct token_set *s, struct token from, struct token_span *out)
{
    size_t low = 0, high = s->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (s->spans[middle].to.value <= from.value)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == s->count)
        return false;
    *out = s->spans[low];
    if (out->after.value < from.value)
        out->after = from;
    return true;
}

bool token_set_has(const struct token_set *s, struct token t)
{
    struct token_span span;
    return t.value > INT64_MIN && token_set_next(s, (struct token){t.value - 1}, &span) &&
           span.after.value < t.value;
}

bool token_sets_overlap(const struct token_set *a, const struct token_set *b)
{
    struct token_span next;
    for (size_t i = 0; b && i < a->count; i++)
        if (token_set_next(b, a->spans[i].after, &next) && next.after.value < a->spans[i].to.value)
            return true;
    return false;
}

/* Returns up to where the tokens behind `at` are all in the set, or all not. */
static struct token run_of(const struct token_set *s, struct token at, bool *in)
{
    struct token_span next;
    *in = false;
    if (s == NULL || !token_set_next(s, at, &next))
        return TOKEN_MAX;
    *in = next.after.value == at.value;
    return *in ? next.to : next.after;
}

struct token_set token_set_combine(enum token_set_op op, const struct token_set *a,
                                   const struct token_set *b)
{
    struct token_set out = {0};
    for (struct token at = TOKEN_MIN; at.value < INT64_MAX;) {
        bool in_a, in_b;
        struct token to = run_of(a, at, &in_a), other = run_of(b, at, &in_b);
        if (other.value < to.value)
            to = other;
        if (op == TOKENS_OF_EITHER ? in_a || in_b
            : op == TOKENS_OF_BOTH ? in_a && in_b
                                   : in_a && !in_b)
            token_set_add(&out, at, to);
        at = to;
    }
    return out;
}

struct token_set token_set_of(struct token after, struct token to)
{
    struct token_set s = {0};
    token_set_add(&s, after, to);
    return s;
}

void token_set_change(enum token_set_op op, struct token_set *a, const struct token_set *b)
{
    struct token_set changed = token_set_combine(op, a, b);
    token_set_free(a);
    *a = changed;
}

void token_set_include(struct token_set *s, struct token after, struct token to)
{
    if (s->count == 0 || s->spans[s->count - 1].to.value <= after.value) {
        token_set_add(s, after, to); /* so spans in ascending order take linear time */
        return;
    }
    struct token_set span = token_set_of(after, to);
    token_set_change(TOKENS_OF_EITHER, s, &span);
    token_set_free(&span);
}

/* --- One for each keyspace -------------------------------------------------------------------- */

void token_map_free(struct token_map *m)
{
    for (size_t i = 0; i < m->count; i++) {
        free((void *)m->entries[i].keyspace.p);
        token_set_free(&m->entries[i].tokens);
    }
    free(m->entries);
    *m = (struct token_map){0};
}

static struct token_map_entry *find(const struct token_map *m, struct bytes keyspace)
{
    for (size_t i = 0; i < m->count; i++)
        if (bytes_equal(m->entries[i].keyspace, keyspace))
            return &m->entries[i];
    return NULL;
}

const struct token_set *token_map_find(const struct token_map *m, struct bytes keyspace)
{
    const struct token_map_entry *e = find(m, keyspace);
    return e ? &e->tokens : NULL;
}

static void append(struct token_map *m, struct bytes keyspace, struct token_set tokens)
{
    if (m->count == m->cap) {
        m->cap = m->cap ? 2 * m->cap : 8;
        m->entries = xrealloc(m->entries, m->cap * sizeof *m->entries);
    }
    uint8_t *name = xmalloc(keyspace.n + 1);
    if (keyspace.n)
        memcpy(name, keyspace.p, keyspace.n);
    m->entries[m->count++] = (struct token_map_entry){bytes_of(name, keyspace.n), tokens};
}

void token_map_set(struct token_map *m, struct bytes keyspace, struct token_set tokens)
{
    struct token_map_entry *e = find(m, keyspace);
    if (e == NULL && tokens.count) {
        append(m, keyspace, tokens);
        return;
    }
    if (e) {
        token_set_free(&e->tokens);
        e->tokens = tokens;
    }
    if (tokens.count)
        return;
    token_set_free(&tokens);
    if (e) {
        free((void *)e->keyspace.p);
        *e = m->entries[--m->count];
    }
}

struct token_map token_map_copy(const struct token_map *m)
{
    struct token_map copy = {0};
    for (size_t i = 0; i < m->count; i++)
        append(&copy, m->entries[i].keyspace,
               token_set_combine(TOKENS_OF_EITHER, &m->entries[i].tokens, NULL));
    return copy;
}

/* --- Bytes ------------------------------------------------------------------------------------ */

void token_set_put(struct buf *out, const struct token_set *s)
{
    buf_varint(out, s->count);
    for (size_t k = 0; k < s->count; k++) {
        buf_be64(out, (uint64_t)s->spans[k].after.value);
        buf_be64(out, (uint64_t)s->spans[k].to.value);
    }
}

void token_set_read(struct cur *c, struct token_set *s)
{
    uint64_t count = cur_varint(c);
    if (cur_left(c) / SPAN_BYTES < count)
        c->bad = true;
    for (uint64_t i = 0; i < count && cur_ok(c); i++) {
        struct token after = {(int64_t)cur_be64(c)}, to = {(int64_t)cur_be64(c)};
        if (after.value >= to.value || (i && after.value <= s->spans[s->count - 1].to.value))
            c->bad = true;
        else
            token_set_add(s, after, to);
    }
}

void token_map_put(struct buf *out, const struct token_map *m)
{
    buf_varint(out, m->count);
    for (size_t i = 0; i < m->count; i++) {
        buf_lstr(out, m->entries[i].keyspace);
        token_set_put(out, &m->entries[i].tokens);
    }
}

void token_map_read(struct cur *c, struct token_map *m)
{
    *m = (struct token_map){0};
    uint64_t count = cur_varint(c);
    for (uint64_t i = 0; i < count && cur_ok(c); i++) {
        struct bytes keyspace = cur_lstr(c);
        struct token_set s = {0};
        token_set_read(c, &s);
        if (s.count == 0 || find(m, keyspace))
            c->bad = true;
        append(m, keyspace, s);
    }
    if (!cur_ok(c))
        token_map_free(m);
}
