/* The files of DDL share these. Each function puts the next schema, or a part of it, into d->change
 * or *out; errors are those of plan_ddl(). */
#ifndef CQL_PLAN_DDL_DDL_PRIV_H
#define CQL_PLAN_DDL_DDL_PRIV_H

#include "cql/plan/ddl/ddl.h"

struct ddl {
    const struct schema *schema;
    struct bytes keyspace; /* the session's */
    const struct schema_env *env;
    struct arena *arena;
    struct schema_change *change;
    struct fail *fail;
    uint64_t patterns_cost; /* the sum of pattern_cost() over the constraints seen so far */
};

err_t ddl_properties(struct ddl *d, const struct ast_properties *with,
                     struct schema_properties *out);
/* A statement may take several steps. The first makes the schema of a further step the statement's,
 * whose event stays; the second drops what was made so far, and returns err. */
void ddl_take_step(struct ddl *d, const struct schema_change *step);
err_t ddl_give_up(struct ddl *d, err_t err);
err_t ddl_create_table(struct ddl *d, const struct ast_create_table *ct);
/* CREATE TABLE … LIKE. */
err_t ddl_create_like(struct ddl *d, const struct ast_create_table *ct);
/* COMMENT ON and SECURITY LABEL ON. */
err_t ddl_note(struct ddl *d, const struct ast_statement *st);
err_t ddl_alter_table(struct ddl *d, const struct ast_alter_table *at);
err_t ddl_drop_table(struct ddl *d, const struct ast_drop *drop);
err_t ddl_create_index(struct ddl *d, const struct ast_create_index *ci);
err_t ddl_drop_index(struct ddl *d, const struct ast_drop *drop);
/* CREATE and DROP of functions and aggregates, CREATE TRIGGER. */
err_t ddl_function(struct ddl *d, const struct ast_statement *st);

/* CREATE, ALTER and DROP MATERIALIZED VIEW. */
err_t ddl_view(struct ddl *d, const struct ast_statement *st);
/* Refuses a CREATE, ALTER or DROP TABLE that a view stands against. */
err_t ddl_check_views(struct ddl *d, const struct ast_statement *st);

#define PLAN_FUNCTION_ARGS_MAX 255

/* Returns why the body of f is certainly not valid Java, or null. */
struct bytes user_function_error(const struct user_function *f, struct arena *a);
/* Returns why calls of f fail, which is an error or unsupported Java. Null if it runs. */
struct bytes user_function_obstacle(const struct schema *schema, const struct user_function *f,
                                    struct arena *a);

#endif
