/* Holds back an ACCEPT or COMMIT until the pointers of its mutation are in the directories of the
 * table's views. To the rounds, these are only questions that arrive late. If the pointers cannot
 * be written, the questions come back as if they had been lost.
 *
 * The earlier decision that an ACCEPT carries needs no pointers. The voter that reported it has
 * written it, so it is a copy of stored rows. */
#ifndef SERVER_PAXOS_PROPOSAL_POINTERS_H
#define SERVER_PAXOS_PROPOSAL_POINTERS_H

#include "server/paxos/electorate.h"

/* Returns ERR_UNAVAILABLE if the pointers of a judged operation cannot be written. It is then left
 * out of the proposal, where it would hold up the others. */
struct built_mutation;
err_t proposal_pointers_check(const struct asker *a, const struct built_mutation *m,
                              struct fail *fail) MUST_USE;
/* Sends the questions that were made of `ask`, now or later. */
void proposal_pointers_send(struct electorate *e, const struct ask *ask,
                            struct message_queue *questions);
/* Lets go of e->pointers. A write that is under way goes on. */
void proposal_pointers_release(struct electorate *e);

#endif
