/* What operators have a shard do with its file: rewrite it (nodetool compact), check it (verify,
 * scrub), copy tables out of it (snapshot) and take them back (restoresnapshot). It does one after
 * another, in the order in which it was asked.
 *
 *   VERB_ADMIN ──▶ asks ──▶ a copy: a job (file_job.h)           ──▶ the ask's reply
 *                      ├──▶ a check: as a repair asks for it (VERB_REPAIR_ASK)
 *                      └──▶ rows taken back: a chunk a turn, each when the log has the one before
 *
 * Flushes go on beside a copy. When that has all, it asks for the file. It follows what
 * other jobs write until its turn comes, and ends in that turn.
 *
 * Two things it does unasked. It has the rest of a large dropped table emptied, a piece at a time,
 * with a pause in which other jobs may begin. And it rewrites a file a quarter of which has been
 * free for long (node.auto_compact_us), or that sweeps have fragmented, if the disk has room and no
 * other shard does; any ask ends that. */
#ifndef SERVER_PARTS_UPKEEP_H
#define SERVER_PARTS_UPKEEP_H

#include "server/shard/admin_call.h"
#include "server/shard/node.h"

struct shard;

/* Adds the part to a shard. */
void upkeep_new(struct shard *s);
/* Calls store_keep() with the data of ADMIN_KEEP (server/backup/rows/snapshot_rows.h). */
void upkeep_keep(struct store *store, struct bytes tables);

#endif
