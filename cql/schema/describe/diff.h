/* What lies between two schemas, as the events that clients are told. Whoever follows the schema
 * log learns of changes as new snapshots, and of several at once after an absence; the node that
 * made the change is no exception. */
#ifndef CQL_SCHEMA_DESCRIBE_DIFF_H
#define CQL_SCHEMA_DESCRIBE_DIFF_H

#include "cql/schema/change.h"

/* Calls sink for each keyspace, type and table that was created, changed (as DESCRIBE shows it: a
 * TRUNCATE is none) or dropped: drops first, then keyspaces before their types before their tables.
 * A view whose columns changed with its table's follows that table. Of a keyspace that is gone, or
 * new, only itself and what it has now. Names point into the schemas. */
void schema_diff(const struct schema *before, const struct schema *after,
                 void (*sink)(void *ctx, const struct schema_event *e), void *ctx);

#endif
