/* A shard's votes on conditional updates of its partitions (VERB_PAXOS). What it has voted is in
 * the keyspace's table of rounds (cql/schema/rounds.h), written like any data and synced before it
 * is spoken of, whatever the sync mode. */
#ifndef SERVER_PAXOS_VOTER_H
#define SERVER_PAXOS_VOTER_H

#include "server/execute/cas.h"
#include "server/paxos/floor_store.h"
#include "server/paxos/seals.h"
#include "server/shard/shard.h"

struct voter;
/* It tells l of the intents and witnesses that it stores. */
struct voter *voter_new(struct shard *s, struct leftovers *l, struct floor_store *floors);
void voter_free(struct voter *v);
struct seals *voter_seals(struct voter *v);
/* Is called with each new view. If replicas change, the new ones are to get its pins and seals. */
void voter_see_view(struct voter *v);
/* Answers a VERB_PAXOS, a struct message_bytes: now, or when that is synced. False if it is to be
 * served again when a flush has made room: the questions of one transaction may fill a memtable. */
bool voter_serve(struct voter *v, struct message *m) MUST_USE;
/* The call ahead() of server/shard/part.h. The request may be any bytes. */
uint32_t voter_ahead(struct voter *v, struct bytes request, struct store_ahead *out);
/* Ends what was begun in rounds on a partition that has no other replica any more: a proposal that
 * was accepted is written, and none that somebody still has in mind will be. What may be spoken of
 * from then on is synced up to *seq. ERR_OVERLOADED: there is no room until a flush has gone on.
 * ERR_BUSY: a transaction has an intent there, or somebody a claim: only a round gets past them.
 * The partition is that of c, whose decided.time_s is set. */
err_t voter_close(struct voter *v, struct message_cas *c, uint64_t *seq) MUST_USE;
/* False if voter_close() would find nothing in that table of rounds, which may be NULL. */
bool voter_may_have_state(const struct voter *v, const struct table *rounds);

/* Makes sure that the store has the rows of a decision on a partition of t. Returns ERR_STALE if it
 * lacks some, and the decision is too old to be written. Returns
 * ERR_WOULD_BLOCK for a cold page, and ERR_OVERLOADED if there is no room until a flush has gone
 * on. */
err_t voter_complete(struct voter *v, const struct table *t, struct bytes key,
                     const struct proposal *decision) MUST_USE;

/* Asks purge_may_uncover() about a proposal, whose token and age it adds to `data`. Returns false
 * if the proposal writes nothing. */
bool proposal_may_be_purged(const struct table *t, const struct proposal *p, struct old_data data,
                            int64_t now_us);

#endif
