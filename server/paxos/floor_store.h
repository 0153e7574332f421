/* The floors and fences that a shard knows (repair/floors.h). Those of a keyspace are one value of
 * the store's state, which is read when it is first needed. Every shard of a node has all of them.
 * Thread: the shard's. */
#ifndef SERVER_PAXOS_FLOOR_STORE_H
#define SERVER_PAXOS_FLOOR_STORE_H

#include "repair/floors.h"
#include "server/paxos/state.h"
#include "storage/store.h"

/* Zeroed but for `store`, it has read nothing yet. */
struct floor_store {
    struct store *store;
    struct map keyspaces;     /* struct kept_floors, by the id of the table of rounds */
    struct kept_floors *last; /* the one that was used last, or NULL */
};
void floor_store_free(struct floor_store *f);

/* Finds those of a table of rounds. They are valid until the next merge or the next view. */
err_t floor_store_get(struct floor_store *f, const struct table *rounds,
                      const struct floors **out) MUST_USE;
/* Finds those that apply to one token. */
err_t floor_store_limits(struct floor_store *f, const struct table *rounds, struct token token,
                         struct round_limits *out) MUST_USE;
/* Merges encoded floors, which are durable when it returns. After an error nothing has changed. */
err_t floor_store_merge(struct floor_store *f, const struct table *rounds,
                        struct bytes floors) MUST_USE;
/* Discards those of keyspaces that the schema no longer has. */
void floor_store_forget(struct floor_store *f, const struct schema *schema);

#endif
