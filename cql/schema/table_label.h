/* The names of tables as operators see and give them, where those are not their names in CQL. */
#ifndef CQL_SCHEMA_TABLE_LABEL_H
#define CQL_SCHEMA_TABLE_LABEL_H

#include "cql/item/keyspace.h"
#include "cql/schema/schema.h"

/* Returns the name of a visible table. For a hidden one, returns its kind, such as "Paxos state" or
 * "view directory of by_name". The result lives as long as both the table and the arena. */
struct bytes table_label(const struct table *t, struct arena *a);

/* CQL holds a DynamoDB table such as prod-orders under a name with a hash (item_table_cql_name()).
 * Operators may use either name. The own name is not used if it is the CQL name of a table or view,
 * or could become that of a change log. So a CQL name never changes its meaning, and
 * table_cql_name() of a table's shown name is always that table. */

/* Returns the CQL name of the table that a user means by `name`. That is `name` itself unless it is
 * such an own name. One with a hyphen or a dot is translated even if the table does not exist, for
 * restores. */
struct bytes table_cql_name(const struct schema *s, struct bytes keyspace, struct bytes name,
                            struct arena *a);
/* Does that for a table that may be about to be created. Every name that DynamoDB's API would look
 * for under a hash is then translated, or else the API could not find the new table. */
struct bytes table_new_cql_name(const struct schema *s, struct bytes keyspace, struct bytes name,
                                struct arena *a);
/* Returns the own name of such a table, which lives as long as s, and otherwise cql_name. */
struct bytes table_shown_name(const struct schema *s, struct bytes keyspace, struct bytes cql_name);

#endif
