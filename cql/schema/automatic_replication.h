/* Keyspaces whose replication factor follows the size of their datacenter:
 *
 *     CREATE KEYSPACE dynamodb WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 1}
 *         AND automatic_replication = true
 *
 * Any ALTER KEYSPACE without the option ends that. server/control/control_replicas.c makes the
 * changes. The option is stored as a note that names the replication with which it was given, so it
 * never applies to another one, even if a release that does not know it has altered the keyspace.
 * Pure. */
#ifndef CQL_SCHEMA_AUTOMATIC_REPLICATION_H
#define CQL_SCHEMA_AUTOMATIC_REPLICATION_H

#include "cql/schema/change.h"

#define AUTOMATIC_REPLICATION_OPTION "automatic_replication"
enum { AUTOMATIC_REPLICAS_MAX = 3 };

/* Returns the only datacenter of the replication that the keyspace shows, or NULL if that
 * replication is not automatic. */
const struct replication_dc *automatic_replication_of(const struct keyspace *ks);
/* True if the cluster takes the keyspace out of a datacenter that loses its last node. */
static inline bool keyspace_follows_members(const struct keyspace *ks)
{
    return ks->is_system || automatic_replication_of(ks);
}
/* Returns the factor for a datacenter with so many nodes. */
int32_t automatic_replication_factor(uint32_t nodes_count);
/* Appends the WITH clause that gives a keyspace an automatic replication with this factor. */
void automatic_replication_put(struct bytes dc, int32_t factor, struct buf *out);

/* Appends the WITH clause for the datacenters of r that `keeps` accepts. Returns false if there is
 * none. */
bool replication_put_kept(const struct replication *r,
                          bool (*keeps)(const void *ctx, struct bytes dc), const void *ctx,
                          struct buf *out);

/* True if a new keyspace gets the option without asking: it names no factor, and can have it. */
bool automatic_replication_is_default(const struct schema_properties *with,
                                      const struct schema_env *env);
/* Removes the option from the properties of a statement. *is_on_out stays if it is absent. */
err_t automatic_replication_take(struct schema_properties *with, struct arena *a, bool *is_on_out,
                                 struct fail *fail) MUST_USE;
/* Sets the option of a keyspace. step->schema is NULL if nothing changes. Returns ERR_CONFIG if its
 * replication cannot be automatic. */
err_t automatic_replication_set(const struct schema *s, struct bytes keyspace, bool is_on,
                                struct schema_change *step, struct fail *fail) MUST_USE;

#endif
