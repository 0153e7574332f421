/* Conditional updates and SERIAL reads of partitions that have replicas on other nodes: a shard
 * leads those that its node's clients ask for, and whose token it owns, through their rounds. Those
 * of one partition that come while others are led wait, and then go together: up to 128 in one
 * round. Where other nodes want the same partition at the same time one of them leads for all.
 * It also leads transactions over several partitions, and finishes those that others have left. */
#ifndef SERVER_PAXOS_PROPOSER_H
#define SERVER_PAXOS_PROPOSER_H

#include "server/execute/cas.h"
#include "server/paxos/forward.h"
#include "server/paxos/state.h"
#include "server/shard/shard.h"

struct proposer;
struct proposer *proposer_new(struct shard *s, struct forwards *f, struct peers *peers);
/* No operation may be left. */
void proposer_free(struct proposer *p);
/* Takes an operation, which is answered when its outcome is known or its time is up. */
void proposer_take(struct proposer *p, struct message_cas *c);
/* Takes an operation that was applied, if missed_await_logs() does. */
bool proposer_awaits_logs(struct proposer *p, struct message_cas *c, uint64_t seq);
/* Begins to finish the transaction of an intent or witness, unless that is being done. Whoever
 * wants it done looks later whether it is. */
void proposer_finish(struct proposer *p, const struct proposal *intent);
/* Returns a SERIAL read that only finishes what is open in a partition. With CL_ALL it needs all
 * replicas. The caller passes it to proposer_take(), and releases its schema at the reply. */
struct message_cas proposer_closing_read(struct proposer *p, struct sender *sender,
                                         const struct table *t, struct bytes key,
                                         enum consistency serial, struct arena *a);
/* Does what is due. */
void proposer_tick(struct proposer *p);
struct mono_us proposer_deadline(const struct proposer *p);
bool proposer_is_idle(const struct proposer *p);
/* Answers all at once, as the node stops. */
void proposer_drain(struct proposer *p);

#endif
