/* Statements that DESCRIBE printed, changed for another cluster. Pure. */
#ifndef TOOLS_MIGRATE_CREATE_H
#define TOOLS_MIGRATE_CREATE_H

#include "cql/base/buf.h"

/* "CREATE TABLE a.b" as "CREATE TABLE IF NOT EXISTS a.b", and so on for all that can be created.
 * False: it is no such statement. */
bool create_if_not_exists(struct bytes statement, struct buf *out);
/* Returns the map behind "replication =" in a keyspace's statement, in a; NULL if it has none. */
const char *create_replication(struct bytes statement, struct arena *a);
/* Takes the next key or value off such a map, written as in CQL or JSON. False at its end. */
bool create_take_word(const char **text, struct bytes *out);
/* A keyspace's statement with another map behind "replication =". */
struct bytes create_with_replication(struct bytes statement, const char *map, struct arena *a);
/* The property that a server's message names as unknown: "Unknown property 'x'"; null: it is about
 * something else. */
struct bytes create_unknown_property(struct bytes message);
/* Without "AND property = …"; false when it has none. The map of a property goes with it. */
bool create_without_property(struct bytes statement, struct bytes property, struct arena *a,
                             struct bytes *out);

#endif
