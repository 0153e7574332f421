/* Input of the shell cut into tokens and statements as cqlsh 6.2 does: quotes, $$ strings, comments
 * of all three kinds, batches that hold semicolons, and the shell's own commands, which a line feed
 * ends too. Pure and incremental: each byte is looked at once, however many lines a statement or a
 * string has. */
#ifndef CLIENT_SHELL_SPLIT_H
#define CLIENT_SHELL_SPLIT_H

#include "cql/base/buf.h"

enum token_kind {
    TOKEN_RESERVED, /* a reserved word of CQL */
    TOKEN_IDENTIFIER,
    TOKEN_QUOTED_NAME, /* "x" */
    TOKEN_STRING,      /* 'x' */
    TOKEN_PG_STRING,   /* $$x$$ */
    TOKEN_FLOAT,
    TOKEN_UUID,
    TOKEN_BLOB,
    TOKEN_WHOLE_NUMBER,
    TOKEN_SIGN, /* operators, brackets, "*", ":", "?" */
    TOKEN_END,  /* ";", or the line feed that ends a shell command */
};
struct token {
    enum token_kind kind;
    size_t at, n; /* in the splitter's text */
};
/* A statement: tokens [first, end), the last one a TOKEN_END unless it is incomplete. */
struct statement {
    size_t first, end;
};

struct splitter {
    struct buf text;
    size_t lexed;    /* text before it is in tokens; behind it a token that is still open */
    size_t searched; /* text before it has been searched for that token's end */
    struct token *tokens;
    size_t tokens_count, tokens_cap;
    struct statement *statements; /* those that ended */
    size_t statements_count, statements_cap;
    size_t piece_first; /* token after the last TOKEN_END */
    bool in_batch, newline_ends;
    bool bad;                  /* text at `lexed` is no token */
    size_t bad_line, bad_char; /* 1 based, in code points; the line is that of text */
};

enum split_state {
    SPLIT_EMPTY,      /* nothing but blanks and comments */
    SPLIT_INCOMPLETE, /* more lines are needed */
    SPLIT_COMPLETE,   /* statements[] are whole */
    SPLIT_BAD,        /* bad_line, bad_char */
};

void splitter_free(struct splitter *s);
/* Forgets all text, keeps the memory. */
void splitter_reset(struct splitter *s);
/* Appends a line (with its "\n", where it has one). */
enum split_state splitter_feed(struct splitter *s, struct bytes line);
/* Appends a whole text, whose last statement needs no semicolon. */
enum split_state splitter_feed_all(struct splitter *s, struct bytes text);
/* Is a token still open (string, name, comment)? */
bool splitter_open(const struct splitter *s);

struct bytes splitter_token(const struct splitter *s, size_t i) PURE;
/* From its first token to its last, the end token included when with_end. */
struct bytes splitter_statement(const struct splitter *s, const struct statement *st,
                                bool with_end);
/* The shell's commands that a line feed ends: "help", "?", "describe" … any case. */
bool split_newline_ends(struct bytes word);

/* "x""y" → x"y, x → lower case; 'it''s' → it's, $$x$$ → x. In a. */
struct bytes split_unquote_name(struct bytes token, struct arena *a);
struct bytes split_unquote_string(struct bytes token, struct arena *a);

#endif
