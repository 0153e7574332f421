/* What schema.c, schema_copy.c and schema_found.c share. */
#ifndef TOOLS_MIGRATE_SCHEMA_PRIV_H
#define TOOLS_MIGRATE_SCHEMA_PRIV_H

#include "tools/migrate/schema.h"

/* The rows of a query on one side. */
err_t schema_ask(struct schema *s, enum side side, struct response *out, struct fail *fail,
                 const char *format, ...) __attribute__((format(printf, 5, 6)));
/* Names what TO cannot take, and why. */
void schema_refuse(struct schema *s, const char *what, struct bytes keyspace, struct bytes name,
                   struct bytes why);
/* Creates one thing; without the properties that TO does not know, each of which is named. */
err_t schema_create(struct schema *s, const char *what, struct bytes keyspace, struct bytes name,
                    struct bytes statement, struct fail *fail) MUST_USE;

#endif
