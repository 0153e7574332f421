/* See key_form.h. */
#include "cql/types/key_form.h"

#include "cql/types/big.h"

/* Decimals up to so many bytes, and what is restored from them, have forms of their own; larger
 * ones are kept whole. */
enum { DECIMAL_BYTES_MAX = 1024, DIGITS_MORE_MAX = 2500 };

enum { FORM_AS_KEY, FORM_WHOLE };

bool type_key_tells(const struct type *t)
{
    switch (t->id) {
    case TYPE_BOOLEAN:
    case TYPE_DECIMAL:
    case TYPE_DOUBLE:
    case TYPE_FLOAT:
    case TYPE_VARINT:
    case TYPE_TUPLE:
    case TYPE_UDT: return false;
    case TYPE_CUSTOM: return !t->is_ordered;
    case TYPE_VECTOR:
        /* The lengths of elements may take more bytes than they need. */
        return type_fixed_length(t->params[0]) >= 0 && type_key_tells(t->params[0]);
    default:
        for (size_t i = 0; i < t->params_count; i++)
            if (!type_key_tells(t->params[i]))
                return false;
        return true;
    }
}

bool type_path_tells(const struct type *t)
{
    return t->id == TYPE_BOOLEAN || t->id == TYPE_VARINT || type_key_tells(t);
}

struct bytes key_canonical(const struct type *t, struct bytes v, struct arena *a)
{
    struct buf key = buf_in(a);
    struct bytes back;
    type_key_encode(t, v, false, &key);
    struct cur c = cur_of(buf_bytes(&key));
    return type_key_decode(t, false, &c, a, &back) == OK ? back : v;
}

/* True if v has the bytes that its key gives back. */
static bool is_told(const struct type *t, struct bytes v)
{
    struct arena a;
    arena_init(&a, 0);
    bool told = bytes_equal(key_canonical(t, v, &a), v);
    arena_free(&a);
    return told;
}

static bool is_usual(const struct type *t, struct bytes v)
{
    switch (t->id) {
    case TYPE_BOOLEAN: return v.n == 1 && v.p[0] <= 1;
    case TYPE_FLOAT: return v.n == 4 && (load_be32(v.p) & INT32_MAX) <= 0x7F800000;
    case TYPE_DOUBLE: return v.n == 8 && (load_be64(v.p) & INT64_MAX) <= 0x7FF0000000000000;
    case TYPE_VARINT: return varint_stripped(v).n == v.n;
    default: return v.n == 0;
    }
}

/* How many digits behind the point v has that the key does not give back. False if that alone does
 * not make v of it. */
static bool digits_more(struct bytes v, int64_t *out)
{
    struct bytes number = bytes_skip(v, v.n < 4 ? v.n : 4);
    int64_t x, scale = decimal_scale(v), zeros = 0;
    if (number.n == 0 || v.n > DECIMAL_BYTES_MAX || varint_stripped(number).n != number.n)
        return false;
    if (varint_fits_i64(number, &x)) {
        for (; x != 0 && x % 10 == 0; x /= 10)
            zeros++;
        *out = x == 0 ? scale : scale - zeros < INT32_MIN ? scale - INT32_MIN : zeros;
        return true;
    }
    struct decimal d;
    decimal_init(&d, v);
    decimal_strip(&d);
    *out = scale - d.scale;
    decimal_clear(&d);
    return true;
}

void key_form_put(const struct type *t, struct bytes v, struct buf *out)
{
    int64_t more;
    if (t->id == TYPE_DECIMAL && digits_more(v, &more)) {
        uint64_t zigzag = (uint64_t)more << 1 ^ (uint64_t)(more >> 63);
        buf_varint(out, more ? 1 + zigzag : FORM_AS_KEY);
    } else if (is_usual(t, v) || type_key_tells(t) || is_told(t, v)) {
        buf_u8(out, FORM_AS_KEY);
    } else {
        buf_u8(out, FORM_WHOLE);
        buf_lstr(out, v);
    }
}

struct bytes key_forms_trimmed(struct bytes forms)
{
    struct cur c = cur_of(forms);
    const uint8_t *end = c.p;
    while (!cur_at_end(&c)) {
        bool is_zero = *c.p == FORM_AS_KEY;
        key_form_skip(&c);
        if (!is_zero)
            end = c.p;
    }
    return end == forms.p ? BYTES_NULL : bytes_of(forms.p, (size_t)(end - forms.p));
}

static err_t take_digits(int64_t more, struct arena *a, struct bytes *v)
{
    int64_t scale = decimal_scale(*v) + more, x;
    bool is_zero = decimal_sign(*v) == 0;
    if (scale != (int32_t)scale || (!is_zero && (more < 0 || more > DIGITS_MORE_MAX)))
        return ERR_CORRUPT;
    if (!varint_fits_i64(bytes_skip(*v, 4), &x))
        return decimal_set_scale(*v, (int32_t)scale, ROUND_DOWN, a, v, NULL);
    for (int64_t i = 0; x != 0 && i < more; i++)
        if (__builtin_mul_overflow(x, 10, &x))
            return decimal_set_scale(*v, (int32_t)scale, ROUND_DOWN, a, v, NULL);
    *v = decimal_of_i64(a, x, (int32_t)scale);
    return OK;
}

err_t key_form_take(const struct type *t, struct cur *forms, struct arena *a, struct bytes *v)
{
    if (cur_at_end(forms))
        return forms->bad ? ERR_CORRUPT : OK;
    uint64_t form = cur_varint(forms);
    if (form == FORM_AS_KEY)
        return forms->bad ? ERR_CORRUPT : OK;
    if (form == FORM_WHOLE) {
        *v = cur_lstr(forms);
        return forms->bad || type_validate(t, *v, NULL) != OK ? ERR_CORRUPT : OK;
    }
    uint64_t zigzag = form - 1;
    if (t->id != TYPE_DECIMAL || v->n < 4 || zigzag > UINT32_MAX * UINT64_C(2) + 1)
        return ERR_CORRUPT;
    return take_digits((int64_t)(zigzag >> 1) ^ -(int64_t)(zigzag & 1), a, v);
}

void key_form_skip(struct cur *forms)
{
    if (!cur_at_end(forms) && cur_varint(forms) == FORM_WHOLE)
        cur_lstr(forms);
}
