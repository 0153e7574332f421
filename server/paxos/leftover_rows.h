/* The durable copies of a shard's notes on intents and witnesses (leftovers.h). They are the rows
 * of the partition `leftovers` in the shard's own system.paxos. A note's name is in the column
 * `proposal`, and its hash is the clustering key.
 *
 * A row with the empty name says that the notes are complete. Without it, the shard may have
 * intents that an earlier release has stored. */
#ifndef SERVER_PAXOS_LEFTOVER_ROWS_H
#define SERVER_PAXOS_LEFTOVER_ROWS_H

#include "server/shard/shard.h"

/* Zeroed but for `shard` at first. */
struct leftover_rows {
    struct shard *shard;
    int64_t stamp; /* the newest timestamp that was read or written */
    struct arena arena;
};

/* Writes the row of that name, or deletes it. It is durable with the next vote. */
err_t leftover_rows_write(struct leftover_rows *r, struct bytes name, bool deletes) MUST_USE;
/* Returns the command that reads all rows. */
struct read_command leftover_rows_command(const struct leftover_rows *r);
/* Finds the name in the body of such a row. ERR_CORRUPT. */
err_t leftover_rows_name(struct leftover_rows *r, struct bytes body, struct bytes *out) MUST_USE;

#endif
