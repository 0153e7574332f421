/* A shard's votes on conditional updates of its partitions (VERB_PAXOS). What it has voted is in
 * the keyspace's table of rounds (cql/schema/rounds.h), written like any data and synced before it
 * is spoken of, whatever the sync mode. */
#ifndef SERVER_PAXOS_VOTER_H
#define SERVER_PAXOS_VOTER_H

#include "server/shard/shard.h"

struct voter;
struct voter *voter_new(struct shard *s);
void voter_free(struct voter *v);
/* Answers a VERB_PAXOS, a struct message_bytes: now, or when that is synced. */
void voter_serve(struct voter *v, struct message *m);
/* Ends what was begun in rounds on a partition that has no other replica any more: a proposal that
 * was accepted is written, and none that somebody still has in mind will be. What may be spoken of
 * from then on is synced up to *seq. ERR_OVERLOADED: there is no room until a flush has gone on. */
err_t voter_close(struct voter *v, const struct table *t, struct token token, struct bytes key,
                  uint64_t *seq) MUST_USE;

#endif
