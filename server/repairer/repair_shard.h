/* What repair sessions ask of one shard (VERB_REPAIR_ASK, from the repairer on shard 0 to every
 * shard): the shard's side.
 *
 * Long work is cut. Sums, entries and rows are read a chunk a turn, so that clients wait a
 * millisecond at most. A check is made in parts, each a job of about as long as a purge step, with
 * flushes in between. A flush serves all who asked before it froze. Thread: the shard's. */
#ifndef SERVER_REPAIRER_REPAIR_SHARD_H
#define SERVER_REPAIRER_REPAIR_SHARD_H

#include "repair/replica.h"
#include "server/coord/replicas.h"
#include "server/shard/node.h"

struct shard;

/* Adds to the shard's parts the one that answers VERB_REPAIR_ASK and VERB_REBUILD. */
void repair_shard_new(struct shard *s);

/* Appends the position behind an entry, from which ENTRIES go on. */
void repair_shard_position(struct buf *out, const struct tree_entry *e);
/* Sets *out to the entry that a position is behind. Its keys point into the position. Returns
 * ERR_CORRUPT if the position is empty or malformed. */
err_t repair_shard_position_entry(struct bytes position, struct tree_entry *out);

/* True if the shard has tokens of (after, to]. */
bool repair_shard_owns(const struct topology *t, uint16_t shard, struct token after,
                       struct token to);

/* Returns about the least timestamp of the writes that are still in flight at a time. */
static inline int64_t repair_in_flight_since_us(struct wall_us at)
{
    return at.us - 10 * 1000 * 1000;
}

#endif
