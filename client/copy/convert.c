/* Cells of native types and whole rows; collections and their kin are in convert_composite.c,
 * timestamps in convert_time.c.
 *
 * Numbers take what Python's int(), float() and Decimal() take: blanks around, a plus sign, single
 * underscores between digits. */
#include "client/copy/convert_priv.h"

#include "client/copy/csv.h"
#include "cql/base/ascii.h"
#include "cql/base/utf8.h"
#include "cql/types/calendar.h"
#include "cql/types/value.h"

#include <math.h>

#define SPACES " \t\n\v\f\r\x1c\x1d\x1e\x1f"

struct bytes text_trim(struct bytes text)
{
    return ascii_trim(text, SPACES);
}

/* text with each occurrence of what replaced by by. */
static struct bytes replaced(struct bytes text, struct bytes what, struct bytes by,
                             struct arena *scratch)
{
    if (what.n == 0 || text.n < what.n)
        return text;
    struct buf out = buf_in(scratch);
    for (size_t i = 0; i < text.n;) {
        if (text.n - i >= what.n && memcmp(text.p + i, what.p, what.n) == 0) {
            buf_put_bytes(&out, by);
            i += what.n;
        } else {
            buf_u8(&out, text.p[i++]);
        }
    }
    return buf_bytes(&out);
}

/* Takes digits with single underscores between them off *text and appends them without; how
 * many. */
static size_t take_digits(struct bytes *text, struct buf *out)
{
    size_t n = 0;
    while (text->n) {
        uint8_t c = text->p[0];
        if (c >= '0' && c <= '9') {
            buf_u8(out, c);
            n++;
        } else if (c != '_' || n == 0 || text->n < 2 || text->p[1] < '0' || text->p[1] > '9') {
            break;
        }
        *text = bytes_skip(*text, 1);
    }
    return n;
}

static bool take_sign(struct bytes *text, struct buf *out)
{
    if (text->n == 0 || (text->p[0] != '-' && text->p[0] != '+'))
        return false;
    if (text->p[0] == '-')
        buf_u8(out, '-');
    *text = bytes_skip(*text, 1);
    return true;
}

/* A decimal number in plain form ("-12.5e3") from a Python one; null when it is none. */
static struct bytes plain_decimal(struct bytes text, struct arena *scratch)
{
    struct buf out = buf_in(scratch);
    buf_reserve(&out, text.n + 2);
    take_sign(&text, &out);
    size_t whole = take_digits(&text, &out), fraction = 0;
    if (whole == 0)
        buf_u8(&out, '0');
    if (text.n && text.p[0] == '.') {
        text = bytes_skip(text, 1);
        size_t dot = out.n;
        buf_u8(&out, '.');
        fraction = take_digits(&text, &out);
        if (fraction == 0)
            out.n = dot;
    }
    if (whole + fraction == 0)
        return BYTES_NULL;
    if (text.n && (text.p[0] == 'e' || text.p[0] == 'E')) {
        text = bytes_skip(text, 1);
        buf_u8(&out, 'e');
        take_sign(&text, &out);
        if (take_digits(&text, &out) == 0)
            return BYTES_NULL;
    }
    return text.n ? BYTES_NULL : buf_bytes(&out);
}

/* Most integers: optional sign, up to 18 digits, nothing else. */
static bool short_integer(struct bytes text, int64_t *out)
{
    size_t i = text.n && text.p[0] == '-' ? 1 : 0;
    if (text.n == i || text.n - i > 18)
        return false;
    int64_t x = 0;
    for (size_t k = i; k < text.n; k++) {
        unsigned digit = (unsigned)text.p[k] - '0';
        if (digit > 9)
            return false;
        x = x * 10 + (int64_t)digit;
    }
    *out = i ? -x : x;
    return true;
}

static err_t store_integer(const struct conversion *c, const struct type *t, int64_t x,
                           struct buf *out)
{
    static const struct {
        int64_t min, max;
        uint8_t bytes;
    } limits[TYPE_COUNT] = {
        [TYPE_TINYINT] = {INT8_MIN, INT8_MAX, 1},   [TYPE_SMALLINT] = {INT16_MIN, INT16_MAX, 2},
        [TYPE_INT] = {INT32_MIN, INT32_MAX, 4},     [TYPE_BIGINT] = {INT64_MIN, INT64_MAX, 8},
        [TYPE_COUNTER] = {INT64_MIN, INT64_MAX, 8},
    };
    if (x < limits[t->id].min || x > limits[t->id].max)
        return fail_set(c->fail, ERR_INVALID, "a %s must be between %lld and %lld",
                        t->id == TYPE_TINYINT    ? "tinyint"
                        : t->id == TYPE_SMALLINT ? "smallint"
                                                 : "int",
                        (long long)limits[t->id].min, (long long)limits[t->id].max);
    size_t length = limits[t->id].bytes;
    uint8_t raw[8];
    store_be64(raw, (uint64_t)x);
    buf_put(out, raw + 8 - length, length);
    return OK;
}

/* Without a fraction of zeros: programs that keep a column with nulls as floating-point numbers
 * write 2.0 for 2. */
static struct bytes whole_number(const struct conversion *c, struct bytes text)
{
    struct bytes sep = c->options->decimal_sep;
    size_t n = text.n;
    while (n && text.p[n - 1] == '0')
        n--;
    if (n == text.n || sep.n == 0 || n <= sep.n || memcmp(text.p + n - sep.n, sep.p, sep.n) != 0 ||
        text.p[n - sep.n - 1] < '0' || text.p[n - sep.n - 1] > '9')
        return text;
    return bytes_of(text.p, n - sep.n);
}

static err_t convert_integer(const struct conversion *c, const struct type *t, struct bytes text,
                             struct buf *out)
{
    struct bytes given = text;
    int64_t x;
    if (c->options->thousands_sep.n)
        text = replaced(text, c->options->thousands_sep, bytes_str(""), c->scratch);
    text = text_trim(text);
    if (t->id != TYPE_VARINT && short_integer(text, &x))
        return store_integer(c, t, x, out);
    text = whole_number(c, text);
    struct buf digits = buf_in(c->scratch);
    buf_reserve(&digits, text.n + 1);
    take_sign(&text, &digits);
    if (take_digits(&text, &digits) == 0 || text.n)
        return fail_set(c->fail, ERR_INVALID, "invalid literal for int() with base 10: '%.*s'",
                        BYTES_FMT(given));
    struct bytes v;
    if (t->id == TYPE_VARINT) {
        TRY(type_from_text(t, buf_bytes(&digits), c->scratch, &v, c->fail));
    } else {
        const struct type *wide = type_native(TYPE_BIGINT);
        if (type_from_text(wide, buf_bytes(&digits), c->scratch, &v, NULL) != OK)
            return fail_set(c->fail, ERR_INVALID, "the number is too large");
        return store_integer(c, t, value_i64(v), out);
    }
    buf_put_bytes(out, v);
    return OK;
}

/* inf, infinity, nan with a sign; NaN when it is none of them and *known is false. */
static double named_float(struct bytes text, bool *known)
{
    double sign = 1;
    if (text.n && (text.p[0] == '-' || text.p[0] == '+')) {
        sign = text.p[0] == '-' ? -1 : 1;
        text = bytes_skip(text, 1);
    }
    *known = true;
    if (bytes_equal_nocase(text, bytes_str("inf")) ||
        bytes_equal_nocase(text, bytes_str("infinity")))
        return sign * INFINITY;
    *known = bytes_equal_nocase(text, bytes_str("nan"));
    return copysign(NAN, sign);
}

static struct bytes without_separators(const struct conversion *c, struct bytes text)
{
    text = replaced(text, c->options->thousands_sep, bytes_str(""), c->scratch);
    if (!bytes_equal_str(c->options->decimal_sep, "."))
        text = replaced(text, c->options->decimal_sep, bytes_str("."), c->scratch);
    return text_trim(text);
}

static err_t convert_float(const struct conversion *c, const struct type *t, struct bytes given,
                           struct buf *out)
{
    struct bytes text = without_separators(c, given);
    bool known;
    double x = named_float(text, &known);
    bool finite = !known;
    if (!known) {
        struct bytes plain = plain_decimal(text, c->scratch), v;
        if (plain.p == NULL ||
            type_from_text(type_native(TYPE_DOUBLE), plain, c->scratch, &v, NULL) != OK)
            return fail_set(c->fail, ERR_INVALID, "could not convert string to float: '%.*s'",
                            BYTES_FMT(given));
        x = value_double(v);
        finite = !isinf(x);
    }
    if (t->id == TYPE_DOUBLE) {
        uint64_t bits;
        memcpy(&bits, &x, 8);
        buf_be64(out, bits);
        return OK;
    }
    float narrow = (float)x;
    if (finite && isinf(narrow))
        return fail_set(c->fail, ERR_INVALID, "float too large to pack with f format");
    uint32_t bits;
    memcpy(&bits, &narrow, 4);
    buf_be32(out, bits);
    return OK;
}

static err_t convert_decimal(const struct conversion *c, const struct type *t, struct bytes given,
                             struct buf *out)
{
    struct bytes v, plain = plain_decimal(without_separators(c, given), c->scratch);
    if (plain.p == NULL || type_from_text(t, plain, c->scratch, &v, NULL) != OK)
        return fail_set(c->fail, ERR_INVALID, "invalid decimal: '%.*s'", BYTES_FMT(given));
    buf_put_bytes(out, v);
    return OK;
}

/* 0x and pairs of digits, blanks between pairs allowed. */
static err_t convert_blob(const struct conversion *c, struct bytes text, struct buf *out)
{
    size_t start = out->n;
    if (text.n == 0)
        return OK;
    if (text.n < 2 || text.p[0] != '0' || (text.p[1] | 0x20) != 'x')
        return fail_set(c->fail, ERR_INVALID, "a blob must start with 0x");
    for (size_t i = 2; i < text.n;) {
        if (memchr(SPACES, text.p[i], sizeof SPACES - 1)) {
            i++;
            continue;
        }
        int high = hex_digit(text.p[i]), low = i + 1 < text.n ? hex_digit(text.p[i + 1]) : -1;
        if (high < 0 || low < 0) {
            out->n = start;
            return fail_set(c->fail, ERR_INVALID,
                            "non-hexadecimal number found in fromhex() arg at position %zu",
                            high < 0 ? i - 2 : i - 1);
        }
        buf_u8(out, (uint8_t)(high << 4 | low));
        i += 2;
    }
    return OK;
}

/* 32 digits with any hyphens, in braces or after "urn:uuid:". */
static err_t convert_uuid(const struct conversion *c, struct bytes text, struct buf *out)
{
    uint8_t uuid[16];
    unsigned n = 0;
    if (bytes_starts_with(text, bytes_str("urn:uuid:")))
        text = bytes_skip(text, 9);
    while (text.n && (text.p[0] == '{' || text.p[0] == '}'))
        text = bytes_skip(text, 1);
    while (text.n && (text.p[text.n - 1] == '{' || text.p[text.n - 1] == '}'))
        text.n--;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '-')
            continue;
        int digit = hex_digit(text.p[i]);
        if (digit < 0 || n == 32)
            return fail_set(c->fail, ERR_INVALID, "badly formed hexadecimal UUID string");
        uuid[n / 2] = (uint8_t)(n % 2 ? uuid[n / 2] | digit : digit << 4);
        n++;
    }
    if (n != 32)
        return fail_set(c->fail, ERR_INVALID, "badly formed hexadecimal UUID string");
    buf_put(out, uuid, 16);
    return OK;
}

/* Yes, no and their kin: programs write booleans in more than one way, and none of these can mean
 * the other. */
static err_t convert_boolean(const struct conversion *c, struct bytes given, struct buf *out)
{
    static const char *const words[] = {"false", "true", "0",   "1",  "no", "yes",
                                        "f",     "t",    "off", "on", "n",  "y"};
    struct bytes text = text_trim(given);
    if (bytes_equal_nocase(text, c->options->bool_true) ||
        bytes_equal_nocase(text, c->options->bool_false)) {
        buf_u8(out, bytes_equal_nocase(text, c->options->bool_true));
        return OK;
    }
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (bytes_equal_nocase(text, bytes_str(words[i]))) {
            buf_u8(out, i & 1);
            return OK;
        }
    return fail_set(c->fail, ERR_INVALID, "'%.*s' is neither %.*s nor %.*s (BOOLSTYLE)",
                    BYTES_FMT(given), BYTES_FMT(c->options->bool_true),
                    BYTES_FMT(c->options->bool_false));
}

/* The code point that an escape at the start of text stands for, and the escape's length; 0: it is
 * none. */
static size_t escape_read(struct bytes text, uint32_t *code_point)
{
    static const char names[] = "\\ntr", meant[] = "\\\n\t\r";
    if (text.n < 2 || text.p[0] != '\\')
        return 0;
    for (int i = 0; i < 4; i++)
        if (text.p[1] == (uint8_t)names[i]) {
            *code_point = (uint8_t)meant[i];
            return 2;
        }
    int high = text.n >= 4 && text.p[1] == 'x' ? hex_digit(text.p[2]) : -1;
    int low = high >= 0 ? hex_digit(text.p[3]) : -1;
    if (low < 0)
        return 0;
    *code_point = (uint32_t)(high << 4 | low);
    return 4;
}

/* A text as cqlsh shows it, back as it was: see client/format/text.c. */
static struct bytes without_escapes(struct bytes text, struct arena *scratch)
{
    if (text.n == 0 || memchr(text.p, '\\', text.n) == NULL)
        return text;
    struct buf out = buf_in(scratch);
    for (size_t i = 0; i < text.n;) {
        uint32_t c;
        size_t n = escape_read(bytes_skip(text, i), &c);
        if (n == 0) {
            buf_u8(&out, text.p[i++]);
            continue;
        }
        utf8_put(&out, c);
        i += n;
    }
    return buf_bytes(&out);
}

/* H:M:S[.fraction of up to nine digits]; second 60 and 61 roll over, as Python's do. */
static err_t convert_time_of_day(const struct conversion *c, struct bytes text, struct buf *out)
{
    const uint8_t *dot = text.n ? memchr(text.p, '.', text.n) : NULL;
    struct bytes clock = dot ? bytes_of(text.p, (size_t)(dot - text.p)) : text;
    struct bytes fraction = dot ? bytes_of(dot + 1, text.n - clock.n - 1) : bytes_str("0");
    int64_t parts[3] = {0}, nanos = 0;
    unsigned part = 0, digits = 0;
    bool ok = fraction.n >= 1 && fraction.n <= 9;
    for (size_t i = 0; ok && i < clock.n; i++) {
        if (clock.p[i] == ':') {
            ok = digits != 0 && ++part < 3;
            digits = 0;
        } else {
            ok = clock.p[i] >= '0' && clock.p[i] <= '9' && ++digits <= 2;
            parts[part] = parts[part] * 10 + (clock.p[i] - '0');
        }
    }
    for (size_t i = 0; ok && i < 9; i++) {
        uint8_t digit = i < fraction.n ? fraction.p[i] : '0';
        ok = digit >= '0' && digit <= '9';
        nanos = nanos * 10 + (digit - '0');
    }
    if (!ok || part != 2 || digits == 0 || parts[0] > 23 || parts[1] > 59 || parts[2] > 61)
        return fail_set(c->fail, ERR_INVALID, "can't interpret '%.*s' as a time", BYTES_FMT(text));
    int64_t total = ((parts[0] * 60 + parts[1]) * 60 + parts[2]) * INT64_C(1000000000) + nanos;
    if (total >= NANOS_PER_DAY)
        return fail_set(c->fail, ERR_INVALID, "can't interpret '%.*s' as a time", BYTES_FMT(text));
    buf_be64(out, (uint64_t)total);
    return OK;
}

static err_t convert_text(const struct conversion *c, const struct type *t, struct bytes text,
                          struct buf *out)
{
    if (c->options->text_escapes)
        text = without_escapes(text, c->scratch);
    TRY(type_validate(t, text, c->fail));
    buf_put_bytes(out, text);
    return OK;
}

/* An address, not a name, as cqlsh has no server look names up; one of IPv4 that is written as one
 * of IPv6 (::ffff:1.2.3.4) stays the latter. */
static err_t convert_inet(const struct conversion *c, struct bytes given, struct buf *out)
{
    static const uint8_t mapped[12] = {[10] = 0xFF, [11] = 0xFF};
    struct bytes v, text = text_trim(given);
    if (bytes_equal_nocase(text, bytes_str("localhost")) ||
        type_from_text(type_native(TYPE_INET), text, c->scratch, &v, NULL) != OK)
        return fail_set(c->fail, ERR_INVALID, "can't interpret '%.*s' as an inet address",
                        BYTES_FMT(given));
    if (v.n == 4 && memchr(text.p, ':', text.n) != NULL)
        buf_put(out, mapped, sizeof mapped);
    buf_put_bytes(out, v);
    return OK;
}

static err_t convert_duration(const struct conversion *c, struct bytes given, struct buf *out)
{
    struct bytes v;
    if (type_from_text(type_native(TYPE_DURATION), text_trim(given), c->scratch, &v, NULL) != OK)
        return fail_set(c->fail, ERR_INVALID, "can't interpret '%.*s' as a duration",
                        BYTES_FMT(given));
    buf_put_bytes(out, v);
    return OK;
}

err_t convert_value(const struct conversion *c, const struct type *t, struct bytes text,
                    struct buf *out)
{
    switch (t->id) {
    case TYPE_TINYINT:
    case TYPE_SMALLINT:
    case TYPE_INT:
    case TYPE_BIGINT:
    case TYPE_COUNTER:
    case TYPE_VARINT: return convert_integer(c, t, text, out);
    case TYPE_FLOAT:
    case TYPE_DOUBLE: return convert_float(c, t, text, out);
    case TYPE_DECIMAL: return convert_decimal(c, t, text, out);
    case TYPE_BOOLEAN: return convert_boolean(c, text, out);
    case TYPE_TEXT:
    case TYPE_ASCII: return convert_text(c, t, text, out);
    case TYPE_BLOB: return convert_blob(c, text_trim(text), out);
    case TYPE_UUID:
    case TYPE_TIMEUUID: return convert_uuid(c, text_trim(text), out);
    case TYPE_TIMESTAMP: return convert_timestamp(c, text, out);
    case TYPE_DATE: return convert_date(c, text_trim(text), out);
    case TYPE_TIME: return convert_time_of_day(c, text_trim(text), out);
    case TYPE_INET: return convert_inet(c, text, out);
    case TYPE_DURATION: return convert_duration(c, text, out);
    case TYPE_LIST:
    case TYPE_SET:
    case TYPE_MAP:
    case TYPE_TUPLE:
    case TYPE_UDT:
    case TYPE_VECTOR: return convert_composite(c, t, text, out);
    case TYPE_EMPTY:
    case TYPE_CUSTOM:
    case TYPE_COUNT: break;
    }
    return fail_set(c->fail, ERR_INVALID, "values of this type cannot be read from text");
}

/* Returns the first character that looks like a space or like nothing, and is neither; or 0. */
static uint32_t first_invisible(struct bytes text)
{
    uint32_t c;
    for (size_t n; text.n && (n = utf8_read(text.p, text.n, &c)); text = bytes_skip(text, n))
        if (c == 0xA0 || c == 0xAD || (c >= 0x2000 && c <= 0x200F) ||
            (c >= 0x2028 && c <= 0x202F) || (c >= 0x205F && c <= 0x206F) || c == 0x3000 ||
            c == 0xFEFF)
            return c;
    return 0;
}

err_t convert_cell(const struct convert *options, const struct type *t, struct bytes cell,
                   bool quoted, struct arena *scratch, struct buf *out, bool *null,
                   struct fail *fail)
{
    struct conversion c = {options, scratch, fail};
    size_t start = out->n;
    bool like_null = bytes_equal(cell, options->null_text);
    *null = like_null && !quoted;
    if (*null)
        return OK;
    if (options->escaped_formulas)
        cell = csv_unescape_formula(cell);
    err_t err = convert_value(&c, t, cell, out);
    if (err == OK) {
        /* Whatever the server would refuse (a timeuuid that is none) is found here, where it costs
         * one row. */
        if (t->id != TYPE_TIMEUUID)
            return OK;
        err = type_validate(t, bytes_of(out->p + start, out->n - start), fail);
        if (err == OK)
            return OK;
    }
    out->n = start;
    if (cell.n == 0 || like_null) { /* of a type that has no such value */
        *null = true;
        return OK;
    }
    if (fail == NULL)
        return err;
    uint32_t invisible = first_invisible(cell);
    if (invisible)
        fail_set(fail, ERR_INVALID, "%.*s (it has the invisible character U+%04X)",
                 BYTES_FMT(fail->message), invisible);
    return fail_set(fail, ERR_INVALID, "Failed to parse %.*s : %.*s", BYTES_FMT(cell),
                    BYTES_FMT(fail->message));
}

static err_t null_key(const struct convert *c, struct bytes column, struct fail *fail)
{
    return fail_set(fail, ERR_INVALID, "Cannot insert null value for primary key column '%.*s'.%s",
                    BYTES_FMT(column),
                    c->null_text.n ? ""
                                   : " If you want to insert empty strings, consider using the "
                                     "WITH NULL=<marker> option for COPY.");
}

err_t convert_row(const struct convert *c, const struct convert_column *columns, uint32_t count,
                  const struct bytes *cells, const bool *quoted, uint32_t cells_count,
                  struct arena *scratch, struct buf *out, struct fail *fail)
{
    size_t start = out->n;
    if (cells_count != count)
        return fail_set(fail, ERR_INVALID, "Invalid row length %u should be %u", cells_count,
                        count);
    for (uint32_t i = 0; i < count; i++)
        if (columns[i].primary_key && !quoted[i] && bytes_equal(cells[i], c->null_text))
            return null_key(c, columns[i].name, fail);
    for (uint32_t i = 0; i < count; i++) {
        size_t length_at = out->n;
        bool null;
        buf_be32(out, 0);
        err_t err =
            convert_cell(c, columns[i].type, cells[i], quoted[i], scratch, out, &null, fail);
        if (err == OK && null && columns[i].primary_key)
            err = null_key(c, columns[i].name, fail);
        if (err != OK) {
            out->n = start;
            if (fail)
                fail->name = columns[i].name;
            return err;
        }
        store_be32(out->p + length_at,
                   null ? UINT32_C(0xFFFFFFFF) : (uint32_t)(out->n - length_at - 4));
    }
    return OK;
}
