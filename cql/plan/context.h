/* Siblings: values of a column that were written without knowledge of each other, kept until
 * somebody merges them (table option `siblings`).
 *
 * Each is a cell of the column with a time UUID as its path, as the elements of a list are; a value
 * of before the option has no path, and counts as one. Nothing is numbered, so nothing can be taken
 * for seen that was not: siblings(c) gives the values and context(c) names their cells, and a write
 * USING CONTEXT adds a cell and puts a tombstone on each cell that is named, with that cell's own
 * timestamp, whatever the writer's clock says. All else (merge, digests, repair, purge, hints)
 * knows nothing of siblings.
 *
 *   context = version u8 (1), row be64, { column id varint, count varint,
 *                                         { path lstr, timestamp zigzag }* }*
 *
 * `row` is a hash of the table's id and the row's key, which keeps a context from another row.
 * Where there was no row the context is null. Everything but siblings(c) sees the newest value:
 * that with the highest timestamp, and of several the one with the greatest path. */
#ifndef CQL_PLAN_CONTEXT_H
#define CQL_PLAN_CONTEXT_H

#include "cql/plan/read/select_priv.h"
#include "cql/plan/write/modify_priv.h"

/* siblings() gives so many values at most, the newest, and context() names no others: the next read
 * brings the rest. */
#define CONTEXT_VALUES_MAX 100

/* --- Selected --------------------------------------------------------------------------------- */

/* Finds siblings(c) and context(c, …) in a select clause. *out is NULL if t is neither. */
err_t context_find_function(struct compile *c, const struct ast_term *t,
                            const struct func **out) MUST_USE;
bool context_is_function(const struct func *f);
/* Compiles the call of such a function. */
err_t context_compile_selector(struct selection *s, const struct ast_term *ast,
                               const struct func *f, struct selector **out) MUST_USE;
/* Refuses a context without the values that it names, and finds the columns of which the select
 * hides siblings. */
err_t context_check_selection(struct compile *c, struct select *q) MUST_USE;
/* Evaluates SELECTOR_SIBLINGS and SELECTOR_CONTEXT on the run's row. */
err_t context_eval_selector(struct select_run *r, const struct selector *s,
                            struct bytes *out) MUST_USE;
/* Counts the row at hand if it hides siblings. context_warn() tells the client at the page's
 * end. */
void context_note_row(struct select_run *r);
void context_warn(struct select_run *r);

/* --- Written ---------------------------------------------------------------------------------- */

err_t context_compile_using(struct compile *c, const struct ast_using *using,
                            struct modify *m) MUST_USE;
/* Makes the operations on columns that keep siblings MODIFY_OP_SIBLING. Returns ERR_INVALID when
 * there is such a column and no context, or the other way round. */
err_t context_compile_ops(struct compile *c, struct modify *m) MUST_USE;
/* Evaluates and checks the statement's context, whose bytes may be anything. */
err_t context_eval(const struct modify *m, struct exec_env *env, struct context *out) MUST_USE;
/* Returns ERR_INVALID if the context is of another row than this. */
err_t context_check_row(const struct context *x, const struct table *t, struct bytes pk,
                        struct bytes ck, struct exec_env *env) MUST_USE;
/* Evaluates a MODIFY_OP_SIBLING into cells. */
err_t context_put_cells(struct modify_cells *l, const struct modify_op *op) MUST_USE;

#endif
