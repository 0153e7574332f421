/* See constraint.h. Rules and texts are those of Cassandra 6.0. */
#include "cql/plan/write/constraint.h"
#include "cql/plan/write/condition.h"

#include "cql/func/func.h"
#include "cql/plan/mask.h"
#include "cql/plan/restrict_priv.h"
#include "cql/plan/write/pattern.h"
#include "cql/schema/notes.h"
#include "cql/types/json.h"

/* Of one column: they are compared with each other. */
enum { CONSTRAINTS_MAX = 64 };
enum { UNEQUAL = CONSTRAINT_LESS | CONSTRAINT_GREATER };

static bool is_length(enum constraint_kind kind)
{
    return kind == CONSTRAINT_LENGTH || kind == CONSTRAINT_OCTET_LENGTH;
}

/* The type of a constraint's value. */
static const struct type *compared_type(enum constraint_kind kind, const struct column *column)
{
    return kind == CONSTRAINT_VALUE ? column->type
                                    : type_native(is_length(kind) ? TYPE_INT : TYPE_TEXT);
}

static bool holds(const struct constraint *x, const struct column *column, struct bytes v)
{
    int order = type_compare(compared_type(x->kind, column), v, x->value);
    return x->op & (order < 0   ? CONSTRAINT_LESS
                    : order > 0 ? CONSTRAINT_GREATER
                                : CONSTRAINT_EQUAL);
}

static struct bytes text_of(const struct constraint *x, struct bytes column, struct arena *a)
{
    struct buf text = buf_in(a);
    constraint_print(x, column, &text);
    return buf_bytes(&text);
}

/* --- Declaring -------------------------------------------------------------------------------- */

static err_t find_kind(struct compile *c, const struct ast_check *ast, const struct column *column,
                       struct constraint *x)
{
    struct bytes name = ast->name.text;
    x->kind = ast_name_present(ast->name) ? CONSTRAINT_VALUE : CONSTRAINT_NOT_NULL;
    if (x->kind == CONSTRAINT_NOT_NULL || (!ast->is_call && bytes_equal(name, column->name)))
        return OK;
    if (!ast->is_call)
        return fail_set(
            c->fail, ERR_INVALID,
            "Constraint %s was not specified on a column it operates on: %.*s but on: %.*s",
            arena_cstr(c->arena, text_of(x, name, c->arena)), BYTES_FMT(column->name),
            BYTES_FMT(name));
    for (x->kind = CONSTRAINT_LENGTH; x->kind < CONSTRAINT_KINDS; x->kind++)
        if (bytes_equal_nocase(name, bytes_str(constraint_name(x->kind))) &&
            ast->compares == (x->kind != CONSTRAINT_JSON))
            return OK;
    return fail_set(c->fail, ERR_INVALID, "Unrecognized constraint function: %.*s",
                    BYTES_FMT(name));
}

static err_t check_type(struct compile *c, const struct constraint *x, const struct column *column)
{
    enum type_id id = column->type->id;
    bool is_text = id == TYPE_TEXT || id == TYPE_ASCII;
    const char *wanted = NULL;
    if (x->kind == CONSTRAINT_NOT_NULL && column->kind <= COLUMN_CLUSTERING)
        return fail_set(c->fail, ERR_INVALID,
                        "NOT_NULL constraint can not be specified on a %s key column '%.*s'",
                        column->kind == COLUMN_CLUSTERING ? "clustering" : "partition",
                        BYTES_FMT(column->name));
    if (x->kind == CONSTRAINT_VALUE && !type_is_numeric(column->type) && id != TYPE_DATE &&
        id != TYPE_TIME && id != TYPE_TIMESTAMP)
        wanted = "numbers, date, time or timestamp";
    else if (is_length(x->kind) && !is_text && id != TYPE_BLOB)
        wanted = "text, ascii or blob";
    else if (x->kind >= CONSTRAINT_REGEXP && !is_text)
        wanted = "text or ascii";
    if (wanted == NULL)
        return OK;
    return fail_set(c->fail, ERR_INVALID,
                    "Constraint '%s' can be used only for columns of %s but it was %s",
                    arena_cstr(c->arena, text_of(x, column->name, c->arena)), wanted,
                    type_text(column->type, c->arena));
}

static err_t read_value(struct compile *c, const struct ast_term *literal,
                        const struct column *column, struct constraint *x)
{
    struct receiver r = {.keyspace = c->keyspace,
                         .table = bytes_str(""),
                         .name = column->name,
                         .type = compared_type(x->kind, column)};
    struct term *term;
    if (term_compile(c, literal, &r, &term) != OK || !term_is_constant(term) ||
        (x->kind != CONSTRAINT_REGEXP && term_constant(term).n == 0))
        return fail_set(c->fail, ERR_INVALID,
                        "Cannot parse constraint value from %.*s for column '%.*s'",
                        BYTES_FMT(x->literal), BYTES_FMT(column->name));
    x->value = term_constant(term);
    if (x->kind != CONSTRAINT_REGEXP)
        return OK;
    if (x->op != CONSTRAINT_EQUAL && x->op != UNEQUAL)
        return fail_set(
            c->fail, ERR_INVALID,
            "REGEXP constraint of relation '%s' is not supported. Only these are: [=, !=]",
            constraint_op_text(x->op));
    if (pattern_compile(x->value, c->arena) == NULL)
        return fail_set(c->fail, ERR_INVALID, "String %.*s is not a valid regular expression",
                        BYTES_FMT(x->literal));
    return OK;
}

static err_t declare(struct compile *c, const struct ast_check *ast, const struct column *column,
                     struct constraint *x)
{
    static const uint8_t ops[] = {
        [AST_OP_EQ] = CONSTRAINT_EQUAL,   [AST_OP_NEQ] = UNEQUAL,
        [AST_OP_LT] = CONSTRAINT_LESS,    [AST_OP_LTE] = CONSTRAINT_LESS | CONSTRAINT_EQUAL,
        [AST_OP_GT] = CONSTRAINT_GREATER, [AST_OP_GTE] = CONSTRAINT_GREATER | CONSTRAINT_EQUAL,
    };
    struct ast_term literal = {.kind = AST_TERM_LITERAL, .depth = 1, .literal = ast->value};
    struct buf text = buf_in(c->arena);
    if (ast->compares)
        ast_print_term(&text, &literal);
    literal.source = buf_bytes(&text);
    *x = (struct constraint){.op = ast->compares ? ops[ast->op] : 0, .literal = literal.source};
    TRY(find_kind(c, ast, column, x));
    TRY(check_type(c, x, column));
    return ast->compares ? read_value(c, &literal, column, x) : OK;
}

/* Two of one kind must be a lower and an upper bound that leave something, or differ by a !=. */
static err_t check_pair(struct compile *c, const struct constraint *x, const struct constraint *y,
                        const struct column *column)
{
    if (x->kind != y->kind)
        return OK;
    struct bytes name =
        x->kind == CONSTRAINT_VALUE ? column->name : bytes_str(constraint_name(x->kind));
    if (x->kind == CONSTRAINT_NOT_NULL)
        return fail_set(c->fail, ERR_INVALID, "Duplicate definition of NOT NULL constraint");
    if (x->op == y->op && (x->op != UNEQUAL || bytes_equal(x->value, y->value)))
        return fail_set(c->fail, ERR_INVALID,
                        "There are duplicate constraint definitions on column '%.*s': [%.*s%s%s]",
                        BYTES_FMT(column->name), BYTES_FMT(name), x->op ? " " : "",
                        constraint_op_text(x->op));
    bool has_equal = x->op == CONSTRAINT_EQUAL || y->op == CONSTRAINT_EQUAL;
    if (!has_equal && (x->op == UNEQUAL || y->op == UNEQUAL))
        return OK;
    bool is_odd = has_equal || (x->op & y->op & UNEQUAL);
    if (!is_odd && holds(x, column, y->value) && holds(y, column, x->value))
        return OK;
    return fail_set(c->fail, ERR_INVALID, "Constraints %sof %s %s: %s, %s",
                    is_odd ? "combination " : "",
                    x->kind == CONSTRAINT_VALUE ? "scalar" : constraint_name(x->kind),
                    is_odd ? "is not supported" : "are not satisfiable",
                    arena_cstr(c->arena, text_of(x, column->name, c->arena)),
                    arena_cstr(c->arena, text_of(y, column->name, c->arena)));
}

/* What a write of these gives is not the value that they then have. */
static err_t check_column(const struct column *column, struct fail *fail)
{
    if (column->type->id != TYPE_COUNTER && !column->keeps_siblings)
        return OK;
    return fail_set(fail, ERR_INVALID, "Constraints on %s are not implemented yet (column %.*s)",
                    column->keeps_siblings ? "columns that keep siblings" : "counters",
                    BYTES_FMT(column->name));
}

err_t constraints_declare(struct compile *c, struct bytes table, const struct column *column,
                          bool not_null, const struct ast_checks *checks, struct bytes *out)
{
    struct constraint all[CONSTRAINTS_MAX];
    size_t count = checks->items_count + not_null;
    struct buf bytes = buf_in(c->arena);
    *out = BYTES_NULL;
    if (count == 0)
        return OK;
    if (count > CONSTRAINTS_MAX)
        return fail_set(c->fail, ERR_INVALID, "A column may have at most %d constraints",
                        CONSTRAINTS_MAX);
    if (type_is_multicell(column->type))
        return fail_set(
            c->fail, ERR_INVALID,
            "Constraint cannot be defined on the column %.*s of type %s for the table %.*s.%.*s. "
            "When using collections, constraints can be used only of frozen collections.",
            BYTES_FMT(column->name), type_text(column->type, c->arena), BYTES_FMT(c->keyspace),
            BYTES_FMT(table));
    TRY(check_column(column, c->fail));
    for (size_t i = 0; i < count; i++) {
        TRY(declare(c, i < checks->items_count ? &checks->items[i] : &(struct ast_check){0}, column,
                    &all[i]));
        for (size_t k = 0; k < i; k++)
            TRY(check_pair(c, &all[k], &all[i], column));
        constraint_put(&all[i], &bytes);
    }
    *out = buf_bytes(&bytes);
    return OK;
}

/* --- Compiling -------------------------------------------------------------------------------- */

struct rule {
    struct constraint constraint;
    const struct pattern *pattern;
    struct rule *next;
};

/* Of one column; a statement has them by the columns' indexes. */
struct constraints {
    struct rule *rules;
    bool not_null;
};

static err_t compile_rules(struct compile *c, const struct table *t, const struct column *column,
                           bool is_written, struct constraints *out)
{
    struct cur from = cur_of(note_get(&t->notes, NOTE_CONSTRAINTS, column->id));
    struct rule **end = &out->rules;
    for (struct constraint x; constraint_next(&from, &x);) {
        out->not_null |= x.kind == CONSTRAINT_NOT_NULL;
        if (!is_written)
            continue;
        TRY(check_column(column, c->fail));
        struct rule *r = *end = arena_new(c->arena, struct rule);
        end = &r->next;
        r->constraint = x;
        if (x.kind == CONSTRAINT_REGEXP &&
            (r->pattern = pattern_compile_cached(x.value, c->arena)) == NULL)
            from.bad = true;
        TRY(type_validate(compared_type(x.kind, column), x.value, c->fail));
    }
    if (from.bad)
        return fail_set(c->fail, ERR_INVALID, "The constraints of column '%.*s' cannot be read",
                        BYTES_FMT(column->name));
    return OK;
}

static err_t fail_left_out(const struct column *column, struct fail *fail)
{
    return fail_set(fail, ERR_INVALID, "Column '%.*s' has to be specified as part of this query.",
                    BYTES_FMT(column->name));
}

err_t constraints_compile(struct compile *c, struct modify *m)
{
    const struct table *t = m->table;
    struct constraints *all = arena_array(c->arena, struct constraints, t->columns_count);
    bool *is_named = arena_array(c->arena, bool, t->columns_count),
         deletes = m->kind == MODIFY_DELETE;
    for (size_t i = 0; i < m->regular.count; i++)
        is_named[m->regular.items[i].column->index] = true;
    for (size_t i = 0; i < m->statics.count; i++)
        is_named[m->statics.items[i].column->index] = true;
    for (uint16_t i = 0; i < t->columns_count; i++) {
        const struct column *column = &t->columns[i];
        TRY(compile_rules(c, t, column,
                          !deletes && (is_named[i] || column->kind <= COLUMN_CLUSTERING), &all[i]));
        if (all[i].not_null && deletes && is_named[i])
            return fail_set(c->fail, ERR_INVALID, "Column '%.*s' can not be set to null.",
                            BYTES_FMT(column->name));
        if (all[i].not_null && !deletes && !is_named[i])
            return fail_left_out(column, c->fail);
        if (all[i].rules)
            m->constraints = all;
    }
    return OK;
}

bool constraints_compare(const struct modify *m, const struct column *column)
{
    const struct rule *r = m->constraints ? m->constraints[column->index].rules : NULL;
    while (r && r->constraint.kind == CONSTRAINT_NOT_NULL)
        r = r->next;
    return r != NULL;
}

/* --- Checking --------------------------------------------------------------------------------- */

#define UNSATISFIED "Column value does not satisfy value constraint for column '%.*s'"

static err_t check_pattern(const struct rule *r, struct bytes v, struct fail *fail)
{
    enum pattern_match match = pattern_match(r->pattern, v);
    if (match == (r->constraint.op == CONSTRAINT_EQUAL ? PATTERN_YES : PATTERN_NO))
        return OK;
    return fail_set(fail, ERR_INVALID, "Value %s regular expression %.*s",
                    match == PATTERN_TOO_HARD ? "takes too many steps to be matched with"
                    : match == PATTERN_YES    ? "does match"
                                              : "does not match",
                    BYTES_FMT(r->constraint.literal));
}

static bool is_json(struct bytes v)
{
    struct arena a;
    const struct json *j;
    struct json_error error;
    arena_init(&a, 0);
    bool is = v.n > 0 && json_parse(v, &a, &j, &error);
    arena_free(&a);
    return is;
}

static err_t check_rule(const struct rule *r, const struct column *column, struct bytes v,
                        struct exec_env *env)
{
    const struct constraint *x = &r->constraint;
    uint8_t length[4];
    if (x->kind == CONSTRAINT_REGEXP)
        return check_pattern(r, v, env->fail);
    if (x->kind == CONSTRAINT_JSON && !is_json(v))
        return fail_set(
            env->fail, ERR_INVALID,
            "Value for column '%.*s' violated JSON constraint as it is not a valid JSON.",
            BYTES_FMT(column->name));
    if (x->kind == CONSTRAINT_VALUE && (v.n == 0 || !holds(x, column, v)))
        return fail_set(env->fail, ERR_INVALID, UNSATISFIED ". It should be %s",
                        BYTES_FMT(column->name),
                        arena_cstr(env->arena, text_of(x, column->name, env->arena)));
    if (!is_length(x->kind))
        return OK;
    size_t n =
        x->kind == CONSTRAINT_LENGTH && column->type->id == TYPE_TEXT ? func_text_length(v) : v.n;
    store_be32(length, (uint32_t)n);
    if (holds(x, column, bytes_of(length, sizeof length)))
        return OK;
    if (mask_hides(column, env))
        return fail_set(env->fail, ERR_INVALID, UNSATISFIED ". Its length should be %s %.*s",
                        BYTES_FMT(column->name), constraint_op_text(x->op), BYTES_FMT(x->literal));
    return fail_set(env->fail, ERR_INVALID,
                    UNSATISFIED ". It has a length of %zu and it should be %s %.*s",
                    BYTES_FMT(column->name), n, constraint_op_text(x->op), BYTES_FMT(x->literal));
}

static err_t check_value(const struct modify *m, const struct column *column, struct bytes v,
                         struct exec_env *env)
{
    for (const struct rule *r = m->constraints[column->index].rules; r; r = r->next) {
        if (bytes_is_null(v))
            return fail_set(env->fail, ERR_INVALID, UNSATISFIED " as it is null.",
                            BYTES_FMT(column->name));
        if (v.n == 0 && condition_empty_is_null(column->type))
            return fail_set(env->fail, ERR_INVALID, UNSATISFIED " as it is empty.",
                            BYTES_FMT(column->name));
        TRY(check_rule(r, column, v, env));
    }
    return OK;
}

err_t constraints_check_keys(const struct modify *m, struct exec_env *env)
{
    const struct table *t = m->table;
    for (uint16_t i = 0; i < t->pk_count + t->ck_count; i++) {
        const struct restriction *r =
            i < t->pk_count ? m->where->pk[i] : m->where->ck[i - t->pk_count];
        struct bytes *values;
        size_t count;
        if (r == NULL || m->constraints[i].rules == NULL)
            continue;
        TRY(restriction_values(r, env, false, &values, &count));
        for (size_t k = 0; k < count; k++)
            TRY(check_value(m, &t->columns[i],
                            values[k * r->columns_count + i - r->columns[0]->index], env));
    }
    return OK;
}

err_t constraints_check_cells(const struct modify *m, const struct modify_ops *ops,
                              const struct modify_cells *cells)
{
    size_t at = 0; /* operations and cells are both in the order of their columns' ids */
    for (size_t i = 0; i < ops->count; i++) {
        const struct column *column = ops->items[i].column;
        while (at < cells->count && cells->items[at].column_id < column->id)
            at++;
        const struct cell *cell = at < cells->count ? &cells->items[at] : NULL;
        if (cell && cell->column_id == column->id)
            TRY(check_value(m, column, cell->flags & CELL_TOMBSTONE ? BYTES_NULL : cell->value,
                            cells->env));
        else if (m->constraints[column->index].not_null && !modify_op_computes(&ops->items[i]))
            return fail_left_out(column, cells->env->fail); /* its value is unset */
    }
    return OK;
}
