/* The COPY statement: its few tokens are read by hand, as the shell's commands are no CQL. */
#include "client/copy/statement.h"

#include "cql/base/ascii.h"

enum token_kind { TOKEN_END, TOKEN_WORD, TOKEN_NAME, TOKEN_STRING, TOKEN_OTHER, TOKEN_BAD };
struct token {
    enum token_kind kind;
    /* WORD as typed; NAME and STRING without quotes; OTHER: one character, or a number */
    struct bytes text;
};
struct lexer {
    struct bytes rest;
    struct arena *a;
    struct token token; /* the next one */
};

static bool word_byte(uint8_t c, bool first)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           (!first && ((c >= '0' && c <= '9') || c == '_'));
}

static void skip(struct lexer *l, size_t n)
{
    l->rest = bytes_skip(l->rest, n);
}

/* Blanks and comments. */
static void skip_space(struct lexer *l)
{
    for (;;) {
        const uint8_t *p = l->rest.p;
        size_t n = l->rest.n, i = 0;
        if (n && (*p == ' ' || (*p >= '\t' && *p <= '\r'))) {
            skip(l, 1);
        } else if (n >= 2 && ((p[0] == '-' && p[1] == '-') || (p[0] == '/' && p[1] == '/'))) {
            while (i < n && p[i] != '\n')
                i++;
            skip(l, i);
        } else if (n >= 2 && p[0] == '/' && p[1] == '*') {
            for (i = 2; i + 1 < n && !(p[i] == '*' && p[i + 1] == '/');)
                i++;
            skip(l, i + 2 <= n ? i + 2 : n);
        } else {
            return;
        }
    }
}

/* Text in quotes, doubled ones inside. */
static void quoted(struct lexer *l, uint8_t quote, enum token_kind kind)
{
    struct buf out = buf_in(l->a);
    skip(l, 1);
    l->token.kind = TOKEN_BAD;
    while (l->rest.n) {
        if (l->rest.p[0] == quote) {
            if (l->rest.n < 2 || l->rest.p[1] != quote) {
                skip(l, 1);
                l->token = (struct token){kind, arena_dup(l->a, buf_bytes(&out))};
                return;
            }
            skip(l, 1);
        }
        buf_u8(&out, l->rest.p[0]);
        skip(l, 1);
    }
}

static void dollars(struct lexer *l)
{
    skip(l, 2);
    l->token.kind = TOKEN_BAD;
    for (size_t i = 0; i + 1 < l->rest.n; i++)
        if (l->rest.p[i] == '$' && l->rest.p[i + 1] == '$') {
            l->token = (struct token){TOKEN_STRING, bytes_of(l->rest.p, i)};
            skip(l, i + 2);
            return;
        }
}

static void next(struct lexer *l)
{
    skip_space(l);
    const uint8_t *p = l->rest.p;
    size_t n = 0;
    if (l->rest.n == 0) {
        l->token = (struct token){TOKEN_END, BYTES_NULL};
    } else if (word_byte(*p, true)) {
        while (n < l->rest.n && word_byte(p[n], false))
            n++;
        l->token = (struct token){TOKEN_WORD, bytes_of(p, n)};
        skip(l, n);
    } else if (*p == '"') {
        quoted(l, '"', TOKEN_NAME);
    } else if (*p == '\'') {
        quoted(l, '\'', TOKEN_STRING);
    } else if (l->rest.n >= 2 && p[0] == '$' && p[1] == '$') {
        dollars(l);
    } else {
        n = *p == '-' || *p == '+' ? 1 : 0;
        while (n < l->rest.n && ((p[n] >= '0' && p[n] <= '9') || p[n] == '.') && *p != '.')
            n++;
        if (n == 0 && *p == '.' && l->rest.n > 1 && p[1] >= '0' && p[1] <= '9')
            for (n = 1; n < l->rest.n && p[n] >= '0' && p[n] <= '9';)
                n++;
        n = n ? n : 1;
        l->token = (struct token){TOKEN_OTHER, bytes_of(p, n)};
        skip(l, n);
    }
}

static bool is_word(const struct lexer *l, const char *word)
{
    return l->token.kind == TOKEN_WORD && bytes_equal_nocase(l->token.text, bytes_str(word));
}

static bool take_word(struct lexer *l, const char *word)
{
    if (!is_word(l, word))
        return false;
    next(l);
    return true;
}

static bool take_char(struct lexer *l, const char *c)
{
    if (l->token.kind != TOKEN_OTHER || !bytes_equal_str(l->token.text, c))
        return false;
    next(l);
    return true;
}

static bool take_name(struct lexer *l, struct bytes *out)
{
    if (l->token.kind == TOKEN_WORD)
        *out = ascii_lower_copy(l->a, l->token.text);
    else if (l->token.kind == TOKEN_NAME)
        *out = l->token.text;
    else
        return false;
    next(l);
    return true;
}

static bool take_columns(struct lexer *l, struct copy_statement *out)
{
    uint32_t cap = 0;
    do {
        if (out->columns_count == cap) {
            cap = cap ? cap * 2 : 16;
            struct bytes *grown = arena_array(l->a, struct bytes, cap);
            if (out->columns_count)
                memcpy(grown, out->columns, out->columns_count * sizeof *grown);
            out->columns = grown;
        }
        if (!take_name(l, &out->columns[out->columns_count++]))
            return false;
    } while (take_char(l, ","));
    return take_char(l, ")");
}

static bool take_setting(struct lexer *l, struct copy_statement *out)
{
    enum { MAX = 128 };
    if (out->settings == NULL)
        out->settings = arena_array(l->a, struct copy_setting, MAX);
    if (l->token.kind != TOKEN_WORD || out->settings_count == MAX)
        return false;
    struct copy_setting *s = &out->settings[out->settings_count++];
    s->name = ascii_lower_copy(l->a, l->token.text);
    next(l);
    if (!take_char(l, "="))
        return false;
    if (l->token.kind != TOKEN_WORD && l->token.kind != TOKEN_STRING &&
        !(l->token.kind == TOKEN_OTHER && l->token.text.p[l->token.text.n - 1] >= '0' &&
          l->token.text.p[l->token.text.n - 1] <= '9'))
        return false;
    s->value = l->token.text;
    next(l);
    return true;
}

static bool take_statement(struct lexer *l, struct copy_statement *out)
{
    if (!take_word(l, "COPY") || !take_name(l, &out->table))
        return false;
    if (take_char(l, ".")) {
        out->keyspace = out->table;
        if (!take_name(l, &out->table))
            return false;
    }
    if (take_char(l, "(") && !take_columns(l, out))
        return false;
    out->from = is_word(l, "FROM");
    if (!out->from && !is_word(l, "TO"))
        return false;
    next(l);
    if (l->token.kind == TOKEN_STRING) {
        out->file = l->token.text;
        next(l);
    } else if (!take_word(l, out->from ? "STDIN" : "STDOUT")) {
        return false;
    }
    if (take_word(l, "WITH"))
        do {
            if (!take_setting(l, out))
                return false;
        } while (take_word(l, "AND"));
    take_char(l, ";");
    return l->token.kind == TOKEN_END;
}

err_t copy_statement_parse(struct bytes text, struct arena *a, struct copy_statement *out,
                           struct fail *fail)
{
    struct lexer l = {.rest = text, .a = a};
    *out = (struct copy_statement){0};
    next(&l);
    if (!take_statement(&l, out))
        return fail_set(fail, ERR_SYNTAX, "Improper COPY command.");
    return OK;
}
