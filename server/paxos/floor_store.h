/* The floors and fences that a shard knows (repair/floors.h). Those of a keyspace are two values of
 * the store's state. Every shard of a node has all of them.
 * Thread: the shard's. */
#ifndef SERVER_PAXOS_FLOOR_STORE_H
#define SERVER_PAXOS_FLOOR_STORE_H

#include "repair/floors.h"
#include "repair/wire.h"
#include "server/paxos/state.h"
#include "storage/horizon.h"
#include "storage/store.h"

struct floor_store {
    struct store *store;
    struct horizons *horizons; /* is told of the common floors */
    struct map keyspaces;      /* struct kept_floors, by the id of the table of rounds */
    struct kept_floors *last;  /* the one that was used last, or NULL */
};
/* Reads the floors of the schema's keyspaces. Those that cannot be read are tried again when they
 * are needed, and hold back purges until then. */
void floor_store_init(struct floor_store *f, struct store *store, struct horizons *horizons,
                      const struct schema *schema);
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
/* Appends the encoded fence, and the floors in these ranges. */
err_t floor_store_put(struct floor_store *f, const struct table *rounds,
                      const struct repair_range *ranges, size_t count, struct buf *out) MUST_USE;
/* Records durably that all replicas have stored this shard's floors in these ranges. Only such
 * *common* floors allow purges, because a replica without the floor still passes on old
 * decisions. */
err_t floor_store_share(struct floor_store *f, const struct table *rounds,
                        const struct repair_range *ranges, size_t count) MUST_USE;
/* Discards those of keyspaces that the schema no longer has. */
void floor_store_forget(struct floor_store *f, const struct schema *schema);

#endif
