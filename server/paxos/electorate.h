/* Carries the questions of a machine (round.h, joint.h) to the voters, and their answers back. An
 * *electorate* is the voters of one partition. An *asker* is what the electorates of one machine
 * share: a batch has one electorate, a lead has one for each of its partitions.
 *
 * The owner begins an attempt with asker_renew_view() and electorate_find(). It passes on what its
 * machine asks with electorate_ask(), and gives each message that comes back to asker_take(). */
#ifndef SERVER_PAXOS_ELECTORATE_H
#define SERVER_PAXOS_ELECTORATE_H

#include "server/paxos/offers.h"
#include "server/paxos/pinning.h"
#include "server/paxos/write_back.h"

/* Larger rows take the usual round trips, in which fewer copies of them travel. */
enum { ROWS_COMPARED_BYTES_MAX = 64 * 1024 };

struct electorate;
struct message_cas;

struct asker {
    /* The owner sets these. */
    struct sender sender;
    struct proposer *proposer;
    const uint32_t *attempt; /* the machine's: answers to earlier ones do not count */
    /* Gives the machine a voter's answer to its current attempt. NULL: there will be none. */
    void (*answer)(struct electorate *e, uint32_t voter, const struct round_reply *reply);
    uint16_t serial, commit;
    struct bytes local_dc;
    /* Of its claims; `who` is 0 if it neither lays nor heeds any. */
    uint64_t who;
    int64_t since_us;
    struct mono_us asked; /* when the first voters of this step were asked */
    /* It may propose a new write; it closes what a voter has left open (leftovers.h). */
    bool may_write, closes;
    struct mono_us offer_limit; /* before ROUND_OFFER is asked: see proposer_limit_offer() */
    bool ignores_answers;       /* the machine has ended in its last attempt */

    struct view *view; /* that judges this attempt */
    struct arena told; /* what voters have told in this attempt, and what was made of it */
    int64_t trip_us;   /* the longest until enough voters had answered */
    int64_t offer_us;  /* the longest that its deputies have recently taken */
    uint32_t out;      /* messages */
};

/* Sets of voters and replicas are bits over all.nodes. */
struct electorate {
    /* The owner sets these. */
    struct asker *asker;
    struct uuid table_id;
    struct bytes key;
    struct token token;

    struct replicas all;                 /* by the view of this attempt */
    struct bytes rows[ROUND_VOTERS_MAX]; /* what each voter has told in this step */
    struct buf receipts;                 /* that they have found in this step */
    struct write_back write_back;
    /* NULL, or where the rows of this step go instead, which are then neither merged nor written
     * back. Those of more than ROWS_COMPARED_BYTES_MAX are left out, and are null there. */
    struct bytes *looked;
    /* What was decided last, in which attempt, and which replicas have not written it. */
    struct buf decided;
    uint32_t decided_attempt, unwritten;
    struct proposal_pointers *pointers; /* of the last proposal that needed any, or NULL */
    struct pinning pinning;
    struct offering offering;
};

/* A question to one voter, or an offer to one deputy. */
struct question {
    struct message_bytes message;
    struct electorate *electorate;
    uint32_t attempt;
    uint8_t voter, what;
    member_number member;
    struct mono_us asked;
    struct ballot pinned; /* of a PREPARE that asks for a pin; else none */
    uint32_t offered;     /* the voters that a deputy is to ask */
    struct question *next_spare;
};
/* Gives messages that were held back to their senders, as if they had been lost. */
void messages_lose(struct shard *s, struct message_queue *messages);
/* Frees the answered questions that the proposer has kept for reuse. */
void questions_free_spares(struct proposer *p);
/* Returns the question that a message to an asker's sender is, or NULL if it is a write-back. */
static inline struct question *question_of(struct message *m)
{
    return m->verb == VERB_WRITE ? NULL : container_of(m, struct question, message.head);
}
/* Returns the time since the question was asked. */
int64_t question_age_us(const struct question *q);

/* Steps that succeed update the estimate of the round trip. The next two functions update it from
 * refused attempts, for machines that may go a long time without a successful step. */

/* Raises the estimate by a slow answer from another datacenter that came after its attempt was
 * refused. A machine that is always refused from nearby would otherwise never learn how long a trip
 * takes, and its claims would end before they have arrived everywhere. */
void question_note_late_answer(const struct question *q);
/* Lowers an estimate that a stall has left far above took_us, the time of the last answer to a
 * refused attempt. Returns true if the asker's own estimate has changed. */
bool asker_lower_stale_trip(struct asker *a, int64_t took_us);

void asker_renew_view(struct asker *a);
void asker_free(struct asker *a);
/* True if the machine still wants answers to that attempt. */
static inline bool asker_is_at(const struct asker *a, uint32_t attempt)
{
    return !a->ignores_answers && attempt == *a->attempt;
}
/* Takes a message back, and frees it. Returns true if it was of the machine's current attempt. */
bool asker_take(struct asker *a, struct message *m);
/* Returns a new ballot above that one. */
struct ballot asker_ballot(struct asker *a, struct ballot above, uint32_t contentions);
/* Returns true if LOOKs with the proposer's `refused` have voters refuse all up to that promise
 * from now on. */
bool asker_can_refuse(struct asker *a, struct ballot promised);
/* Returns when those that were asked take too long. */
struct mono_us asker_widens_at(const struct asker *a, enum round_patience patience);
/* Returns its claim. Unless it `lays` that, the claim only says how long it has waited. */
struct claim asker_claim(const struct asker *a, bool lays);

static inline const struct member *electorate_member(const struct electorate *e, uint32_t replica)
{
    return &e->all.view->members[e->all.nodes[replica]];
}
/* Finds the replicas by the newest view, and returns the live ones that vote. */
uint32_t electorate_find(struct electorate *e, const struct keyspace *ks);
/* Returns those of the replicas that are in this node's datacenter. */
uint32_t electorate_local(const struct electorate *e, uint32_t replicas);
/* Returns the nearest majority of the voters; 0: all are to be asked at once. */
uint32_t electorate_nearest(const struct electorate *e, uint32_t voters);
/* Begins a step whose answers show rows, and are held for write-back. near: 0, or the voters that
 * are asked first, for an offer. */
void electorate_begin_telling(struct electorate *e, uint32_t near);
/* Returns the head of a VERB_PAXOS to a replica of the token. */
struct message voter_message(const struct shard *s, const struct view *v, struct token token,
                             member_number to, struct sender *sender);
/* Returns a question of the current attempt, with an empty request. It must be sent. */
struct question *electorate_question(struct electorate *e, uint32_t voter, enum round_ask what);
/* Asks these replicas. It fills in the partition and is_recent. */
void electorate_ask(struct electorate *e, uint32_t voters, struct ask *ask);
bool electorate_is_majority(const struct electorate *e, uint32_t voters);
/* True if a client may be answered once these replicas have written its decision. */
bool electorate_is_written(const struct electorate *e, uint32_t replicas);
/* True if so many of the voters have no room on their disks that the others are no majority. */
bool electorate_lacks_room(const struct electorate *e, uint32_t voters);
/* Tells an operation so, and returns the error. */
err_t electorate_tell_full(const struct electorate *e, struct message_cas *c) MUST_USE;
/* Leaves hints for the replicas that have not written the last decision, and frees it. */
void electorate_end(struct electorate *e);

#endif
