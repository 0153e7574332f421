/* See notation.h. */
#include "cql/wire/notation.h"

struct bytes wire_string(struct cur *c)
{
    return cur_take(c, cur_be16(c));
}

struct bytes wire_long_string(struct cur *c)
{
    uint32_t n = cur_be32(c);
    /* Negative: more than there can be */
    if (n > INT32_MAX)
        n = UINT32_MAX;
    return cur_take(c, n);
}

struct bytes wire_short_bytes(struct cur *c)
{
    return cur_take(c, cur_be16(c));
}

struct bytes wire_bytes(struct cur *c)
{
    int32_t n = (int32_t)cur_be32(c);
    if (n < 0)
        return BYTES_NULL;
    return cur_take(c, (size_t)n);
}

void wire_put_string(struct buf *b, struct bytes s)
{
    if (s.n > UINT16_MAX) {
        s.n = UINT16_MAX;
        while (s.n > 0 && (s.p[s.n] & 0xC0) == 0x80)
            s.n--; /* not in the middle of a UTF-8 sequence */
    }
    buf_be16(b, (uint16_t)s.n);
    buf_put_bytes(b, s);
}

void wire_put_cstring(struct buf *b, const char *s)
{
    wire_put_string(b, bytes_str(s));
}

void wire_put_long_string(struct buf *b, struct bytes s)
{
    buf_be32(b, (uint32_t)s.n);
    buf_put_bytes(b, s);
}

void wire_put_short_bytes(struct buf *b, struct bytes s)
{
    ensure(s.n <= UINT16_MAX);
    buf_be16(b, (uint16_t)s.n);
    buf_put_bytes(b, s);
}

void wire_put_bytes(struct buf *b, struct bytes v)
{
    buf_be32(b, bytes_is_null(v) ? UINT32_MAX : (uint32_t)v.n);
    buf_put_bytes(b, v);
}

static uint16_t protocol_id(enum type_id id)
{
    static const uint16_t ids[] = {
#define X(name, cql, protocol_id, length, class_name) [TYPE_##name] = protocol_id,
#include "cql/types/types.def"
#undef X
    };
    return ids[id];
}

static void put_custom(struct buf *out, const struct type *t)
{
    buf_be16(out, 0);
    size_t at = out->n;
    buf_be16(out, 0);
    type_print_class(t, out);
    size_t n = out->n - at - 2;
    store_be16(out->p + at, (uint16_t)(n > UINT16_MAX ? UINT16_MAX : n));
    if (n > UINT16_MAX)
        out->n = at + 2 + UINT16_MAX;
}

void wire_put_type(struct buf *out, const struct type *t, uint8_t version)
{
    switch (t->id) {
    case TYPE_DATE:
    case TYPE_TIME:
    case TYPE_SMALLINT:
    case TYPE_TINYINT:
        if (version < 4)
            put_custom(out, t);
        else
            buf_be16(out, protocol_id(t->id));
        return;
    case TYPE_DURATION:
        if (version < 5)
            put_custom(out, t);
        else
            buf_be16(out, protocol_id(t->id));
        return;
    case TYPE_EMPTY:
    case TYPE_VECTOR:
    case TYPE_CUSTOM: put_custom(out, t); return;
    case TYPE_LIST:
    case TYPE_SET:
    case TYPE_MAP:
        buf_be16(out, protocol_id(t->id));
        for (uint16_t i = 0; i < t->params_count; i++)
            wire_put_type(out, t->params[i], version);
        return;
    case TYPE_TUPLE:
        buf_be16(out, protocol_id(t->id));
        buf_be16(out, t->params_count);
        for (uint16_t i = 0; i < t->params_count; i++)
            wire_put_type(out, t->params[i], version);
        return;
    case TYPE_UDT:
        buf_be16(out, protocol_id(t->id));
        wire_put_string(out, t->keyspace);
        wire_put_string(out, t->name);
        buf_be16(out, t->params_count);
        for (uint16_t i = 0; i < t->params_count; i++) {
            wire_put_string(out, t->field_names[i]);
            wire_put_type(out, t->params[i], version);
        }
        return;
    default: buf_be16(out, protocol_id(t->id));
    }
}
