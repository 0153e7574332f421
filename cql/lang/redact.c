/* See redact.h. */
#include "cql/lang/redact.h"

#include "cql/base/buf.h"
#include "cql/lang/grammar.h"
#include "cql/lang/parse_priv.h"

/* Returns the offset after the words if they stand at `at`, and otherwise 0. The words are in lower
 * case, and a blank in them matches any white space. */
static size_t end_of_words(struct bytes text, size_t at, const char *words)
{
    for (; *words; words++) {
        size_t from = at;
        while (*words == ' ' && at < text.n && text.p[at] <= ' ')
            at++;
        if (*words != ' ' && at < text.n && (text.p[at] | 0x20) == *words)
            at++;
        if (at == from)
            return 0;
    }
    return at;
}

/* Returns the offset after the first occurrence of the words, or 0 if there is none. */
static size_t find_words(struct bytes text, const char *words)
{
    for (size_t i = 0, end; i < text.n; i++)
        if ((text.p[i] | 0x20) == *words && (end = end_of_words(text, i, words)))
            return end;
    return 0;
}

#define CREATE_KEY "create access key"

/* Returns the offset after which a password may stand, or 0 if there is none. */
static size_t end_of_keyword(struct bytes text)
{
    size_t password = find_words(text, "password"), key = find_words(text, CREATE_KEY);
    return key && (password == 0 || key < password) ? key : password;
}

bool cql_mentions_new_key(struct bytes text)
{
    return find_words(text, CREATE_KEY) != 0;
}

bool cql_mentions_password(struct bytes text)
{
    return end_of_keyword(text) != 0;
}

struct bytes cql_redact(struct bytes text, struct arena *a)
{
    size_t n = end_of_keyword(text);
    return n ? arena_printf(a, "%.*s *******", (int)n, (const char *)text.p) : text;
}

static struct lexer lexer_of_copy(struct bytes text, struct arena *a)
{
    uint8_t *copy = arena_zalloc(a, text.n + LEXER_PADDING, 1);
    if (text.n)
        memcpy(copy, text.p, text.n);
    return (struct lexer){.at = copy, .limit = copy + text.n};
}

struct bytes cql_redact_comments(struct bytes text, struct arena *a)
{
    if (!cql_mentions_password(text))
        return text;
    struct lexer l = lexer_of_copy(text, a);
    struct buf out = buf_in(a);
    for (;;) {
        const uint8_t *before = l.at;
        struct bytes word;
        bool has_word = lexer_next(&l, &word) > 0;
        struct bytes gap = bytes_of(before, (size_t)((has_word ? word.p : l.limit) - before));
        buf_put_bytes(&out, cql_mentions_password(gap) ? bytes_str(" /* ******* */ ") : gap);
        if (!has_word)
            return buf_bytes(&out);
        buf_put(&out, word.p, (size_t)(l.at - word.p));
    }
}

static bool is_constant(int token)
{
    return token == CQL_TOKEN_STRING || token == CQL_TOKEN_INTEGER ||
           token == CQL_TOKEN_FLOAT_LITERAL || token == CQL_TOKEN_HEX ||
           token == CQL_TOKEN_UUID_LITERAL || token == CQL_TOKEN_BOOLEAN_LITERAL ||
           token == CQL_TOKEN_DURATION_LITERAL;
}

struct bytes cql_without_values(struct bytes text, size_t bytes_max, struct arena *a)
{
    enum { READ_BYTES_MAX = 8192, LISTED_MAX = 8 };
    size_t n = text.n < READ_BYTES_MAX ? text.n : READ_BYTES_MAX;
    struct lexer l = lexer_of_copy(bytes_of(text.p, n), a);
    struct buf out = buf_in(a);
    for (size_t listed = 0;;) {
        const uint8_t *before = l.at;
        struct bytes word;
        int token = lexer_next(&l, &word);
        /* The beginning of a constant may look like a name. */
        bool is_cut = token == LEXER_ERROR || (n < text.n && l.at >= l.limit);
        if (token == 0 && !is_cut)
            return buf_bytes(&out);
        bool is_value = is_constant(token) || token == CQL_TOKEN_QMARK;
        listed = is_value ? listed + 1 : token == CQL_TOKEN_COMMA ? listed : 0;
        if (listed > LISTED_MAX && !is_cut) {
            buf_put_str(&out, is_value && listed == LISTED_MAX + 1 ? " …" : "");
            continue;
        }
        if (is_value)
            word.n = 1;
        if (is_cut || out.n + word.n > bytes_max) {
            buf_put_str(&out, listed > LISTED_MAX ? "" : " …");
            return buf_bytes(&out);
        }
        if (out.n && word.p != before)
            buf_u8(&out, ' ');
        buf_put_bytes(&out, is_value ? bytes_str("?") : word);
    }
}
