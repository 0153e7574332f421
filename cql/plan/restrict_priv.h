/* The files of restrictions share these. */
#ifndef CQL_PLAN_RESTRICT_PRIV_H
#define CQL_PLAN_RESTRICT_PRIV_H

#include "cql/plan/restrict.h"
#include "cql/schema/index.h"

/* --- restrict_relation.c: one relation → one restriction */

/* Returns the statement's name as messages have it, such as "UPDATE". */
const char *restrict_statement_name(enum restrict_statement s);
/* Returns the relation as Cassandra prints it: "c >= 1", "(a, b) IN ((1, 2))". */
struct bytes relation_text(const struct ast_relation *r, struct arena *a);
/* Finds the column of that name. Returns ERR_INVALID "Undefined column name …" when there is
 * none. */
err_t table_find_column(const struct table *t, struct bytes name, const struct column **out,
                        struct fail *fail) MUST_USE;
static inline bool operator_is_contains(enum ast_operator op)
{
    return op == AST_OP_CONTAINS || op == AST_OP_CONTAINS_KEY || op == AST_OP_NOT_CONTAINS ||
           op == AST_OP_NOT_CONTAINS_KEY;
}
err_t relation_compile(struct compile *c, const struct table *t, const struct ast_relation *r,
                       struct restriction **out) MUST_USE;

/* --- restrict_merge.c: several restrictions of one column */
/* Makes *out of two restrictions that have a column in common: it says what both say together. */
err_t restriction_merge(struct compile *c, const struct restriction *existing,
                        const struct restriction *added, struct restriction **out) MUST_USE;
/* Does the same for TOKEN(), where existing may be NULL. */
err_t restriction_merge_token(struct compile *c, const struct table *t,
                              const struct restriction *existing, struct restriction *added,
                              struct restriction **out) MUST_USE;

/* --- restrict_index.c */
/* Follows WITH included_indexes and excluded_indexes: sets r->table and r->included. */
err_t restrict_choose_indexes(struct compile *c, const struct restrict_input *in,
                              struct restrictions *r) MUST_USE;
/* Returns ERR_INVALID unless all of r->included answer some restriction, and do so together. */
err_t restrict_check_included(const struct restrictions *r, struct fail *fail) MUST_USE;
/* True if an index answers the restriction, or a part of it. */
bool restriction_has_index(const struct table *t, const struct restriction *r);
/* True if the statement needs ALLOW FILTERING, as far as indexes can help. */
bool restrictions_need_filtering(const struct restrictions *r);
/* Returns the FOLD_… that both sides of such a condition are put through, as its index does. */
unsigned restrict_folds(const struct table *t, const struct column *c, enum index_operator op);
/* Checks what a WHERE says of vectors, and beside ORDER BY … ANN OF. pk_filters, ck_filters: the
 * restrictions of the keys are not such that they name a range. */
err_t restrict_check_vectors(struct compile *c, const struct restrictions *r, bool pk_filters,
                             bool ck_filters) MUST_USE;

/* --- restrict_eval.c, restrict_slices.c */
/* True if restriction r, at that place of the clustering key, must be checked row by row, as it
 * does not follow position. */
static inline bool restriction_filters(const struct restriction *r, uint16_t position)
{
    return r->kind == RESTRICTION_CONTAINS || r->kind == RESTRICTION_LIKE ||
           r->columns[0]->position != position;
}
/* Evaluates one tuple: *count is the number of its columns, or less where the marker's value is
 * shorter. Unset values are refused in tuples; single ones are left to the caller. */
err_t restrict_tuple_eval(const struct restrict_tuple *t, struct exec_env *env,
                          struct bytes *values, uint16_t *count) MUST_USE;
/* Evaluates all values of an EQ or IN, columns_count each. Null values are refused (unless nulls is
 * set), and so are unset ones. *count may be 0, for IN (). */
err_t restriction_values(const struct restriction *r, struct exec_env *env, bool nulls,
                         struct bytes **values, size_t *count) MUST_USE;

/* Refuses products of IN lists beyond RESTRICT_PRODUCT_MAX before they are made. what is "partition
 * key" or "clustering key". */
err_t restrict_product_check(size_t have, size_t factor, size_t bytes_each, const char *what,
                             struct exec_env *env) MUST_USE;

#endif
