/* Values of CQL as Java sees them, and back. */
#include "cql/func/java/java_priv.h"
#include "cql/types/value.h"

enum kind java_kind_of(const struct type *t)
{
    switch (t->id) {
    case TYPE_BOOLEAN: return K_BOOLEAN;
    case TYPE_TINYINT: return K_BYTE;
    case TYPE_SMALLINT: return K_SHORT;
    case TYPE_INT: return K_INT;
    case TYPE_BIGINT:
    case TYPE_COUNTER:
    case TYPE_TIME: return K_LONG;
    case TYPE_FLOAT: return K_FLOAT;
    case TYPE_DOUBLE: return K_DOUBLE;
    case TYPE_TIMESTAMP: return K_DATE;
    case TYPE_ASCII:
    case TYPE_TEXT: return K_STRING;
    case TYPE_VARINT: return K_BIGINT;
    case TYPE_DECIMAL: return K_DECIMAL;
    case TYPE_UUID:
    case TYPE_TIMEUUID: return K_UUID;
    case TYPE_BLOB: return K_BUFFER;
    case TYPE_TUPLE: return K_TUPLE;
    case TYPE_UDT: return K_UDT;
    case TYPE_LIST:
    case TYPE_VECTOR: return K_LIST;
    case TYPE_SET: return K_SET;
    case TYPE_MAP: return K_MAP;
    default: return K_OPAQUE;
    }
}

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

struct value java_decode(struct machine *m, const struct type *t, struct bytes b)
{
    enum kind kind = java_kind_of(t);
    if (bytes_is_null(b) || (b.n == 0 && kind != K_STRING && kind != K_BUFFER))
        return whole(K_NULL, 0);
    if ((lengths[kind] && b.n != lengths[kind]) || (kind == K_DECIMAL && b.n < 5))
        java_throw(m, "a value of %zu bytes is no %.*s", b.n, BYTES_FMT(type_name(t, m->heap)));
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
    case K_UDT:
        v = java_new(m, kind);
        v.o->fields = java_alloc(m, t->params_count, sizeof b);
        java_spend(m, (uint64_t)t->params_count * t->params_count / 8);
        for (uint16_t i = 0; i < t->params_count; i++)
            v.o->fields[i] = tuple_field(b, i);
        break;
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
        java_throw(m, "a list of %u elements is no %.*s", v.o->count,
                   BYTES_FMT(type_name(t, m->heap)));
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
        java_throw(m, "the result is no %.*s", BYTES_FMT(type_name(t, m->heap)));
    return all;
}

static struct bytes encode_fields(struct machine *m, const struct type *t, struct value v)
{
    struct buf b = buf_in(m->heap);
    for (uint16_t i = 0; i < t->params_count; i++) {
        value_put(&b, v.o->fields[i]);
        java_spend(m, 1 + v.o->fields[i].n / 64);
    }
    return buf_bytes(&b);
}

struct bytes java_encode(struct machine *m, const struct type *t, struct value v, bool keeps_order)
{
    if (v.kind == K_NULL)
        return BYTES_NULL;
    bool has_type = v.kind == K_TUPLE || v.kind == K_UDT || v.kind == K_OPAQUE;
    if (v.kind != java_kind_of(t) ||
        (has_type && v.o->type != t && !type_equal_ignoring_frozen(v.o->type, t)))
        java_throw(m, "java.lang.ClassCastException: the value is no %.*s",
                   BYTES_FMT(type_name(t, m->heap)));
    struct bytes b;
    switch (v.kind) {
    case K_BOOLEAN: return value_of_bool(m->heap, v.i);
    case K_BYTE: return value_of_i8(m->heap, (int8_t)v.i);
    case K_SHORT: return value_of_i16(m->heap, (int16_t)v.i);
    case K_INT: return value_of_i32(m->heap, (int32_t)v.i);
    case K_LONG:
    case K_DATE: return value_of_i64(m->heap, v.i);
    case K_FLOAT: return value_of_float(m->heap, (float)v.d);
    case K_DOUBLE: return value_of_double(m->heap, v.d);
    case K_LIST:
    case K_SET:
    case K_MAP: return encode_items(m, t, v, keeps_order);
    case K_TUPLE:
    case K_UDT: return encode_fields(m, t, v);
    case K_STRING: b = java_utf8(m, v); break;
    default: b = v.o->bytes;
    }
    if ((t->id == TYPE_ASCII || t->id == TYPE_TIMEUUID) && type_validate(t, b, NULL) != OK)
        java_throw(m, "the value is no %.*s", BYTES_FMT(type_name(t, m->heap)));
    return b;
}
