/* Whether a node was away for too long to start again. A table with tombstone_gc timeout purges
 * deletions by time, as Cassandra does: a replica that was down for longer than its
 * gc_grace_seconds still has what the others have deleted and forgotten, and would bring it back;
 * so would one that was down for nearly as long, as what it missed has to reach it before they
 * forget. Such a node does not start unless it is told to (allow_stale_start), and then says so in
 * its log and health. (Cassandra: DataResurrectionCheck, which takes the whole time.) Tables that
 * purge by repairs need none of this: while a replica is away nothing is purged. Neither do the
 * tables that Helenus creates for itself, whatever their options.
 *
 * When the node was last alive stands in DIR/alive: seconds of the wall clock, as text with a
 * checksum (checked_text.h); control's thread writes it every ALIVE_PERIOD_US. */
#ifndef SERVER_RUN_ALIVE_H
#define SERVER_RUN_ALIVE_H

#include "cql/schema/schema.h"

enum { ALIVE_PERIOD_US = 60 * 1000 * 1000 };

/* Reads when the node was last alive. If the file is damaged, that is its modification time.
 * *wall_s is INT64_MIN if it is not there, as in a new directory or one of an older version. */
void alive_read(const char *directory, int64_t *wall_s);
/* Writes it, without a sync: a machine that loses its power loses a few of these. False if it
 * cannot be written. */
bool alive_write(const char *directory, int64_t wall_s);
/* Returns the table with the least gc_grace_seconds of the users' tables that purge by time and
 * have several replicas, if the node was away for longer than seven eighths of that; else NULL. */
const struct table *alive_stale_table(const struct schema *s, int64_t alive_s, int64_t now_s);

#endif
