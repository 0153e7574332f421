/* Giving up damaged rows that no other replica can bring back.
 *
 * An operator asks for that for a table of users (nodetool scrub -s). In a shard's own tables this
 * part does it unasked, as soon as a read has met the damage, as each of them can do without:
 *
 *   system.hints            repair brings the replica what it has missed
 *   system.batches          another node keeps the same batch
 *   system.repaired_ranges  the ranges are repaired again, and nothing is purged before
 *   system.paxos            the voter takes a floor above all that it can have promised
 *                           (server/paxos/ceiling.h) */
#ifndef SERVER_PARTS_DAMAGE_H
#define SERVER_PARTS_DAMAGE_H

#include "storage/repair_view.h"

struct shard;

/* A value of the shard's state (be64): the wall second at which rows of system.paxos were last
 * given up. It is durable before they go. */
#define DAMAGE_PROMISES_KEY "promises-damaged"

/* Adds the part to a shard, behind its counters. */
void damage_new(struct shard *s);
/* Takes one step of giving up what is damaged in a table: it closes the holes, or drops the damaged
 * entries of one chunk from *at on. What was written since stays, and hidden rows become visible.
 * A table whose hidden rows a repair can still replace is left to that repair. Adds the number of
 * entries to *dropped. *more: another step is needed. The caller must be the writer of the data
 * file. */
err_t damage_drop_some(struct shard *s, const struct table *t, struct tree_position *at,
                       uint64_t *dropped, bool *more) MUST_USE;

#endif
