/* What operators have a shard do with its file: rewrite it (nodetool compact), check it (verify,
 * scrub), copy tables out of it (snapshot) and take them back (restoresnapshot). It does one after
 * another, in the order in which it was asked.
 *
 *   VERB_ADMIN ──▶ asks ──▶ a copy: a job (VERB_COPY)            ──▶ the ask's reply
 *                      ├──▶ a check: as a repair asks for it (VERB_REPAIR_ASK)
 *                      └──▶ rows taken back: a chunk a turn, each when the log has the one before
 *
 * No flush or purge begins while a copy is under way, so one shard of a node should copy at a time:
 * that is the asker's to see to. */
#ifndef SERVER_PARTS_UPKEEP_H
#define SERVER_PARTS_UPKEEP_H

#include "server/shard/admin_call.h"
#include "server/shard/node.h"

struct shard;

/* Adds the part to a shard. */
void upkeep_new(struct shard *s);
/* Makes the store keep those tables from now on that these manifests of snapshots
 * (server/run/snapshots.h) say are kept. */
void upkeep_keep(struct store *store, const json_t *manifests);

#endif
