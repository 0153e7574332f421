/* Replication options of keyspaces: checked, expanded over the datacenters, and read. */
#ifndef CQL_SCHEMA_OPTIONS_REPLICATION_PRIV_H
#define CQL_SCHEMA_OPTIONS_REPLICATION_PRIV_H

#include "cql/schema/change.h"
#include "cql/schema/schema_priv.h"

/* Makes a replication, in a, of the map that a statement gives. previous is what an ALTER changes,
 * or NULL. ERR_CONFIG or ERR_INVALID with Cassandra's text. */
err_t replication_make(struct arena *a, const struct option_map *given,
                       const struct replication *previous, struct bytes keyspace,
                       const struct schema_env *env, struct replication *out, struct fail *fail);
/* Gives the datacenters of r the votes of the option `quorum`, which is copied. ERR_CONFIG if one
 * has no replicas, or its votes are no number from 1 to 1000. */
err_t replication_set_votes(struct arena *a, const struct option_map *votes, struct replication *r,
                            struct fail *fail);
/* Likewise, of an ALTER that does not name them: those of before, where replicas are. */
void replication_keep_votes(struct arena *a, const struct replication *before,
                            struct replication *r);
bool replication_is_factor_or_class(struct bytes key);
bool replication_is_known_dc(const struct schema_env *env, struct bytes dc);

/* Warns of the keys in `given` that had no effect on r, which has NetworkTopologyStrategy. */
void replication_warn_ignored(struct arena *a, const struct option_map *given,
                              const struct replication *previous, const struct replication *r,
                              const struct schema_env *env);
/* Warns of the copies that nodes will delete when `after` takes effect. */
void replication_warn_removed(struct arena *a, const struct replication *before,
                              const struct replication *after, struct bytes keyspace,
                              const struct schema_env *env);
/* Warns where a factor is higher than the number of nodes. a is for the call only. */
void replication_warn(struct arena *a, const struct replication *r, struct bytes keyspace,
                      const struct schema_env *env);

#endif
