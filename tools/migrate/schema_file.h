/* A schema.cql, as Cassandra puts one beside a snapshot's files and Medusa into a backup, as the
 * statements that make the same at another cluster. Pure. */
#ifndef TOOLS_MIGRATE_SCHEMA_FILE_H
#define TOOLS_MIGRATE_SCHEMA_FILE_H

#include "cql/base/buf.h"

struct made {
    /* In the order in which they can be made. MADE_UNKNOWN is not understood: `name` is how it
     * begins. */
    enum { MADE_KEYSPACE, MADE_OTHER, MADE_TABLE, MADE_INDEX, MADE_VIEW, MADE_UNKNOWN } kind;
    const char *what; /* "table" */
    struct bytes keyspace, name, statement;
};

/* Returns how many statements there are at *out, in a. A table is made without its id and as it is
 * after the ALTERs that follow it; also one WITH COMPACT STORAGE, which stands in a comment. */
size_t schema_file_read(struct bytes text, struct arena *a, struct made **out);

#endif
