/* What a table's option `compression` asks of storage. */
#ifndef CQL_SCHEMA_COMPRESSION_H
#define CQL_SCHEMA_COMPRESSION_H

#include "cql/schema/schema.h"

/* Reads it from the option's map, once for each table that is made. */
struct table_compression compression_of_map(const struct option_map *m);
/* Returns how the table's rows are packed. The entries of an index are packed as its table is. */
struct table_compression compression_of(const struct table *t);

#endif
