/* Values of CQL as Java sees them, and back. */
#include "cql/func/java/java_priv.h"
#include "cql/types/number.h"
#include "cql/types/value.h"

/* Of the kinds whose values all have one length. */
static const uint8_t lengths[K_VOID] = {
    [K_BOOLEAN] = 1, [K_BYTE] = 1,   [K_SHORT] = 2, [K_INT] = 4,  [K_LONG] = 8,
    [K_FLOAT] = 4,   [K_DOUBLE] = 8, [K_DATE] = 8,  [K_UUID] = 16};

static struct value decode_items(struct machine *m, const struct type *t, struct bytes b)
{
    struct value v = java_new(m, java_kind_of(t));
    struct bytes item;
    if (t->id == TYPE_VECTOR) {
        struct cur c = cur_of(b);
        for (uint32_t i = 0; i < t->dimension; i++)
            java_insert(m, v.o, i, java_decode(m, t->params[0], vector_next(t, &c)));
        return v;
    }
    for (struct collection_iter it = collection_iter(t, b); collection_next(&it, &item);)
        java_insert(m, v.o, v.o->count,
                    java_decode(m, t->params[v.o->count % t->params_count], item));
    v.o->count -= v.o->count % t->params_count;
    return v;
}

/* Fields that are missing are null. */
static struct value decode_fields(struct machine *m, enum kind kind, uint16_t count, struct bytes b)
{
    struct object *o = java_alloc(m, 1, sizeof *o + count * sizeof b);
    o->fields = (struct bytes *)(o + 1);
    for (uint16_t i = 0; i < count && b.n >= 4; i++) {
        int32_t n = (int32_t)load_be32(b.p);
        if (n > (int64_t)b.n - 4)
            break;
        o->fields[i] = n < 0 ? BYTES_NULL : bytes_of(b.p + 4, (size_t)n);
        b = bytes_skip(b, 4 + o->fields[i].n);
    }
    return (struct value){.kind = kind, .o = o};
}

struct value java_decode(struct machine *m, const struct type *t, struct bytes b)
{
    enum kind kind = java_kind_of(t);
    if (bytes_is_null(b) || (b.n == 0 && kind != K_STRING && kind != K_BUFFER))
        return whole(K_NULL, 0);
    if ((lengths[kind] && b.n != lengths[kind]) || (kind == K_DECIMAL && b.n < 5))
        java_throw(m, "a value of %zu bytes is no %s", b.n, type_text(t, m->heap));
    struct value v;
    switch (kind) {
    case K_BOOLEAN: return whole(kind, b.p[0] != 0);
    case K_BYTE: return whole(kind, (int8_t)b.p[0]);
    case K_SHORT: return java_box(m, whole(kind, (int16_t)load_be16(b.p)));
    case K_INT: return java_box(m, whole(kind, value_i32(b)));
    case K_LONG:
    case K_DATE: return java_box(m, whole(kind, value_i64(b)));
    case K_FLOAT: return java_box(m, real(kind, value_float(b)));
    case K_DOUBLE: return java_box(m, real(kind, value_double(b)));
    case K_STRING: return java_string(m, b);
    case K_LIST:
    case K_SET:
    case K_MAP: return decode_items(m, t, b);
    case K_TUPLE:
    case K_UDT: v = decode_fields(m, kind, t->params_count, b); break;
    default: v = java_of_bytes(m, kind, b);
    }
    v.o->type = t;
    return v;
}

static struct bytes encode_items(struct machine *m, const struct type *t, struct value v,
                                 bool keeps_order)
{
    struct buf b = buf_in(m->heap);
    java_arrange(m, v);
    if (t->id != TYPE_VECTOR)
        collection_begin(&b, v.o->count / t->params_count);
    else if (v.o->count != t->dimension)
        java_throw(m, "a list of %u elements is no %s", v.o->count, type_text(t, m->heap));
    for (uint32_t i = 0; i < v.o->count; i++) {
        struct bytes item =
            java_encode(m, t->params[i % t->params_count], java_present(m, v.o->items[i]), false);
        if (t->id == TYPE_VECTOR)
            vector_put_element(t, &b, item);
        else
            value_put(&b, item);
        java_spend(m, 1 + item.n / 64);
    }
    struct bytes all = buf_bytes(&b);
    if (keeps_order || v.kind == K_LIST)
        return all;
    java_spend(m, all.n);
    if (collection_sort(t, all, m->heap, &all) != OK)
        java_throw(m, "the result is no %s", type_text(t, m->heap));
    return all;
}

static struct bytes encode_fields(struct machine *m, const struct type *t, struct value v)
{
    const struct bytes *fields = v.o->fields;
    size_t n = 0;
    for (uint16_t i = 0; i < t->params_count; i++)
        n += 4 + fields[i].n;
    uint8_t *all = java_alloc(m, n, 1), *p = all;
    for (uint16_t i = 0; i < t->params_count; p += 4 + fields[i++].n) {
        store_be32(p, fields[i].p ? (uint32_t)fields[i].n : UINT32_MAX);
        if (fields[i].n)
            memcpy(p + 4, fields[i].p, fields[i].n);
    }
    java_spend(m, t->params_count);
    return bytes_of(all, n);
}

struct bytes java_encode(struct machine *m, const struct type *t, struct value v, bool keeps_order)
{
    if (v.kind == K_NULL)
        return BYTES_NULL;
    bool has_type = v.kind == K_TUPLE || v.kind == K_UDT || v.kind == K_OPAQUE;
    if (v.kind != java_kind_of(t) ||
        (has_type && v.o->type != t && !type_equal_ignoring_frozen(v.o->type, t)))
        java_throw(m, "java.lang.ClassCastException: the value is no %s", type_text(t, m->heap));
    struct bytes b;
    switch (v.kind) {
    case K_BOOLEAN: return value_of_bool(m->heap, v.i);
    case K_BYTE: return value_of_i8(m->heap, (int8_t)v.i);
    case K_SHORT: return value_of_i16(m->heap, (int16_t)v.i);
    case K_INT: return value_of_i32(m->heap, (int32_t)v.i);
    case K_LONG:
    case K_DATE: return value_of_i64(m->heap, v.i);
    case K_FLOAT: return value_of_float(m->heap, (float)java_canonical_nan(v.d));
    case K_DOUBLE: return value_of_double(m->heap, java_canonical_nan(v.d));
    case K_LIST:
    case K_SET:
    case K_MAP: return encode_items(m, t, v, keeps_order);
    case K_TUPLE:
    case K_UDT: return encode_fields(m, t, v);
    case K_STRING: b = java_utf8(m, v); break;
    default: b = v.o->bytes;
    }
    if ((t->id == TYPE_ASCII || t->id == TYPE_TIMEUUID) && type_validate(t, b, NULL) != OK)
        java_throw(m, "the value is no %s", type_text(t, m->heap));
    return b;
}
