/* A proposer's side of the offers in one partition: which voters are near, whether their answers
 * allow an offer, which deputies get it, and what their reports mean. See "Offers" in README.md. */
#ifndef SERVER_PAXOS_OFFERS_H
#define SERVER_PAXOS_OFFERS_H

#include "server/message/message.h"
#include "server/paxos/ask.h"
#include "server/paxos/deputy.h"

struct electorate;
struct question;

/* The most time that an offer has to obtain its promises. */
enum { OFFER_US_MAX = 1000 * 1000 };

/* Zeroed at first. Its bytes are in the asker's arena. */
struct offering {
    uint32_t voters;      /* the live ones */
    struct bytes prepare; /* that the near voters were sent */
    struct offer_basis basis;
    uint32_t near, deputies; /* that have told the basis; that get the offer */
    bool is_open;            /* it was sent, and is neither decided nor given up */
};

/* Returns the voters in this datacenter if a first attempt is to ask only them, and 0 if no offer
 * could follow. It probes the distant voters whose clocks it lacks. */
uint32_t offers_near_voters(struct electorate *e, uint32_t voters);
/* Keeps the PREPARE that the near voters get, for the deputies to pass on. */
void offers_keep_prepare(struct electorate *e, const struct ask *prepare);
/* Returns the distant voters that can be offered a proposal that is judged on the answers of these
 * near ones, or 0. */
uint32_t offers_far_voters(struct electorate *e, uint32_t near);
/* Appends to `questions` an offer of that ACCEPT for each deputy. */
void offers_make(struct electorate *e, const struct ask *accept, struct message_queue *questions);
/* Takes an offer or a probe back. Returns the voters that have accepted. *refusal_out is what the
 * others count as having answered, if it is `refused`. */
uint32_t offers_take_report(struct electorate *e, const struct question *q,
                            struct round_reply *refusal_out);
/* Notes the end of the offer, if there is one. */
void offers_end(struct electorate *e, bool is_decided);

#endif
