/* See redact.h. Whether a password follows is judged by the first two words alone and not by quotes
 * or tokens, as whoever mistypes a statement about roles has put his password into it all the same.
 * In doubt the rest is hidden. */
#include "cql/lang/redact.h"

#include "cql/base/buf.h"
#include "cql/lang/grammar.h"
#include "cql/lang/parse_priv.h"

#include <strings.h>

static const char *const data_verbs[] = {"SELECT", "INSERT",   "UPDATE", "DELETE",  "BEGIN",
                                         "USE",    "TRUNCATE", "DESC",   "DESCRIBE"};
/* What else CREATE, ALTER and DROP are about. */
static const char *const schema_words[] = {"TABLE", "COLUMNFAMILY", "KEYSPACE",     "SCHEMA",
                                           "TYPE",  "INDEX",        "MATERIALIZED", "CUSTOM",
                                           "OR",    "FUNCTION",     "AGGREGATE",    "TRIGGER"};

/* Cuts the next word off *text: letters behind white space. */
static struct bytes next_word(struct bytes *text)
{
    size_t start = 0, end;
    while (start < text->n && (text->p[start] == ' ' || (uint8_t)(text->p[start] - '\t') < 5))
        start++;
    for (end = start; end < text->n && (uint8_t)((text->p[end] | 0x20) - 'a') < 26; end++)
        ;
    struct bytes word = bytes_of(text->p + start, end - start);
    *text = bytes_skip(*text, end);
    return word;
}

static bool is_one_of(struct bytes word, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_equal_nocase(word, bytes_str(words[i])))
            return true;
    return false;
}

struct bytes cql_redact(struct bytes text, struct arena *a)
{
    static const char password[] = "password";
    const size_t n = sizeof password - 1;
    struct bytes rest = text;
    if (text.n < n ||
        is_one_of(next_word(&rest), data_verbs, sizeof data_verbs / sizeof *data_verbs) ||
        is_one_of(next_word(&rest), schema_words, sizeof schema_words / sizeof *schema_words))
        return text;
    for (size_t i = 0; i + n <= text.n; i++)
        if (strncasecmp((const char *)text.p + i, password, n) == 0)
            return arena_printf(a, "%.*s *******", (int)(i + n), (const char *)text.p);
    return text;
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
    uint8_t *copy = arena_zalloc(a, n + LEXER_PADDING, 1);
    if (n)
        memcpy(copy, text.p, n);
    struct lexer l = {.at = copy, .limit = copy + n};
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
