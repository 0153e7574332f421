/* The token ranges of a keyspace that a node replicates. A snapshot records them, because its files
 * may also have rows of ranges that the node had given up, and because the ranges may have other
 * replicas by the time of the restore. */
#ifndef SERVER_BACKUP_ROWS_SNAPSHOT_RANGES_H
#define SERVER_BACKUP_ROWS_SNAPSHOT_RANGES_H

#include "server/cluster/view.h"
#include "storage/token_map.h"

struct snapshot_ranges {
    const char *keyspace;
    struct token_set tokens; /* in an arena, so it must not be changed or freed */
    /* A digest of the node, its ranges and their replicas. It is 0 while replicas change. */
    uint64_t digest;
    uint32_t replicas_count; /* of a range, at most */
};

/* Returns the ranges that this node replicates in a view. These are all tokens if the keyspace is
 * not placed on the ring. It takes time in proportion to the tokens of the ring. */
struct snapshot_ranges snapshot_ranges_of(const struct view *v, struct bytes keyspace,
                                          struct arena *a);

#endif
