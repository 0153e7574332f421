/* The IF of INSERT, UPDATE and DELETE: compiled, bound to values, and judged on a row. Rules and
 * texts are those of Cassandra's ColumnCondition. */
#ifndef CQL_PLAN_WRITE_CONDITION_H
#define CQL_PLAN_WRITE_CONDITION_H

#include "cql/plan/read/select_priv.h"
#include "cql/plan/write/modify_priv.h"

/* One condition: what it looks at, and with what it compares that. */
struct condition {
    const struct column *column;
    enum ast_operator op;
    struct term *element;    /* column[element]; else NULL */
    int32_t field;           /* column.field: its index; else -1 */
    const struct type *type; /* of what is looked at */
    struct term **values;    /* one, or those of IN (…) */
    size_t values_count;
    struct term *in_marker; /* IN ?: a list of values of in_type */
    const struct type *in_type;
};

enum conditions_kind { IF_EXISTS, IF_NOT_EXISTS, IF_COLUMNS };
struct conditions {
    enum conditions_kind kind;
    /* Of IF_COLUMNS, as written but those on static columns last: so an answer shows them. */
    struct condition *items;
    size_t count, regular_count;
};

/* Compiles the IF of a statement into m->conditions, which stays NULL if it has none. m has its
 * table and USING. Returns ERR_INVALID with Cassandra's texts. */
err_t conditions_compile(struct compile *c, const struct ast_statement *ast,
                         struct modify *m) MUST_USE;
/* Makes the checks that need the whole statement. */
err_t conditions_check(struct compile *c, const struct modify *m) MUST_USE;
static inline bool conditions_on_regular(const struct modify *m)
{
    return m->conditions && m->conditions->regular_count > 0;
}
static inline bool conditions_on_static(const struct modify *m)
{
    return m->conditions && m->conditions->count > m->conditions->regular_count;
}

/* A condition with the values of an execution, all of which may be compared. */
struct bound_condition {
    const struct condition *condition;
    struct bytes element;
    struct bytes *values;
    size_t count;
};
/* Evaluates a condition's terms. Returns ERR_INVALID for values that it cannot be compared with. */
err_t condition_bind(const struct condition *c, struct exec_env *env,
                     struct bound_condition *out) MUST_USE;
/* Judges it on the row that v shows (or on none: then all is null). Returns ERR_CORRUPT. */
err_t condition_judge(const struct bound_condition *b, const struct row_view *v,
                      struct arena *scratch, bool *holds) MUST_USE;

/* --- What the IF of a transaction does likewise */
/* Returns ERR_INVALID if op asks for an order that values of the type lack. */
err_t condition_check_order(struct compile *c, const struct type *t, enum ast_operator op) MUST_USE;
/* True if op holds between two values of which type_compare() has said `order`. */
bool condition_order_fits(enum ast_operator op, int order);
/* Evaluates the key or index that names an element of a collection of type t. Returns ERR_INVALID
 * where it can name none. */
err_t condition_eval_element(const struct type *t, const struct term *element, struct exec_env *env,
                             struct bytes *out) MUST_USE;
/* Returns the element that it names, or null. */
struct bytes condition_element_of(const struct type *t, struct bytes collection,
                                  struct bytes element);
/* True if transactions and constraints treat the empty value of the type as null, as those of
 * Cassandra 6 do. */
bool condition_empty_is_null(const struct type *t);

#endif
