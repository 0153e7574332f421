/* The state machine of a *deputy*: a voter in another datacenter that completes a proposer's
 * PREPARE there, and then sends its ACCEPT. See "Offers" in README.md. Pure: it receives the
 * answers of the voters, and says which of them are to get the ACCEPT. */
#ifndef SERVER_PAXOS_DEPUTY_H
#define SERVER_PAXOS_DEPUTY_H

#include "cql/base/time.h"
#include "server/paxos/round.h"

/* What the voters near the proposer have told, and the proposal was judged on. */
struct offer_basis {
    struct ballot decision; /* the last one, which may be a floor */
    struct bytes rows;
    int64_t earliest_us; /* the write has at least this time in the change log */
};
/* True if a voter has promised, and its answer would have led to the same proposal. */
bool offer_basis_holds(const struct offer_basis *b, const struct round_reply *r, struct bytes rows);

/* Sets of voters are bits. The caller sets the first four members, and zeroes the others. */
struct deputy {
    struct offer_basis basis;
    uint32_t voters;      /* that were sent the PREPARE */
    uint32_t needed;      /* so many of them are a majority together with the near voters */
    struct mono_us limit; /* the majority must have promised before then */

    uint32_t agreed, accepted, failed;
    bool has_majority; /* in time */
    /* The highest bound of those that have refused, or none; one of them has an older claim. */
    struct ballot refusal;
    bool is_claimed;
};

/* Takes a voter's answer to the PREPARE; NULL: there will be none. Returns the voters that are to
 * get the ACCEPT now. `now` must have been read after the answer was given. */
uint32_t deputy_take_promise(struct deputy *d, uint32_t voter, const struct round_reply *r,
                             struct bytes rows, struct mono_us now) MUST_USE;
/* Takes a voter's answer to the ACCEPT, in the same way. */
void deputy_take_acceptance(struct deputy *d, uint32_t voter, const struct round_reply *r);
/* True if enough voters have accepted, or too few still can. */
bool deputy_can_report(const struct deputy *d);

#endif
