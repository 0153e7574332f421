/* The own names of DynamoDB tables in admin commands.
 *
 * Routes, shards, other nodes and files know only the names that tables have in CQL. So the names
 * that a client gives are translated before a route runs, and those in its answer afterwards. The
 * rules are in cql/schema/table_label.h. */
#ifndef SERVER_ADMIN_TABLE_NAMES_H
#define SERVER_ADMIN_TABLE_NAMES_H

#include "server/admin/admin.h"

/* Replaces own names with CQL names in the arguments that can name tables. */
void table_names_resolve(struct admin_request *r);
/* Returns the own name from which table_names_resolve() has made this CQL name, or null. It is
 * known even if there is no such table. */
struct bytes table_names_given(const struct admin_request *r, struct bytes cql_name);
/* Returns the answer with own names in place of CQL names, and takes over the reference. Paths,
 * tags, keys and CQL statements in it stay as they are. */
json_t *table_names_show(struct admin_request *r, json_t *answer);

#endif
