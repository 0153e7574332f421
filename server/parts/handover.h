/* The part of a shard that hands over what its node keeps for others when the node leaves: hints,
 * and logged batches. Each becomes a logged batch of another node, which writes it to the replicas
 * that there are then, so none is told to a node that has it no more, and none is lost.
 *
 * It begins when both sets of replicas count (server/cluster/metadata/change.h) and the last client
 * is gone, and tells control when nothing is left (VERB_MOVED). What was not answered yet is handed
 * over again: mutations may be applied any number of times. */
#ifndef SERVER_PARTS_HANDOVER_H
#define SERVER_PARTS_HANDOVER_H

struct shard;

/* Makes it, and adds it to the shard's parts. */
void handover_new(struct shard *s);

#endif
