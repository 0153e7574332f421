/* What a table records about tombstones that may be gone although its present grace period would
 * still keep them. A write from before such a tombstone could bring a deleted row back, so replicas
 * refuse it (purged.h). The records are in the schema, and so reach every present and future
 * replica.
 *
 * The causes are that the grace period or a TTL limit was shorter for a while, or that `nodetool
 * forcecompact` has purged single partitions (server/parts/forced_purges.h). All times are wall
 * seconds. */
#ifndef CQL_SCHEMA_PURGE_RECORDS_H
#define CQL_SCHEMA_PURGE_RECORDS_H

#include "cql/schema/schema.h"

/* Decodes the records into t->purged, which points into the table's extensions. */
void purge_records_read(struct table *t);
/* Reads a stored second. The result can be converted to microseconds, whatever the bytes are. */
int64_t purge_record_second(const uint8_t *p);
/* Makes a schema in which each table of rounds has purged.floored_s, unless it is reserved. Returns
 * NULL if there is nothing to change. */
struct schema *schema_floor_purges(const struct schema *s, struct wall_us now);
/* Does the same for one reserved table, which is in use from then on. */
struct schema *schema_use_rounds(const struct schema *s, const struct uuid *id, struct wall_us now);
/* Records it in `is` if ALTER TABLE has given it another grace period than `was`. */
void purged_note_alter(struct arena *a, const struct table *was, struct table *is,
                       struct wall_us now);
/* Records in a table that is being edited that a TTL limit has let tombstones go up to that
 * second. */
void purged_note_outlived(struct arena *a, struct table *t, int64_t second);

/* True for the names under which a table's extensions hold these records. Clients do not see
 * them. */
bool extension_is_purge_record(struct bytes name);

/* A table keeps the record of a forced purge for its grace period. */
enum { FORCED_PURGES_MAX = 1024 };
struct forced_purge {
    int64_t token;
    /* Tombstones from before this second are purged. */
    int64_t horizon_s;
    /* Writes that were created before this second are refused. */
    int64_t fence_s;
};
/* A table's records are in the order of their tokens. */
size_t table_forced_count(const struct table *t);
struct forced_purge table_forced_at(const struct table *t, size_t i);
/* Returns the record of a token. Both times are INT64_MIN if there is none. */
struct forced_purge table_forced_purge(const struct table *t, int64_t token);

struct forced_change {
    struct uuid table_id;
    const struct forced_purge *purges;
    size_t count;
};
/* Returns ERR_INVALID if the table would have too many records with these. */
err_t table_check_forced(const struct table *t, const struct forced_change *change,
                         struct wall_us now, struct fail *fail) MUST_USE;
/* Makes a schema with these records, and without the table's expired ones. ERR_INVALID if the table
 * is gone or would have too many. */
err_t schema_force_purges(const struct schema *s, const struct forced_change *change,
                          struct wall_us now, struct schema **out, struct fail *fail) MUST_USE;

#endif
