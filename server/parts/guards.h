/* What a shard does for guardrails besides judging its clients' requests: it tells of partitions
 * that grow too large, in the log and for ADMIN_TOP_PARTITIONS, and goes by other guardrails once
 * they are changed (ADMIN_GUARDRAILS). */
#ifndef SERVER_PARTS_GUARDS_H
#define SERVER_PARTS_GUARDS_H

struct shard;

/* Adds the part to a shard. */
void guards_new(struct shard *s);

#endif
