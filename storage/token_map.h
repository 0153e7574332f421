/* Sets of tokens, one for each keyspace that has any.
 *
 * A set is made of spans (after, to], ascending, of which no two touch. Zeroed structs are empty
 * sets and maps. */
#ifndef STORAGE_TOKEN_MAP_H
#define STORAGE_TOKEN_MAP_H

#include "cql/base/buf.h"
#include "cql/data/token.h"

struct token_span {
    struct token after, to;
};
struct token_set {
    struct token_span *spans;
    size_t count, cap;
};

void token_set_free(struct token_set *s);
/* Adds a span that begins at the end of the last one, or behind it. An empty span is ignored. */
void token_set_add(struct token_set *s, struct token after, struct token to);
/* Finds the first tokens of the set behind `from`. False: there are none. */
bool token_set_next(const struct token_set *s, struct token from, struct token_span *out);
bool token_set_has(const struct token_set *s, struct token t);
/* True if a token is in both. b may be NULL for an empty set. */
bool token_sets_overlap(const struct token_set *a, const struct token_set *b);

/* Returns a set of one span. The caller frees it. */
struct token_set token_set_of(struct token after, struct token to);

enum token_set_op { TOKENS_OF_EITHER, TOKENS_OF_BOTH, TOKENS_OF_FIRST_ALONE };
/* Makes a new set of two, which may be NULL for empty ones. The caller frees it. */
struct token_set token_set_combine(enum token_set_op op, const struct token_set *a,
                                   const struct token_set *b);

/* Replaces *a by such a set. */
void token_set_change(enum token_set_op op, struct token_set *a, const struct token_set *b);
/* Adds a span, wherever it lies. */
void token_set_include(struct token_set *s, struct token after, struct token to);
static inline struct token_set token_set_copy(const struct token_set *s)
{
    return token_set_combine(TOKENS_OF_EITHER, s, NULL);
}
/* As bytes. Reading what is no set sets c->bad. *s is empty before, and the caller frees it. */
void token_set_put(struct buf *out, const struct token_set *s);
void token_set_read(struct cur *c, struct token_set *s);

struct token_map {
    struct token_map_entry {
        struct bytes keyspace; /* malloc'ed */
        struct token_set tokens;
    } *entries;
    size_t count, cap;
};

void token_map_free(struct token_map *m);
/* Returns the tokens of a keyspace, or NULL if it has none. */
const struct token_set *token_map_find(const struct token_map *m, struct bytes keyspace);
/* Gives the keyspace these tokens in place of those that it had. The set is taken over. */
void token_map_set(struct token_map *m, struct bytes keyspace, struct token_set tokens);
struct token_map token_map_copy(const struct token_map *m);

/* As bytes. Reading what is no map sets c->bad, and leaves *m empty. */
void token_map_put(struct buf *out, const struct token_map *m);
void token_map_read(struct cur *c, struct token_map *m);

#endif
