/* The data directory: lock, format version, shard count; and what the node keeps of itself.
 *
 *   DIR/lock          held (flock) as long as the process lives
 *   DIR/format        text: "helenus version V", "shards N", "ignore_msb M", and a checksum
 *                     (checked_text.h); written when the directory is made, as version 1, and again
 *                     when the cluster begins to use what older programs cannot read
 *                     (server/cluster/features.h)
 *   DIR/format.copy   the same, from which a lost one is restored. It is written at the end of the
 *                     first start, so it also says that everything else has existed (lost_files.h)
 *   DIR/rolled-back   it was put back from an older copy, which the next start has to deal with
 *                     (rolled_back.h)
 *   DIR/alive         when the node was last alive (alive.h)
 *   DIR/internode.key   by which nodes know each other (internode_keys.h)
 *   DIR/create-cluster  lets the first seed create a cluster; removed once it serves
 *   DIR/cql.sock      for who owns the node (owner_socket.h)
 *   DIR/commitlog/    segments (storage/FORMAT.md)
 *   DIR/reserve/      blocks for a full disk (storage/reserve.h)
 *   DIR/shards/NNN/   one LMDB environment a shard
 *   DIR/vectors/      the files of vector indexes, if there are any (storage/vectors)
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
    /* A start has come to directory_complete(). */
    bool is_complete;
    /* False if an older program has written the format file. */
    bool has_checksum;
    /* The format file and its copy are valid and equal. */
    bool format_is_current;
};

/* Opens a data directory and locks it, or makes a new one with these shards. ERR_CONFIG comes with
 * one line: another process holds it, it is of another format, its format file and the copy are
 * lost, or it cannot be written. */
err_t directory_open(const char *path, uint32_t shards, uint32_t ignore_msb, struct directory *out,
                     struct fail *fail) MUST_USE;
/* Notes that the directory has all its parts now, and gives the format file of an older program a
 * checksum. It is called at each start, before any write is taken. */
err_t directory_complete(const struct directory *d, struct fail *fail) MUST_USE;

struct directory_content {
    /* commitlog/ exists; it holds segments or a checkpoint; it holds segments. */
    bool has_log_directory, has_log, has_segments;
    /* shards/ holds the folder of at least one shard; node/ holds a file that is not empty. */
    bool has_shards, has_node;
};
struct directory_content directory_content(const struct directory *d, struct arena *a);
/* True if the file of that relative name is missing or empty. */
bool directory_lacks_file(const struct directory *d, const char *name, struct arena *a);
/* Makes commitlog/ and shards/ where they are missing, without a sync. */
err_t directory_make_subdirs(const struct directory *d, struct fail *fail) MUST_USE;

/* Gives the lock back. */
void directory_close(struct directory *d);
/* From now on only programs that know so many features open the directory; durable when it returns.
 * Never takes a later version back. ERR_CONFIG with one line. */
err_t directory_keep_features(const char *path, uint32_t features, struct fail *fail) MUST_USE;

#endif
