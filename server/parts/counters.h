/* Updates of counters, as their leader applies them (VERB_COUNTER; cql/data/counter.h has the words
 * and the rules of merging).
 *
 *   update ─▶ read, entries made and written here, in one turn ─▶ durable ─▶ to the other replicas
 *          ◀─ how that ended ──────────────────────────────────────────────────────┘
 *
 * Entries of one id may come from one memory only. The id is eight random bytes of the shard, and
 * eight that differ whenever the table's ranges were placed anew (or may have been, while the node
 * was down and the cluster went on), or the table was emptied or made again: so what is restored
 * into it adds to what was counted since. In the modes group and batch an entry is synced before
 * any other node hears of it, and the random bytes outlive the process. What may be lost with the
 * power (periodic mode, keyspaces without durable_writes) is counted under others, which the next
 * start uses again only if this one was stopped in order. A shard whose file was set aside or
 * rolled back, or had damaged rows, draws new ones. */
#ifndef SERVER_PARTS_COUNTERS_H
#define SERVER_PARTS_COUNTERS_H

#include "server/message/message.h"

struct shard;
struct store;
struct tree_entry;

/* Adds the part to a shard. */
void counters_new(struct shard *s);
/* Has the shard of a store, when it is made, count under other ids than before: the store may lack
 * entries that others have. Returns ERR_IO, ERR_DISK_FULL, … */
err_t counters_forget(struct store *s) MUST_USE;
/* Does store_heal(), which may drop what this shard has counted. */
err_t counters_heal(struct shard *s, const struct table *t, const struct tree_entry *keys,
                    size_t count) MUST_USE;
/* Likewise for store_close_holes(). */
err_t counters_close_holes(struct shard *s, const struct table *t) MUST_USE;

#endif
