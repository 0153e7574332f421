/* Writes that this node keeps for others: it stands in for replicas that are down, in sloppy
 * quorums (server/coord/sloppy.c). They are hints like its own, and are delivered like these
 * (hinter.h). */
#ifndef SERVER_SHARD_WRITES_FOR_OTHERS_H
#define SERVER_SHARD_WRITES_FOR_OTHERS_H

#include "server/message/message.h"

struct shard;

/* Stores a WRITE_KEEP. *seq: the log's number, up to which it must be synced before it is answered.
 * ERR_NOT_FOUND: the shard does not know the replica or the table, or nobody would get the hint. */
err_t write_for_others(struct shard *s, const struct message_write *w, uint64_t *seq) MUST_USE;

#endif
