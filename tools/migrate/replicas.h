/* Whether a cluster has the nodes for a keyspace's replicas. */
#ifndef TOOLS_MIGRATE_REPLICAS_H
#define TOOLS_MIGRATE_REPLICAS_H

#include "tools/migrate/schema.h"

/* Refuses, and names --replication, if TO has too few nodes for a keyspace that is to be copied.
 * Nothing has been made by then, as a keyspace that is there keeps its replication. */
err_t replicas_check(struct schema *s, struct fail *fail) MUST_USE;
/* Creates a keyspace at TO unless it exists: with --replication, or else with an automatic
 * replication in the datacenter of the node that is spoken to. */
err_t replicas_create_keyspace(struct schema *s, const char *keyspace, struct fail *fail) MUST_USE;

#endif
