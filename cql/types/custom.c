/* See custom.h. A composite is { length be16, value, end u8 } for its first components. In a
 * dynamic one each has its type before it: be16 ALIASED | alias, or a length be16 and a class. */
#include "cql/types/custom.h"

#include "cql/types/key.h"
#include "cql/types/ops.h"

#define MARSHAL "org.apache.cassandra.db.marshal."

enum { PARTS_MAX = 64, ALIASED = 0x8000 };

struct custom {
    enum { LEXICAL, COMPOSITE, DYNAMIC } kind;
    size_t count;
    const struct type *parts[PARTS_MAX];
    uint8_t aliases[PARTS_MAX];
};

static const char *const kinds[] = {"LexicalUUIDType", "CompositeType", "DynamicCompositeType"};
static const char *const classes[] = {
#define X(id, cql, protocol_id, length, class_name) class_name,
#include "cql/types/types.def"
#undef X
};

static bool take(struct bytes *rest, const char *text)
{
    while (rest->n && rest->p[0] == ' ')
        *rest = bytes_skip(*rest, 1);
    bool found = bytes_starts_with(*rest, bytes_str(text));
    *rest = bytes_skip(*rest, found ? strlen(text) : 0);
    return found;
}

static const struct type *take_native(struct bytes *rest)
{
    take(rest, MARSHAL);
    for (enum type_id id = 0; id < TYPE_DURATION; id++)
        if (id != TYPE_COUNTER && take(rest, classes[id]))
            return type_native(id);
    return NULL;
}

static const struct type *native_named(struct bytes name)
{
    const struct type *t = take_native(&name);
    return name.n ? NULL : t;
}

static bool read_class(struct bytes name, struct custom *c)
{
    *c = (struct custom){0};
    take(&name, MARSHAL);
    while (!take(&name, kinds[c->kind]))
        if (c->kind++ == DYNAMIC)
            return false;
    if (c->kind != LEXICAL && take(&name, "(") && !take(&name, ")")) {
        do {
            if (c->count == PARTS_MAX)
                return false;
            if (c->kind == DYNAMIC) {
                take(&name, "");
                if (name.n == 0 || name.p[0] < '0' || name.p[0] > 'z')
                    return false;
                c->aliases[c->count] = name.p[0];
                name = bytes_skip(name, 1);
                if (!take(&name, "=>"))
                    return false;
            }
            if ((c->parts[c->count++] = take_native(&name)) == NULL)
                return false;
        } while (take(&name, ","));
        if (!take(&name, ")"))
            return false;
    }
    take(&name, "");
    return name.n == 0 && (c->count || c->kind != COMPOSITE);
}

const struct type *custom_type(struct bytes name, struct arena *a)
{
    struct custom c;
    struct buf b = buf_in(a);
    if (!read_class(name, &c))
        return NULL;
    buf_printf(&b, MARSHAL "%s%s", kinds[c.kind], c.kind == LEXICAL ? "" : "(");
    for (size_t i = 0; i < c.count; i++) {
        if (i)
            buf_u8(&b, ',');
        if (c.kind == DYNAMIC)
            buf_printf(&b, "%c=>", c.aliases[i]);
        type_print_class(c.parts[i], &b);
    }
    if (c.kind != LEXICAL)
        buf_u8(&b, ')');
    struct type *t = arena_new(a, struct type);
    *t = (struct type){.id = TYPE_CUSTOM, .name = buf_bytes(&b)};
    return t;
}

const struct type *custom_ordered(const struct type *t, struct arena *a)
{
    if (t->id != TYPE_CUSTOM)
        return t;
    struct type *ordered = arena_new(a, struct type);
    *ordered = *t;
    ordered->is_ordered = true;
    return ordered;
}

err_t custom_check_order(const struct type *t, struct fail *fail)
{
    return type_contains(t, TYPE_CUSTOM) && !t->is_ordered
               ? fail_set(fail, ERR_INVALID, "The order of custom types is not implemented")
               : OK;
}

static const struct type *aliased(const struct custom *c, uint8_t alias)
{
    const uint8_t *at = memchr(c->aliases, alias, c->count);
    return at ? c->parts[at - c->aliases] : NULL;
}

/* Takes a length and as many bytes off v. */
static bool take_sized(struct bytes *v, struct bytes *out)
{
    if (v->n < 2 || v->n - 2 < load_be16(v->p))
        return false;
    *out = bytes_of(v->p + 2, load_be16(v->p));
    *v = bytes_skip(*v, 2 + out->n);
    return true;
}

/* Takes what tells the type of component i off v, and returns that type; NULL if it has none. */
static const struct type *take_type(const struct custom *c, size_t i, struct bytes *v)
{
    struct bytes name;
    if (c->kind == COMPOSITE)
        return i < c->count ? c->parts[i] : NULL;
    if (v->n < 2 || !(load_be16(v->p) & ALIASED))
        return take_sized(v, &name) ? native_named(name) : NULL;
    const struct type *type = aliased(c, v->p[1]);
    *v = bytes_skip(*v, 2);
    return type;
}

err_t custom_validate(const struct type *t, struct bytes v, struct fail *fail)
{
    struct custom c;
    if (!read_class(t->name, &c))
        return OK;
    if (c.kind == LEXICAL && v.n != 0 && v.n != 16)
        return fail_set(fail, ERR_INVALID, "LexicalUUID should be 16 or 0 bytes (%zu)", v.n);
    for (size_t i = 0; c.kind != LEXICAL && v.n; i++, v = bytes_skip(v, 1)) {
        const struct type *type = take_type(&c, i, &v);
        struct bytes part;
        if (type == NULL)
            return fail_set(fail, ERR_INVALID, "Component %zu has no type that is known", i);
        if (!take_sized(&v, &part) || v.n == 0)
            return fail_set(fail, ERR_INVALID, "Not enough bytes to read component %zu", i);
        TRY(type_validate(type, part, fail));
    }
    return OK;
}

/* --- Order ---------------------------------------------------------------------------------------
 * The key of an ordered type is that of a blob, of bytes that sort as Cassandra compares the
 * values. A lexical UUID is two signed numbers. A composite is its components: of a dynamic one the
 * name of its class and a 0, then its key, then its end as a signed byte. */

static void put_lexical(struct bytes v, struct buf *out)
{
    for (size_t i = 0; i < v.n; i++)
        buf_u8(out, v.p[i] ^ (i % 8 ? 0 : 0x80));
}

/* False if v is no value. */
static bool put_sortable(const struct custom *c, struct bytes v, struct buf *out)
{
    if (c->kind == LEXICAL)
        put_lexical(v, out);
    for (size_t i = 0; c->kind != LEXICAL && v.n; i++, v = bytes_skip(v, 1)) {
        const struct type *type = take_type(c, i, &v);
        struct bytes part;
        if (type == NULL || !take_sized(&v, &part) || v.n == 0)
            return false;
        if (c->kind == DYNAMIC)
            buf_put(out, classes[type->id], strlen(classes[type->id]) + 1);
        type_key_encode(type, part, false, out);
        buf_u8(out, v.p[0] ^ 0x80);
    }
    return true;
}

void custom_key_encode(const struct type *t, struct bytes v, struct buf *out)
{
    struct custom c;
    struct buf sortable = {0};
    size_t start = out->n;
    bool is_sorted = t->is_ordered && read_class(t->name, &c) && put_sortable(&c, v, &sortable);
    escaped_key_encode(t, is_sorted ? buf_bytes(&sortable) : v, out);
    if (t->is_ordered && !is_sorted)
        out->p[start] = KEY_RAW;
    buf_free(&sortable);
}

/* Takes the class of a dynamic component off a key, and appends it as a value has it: by its alias
 * if it has one. */
static const struct type *take_class(const struct custom *c, struct cur *key, struct buf *out)
{
    const uint8_t *end = memchr(key->p, 0, cur_left(key));
    if (end == NULL)
        return NULL;
    struct bytes name = cur_take(key, (size_t)(end - key->p));
    const struct type *type = native_named(name);
    cur_u8(key);
    for (size_t i = 0; i < c->count; i++)
        if (c->parts[i] == type && aliased(c, c->aliases[i]) == type) {
            buf_be16(out, ALIASED | c->aliases[i]);
            return type;
        }
    buf_be16(out, (uint16_t)name.n);
    buf_put_bytes(out, name);
    return type;
}

err_t custom_key_decode(const struct type *t, uint8_t tag, struct cur *c, struct arena *a,
                        struct bytes *out)
{
    struct custom class;
    TRY(escaped_key_decode(t, tag, c, a, out));
    if (!t->is_ordered)
        return OK;
    if (!read_class(t->name, &class))
        return ERR_CORRUPT;
    struct cur key = cur_of(*out);
    struct buf v = buf_in(a);
    if (class.kind == LEXICAL)
        put_lexical(*out, &v);
    for (size_t i = 0; class.kind != LEXICAL && !cur_at_end(&key); i++) {
        const struct type *type =
            class.kind == DYNAMIC ? take_class(&class, &key, &v) : take_type(&class, i, NULL);
        struct bytes part;
        if (type == NULL || type_key_decode(type, false, &key, a, &part) != OK ||
            part.n > UINT16_MAX)
            return ERR_CORRUPT;
        buf_be16(&v, (uint16_t)part.n);
        buf_put_bytes(&v, part);
        buf_u8(&v, cur_u8(&key) ^ 0x80);
    }
    *out = buf_bytes(&v);
    return cur_ok(&key) ? OK : ERR_CORRUPT;
}

int custom_compare(const struct type *t, struct bytes a, struct bytes b)
{
    if (!t->is_ordered)
        return bytes_compare(a, b);
    struct buf x = {0}, y = {0};
    custom_key_encode(t, a, &x);
    custom_key_encode(t, b, &y);
    int order = bytes_compare(buf_bytes(&x), buf_bytes(&y));
    buf_free(&x);
    buf_free(&y);
    return order;
}

/* --- Literals --------------------------------------------------------------------------------- */

/* Takes what stands before the next colon off text. "\:" is a colon within it. */
static struct bytes take_part(struct bytes *text, struct arena *a)
{
    struct buf b = buf_in(a);
    size_t i = 0;
    for (; i < text->n && text->p[i] != ':'; i++) {
        i += text->p[i] == '\\' && i + 1 < text->n && text->p[i + 1] == ':';
        buf_u8(&b, text->p[i]);
    }
    *text = bytes_skip(*text, i);
    return b.n ? buf_bytes(&b) : bytes_str("");
}

/* Takes "s@" or "UTF8Type@" off a part, and appends that type as a value has it. */
static const struct type *put_type(const struct custom *c, struct bytes *part, struct buf *out)
{
    const uint8_t *at = memchr(part->p, '@', part->n);
    if (at == NULL)
        return NULL;
    struct bytes name = bytes_of(part->p, (size_t)(at - part->p));
    *part = bytes_skip(*part, name.n + 1);
    buf_be16(out, (uint16_t)(name.n == 1 ? (size_t)ALIASED | name.p[0] : name.n));
    if (name.n == 1)
        return aliased(c, name.p[0]);
    buf_put_bytes(out, name);
    return name.n < ALIASED ? native_named(name) : NULL;
}

err_t custom_from_literal(const struct type *t, struct bytes text, struct arena *a,
                          struct bytes *out, struct fail *fail)
{
    struct custom c;
    struct buf b = buf_in(a);
    if (!read_class(t->name, &c) || text.n == 0)
        return type_from_text(type_native(TYPE_BLOB), text, a, out, fail);
    if (c.kind == LEXICAL)
        return type_from_text(type_native(TYPE_UUID), text, a, out, fail);
    for (size_t i = 0;; i++, text = bytes_skip(text, 1)) {
        struct bytes part = take_part(&text, a), value;
        const struct type *type = c.kind == DYNAMIC ? put_type(&c, &part, &b)
                                  : i < c.count     ? c.parts[i]
                                                    : NULL;
        if (type == NULL)
            return fail_set(fail, ERR_INVALID, "Component %zu has no type that is known", i);
        TRY(type_from_text(type, part, a, &value, fail));
        if (value.n > UINT16_MAX)
            return fail_set(fail, ERR_INVALID, "Component %zu is longer than 65535 bytes", i);
        buf_be16(&b, (uint16_t)value.n);
        buf_put_bytes(&b, value);
        buf_u8(&b, 0);
        if (text.n == 0)
            break;
    }
    *out = buf_bytes(&b);
    return OK;
}
