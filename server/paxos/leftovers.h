/* What transactions leave behind on a shard when their leader dies: intents that stay open, and
 * witnesses that nobody deletes. Whoever meets an intent has it finished. But plain reads meet
 * none, and would show half of a transaction until somebody does.
 *
 * So the voter notes both, and what is still there after 2 to 3 s is finished: replicas draw their
 * time, so that mostly one does it. What it has not noted is found by a slow walk over the tables
 * of rounds: after a start, when ranges may have moved, when there was no room for notes, and now
 * and then for what repair has brought. Where no table is transactional only the first of these is
 * made, as one may have been. */
#ifndef SERVER_PAXOS_LEFTOVERS_H
#define SERVER_PAXOS_LEFTOVERS_H

#include "server/paxos/proposer.h"

/* A transaction in a partition. */
struct leftover {
    struct uuid rounds_id;
    struct bytes key, ck; /* of the partition's state in that table */
    struct ballot id;
};

struct leftovers;
struct leftovers *leftovers_new(struct shard *s, struct proposer *p);
void leftovers_free(struct leftovers *l);
/* The shard has stored its intent: as accepted under a ballot, or as committed, with a witness. The
 * other ballot is none. x is copied. */
void leftovers_note(struct leftovers *l, struct leftover x, struct ballot accepted,
                    struct ballot committed);
/* It has deleted the witness, though it may have missed the commit. */
void leftovers_forget(struct leftovers *l, struct leftover x);
/* Does what is due. */
void leftovers_tick(struct leftovers *l);
struct mono_us leftovers_deadline(const struct leftovers *l);

#endif
