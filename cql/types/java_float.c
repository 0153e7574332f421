/* Floating-point numbers as Java reads, prints and narrows them. */
#include "cql/base/ascii.h"
#include "cql/types/java_digits.h"
#include "cql/types/number.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

int64_t java_i64_of_double(double d)
{
    if (d != d)
        return 0;
    if (d >= 0x1p63)
        return INT64_MAX;
    if (d < -0x1p63)
        return INT64_MIN;
    return (int64_t)d;
}

int32_t java_i32_of_double(double d)
{
    if (d != d)
        return 0;
    if (d >= 0x1p31)
        return INT32_MAX;
    if (d <= -0x1p31)
        return INT32_MIN;
    return (int32_t)d;
}

double java_canonical_nan(double d)
{
    return isnan(d) ? (double)NAN : d;
}

int64_t java_round_double(double d)
{
    double whole = floor(d);
    return java_i64_of_double(d - whole >= 0.5 ? whole + 1 : whole);
}

int32_t java_round_float(float f)
{
    double whole = floor((double)f);
    return java_i32_of_double((double)f - whole >= 0.5 ? whole + 1 : whole);
}

static void print_java(double d, bool is_float, struct buf *out)
{
    if (d != d) {
        buf_put_str(out, "NaN");
        return;
    }
    if (signbit(d))
        buf_u8(out, '-');
    d = fabs(d);
    if (isinf(d)) {
        buf_put_str(out, "Infinity");
        return;
    }
    if (d == 0) {
        buf_put_str(out, "0.0");
        return;
    }
    struct java_digits s;
    java_digits_of(d, is_float, &s);
    if (s.exponent >= -3 && s.exponent < 7) {
        int point = s.exponent + 1; /* digits before the point */
        if (point <= 0) {
            buf_put_str(out, "0.");
            for (int i = point; i < 0; i++)
                buf_u8(out, '0');
        }
        for (int i = 0; i < s.count || i < point; i++) {
            if (i == point && point > 0)
                buf_u8(out, '.');
            buf_u8(out, (uint8_t)(i < s.count ? s.digits[i] : '0'));
        }
        if (point >= s.count)
            buf_put_str(out, ".0");
        return;
    }
    buf_u8(out, (uint8_t)s.digits[0]);
    buf_u8(out, '.');
    if (s.count == 1)
        buf_u8(out, '0');
    else
        buf_put(out, s.digits + 1, (size_t)s.count - 1);
    buf_printf(out, "E%d", s.exponent);
}

void java_print_double(double d, struct buf *out)
{
    print_java(d, false, out);
}

void java_print_float(float f, struct buf *out)
{
    print_java((double)f, true, out);
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_hex(uint8_t c)
{
    return hex_digit(c) >= 0;
}

static size_t skip_while(struct bytes s, size_t at, bool (*of_class)(uint8_t))
{
    while (at < s.n && of_class(s.p[at]))
        at++;
    return at;
}

/* [sign] exponent digits after the letter at `at`; 0 when there are none. */
static size_t skip_exponent(struct bytes s, size_t at)
{
    at++;
    if (at < s.n && (s.p[at] == '+' || s.p[at] == '-'))
        at++;
    size_t end = skip_while(s, at, is_digit);
    return end > at ? end : 0;
}

/* Where the number in s ends by Java's grammar (Double.valueOf), 0 when there is none. */
static size_t scan_number(struct bytes s)
{
    size_t at = 0;
    bool hex = s.n >= 2 && s.p[0] == '0' && (s.p[1] | 0x20) == 'x';
    bool (*of_class)(uint8_t) = hex ? is_hex : is_digit;
    if (hex)
        at = 2;
    size_t whole = skip_while(s, at, of_class), digits = whole - at;
    at = whole;
    if (at < s.n && s.p[at] == '.') {
        size_t end = skip_while(s, at + 1, of_class);
        digits += end - at - 1;
        at = end;
    }
    if (digits == 0)
        return 0;
    uint8_t letter = hex ? 'p' : 'e';
    if (at < s.n && (s.p[at] | 0x20) == letter)
        return skip_exponent(s, at);
    return hex ? 0 : at;
}

static bool parse_java(struct bytes text, bool is_float, double *out)
{
    while (text.n > 0 && text.p[0] <= ' ')
        text = bytes_skip(text, 1);
    while (text.n > 0 && text.p[text.n - 1] <= ' ')
        text.n--;
    bool negative = false;
    if (text.n > 0 && (text.p[0] == '-' || text.p[0] == '+')) {
        negative = text.p[0] == '-';
        text = bytes_skip(text, 1);
    }
    double d;
    if (bytes_equal_str(text, "NaN")) {
        d = (double)NAN;
        negative = false;
    } else if (bytes_equal_str(text, "Infinity")) {
        d = (double)INFINITY;
    } else {
        size_t end = scan_number(text);
        if (end == 0)
            return false;
        if (end + 1 == text.n && strchr("fFdD", text.p[end]) != NULL && text.p[end] != 0)
            text.n--;
        if (end != text.n)
            return false;
        char small[128], *s = text.n < sizeof small ? small : xmalloc(text.n + 1);
        memcpy(s, text.p, text.n);
        s[text.n] = 0;
        d = is_float ? (double)strtof(s, NULL) : strtod(s, NULL);
        if (s != small)
            free(s);
    }
    *out = negative ? -d : d;
    return true;
}

bool java_parse_double(struct bytes text, double *out)
{
    return parse_java(text, false, out);
}

bool java_parse_float(struct bytes text, float *out)
{
    double d;
    if (!parse_java(text, true, &d))
        return false;
    *out = (float)d;
    return true;
}
