/* INSERT … JSON: an INSERT of all columns with a bind variable for each, whose values come out of
 * the JSON object: of a literal when the statement is compiled, else at each execution. */
#include "cql/plan/write/modify_priv.h"

#include "cql/schema/compact.h"
#include "cql/types/json.h"

struct modify_json {
    const struct table *table;
    bool default_unset;
    uint16_t marker;            /* JSON ? */
    const struct bytes *values; /* of a literal: one for each column, by index; else NULL */
    /* The variables of USING, whose values follow the columns' */
    uint16_t using_markers[3];
    uint16_t using_count;
};

/* --- The object ------------------------------------------------------------------------------- */

struct member {
    struct bytes name;
    const struct json *value; /* NULL: renamed, or taken by a column */
};

struct members {
    struct member *items; /* in the order of Java's map */
    size_t count;
    struct map by_name;
};

static void put_member(struct members *l, struct bytes name, const struct json *value)
{
    struct member *m = map_get(&l->by_name, name);
    if (m == NULL || m->value == NULL) {
        m = &l->items[l->count++];
        m->name = name;
        map_put(&l->by_name, name, m);
    }
    m->value = value;
}

static struct bytes lower_case(struct bytes name, struct arena *a)
{
    size_t i = 0;
    while (i < name.n && !(name.p[i] >= 'A' && name.p[i] <= 'Z'))
        i++;
    if (i == name.n)
        return name;
    uint8_t *p = arena_alloc(a, name.n);
    for (i = 0; i < name.n; i++)
        p[i] = name.p[i] >= 'A' && name.p[i] <= 'Z' ? name.p[i] | 0x20 : name.p[i];
    return bytes_of(p, name.n);
}

/* Names lose the quotes that they have, and are folded to lower case when they have none. A name
 * that changes takes the place of what had the new one. */
static void fold_names(struct members *l, struct arena *a)
{
    size_t count = l->count;
    for (size_t i = 0; i < count; i++) {
        struct member *m = &l->items[i];
        struct bytes name = m->name;
        if (m->value == NULL)
            continue;
        bool quoted = name.n >= 2 && name.p[0] == '"' && name.p[name.n - 1] == '"';
        struct bytes folded = quoted ? bytes_of(name.p + 1, name.n - 2) : lower_case(name, a);
        if (folded.p == name.p)
            continue;
        const struct json *value = m->value;
        m->value = NULL;
        put_member(l, folded, value);
    }
}

/* Durations are refused by CQL's reader of them, not by that of JSON. */
static bool is_from_duration(const struct column *c, struct bytes message)
{
    return type_contains(c->type, TYPE_DURATION) &&
           bytes_starts_with(message, bytes_str("Unable to convert '"));
}

static err_t take_value(struct members *l, const struct column *c, bool default_unset,
                        struct arena *a, struct bytes *out, struct fail *fail)
{
    struct member *m = map_get(&l->by_name, c->name);
    *out = default_unset ? bytes_unset() : BYTES_NULL;
    if (m == NULL || m->value == NULL)
        return OK;
    const struct json *value = m->value;
    m->value = NULL;
    *out = BYTES_NULL;
    if (value->kind == JSON_NULL)
        return OK;
    struct fail own = {.arena = a};
    err_t err = json_value(c->type, value, a, out, &own);
    if (err == OK)
        return OK;
    bool plain = is_from_duration(c, own.message);
    return fail_set(fail, err, "%s%.*s%s%.*s", plain ? "" : "Error decoding JSON value for ",
                    plain ? 0 : (int)c->name.n, (const char *)c->name.p, plain ? "" : ": ",
                    BYTES_FMT(own.message));
}

static err_t take_values(struct members *l, const struct table *t, bool default_unset,
                         struct arena *a, struct bytes *values, struct fail *fail)
{
    for (uint16_t i = 0; i < t->columns_count; i++) {
        values[i] = BYTES_NULL;
        if (!column_is_hidden(t, &t->columns[i]))
            TRY(take_value(l, &t->columns[i], default_unset, a, &values[i], fail));
    }
    for (size_t i = 0; i < l->count; i++)
        if (l->items[i].value)
            return fail_set(fail, ERR_INVALID, "JSON values map contains unrecognized column: %.*s",
                            BYTES_FMT(l->items[i].name));
    return OK;
}

/* Writes the value of each column of t, by index. */
static err_t read_object(const struct table *t, struct bytes text, bool default_unset,
                         struct arena *a, struct bytes *values, struct fail *fail)
{
    const struct json *json;
    struct json_error error;
    if (!json_parse_object(text, a, &json, &error))
        return fail_set(fail, ERR_INVALID,
                        "Could not decode JSON string as a map: %s: %.*s. (String was: %.*s)",
                        error.java_class, BYTES_FMT(error.message), BYTES_FMT(text));
    if (json->kind == JSON_NULL)
        return fail_set(fail, ERR_INVALID, "Got null for INSERT JSON values");
    struct members l = {.items = arena_array(a, struct member, 2 * (size_t)json->count + 1),
                        .by_name.seed = (uintptr_t)json};
    for (const struct json *child = json->first; child; child = child->next)
        put_member(&l, json_key(child), child);
    fold_names(&l, a);
    err_t err = take_values(&l, t, default_unset, a, values, fail);
    map_free(&l.by_name);
    return err;
}

/* --- Compiling -------------------------------------------------------------------------------- */

/* Lets a variable of USING read its value from behind the columns'. */
static void move_marker(struct compile *c, struct modify_json *json, struct term **term)
{
    if (*term == NULL || !term_is_marker(*term))
        return;
    json->using_markers[json->using_count] = term_marker_index(*term);
    *term = term_with_index(*term, json->table->columns_count + json->using_count, c->arena);
    json->using_count++;
}

/* An INSERT of all columns, each a variable. */
static struct ast_insert all_columns(struct compile *c, const struct table *t)
{
    struct ast_insert in = {
        .columns = arena_array(c->arena, struct ast_name, t->columns_count),
        .values.items = arena_array(c->arena, struct ast_term *, t->columns_count),
    };
    for (uint16_t i = 0; i < t->columns_count; i++) {
        if (column_is_hidden(t, &t->columns[i]))
            continue;
        struct ast_term *value = arena_new(c->arena, struct ast_term);
        value->kind = AST_TERM_MARKER;
        value->depth = 1;
        value->source = bytes_str("?");
        value->marker.index = i;
        in.columns[in.columns_count++].text = t->columns[i].name;
        in.values.items[in.values.items_count++] = value;
    }
    return in;
}

err_t modify_compile_json(struct compile *c, const struct ast_insert *in, struct modify *m,
                          err_t (*compile_insert)(struct compile *, const struct ast_insert *,
                                                  struct modify *))
{
    const struct table *t = m->table;
    struct modify_json *json = arena_new(c->arena, struct modify_json);
    json->table = t;
    json->default_unset = in->default_unset;
    if (in->json->kind == AST_TERM_MARKER) {
        struct receiver r = receiver_named(t, "[json]", TYPE_TEXT);
        json->marker = term_marker_index(term_compile_marker(c, in->json, &r));
    } else {
        struct bytes *values = arena_array(c->arena, struct bytes, t->columns_count);
        TRY(read_object(t, in->json->literal.text, in->default_unset, c->arena, values, c->fail));
        json->values = values;
    }
    move_marker(c, json, &m->timestamp);
    move_marker(c, json, &m->ttl);
    move_marker(c, json, &m->context);
    m->json = json;

    /* The variables of the columns are no variables of the statement. */
    struct ast_insert plain = all_columns(c, t);
    struct column_spec *binds = c->binds;
    const struct column **bind_columns = c->bind_columns;
    uint16_t binds_count = c->binds_count;
    c->binds = arena_array(c->arena, struct column_spec, t->columns_count);
    c->bind_columns = arena_array(c->arena, const struct column *, t->columns_count);
    c->binds_count = t->columns_count;
    err_t err = compile_insert(c, &plain, m);
    c->binds = binds;
    c->bind_columns = bind_columns;
    c->binds_count = binds_count;
    return err;
}

/* --- Executing -------------------------------------------------------------------------------- */

err_t modify_json_begin(const struct modify_json *json, struct exec_env *env)
{
    uint16_t columns = json->table->columns_count;
    struct bytes *values =
        arena_array(env->arena, struct bytes, (size_t)columns + json->using_count + 1);
    if (json->values) {
        memcpy(values, json->values, columns * sizeof *values);
    } else {
        struct bytes text = env->values[json->marker];
        if (bytes_is_null(text))
            return fail_set(env->fail, ERR_INVALID, "Got null for INSERT JSON values");
        TRY(type_validate(type_native(TYPE_TEXT), text, env->fail));
        TRY(read_object(json->table, text, json->default_unset, env->arena, values, env->fail));
    }
    for (uint16_t i = 0; i < json->using_count; i++)
        values[columns + i] = env->values[json->using_markers[i]];
    env->values = values;
    env->values_count = columns + json->using_count;
    return OK;
}
