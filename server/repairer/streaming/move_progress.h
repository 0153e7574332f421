/* How far this node is with the ranges that it copies, or makes equal: from whom, how many tables,
 * how many bytes. In Cassandra's words a table of a group of ranges is a file. For those who look;
 * nothing is decided by it. */
#ifndef SERVER_REPAIRER_STREAMING_MOVE_PROGRESS_H
#define SERVER_REPAIRER_STREAMING_MOVE_PROGRESS_H

#include "server/repairer/repairer.h"

struct move_peer {
    member_number number;
    uint32_t files, files_done;
    uint64_t bytes;
    /* Which part of the token space comes from it, summed over the users' keyspaces. */
    double share;
};

/* Zeroed: nothing moves. */
struct move_progress {
    struct move_peer *peers;
    size_t count;
};

/* Begins a pass through all keyspaces of the view. What was moved before stays counted. */
void move_progress_begin(struct move_progress *p, const struct view *v, enum move_kind kind);
/* Adds what a command has done: all of it when it is over, or so far. */
void move_progress_add(struct move_progress *p, const struct repairer *r,
                       const struct repair_command_info *info);
/* Returns a copy, which the caller frees. */
struct move_progress move_progress_copy(const struct move_progress *p);
void move_progress_free(struct move_progress *p);

#endif
