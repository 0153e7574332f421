/* What an operation has read must stay read: the next one may ask another majority.
 *
 * The rounds see to that for their own decisions. They do not for rows that came another way, as
 * before the table was transactional; nor for a decision that is too old to be written from its
 * mutation (voter.h). So the answers to a LOOK or PREPARE are held here until a majority has all
 * that they show together, and voters that lack something are sent it first (server/coord/mend.h).
 * To the rounds these are only answers that come late. Nearly always the rows are the same, and the
 * answers go on as soon as they are a majority. */
#ifndef SERVER_PAXOS_WRITE_BACK_H
#define SERVER_PAXOS_WRITE_BACK_H

#include "server/paxos/ask.h"
#include "server/shard/shard.h"

/* True if these voters are a quorum. CL_ALL needs every replica that exists, and so intersects the
 * quorums of both SERIAL and LOCAL_SERIAL. */
static inline bool voters_are_quorum(uint16_t serial, const struct replicas *all, uint32_t voters)
{
    return voters && (serial == CL_ALL ? ((all->before | all->after) & ~voters) == 0
                                       : level_reached(serial, all, voters, false));
}

/* The answers of one partition's voters in one step. Sets are bits over all->nodes. */
struct write_back {
    /* The owner sets these for each step, and zeroes the others. Pointers last as long. */
    struct shard *shard;
    struct sender *sender; /* hears of each VERB_WRITE, and calls write_back_reply() */
    struct view *view;
    const struct replicas *all;
    uint16_t serial;
    struct uuid table_id;
    struct bytes key;
    struct arena *arena;
    uint32_t attempt;
    /* By voter: the rows that it has, which the operation is judged on. */
    struct bytes *rows;
    /* Voters that are no majority. Their answers are not held while no other one has come. */
    uint32_t near;

    const struct round_reply *replies[ROUND_VOTERS_MAX];
    /* Have said yes; those of them whose answers are held. */
    uint32_t told, held;
    /* Are being sent something; have been given the rows of an old decision; could not be. */
    uint32_t mending, copied, failed;
    uint32_t full;     /* have no room: the owner adds those that answer so */
    struct ballot old; /* the newest decision that was found too old, or none */
    bool is_stable;    /* a majority has all that `told` have shown */
    bool has_merged;   /* some of `rows` are no longer what the voter has told */
};

/* Takes a voter's answer, which says yes, and copies it. What it points to lives in the arena, and
 * its rows are in w->rows. Returns how many messages that has sent. */
uint32_t write_back_take(struct write_back *w, uint32_t voter,
                         const struct round_reply *reply) MUST_USE;
/* Returns who has sent one of these messages, and for which attempt. */
struct write_back *write_back_whose(struct message *m, uint32_t *attempt);
/* Takes such a message back, and frees it. w is NULL if its step is over. Returns as
 * write_back_take(). */
uint32_t write_back_reply(struct write_back *w, struct message *m) MUST_USE;
/* Returns true if an answer may go on to the rounds now. *reply is NULL if the voter is to count as
 * one that has not answered. */
bool write_back_next(struct write_back *w, uint32_t *voter, const struct round_reply **reply);
/* Returns ask.is_recent for a question that follows this step. */
bool write_back_is_recent(const struct write_back *w, const struct ask *a);

#endif
