/* What schema.c, schema_copy.c, schema_describe.c and schema_found.c share. */
#ifndef TOOLS_MIGRATE_SCHEMA_PRIV_H
#define TOOLS_MIGRATE_SCHEMA_PRIV_H

#include "tools/migrate/schema.h"
#include "tools/migrate/schema_file.h"

/* The rows of a query on one side. */
err_t schema_ask(struct schema *s, enum side side, struct response *out, struct fail *fail,
                 const char *format, ...) __attribute__((format(printf, 5, 6)));
/* Reads the columns that statements can name, of the table or view that t names. */
err_t schema_read_columns(struct schema *s, enum side side, struct table *t,
                          struct fail *fail) MUST_USE;
/* Returns the statements that create a keyspace of FROM and its content, in an order in which they
 * can be executed, without using DESCRIBE. Their `kind` is not set. */
err_t schema_describe(struct schema *s, struct bytes keyspace, struct made **out, size_t *count,
                      struct fail *fail) MUST_USE;
/* Names what TO cannot take, and why. */
void schema_refuse(struct schema *s, const char *what, struct bytes keyspace, struct bytes name,
                   struct bytes why);
/* The same for a table whose rows cannot be copied. */
void schema_refuse_rows(struct schema *s, struct bytes keyspace, struct bytes name,
                        struct bytes why);
/* For a column that the source masks. If TO has it without a mask, the table's rows are refused and
 * *fine is cleared, unless an option allows that. */
err_t schema_check_masked(struct schema *s, const struct table *to, struct bytes column, bool *fine,
                          struct fail *fail) MUST_USE;
/* Creates one thing, and names the properties that TO does not know. With --leave-out, it is
 * created without them. */
err_t schema_create(struct schema *s, const char *what, struct bytes keyspace, struct bytes name,
                    struct bytes statement, struct fail *fail) MUST_USE;
/* Sets *out to whether TO has the table. */
err_t schema_has_table(struct schema *s, struct bytes keyspace, struct bytes name, bool *out,
                       struct fail *fail) MUST_USE;

#endif
