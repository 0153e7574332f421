/* CHECK and NOT NULL: declared, and held against what INSERT and UPDATE write. The coordinator
 * checks, and only writes: rows that are there stay as they are. cql/schema/notes.h keeps them. */
#ifndef CQL_PLAN_WRITE_CONSTRAINT_H
#define CQL_PLAN_WRITE_CONSTRAINT_H

#include "cql/plan/write/modify_priv.h"

/* Checks what is said of a column, of which name, type and kind count, and gives it as the schema
 * keeps it: empty if there is nothing. c->keyspace is the table's. Returns ERR_INVALID. */
err_t constraints_declare(struct compile *c, struct bytes table, const struct column *column,
                          bool not_null, const struct ast_checks *checks,
                          struct bytes *out) MUST_USE;

/* Sets m->constraints if the table has any. Returns ERR_INVALID if m leaves out, or deletes, a
 * column that is NOT NULL. */
err_t constraints_compile(struct compile *c, struct modify *m) MUST_USE;
/* True if what m writes to the column is held to more than NOT NULL. */
bool constraints_compare(const struct modify *m, const struct column *column);
/* These return ERR_INVALID for the first value that a constraint refuses: of the keys, and of the
 * cells that ops have given. m->constraints must be set. */
err_t constraints_check_keys(const struct modify *m, struct exec_env *env) MUST_USE;
err_t constraints_check_cells(const struct modify *m, const struct modify_ops *ops,
                              const struct modify_cells *cells) MUST_USE;

#endif
