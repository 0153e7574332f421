/* Copies the rows of old decisions from the other replicas, for the settler.
 *
 * An old decision must not be written from its mutation, because its rows may have been deleted and
 * the tombstones purged. A replica that lacks those rows therefore takes what each other replica
 * has of them now. Many copies run at once, since the others may be in distant datacenters. */
#ifndef SERVER_PAXOS_ROW_COPIES_H
#define SERVER_PAXOS_ROW_COPIES_H

#include "server/shard/shard.h"

/* The owner sets `shard`, zeroes the rest, and keeps it until `pending` is 0. */
struct row_copies {
    struct shard *shard;
    uint32_t pending;
    bool has_failed;
};

/* Begins to copy the rows that this mutation of t writes. Returns ERR_OVERLOADED if too many copies
 * are pending, and ERR_CORRUPT. */
err_t row_copies_add(struct row_copies *c, const struct table *t, struct bytes mutation) MUST_USE;

#endif
