/* String.format, for the conversions s, d, x, X, f, c, b, n and %, in an English locale. */
#include "cql/func/java/java_priv.h"
#include "cql/types/java_digits.h"
#include "cql/types/number.h"

#include <math.h>

struct spec {
    bool left, zeros, groups, plus;
    uint32_t width;
    int64_t precision; /* -1: none */
    uint16_t conversion;
};

/* Returns 0 behind the end. */
static uint16_t char_at(const struct object *s, uint32_t at)
{
    return at < s->count ? s->chars[at] : 0;
}

/* What is too large for any text stays so. */
static uint32_t read_number(const struct object *s, uint32_t *at)
{
    uint32_t n = 0;
    for (; char_at(s, *at) >= '0' && char_at(s, *at) <= '9'; ++*at)
        n = n > JAVA_MEMORY_BYTES_MAX ? n : n * 10 + (s->chars[*at] - '0');
    return n;
}

static struct spec read_spec(const struct object *s, uint32_t *at)
{
    struct spec f = {.precision = -1};
    for (uint16_t c; (c = char_at(s, *at)) == '-' || c == '0' || c == ',' || c == '+'; ++*at)
        *(c == '-' ? &f.left : c == '0' ? &f.zeros : c == ',' ? &f.groups : &f.plus) = true;
    f.width = read_number(s, at);
    if (char_at(s, *at) == '.') {
        ++*at;
        f.precision = read_number(s, at);
    }
    f.conversion = char_at(s, (*at)++);
    return f;
}

static void add_many(struct machine *m, struct object *to, uint16_t c, int64_t count)
{
    for (; count > 0; count--) {
        java_spend(m, 1);
        java_add_chars(m, to, &c, 1);
    }
}

static struct object *text_of(struct machine *m, struct value v)
{
    struct object *text = java_string(m, bytes_str("")).o;
    java_add_text(m, text, v);
    return text;
}

/* The text of a whole number, of which the last `scale` digits stand behind the point. */
static struct object *number(struct machine *m, const struct spec *f, struct value unscaled,
                             bool negative, int64_t scale)
{
    struct object *text = text_of(m, unscaled), *digits = java_new(m, K_STRING).o,
                  *out = java_new(m, K_STRING).o;
    uint32_t sign = text->chars[0] == '-';
    add_many(m, digits, '0', scale + 1 - (text->count - sign));
    java_add_chars(m, digits, text->chars + sign, text->count - sign);
    int64_t before = digits->count - scale;
    add_many(m, out, negative || sign ? '-' : '+', negative || sign || f->plus);
    int64_t length = out->count + digits->count + (scale > 0) + (f->groups ? (before - 1) / 3 : 0);
    add_many(m, out, '0', f->zeros ? f->width - length : 0);
    for (int64_t i = 0; i < digits->count; i++) {
        add_many(m, out, ',', f->groups && i && i < before && (before - i) % 3 == 0);
        add_many(m, out, '.', i == before);
        add_many(m, out, digits->chars[i], 1);
    }
    return out;
}

/* Java rounds the digits that a double prints as, half up, and not its exact value. */
static struct value decimal_of(struct machine *m, double d)
{
    struct java_digits digits = {.digits = "0", .count = 1};
    int64_t unscaled = 0;
    if (d != 0)
        java_digits_of(fabs(d), false, &digits);
    int count = digits.count < 18 ? digits.count : 18;
    for (int i = 0; i < count; i++)
        unscaled = unscaled * 10 + (digits.digits[i] - '0');
    return java_of_bytes(m, K_DECIMAL,
                         decimal_of_i64(m->heap, unscaled, count - 1 - digits.exponent));
}

static struct object *fraction(struct machine *m, const struct spec *f, struct value v)
{
    if (v.kind != K_DECIMAL && !isfinite(v.d))
        return text_of(m, v);
    bool negative = v.kind == K_DECIMAL ? v.o->bytes.p[4] >= 0x80 : signbit(v.d) != 0;
    int64_t scale = f->precision < 0 ? 6 : f->precision;
    struct value rounded = java_big_divide(m, v.kind == K_DECIMAL ? v : decimal_of(m, v.d),
                                           decimal_of(m, 1), scale, MODE_HALF_UP);
    return number(m, f, java_of_bytes(m, K_BIGINT, bytes_skip(rounded.o->bytes, 4)), negative,
                  scale);
}

static struct object *hex(struct machine *m, const struct spec *f, struct value v)
{
    unsigned unused = v.kind == K_BYTE ? 56 : v.kind == K_SHORT ? 48 : v.kind == K_INT ? 32 : 0;
    unsigned long long bits = (uint64_t)v.i << unused >> unused;
    struct bytes digits = arena_printf(m->heap, f->conversion == 'x' ? "%llx" : "%llX", bits);
    struct object *out = java_new(m, K_STRING).o;
    add_many(m, out, '0', f->zeros ? f->width - (int64_t)digits.n : 0);
    java_add_text(m, out, java_string(m, digits));
    return out;
}

static struct object *converted(struct machine *m, const struct spec *f, struct value v)
{
    uint16_t c = f->conversion;
    bool is_whole = v.kind >= K_BYTE && v.kind <= K_LONG && v.kind != K_CHAR;
    if (c == 'b')
        v = whole(K_BOOLEAN, v.kind == K_BOOLEAN ? v.i : v.kind != K_NULL);
    if (c == 'c' && is_whole && v.i >= 0 && v.i <= UINT16_MAX)
        v.kind = K_CHAR;
    if (c == 's' || c == 'b' || v.kind == K_NULL || (c == 'c' && v.kind == K_CHAR)) {
        struct object *text = text_of(m, v);
        if (f->precision >= 0 && f->precision < text->count)
            text->count = (uint32_t)f->precision;
        return text;
    }
    if (c == 'd' && (is_whole || v.kind == K_BIGINT))
        return number(m, f, v, false, 0);
    if (c == 'f' && (v.kind == K_FLOAT || v.kind == K_DOUBLE || v.kind == K_DECIMAL))
        return fraction(m, f, v);
    if ((c == 'x' || c == 'X') && is_whole)
        return hex(m, f, v);
    if (c != 'd' && c != 'f' && (is_whole || v.kind == K_BIGINT))
        java_throw(m, "%%%c of so large a number is not known", c);
    java_throw(m, "java.util.IllegalFormatConversionException: %c", c);
}

struct value java_format(struct machine *m, struct value format, const struct value *args)
{
    const struct object *s = format.o;
    struct value out = java_string(m, bytes_str(""));
    uint32_t count = 0, next = 0;
    while (args[count].kind != K_VOID)
        count++;
    java_spend(m, s->count);
    for (uint32_t at = 0; at < s->count;) {
        if (s->chars[at++] != '%') {
            java_add_chars(m, out.o, &s->chars[at - 1], 1);
            continue;
        }
        uint32_t behind = at, place = read_number(s, &behind);
        if (place && char_at(s, behind) == '$')
            at = behind + 1;
        else
            place = 0;
        struct spec f = read_spec(s, &at);
        int c = f.conversion > ' ' && f.conversion < 127 ? f.conversion : '?';
        if (!strchr("sdxXfcbn%", c))
            java_throw(m, "%%%c of String.format is not known", c);
        bool is_plain = c == 'n' || c == '%';
        if (!is_plain && (place = place ? place : ++next) > count)
            java_throw(m, "java.util.MissingFormatArgumentException: Format specifier '%%%c'", c);
        struct object *text = is_plain ? text_of(m, whole(K_CHAR, c == 'n' ? '\n' : '%'))
                                       : converted(m, &f, args[place - 1]);
        int64_t spaces = (int64_t)f.width - text->count;
        add_many(m, out.o, ' ', f.left ? 0 : spaces);
        java_add_chars(m, out.o, text->chars, text->count);
        add_many(m, out.o, ' ', f.left ? spaces : 0);
    }
    return out;
}
