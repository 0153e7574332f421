/* The lexer and the rules of cqlsh for where a statement ends (its cql3handling and cqlhandling),
 * written as one pass.
 *
 * Two differences, both for the better: the line feed behind a "--" comment ends a shell command as
 * any other line feed does, and a token that cannot be lexed leaves the tokens before it where they
 * are. */
#include "client/shell/split.h"

#include "cql/base/ascii.h"

#include <stdlib.h>

static const char *const newline_commands[] = {
    "help",   "?",       "consistency", "serial", "describe", "desc",    "show",
    "source", "capture", "login",       "debug",  "tracing",  "report",  "expand",
    "paging", "exit",    "quit",        "clear",  "cls",      "history", "unicode",
    "output", "pager",   "timing",      "follow",
};
static const char *const reserved[] = {
    "add",      "allow",    "alter",        "and",          "apply",  "asc",         "authorize",
    "batch",    "begin",    "by",           "columnfamily", "create", "delete",      "desc",
    "describe", "drop",     "entries",      "execute",      "from",   "full",        "grant",
    "if",       "in",       "index",        "infinity",     "insert", "into",        "is",
    "keyspace", "limit",    "materialized", "modify",       "nan",    "norecursive", "not",
    "null",     "of",       "on",           "or",           "order",  "primary",     "rename",
    "revoke",   "schema",   "select",       "set",          "table",  "to",          "token",
    "truncate", "unlogged", "update",       "use",          "using",  "view",        "where",
    "with",
};
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

static bool is_one_of(struct bytes word, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if ((word.p[0] | 0x20) == words[i][0] && bytes_equal_nocase(word, bytes_str(words[i])))
            return true;
    return false;
}

bool split_newline_ends(struct bytes word)
{
    return is_one_of(word, newline_commands, COUNT(newline_commands));
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_letter(uint8_t c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

void splitter_free(struct splitter *s)
{
    buf_free(&s->text);
    free(s->tokens);
    free(s->statements);
    *s = (struct splitter){0};
}

void splitter_reset(struct splitter *s)
{
    s->text.n = 0;
    s->lexed = s->searched = s->tokens_count = s->statements_count = s->piece_first = 0;
    s->in_batch = s->newline_ends = s->bad = false;
}

static void *grown(void *p, size_t *cap, size_t count, size_t item_bytes)
{
    if (count < *cap)
        return p;
    *cap = *cap == 0 ? 64 : *cap * 2;
    p = xrealloc(p, *cap * item_bytes);
    return p;
}

struct bytes splitter_token(const struct splitter *s, size_t i)
{
    return bytes_of(s->text.p + s->tokens[i].at, s->tokens[i].n);
}

struct bytes splitter_statement(const struct splitter *s, const struct statement *st, bool with_end)
{
    size_t end = st->end;
    if (!with_end && end > st->first && s->tokens[end - 1].kind == TOKEN_END)
        end--;
    if (end == st->first)
        return bytes_of("", 0);
    const struct token *last = &s->tokens[end - 1];
    size_t from = s->tokens[st->first].at;
    return bytes_of(s->text.p + from, last->at + last->n - from);
}

/* The piece of tokens that ends here closes a statement, or goes on inside a batch. A batch ends
 * with the APPLY two tokens before its semicolon, a transaction with the COMMIT there. */
static void end_piece(struct splitter *s)
{
    size_t first = s->piece_first, n = s->tokens_count - first;
    if (s->in_batch) {
        s->statements[s->statements_count - 1].end = s->tokens_count;
    } else {
        s->statements =
            grown(s->statements, &s->statements_cap, s->statements_count, sizeof(*s->statements));
        s->statements[s->statements_count++] = (struct statement){first, s->tokens_count};
    }
    if (n > 2) {
        struct bytes verb = splitter_token(s, s->tokens_count - 3),
                     what = splitter_token(s, s->tokens_count - 2);
        if (bytes_equal_nocase(verb, bytes_str("APPLY")) ||
            (bytes_equal_nocase(verb, bytes_str("COMMIT")) &&
             bytes_equal_nocase(what, bytes_str("TRANSACTION"))))
            s->in_batch = false;
        else if (bytes_equal_nocase(splitter_token(s, first), bytes_str("BEGIN")))
            s->in_batch = true;
    }
    s->piece_first = s->tokens_count;
    s->newline_ends = false;
}

static void put_token(struct splitter *s, enum token_kind kind, size_t at, size_t n)
{
    s->tokens = grown(s->tokens, &s->tokens_cap, s->tokens_count, sizeof(*s->tokens));
    s->tokens[s->tokens_count++] = (struct token){kind, at, n};
    if (kind == TOKEN_END)
        end_piece(s);
    else if (s->tokens_count - s->piece_first == 1)
        s->newline_ends = split_newline_ends(splitter_token(s, s->tokens_count - 1));
}

/* Length of a quoted token at p, doubled quotes inside; 0 while it is open. from: where to search
 * on. */
static size_t quoted(const uint8_t *p, const uint8_t *from, const uint8_t *end)
{
    for (const uint8_t *q = from > p ? from : p + 1; q < end; q++)
        if (*q == *p) {
            if (q + 1 < end && q[1] == *p)
                q++;
            else
                return (size_t)(q + 1 - p);
        }
    return 0;
}

/* The same for what ends with two characters, of which the first may have been the last one so
 * far. */
static size_t closed_by(const uint8_t *p, const uint8_t *from, const uint8_t *end, char a, char b)
{
    for (const uint8_t *q = from > p + 3 ? from - 1 : p + 2; q + 1 < end; q++)
        if (q[0] == (uint8_t)a && q[1] == (uint8_t)b)
            return (size_t)(q + 2 - p);
    return 0;
}

static bool is_uuid(const uint8_t *p, const uint8_t *end)
{
    if (end - p < 36)
        return false;
    for (int i = 0; i < 36; i++) {
        bool dash = i == 8 || i == 13 || i == 18 || i == 23;
        if (dash ? p[i] != '-' : hex_digit(p[i]) < 0)
            return false;
    }
    return true;
}

static size_t digits(const uint8_t *p, const uint8_t *end)
{
    const uint8_t *q = p;
    while (q < end && is_digit(*q))
        q++;
    return (size_t)(q - p);
}

/* A number or a uuid that starts with a digit. */
static size_t number(const uint8_t *p, const uint8_t *end, enum token_kind *kind)
{
    size_t n = digits(p, end);
    if (p + n + 1 < end && p[n] == '.' && is_digit(p[n + 1])) {
        *kind = TOKEN_FLOAT;
        return n + 1 + digits(p + n + 1, end);
    }
    if (is_uuid(p, end)) {
        *kind = TOKEN_UUID;
        return 36;
    }
    if (p + 2 < end && p[0] == '0' && (p[1] | 0x20) == 'x' && hex_digit(p[2]) >= 0) {
        *kind = TOKEN_BLOB;
        for (n = 2; p + n < end && hex_digit(p[n]) >= 0;)
            n++;
        return n;
    }
    *kind = TOKEN_WHOLE_NUMBER;
    return n;
}

static size_t word(const uint8_t *p, const uint8_t *end, enum token_kind *kind)
{
    if (is_uuid(p, end)) {
        *kind = TOKEN_UUID;
        return 36;
    }
    size_t n = 1;
    while (p + n < end && (is_letter(p[n]) || is_digit(p[n]) || p[n] == '_'))
        n++;
    *kind =
        is_one_of(bytes_of(p, n), reserved, COUNT(reserved)) ? TOKEN_RESERVED : TOKEN_IDENTIFIER;
    return n;
}

/* Length of blanks or a comment at p; 0 when it is none, or when a comment is still open
 * (*open). */
static size_t junk(const uint8_t *p, const uint8_t *from, const uint8_t *end, bool *open)
{
    if (*p == ' ' || *p == '\t' || *p == '\r' || *p == '\f' || *p == '\v')
        return 1;
    if (end - p < 2)
        return 0;
    if ((p[0] == '-' && p[1] == '-') || (p[0] == '/' && p[1] == '/')) {
        const uint8_t *q = p;
        while (q < end && *q != '\n' && *q != '\r')
            q++;
        return (size_t)(q - p);
    }
    if (p[0] == '/' && p[1] == '*') {
        size_t n = closed_by(p, from, end, '*', '/');
        *open = n == 0;
        return n;
    }
    return 0;
}

/* Length of the token at p; 0 when it is open (*open) or none at all. */
static size_t lex(const uint8_t *p, const uint8_t *from, const uint8_t *end, enum token_kind *kind,
                  bool *open)
{
    if (*p == '\'' || *p == '"') {
        *kind = *p == '"' ? TOKEN_QUOTED_NAME : TOKEN_STRING;
        size_t n = quoted(p, from, end);
        *open = n == 0;
        return n;
    }
    if (*p == '$') {
        *kind = TOKEN_PG_STRING;
        if (end - p < 2 || p[1] != '$')
            return 0;
        size_t n = closed_by(p, from, end, '$', '$');
        *open = n == 0;
        return n;
    }
    if (is_digit(*p))
        return number(p, end, kind);
    if (is_letter(*p))
        return word(p, end, kind);
    if (*p == '-' && end - p > 1 && is_digit(p[1])) {
        size_t n = number(p + 1, end, kind);
        if (*kind == TOKEN_FLOAT)
            return n + 1;
    }
    *kind = *p == ';' ? TOKEN_END : TOKEN_SIGN;
    if (*p == '<' || *p == '>' || *p == '!')
        return end - p > 1 && p[1] == '=' ? 2 : 1;
    return *p != 0 && strchr(";:*-+=%/,().][{}?", *p) != NULL ? 1 : 0;
}

static void mark_bad(struct splitter *s)
{
    s->bad = true;
    s->bad_line = s->bad_char = 1;
    for (size_t i = 0; i < s->lexed; i++) {
        if (s->text.p[i] == '\n') {
            s->bad_line++;
            s->bad_char = 1;
        } else if ((s->text.p[i] & 0xC0) != 0x80) {
            s->bad_char++;
        }
    }
}

bool splitter_open(const struct splitter *s)
{
    return s->lexed < s->text.n;
}

static enum split_state state_of(const struct splitter *s)
{
    if (s->bad)
        return SPLIT_BAD;
    if (splitter_open(s))
        return SPLIT_INCOMPLETE;
    if (s->tokens_count == 0)
        return SPLIT_EMPTY;
    return s->piece_first == s->tokens_count && !s->in_batch ? SPLIT_COMPLETE : SPLIT_INCOMPLETE;
}

enum split_state splitter_feed(struct splitter *s, struct bytes line)
{
    buf_put_bytes(&s->text, line);
    if (s->text.n == 0)
        return SPLIT_EMPTY;
    const uint8_t *end = s->text.p + s->text.n;
    while (s->lexed < s->text.n && !s->bad) {
        const uint8_t *p = s->text.p + s->lexed, *from = s->text.p + s->searched;
        if (*p == '\n') {
            if (s->newline_ends)
                put_token(s, TOKEN_END, s->lexed, 1);
            s->lexed++;
            continue;
        }
        bool open = false;
        enum token_kind kind = TOKEN_SIGN;
        size_t n = junk(p, from, end, &open);
        bool is_junk = n != 0 || open;
        if (!is_junk)
            n = lex(p, from, end, &kind, &open);
        if (open) {
            s->searched = s->text.n;
            break;
        }
        if (n == 0) {
            mark_bad(s);
            break;
        }
        if (!is_junk)
            put_token(s, kind, s->lexed, n);
        s->lexed += n;
    }
    return state_of(s);
}

enum split_state splitter_feed_all(struct splitter *s, struct bytes text)
{
    enum split_state state = splitter_feed(s, text);
    if (ascii_trim_as_java(text).n == 0) /* As in cqlsh, that is an empty statement. */
        return splitter_feed(s, bytes_str(";"));
    if (state != SPLIT_INCOMPLETE || splitter_open(s))
        return state;
    const struct token *last = &s->tokens[s->tokens_count - 1];
    if (last->at + last->n < s->text.n) /* A comment may have to be ended. */
        state = splitter_feed(s, bytes_str("\n"));
    return state == SPLIT_INCOMPLETE ? splitter_feed(s, bytes_str(";")) : state;
}

struct bytes split_unquote_name(struct bytes token, struct arena *a)
{
    if (token.n >= 2 && token.p[0] == '"' && token.p[token.n - 1] == '"') {
        uint8_t *p = arena_alloc(a, token.n);
        size_t n = 0;
        for (size_t i = 1; i + 1 < token.n; i++) {
            p[n++] = token.p[i];
            if (token.p[i] == '"')
                i++;
        }
        return bytes_of(p, n);
    }
    uint8_t *p = arena_alloc(a, token.n);
    for (size_t i = 0; i < token.n; i++)
        p[i] = token.p[i] >= 'A' && token.p[i] <= 'Z' ? token.p[i] | 0x20 : token.p[i];
    return bytes_of(p, token.n);
}

struct bytes split_unquote_string(struct bytes token, struct arena *a)
{
    if (token.n >= 4 && token.p[0] == '$')
        return arena_dup(a, bytes_of(token.p + 2, token.n - 4));
    if (token.n < 2 || token.p[0] != '\'')
        return arena_dup(a, token);
    uint8_t *p = arena_alloc(a, token.n);
    size_t n = 0;
    for (size_t i = 1; i + 1 < token.n; i++) {
        p[n++] = token.p[i];
        if (token.p[i] == '\'')
            i++;
    }
    return bytes_of(p, n);
}
