/* What operators see in place of the name of a table that CQL does not know. */
#ifndef CQL_SCHEMA_TABLE_LABEL_H
#define CQL_SCHEMA_TABLE_LABEL_H

#include "cql/schema/schema.h"

/* Returns the name of a visible table. For a hidden one, returns its kind, such as "Paxos state" or
 * "view directory of by_name". The result lives as long as both the table and the arena. */
struct bytes table_label(const struct table *t, struct arena *a);

#endif
