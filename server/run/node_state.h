/* Where a node keeps what it is: host id, tokens, metadata log. It has an environment of its own
 * (DIR/node), so that no shard's damage takes it and nobody but control uses it once the loops run.
 * Directories of older versions have it in shard 0, from where the first start copies it. */
#ifndef SERVER_RUN_NODE_STATE_H
#define SERVER_RUN_NODE_STATE_H

#include "storage/store.h"

/* Opens the state of the data directory `path`, whose shards have just been opened. *out is for
 * store_state_put() and store_state_get() alone, and uses that share of the reserve, if it is not
 * NULL. ERR_CORRUPT comes with one line if the state is damaged, or missing though there is data:
 * such a node is never given a new identity. */
err_t node_state_open(const char *path, struct reserve *reserve, struct store *const *stores,
                      uint32_t count, struct store **out, struct fail *fail) MUST_USE;

/* What a node is from its directory's first start on. */
struct node_identity {
    struct uuid host_id;
    /* Is drawn with the directory: a foreign segment of the commit log is refused. */
    struct uuid directory_id;
    /* In ascending order. */
    struct token *tokens;
    uint32_t tokens_count;
};
/* Reads the identity from the state, into the arena. In a new directory it is drawn first: so many
 * tokens, unless these are given. */
err_t node_state_identity(struct store *state, const struct token *given, uint32_t tokens_count,
                          uint64_t (*random)(void), struct arena *a, struct node_identity *out,
                          struct fail *fail) MUST_USE;

/* Prepares the shards of a directory that is about to become a clone of that name (clone_as). It is
 * called before control starts, and does nothing if the directory is that clone already. */
err_t node_state_prepare_clone(struct store *state, struct bytes name, struct store *const *stores,
                               uint32_t count, struct fail *fail) MUST_USE;

#endif
