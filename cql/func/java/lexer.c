/* The tokens of a body (JLS chapter 3). A '>' is always a token of its own, as it may close a list
 * of types; expression.c joins those of a shift. */
#include "cql/func/java/compile_priv.h"
#include "cql/types/number.h"

#include <stdio.h>
#include <strings.h>

__attribute__((format(printf, 2, 0))) static struct bytes message(struct compiler *c,
                                                                  const char *fmt, va_list ap)
{
    char text[256];
    vsnprintf(text, sizeof text, fmt, ap);
    for (char *p = text; *p; p++)
        *p = *p & 0x80 ? '?' : *p;
    unsigned line = 1;
    for (const uint8_t *p = c->program->source.body.p; p < c->token->text.p; p++)
        line += *p == '\n';
    return arena_printf(c->m.heap, "line %u: %s", line, text);
}

void javac_unsupported(struct compiler *c, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    struct bytes text = message(c, fmt, ap);
    va_end(ap);
    java_throw(&c->m, "%.*s", BYTES_FMT(text));
}

void javac_error(struct compiler *c, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    struct bytes text = message(c, fmt, ap);
    va_end(ap);
    if (bytes_is_null(c->error))
        c->error = text;
    java_throw(&c->m, "%.*s", BYTES_FMT(text));
}

void javac_note_error(struct compiler *c, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    if (bytes_is_null(c->error))
        c->error = message(c, fmt, ap);
    va_end(ap);
}

bool javac_at(const struct compiler *c, const char *text)
{
    return bytes_equal_str(c->token->text, text);
}

bool javac_take(struct compiler *c, const char *text)
{
    bool there = javac_at(c, text);
    c->token += there;
    return there;
}

static _Noreturn void expected(struct compiler *c, const char *what)
{
    if (c->token->kind == TOKEN_END)
        javac_error(c, "%s is missing at the end", what);
    /* These may continue the name of a nested class, or an intersection of types. */
    c->is_in_doubt |= javac_at(c, ".") || javac_at(c, "&");
    javac_error(c, "%s is expected, not %.*s", what, BYTES_FMT(c->token->text));
}

void javac_expect(struct compiler *c, const char *text)
{
    if (!javac_take(c, text))
        expected(c, text);
}

struct bytes javac_word(struct compiler *c)
{
    if (c->token->kind != TOKEN_WORD)
        expected(c, "a name");
    return c->token++->text;
}

static unsigned digit_of(char ch)
{
    return ch >= '0' && ch <= '9'                 ? (unsigned)(ch - '0')
           : (ch | 32) >= 'a' && (ch | 32) <= 'z' ? (unsigned)((ch | 32) - 'a' + 10)
                                                  : 99;
}

static bool is_of_word(char ch)
{
    return digit_of(ch) < 36 || ch == '_' || ch == '$' || ch & 0x80;
}

static struct value integer(struct compiler *c, const char *text, size_t n, unsigned base)
{
    bool is_long = (text[n - 1] | 32) == 'l';
    uint64_t u = 0, most = is_long ? UINT64_MAX : UINT32_MAX;
    if (base == 10)
        most = most / 2 + 1;
    for (size_t i = base == 16 || base == 2 ? 2 : 0; i < n - is_long; i++) {
        unsigned digit = digit_of(text[i]);
        if (digit >= base || u > (most - digit) / base)
            javac_error(c, "%s is no %s", text, is_long ? "long" : "int");
        u = u * base + digit;
    }
    return is_long ? whole(K_LONG, (int64_t)u) : whole(K_INT, (int32_t)u);
}

static const char *number(struct compiler *c, const char *p, struct value *out)
{
    struct buf b = buf_in(c->m.heap);
    unsigned base = p[0] != '0' ? 10 : (p[1] | 32) == 'x' ? 16 : (p[1] | 32) == 'b' ? 2 : 8;
    for (; is_of_word(*p) || *p == '.' ||
           ((*p == '+' || *p == '-') && (p[-1] | 32) == (base == 16 ? 'p' : 'e'));
         p++)
        if (*p != '_')
            buf_u8(&b, (uint8_t)*p);
    const char *text = arena_cstr(c->m.heap, buf_bytes(&b));
    float f = 0;
    double d = 0;
    if (!strpbrk(text, base == 16 ? "pP" : ".eEfFdD"))
        *out = integer(c, text, b.n, base);
    else if ((text[b.n - 1] | 32) == 'f' && java_parse_float(buf_bytes(&b), &f))
        *out = real(K_FLOAT, f);
    else if (java_parse_double(buf_bytes(&b), &d))
        *out = real(K_DOUBLE, d);
    else
        javac_error(c, "%s is no number", text);
    return p;
}

/* p is behind the backslash. */
static const char *escape(struct compiler *c, const char *p, uint16_t *out)
{
    static const char letters[] = "btnfrs\"'\\", meanings[] = "\b\t\n\f\r \"'\\";
    const char *letter = *p ? strchr(letters, *p) : NULL;
    *out = letter ? (uint16_t)meanings[letter - letters] : 0;
    if (letter)
        return p + 1;
    unsigned base = *p == 'u' ? 16 : 8, most = base == 16 ? 4 : *p <= '3' ? 3 : 2, count = 0;
    for (p += strspn(p, "u"); count < most && digit_of(*p) < base; count++)
        *out = (uint16_t)(*out * base + digit_of(*p++));
    if (count < (base == 16 ? 4 : 1))
        javac_error(c, "an escape is not valid");
    return p;
}

static const char *quoted(struct compiler *c, const char *p, struct value *out)
{
    char quote = *p++;
    *out = java_string(&c->m, bytes_str(""));
    while (*p != quote) {
        size_t n = strcspn(p, quote == '"' ? "\"\\\n" : "'\\\n");
        uint16_t ch;
        if (n) {
            java_add_text(&c->m, out->o, java_string(&c->m, bytes_of(p, n)));
            p += n;
        } else if (*p == '\\') {
            p = escape(c, p + 1, &ch);
            java_add_chars(&c->m, out->o, &ch, 1);
        } else {
            javac_error(c, "a quote is not closed");
        }
    }
    out->o->room = 0; /* the program is immutable */
    if (quote == '\'' && out->o->count != 1)
        javac_error(c, "a char is one character");
    if (quote == '\'')
        *out = whole(K_CHAR, out->o->chars[0]);
    return p + 1;
}

static const char *skip_blanks(const char *p)
{
    for (const char *end;;) {
        p += strspn(p, " \t\r\n\f");
        if (p[0] == '/' && p[1] == '/')
            p += strcspn(p, "\r\n");
        else if (p[0] == '/' && p[1] == '*' && (end = strstr(p + 2, "*/")))
            p = end + 2;
        else
            return p;
    }
}

static size_t sign_length(const char *p)
{
    if (p[0] == '<' && p[1] == '<')
        return p[2] == '=' ? 3 : 2;
    return 1 + ((p[1] == '=' && strchr("+-*/%&|^<=!", *p)) || (p[1] == *p && strchr("+-&|:", *p)) ||
                (p[0] == '-' && p[1] == '>'));
}

/* Java replaces \\uXXXX before it reads tokens, even in comments. Here it is only an escape in a
 * literal, which differs for the characters that end or escape something. */
static bool has_early_escape(const char *p)
{
    while ((p = strstr(p, "\\u"))) {
        p += 1 + strspn(p + 1, "u");
        static const char *const special[] = {"000a", "000d", "0022", "0027",
                                              "002a", "002f", "005c"};
        for (size_t i = 0; i < sizeof special / sizeof *special; i++)
            if (strncasecmp(p, special[i], 4) == 0)
                return true;
    }
    return false;
}

static void check_sign(struct compiler *c)
{
    if (javac_at(c, "->") || javac_at(c, "::"))
        javac_unsupported(c, "lambda expressions and method references are not supported");
    if (javac_at(c, "@"))
        javac_unsupported(c, "annotations are not supported");
    if (javac_at(c, "\\"))
        javac_unsupported(c, "escapes outside of literals are not supported");
}

void javac_read_tokens(struct compiler *c)
{
    struct bytes *body = &c->program->source.body;
    if (body->n > JAVA_BODY_BYTES_MAX)
        java_throw(&c->m, "the body is longer than %d bytes", JAVA_BODY_BYTES_MAX);
    const char *p = arena_cstr(c->m.heap, *body);
    *body = bytes_of(p, body->n);
    c->is_in_doubt = has_early_escape(p) || strlen(p) != body->n;
    struct java_token *all = java_alloc(&c->m, body->n + 1, sizeof *all);
    for (struct java_token *t = all;; t++) {
        const char *start = p = skip_blanks(p);
        *t = (struct java_token){.kind = *p ? TOKEN_LITERAL : TOKEN_END, .text = bytes_of(p, 0)};
        c->token = t;
        if (*p == 0)
            break;
        if (digit_of(*p) < 10 || (*p == '.' && digit_of(p[1]) < 10)) {
            p = number(c, p, &t->value);
        } else if (*p == '"' || *p == '\'') {
            p = quoted(c, p, &t->value);
            if (t->value.kind == K_STRING) /* equal literals are one object */
                t->value = java_map_add(&c->m, c->literals, t->value)->key;
        } else if (is_of_word(*p)) {
            for (t->kind = TOKEN_WORD; is_of_word(*p);)
                p++;
        } else {
            t->kind = TOKEN_SIGN;
            p += sign_length(p);
        }
        t->text.n = (size_t)(p - start);
        check_sign(c);
    }
    c->token = all;
}
