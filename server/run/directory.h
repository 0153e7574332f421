/* The data directory: lock, format version, shard count; and what the node keeps of itself.
 *
 *   DIR/lock          held (flock) as long as the process lives
 *   DIR/format        text: "helenus version V", "shards N", "ignore_msb M"; written last when the
 *                     directory is made, as version 1, and again when the cluster begins to use
 *                     what older programs cannot read (server/cluster/features.h)
 *   DIR/rolled-back   it was put back from an older copy, which the next start has to deal with
 *                     (rolled_back.h)
 *   DIR/alive         when the node was last alive (alive.h)
 *   DIR/internode.key   by which nodes know each other (internode_keys.h)
 *   DIR/cql.sock      for who owns the node (owner_socket.h)
 *   DIR/commitlog/    segments (storage/FORMAT.md)
 *   DIR/reserve/      blocks for a full disk (storage/reserve.h)
 *   DIR/shards/NNN/   one LMDB environment a shard
 *   DIR/node/         one for what the node is (node_state.h) */
#ifndef SERVER_RUN_DIRECTORY_H
#define SERVER_RUN_DIRECTORY_H

#include "cql/base/arena.h"
#include "cql/base/err.h"
#include "server/cluster/features.h"

/* What this program reads: one more version with each feature. */
enum { DIRECTORY_VERSION_FIRST = 1, DIRECTORY_VERSION_LAST = 1 + FEATURES_KNOWN };

struct directory {
    const char *path;
    int lock_fd;
    uint32_t version;
    uint32_t shards, ignore_msb;
    /* It was made just now. */
    bool fresh;
};

/* Opens a data directory and locks it, or makes a new one with these shards. ERR_CONFIG comes with
 * one line: another process holds it, it is of another format, or it cannot be written. */
err_t directory_open(const char *path, uint32_t shards, uint32_t ignore_msb, struct directory *out,
                     struct fail *fail) MUST_USE;
/* Gives the lock back. */
void directory_close(struct directory *d);
/* From now on only programs that know so many features open the directory; durable when it returns.
 * Never takes a later version back. ERR_CONFIG with one line. */
err_t directory_keep_features(const char *path, uint32_t features, struct fail *fail) MUST_USE;

#endif
