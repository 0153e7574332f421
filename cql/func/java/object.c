/* What all objects can do: their text, equality, order and hash, as Java defines them. Sets and
 * maps are arrays that are searched, and each comparison is a step. */
#include "cql/func/java/java_priv.h"
#include "cql/types/number.h"
#include "cql/types/value.h"

#include <math.h>

struct value java_new(struct machine *m, enum kind kind)
{
    return (struct value){.kind = kind, .o = java_alloc(m, 1, sizeof(struct object))};
}

struct value java_of_bytes(struct machine *m, enum kind kind, struct bytes b)
{
    struct value v = java_new(m, kind);
    v.o->bytes = b;
    return v;
}

/* Returns memory for `more` elements behind those of o, with those in it. */
static void *grown(struct machine *m, struct object *o, void *old, size_t more, size_t size)
{
    if (old && o->count + more <= o->room)
        return old;
    size_t room = (size_t)o->count * 2 + more + 4;
    void *p = java_alloc(m, room, size);
    if (old)
        memcpy(p, old, o->count * size);
    o->room = (uint32_t)room;
    return p;
}

void java_add_chars(struct machine *m, struct object *to, const uint16_t *chars, size_t count)
{
    java_spend(m, count / 128);
    to->chars = grown(m, to, to->chars, count, sizeof *chars);
    if (count)
        memcpy(to->chars + to->count, chars, count * sizeof *chars);
    to->count += (uint32_t)count;
}

static void add_utf8(struct machine *m, struct object *to, struct bytes b)
{
    java_spend(m, b.n / 4);
    to->chars = grown(m, to, to->chars, b.n, sizeof *to->chars);
    for (size_t i = 0; i < b.n;) {
        uint32_t c = b.p[i++];
        unsigned more = c >= 0xF0 ? 3 : c >= 0xE0 ? 2 : c >= 0xC0;
        c &= more ? 0x3Fu >> more : 0xFF;
        for (; more && i < b.n; more--)
            c = c << 6 | (b.p[i++] & 0x3F);
        if (c > 0xFFFF) {
            to->chars[to->count++] = (uint16_t)(0xD7C0 + (c >> 10));
            c = 0xDC00 | (c & 0x3FF);
        }
        to->chars[to->count++] = (uint16_t)c;
    }
}

struct value java_string(struct machine *m, struct bytes utf8)
{
    struct value v = java_new(m, K_STRING);
    add_utf8(m, v.o, utf8);
    return v;
}

struct bytes java_utf8(struct machine *m, struct value string)
{
    const struct object *o = string.o;
    uint8_t *p = java_alloc(m, o->count, 3);
    size_t n = 0;
    java_spend(m, o->count / 4);
    for (uint32_t i = 0; i < o->count; i++) {
        uint32_t c = o->chars[i];
        if (c >> 10 == 0x36 && i + 1 < o->count && o->chars[i + 1] >> 10 == 0x37)
            c = ((c - 0xD7C0) << 10) + (o->chars[++i] & 0x3FF);
        else if (c >> 11 == 0x1B)
            c = '?';
        unsigned more = c > 0xFFFF ? 3 : c > 0x7FF ? 2 : c > 0x7F;
        p[n++] = (uint8_t)(more ? (0xFF80u >> more) | c >> 6 * more : c);
        while (more--)
            p[n++] = 0x80 | (c >> 6 * more & 0x3F);
    }
    return bytes_of(p, n);
}

/* A collection may contain itself. */
static void descend(struct machine *m)
{
    if (++m->depth > JAVA_DEPTH_MAX)
        java_throw(m, "java.lang.StackOverflowError");
}

static void add_items(struct machine *m, struct object *to, struct value v)
{
    bool pairs = v.kind == K_MAP || v.kind == K_ENTRY;
    descend(m);
    java_arrange(m, v);
    add_utf8(m, to, bytes_str(v.kind == K_ENTRY ? "" : pairs ? "{" : "["));
    for (uint32_t i = 0; i < (v.kind == K_ENTRY ? 2 : v.o->count); i++) {
        add_utf8(m, to, bytes_str(i == 0 ? "" : pairs && i % 2 ? "=" : ", "));
        java_add_text(m, to, v.o->items[i]);
    }
    add_utf8(m, to, bytes_str(v.kind == K_ENTRY ? "" : pairs ? "}" : "]"));
    m->depth--;
}

void java_add_text(struct machine *m, struct object *to, struct value v)
{
    struct buf b = buf_in(m->heap);
    java_spend(m, v.kind == K_BIGINT || v.kind == K_DECIMAL ? 20 + v.o->bytes.n * 20
                  : v.kind == K_FLOAT || v.kind == K_DOUBLE ? 100
                                                            : 4);
    switch (v.kind) {
    case K_NULL: add_utf8(m, to, bytes_str("null")); return;
    case K_BOOLEAN: add_utf8(m, to, bytes_str(v.i ? "true" : "false")); return;
    case K_CHAR: java_add_chars(m, to, &(uint16_t){(uint16_t)v.i}, 1); return;
    case K_BYTE:
    case K_SHORT:
    case K_INT:
    case K_LONG: buf_printf(&b, "%lld", (long long)v.i); break;
    case K_FLOAT: java_print_float((float)v.d, &b); break;
    case K_DOUBLE: java_print_double(v.d, &b); break;
    case K_STRING:
    case K_BUILDER: java_add_chars(m, to, v.o->chars, v.o->count); return;
    case K_BIGINT: varint_print(v.o->bytes, &b); break;
    case K_DECIMAL: decimal_print(v.o->bytes, &b); break;
    case K_EXCEPTION: add_utf8(m, to, v.o->bytes); return;
    case K_UUID: uuid_print(v.o->bytes.p, &b); break;
    case K_LIST:
    case K_SET:
    case K_MAP:
    case K_ENTRY: add_items(m, to, v); return;
    default: java_throw(m, "toString() is known only of numbers, strings, UUIDs and collections");
    }
    add_utf8(m, to, buf_bytes(&b));
}

static int compare_reals(double x, double y)
{
    if (isnan(x) || isnan(y))
        return !!isnan(x) - !!isnan(y);
    return x != y ? (x > y) - (x < y) : !!signbit(y) - !!signbit(x);
}

int java_compare(struct machine *m, struct value x, struct value y)
{
    java_spend(m, 1);
    if (java_present(m, x).kind != java_present(m, y).kind)
        java_throw(m, "java.lang.ClassCastException");
    switch (x.kind) {
    case K_BYTE:
    case K_SHORT:
    case K_CHAR: return (int)(x.i - y.i);
    case K_BOOLEAN:
    case K_INT:
    case K_LONG:
    case K_DATE:
    case K_ROUNDING: return (x.i > y.i) - (x.i < y.i);
    case K_FLOAT:
    case K_DOUBLE: return compare_reals(x.d, y.d);
    case K_STRING: {
        uint32_t i = 0, both = x.o->count < y.o->count ? x.o->count : y.o->count;
        while (i < both && x.o->chars[i] == y.o->chars[i])
            i++;
        java_spend(m, i / 8);
        return i < both ? x.o->chars[i] - y.o->chars[i] : (int)x.o->count - (int)y.o->count;
    }
    case K_BIGINT:
    case K_DECIMAL: {
        java_spend(m, 10 + (x.o->bytes.n + y.o->bytes.n) * 4);
        int c = (x.kind == K_BIGINT ? varint_compare : decimal_compare)(x.o->bytes, y.o->bytes);
        return (c > 0) - (c < 0);
    }
    case K_UUID: {
        size_t at = memcmp(x.o->bytes.p, y.o->bytes.p, 8) ? 0 : 8;
        int64_t a = (int64_t)load_be64(x.o->bytes.p + at),
                b = (int64_t)load_be64(y.o->bytes.p + at);
        return (a > b) - (a < b);
    }
    default: java_throw(m, "java.lang.ClassCastException");
    }
}

static bool equal_items(struct machine *m, struct value x, struct value y)
{
    bool equal = x.o->count == y.o->count, in_order = x.kind == K_LIST || x.kind == K_ENTRY;
    descend(m);
    for (uint32_t i = 0; equal && i < (x.kind == K_ENTRY ? 2 : x.o->count);
         i += x.kind == K_MAP ? 2 : 1) {
        int64_t at = in_order ? i : java_find(m, y, x.o->items[i]);
        equal = in_order ? java_equal(m, x.o->items[i], y.o->items[i])
                         : at >= 0 && (x.kind == K_SET ||
                                       java_equal(m, x.o->items[i + 1], y.o->items[at + 1]));
    }
    m->depth--;
    return equal;
}

bool java_equal(struct machine *m, struct value x, struct value y)
{
    java_spend(m, 1);
    if (x.kind != y.kind || x.i == y.i)
        return x.kind == y.kind;
    switch (x.kind) {
    case K_FLOAT:
    case K_DOUBLE:
    case K_STRING:
    case K_BIGINT: return java_compare(m, x, y) == 0;
    case K_DECIMAL:
        return decimal_scale(x.o->bytes) == decimal_scale(y.o->bytes) && !java_compare(m, x, y);
    case K_UUID:
    case K_BUFFER:
    case K_OPAQUE: java_spend(m, x.o->bytes.n / 64); return bytes_equal(x.o->bytes, y.o->bytes);
    case K_TUPLE:
    case K_UDT:
        return type_equal_ignoring_frozen(x.o->type, y.o->type) &&
               bytes_equal(java_encode(m, x.o->type, x, true), java_encode(m, y.o->type, y, true));
    case K_LIST:
    case K_SET:
    case K_MAP:
    case K_ENTRY: return equal_items(m, x, y);
    default: return false;
    }
}

/* False for the kinds whose hash is not known here. */
static bool hash_of(struct machine *m, struct value v, uint32_t *out)
{
    uint64_t bits = 0;
    *out = 0;
    switch (v.kind) {
    case K_NULL: return true;
    case K_BOOLEAN: *out = v.i ? 1231 : 1237; return true;
    case K_BYTE:
    case K_SHORT:
    case K_CHAR:
    case K_INT: *out = (uint32_t)v.i; return true;
    case K_FLOAT: memcpy(out, &(float){(float)java_canonical_nan(v.d)}, sizeof *out); return true;
    case K_DOUBLE: memcpy(&bits, &(double){java_canonical_nan(v.d)}, sizeof bits); break;
    case K_LONG:
    case K_DATE: bits = (uint64_t)v.i; break;
    case K_UUID: bits = load_be64(v.o->bytes.p) ^ load_be64(v.o->bytes.p + 8); break;
    case K_STRING:
        java_spend(m, v.o->count / 4);
        for (uint32_t i = 0; i < v.o->count; i++)
            *out = *out * 31 + v.o->chars[i];
        return true;
    default: return false;
    }
    *out = (uint32_t)(bits ^ bits >> 32);
    return true;
}

int32_t java_hash(struct machine *m, struct value v)
{
    uint32_t hash;
    if (!hash_of(m, v, &hash))
        java_throw(m, "hashCode() is known only of primitives, strings, dates and UUIDs");
    return (int32_t)hash;
}

void java_insert(struct machine *m, struct object *o, uint32_t at, struct value v)
{
    java_spend(m, 1 + (o->count - at) / 8);
    o->items = grown(m, o, o->items, 1, sizeof v);
    memmove(o->items + at + 1, o->items + at, (o->count++ - at) * sizeof v);
    o->items[at] = v;
}

int64_t java_find(struct machine *m, struct value in, struct value key)
{
    for (uint32_t i = 0; i < in.o->count; i += in.kind == K_MAP ? 2 : 1)
        if (in.o->order == ORDER_SORTED ? !java_compare(m, key, in.o->items[i])
                                        : java_equal(m, key, in.o->items[i]))
            return i;
    return -1;
}

static uint32_t bucket_of(struct machine *m, const struct object *o, struct value key)
{
    uint32_t hash;
    java_spend(m, 1);
    return hash_of(m, key, &hash) ? (hash ^ hash >> 16) & (o->buckets - 1) : 0;
}

void java_arrange(struct machine *m, struct value v)
{
    struct object *o = v.o;
    uint32_t width = v.kind == K_MAP ? 2 : 1;
    for (uint32_t i = width; o->order == ORDER_HASH && i < o->count; i += width) {
        uint32_t bucket = bucket_of(m, o, o->items[i]);
        for (uint32_t j = i; j && bucket_of(m, o, o->items[j - width]) > bucket; j -= width)
            for (uint32_t k = j; k < j + width; k++) {
                struct value moved = o->items[k];
                o->items[k] = o->items[k - width];
                o->items[k - width] = moved;
            }
    }
}
