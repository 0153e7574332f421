/* The durable copies of a shard's notes on intents and witnesses (leftovers.h). They are the rows
 * of the partition `leftovers` in the shard's own system.paxos. A note's name is in the column
 * `proposal`, and the clustering key is a random number. Most notes live for a few milliseconds, so
 * the row of a dropped note is not deleted at once: the next note overwrites it.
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
    uint64_t seq;  /* of the last write */
    struct arena arena;
    struct buf spare; /* the numbers of rows that no note has, as be64 */
};

void leftover_rows_free(struct leftover_rows *r);

/* Writes a row with that name, and sets its number. It is durable once the log is synced up to
 * r->seq. */
err_t leftover_rows_write(struct leftover_rows *r, struct bytes name, uint64_t *number) MUST_USE;
/* Makes a row spare. */
void leftover_rows_release(struct leftover_rows *r, uint64_t number);
/* Deletes the spare rows. One that cannot be deleted is read as a note again later. */
void leftover_rows_delete_spare(struct leftover_rows *r);
/* Returns the command that reads all rows. */
struct read_command leftover_rows_command(const struct leftover_rows *r);
/* Decodes such a row. ERR_CORRUPT. */
err_t leftover_rows_read(struct leftover_rows *r, const struct op *op, struct bytes *name,
                         uint64_t *number) MUST_USE;

#endif
