/* A proposer's side of the pins in one partition: see "Streams" in README.md. It has the voters pin
 * their promises, and releases the pins again. A release that is lost costs time, but is safe,
 * because a voter closes a pin that stays. */
#ifndef SERVER_PAXOS_PINNING_H
#define SERVER_PAXOS_PINNING_H

#include "server/cluster/view.h"
#include "server/message/message.h"
#include "server/paxos/ask.h"

struct electorate;
struct question;

/* Zeroed at first. */
struct pinning {
    /* The write must have this time or a later one in the change log. */
    int64_t earliest_us;
    /* Some voter had an older pin, so the records of the last decision may not be readable yet. */
    bool has_older;
    /* The newest pinned ballot while it may still be proposed, or none; the newest one that was
     * proposed; and the newest decision that was settled. */
    struct ballot unused, proposed, settled;
    /* The decision that is being committed, and the epoch of the view that chose its replicas. */
    struct ballot committing;
    uint64_t committing_epoch;
    /* The members that have answered a pinned PREPARE, and the ballot of their newest answer. */
    struct pin_holder {
        member_number member;
        struct ballot ballot;
    } *holders;
    uint32_t holders_count;
};

/* Sees a question before it is sent. Returns true if it is a PREPARE that asks for pins. */
bool pinning_see_ask(struct electorate *e, const struct ask *ask);
/* Sends the questions that were made of `ask`. An ACCEPT may have to wait for the records of the
 * decision before it, whose mutation nobody has once a later one is decided. */
void pinning_send(struct electorate *e, const struct ask *ask, struct message_queue *questions);
/* True if an ACCEPT on top of that decision may have to wait so. */
bool pinning_may_hold(const struct electorate *e, const struct proposal *base);
/* Raises earliest_us to the time that voters which are yet to promise will probably pin, and
 * returns it. It stays 0 if no pins were asked for. */
int64_t pinning_expect_far_pins(struct electorate *e);
/* Notes that a member may have pinned that ballot, and will not do so later. */
void pinning_see_promise(struct electorate *e, member_number member, struct ballot pinned);
/* Sees a question that has come back, whether or not the machine still wants it. */
void pinning_see_return(struct electorate *e, const struct question *q);
/* Sees a voter's answer to the current attempt. */
void pinning_see_reply(struct pinning *p, const struct round_reply *reply);
/* Withdraws the pins of an unused ballot. The machine must propose nothing under it any more. */
void pinning_withdraw(struct electorate *e);
void pinning_free(struct pinning *p);

#endif
