/* When a table of items (items.h) is dropped, its streams stay readable. Its change log becomes a
 * *kept log*: it keeps its id and its rows, gets what readers need of the definition, and is
 * renamed to <table>-dropped-<slot>_scylla_cdc_log. No table can have the name that would be its
 * base table's, so only permissions on the keyspace apply to it. */
#ifndef CQL_SCHEMA_KEPT_LOGS_H
#define CQL_SCHEMA_KEPT_LOGS_H

#include "cql/schema/change.h"

/* Returns the definition that a kept log has, or NULL if t is no such log. */
const struct item_table *kept_log_read(const struct table *t, struct arena *a);

/* Makes the log of `base`, a table of items that is about to be dropped, a kept log if a stream is
 * not gone yet. *out is NULL if there is nothing to keep. Returns ERR_BOOTSTRAPPING if a stream
 * would end by an unsure time. */
err_t schema_keep_log(const struct schema *s, const struct table *base,
                      const struct schema_env *env, struct schema **out,
                      struct fail *fail) MUST_USE;
/* t is a new table of items in s. If its definition names a stream of a kept log, as the output
 * of DESCRIBE does, it gets a stream of its own instead. Otherwise *out is NULL. Fails like
 * schema_keep_log(). */
err_t schema_renew_stream(const struct schema *s, const struct table *t,
                          const struct schema_env *env, struct schema **out,
                          struct fail *fail) MUST_USE;
/* Returns s without the kept logs whose streams are gone, or NULL if there are none. The time must
 * be a confirmed one. */
struct schema *schema_drop_kept_logs(const struct schema *s, struct wall_us now);

#endif
