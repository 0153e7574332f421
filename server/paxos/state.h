/* What a replica knows of the rounds of one partition, and how it votes. A round decides what is
 * written next to a partition by statements with an IF. Pure: whoever calls makes the new state
 * durable before it speaks of it.
 *
 * Every member of the state is only ever replaced by one with a higher ballot. So states of two
 * replicas may be merged by the highest of each, as repair does it: a replica then knows what the
 * other knew, as if it had been asked itself (Lamport, "Paxos Made Simple"). */
#ifndef SERVER_PAXOS_STATE_H
#define SERVER_PAXOS_STATE_H

#include "cql/base/buf.h"
#include "cql/base/order.h"

/* Orders rounds. Microseconds, then who proposes: a number that no other proposer has, nor the same
 * one after it has started again. Zeroed: there is none. */
struct ballot {
    int64_t us;
    uint64_t proposer;
};
/* In a ballot that is above all others of its microsecond, such as a floor. */
#define PROPOSER_NOBODY UINT64_MAX
static inline int ballot_compare(struct ballot a, struct ballot b)
{
    if (a.us != b.us)
        return a.us < b.us ? -1 : 1;
    return order_unsigned(a.proposer, b.proposer);
}
static inline bool ballot_is_none(struct ballot b)
{
    return b.us == 0;
}
/* A ballot so far ahead of the clock is of somebody whose clock was wrong. */
#define BALLOT_AHEAD_US_MAX (INT64_C(3600) * 1000000)
/* A promise that is so far ahead of the clock is written down by itself: a ceiling above it would
 * hold up all other partitions. */
#define PROMISE_AHEAD_US_MAX (INT64_C(10) * 1000000)
/* After so long nobody goes on with a promise, whatever its ballot says. */
#define PROMISE_WANTED_US_MAX (INT64_C(600) * 1000000)
/* Returns the microseconds of a proposer's next ballot: those of its clock, or more if its last
 * ballot or the highest bound that it has heard of are there already. What is too far ahead of the
 * clock it does not follow: its last ballot never, and a bound only if told to, as most replicas
 * may have that. */
int64_t ballot_next_us(int64_t now_us, int64_t last_us, int64_t bound_us, bool follows_any);
static inline struct ballot ballot_max(struct ballot a, struct ballot b)
{
    return ballot_compare(a, b) >= 0 ? a : b;
}

/* How many of the newest operations are remembered by their ballots, so that who lost the answer to
 * one learns what became of it. */
enum { CHOSEN_MAX = 32 };

/* What a round wants written, and, once a majority has accepted it, what was decided. */
struct proposal {
    struct ballot ballot;
    /* The ballots under which the operations decided so far were first proposed, oldest first; of a
     * proposal its own operation is the last. */
    struct ballot chosen[CHOSEN_MAX];
    uint32_t chosen_count;
    /* Empty: nothing is written, and older proposals are closed. */
    struct bytes mutation;
    /* Of an intent: all partitions of its transaction (intent.h). Else empty. */
    struct bytes parts;
    /* No later operation judges what has expired by an earlier second (server/execute/cas.h). It is
     * 0 in what early releases have proposed. */
    int64_t time_s;
};
/* True if p is one partition's share of a transaction. That a majority has accepted it does not
 * decide it: see joint.h. */
static inline bool proposal_is_intent(const struct proposal *p)
{
    return p->parts.n > 0;
}
/* Returns the ballot under which the newest operation of p was first proposed. It must have one. */
static inline struct ballot proposal_last(const struct proposal *p)
{
    return p->chosen[p->chosen_count - 1];
}
/* Returns when the proposal was first made, as microseconds of ballots. Unlike its ballot, that
 * does not change when somebody else finishes it. */
static inline int64_t proposal_origin_us(const struct proposal *p)
{
    return p->chosen_count ? proposal_last(p).us : p->ballot.us;
}
/* Returns the id of an intent's transaction. */
static inline struct ballot intent_id(const struct proposal *p)
{
    return proposal_last(p);
}

struct round_state {
    struct ballot promised;
    /* Ballots up to here are refused, though nothing was promised. That is kept for all partitions
     * together. */
    struct ballot refused;
    struct proposal accepted, committed;
};

/* What a replica knows about the old ballots of a range of tokens, as microseconds of ballots. Both
 * only rise, and 0 means none. See "Purging the state" in README.md. */
struct round_limits {
    /* The replica refuses ballots up to the fence. */
    int64_t fence_us;
    /* All replicas have a fence at least as high as the floor, and have finished and written
     * everything up to it. */
    int64_t floor_us;
    /* Tombstones may be purged up to the floor: see decision_is_below_floor(). */
    bool limits_purges;
};
/* Adds the limits to a state. The floor takes the form of a decision that writes nothing and
 * remembers no operation, so proposers treat older votes as they treat any superseded ones. A
 * decision that was finished above the floor, but first proposed below it, loses its mutation. A
 * proposer could otherwise pass that to a new replica, which has no floor yet. */
void round_state_limit(struct round_state *s, struct round_limits limits);
/* Returns the open proposal that must be finished before the floor may rise to floor_us, or NULL.
 * Its own ballot may be higher, because it may carry or hide an older one. */
const struct proposal *round_state_unsettled(const struct round_state *s, int64_t floor_us);

/* Returns the highest ballot that the replica knows of. */
struct ballot round_state_bound(const struct round_state *s);
/* Returns the proposal that somebody may still finish: accepted, and above what was committed. NULL
 * if there is none. */
const struct proposal *round_state_open(const struct round_state *s);
/* Promises to accept nothing below b. False if a ballot that is not lower is known. */
bool round_state_promise(struct round_state *s, struct ballot b) MUST_USE;
/* Accepts p, which builds on the commit `base`. False if a higher ballot was promised. If base is
 * newer than what the replica has, it becomes that, and is to be written first. The state points
 * into the proposals. */
bool round_state_accept(struct round_state *s, const struct proposal *p,
                        const struct proposal *base) MUST_USE;
/* Notes a decision, whose mutation is written in any case. False if a newer one is known. */
bool round_state_commit(struct round_state *s, const struct proposal *p);

/* True if the operation first proposed under b is among the chosen ones. */
bool proposal_has(const struct proposal *p, struct ballot b);
/* True if an operation with that ballot may have been chosen, and forgotten since. */
bool proposal_may_forget(const struct proposal *p, struct ballot b);
/* Adds an operation; the oldest one is forgotten if need be. */
void proposal_add(struct proposal *p, struct ballot b);
/* Returns a proposal that goes on from p and writes nothing. It has no ballot yet. */
struct proposal proposal_behind(const struct proposal *p);
/* Returns the later time of a decision and of what is open above it. */
static inline int64_t proposals_time(const struct proposal *base, const struct proposal *open)
{
    return open->time_s > base->time_s ? open->time_s : base->time_s;
}
/* Returns the second that every majority knows through this decision. A floor may have reached only
 * some replicas, so its time does not count. */
static inline int64_t decision_recorded_s(const struct proposal *p)
{
    return p->ballot.proposer == PROPOSER_NOBODY ? 0 : p->time_s;
}
/* True if somebody has to finish `open`, which was accepted above the decision `base`. Not so if it
 * writes nothing, or if it is that decision once more: who did not hear that its proposal was
 * decided proposes it again. */
bool proposal_is_unfinished(const struct proposal *open, const struct proposal *base);
/* True if a floor settles the decision: every replica writes it before the floor rises, and none
 * does afterwards, when the tombstones that hide it may be purged. */
bool decision_is_below_floor(const struct proposal *p, int64_t floor_us);
/* True if all operations that `open` adds to the decision `base` were first proposed after
 * since_us. Only then may a new proposal include it, because that makes its writes look new. */
bool proposal_is_newer_than(const struct proposal *open, const struct proposal *base,
                            int64_t since_us);

/* Bytes: us be64, proposer be64. They sort as ballots do. */
enum { BALLOT_BYTES = 16 };
void ballot_encode(struct buf *out, struct ballot b);
struct ballot ballot_decode(struct cur *c);
/* Bytes: ballot, count u8 (with 0x80 of an intent, with 0x40 if it has a time), that many ballots,
 * [time_s be64], [parts: length be32, bytes], mutation to the end. Decoding returns ERR_CORRUPT. */
size_t proposal_bytes(const struct proposal *p);
void proposal_encode(struct buf *out, const struct proposal *p);
err_t proposal_decode(struct bytes b, struct proposal *out) MUST_USE;

#endif
