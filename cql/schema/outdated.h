/* Changes of a table after which writes that were planned before must not be acknowledged.
 *
 * Most changes of the schema may reach coordinators one after another. These may not: a write that
 * was planned with the old table would bypass the rounds of transactions, or the log of changes.
 * Replicas refuse such writes (view_refuses_outdated() in server/cluster/view.h). */
#ifndef CQL_SCHEMA_OUTDATED_H
#define CQL_SCHEMA_OUTDATED_H

#include "cql/schema/schema.h"

/* True if the log of `is` needs rows that a write planned with `was` does not bring. */
static inline bool table_logs_more(const struct table *was, const struct table *is)
{
    const struct cdc_option *a = &was->options.changes, *b = &is->options.changes;
    return b->enabled && (!a->enabled || b->preimage > a->preimage || b->postimage > a->postimage ||
                          b->keys_only < a->keys_only);
}

/* True if `is` has another stream enabled than `was`, whose records have another tag. */
bool table_replaces_stream(const struct table *was, const struct table *is);

/* True if a write that was planned with `was` is not good enough for `is`, a later version of the
 * same table. */
static inline bool table_is_outdated(const struct table *was, const struct table *is)
{
    return is->options.transactional_mode > was->options.transactional_mode ||
           is->is_deleting > was->is_deleting || table_logs_more(was, is) ||
           (is->items && table_replaces_stream(was, is));
}

/* True if items that have expired by the TTL of `was` may no longer be deleted in `is`. Replicas
 * refuse all that was planned before, but only these deletions are then given up. */
bool table_ends_ttl(const struct table *was, const struct table *is);

/* Returns the version of t that the schema has, if that outdates t; else NULL. */
static inline const struct table *schema_outdating(const struct schema *s, const struct table *t)
{
    const struct table *is = schema_table_by_id(s, &t->id);
    return is && is != t && table_is_outdated(t, is) ? is : NULL;
}

#endif
