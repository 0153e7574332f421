/* The part of shard 0 that fills new directories (view-directories.md). Each node scans the ranges
 * of the base table of which it is the first replica, and writes their pointers. Finished ranges
 * are recorded in the directory itself, so a build survives restarts and changes of the ring. */
#ifndef SERVER_PARTS_DIRECTORY_BUILD_H
#define SERVER_PARTS_DIRECTORY_BUILD_H

#include "cql/schema/directory.h"

struct shard;
void directory_build_new(struct shard *s);

/* What this node knows of a build. */
struct directory_progress {
    bool is_complete;
    uint32_t percent; /* of the ring */
    /* Why this node's last request failed; empty if it did not. Valid during the turn. */
    struct bytes problem;
};
struct directory_progress directory_build_progress(const struct shard *s,
                                                   const struct view_directory *d);

#endif
