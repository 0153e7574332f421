/* Conditions of lightweight transactions: see condition.h.
 *
 * A condition looks at a column, an element or a field; what is looked at is null where the row or
 * the element is missing. Null is equal to null alone. Whatever the data, a value that cannot be
 * compared is refused before anything is read. */
#include "cql/plan/write/condition.h"

#include "cql/plan/term_priv.h"
#include "cql/types/custom.h"
#include "cql/types/value.h"

/* --- Compiling -------------------------------------------------------------------------------- */

static bool is_slice(enum ast_operator op)
{
    return op == AST_OP_LT || op == AST_OP_LTE || op == AST_OP_GT || op == AST_OP_GTE;
}

err_t condition_check_order(struct compile *c, const struct type *t, enum ast_operator op)
{
    if (is_slice(op))
        TRY(custom_check_order(t, c->fail));
    if (!is_slice(op) || !type_contains(t, TYPE_DURATION))
        return OK;
    const char *what = type_is_collection(t) ? "collections"
                       : t->id == TYPE_TUPLE ? "tuples"
                       : t->id == TYPE_UDT   ? "UDTs"
                                             : NULL;
    if (what)
        return fail_set(c->fail, ERR_INVALID,
                        "Slice conditions are not supported on %s containing durations", what);
    return fail_set(c->fail, ERR_INVALID, "Slice conditions ( %s ) are not supported on durations",
                    ast_operator_text(op));
}

static err_t compile_in(struct compile *c, const struct ast_condition *ast,
                        const struct receiver *r, struct condition *out)
{
    if (ast->value) {
        out->in_type = type_list(c->arena, r->type, false);
        struct receiver in = receiver_part(c, r, out->in_type, "in(%.*s)", BYTES_FMT(r->name));
        out->in_marker = term_compile_marker(c, ast->value, &in);
        return OK;
    }
    out->values_count = ast->values.items_count;
    out->values = arena_array(c->arena, struct term *, out->values_count + 1);
    for (size_t i = 0; i < out->values_count; i++)
        TRY(term_compile(c, ast->values.items[i], r, &out->values[i]));
    return OK;
}

/* The values of a condition on what r describes. */
static err_t compile_values(struct compile *c, const struct ast_condition *ast,
                            const struct receiver *r, struct condition *out)
{
    out->type = r->type;
    if (ast->op == AST_OP_CONTAINS_KEY && r->type->id != TYPE_MAP)
        return fail_set(c->fail, ERR_INVALID, "Cannot use CONTAINS KEY on non-map column %.*s",
                        BYTES_FMT(r->name));
    if (ast->op == AST_OP_CONTAINS && !type_is_collection(r->type))
        return fail_set(c->fail, ERR_INVALID, "Cannot use CONTAINS on non-collection column %.*s",
                        BYTES_FMT(r->name));
    if (ast->op == AST_OP_IN)
        return compile_in(c, ast, r, out);
    struct receiver part = *r;
    if (ast->op == AST_OP_CONTAINS)
        part = receiver_value(c, r);
    else if (ast->op == AST_OP_CONTAINS_KEY)
        part = receiver_key(c, r);
    out->values = arena_array(c->arena, struct term *, 1);
    out->values_count = 1;
    return term_compile(c, ast->value, &part, &out->values[0]);
}

static err_t compile_element(struct compile *c, const struct ast_condition *ast,
                             const struct receiver *r, struct condition *out)
{
    if (!type_is_collection(r->type))
        return fail_set(c->fail, ERR_INVALID,
                        "Invalid element access syntax for non-collection column %.*s",
                        BYTES_FMT(r->name));
    if (r->type->id == TYPE_SET)
        return fail_set(c->fail, ERR_INVALID, "Invalid element access syntax for set column %.*s",
                        BYTES_FMT(r->name));
    struct receiver key = r->type->id == TYPE_LIST ? receiver_index(c, r) : receiver_key(c, r);
    struct receiver value = receiver_value(c, r);
    TRY(condition_check_order(c, value.type, ast->op));
    TRY(term_compile(c, ast->element, &key, &out->element));
    return compile_values(c, ast, &value, out);
}

static err_t compile_field(struct compile *c, const struct ast_condition *ast,
                           const struct receiver *r, struct condition *out)
{
    const struct type *t = r->type;
    for (uint16_t i = 0; t->id == TYPE_UDT && i < t->params_count && out->field < 0; i++)
        if (bytes_equal(t->field_names[i], ast->field.text))
            out->field = i;
    if (out->field < 0)
        return fail_set(c->fail, ERR_INVALID, "Unknown field %.*s for column %.*s",
                        BYTES_FMT(ast->field.text), BYTES_FMT(r->name));
    struct receiver field = receiver_part(c, r, t->params[out->field], "%.*s.%.*s",
                                          BYTES_FMT(r->name), BYTES_FMT(ast->field.text));
    TRY(condition_check_order(c, field.type, ast->op));
    return compile_values(c, ast, &field, out);
}

static err_t compile_one(struct compile *c, const struct table *t, const struct ast_condition *ast,
                         struct condition *out)
{
    *out = (struct condition){.op = ast->op, .field = -1};
    TRY(modify_find_column(c, t, ast->column, &out->column));
    struct receiver r = receiver_of_column(t, out->column);
    if (r.type->id == TYPE_COUNTER)
        return fail_set(c->fail, ERR_INVALID, "Conditions on counters are not supported");
    if (ast->element) {
        TRY(compile_element(c, ast, &r, out));
    } else if (ast_name_present(ast->field)) {
        TRY(compile_field(c, ast, &r, out));
    } else {
        TRY(condition_check_order(c, r.type, ast->op));
        TRY(compile_values(c, ast, &r, out));
    }
    if (out->column->kind == COLUMN_PARTITION_KEY || out->column->kind == COLUMN_CLUSTERING)
        return fail_set(c->fail, ERR_INVALID, "PRIMARY KEY column '%.*s' cannot have IF conditions",
                        BYTES_FMT(out->column->name));
    return OK;
}

/* Conditions in the order of their markers, then sorted as struct conditions has them. */
static err_t compile_columns(struct compile *c, const struct ast_if *ast, struct modify *m,
                             struct conditions *out)
{
    if (m->timestamp)
        return fail_set(c->fail, ERR_INVALID,
                        "Cannot provide custom timestamp for conditional updates");
    struct condition *all = arena_array(c->arena, struct condition, ast->items_count);
    out->items = arena_array(c->arena, struct condition, ast->items_count);
    for (size_t i = 0; i < ast->items_count; i++) {
        TRY(compile_one(c, m->table, &ast->items[i], &all[i]));
        if (all[i].column->kind != COLUMN_STATIC)
            out->items[out->regular_count++] = all[i];
    }
    out->count = out->regular_count;
    for (size_t i = 0; i < ast->items_count; i++)
        if (all[i].column->kind == COLUMN_STATIC)
            out->items[out->count++] = all[i];
    return OK;
}

err_t conditions_compile(struct compile *c, const struct ast_statement *ast, struct modify *m)
{
    static const struct ast_if none;
    const struct ast_if *condition = ast->kind == AST_UPDATE   ? &ast->update.condition
                                     : ast->kind == AST_DELETE ? &ast->delete.condition
                                                               : &none;
    bool not_exists = ast->kind == AST_INSERT ? ast->insert.if_not_exists : condition->not_exists;
    if (!not_exists && !condition->exists && condition->items_count == 0)
        return OK;
    struct conditions *out = arena_new(c->arena, struct conditions);
    m->conditions = out;
    out->kind = not_exists ? IF_NOT_EXISTS : condition->exists ? IF_EXISTS : IF_COLUMNS;
    return out->kind == IF_COLUMNS ? compile_columns(c, condition, m, out) : OK;
}

/* A DELETE names the one row that it is about, or deletes static columns only. */
static err_t check_delete(struct compile *c, const struct modify *m)
{
    const struct restrictions *w = m->where;
    bool has_slice = w->pk_has_slice || w->ck_has_slice;
    if (w->pk_count == m->table->pk_count && w->ck_count == m->table->ck_count && !has_slice)
        return OK;
    const char *what = m->regular.count || m->statics.count == 0 ? "delete non static columns"
                       : conditions_on_regular(m) ? "use IF condition on non static columns"
                                                  : NULL;
    return what ? fail_set(c->fail, ERR_INVALID,
                           "DELETE statements must restrict all PRIMARY KEY columns with equality "
                           "relations in order to %s",
                           what)
                : OK;
}

/* Which of several values would a condition mean, or replace? */
static err_t check_siblings(struct compile *c, const struct modify *m)
{
    if (m->context)
        return fail_set(c->fail, ERR_INVALID, "USING CONTEXT and IF cannot be used together");
    for (size_t i = 0; i < m->conditions->count; i++)
        if (m->conditions->items[i].column->keeps_siblings)
            return fail_set(c->fail, ERR_INVALID,
                            "Column %.*s keeps siblings and cannot have IF conditions",
                            BYTES_FMT(m->conditions->items[i].column->name));
    return OK;
}

err_t conditions_check(struct compile *c, const struct modify *m)
{
    if (m->conditions == NULL)
        return OK;
    if (m->table->is_counter)
        return fail_set(c->fail, ERR_INVALID,
                        "Conditional updates are not supported on counter tables");
    if (m->timestamp)
        return fail_set(c->fail, ERR_INVALID,
                        "Cannot provide custom timestamp for conditional updates");
    TRY(check_siblings(c, m));
    if (m->kind == MODIFY_DELETE)
        TRY(check_delete(c, m));
    if (m->table->kind == TABLE_KIND_VIRTUAL && m->ttl)
        return fail_set(c->fail, ERR_INVALID,
                        "Expiring columns are not supported by virtual tables");
    if (m->table->kind == TABLE_KIND_VIRTUAL)
        return fail_set(c->fail, ERR_INVALID,
                        "Conditional updates are not supported by virtual tables");
    return OK;
}

/* --- Binding ---------------------------------------------------------------------------------- */

err_t condition_eval_element(const struct type *t, const struct term *element, struct exec_env *env,
                             struct bytes *out)
{
    const char *kind = t->id == TYPE_MAP ? "map" : t->id == TYPE_SET ? "set" : "list";
    TRY(term_eval(element, env, out));
    if (bytes_is_null(*out) || bytes_is_unset(*out))
        return fail_set(env->fail, ERR_INVALID, "Invalid %s value for %s element access",
                        bytes_is_null(*out) ? "null" : "unset", kind);
    if (t->id != TYPE_LIST)
        return OK;
    if (out->n != 4)
        return fail_set(env->fail, ERR_INVALID, "Invalid null value for list element access");
    if (value_i32(*out) < 0)
        return fail_set(env->fail, ERR_INVALID, "Invalid negative list index %d", value_i32(*out));
    return OK;
}

static err_t bind_in_marker(const struct condition *c, struct exec_env *env,
                            struct bound_condition *out)
{
    struct bytes list, element;
    TRY(term_marker_value(c->in_marker, env, &list));
    if (bytes_is_null(list))
        return fail_set(env->fail, ERR_INVALID, "Invalid null list in IN condition");
    if (bytes_is_unset(list))
        return fail_set(env->fail, ERR_INVALID, "Invalid 'unset' value in condition");
    TRY(list_validate_with_nulls(c->in_type, list, env->fail));
    struct collection_iter it = collection_iter(c->in_type, list);
    out->values = arena_array(env->arena, struct bytes, (size_t)it.left + 1);
    while (collection_next(&it, &element))
        out->values[out->count++] = value_normalise(c->type, element, env->arena);
    return OK;
}

/* Is the whole of a column meant that is stored as cells: then nothing in it is like null. */
static bool is_whole_collection(const struct condition *c)
{
    return c->type == c->column->type && type_is_collection(c->type) && !c->type->frozen;
}

static bool is_contains(enum ast_operator op)
{
    return op == AST_OP_CONTAINS || op == AST_OP_CONTAINS_KEY;
}

/* Null, and the empty collection where that is the same, are equal to something or not: there is
 * no order. *v becomes null. */
static err_t check_comparable(const struct condition *c, struct exec_env *env, struct bytes *v)
{
    bool is_null = bytes_is_null(*v);
    bool is_empty = !is_null && is_whole_collection(c) && !is_contains(c->op) &&
                    collection_count(c->type, *v) == 0;
    if (!is_null && !is_empty)
        return OK;
    *v = BYTES_NULL;
    if (c->op == AST_OP_EQ || c->op == AST_OP_NEQ || c->op == AST_OP_IN)
        return OK;
    if (is_null)
        return fail_set(env->fail, ERR_INVALID, "Invalid comparison with null for operator \"%s\"",
                        ast_operator_text(c->op));
    return fail_set(env->fail, ERR_INVALID,
                    "Invalid comparison with an empty %s for operator \"%s\"",
                    c->type->id == TYPE_LIST  ? "list"
                    : c->type->id == TYPE_SET ? "set"
                                              : "map",
                    ast_operator_text(c->op));
}

err_t condition_bind(const struct condition *c, struct exec_env *env, struct bound_condition *out)
{
    *out = (struct bound_condition){.condition = c};
    if (c->element)
        TRY(condition_eval_element(c->column->type, c->element, env, &out->element));
    if (c->in_marker)
        TRY(bind_in_marker(c, env, out));
    else
        out->values = arena_array(env->arena, struct bytes, c->values_count + 1);
    for (size_t i = 0; i < c->values_count; i++) {
        struct bytes v;
        TRY(term_eval(c->values[i], env, &v));
        if (!bytes_is_unset(v))
            out->values[out->count++] = v;
        else if (c->op != AST_OP_IN)
            return fail_set(env->fail, ERR_INVALID, "Invalid 'unset' value in condition");
    }
    for (size_t i = 0; i < out->count; i++)
        TRY(check_comparable(c, env, &out->values[i]));
    return OK;
}

/* --- Judging ---------------------------------------------------------------------------------- */

struct bytes condition_element_of(const struct type *t, struct bytes collection,
                                  struct bytes element)
{
    struct collection_iter it = collection_iter(t, collection);
    struct bytes key, value;
    if (t->id == TYPE_LIST) {
        for (int32_t i = value_i32(element); collection_next(&it, &value); i--)
            if (i == 0)
                return value;
        return BYTES_NULL;
    }
    while (collection_next(&it, &key) && (t->id == TYPE_SET || collection_next(&it, &value)))
        if (!bytes_is_null(key) && type_compare(t->params[0], key, element) == 0)
            return t->id == TYPE_SET ? key : value;
    return BYTES_NULL;
}

static bool has_element(const struct condition *c, struct bytes collection, struct bytes wanted)
{
    const struct type *t = c->type;
    bool values = t->id == TYPE_MAP && c->op == AST_OP_CONTAINS;
    const struct type *type = t->params[values ? 1 : 0];
    struct collection_iter it = collection_iter(t, collection);
    struct bytes key, value;
    while (collection_next(&it, &key)) {
        value = key;
        if (t->id == TYPE_MAP && !collection_next(&it, &value))
            return false;
        struct bytes one = values ? value : key;
        if (!bytes_is_null(one) && type_compare(type, one, wanted) == 0)
            return true;
    }
    return false;
}

bool condition_empty_is_null(const struct type *t)
{
    return type_is_numeric(t) || t->id == TYPE_BOOLEAN || t->id == TYPE_TIMESTAMP ||
           t->id == TYPE_UUID || t->id == TYPE_TIMEUUID || t->id == TYPE_INET;
}

bool condition_order_fits(enum ast_operator op, int order)
{
    switch (op) {
    case AST_OP_NEQ: return order != 0;
    case AST_OP_LT: return order < 0;
    case AST_OP_LTE: return order <= 0;
    case AST_OP_GT: return order > 0;
    case AST_OP_GTE: return order >= 0;
    default: return order == 0;
    }
}

/* Does `have`, which is in the row, stand in that relation to a value of the condition. */
static bool compares(const struct condition *c, struct bytes have, struct bytes value)
{
    if (bytes_is_null(value) || bytes_is_null(have)) {
        bool equal = bytes_is_null(value) && bytes_is_null(have);
        return c->op == AST_OP_NEQ ? !equal : equal;
    }
    if (is_contains(c->op))
        return has_element(c, have, value);
    return condition_order_fits(c->op, type_compare(c->type, have, value));
}

err_t condition_judge(const struct bound_condition *b, const struct row_view *v,
                      struct arena *scratch, bool *holds)
{
    const struct condition *c = b->condition;
    struct bytes have;
    TRY(row_view_value(v, c->column, scratch, &have));
    if (c->element && !bytes_is_null(have))
        have = condition_element_of(c->column->type, have, b->element);
    else if (c->field >= 0 && !bytes_is_null(have))
        have = tuple_field(have, (uint32_t)c->field);
    *holds = false;
    for (size_t i = 0; i < b->count && !*holds; i++)
        *holds = compares(c, have, b->values[i]);
    return OK;
}
