/* Table options of Cassandra 3.x and ScyllaDB that Cassandra 5.0 does not accept. Pure. */
#ifndef TOOLS_MIGRATE_LEGACY_H
#define TOOLS_MIGRATE_LEGACY_H

#include "cql/base/buf.h"

/* Returns the CREATE statement of a keyspace, table or view with such options removed or replaced,
 * in a, and adds a bit for each kind of change to *changes. Any other statement is returned as it
 * is. */
struct bytes legacy_adapt(struct bytes statement, struct arena *a, unsigned *changes);
/* Returns a sentence about the change with one such bit. */
const char *legacy_explain(unsigned change);

#endif
