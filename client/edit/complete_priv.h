/* What completion and highlighting share: tokens, the grammar, and the names that go into its
 * places. */
#ifndef CLIENT_EDIT_COMPLETE_PRIV_H
#define CLIENT_EDIT_COMPLETE_PRIV_H

#include "client/edit/complete.h"

/* --- Tokens (complete_lex.c) ------------------------------------------------------------------ */

enum token_kind {
    TOKEN_END,     /* of the text */
    TOKEN_WORD,    /* a keyword or an unquoted name */
    TOKEN_NAME,    /* "quoted" */
    TOKEN_STRING,  /* 'quoted' or $$quoted$$ */
    TOKEN_NUMBER,  /* number, uuid, blob, duration */
    TOKEN_PUNCT,   /* one operator */
    TOKEN_COMMENT, /* skipped by completion */
    TOKEN_JUNK,    /* bytes that CQL has no use for */
};
struct token {
    enum token_kind kind;
    bool open;        /* the text ended inside of it */
    bool after_break; /* a newline stands before it */
    size_t at, n;
};
/* The token at or after `at`. */
struct token token_next(struct bytes text, size_t at);
static inline struct bytes token_bytes(struct bytes text, struct token t)
{
    return bytes_of(text.p + t.at, t.n);
}
static inline bool token_is(struct bytes text, struct token t, const char *word)
{
    return (t.kind == TOKEN_WORD || t.kind == TOKEN_PUNCT) &&
           bytes_equal_nocase(token_bytes(text, t), bytes_str(word));
}
/* Whether it is a command of the shell's own, that a newline ends. */
bool is_shell_command(struct bytes word);

/* --- The grammar (complete_grammar.def, complete_match.c) ------------------------------------- */

/* What a place in the grammar takes. */
enum slot_takes {
    TAKES_NAME,   /* an identifier that is not reserved, or a quoted name */
    TAKES_WORD,   /* any word or quoted name */
    TAKES_STRING, /* a string */
    TAKES_NUMBER,
    TAKES_VALUE,   /* a word, a string or a number */
    TAKES_NOTHING, /* it only offers */
};
enum slot {
#define SLOT(name, takes, words) SLOT_##name,
#include "client/edit/complete_grammar.def"
#undef SLOT
    SLOT_COUNT
};
/* What a place was filled with, on the way to here; newest first. */
struct bound {
    enum slot slot;
    size_t token; /* index in the statement's tokens */
    const struct bound *before;
};
struct graph;
struct request {
    const struct complete_schema *schema; /* NULL: none */
    struct arena *arena;
    const struct graph *graph;  /* of the grammar; NULL until it is needed */
    struct bytes text;          /* up to the cursor */
    struct bytes after;         /* what stands behind the cursor */
    const struct token *tokens; /* of the statement up to the word under completion */
    size_t tokens_count;
    /* TOKEN_NAME, TOKEN_STRING: the word is inside of quotes; else TOKEN_WORD */
    enum token_kind quoted;
    struct bytes partial; /* the word so far, without quotes */
    bool open; /* set when something may come that cannot be offered: a new name, a number */
    struct edit_candidates *out;
    size_t matched_count; /* set to the number of leading tokens that fit the grammar */
};
/* Walks the statement's tokens through the grammar and offers what may come next. */
void grammar_complete(struct request *r);

/* --- Words (complete_words.c) ----------------------------------------------------------------- */

/* Returns the name or string that token i stands for, without its quotes. */
struct bytes token_value(struct request *r, size_t i);
/* Offers a text as it is to be written (a keyword, an operator, a literal): when it goes on from
 * the partial word. */
void offer_text(struct request *r, const char *text);
/* What may stand in the place. */
void offer_slot(struct request *r, enum slot slot, const struct bound *bound);

#endif
