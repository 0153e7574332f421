/* A transaction over several partitions, as the machine that leads it, or finishes what another one
 * has left. It goes through the rounds of all partitions at once, under one ballot. Pure, as
 * round.h is for one partition.
 *
 *   look ─────────────→ confirm ──→ done: nothing is written
 *     │ not quiet         ▲
 *     ▼                   │ nothing to write
 *   prepare ──────────────┴──→ accept ──→ commit ──→ forget
 *     ▲  │ refused; an intent     │ refused
 *     ├──┘ is met                 ▼
 *     └── aborted ── finish: prepare, [confirm,] accept, commit, forget
 *
 * Each partition, also one that is only read, is proposed an *intent*: what to write there, and the
 * names of all others. The transaction is committed when a majority of each has accepted that under
 * one ballot; there is no other record of it. Nothing takes an intent's place before its
 * transaction is finished. A replica that writes a committed intent keeps a *witness* of it, until
 * a majority of each partition has done so.
 *
 * Who finishes asks all partitions for promises. If one has a witness, or each shows the intent,
 * the intents are proposed again. Else each partition is to accept something else, which aborts the
 * transaction. If all had accepted under a lower ballot, every majority shows the intent or a
 * witness; and what was missed under this ballot cannot be accepted under a lower one any more.
 *
 * Between datacenters, the first attempt prepares only the near voters, and its intents are offers
 * as in round.h. An offer that fails is like an ACCEPT that was refused.
 *
 * The order is strict: nothing else is decided in a partition between its promise and its intent,
 * so all that was read was true together. Who writes nothing confirms instead that each partition
 * is still as it was, and that nothing older can come any more. */
#ifndef SERVER_PAXOS_JOINT_H
#define SERVER_PAXOS_JOINT_H

#include "server/paxos/round.h"

struct joint_part {
    /* The caller sets these before each attempt; they mean what they do in struct round, and all
     * voters get what was decided. */
    uint32_t voters, first, near, everybody;
    /* Its keyspace was dropped: it agrees to everything. That may be only while `id` is set. */
    bool is_gone;

    /* What judge() wants written here. It must live as long as the transaction has this id. */
    struct bytes mutation;
    /* judge() wants j->time_s decided here, even if nothing is written. */
    bool must_record;
    /* What was asked in this step, of whom, and what they have said. */
    enum round_ask what;
    uint32_t asked, yes, no;
    uint32_t takers; /* while j->is_offering: the only voters that may be asked to accept */
    bool is_wanted, is_refused, needs_everybody;
    bool lacks_level; /* of a commit */
    /* What the first step of the attempt has shown. */
    struct proposal base, open;
    struct ballot promised;
    /* The lowest bound that this step was told, and whether it has shown something newer. */
    struct ballot bound;
    bool has_changed;
    /* What ACCEPT or COMMIT bring; and the leader's intent. */
    struct proposal proposal, own;
};

struct joint;
struct joint_calls {
    /* Asks it of these voters of a partition. Each answer, or its absence, comes by joint_answer(),
     * and what it points to must live until the next attempt. FORGET needs none. PREPARE and FORGET
     * are about j->id. LOOK and PREPARE want rows while that is none. */
    void (*ask)(struct joint *j, uint32_t part, enum round_ask what, uint32_t voters);
    bool (*is_majority)(const struct joint *j, uint32_t part, uint32_t voters);
    /* True if they are enough for the level of the write. */
    bool (*is_written)(const struct joint *j, uint32_t part, uint32_t voters);
    /* Returns a new ballot above this one. */
    struct ballot (*next_ballot)(struct joint *j, struct ballot above);
    /* Returns true if the next LOOK has the voters refuse all up to that promise. */
    bool (*can_refuse)(struct joint *j, struct ballot promised);
    /* Judges the transaction on the rows that each part's `yes` have told, and sets the parts'
     * mutations. An error ends it. */
    err_t (*judge)(struct joint *j);
    /* True if the rows that the part's `yes` have told now are those that were judged. */
    bool (*has_same_rows)(struct joint *j, uint32_t part);
    /* As in struct round_calls, for the part's `yes`. */
    uint32_t (*far_voters)(struct joint *j, uint32_t part);
};

struct joint {
    const struct joint_calls *calls;
    struct joint_part *parts;
    uint32_t count;
    /* It leads the transaction. Else it finishes the one that `id` names. */
    bool leads;
    /* Of who leads: what intents say of the partitions; and that judge() never writes. */
    struct bytes names;
    bool only_reads;
    int64_t time_s; /* by judge(): the second that its proposals record at least */
    /* The transaction whose fate is open, or that is committed. None: nothing that was proposed can
     * be committed any more. */
    struct ballot id;

    /* Of who finishes: ROUND_APPLIED, or ROUND_NOT_DONE if there is nothing (left) to commit.
     * Answers are still wanted after there is one, until the step is JOINT_END. */
    enum round_outcome outcome;
    err_t err;
    enum joint_step {
        JOINT_LOOK,
        JOINT_PREPARE,
        JOINT_CONFIRM,
        JOINT_CLEAR, /* accept what others have left, which is no intent */
        JOINT_ACCEPT,
        JOINT_COMMIT,
        JOINT_AGAIN,
        JOINT_END,
    } step;
    /* Answers to earlier ones do not count. */
    uint32_t attempt;
    struct ballot ballot, highest; /* of this attempt, none if it only looks; heard of */
    /* This step waits for the promises of the near voters; for the fate of offers. */
    bool is_near, is_offering;
    /* Some replica knows that it was committed; what is being accepted commits it; it is. */
    bool is_witnessed, commits, is_decided;
    bool is_forgotten;
    /* Looks have not been enough: who writes nothing has each partition accept that. */
    bool insists;
    /* At JOINT_AGAIN: the part that has ended the attempt. Another proposer was in the way there;
     * it has an older claim; it has left the intent that is the part's `open`. */
    uint32_t obstacle;
    bool is_opposed, is_claimed, meets_intent;
    uint32_t contentions;
};

/* Begins an attempt: the first one, for which j is zeroed but for what the caller sets, or the next
 * after JOINT_AGAIN. The caller waits a little before that. */
void joint_attempt(struct joint *j);
/* Takes the answer of a voter to what was asked in an attempt. NULL: there will be none. */
void joint_answer(struct joint *j, uint32_t attempt, uint32_t part, uint32_t voter,
                  const struct round_reply *a);
/* True if something else can be done than to wait for those that were asked. */
bool joint_can_widen(const struct joint *j);
enum round_patience joint_patience(const struct joint *j);
/* Does that, as they take long. */
void joint_widen(struct joint *j);
/* Ends it, as time is up. Nothing is asked after that but FORGET. */
void joint_end(struct joint *j);

#endif
