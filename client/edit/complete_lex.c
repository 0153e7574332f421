/* Text under edit to tokens, for completion and colours. Unlike the lexer of cql/lang this one goes
 * on after anything: what is typed is rarely whole, and where it is broken is what there is to
 * know. Cost linear, no memory. */
#include "client/edit/complete_priv.h"
#include "cql/base/ascii.h"

static bool is_letter(uint8_t c)
{
    return (uint8_t)((c | 0x20) - 'a') < 26;
}
static bool is_digit(uint8_t c)
{
    return (uint8_t)(c - '0') < 10;
}
static bool is_name(uint8_t c)
{
    return is_letter(c) || is_digit(c) || c == '_';
}
static uint8_t byte_at(struct bytes b, size_t i)
{
    return i < b.n ? b.p[i] : 0;
}

/* 8-4-4-4-12 hexadecimal digits. */
static size_t uuid_bytes(struct bytes b)
{
    static const int groups[] = {8, 4, 4, 4, 12};
    size_t i = 0;
    for (int g = 0; g < 5; g++) {
        if (g && byte_at(b, i++) != '-')
            return 0;
        for (int k = 0; k < groups[g]; k++)
            if (hex_digit(byte_at(b, i++)) < 0)
                return 0;
    }
    return i;
}

static size_t number_bytes(struct bytes b)
{
    size_t i = 0;
    while (is_name(byte_at(b, i)) || (byte_at(b, i) == '.' && is_digit(byte_at(b, i + 1))) ||
           ((byte_at(b, i) == '-' || byte_at(b, i) == '+') && i && (b.p[i - 1] | 0x20) == 'e' &&
            b.p[1] != 'x'))
        i++;
    return i;
}

/* A text between `quote`s, where two of them stand for one. */
static size_t quoted_bytes(struct bytes b, bool *open)
{
    uint8_t quote = b.p[0];
    size_t i = 1;
    while (i < b.n) {
        if (b.p[i] != quote)
            i++;
        else if (byte_at(b, i + 1) == quote)
            i += 2;
        else
            return i + 1;
    }
    *open = true;
    return b.n;
}

/* Up to and with the two-byte end; `skip` bytes begin it. */
static size_t until(struct bytes b, size_t skip, const char *end, bool *open)
{
    const uint8_t *found = b.n > skip ? memmem(b.p + skip, b.n - skip, end, strlen(end)) : NULL;
    if (!found) {
        *open = true;
        return b.n;
    }
    return (size_t)(found - b.p) + strlen(end);
}

static size_t line_bytes(struct bytes b, bool *open)
{
    const uint8_t *newline = memchr(b.p, '\n', b.n);
    *open = newline == NULL;
    return newline ? (size_t)(newline - b.p) : b.n;
}

static size_t punct_bytes(uint8_t c, uint8_t next)
{
    bool two = (next == '=' && strchr("<>!+-", c)) || (c == '.' && next == '.');
    return two ? 2 : 1;
}

static struct token token_of(struct bytes b)
{
    struct token t = {.kind = TOKEN_PUNCT};
    uint8_t c = b.p[0], next = byte_at(b, 1);
    size_t uuid = hex_digit(c) >= 0 ? uuid_bytes(b) : 0;
    if ((c == '-' && next == '-') || (c == '/' && next == '/')) {
        t.kind = TOKEN_COMMENT;
        t.n = line_bytes(b, &t.open);
    } else if (c == '/' && next == '*') {
        t.kind = TOKEN_COMMENT;
        t.n = until(b, 2, "*/", &t.open);
    } else if (c == '$' && next == '$') {
        t.kind = TOKEN_STRING;
        t.n = until(b, 2, "$$", &t.open);
    } else if (c == '\'' || c == '"') {
        t.kind = c == '"' ? TOKEN_NAME : TOKEN_STRING;
        t.n = quoted_bytes(b, &t.open);
    } else if (uuid || is_digit(c)) {
        t.kind = TOKEN_NUMBER;
        t.n = uuid ? uuid : number_bytes(b);
    } else if (is_letter(c)) {
        t.kind = TOKEN_WORD;
        while (t.n < b.n && is_name(b.p[t.n]))
            t.n++;
    } else if (c >= 0x80 || c < 0x20 || c == 0x7f) {
        t.kind = TOKEN_JUNK;
        while (t.n < b.n && b.p[t.n] >= 0x80)
            t.n++;
        t.n += t.n == 0;
    } else {
        t.n = punct_bytes(c, next);
    }
    return t;
}

struct token token_next(struct bytes text, size_t at)
{
    bool after_break = false;
    while (at < text.n && (text.p[at] == ' ' || (text.p[at] >= '\t' && text.p[at] <= '\r')))
        after_break |= text.p[at++] == '\n';
    struct token t = {.kind = TOKEN_END};
    if (at < text.n)
        t = token_of(bytes_skip(text, at));
    t.at = at;
    t.after_break = after_break;
    return t;
}

bool is_shell_command(struct bytes word)
{
    static const char *const commands[] = {
        "CAPTURE", "CLEAR",  "CLS",    "CONSISTENCY", "COPY",    "DESC",   "DESCRIBE",
        "EXIT",    "EXPAND", "HELP",   "HISTORY",     "LOGIN",   "PAGING", "QUIT",
        "SERIAL",  "SHOW",   "SOURCE", "TRACING",     "UNICODE", "DEBUG",  "REPORT",
        "TIMING",  "PAGER",  "OUTPUT", "FOLLOW",      "?",
    };
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++)
        if (bytes_equal_nocase(word, bytes_str(commands[i])))
            return true;
    return false;
}
