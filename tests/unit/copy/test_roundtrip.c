/* What COPY TO writes, COPY FROM reads back equal: random records of every type, with values that
 * have gone wrong somewhere (quotes, line breaks, texts that look like nulls, far times, floats of
 * random bits), through every dialect and option that loses nothing by its meaning. A failing
 * record prints its seed. */
#include "client/copy/cell.h"
#include "client/copy/convert.h"
#include "cql/base/prng.h"
#include "cql/types/calendar.h"
#include "cql/types/number.h"
#include "cql/types/value.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { RECORDS = 20000, COLUMNS = 4 };

struct world {
    struct prng r;
    struct arena a;
    struct format_options format;
    struct csv_dialect dialect;
    struct convert convert;
};

static uint64_t below(struct world *w, uint64_t n)
{
    return prng_below(&w->r, n);
}

/* --- types ------------------------------------------------------------------------------------ */

static const struct type *some_native(struct world *w)
{
    static const enum type_id ids[] = {
        TYPE_ASCII,  TYPE_BIGINT, TYPE_BLOB,    TYPE_BOOLEAN,   TYPE_DATE,     TYPE_DECIMAL,
        TYPE_DOUBLE, TYPE_FLOAT,  TYPE_INET,    TYPE_INT,       TYPE_SMALLINT, TYPE_TEXT,
        TYPE_TEXT,   TYPE_TEXT,   TYPE_TIME,    TYPE_TIMESTAMP, TYPE_TIMEUUID, TYPE_TINYINT,
        TYPE_UUID,   TYPE_VARINT, TYPE_DURATION};
    return type_native(ids[below(w, sizeof ids / sizeof *ids)]);
}

static const struct type *some_type(struct world *w, int depth);

static const struct type *some_fields(struct world *w, int depth, bool udt)
{
    static const char *const names[] = {"street", "Zip", "a b", "c:d", "it's", "{x", "ä, ö"};
    uint16_t n = (uint16_t)(1 + below(w, 3));
    const struct type **fields = arena_array(&w->a, const struct type *, n);
    struct bytes *texts = arena_array(&w->a, struct bytes, n);
    for (uint16_t i = 0; i < n; i++) {
        fields[i] = some_type(w, depth - 1);
        texts[i] = bytes_str(names[(below(w, 2) + 2 * i) % 7]);
    }
    return udt ? type_udt(&w->a, bytes_str("k"), bytes_str("u"), texts, fields, n, true)
               : type_tuple(&w->a, fields, n);
}

/* A type whose values a set can hold, or a map as keys. */
static const struct type *some_key(struct world *w, int depth)
{
    const struct type *t;
    do {
        t = some_type(w, depth);
    } while (type_contains(t, TYPE_DURATION));
    return t;
}

static const struct type *some_type(struct world *w, int depth)
{
    if (depth == 0 || below(w, 2))
        return some_native(w);
    switch (below(w, 6)) {
    case 0: return type_list(&w->a, some_type(w, depth - 1), true);
    case 1: return type_set(&w->a, some_key(w, depth - 1), true);
    case 2: return type_map(&w->a, some_key(w, depth - 1), some_type(w, depth - 1), true);
    case 3: return some_fields(w, depth, false);
    case 4: return some_fields(w, depth, true);
    default: return type_vector(&w->a, some_type(w, depth - 1), (uint32_t)(1 + below(w, 3)));
    }
}

/* --- values ----------------------------------------------------------------------------------- */

static struct bytes some_text(struct world *w, bool ascii)
{
    static const char *const whole[] = {"",   "NULL", "None",  "null", "N/A", "'None'",
                                        "''", "\\N",  "sep=;", "\\.",  ".",   "=1+1",
                                        "0x", "true", "1,5",   "a,b"};
    static const char *const pieces[] = {
        "a",    "B",  "7",  " ",    "\"", "\"\"", "'",        "''",       ",",           ";",
        "|",    "\t", "\\", "\\\\", "\n", "\r\n", "\r",       "\\n",      "\\x1b",       "{",
        "}",    "[",  "]",  "(",    ")",  ":",    "\x01",     "\x7f",     "\x1b",        "-",
        "NULL", "%",  "ä",  "€",    "😀", "§",    "\xC2\x85", "\xC2\xA0", "\xEF\xBB\xBF"};
    if (below(w, 4) == 0)
        return bytes_str(whole[below(w, sizeof whole / sizeof *whole)]);
    struct buf out = buf_in(&w->a);
    buf_reserve(&out, 1);
    for (uint64_t n = below(w, 7); n; n--) {
        buf_put_str(&out, pieces[below(w, ascii ? 32 : sizeof pieces / sizeof *pieces)]);
        if (below(w, 30) == 0)
            buf_u8(&out, 0);
    }
    return buf_bytes(&out);
}

static int64_t some_number(struct world *w)
{
    uint64_t x = prng_u64(&w->r);
    switch (below(w, 5)) {
    case 0: return (int64_t)x;
    case 1: return (int64_t)below(w, 2000) - 1000;
    case 2: return below(w, 2) ? INT64_MAX : INT64_MIN;
    default: return (int64_t)x >> below(w, 63);
    }
}

static double some_double(struct world *w)
{
    double x;
    uint64_t bits = prng_u64(&w->r);
    switch (below(w, 5)) {
    case 0: memcpy(&x, &bits, 8); return isnan(x) ? (double)NAN : x;
    case 1: return (double)some_number(w);
    case 2: return (double)below(w, 100000) / 1000;
    case 3: return (double[]){0.0, -0.0, INFINITY, -INFINITY, 0.1 + 0.2}[below(w, 5)];
    default: return (double)(bits >> 11) / 9007199254740992.0;
    }
}

static int64_t some_time_ms(struct world *w)
{
    static const int64_t edges[] = {253402300799999,
                                    253402300800000,
                                    -62135596800000,
                                    -62135596800001,
                                    -30610224000000,
                                    0,
                                    -1,
                                    999};
    if (below(w, 4) == 0)
        return edges[below(w, sizeof edges / sizeof *edges)];
    return below(w, 3) ? (int64_t)below(w, 400000000000000) - 100000000000000 : some_number(w);
}

static struct bytes some_decimal(struct world *w)
{
    struct buf out = buf_in(&w->a);
    int64_t scale = below(w, 10) ? (int64_t)below(w, 40) - 10 : some_number(w) % 100000;
    buf_be32(&out, (uint32_t)scale);
    buf_put_bytes(&out, varint_of_i64(&w->a, some_number(w)));
    return buf_bytes(&out);
}

/* A varint that no smaller type could hold. */
static struct bytes some_varint(struct world *w)
{
    struct buf digits = buf_in(&w->a);
    struct bytes v;
    buf_printf(&digits, "%s%llu%019llu", below(w, 2) ? "-" : "",
               1 + (unsigned long long)below(w, 999999),
               (unsigned long long)below(w, 1000000000000000000));
    assert_true(varint_parse(buf_bytes(&digits), &w->a, &v));
    return v;
}

static struct bytes some_bytes(struct world *w, size_t n)
{
    uint8_t *p = arena_alloc(&w->a, n + 1);
    for (size_t i = 0; i < n; i++)
        p[i] = (uint8_t)prng_u64(&w->r);
    return bytes_of(p, n);
}

static struct bytes some_address(struct world *w)
{
    static const uint8_t mapped[16] = {[10] = 0xFF, [11] = 0xFF, [12] = 1, [15] = 4};
    if (below(w, 4) == 0)
        return below(w, 2) ? bytes_of(mapped, 16)
                           : bytes_of("\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1", 16);
    return some_bytes(w, below(w, 2) ? 4 : 16);
}

static struct bytes some_duration(struct world *w)
{
    int64_t sign = below(w, 2) ? 1 : -1;
    int32_t months = (int32_t)(below(w, 2) * below(w, INT32_MAX));
    int32_t days = (int32_t)(below(w, 2) * below(w, INT32_MAX));
    int64_t nanos = (int64_t)(below(w, 2) * below(w, INT64_MAX));
    return value_of_duration(&w->a, (int32_t)(sign * months), (int32_t)(sign * days), sign * nanos);
}

static struct bytes some_uuid(struct world *w, bool timed)
{
    uint8_t *p = arena_alloc(&w->a, 16);
    uuid_of_ticks((int64_t)below(w, INT64_C(1) << 59), prng_u64(&w->r) >> 2 | UINT64_C(1) << 63, p);
    return timed ? bytes_of(p, 16) : some_bytes(w, 16);
}

static struct bytes some_native_value(struct world *w, const struct type *t)
{
    struct arena *a = &w->a;
    int64_t x = some_number(w);
    switch (t->id) {
    case TYPE_ASCII: return some_text(w, true);
    case TYPE_TEXT: return some_text(w, false);
    case TYPE_BLOB: return some_bytes(w, below(w, 6));
    case TYPE_BOOLEAN: return value_of_bool(a, below(w, 2));
    case TYPE_BIGINT: return value_of_i64(a, x);
    case TYPE_INT:
    case TYPE_DATE: return value_of_i32(a, (int32_t)x);
    case TYPE_SMALLINT: return value_of_i16(a, (int16_t)x);
    case TYPE_TINYINT: return value_of_i8(a, (int8_t)x);
    case TYPE_VARINT: return below(w, 2) ? varint_of_i64(a, x) : some_varint(w);
    case TYPE_DECIMAL: return some_decimal(w);
    case TYPE_DOUBLE: return value_of_double(a, some_double(w));
    case TYPE_FLOAT: return value_of_float(a, (float)some_double(w));
    case TYPE_INET: return some_address(w);
    case TYPE_TIMESTAMP: return value_of_i64(a, some_time_ms(w));
    case TYPE_TIME: return value_of_i64(a, (int64_t)below(w, (uint64_t)NANOS_PER_DAY));
    case TYPE_DURATION: return some_duration(w);
    default: return some_uuid(w, t->id == TYPE_TIMEUUID);
    }
}

static struct bytes some_value(struct world *w, const struct type *t);

static struct bytes some_elements(struct world *w, const struct type *t)
{
    struct buf out = buf_in(&w->a);
    uint32_t n = (uint32_t)below(w, 4);
    struct bytes sorted;
    collection_begin(&out, n);
    for (uint32_t i = 0; i < n; i++)
        for (uint16_t k = 0; k < t->params_count; k++)
            value_put(&out, some_value(w, t->params[k]));
    assert_int_equal(collection_sort(t, buf_bytes(&out), &w->a, &sorted), OK);
    return sorted;
}

static struct bytes some_value(struct world *w, const struct type *t)
{
    struct buf out = buf_in(&w->a);
    switch (t->id) {
    case TYPE_LIST:
    case TYPE_SET:
    case TYPE_MAP: return some_elements(w, t);
    case TYPE_TUPLE:
    case TYPE_UDT:
        for (uint16_t i = 0; i < t->params_count; i++)
            value_put(&out, below(w, 4) ? some_value(w, t->params[i]) : BYTES_NULL);
        return buf_bytes(&out);
    case TYPE_VECTOR:
        for (uint32_t i = 0; i < t->dimension; i++)
            vector_put_element(t, &out, some_value(w, t->params[0]));
        return buf_bytes(&out);
    default: return some_native_value(w, t);
    }
}

/* --- options ---------------------------------------------------------------------------------- */

static struct csv_char one(const char *text)
{
    struct csv_char c;
    assert_int_equal(csv_char_of(bytes_str(text), "", &c, NULL), OK);
    return c;
}

static void choose_options(struct world *w)
{
    static const char *const nulls[] = {"", "", "NULL", "N/A", "\\N", " ", "no value", "None"};
    static const char *const times[] = {NULL, "%Y-%m-%d %H:%M:%S.%f%z", "%d.%m.%Y %H:%M:%S.%f %z"};
    static const char *const delimiters[] = {",", ";", "\t", "§"};
    w->dialect = (struct csv_dialect){.delimiter = one(delimiters[below(w, 4)]),
                                      .quote = one(below(w, 4) ? "\"" : "'"),
                                      .escape = one("\\")};
    if (below(w, 2))
        w->dialect.escape.n = 0;
    w->dialect.escapes_formulas = w->dialect.escape.n == 0 && below(w, 2);
    const char *format = times[below(w, 3)];
    bool separators = below(w, 4) == 0;
    w->format = format_options_default();
    w->format.csv = w->format.exact = w->format.exact_floats = w->format.exact_doubles = true;
    w->format.text_escapes = below(w, 4) == 0;
    w->format.double_precision = 12;
    w->format.null_text = bytes_str(nulls[below(w, 8)]);
    w->format.timestamp_format = format ? bytes_str(format) : BYTES_NULL;
    if (separators) {
        w->format.decimal_sep = bytes_str(",");
        w->format.thousands_sep = bytes_str(below(w, 2) ? "." : "");
    }
    w->convert = (struct convert){.null_text = w->format.null_text,
                                  .decimal_sep = w->format.decimal_sep,
                                  .thousands_sep = w->format.thousands_sep,
                                  .bool_true = w->format.bool_true,
                                  .bool_false = w->format.bool_false,
                                  .text_escapes = w->format.text_escapes,
                                  .escaped_formulas = w->dialect.escapes_formulas,
                                  .timestamp_format = bytes_str(format ? format : times[1])};
}

/* --- there and back --------------------------------------------------------------------------- */

/* A line of its own, with what is no plain text as hexadecimal numbers: cmocka cuts long
 * messages. */
static void show(const char *what, struct bytes text)
{
    fprintf(stderr, "%s: ", what);
    for (size_t i = 0; i < text.n; i++)
        fprintf(stderr, text.p[i] < 0x20 || text.p[i] == 0x7F ? "<%02x>" : "%c", text.p[i]);
    fputc('\n', stderr);
}

static void fail_record(uint64_t seed, const struct type *t, struct bytes cell, struct bytes v,
                        struct bytes got, struct arena *a)
{
    struct buf text = buf_in(a);
    show("type", type_name(t, a));
    type_to_literal(t, v, &text);
    show("written", buf_bytes(&text));
    text.n = 0;
    type_to_literal(t, got, &text);
    show("read", buf_bytes(&text));
    show("cell", cell);
    fail_msg("seed %llu", (unsigned long long)seed);
}

static void check_record(uint64_t seed)
{
    struct world w;
    const struct type *types[COLUMNS];
    struct bytes values[COLUMNS];
    struct buf line = {0}, scratch = {0};
    prng_init(&w.r, seed);
    arena_init(&w.a, 0);
    choose_options(&w);
    for (uint32_t i = 0; i < COLUMNS; i++) {
        types[i] = some_type(&w, 3);
        values[i] = below(&w, 8) ? some_value(&w, types[i]) : BYTES_NULL;
        if (i)
            buf_put(&line, w.dialect.delimiter.p, w.dialect.delimiter.n);
        cell_write(&w.format, &w.dialect, types[i], values[i], i == 0, &scratch, &line);
    }
    buf_put_str(&line, "\r\n");
    struct csv_reader r;
    size_t used;
    csv_reader_init(&r, &w.dialect);
    if (!csv_read(&r, buf_bytes(&line), true, &used) || used != line.n ||
        r.fields_count != COLUMNS || csv_quotes_needlessly(&r, w.convert.null_text))
        fail_record(seed, type_native(TYPE_TEXT), buf_bytes(&line), BYTES_NULL, BYTES_NULL, &w.a);
    for (uint32_t i = 0; i < COLUMNS; i++) {
        struct buf out = buf_in(&w.a);
        struct fail fail = {.arena = &w.a};
        bool null = false;
        buf_reserve(&out, 1);
        if (convert_cell(&w.convert, types[i], r.fields[i], r.quoted[i], &w.a, &out, &null,
                         &fail) != OK)
            fail_record(seed, types[i], fail.message, values[i], BYTES_NULL, &w.a);
        struct bytes got = null ? BYTES_NULL : buf_bytes(&out);
        if (null != bytes_is_null(values[i]) || !bytes_equal(got, values[i]))
            fail_record(seed, types[i], r.fields[i], values[i], got, &w.a);
    }
    csv_reader_free(&r);
    buf_free(&line);
    buf_free(&scratch);
    arena_free(&w.a);
}

static void what_is_written_is_read_back(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= RECORDS; seed++)
        check_record(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(what_is_written_is_read_back)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
