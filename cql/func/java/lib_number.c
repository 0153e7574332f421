/* The code of lib_number.def. */
#include "cql/func/java/java_priv.h"
#include "cql/types/number.h"

#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdlib.h>

/* --- Parsing ---------------------------------------------------------------------------------- */

static _Noreturn void no_number(struct machine *m, struct value s, int64_t radix)
{
    struct bytes text = java_utf8(m, s);
    struct bytes under =
        radix == 10 ? bytes_str("") : arena_printf(m->heap, " under radix %d", (int)radix);
    java_throw(m, "java.lang.NumberFormatException: For input string: \"%.*s\"%.*s",
               BYTES_FMT(text), BYTES_FMT(under));
}

/* Returns the sign and the digits, which may be those of any script, in ASCII. */
static const char *ascii_digits(struct machine *m, struct value s, int64_t radix)
{
    char *digits = java_alloc(m, s.o->count + 1, 1), *p = digits;
    bool has_sign = s.o->count > 1 && (s.o->chars[0] == '-' || s.o->chars[0] == '+');
    if (has_sign && s.o->chars[0] == '-')
        *p++ = '-';
    for (uint32_t i = has_sign; i < s.o->count; i++) {
        int digit = java_digit(s.o->chars[i], radix);
        if (digit < 0)
            no_number(m, s, radix);
        *p++ = (char)(digit < 10 ? '0' + digit : 'a' + digit - 10);
    }
    if (p == digits)
        no_number(m, s, radix);
    return digits;
}

static struct value parse_whole(struct machine *m, struct value s, enum kind kind, int64_t radix)
{
    const char *digits = ascii_digits(m, s, radix);
    if (kind == K_BIGINT)
        return java_big_of_digits(m, digits, (int)radix);
    errno = 0;
    int64_t i = strtoll(digits, NULL, (int)radix);
    if (errno || (kind != K_LONG && i != (int32_t)i))
        no_number(m, s, radix);
    if (java_convert(LONG(i), kind).i != i)
        java_throw(m, "java.lang.NumberFormatException: Value out of range. Value:\"%s\" Radix:%d",
                   digits, (int)radix);
    return whole(kind, i);
}

struct value java_parse(struct machine *m, struct value s, enum kind kind, int64_t radix)
{
    if (s.kind == K_NULL)
        java_throw(m, "java.lang.NumberFormatException: Cannot parse null string");
    java_spend(m, 10 + s.o->count * 8ull);
    if (kind <= K_LONG || kind == K_BIGINT)
        return parse_whole(m, s, kind, radix);
    struct bytes text = java_utf8(m, s), b;
    double d;
    float f;
    if (kind == K_FLOAT && java_parse_float(text, &f))
        return FLOAT(f);
    if (kind == K_DOUBLE && java_parse_double(text, &d))
        return DOUBLE(d);
    if (kind == K_DECIMAL && decimal_parse(text, m->heap, &b))
        return java_of_bytes(m, kind, b);
    if (kind != K_DECIMAL && text.n == 0)
        java_throw(m, "java.lang.NumberFormatException: empty String");
    no_number(m, s, radix);
}

static struct value says_true(struct machine *m, struct value s)
{
    return BOOL(bytes_equal_nocase(java_utf8(m, TEXT(s)), bytes_str("true")));
}

/* --- Arithmetic ------------------------------------------------------------------------------- */

static struct value number_as(struct machine *m, struct value v, enum kind kind)
{
    if (kind_is_number(v.kind))
        return java_convert(v, kind);
    if (kind >= K_FLOAT)
        return java_parse(m, TEXT(v), kind, 10);
    if (v.kind == K_DECIMAL)
        v = java_unscaled(m, java_rescaled(m, v, 0, MODE_DOWN));
    return java_convert(LONG(varint_i64(v.o->bytes)), kind);
}

struct value java_extreme(struct machine *m, const struct value *v, int sign)
{
    if ((v[0].kind == K_FLOAT || v[0].kind == K_DOUBLE) && (isnan(v[0].d) || isnan(v[1].d)))
        return v[!isnan(v[0].d)];
    return v[java_compare(m, v[0], v[1]) * sign < 0];
}

static int64_t floored(struct machine *m, const struct value *v, bool rest)
{
    int64_t x = v[0].i, y = v[1].i;
    if (y == 0)
        java_throw(m, "java.lang.ArithmeticException: / by zero");
    if (y == -1)
        return rest ? 0 : (int64_t)-(uint64_t)x;
    bool below = x % y && (x < 0) != (y < 0);
    return rest ? x % y + (below ? y : 0) : x / y - below;
}

/* The result has the kind of x. */
static struct value exactly(struct machine *m, char sign, struct value x, struct value y)
{
    int64_t r;
    bool overflows = sign == '+'   ? __builtin_add_overflow(x.i, y.i, &r)
                     : sign == '-' ? __builtin_sub_overflow(x.i, y.i, &r)
                                   : __builtin_mul_overflow(x.i, y.i, &r);
    if (overflows || (x.kind == K_INT && r != (int32_t)r))
        java_throw(m, "java.lang.ArithmeticException: %s overflow",
                   x.kind == K_INT ? "integer" : "long");
    return whole(x.kind, r);
}

static uint64_t bits_of(struct value v)
{
    return v.kind == K_INT ? (uint32_t)v.i : (uint64_t)v.i;
}

static struct value unsigned_text(struct machine *m, struct value v, int radix)
{
    uint8_t *p = java_alloc(m, 9, 1);
    store_be64(p + 1, bits_of(v));
    return java_big_text(m, java_of_bytes(m, K_BIGINT, bytes_of(p, 9)), radix);
}

static struct value same_bits(struct machine *m, struct value v, enum type_id from, enum type_id to)
{
    return java_decode(m, type_native(to), java_encode(m, type_native(from), v));
}

/* --- Random ----------------------------------------------------------------------------------- */

/* The specification of java.util.Random fixes its generator, so a seed gives the same numbers. */
struct random {
    uint64_t seed;
    bool has_gaussian;
    double gaussian;
};
#define MULTIPLIER 0x5DEECE66Dull
#define SEED_MASK  ((1ull << 48) - 1)

static struct value seeded(struct value random, int64_t seed)
{
    *(struct random *)random.p = (struct random){.seed = ((uint64_t)seed ^ MULTIPLIER) & SEED_MASK};
    return random;
}

struct value java_new_random(struct machine *m)
{
    return seeded(pointer(K_RANDOM, java_alloc(m, 1, sizeof(struct random))),
                  (int64_t)prng_u64(m->call->env->random));
}

static uint32_t next_bits(struct random *r, int count)
{
    r->seed = (r->seed * MULTIPLIER + 11) & SEED_MASK;
    return (uint32_t)(r->seed >> (48 - count));
}

int32_t java_random_below(struct machine *m, struct value random, int64_t bound)
{
    if (bound <= 0)
        java_throw(m, "java.lang.IllegalArgumentException: bound must be positive");
    int64_t bits = next_bits(random.p, 31);
    if ((bound & (bound - 1)) == 0)
        return (int32_t)(bound * bits >> 31);
    while (bits - bits % bound + bound - 1 > INT32_MAX)
        bits = next_bits(random.p, 31);
    return (int32_t)(bits % bound);
}

static uint64_t next_long(struct random *r)
{
    uint64_t high = next_bits(r, 32);
    return (high << 32) + (uint64_t)(int32_t)next_bits(r, 32);
}

static double next_double(struct random *r)
{
    uint64_t high = next_bits(r, 26);
    return ldexp((double)((high << 27) + next_bits(r, 27)), -53);
}

/* The polar method, which gives two numbers at a time. */
static double next_gaussian(struct machine *m, struct random *r)
{
    r->has_gaussian = !r->has_gaussian;
    if (!r->has_gaussian)
        return r->gaussian;
    double x, y, square;
    do {
        java_spend(m, 2);
        x = 2 * next_double(r) - 1;
        y = 2 * next_double(r) - 1;
        square = x * x + y * y;
    } while (square >= 1 || square == 0);
    double factor = sqrt(-2 * log(square) / square);
    r->gaussian = y * factor;
    return x * factor;
}

static struct value next_bytes(struct machine *m, struct random *r, struct value array)
{
    size_t count = java_octets_of(m, array).n;
    uint8_t *p = java_octets_to_change(m, array.o);
    uint32_t bits = 0;
    java_spend(m, count / 16);
    for (size_t i = 0; i < count; i++, bits >>= 8) {
        bits = i % 4 ? bits : next_bits(r, 32);
        p[i] = (uint8_t)bits;
    }
    return NIL;
}

#define SUBJECT "cql/func/java/lib_number.def"
#define MEMBERS java_number_members
#include "cql/func/java/rows.def"
