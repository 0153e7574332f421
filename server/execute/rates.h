/* How often clients of a node may ask: all of them together, and those of a role, which may also be
 * connected so many times only. All shards count in one place. The owner is not counted. */
#ifndef SERVER_EXECUTE_RATES_H
#define SERVER_EXECUTE_RATES_H

#include "server/execute/hot_partitions.h"

#include <stdatomic.h>

struct role_use {
    uint32_t role;
    _Atomic uint32_t connections;
    _Atomic int64_t next_ns; /* when the next request is due if they come evenly */
    struct role_use *next;
};

/* Of a node; zero to begin with. */
struct rate_uses {
    _Atomic int64_t next_ns; /* of all */
    _Atomic(struct role_use *) roles[256];
    _Atomic int64_t warned_us; /* of disks that are nearly full */
    struct hot_partitions partitions;
};

void rate_uses_free(struct rate_uses *u);
/* Returns true once in half an hour: then a client is to be warned. */
bool rate_uses_warn(struct rate_uses *u, struct mono_us now);

/* Counts one more connection of that role, which c is about to have. Returns false, and counts
 * none, if it has `most` already; 0: without a limit. */
bool rates_join(struct caller *c, uint32_t role, uint32_t most) MUST_USE;
void rates_leave(struct caller *c);
/* Finds out anew whether requests of c are counted: c->paced. */
void rates_follow(struct caller *c);
/* Returns 0 if c may have a request begun now, which is counted; else for how long not, and in
 * *most the limit that it met. */
int64_t rates_wait_us(struct caller *c, uint32_t *most) MUST_USE;

#endif
