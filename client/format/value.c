/* A value of any type as cqlsh shows it: the nested ones and the dispatch; numbers, times and text
 * are beside.
 *
 * What cqlsh prints follows from Python's values, not from CQL literals: a null inside of a tuple
 * or list is "None", sets and maps are in Python's order (order.c), a duration or date is never
 * quoted, a timestamp or inet inside of another value is. Bytes that are no value of their type
 * cannot come from a sound server; they are shown as a blob in the colour of errors. */
#include "client/format/format_priv.h"
#include "cql/types/number.h"
#include "cql/types/ops.h"

struct format_options format_options_default(void)
{
    return (struct format_options){
        .float_precision = 5,
        .double_precision = 5,
        .decimal_sep = bytes_str("."),
        .thousands_sep = bytes_str(""),
        .bool_true = bytes_str("True"),
        .bool_false = bytes_str("False"),
        .null_text = bytes_str("null"),
    };
}

static uint32_t paint_blob(struct painter *p, enum format_kind kind, struct bytes v)
{
    paint_begin(p, kind);
    buf_put_str(p->out, "0x");
    hex_print(v, p->out);
    paint_end(p);
    return (uint32_t)(2 + v.n * 2);
}

/* str() of a Python bytes object, its backslashes doubled: what cqlsh shows of a type that its
 * driver does not know. */
static uint32_t paint_python_bytes(struct painter *p, struct bytes v)
{
    bool single = v.n > 0 && memchr(v.p, '\'', v.n) != NULL && memchr(v.p, '"', v.n) == NULL;
    struct buf b = {0};
    buf_put_str(&b, single ? "b\"" : "b'");
    for (size_t i = 0; i < v.n; i++) {
        uint8_t c = v.p[i];
        if (c == '\\' || (c == '\'' && !single))
            buf_printf(&b, "\\%c", c);
        else if (c == '\t' || c == '\n' || c == '\r')
            buf_put_str(&b, c == '\t' ? "\\t" : c == '\n' ? "\\n" : "\\r");
        else if (c < 0x20 || c >= 0x7F)
            buf_printf(&b, "\\x%02x", c);
        else
            buf_u8(&b, c);
    }
    buf_u8(&b, single ? '"' : '\'');
    uint32_t columns = paint_text(p, FORMAT_TEXT, buf_bytes(&b), false);
    buf_free(&b);
    return columns;
}

static void put_hex_group(struct buf *out, uint16_t x)
{
    static const char hex[] = "0123456789abcdef";
    bool started = false;
    for (int shift = 12; shift >= 0; shift -= 4) {
        started |= (x >> shift & 15) != 0 || shift == 0;
        if (started)
            buf_u8(out, (uint8_t)hex[x >> shift & 15]);
    }
}

static void put_dotted(struct buf *out, const uint8_t *p)
{
    for (int i = 0; i < 4; i++) {
        if (i > 0)
            buf_u8(out, '.');
        digits_put(out, p[i], 0);
    }
}

/* The C library's choice: the first longest run of at least two zero groups as "::", the last four
 * bytes dotted in ::a.b.c.d and ::ffff:a.b.c.d. */
void inet_print(struct bytes v, struct buf *out)
{
    if (v.n == 4) {
        put_dotted(out, v.p);
        return;
    }
    int best = -1, best_length = 1;
    for (int i = 0; i < 8;) {
        int length = 0;
        while (i + length < 8 && load_be16(v.p + 2 * (i + length)) == 0)
            length++;
        if (length > best_length) {
            best = i;
            best_length = length;
        }
        i += length > 0 ? length : 1;
    }
    for (int i = 0; i < 8; i++) {
        if (best >= 0 && i >= best && i < best + best_length) {
            if (i == best)
                buf_u8(out, ':');
            continue;
        }
        if (i > 0)
            buf_u8(out, ':');
        bool mapped = best_length == 5 && load_be16(v.p + 10) == 0xFFFF;
        if (i == 6 && best == 0 && (best_length == 6 || mapped)) {
            put_dotted(out, v.p + 12);
            return;
        }
        put_hex_group(out, load_be16(v.p + 2 * i));
    }
    if (best >= 0 && best + best_length == 8)
        buf_u8(out, ':');
}

static uint32_t paint_inet(struct painter *p, struct bytes v, bool quote)
{
    if (v.n != 4 && v.n != 16) {
        p->bad = true;
        return 0;
    }
    paint_begin(p, FORMAT_INET);
    size_t from = p->out->n;
    if (quote)
        buf_u8(p->out, '\'');
    inet_print(v, p->out);
    if (quote)
        buf_u8(p->out, '\'');
    uint32_t columns = (uint32_t)(p->out->n - from);
    paint_end(p);
    return columns;
}

static uint32_t paint_uuid(struct painter *p, struct bytes v)
{
    paint_begin(p, FORMAT_UUID);
    uuid_print(v.p, p->out);
    paint_end(p);
    return 36;
}

/* An element, field or key. cqlsh leaves a null to str(): in a tuple it is Python's None. */
static uint32_t paint_inner(struct painter *p, const struct type *t, struct bytes v)
{
    if (!bytes_is_null(v))
        return paint_value(p, t, v, true);
    if (t->id == TYPE_BOOLEAN && p->o->csv && !p->o->exact) {
        buf_put_bytes(p->out, p->o->bool_false);
        return 0;
    }
    p->bad |= p->out->n > p->n_max;
    bool quoted = t->id == TYPE_INET || t->id == TYPE_TIMESTAMP;
    enum format_kind kind = t->id == TYPE_TEXT ? FORMAT_TEXT : FORMAT_NUMBER;
    return quoted ? paint_plain(p, kind, "'None'", 6) : paint_plain(p, kind, "None", 4);
}

static void put_bracket(struct painter *p, const char *text)
{
    paint_plain(p, FORMAT_COLLECTION, text, strlen(text));
}

/* cqlsh counts two columns an element and four an entry for the brackets and what is between, so
 * none for "[]". */
static uint32_t paint_collection(struct painter *p, const struct type *t, struct bytes v)
{
    if (t->id != TYPE_LIST && order_differs(t, v))
        return paint_sorted(p, t, v);
    struct collection_iter it = collection_iter(t, v);
    struct bytes elem;
    uint32_t columns = 0;
    put_bracket(p, t->id == TYPE_LIST ? "[" : "{");
    for (uint32_t i = 0; collection_next(&it, &elem) && !p->bad; i++) {
        bool value = t->id == TYPE_MAP && i % 2 == 1;
        if (i > 0)
            put_bracket(p, value ? ": " : ", ");
        columns += 2 + paint_inner(p, t->params[value ? 1 : 0], elem);
    }
    put_bracket(p, t->id == TYPE_LIST ? "]" : "}");
    p->bad |= it.bad || !cur_at_end(&it.cur);
    return columns;
}

/* The next field of a tuple or UDT: null when there are no more. */
static struct bytes next_field(struct painter *p, struct cur *c)
{
    if (cur_at_end(c))
        return BYTES_NULL;
    int32_t n = (int32_t)cur_be32(c);
    struct bytes v = n < 0 ? BYTES_NULL : cur_take(c, (size_t)n);
    p->bad |= !cur_ok(c);
    return v;
}

static uint32_t paint_tuple(struct painter *p, const struct type *t, struct bytes v)
{
    struct cur c = cur_of(v);
    uint32_t columns = 0;
    put_bracket(p, "(");
    for (uint16_t i = 0; i < t->params_count && !p->bad; i++) {
        if (i > 0)
            put_bracket(p, ", ");
        columns += 2 + paint_inner(p, t->params[i], next_field(p, &c));
    }
    put_bracket(p, ")");
    return columns;
}

static uint32_t paint_null(struct painter *p)
{
    p->bad |= p->out->n > p->n_max;
    paint_begin(p, FORMAT_NULL);
    buf_put_bytes(p->out, p->o->null_text);
    paint_end(p);
    return p->o->csv ? 0 : format_width(p->o->null_text);
}

/* Can text stand inside of brackets as it is, and be read again? */
static bool is_simple(struct bytes text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] <= ' ' || memchr("{[()]}:,'\"", text.p[i], 10) != NULL)
            return false;
    return true;
}

static uint32_t paint_udt(struct painter *p, const struct type *t, struct bytes v)
{
    struct cur c = cur_of(v);
    uint32_t columns = 0;
    bool first = true;
    put_bracket(p, "{");
    for (uint16_t i = 0; i < t->params_count && !p->bad; i++) {
        struct bytes field = next_field(p, &c);
        /* a field that is not there is null as well */
        if (p->o->exact && bytes_is_null(field) && !is_simple(p->o->null_text))
            continue;
        if (!first)
            put_bracket(p, ", ");
        first = false;
        columns += 4 + paint_text(p, FORMAT_TEXT, t->field_names[i],
                                  p->o->exact && !is_simple(t->field_names[i]));
        put_bracket(p, ": ");
        columns += bytes_is_null(field) ? paint_null(p) : paint_value(p, t->params[i], field, true);
    }
    put_bracket(p, "}");
    return columns;
}

static uint32_t paint_vector(struct painter *p, const struct type *t, struct bytes v)
{
    struct cur c = cur_of(v);
    uint32_t columns = 0;
    p->bad |= type_fixed_length(t->params[0]) == 0; /* nothing to read would bound the loop */
    put_bracket(p, "[");
    for (uint32_t i = 0; i < t->dimension && !p->bad; i++) {
        if (i > 0)
            put_bracket(p, ", ");
        struct bytes elem = vector_next(t, &c);
        p->bad |= !cur_ok(&c);
        columns += 2 + paint_inner(p, t->params[0], elem);
    }
    put_bracket(p, "]");
    p->bad |= !cur_at_end(&c);
    return columns;
}

static uint32_t paint_boolean(struct painter *p, bool x)
{
    paint_begin(p, FORMAT_BOOLEAN);
    struct bytes text = x ? p->o->bool_true : p->o->bool_false;
    buf_put_bytes(p->out, text);
    paint_end(p);
    return p->o->csv ? 0 : format_width(text);
}

/* v is not empty and has the length that t wants where that is fixed. */
static uint32_t paint_native(struct painter *p, const struct type *t, struct bytes v, bool quote)
{
    switch (t->id) {
    case TYPE_TINYINT:
    case TYPE_SMALLINT:
    case TYPE_INT:
    case TYPE_BIGINT:
    case TYPE_COUNTER: return paint_integer(p, integer_load(v));
    case TYPE_VARINT: return paint_varint(p, v);
    case TYPE_DECIMAL: return paint_decimal(p, v);
    case TYPE_FLOAT: return paint_floating(p, (double)value_float(v), true);
    case TYPE_DOUBLE: return paint_floating(p, value_double(v), false);
    case TYPE_BOOLEAN: return paint_boolean(p, v.p[0] != 0);
    case TYPE_UUID:
    case TYPE_TIMEUUID: return paint_uuid(p, v);
    case TYPE_INET: return paint_inet(p, v, quote);
    case TYPE_TIMESTAMP: return paint_timestamp(p, value_i64(v), quote);
    case TYPE_DATE: return paint_date(p, load_be32(v.p));
    case TYPE_TIME: return paint_time(p, value_i64(v));
    case TYPE_DURATION: return paint_duration(p, v);
    case TYPE_LIST:
    case TYPE_SET:
    case TYPE_MAP: return paint_collection(p, t, v);
    case TYPE_TUPLE: return paint_tuple(p, t, v);
    case TYPE_UDT: return paint_udt(p, t, v);
    case TYPE_VECTOR: return paint_vector(p, t, v);
    default: return paint_python_bytes(p, v);
    }
}

/* Bytes that t's values have at least; the exact number where it is fixed. */
static bool length_fits(const struct type *t, size_t n)
{
    switch (t->id) {
    case TYPE_TINYINT:
    case TYPE_BOOLEAN: return n == 1;
    case TYPE_SMALLINT: return n == 2;
    case TYPE_INT:
    case TYPE_FLOAT:
    case TYPE_DATE: return n == 4;
    case TYPE_BIGINT:
    case TYPE_COUNTER:
    case TYPE_DOUBLE:
    case TYPE_TIMESTAMP:
    case TYPE_TIME: return n == 8;
    case TYPE_UUID:
    case TYPE_TIMEUUID: return n == 16;
    case TYPE_DECIMAL: return n > 4;
    default: return true;
    }
}

/* Puts what stands in out from `from` on in quotes. */
static void put_around(struct buf *out, size_t from)
{
    buf_put_str(out, "''");
    memmove(out->p + from + 1, out->p + from, out->n - from - 2);
    out->p[from] = '\'';
}

/* A number inside of another value gets quotes where its separators (DECIMALSEP=',') would cut
 * it. */
uint32_t paint_value(struct painter *p, const struct type *t, struct bytes v, bool quote)
{
    if (t->id == TYPE_TEXT || t->id == TYPE_ASCII)
        return paint_text(p, FORMAT_TEXT, v, quote);
    if (t->id == TYPE_BLOB)
        return paint_blob(p, FORMAT_BLOB, v);
    if (v.n == 0) /* the empty value of any other type */
        return paint_plain(p, FORMAT_TEXT, "", 0);
    if (!length_fits(t, v.n)) {
        p->bad = true;
        return 0;
    }
    size_t from = p->out->n;
    uint32_t columns = paint_native(p, t, v, quote);
    if (quote && p->o->exact && type_is_numeric(t) &&
        !is_simple(bytes_of(p->out->p + from, p->out->n - from)))
        put_around(p->out, from);
    return columns;
}

/* COPY TO's NULL option goes through the escapes of text. */
static void put_csv_null(struct painter *p)
{
    if (p->o->exact)
        buf_put_bytes(p->out, p->o->null_text);
    else
        paint_text(p, FORMAT_TEXT, p->o->null_text, false);
}

uint32_t format_append(const struct format_options *o, const struct type *t, struct bytes v,
                       struct buf *out)
{
    struct painter p = {
        .o = o,
        .out = out,
        .precision = t->id == TYPE_DOUBLE ? o->double_precision : o->float_precision,
        .exact_digits = t->id == TYPE_DOUBLE ? o->exact_doubles : o->exact_floats,
        .color = o->color && !o->csv,
        .n_max = out->n + v.n * 64 + (64 << 20),
    };
    bool texts = t->id == TYPE_TEXT || t->id == TYPE_ASCII || t->id == TYPE_BLOB;
    if (bytes_is_null(v) || (o->csv && v.n == 0 && !texts)) {
        if (!o->csv)
            return paint_null(&p);
        put_csv_null(&p);
        return 0;
    }
    size_t from = out->n;
    uint32_t columns = paint_value(&p, t, v, false);
    if (p.bad) {
        out->n = from;
        columns = paint_blob(&p, FORMAT_ERROR, v);
    }
    return columns;
}
