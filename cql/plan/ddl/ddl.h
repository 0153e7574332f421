/* Schema statements: from a tree and a snapshot of the schema to the next snapshot. This adds what
 * the grammar leaves open (the keyspace of a name, types, PRIMARY KEY), and answers statements that
 * are not built yet. cql/schema/change.h says what else may go wrong. */
#ifndef CQL_PLAN_DDL_DDL_H
#define CQL_PLAN_DDL_DDL_H

#include "cql/lang/ast.h"
#include "cql/schema/change.h"

/* True if plan_ddl() takes statements of this kind: CREATE, ALTER and DROP of everything in a
 * keyspace. TRUNCATE, USE, DESCRIBE and statements about roles are not among them. */
bool plan_is_ddl(enum ast_statement_kind kind);

/* Makes the next schema out of a statement. keyspace is the session's, BYTES_NULL when it has none.
 * On OK change->schema is the next snapshot (one reference), or NULL when there is nothing to do.
 * The event's names live in arena, with everything else. Pure. */
err_t plan_ddl(const struct ast_statement *st, const struct schema *schema, struct bytes keyspace,
               const struct schema_env *env, struct arena *arena, struct schema_change *change,
               struct fail *fail) MUST_USE;

/* Finds the table that a TRUNCATE empties. It refuses tables that the server makes up: virtual
 * ones, system.*, system_schema.*. */
err_t plan_truncate_table(const struct ast_statement *st, const struct schema *schema,
                          struct bytes keyspace, const struct table **out,
                          struct fail *fail) MUST_USE;

/* Refuses a statement, always. Returns ERR_INVALID, naming it, when it is not built yet, and
 * ERR_UNAUTHORIZED when it is about roles and permissions, which need a user who has logged in. */
err_t plan_unimplemented(const struct ast_statement *st, struct fail *fail) MUST_USE;

/* Finds the keyspace of a name: its own, else the session's. Returns ERR_INVALID when there is
 * neither. */
err_t plan_keyspace_of(const struct ast_qualified_name *name, struct bytes keyspace,
                       struct bytes *out, struct fail *fail) MUST_USE;

#endif
