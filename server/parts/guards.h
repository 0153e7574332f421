/* What a shard does for guardrails besides judging its clients' requests: it tells of partitions
 * that grow too large, and goes by other guardrails once they are changed (ADMIN_GUARDRAILS). */
#ifndef SERVER_PARTS_GUARDS_H
#define SERVER_PARTS_GUARDS_H

struct shard;

/* Has the store note partitions by the guardrails in force. */
void guards_watch(struct shard *s);
/* Puts lines into the log about those that the last flush or purge has noted. */
void guards_tell(struct shard *s);

#endif
