/* The Paxos state machine that leads one operation, such as a lightweight transaction (LWT), on a
 * partition with several replicas. Pure: it receives the responses of the voters, and says what to
 * ask them next.
 *
 *   look ──────────────┐ nothing is open
 *     │ something is   ├──────────────────────────────→ done
 *     ▼                │
 *   prepare ──→ accept ──→ commit ──→ done, or prepare again after another one's proposal
 *     ▲  │         │
 *     └──┴─────────┘ refused, or too few answered: again, a little later, with a higher ballot
 *
 * An operation is evaluated on the rows of a majority that has promised to accept nothing older. If
 * that majority has an unfinished proposal, the new proposal includes it, as if it had been decided
 * just before. An open promise indicates that another voter may have an unfinished proposal. A
 * majority must then accept something newer before any client is answered, so that an update that
 * was reported absent cannot appear later. This is unnecessary if all voters answer, none has
 * accepted anything, and all now refuse the ballots that were promised. Nothing is written in that
 * case, so a partition that never had an update stores no votes.
 *
 * Between datacenters, the first attempt prepares only the near voters, and is evaluated on their
 * rows. If it writes, its ACCEPT is an *offer*: deputies obtain the missing promises and then pass
 * it on (deputy.h). Otherwise the PREPARE goes on to the distant voters.
 *
 * The intent of a transaction is neither included nor decided here. It ends the attempt, and the
 * caller has that transaction finished (joint.h). */
#ifndef SERVER_PAXOS_ROUND_H
#define SERVER_PAXOS_ROUND_H

#include "server/paxos/state.h"

enum { ROUND_VOTERS_MAX = 32, ROUND_ATTEMPTS_MAX = 32 };

enum round_ask {
    ROUND_LOOK,    /* tell your state and rows */
    ROUND_PREPARE, /* the same, and promise r->ballot */
    ROUND_ACCEPT,  /* accept r->proposal on top of r->base */
    ROUND_COMMIT,  /* write r->proposal, which was decided */
    ROUND_FORGET,  /* delete the witness of a transaction: see joint.h */
    /* No machine asks these, which release pins (pinning.h). */
    ROUND_SETTLE,
    ROUND_WITHDRAW,
    /* An ACCEPT that goes to these voters through deputies, together with the last PREPARE. */
    ROUND_OFFER,
};

/* For whom a machine waits, which says how long it does so. */
enum round_patience {
    WAITS_FOR_MAJORITY,
    WAITS_FOR_ALL,
    WAITS_FOR_NEAR,
    WAITS_FOR_DEPUTIES,
};

/* Returns the voters that a PREPARE goes on to if no offer follows the answers of the near ones.
 * `first` is 0, or a majority that is to be asked before the others. */
static inline uint32_t voters_behind_near(uint32_t voters, uint32_t first, uint32_t near,
                                          uint32_t near_yes)
{
    return (first && near_yes == near ? first : voters) & ~near;
}
/* Returns the near voters that are to get the ACCEPT of an offer now. Before a distant voter has
 * accepted, no majority is known to have promised. */
static inline uint32_t voters_behind_deputies(uint32_t takers, uint32_t asked, uint32_t yes)
{
    return yes ? takers & ~asked : 0;
}

/* What a voter answers. What it points to must live until the next LOOK or PREPARE. */
struct round_reply {
    /* Of PREPARE and ACCEPT: it knows a ballot that is as high. */
    bool refused;
    /* It has refused for somebody who has waited longer: see claims.h. */
    bool is_claimed;
    /* It has a witness of the transaction that it was asked about. */
    bool is_witnessed;
    /* The highest ballot that it knows: it accepts nothing below. */
    struct ballot bound;
    /* Of LOOK and PREPARE. */
    struct ballot promised;    /* before this */
    struct proposal accepted;  /* none: nothing is open */
    struct proposal committed; /* the newest one */
    /* Of a promise that it has pinned: the earliest time for the write, and whether the partition
     * has other pins. */
    int64_t earliest_us;
    bool has_older_pins;
    struct bytes receipts; /* of PREPARE: those that it has found (receipts.h) */
};

enum round_outcome {
    ROUND_GOES_ON,
    /* It was judged, and writes nothing, or has failed with r->err; or a read may go ahead. */
    ROUND_JUDGED,
    /* It was decided, and enough replicas have it, unless r->is_superseded. */
    ROUND_APPLIED,
    /* It was decided, but too few replicas have said that they wrote it. */
    ROUND_COMMIT_LATE,
    /* Nothing was written, nor will be. */
    ROUND_NOT_DONE,
    /* It may have been decided, or may be yet. */
    ROUND_UNKNOWN,
};

struct round;
struct round_calls {
    /* Asks it of these voters; voters that are not all of r->asked are asked later than the others.
     * Each answer, or its absence, comes by round_answer(). */
    void (*ask)(struct round *r, enum round_ask what, uint32_t voters);
    /* True if they are a majority. */
    bool (*is_majority)(const struct round *r, uint32_t voters);
    /* True if they are enough for the level of the write. */
    bool (*is_written)(const struct round *r, uint32_t voters);
    /* Returns a new ballot above this one. */
    struct ballot (*next_ballot)(struct round *r, struct ballot above);
    /* True if r->open, which somebody left unfinished, may go together with what the operation
     * writes: a small one. Else it is finished alone. */
    bool (*can_carry)(struct round *r);
    /* Nobody who was asked has accepted anything, but r->promised may be. Returns true if the next
     * LOOK has the voters refuse all up to there. */
    bool (*can_refuse)(struct round *r);
    /* Judges the operation on the rows that the voters r->yes have told, with r->open applied if
     * r->carries. *mutation has then both; it is empty when the operation writes nothing. It sets
     * r->time_s and r->must_record. With ERR_BUSY it asks for another PREPARE, to read more. */
    err_t (*judge)(struct round *r, struct bytes *mutation);
    /* Returns the distant voters that can be offered what is judged on the answers of r->yes, which
     * are near ones. It is 0 unless offer_basis_holds() for all these answers. */
    uint32_t (*far_voters)(struct round *r);
};

struct round {
    const struct round_calls *calls;
    /* Who votes, and who gets what was decided: the same, or more. */
    uint32_t voters, replicas;
    /* Those of the voters whose promises are asked for first, a majority: the others are asked when
     * one of these says no or nothing. 0: all are asked at once. */
    uint32_t first;
    /* 0, or the voters in the proposer's datacenter, which are no majority, for an offer. The
     * machine clears it when it no longer waits for their promises. */
    uint32_t near;
    /* All who may have accepted something, also those that are away. 0: that is not known. */
    uint32_t everybody;
    /* It changes nothing: a read follows, which must see all that was decided. */
    bool is_read;
    /* Somebody else may see to it. A read that finds something open is at AT_AGAIN. An update whose
     * proposal was refused looks what has become of that: if nothing, it is at AT_AGAIN with a
     * mine_count of 0, and may be judged anew anywhere. */
    bool yields;
    /* Its refused PREPARE has laid a claim (claims.h), which lasts only a few trips. The caller
     * sets it at AT_AGAIN. A read then prepares again in time: at once, or after one look if a
     * voter has refused it for another one's claim. */
    bool has_claim;
    /* The second that its proposals record at least; and whether that must be decided even where
     * nothing is written. The caller sets them for a read. */
    int64_t time_s;
    bool must_record;
    /* A read goes ahead only after a decision of its own, even if nothing seems to be open. */
    bool must_decide;
    enum round_outcome outcome;
    err_t err;

    enum { AT_LOOK, AT_PREPARE, AT_ACCEPT, AT_COMMIT, AT_AGAIN } step;
    /* Answers to earlier ones do not count. */
    uint32_t attempt;
    uint32_t asked, yes, no;
    uint32_t takers;               /* 0, or the only voters that may be asked to accept an offer */
    struct ballot ballot, highest; /* of this attempt; heard of */
    struct proposal base, open, proposal;
    struct ballot promised, bound; /* the highest promise, and the lowest bound, of r->yes */
    /* A majority has answered, and the others may show that nothing is open; they took too long. */
    bool waits, is_late;
    bool is_opposed;                         /* another proposer was in the way of this attempt */
    bool is_claimed;                         /* by a claim, and not only by its ballot */
    bool meets_intent;                       /* that is r->open */
    struct ballot commits[ROUND_VOTERS_MAX]; /* the newest that each voter has */
    /* The proposal is of this operation; and a majority has accepted that. */
    bool is_own, is_decided;
    /* Later decisions were committed in its place, so only a majority is known to have its
     * mutation. The caller writes that to as many replicas as the level needs. */
    bool is_superseded;
    /* The operation was judged in this attempt; and r->open was in front of it. */
    bool is_judged, carries;
    /* Of a read: the highest ballot that was open when it began; and that is decided, while newer
     * ones are open. */
    struct ballot awaited;
    bool has_passed;
    struct ballot seen_promised, seen_open; /* by its last look */
    uint32_t looks;                         /* of a read, since its last PREPARE */
    /* Of a read that goes ahead after a look: 0, or a majority that has the last decision and had
     * nothing open. If these voters have told the same rows, the read needs no others. */
    uint32_t quiet;
    /* Ballots under which it was proposed. */
    struct ballot mine[ROUND_ATTEMPTS_MAX];
    uint32_t mine_count;
    /* The one that it stands or fails with: the newest, or what became of an earlier one. */
    uint32_t settled;
    uint32_t contentions;
};

/* Begins. r is zeroed but for calls, voters, first, near, replicas and is_read. */
void round_begin(struct round *r);
/* Takes the answer of a voter to what was asked in an attempt. NULL: there will be none. */
void round_answer(struct round *r, uint32_t attempt, uint32_t voter, const struct round_reply *a);
/* True if it waits for voters that it could do without, or if there are voters that were not asked
 * yet whether they promise or accept. */
bool round_can_widen(const struct round *r);
enum round_patience round_patience(const struct round *r);
/* Asks these too, or waits for nobody any more, as the others take long. */
void round_widen(struct round *r);
/* Tries again after AT_AGAIN: the caller waits a little before, and brings voters and replicas up
 * to date. */
void round_again(struct round *r);
/* True if round_again() will only look: who was in its way may have settled what it waits for. */
bool round_looks_again(const struct round *r);
/* Returns the second that is recorded for the partition, of a read that may go ahead. */
int64_t round_recorded_s(const struct round *r);
/* Ends it, as time is up. Nothing is asked after that. */
void round_end(struct round *r);

#endif
