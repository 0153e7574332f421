/* JSON into a tree, by Jackson's rules and in its words, as clients of Cassandra read them: what
 * follows the value is ignored, numbers keep their text. The strict mode also refuses what Jackson
 * lets pass and RFC 8259 does not. See json.h. */
#include "cql/base/utf8.h"
#include "cql/types/json.h"
#include "cql/types/json_priv.h"
#include "cql/types/number.h"
#include "cql/types/ops.h"

#define SOURCE "[Source: REDACTED (`StreamReadFeature.INCLUDE_SOURCE_IN_LOCATION` disabled); line: "
#define ANY_VALUE "(JSON String, Number, Array, Object or token 'null', 'true' or 'false')"
/* Of an unknown word so many characters are shown. */
#define WORD_MAX 256

struct parser {
    const uint8_t *start, *p, *end;
    struct arena *arena;
    struct json_error *error;
    int depth;
    bool is_strict;
    size_t values, values_max; /* in the strict mode */
};

/* --- Complaints ------------------------------------------------------------------------------- */

/* "[Source: …; line: 1, column: 4]": columns count UTF-16 units, from 1. */
static void put_place(const struct parser *p, const uint8_t *at, struct buf *out)
{
    size_t line = 1, column = 1;
    for (const uint8_t *c = p->start; c < at; c++) {
        if (*c == '\n') {
            line++;
            column = 1;
        } else if ((*c & 0xC0) != 0x80) {
            column += *c >= 0xF0 ? 2 : 1;
        }
    }
    buf_printf(out, "%s%zu, column: %zu]", p->is_strict ? "[line: " : SOURCE, line, column);
}

/* Each returns false. The place is that of `at`. */
static bool complain(struct parser *p, const char *java_class, const uint8_t *at,
                     struct bytes message)
{
    struct buf b = buf_in(p->arena);
    buf_put_bytes(&b, message);
    buf_put_str(&b, "\n at ");
    put_place(p, at, &b);
    *p->error = (struct json_error){java_class, buf_bytes(&b)};
    return false;
}

static bool bad(struct parser *p, const uint8_t *at, struct bytes message)
{
    return complain(p, "com.fasterxml.jackson.core.JsonParseException", at, message);
}

static bool at_end(struct parser *p, struct bytes message)
{
    return complain(p, "com.fasterxml.jackson.core.io.JsonEOFException", p->end, message);
}

/* The end within the list or object that began at `start`. */
static bool unclosed(struct parser *p, const char *kind, const uint8_t *start)
{
    struct buf b = buf_in(p->arena);
    buf_printf(&b, "Unexpected end-of-input: expected close marker for %s (start marker at ", kind);
    put_place(p, start, &b);
    buf_u8(&b, ')');
    return at_end(p, buf_bytes(&b));
}

/* The character at p and how many bytes it has; the text is valid UTF-8 where it matters. */
static uint32_t character(const struct parser *p, size_t *bytes)
{
    const uint8_t *s = p->p;
    size_t n = *s < 0x80 ? 1 : *s < 0xE0 ? 2 : *s < 0xF0 ? 3 : 4;
    if (n > (size_t)(p->end - s))
        n = 1;
    uint32_t c = n == 1 ? *s : *s & (0x7Fu >> n);
    for (size_t i = 1; i < n; i++)
        c = c << 6 | (s[i] & 0x3F);
    *bytes = n;
    return c;
}

/* "'x' (code 120)" of the character at hand. */
static struct bytes character_text(const struct parser *p)
{
    size_t n;
    uint32_t c = character(p, &n);
    if (c < 0x20 || (c >= 0x7F && c < 0xA0))
        return arena_printf(p->arena, "(CTRL-CHAR, code %u)", c);
    if (c > 0xFF)
        return arena_printf(p->arena, "'%.*s' (code %u / 0x%x)", (int)n, (const char *)p->p, c, c);
    return arena_printf(p->arena, "'%.*s' (code %u)", (int)n, (const char *)p->p, c);
}

static bool unexpected(struct parser *p, const char *why)
{
    struct bytes c = character_text(p);
    return bad(p, p->p, arena_printf(p->arena, "Unexpected character (%.*s)%s", BYTES_FMT(c), why));
}

/* --- Words, numbers, strings ------------------------------------------------------------------ */

static void skip_space(struct parser *p)
{
    while (p->p < p->end && (*p->p == ' ' || *p->p == '\t' || *p->p == '\n' || *p->p == '\r'))
        p->p++;
}

static bool is_digit(const struct parser *p)
{
    return p->p < p->end && *p->p >= '0' && *p->p <= '9';
}

static bool is_word(const struct parser *p)
{
    if (p->p == p->end)
        return false;
    uint8_t c = *p->p | 0x20;
    return is_digit(p) || (c >= 'a' && c <= 'z') || *p->p == '_' || *p->p == '$' || *p->p >= 0x80;
}

static bool parse_word(struct parser *p, struct json *out)
{
    const uint8_t *start = p->p;
    while (is_word(p))
        p->p++;
    struct bytes word = bytes_of(start, (size_t)(p->p - start));
    if (word.n == 0 || (*start >= '0' && *start <= '9')) {
        p->p = start;
        return unexpected(p, ": expected a valid value " ANY_VALUE);
    }
    out->truth = bytes_equal_str(word, "true");
    out->kind = bytes_equal_str(word, "null") ? JSON_NULL : JSON_BOOLEAN;
    if (out->kind == JSON_NULL || out->truth || bytes_equal_str(word, "false"))
        return true;
    bool cut = word.n > WORD_MAX;
    return bad(p, p->p,
               arena_printf(p->arena, "Unrecognized token '%.*s%s': was expecting " ANY_VALUE,
                            cut ? WORD_MAX : (int)word.n, (const char *)word.p, cut ? "..." : ""));
}

static bool digits(struct parser *p, const char *why)
{
    if (p->p == p->end)
        return at_end(p, bytes_str("Unexpected end-of-input in a Number value"));
    if (!is_digit(p))
        return unexpected(p, why);
    while (is_digit(p))
        p->p++;
    return true;
}

static bool parse_number(struct parser *p, struct json *out)
{
    const uint8_t *start = p->p;
    p->p += *p->p == '-';
    bool zero = p->p < p->end && *p->p == '0';
    if (zero && p->p + 1 < p->end && p->p[1] >= '0' && p->p[1] <= '9')
        return bad(p, p->p + 1, bytes_str("Invalid numeric value: Leading zeroes not allowed"));
    if (!digits(p, " in numeric value: expected digit (0-9) to follow minus sign, for valid "
                   "numeric value"))
        return false;
    if (p->p < p->end && *p->p == '.') {
        p->p++;
        if (!digits(p, " in numeric value: Decimal point not followed by a digit"))
            return false;
    }
    if (p->p < p->end && (*p->p | 0x20) == 'e') {
        p->p++;
        p->p += p->p < p->end && (*p->p == '+' || *p->p == '-');
        if (!digits(p, " in numeric value: Exponent indicator not followed by a digit"))
            return false;
    }
    out->kind = JSON_NUMBER;
    out->text = bytes_of(start, (size_t)(p->p - start));
    return true;
}

static bool hex4(struct parser *p, uint32_t *out)
{
    *out = 0;
    for (int i = 0; i < 4; i++, p->p++) {
        if (p->p == p->end)
            return at_end(p, bytes_str("Unexpected end-of-input in character escape sequence"));
        uint8_t c = *p->p | 0x20;
        bool letter = c >= 'a' && c <= 'f';
        if (!is_digit(p) && !letter)
            return unexpected(p, ": expected a hex-digit for character escape sequence");
        *out = *out << 4 | (letter ? c - 'a' + 10u : *p->p - (uint32_t)'0');
    }
    return true;
}

/* Half a surrogate pair is no character: Java writes a question mark for it. */
static bool parse_unicode(struct parser *p, struct buf *out)
{
    uint32_t c, low;
    if (!hex4(p, &c))
        return false;
    if (c >= 0xD800 && c < 0xDC00 && p->end - p->p >= 6 && p->p[0] == '\\' && p->p[1] == 'u') {
        const uint8_t *again = p->p;
        p->p += 2;
        if (!hex4(p, &low))
            return false;
        if (low >= 0xDC00 && low < 0xE000)
            c = 0x10000 + ((c - 0xD800) << 10) + (low - 0xDC00);
        else
            p->p = again;
    }
    if (p->is_strict && c >= 0xD800 && c < 0xE000)
        return bad(p, p->p, bytes_str("Unpaired surrogate in character escape sequence"));
    utf8_put(out, c >= 0xD800 && c < 0xE000 ? '?' : c);
    return true;
}

static bool parse_escape(struct parser *p, struct buf *out)
{
    static const char from[] = "\"\\/bfnrt", to[] = "\"\\/\b\f\n\r\t";
    if (p->p == p->end)
        return at_end(p, bytes_str("Unexpected end-of-input in character escape sequence"));
    if (*p->p == 'u') {
        p->p++;
        return parse_unicode(p, out);
    }
    const char *at = *p->p ? strchr(from, *p->p) : NULL;
    if (at == NULL)
        return bad(p, p->p,
                   arena_printf(p->arena, "Unrecognized character escape %s",
                                arena_cstr(p->arena, character_text(p))));
    buf_u8(out, (uint8_t)to[at - from]);
    p->p++;
    return true;
}

/* p is behind the opening quote. */
static bool parse_text(struct parser *p, const char *unclosed_text, struct bytes *out)
{
    const uint8_t *start = p->p;
    p->p = json_skip_plain(start, p->end);
    if (p->is_strict && p->p < p->end && *p->p == '"') {
        *out = bytes_of(start, (size_t)(p->p++ - start));
        return true;
    }
    struct buf text = buf_in(p->arena);
    buf_reserve(&text, 16);
    for (;; start = p->p, p->p = json_skip_plain(start, p->end)) {
        buf_put(&text, start, (size_t)(p->p - start));
        if (p->p == p->end)
            return at_end(p, bytes_str(unclosed_text));
        if (*p->p == '"')
            break;
        if (*p->p != '\\')
            return bad(p, p->p,
                       arena_printf(p->arena,
                                    "Illegal unquoted character (%s): has to be escaped using "
                                    "backslash to be included in string value",
                                    arena_cstr(p->arena, character_text(p))));
        p->p++;
        if (!parse_escape(p, &text))
            return false;
    }
    p->p++;
    *out = buf_bytes(&text);
    return true;
}

/* --- Lists and objects ------------------------------------------------------------------------ */

static void add_child(struct json *parent, struct json *child)
{
    if (parent->last)
        parent->last->next = child;
    else
        parent->first = child;
    parent->last = child;
    parent->count++;
}

static bool parse_key(struct parser *p, const uint8_t *start, struct bytes *out)
{
    if (p->p == p->end)
        return unclosed(p, "Object", start);
    if (*p->p != '"')
        return unexpected(p, ": was expecting double-quote to start field name");
    p->p++;
    if (!parse_text(p, "Unexpected end-of-input in field name", out))
        return false;
    skip_space(p);
    if (p->p == p->end)
        return at_end(p, bytes_str("Unexpected end-of-input within/between Object entries"));
    if (*p->p != ':')
        return unexpected(p, ": was expecting a colon to separate field name and value");
    p->p++;
    return true;
}

static bool parse_value(struct parser *p, struct json *out);

static bool parse_children(struct parser *p, struct json *out, const uint8_t *start)
{
    bool is_map = out->kind == JSON_MAP;
    uint8_t close = is_map ? '}' : ']';
    const char *kind = is_map ? "Object" : "Array";
    skip_space(p);
    if (p->p < p->end && *p->p == close) {
        p->p++;
        return true;
    }
    for (;;) {
        struct json_member *member = is_map ? arena_new(p->arena, struct json_member) : NULL;
        struct json *child = is_map ? &member->value : arena_new(p->arena, struct json);
        skip_space(p);
        if (is_map && !parse_key(p, start, &member->key))
            return false;
        skip_space(p);
        if (p->p == p->end && !is_map)
            return unclosed(p, kind, start);
        if (!parse_value(p, child))
            return false;
        add_child(out, child);
        skip_space(p);
        if (p->p == p->end)
            return unclosed(p, kind, start);
        if (*p->p == close)
            break;
        if (*p->p != ',')
            return unexpected(p, is_map ? ": was expecting comma to separate Object entries"
                                        : ": was expecting comma to separate Array entries");
        p->p++;
    }
    p->p++;
    return true;
}

/* Recursion is bounded by JSON_DEPTH_MAX. */
static bool parse_value(struct parser *p, struct json *out)
{
    const uint8_t *start = p->p;
    if (start == p->end)
        return at_end(p, bytes_str("Unexpected end-of-input within/between Object entries"));
    if (p->is_strict && p->values++ == p->values_max)
        return bad(p, start, arena_printf(p->arena, "More than %zu JSON values", p->values_max));
    if (*start == '"') {
        out->kind = JSON_STRING;
        p->p++;
        return parse_text(p,
                          "Unexpected end-of-input: was expecting closing quote for a string value",
                          &out->text);
    }
    if (*start == '-' || is_digit(p))
        return parse_number(p, out);
    if (*start != '{' && *start != '[')
        return parse_word(p, out);
    if (p->depth == JSON_DEPTH_MAX)
        return complain(p, "com.fasterxml.jackson.core.exc.StreamConstraintsException", start,
                        arena_printf(p->arena,
                                     "Document nesting depth (%d) exceeds the maximum allowed (%d)",
                                     JSON_DEPTH_MAX + 1, JSON_DEPTH_MAX));
    out->kind = *start == '{' ? JSON_MAP : JSON_LIST;
    p->p++;
    p->depth++;
    bool ok = parse_children(p, out, start);
    p->depth--;
    return ok;
}

/* Text after the document is ignored, as in Cassandra. But 1,5 must not be read as 1. */
static bool ends_number(struct parser *p)
{
    const uint8_t *after = p->p;
    skip_space(p);
    return after == p->end || p->p > after ||
           unexpected(p, ": Expected space separating root-level values");
}

bool json_parse(struct bytes text, struct arena *a, const struct json **out,
                struct json_error *error)
{
    struct parser p = {
        .start = text.p, .p = text.p, .end = text.p + text.n, .arena = a, .error = error};
    struct json *root = arena_new(a, struct json);
    *out = root;
    skip_space(&p);
    if (p.p < p.end)
        return parse_value(&p, root) && (root->kind != JSON_NUMBER || ends_number(&p));
    *error =
        (struct json_error){"com.fasterxml.jackson.databind.exc.MismatchedInputException",
                            bytes_str("No content to map due to end-of-input\n at " SOURCE "1]")};
    return false;
}

bool json_parse_strict(struct bytes text, size_t values_max, struct arena *a,
                       const struct json **out, struct json_error *error)
{
    if (bytes_is_null(text))
        text = bytes_str("");
    struct parser p = {.start = text.p,
                       .p = text.p,
                       .end = text.p + text.n,
                       .arena = a,
                       .error = error,
                       .is_strict = true,
                       .values_max = values_max};
    struct json *root = arena_new(a, struct json);
    *out = root;
    if (!utf8_is_well_formed(text))
        return bad(&p, p.p, bytes_str("Invalid UTF-8"));
    skip_space(&p);
    if (!parse_value(&p, root))
        return false;
    skip_space(&p);
    return p.p == p.end || unexpected(&p, ": expected the end of the input");
}

const struct json *json_get(const struct json *map, const char *name)
{
    if (map == NULL || map->kind != JSON_MAP)
        return NULL;
    struct bytes key = bytes_str(name);
    const struct json *found = NULL;
    for (const struct json *child = map->first; child; child = child->next)
        if (bytes_equal(json_key(child), key))
            found = child;
    return found && found->kind != JSON_NULL ? found : NULL;
}

bool json_parse_object(struct bytes text, struct arena *a, const struct json **out,
                       struct json_error *error)
{
    if (!json_parse(text, a, out, error))
        return false;
    const struct json *j = *out;
    if (j->kind == JSON_MAP || j->kind == JSON_NULL)
        return true;
    bool is_double = j->kind == JSON_NUMBER && strcmp(json_java_class(j), "Double") == 0;
    const char *token = j->kind == JSON_LIST ? "Array value (token `JsonToken.START_ARRAY`)"
                        : is_double ? "Floating-point value (token `JsonToken.VALUE_NUMBER_FLOAT`)"
                        : j->kind == JSON_NUMBER
                            ? "Integer value (token `JsonToken.VALUE_NUMBER_INT`)"
                        : j->truth ? "Boolean value (token `JsonToken.VALUE_TRUE`)"
                                   : "Boolean value (token `JsonToken.VALUE_FALSE`)";
    struct parser p = {
        .start = text.p, .p = text.p, .end = text.p + text.n, .arena = a, .error = error};
    skip_space(&p);
    struct bytes why =
        j->kind == JSON_STRING
            ? arena_printf(a,
                           "Cannot construct instance of `java.util.LinkedHashMap` (although at "
                           "least one Creator exists): no String-argument constructor/factory "
                           "method to deserialize from String value ('%.*s')",
                           BYTES_FMT(j->text))
            : arena_printf(a,
                           "Cannot deserialize value of type "
                           "`java.util.LinkedHashMap<java.lang.Object,java.lang.Object>` from %s",
                           token);
    return complain(&p, "com.fasterxml.jackson.databind.exc.MismatchedInputException", p.p, why);
}

static bool is_double(struct bytes text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] == '.' || (text.p[i] | 0x20) == 'e')
            return true;
    return false;
}

const char *json_java_class(const struct json *j)
{
    int64_t x;
    switch (j->kind) {
    case JSON_BOOLEAN: return "Boolean";
    case JSON_NUMBER:
        if (is_double(j->text))
            return "Double";
        if (integer_parse(j->text, INT32_MIN, INT32_MAX, &x))
            return "Integer";
        return integer_parse(j->text, INT64_MIN, INT64_MAX, &x) ? "Long" : "BigInteger";
    case JSON_STRING: return "String";
    case JSON_LIST: return "ArrayList";
    case JSON_MAP: return "LinkedHashMap";
    default: return "null";
    }
}

/* Recursion is bounded by JSON_DEPTH_MAX. */
static void print_java(const struct json *j, struct buf *out)
{
    double d;
    switch (j->kind) {
    case JSON_NULL: buf_put_str(out, "null"); break;
    case JSON_BOOLEAN: buf_put_str(out, j->truth ? "true" : "false"); break;
    case JSON_NUMBER:
        if (is_double(j->text) && java_parse_double(j->text, &d))
            java_print_double(d, out);
        else
            buf_put_bytes(out, j->text);
        break;
    case JSON_STRING: buf_put_bytes(out, j->text); break;
    default:
        buf_u8(out, j->kind == JSON_LIST ? '[' : '{');
        for (const struct json *child = j->first; child; child = child->next) {
            if (child != j->first)
                buf_put_str(out, ", ");
            if (j->kind == JSON_MAP) {
                buf_put_bytes(out, json_key(child));
                buf_u8(out, '=');
            }
            print_java(child, out);
        }
        buf_u8(out, j->kind == JSON_LIST ? ']' : '}');
        break;
    }
}

struct bytes json_java_text(const struct json *j, struct arena *a)
{
    struct buf out = buf_in(a);
    print_java(j, &out);
    return buf_bytes(&out);
}
