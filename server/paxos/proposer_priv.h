/* What the files of the proposer share: who waits for a partition, and who is being led. */
#ifndef SERVER_PAXOS_PROPOSER_PRIV_H
#define SERVER_PAXOS_PROPOSER_PRIV_H

#include "cql/base/list.h"
#include "cql/base/map.h"
#include "server/paxos/electorate.h"
#include "server/paxos/missed.h"
#include "server/paxos/proposer.h"

enum {
    HOT_PARTITIONS = 256,
    /* Operations of one round. */
    TOGETHER_MAX = ASK_RECEIPTS_MAX,
    /* Of a mutation: voters write it together with the one before, and a write may have 16 MiB. */
    UPDATE_BYTES_MAX = 8 * 1024 * 1024 - 4096,
    /* Once they have written so much, or have led to so much being copied, the others wait. */
    TOGETHER_BYTES_MAX = 64 * 1024,
    TOLD_BYTES_MAX = 16 * 1024 * 1024,
};

struct proposer {
    struct shard *shard;
    struct forwards *forwards;
    struct peers *peers;
    struct map partitions; /* by table id and key: those that somebody waits for, or is led */
    struct list batches, leads;
    struct map finishing; /* leads, by the id of the transaction that they finish for others */
    int64_t last_us;      /* of the newest ballot */
    /* What voters are asked to refuse: it is above the old promises that reads have met. */
    struct ballot refused;
    int64_t trip_us;    /* that voters take to answer, as a moving average */
    struct mono_us due; /* nothing is due before */
    struct batch *over; /* to be freed */
    struct list leads_over;
    uint32_t first_rows;     /* reads of them: see first_row.c */
    struct question *spares; /* answered ones, which are used again */
    uint32_t spares_count;
    struct missed missed;
    bool is_draining;
    /* Where others were in the way lately, by hash. */
    struct hot {
        uint64_t partition;
        struct mono_us until;
    } hot[HOT_PARTITIONS];
};

struct partition {
    struct list waiting; /* operations */
    uint32_t waiting_count;
    /* So many go together at most: fewer for a while where their rows were too large. */
    uint32_t together;
    bool is_led;      /* by a batch or a lead */
    bool is_choosing; /* choose_next() is at work */
    struct bytes key; /* behind this struct: table id, then the partition's key */
};

/* In operation.judged_as: its last verdict is in no proposal. */
#define JUDGED_AS_NONE UINT32_MAX

/* What one client wants. */
struct operation {
    struct list turn; /* in its partition's queue, or among a batch's operations */
    struct message_cas *cas;
    int64_t since_us; /* about when its client asked, by the time of ballots */
    struct mono_us deadline;
    struct mono_us offered_until; /* 0, or the limit of an offer that it was part of */
    /* Of a transaction over several partitions, while it is led: which parts of its lead they
     * are. */
    uint8_t *parts;
    /* What earlier leads of such a transaction have learned: see struct joint. */
    uint32_t contentions;
    bool insists;
    /* How it was judged last, and as which proposal of its batch: cas->verdict, or an error. */
    err_t err;
    uint32_t judged_as;
    bool is_judged;
    /* It was applied in some proposal, be that decided or not. */
    bool is_proposed;
    /* How it was judged before, for proposals that may be decided yet; in cas->answer. */
    struct verdict {
        struct verdict *next;
        uint32_t judged_as;
        err_t err;
        struct cas_verdict verdict;
    } *earlier;
};

/* The intent that somebody has met last, and since when. */
struct meeting {
    struct ballot id;
    struct mono_us since;
};

/* Operations that go through rounds together, each judged on what those before it have written. */
struct batch {
    struct list link; /* of the proposer's */
    struct proposer *proposer;
    struct asker asker; /* only that of a transactional table lays and heeds claims */
    struct electorate electorate;
    struct round round;
    struct partition *partition; /* NULL: its outcome is known */
    struct list operations;
    uint32_t count;
    bool only_reads; /* SERIAL reads, or transactions without writes */
    uint64_t incarnation;
    struct bytes keyspace;   /* behind this struct, as are the key and the datacenter */
    struct mono_us again_at; /* the next attempt */
    struct ballot refused;   /* the newest LOOK asked voters to refuse that */
    struct bytes command;    /* that the voters answer with it, in asker.told; or empty */
    struct meeting meeting;
    bool lays_claim; /* its newest question does */
    /* Some voter of this attempt was asked for picked cells only; that has once been too little. */
    bool is_picked, wants_whole;
    bool is_over;
    /* In this attempt a voter could not read the rows of all operations, as they are too large; and
     * it has said so for certain: ERR_INVALID has other causes, too. */
    bool is_too_large, is_certain;
    struct batch *next_over;
};

/* batch.c: a batch's rounds */

/* Begins the first attempt, or the next one. */
void batch_begin(struct batch *b);
void batch_again(struct batch *b);
/* Gives a read that may go ahead the rows that the voters have told, if they answer it. */
void batch_give_rows(const struct batch *b, struct message_cas *c);

/* proposer.c */

/* Returns the time of ballots. */
int64_t proposer_ballot_us(const struct proposer *p);
/* Has proposer_tick() do something then. */
void proposer_be_due(struct proposer *p, struct mono_us when);
/* Is to be called whenever something has happened to a batch's round. */
void proposer_take_outcome(struct batch *b);
/* Frees the batches that are over. Whoever was called from outside does so at the end, when nobody
 * looks at them any more. */
void proposer_free_those_over(struct proposer *p);

/* Answers an operation that has left its queue or batch, and frees it. */
void proposer_answer(struct proposer *p, struct operation *o, err_t err, enum cas_stage stage);
/* Returns why an operation that waits is not to begin any more, or OK. */
err_t proposer_may_begin(const struct proposer *p, const struct operation *o);
/* Has an operation that has left its batch or lead wait again, as the first one. */
void proposer_put_back(struct partition *partition, struct operation *o);
/* True if an operation's time is up. Else the proposer is due when it is. */
bool proposer_is_late(struct proposer *p, const struct operation *o);
/* Returns the limit of an offer of these operations. None of them is told of an unknown outcome
 * before then. */
struct mono_us proposer_limit_offer(const struct proposer *p, struct list *operations);
/* Answers those that wait for the partition and whose time is up. */
void proposer_end_late(struct proposer *p, struct partition *partition);
/* Who led the partition is done with it: the next ones go. It may be freed. */
void proposer_go_on(struct proposer *p, struct partition *partition);
/* Returns what tells the claims of those who go through that partition's queue from others. */
uint64_t proposer_who(const struct proposer *p, const struct partition *partition);
/* Others were in the way in that partition: for a while its first replica leads for all. */
void proposer_make_hot(struct proposer *p, const struct uuid *table_id, struct token token,
                       int64_t trip_us);
/* Returns when who had no rival tries again. */
struct mono_us proposer_when_unopposed(const struct proposer *p, uint32_t contentions);

/* lead.c: transactions over several partitions */

/* Returns ERR_INVALID, with a message, if it is past a limit; ERR_STALE_EPOCH if a keyspace has no
 * table of rounds. */
err_t lead_check(const struct proposer *p, struct message_cas *c) MUST_USE;
/* Leads the first one that waits, which is such a one, and all that can go with it. */
void lead_begin(struct proposer *p, struct partition *partition);
/* Does what is due for all leads. */
void leads_tick(struct proposer *p);
void leads_free_those_over(struct proposer *p);

/* finisher.c */

/* Sees to it that an intent that was met is finished, and returns when to look again. */
struct mono_us finisher_meet(struct proposer *p, struct meeting *m, const struct proposal *intent,
                             int64_t trip_us);

/* first_row.c */

/* Answers an operation whose conditions, on static columns only, did not hold: with the first row
 * of the partition, once that was read. */
void first_row_read(struct proposer *p, struct message_cas *c);

#endif
