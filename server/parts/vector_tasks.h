/* The part of shard 0 that runs the upkeep of the node's vector indexes (storage/vectors/upkeep.h).
 * It sends the steps of its tasks to a job thread, and their reads to this node's shards. */
#ifndef SERVER_PARTS_VECTOR_TASKS_H
#define SERVER_PARTS_VECTOR_TASKS_H

struct shard;

void vector_tasks_new(struct shard *s);

#endif
