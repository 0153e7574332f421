/* What all objects can do, and the storage of strings, lists and arrays. */
#include "cql/func/java/java_priv.h"
#include "cql/types/number.h"

#include <utf8proc.h>

const struct kind_info java_kinds[KINDS_COUNT] = {
#define KIND(name, parent, traits) {K_##parent, &java_##traits##_traits},
#include "cql/func/java/library.def"
};

struct value java_new(struct machine *m, enum kind kind)
{
    struct object *o = java_alloc(m, 1, sizeof *o);
    /* An empty text or list is not NULL, to which C does not allow even an offset of 0. */
    o->items = (void *)(o + 1);
    return (struct value){.kind = kind, .o = o};
}

struct value java_of_bytes(struct machine *m, enum kind kind, struct bytes b)
{
    struct value v = java_new(m, kind);
    v.o->bytes = b;
    return v;
}

struct value java_convert(struct value v, enum kind to)
{
    bool is_real = v.kind == K_FLOAT || v.kind == K_DOUBLE;
    if (to == K_FLOAT)
        return real(to, is_real ? v.d : (float)v.i);
    if (to == K_DOUBLE)
        return real(to, is_real ? v.d : (double)v.i);
    int64_t i = !is_real ? v.i : to == K_LONG ? java_i64_of_double(v.d) : java_i32_of_double(v.d);
    switch (to) {
    case K_BYTE: return whole(to, (int8_t)i);
    case K_SHORT: return whole(to, (int16_t)i);
    case K_CHAR: return whole(to, (uint16_t)i);
    case K_INT: return whole(to, (int32_t)i);
    default: return whole(to, i);
    }
}

/* --- Traits ----------------------------------------------------------------------------------- */

const struct traits java_identity_traits = {0};

void java_add_text(struct machine *m, struct object *to, struct value v)
{
    const struct traits *traits = java_kinds[v.kind].traits;
    java_spend(m, 4);
    java_descend(m);
    if (v.kind == K_NULL)
        java_add_utf8(m, to, bytes_str("null"));
    else if (traits->add_text)
        traits->add_text(m, to, v);
    else
        java_throw(m,
                   "toString() of an array or of another object without a text is not supported");
    m->depth--;
}

struct value java_text(struct machine *m, struct value v)
{
    struct value s = java_string(m, bytes_str(""));
    java_add_text(m, s.o, v);
    return s;
}

bool java_equal(struct machine *m, struct value x, struct value y)
{
    const struct traits *traits = java_kinds[x.kind].traits;
    java_spend(m, 1);
    if (x.kind != y.kind)
        return false;
    if (traits->equal == NULL || (x.i == y.i && x.box == y.box))
        return x.i == y.i;
    java_descend(m);
    bool equal = traits->equal(m, x, y);
    m->depth--;
    return equal;
}

int java_compare(struct machine *m, struct value x, struct value y)
{
    const struct traits *traits = java_kinds[x.kind].traits;
    java_spend(m, 1);
    if (java_present(m, x).kind != java_present(m, y).kind || traits->compare == NULL)
        java_throw(m, "java.lang.ClassCastException");
    return traits->compare(m, x, y);
}

uint32_t java_hash(struct machine *m, struct value v)
{
    const struct traits *traits = java_kinds[v.kind].traits;
    java_spend(m, 1);
    java_descend(m);
    uint32_t hash = traits->hash ? traits->hash(m, v) : 0;
    m->depth--;
    return hash;
}

int java_compare_longs(struct machine *m, struct value x, struct value y)
{
    (void)m;
    return (x.i > y.i) - (x.i < y.i);
}

uint32_t java_hash_long(struct machine *m, struct value v)
{
    (void)m;
    return (uint32_t)((uint64_t)v.i ^ (uint64_t)v.i >> 32);
}

bool java_equal_bytes(struct machine *m, struct value x, struct value y)
{
    java_spend(m, x.o->bytes.n / 64);
    return bytes_equal(x.o->bytes, y.o->bytes);
}

/* --- Strings ---------------------------------------------------------------------------------- */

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

/* There must be room for two chars. */
static void put_code_point(struct object *to, uint32_t c)
{
    if (c > 0xFFFF) {
        to->chars[to->count++] = (uint16_t)(0xD7C0 + (c >> 10));
        c = 0xDC00 | (c & 0x3FF);
    }
    to->chars[to->count++] = (uint16_t)c;
}

void java_add_code_point(struct machine *m, struct object *to, uint32_t c)
{
    to->chars = grown(m, to, to->chars, 2, sizeof *to->chars);
    put_code_point(to, c);
}

/* Returns how many bytes Java replaces by one U+FFFD: the longest prefix of a valid sequence. */
static size_t malformed_length(struct bytes b)
{
    uint8_t first = b.p[0],
            low = first == 0xE0   ? 0xA0
                  : first == 0xF0 ? 0x90
                                  : 0x80,
            high = first == 0xF4 ? 0x8F : 0xBF;
    size_t n = 1, most = first > 0xF4 || first < 0xE0 ? 1 : 3;
    for (; n < most && n < b.n && b.p[n] >= low && b.p[n] <= high; low = 0x80, high = 0xBF)
        n++;
    return n;
}

void java_add_utf8(struct machine *m, struct object *to, struct bytes b)
{
    java_spend(m, b.n / 4);
    to->chars = grown(m, to, to->chars, b.n, sizeof *to->chars);
    while (b.n) {
        utf8proc_int32_t c = b.p[0];
        utf8proc_ssize_t n = c < 0x80 ? 1 : utf8proc_iterate(b.p, (utf8proc_ssize_t)b.n, &c);
        put_code_point(to, n > 0 ? (uint32_t)c : 0xFFFD);
        b = bytes_skip(b, n > 0 ? (size_t)n : malformed_length(b));
    }
}

struct value java_string(struct machine *m, struct bytes utf8)
{
    struct value v = java_new(m, K_STRING);
    java_add_utf8(m, v.o, utf8);
    return v;
}

uint32_t java_take_code_point(const struct object *s, uint32_t *at)
{
    uint32_t c = s->chars[(*at)++];
    if (c >> 10 == 0x36 && *at < s->count && s->chars[*at] >> 10 == 0x37)
        return ((c - 0xD7C0) << 10) + (s->chars[(*at)++] & 0x3FF);
    return c;
}

struct bytes java_utf8(struct machine *m, struct value string)
{
    const struct object *o = string.o;
    uint8_t *p = java_alloc(m, o->count, 3);
    size_t n = 0;
    java_spend(m, o->count / 4);
    for (uint32_t at = 0; at < o->count;) {
        uint32_t c = java_take_code_point(o, &at);
        if (c < 0x80 || c >> 11 == 0x1B)
            p[n++] = c < 0x80 ? (uint8_t)c : '?';
        else
            n += (size_t)utf8proc_encode_char((utf8proc_int32_t)c, p + n);
    }
    return bytes_of(p, n);
}

struct value java_substring(struct machine *m, struct value s, int64_t begin, int64_t end)
{
    if (begin < 0 || begin > end || end > s.o->count)
        java_throw(m, "java.lang.StringIndexOutOfBoundsException: begin %d, end %d, length %u",
                   (int)begin, (int)end, s.o->count);
    struct value part = java_new(m, K_STRING);
    part.o->chars = s.o->chars + begin;
    part.o->count = (uint32_t)(end - begin);
    return s.kind == K_STRING ? part : java_text(m, part);
}

/* --- Lists and arrays ------------------------------------------------------------------------- */

/* Returns where a sublist begins in its list, which must not have changed without it. */
static uint32_t offset_in_list(struct machine *m, const struct object *sublist)
{
    const struct object *list = sublist->list;
    uintptr_t offset = ((uintptr_t)sublist->items - (uintptr_t)list->items) / sizeof *list->items;
    if (sublist->version != list->version || offset + sublist->count > list->count)
        java_throw(m, "java.util.ConcurrentModificationException");
    return (uint32_t)offset;
}

void java_insert(struct machine *m, struct object *o, uint32_t at, struct value v)
{
    if (o->list) {
        uint32_t offset = offset_in_list(m, o);
        java_insert(m, o->list, offset + at, v);
        o->items = o->list->items + offset;
    } else {
        java_spend(m, 1 + (o->count - at) / 8);
        o->items = grown(m, o, o->items, 1, sizeof v);
        memmove(o->items + at + 1, o->items + at, (o->count - at) * sizeof v);
        o->items[at] = v;
    }
    o->count++;
    o->version++;
}

struct value java_remove(struct machine *m, struct object *o, uint32_t at)
{
    struct value old = o->items[at];
    if (o->list) {
        uint32_t offset = offset_in_list(m, o);
        java_remove(m, o->list, offset + at);
        o->items = o->list->items + offset;
    } else if (at == 0) { /* as fast as for a LinkedList */
        o->items++;
        o->room -= o->room > 0;
    } else {
        java_spend(m, (o->count - at) / 8);
        o->items = grown(m, o, o->items, 0, sizeof old);
        memmove(o->items + at, o->items + at + 1, (o->count - at - 1) * sizeof old);
    }
    o->count--;
    o->version++;
    return old;
}

struct value java_new_array(struct machine *m, enum kind element, int64_t count)
{
    if (count < 0)
        java_throw(m, "java.lang.NegativeArraySizeException: %lld", (long long)count);
    struct object *o = java_new(m, K_ARRAY).o;
    o->element = element;
    o->items = java_alloc(m, (size_t)count, java_has_octets(o) ? 1 : sizeof(struct value));
    o->count = o->room = (uint32_t)count;
    for (int64_t i = 0; i < count && !java_has_octets(o); i++)
        o->items[i].kind = element;
    return pointer(K_ARRAY, o);
}

struct value java_octets(struct machine *m, struct bytes b)
{
    struct value array = java_new(m, K_ARRAY);
    array.o->element = K_BYTE;
    array.o->octets = (uint8_t *)(b.n ? b.p : (const uint8_t *)"");
    array.o->count = (uint32_t)b.n;
    return array;
}

struct bytes java_octets_of(struct machine *m, struct value array)
{
    if (!java_has_octets(array.o))
        java_throw(m, "java.lang.ClassCastException");
    return bytes_of(array.o->octets, array.o->count);
}

uint8_t *java_octets_to_change(struct machine *m, struct object *array)
{
    if (array->room < array->count) {
        array->octets = memcpy(java_alloc(m, array->count, 1), array->octets, array->count);
        array->room = array->count;
    }
    return array->octets;
}
