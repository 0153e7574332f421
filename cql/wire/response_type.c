/* Types as they come from a server: [option]s, and the Java class names of custom ones (vectors
 * always, some natives in old versions).
 *
 * A class name is read by a small recursive descent over Cassandra's TypeParser syntax: Name,
 * Name(Type,Type), UserType(keyspace,hex name, hex field:Type,…), VectorType(Type , 3). A name
 * without a dot is of Cassandra's own package. Whatever is not understood makes the whole name a
 * CUSTOM type, as drivers do; only nesting beyond TYPE_DEPTH_MAX is an error, since it would
 * exhaust the stack. */
#include "cql/base/ascii.h"
#include "cql/wire/response.h"

#define MARSHAL "org.apache.cassandra.db.marshal."

static const struct {
    uint16_t protocol_id;
    const char *class_name;
} kinds[TYPE_COUNT] = {
#define X(name, cql, protocol_id, length, class_name) [TYPE_##name] = {protocol_id, class_name},
#include "cql/types/types.def"
#undef X
};

/* Native kinds, those without parameters, come before LIST in types.def. */
static bool kind_is_native(enum type_id id)
{
    return id < TYPE_LIST;
}

/* --- class names ------------------------------------------------------------------------------ */

struct class_parser {
    struct cur in;
    struct arena *arena;
    bool unknown, too_deep, freezing;
};

static const struct type *parse_class(struct class_parser *p, unsigned depth);

static void skip_blanks(struct class_parser *p)
{
    while (p->in.p < p->in.end && *p->in.p == ' ')
        p->in.p++;
}

static bool accept(struct class_parser *p, uint8_t ch)
{
    skip_blanks(p);
    if (p->in.p == p->in.end || *p->in.p != ch)
        return false;
    p->in.p++;
    return true;
}

static void expect(struct class_parser *p, uint8_t ch)
{
    if (!accept(p, ch))
        p->unknown = true;
}

static struct bytes take_word(struct class_parser *p)
{
    skip_blanks(p);
    const uint8_t *from = p->in.p;
    while (p->in.p < p->in.end && !strchr(" (),:=>", *p->in.p))
        p->in.p++;
    if (p->in.p == from)
        p->unknown = true;
    return bytes_of(from, (size_t)(p->in.p - from));
}

/* A name in hexadecimal digits, as class names of UDTs carry them. */
static struct bytes take_hex(struct class_parser *p)
{
    struct bytes word = take_word(p);
    uint8_t *out = arena_alloc(p->arena, word.n / 2);
    for (size_t i = 0; i + 1 < word.n; i += 2) {
        int high = hex_digit(word.p[i]), low = hex_digit(word.p[i + 1]);
        if (high < 0 || low < 0) {
            p->unknown = true;
            return BYTES_NULL;
        }
        out[i / 2] = (uint8_t)(high << 4 | low);
    }
    if (word.n % 2)
        p->unknown = true;
    return bytes_of(out, word.n / 2);
}

/* Type[,Type…] with a name before each when names is not NULL. The count is not known beforehand:
 * the elements wait in buffers. */
static void parse_elements(struct class_parser *p, unsigned depth, struct buf *types,
                           struct buf *names)
{
    do {
        if (names) {
            struct bytes name = take_hex(p);
            expect(p, ':');
            buf_put(names, &name, sizeof name);
        }
        const struct type *t = parse_class(p, depth);
        buf_put(types, &t, sizeof t);
    } while (!p->unknown && accept(p, ','));
}

static const struct type *parse_tuple(struct class_parser *p, unsigned depth)
{
    struct buf types = buf_in(p->arena);
    expect(p, '(');
    if (p->unknown)
        return NULL;
    parse_elements(p, depth, &types, NULL);
    expect(p, ')');
    size_t count = types.n / sizeof(struct type *);
    if (p->unknown || count > UINT16_MAX)
        return NULL;
    return type_tuple(p->arena, (const struct type *const *)types.p, (uint16_t)count);
}

static const struct type *parse_udt(struct class_parser *p, unsigned depth)
{
    struct buf types = buf_in(p->arena), names = buf_in(p->arena);
    expect(p, '(');
    struct bytes keyspace = take_word(p);
    expect(p, ',');
    struct bytes name = take_hex(p);
    if (!p->unknown && accept(p, ','))
        parse_elements(p, depth, &types, &names);
    expect(p, ')');
    size_t count = types.n / sizeof(struct type *);
    if (p->unknown || count > UINT16_MAX)
        return NULL;
    return type_udt(p->arena, keyspace, name, (const struct bytes *)names.p,
                    (const struct type *const *)types.p, (uint16_t)count, false);
}

static const struct type *parse_vector(struct class_parser *p, unsigned depth)
{
    expect(p, '(');
    const struct type *element = p->unknown ? NULL : parse_class(p, depth);
    expect(p, ',');
    struct bytes digits = take_word(p);
    expect(p, ')');
    uint32_t dimension = 0;
    for (size_t i = 0; i < digits.n; i++) {
        if (digits.p[i] < '0' || digits.p[i] > '9' || dimension > INT32_MAX / 10 - 1)
            p->unknown = true;
        dimension = dimension * 10 + (uint32_t)(digits.p[i] - '0');
        if (p->unknown)
            break;
    }
    if (p->unknown || dimension == 0)
        return NULL;
    return type_vector(p->arena, element, dimension);
}

static const struct type *parse_first(struct class_parser *p, unsigned depth)
{
    expect(p, '(');
    return p->unknown ? NULL : parse_class(p, depth);
}

/* FrozenType freezes all that is in it: once, at the outermost, since it copies. */
static const struct type *parse_frozen(struct class_parser *p, unsigned depth)
{
    bool within = p->freezing;
    p->freezing = true;
    const struct type *t = parse_first(p, depth);
    p->freezing = within;
    expect(p, ')');
    if (p->unknown || within)
        return t;
    return type_freeze(p->arena, t);
}

static const struct type *parse_collection(struct class_parser *p, unsigned depth, enum type_id id)
{
    const struct type *key = parse_first(p, depth), *value = NULL;
    if (id == TYPE_MAP) {
        expect(p, ',');
        value = p->unknown ? NULL : parse_class(p, depth);
    }
    expect(p, ')');
    if (p->unknown)
        return NULL;
    return id == TYPE_LIST  ? type_list(p->arena, key, false)
           : id == TYPE_SET ? type_set(p->arena, key, false)
                            : type_map(p->arena, key, value, false);
}

static const struct type *parse_class(struct class_parser *p, unsigned depth)
{
    if (depth > TYPE_DEPTH_MAX) {
        p->too_deep = p->unknown = true;
        return NULL;
    }
    struct bytes name = take_word(p);
    if (bytes_starts_with(name, bytes_str(MARSHAL)))
        name = bytes_skip(name, strlen(MARSHAL));
    if (bytes_equal_str(name, "FrozenType"))
        return parse_frozen(p, depth + 1);
    if (bytes_equal_str(name, "ReversedType")) {
        const struct type *t = parse_first(p, depth + 1);
        expect(p, ')');
        return t;
    }
    if (bytes_equal_str(name, "DateType")) /* how timestamps were called first */
        return type_native(TYPE_TIMESTAMP);
    for (enum type_id id = 0; id < TYPE_CUSTOM; id++) {
        if (!bytes_equal_str(name, kinds[id].class_name))
            continue;
        switch (id) {
        case TYPE_LIST:
        case TYPE_SET:
        case TYPE_MAP: return parse_collection(p, depth + 1, id);
        case TYPE_TUPLE: return parse_tuple(p, depth + 1);
        case TYPE_UDT: return parse_udt(p, depth + 1);
        case TYPE_VECTOR: return parse_vector(p, depth + 1);
        default: return type_native(id);
        }
    }
    p->unknown = true;
    return NULL;
}

/* depth: levels of nesting around the class. */
static const struct type *type_of_class(struct bytes name, unsigned depth, struct arena *a,
                                        bool *too_deep)
{
    struct class_parser p = {.in = cur_of(name), .arena = a};
    const struct type *t = parse_class(&p, depth);
    skip_blanks(&p);
    *too_deep = p.too_deep;
    if (t && !p.unknown && cur_at_end(&p.in))
        return t;
    struct type *custom = arena_new(a, struct type);
    *custom = (struct type){.id = TYPE_CUSTOM, .name = name};
    return custom;
}

const struct type *response_type_of_class(struct bytes name, struct arena *a)
{
    bool too_deep;
    return type_of_class(name, 0, a, &too_deep);
}

/* --- options ---------------------------------------------------------------------------------- */

static err_t malformed(struct fail *fail)
{
    return fail_set(fail, ERR_PROTOCOL, "Malformed type in an answer of the server");
}

static err_t read_option(struct cur *c, unsigned depth, struct arena *a, const struct type **out,
                         struct fail *fail);

/* count options after one another; each takes two bytes at least, which bounds the array by the
 * body. */
static err_t read_options(struct cur *c, unsigned depth, uint16_t count, struct bytes *names,
                          struct arena *a, const struct type *const **out, struct fail *fail)
{
    if (cur_left(c) / 2 < count)
        return malformed(fail);
    const struct type **types = arena_alloc(a, sizeof(struct type *) * count);
    for (uint16_t i = 0; i < count; i++) {
        if (names)
            names[i] = wire_string(c);
        TRY(read_option(c, depth, a, &types[i], fail));
    }
    *out = types;
    return OK;
}

static err_t read_udt(struct cur *c, unsigned depth, struct arena *a, const struct type **out,
                      struct fail *fail)
{
    struct bytes keyspace = wire_string(c), name = wire_string(c);
    uint16_t count = cur_be16(c);
    if (!cur_ok(c) || cur_left(c) / 4 < count)
        return malformed(fail);
    struct bytes *names = arena_alloc(a, sizeof *names * count);
    const struct type *const *types = NULL;
    TRY(read_options(c, depth, count, names, a, &types, fail));
    *out = type_udt(a, keyspace, name, names, types, count, false);
    return OK;
}

static err_t read_parameterised(struct cur *c, unsigned depth, enum type_id id, struct arena *a,
                                const struct type **out, struct fail *fail)
{
    const struct type *const *types = NULL;
    switch (id) {
    case TYPE_LIST:
    case TYPE_SET:
        TRY(read_options(c, depth, 1, NULL, a, &types, fail));
        *out = id == TYPE_LIST ? type_list(a, types[0], false) : type_set(a, types[0], false);
        return OK;
    case TYPE_MAP:
        TRY(read_options(c, depth, 2, NULL, a, &types, fail));
        *out = type_map(a, types[0], types[1], false);
        return OK;
    case TYPE_TUPLE: {
        uint16_t count = cur_be16(c);
        TRY(read_options(c, depth, count, NULL, a, &types, fail));
        *out = type_tuple(a, types, count);
        return OK;
    }
    case TYPE_UDT: return read_udt(c, depth, a, out, fail);
    default: return malformed(fail);
    }
}

static err_t read_option(struct cur *c, unsigned depth, struct arena *a, const struct type **out,
                         struct fail *fail)
{
    if (depth > TYPE_DEPTH_MAX)
        return malformed(fail);
    uint16_t protocol_id = cur_be16(c);
    if (!cur_ok(c))
        return malformed(fail);
    if (protocol_id == 0) {
        struct bytes name = wire_string(c);
        bool too_deep;
        if (!cur_ok(c))
            return malformed(fail);
        *out = type_of_class(name, depth, a, &too_deep);
        return too_deep ? malformed(fail) : OK;
    }
    if (protocol_id == 0x000A) { /* text as versions 1 and 2 called it */
        *out = type_native(TYPE_TEXT);
        return OK;
    }
    for (enum type_id id = 0; id < TYPE_COUNT; id++)
        if (kinds[id].protocol_id == protocol_id) {
            if (!kind_is_native(id))
                return read_parameterised(c, depth + 1, id, a, out, fail);
            *out = type_native(id);
            return OK;
        }
    return malformed(fail);
}

err_t response_decode_type(struct cur *c, struct arena *a, const struct type **out,
                           struct fail *fail)
{
    TRY(read_option(c, 1, a, out, fail));
    return cur_ok(c) ? OK : malformed(fail);
}
