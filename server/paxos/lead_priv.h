/* A lead: the rounds of transactions over several partitions that go together, or of one that is
 * finished for others. joint.c decides; lead_rounds.c gives its questions to the electorates;
 * lead.c and finisher.c say what comes of it. */
#ifndef SERVER_PAXOS_LEAD_PRIV_H
#define SERVER_PAXOS_LEAD_PRIV_H

#include "server/paxos/intent.h"
#include "server/paxos/joint.h"
#include "server/paxos/proposer_priv.h"

struct lead_part {
    struct electorate electorate;
    struct uuid rounds_id;
    /* What is read in this attempt, and what was judged. */
    struct bytes command, rows;
    /* Its share of what may be read. */
    size_t bytes_max;
    bool is_too_large;
};

struct lead {
    struct list link; /* of the proposer's */
    struct proposer *proposer;
    struct asker asker;
    /* Is called when the machine has an outcome, or is at JOINT_AGAIN and has no again_at. */
    void (*take_progress)(struct lead *l);
    struct joint joint;
    struct lead_part *parts;
    /* What lives as long as the lead; as the transaction's id. */
    struct arena arena, proposed;
    uint32_t told_attempt;
    struct mono_us again_at; /* the next attempt */
    /* Nobody waits for it any more: it is freed when its messages are back. */
    bool is_done;

    /* Of who leads. */
    struct partition *partition; /* whose queue waits; NULL: that goes on */
    struct list operations;
    struct meeting meeting;
    /* Of who finishes: the id, and when it gives up. */
    uint8_t key[BALLOT_BYTES];
    struct mono_us deadline;
};

/* lead_rounds.c */

/* Makes a lead for the partitions that `names` has, which were checked, and are copied. */
struct lead *lead_new(struct proposer *p, struct bytes names, void (*take_progress)(struct lead *));
/* Begins an attempt, by the newest view. */
void lead_attempt(struct lead *l);
/* Has the next attempt begin then. */
void lead_again_at(struct lead *l, struct mono_us when);
/* Gives up the claims that its last PREPARE has laid. */
void lead_release_claims(struct lead *l);
/* Ends the machine, as nobody waits for it any more. */
void lead_end(struct lead *l);

/* lead.c, for lead_rounds.c */

/* Sets the parts' commands, in the asker's arena. */
void lead_find_commands(struct lead *l);
err_t lead_judge(struct lead *l) MUST_USE;
/* Is called before another attempt. False if its operations wait again instead. */
bool lead_may_go_on(struct lead *l);
/* Answers those whose time is up. */
void lead_end_late(struct lead *l);

/* finisher.c, for lead_rounds.c */

/* Gives up if its time is up. */
void finisher_end_late(struct lead *l);

#endif
