/* Membership changes while the cluster holds data: bootstrap, decommission, a move to another
 * token, and the removal or replacement of a dead node. Changes to the replication of a keyspace
 * are handled in the same way.
 *
 * Changes wait in a queue that is part of the metadata log's state. All changes that can start are
 * carried out together, as one *plan*:
 *
 *     waiting ──COPY──▶ copying ──BOTH──▶ both sets count ──DONE──▶ members
 *                          ▲─────COPY──────────┘
 *
 * COPY   Streaming: replicas that gain ranges fetch what they lack. Clients do not use them yet.
 * BOTH   Pending ranges: each read and write satisfies its consistency level among the old replicas
 *        and among the new ones. Meanwhile one repair makes all of them equal.
 * COPY   again, if a node that this repair needs is down. Data that was copied is kept.
 * DONE   The new replicas replace the old ones.
 *
 * No purge advances while a plan is under way. A plan that has to wait for a member therefore does
 * not begin, or goes back to waiting (the step WAITING), which discards what was copied.
 *
 * A member that is to gain ranges, but has been down for a long time, is skipped (*passed over*).
 * The plan continues without it, and it is not yet a replica of those ranges (owed.h). A separate
 * change, CATCH_UP, waits until the member is back and then gives it the ranges in the usual way. A
 * member that is to give up ranges is never skipped, because it may have the only copy of a write.
 *
 * While a keyspace has spares (replication_needs_spares()), no node joins, leaves or moves, because
 * that would replace them. They keep their copies without a plan, so that keyspace is not purged.
 *
 * These are pure functions of the queue: how an entry of the metadata log changes it, and which
 * nodes own tokens. server/control/control_moves.c decides what each step waits for. */
#ifndef SERVER_CLUSTER_METADATA_CHANGE_H
#define SERVER_CLUSTER_METADATA_CHANGE_H

#include "cql/base/arena.h"
#include "cql/base/buf.h"
#include "server/cluster/view.h"

enum change_kind {
    CHANGE_JOIN = 1,     /* member is new: it has no tokens in force yet */
    CHANGE_LEAVE = 2,    /* member hands over what it has, and goes */
    CHANGE_REMOVE = 3,   /* member is declared dead: others take over its part */
    CHANGE_REPLACE = 4,  /* member is new, and gets the tokens of `other`, which is declared dead */
    CHANGE_PLACE = 5,    /* keyspaces get the replication that was asked for; of no member */
    CHANGE_CATCH_UP = 6, /* members get what they have missed; of no single member */
    CHANGE_MOVE = 7,     /* member exchanges its only token for `token` */
};
enum change_step {
    CHANGE_WAITING = 0, /* nothing is under way */
    CHANGE_COPY = 1,
    CHANGE_BOTH = 2,
    CHANGE_DONE = 3, /* of entries only: afterwards the change is gone */
};
enum { CHANGES_MAX = 64, CHANGES_PASSED_MAX = 64 };

struct change {
    uint64_t id; /* the epoch of the entry that queued it */
    enum change_kind kind;
    member_number member, other; /* MEMBER_NONE: the kind has none */
    bool is_planned;             /* part of the plan under way */
    /* An operator has said that the rows which only the dead member had are given up. */
    bool loss_accepted;
    /* The target of a MOVE. No other member may take it while the change is queued. */
    struct token token;
};

/* Members that a plan goes on without: ascending. */
struct change_passed {
    member_number members[CHANGES_PASSED_MAX];
    uint8_t count;
};

/* The queue. At most one change a member, one PLACE for all keyspaces, and one CATCH_UP. */
struct changes {
    struct change items[CHANGES_MAX]; /* ascending by id */
    uint8_t count;
    enum change_step step; /* of the plan */
    /* Of the entry that brought the step; of the last entry that changed queue or step; of the
     * first COPY since which there has always been a plan. 0: none. */
    uint64_t step_epoch, changed_epoch, since_epoch;
    /* The wall clock at that first COPY: no purge horizon that goes by the clock moves past it. */
    int64_t since_s;
    struct change_passed passed; /* by the plan */
};

/* What an entry STEP says. */
struct change_plan {
    enum change_step step;
    uint64_t changed_epoch; /* the queue that it was made for */
    int64_t wall_s;         /* of who proposes it */
    uint64_t ids[CHANGES_MAX];
    uint8_t count;
    struct change_passed passed; /* of COPY only; the later steps pass over the same ones */
};

/* Returns the change that names the member, or NULL: then it is a member like any other. */
const struct change *change_of_member(const struct changes *q, member_number member);
/* Return the change of that id, the PLACE, or the CATCH_UP; NULL if there is none. */
const struct change *change_by_id(const struct changes *q, uint64_t id);
const struct change *change_of_keyspaces(const struct changes *q);
const struct change *change_of_missed(const struct changes *q);
bool change_passes_over(const struct change_passed *p, member_number member);
/* True if the change has a new member, which is one only when it is done. */
static inline bool change_has_new(const struct change *c)
{
    return c->kind == CHANGE_JOIN || c->kind == CHANGE_REPLACE;
}
/* Returns the member that the change declares dead, or takes out when it is done. */
static inline member_number change_dead(const struct change *c)
{
    return c->kind == CHANGE_REMOVE    ? c->member
           : c->kind == CHANGE_REPLACE ? c->other
                                       : (member_number)MEMBER_NONE;
}
static inline member_number change_goes(const struct change *c)
{
    return c->kind == CHANGE_LEAVE ? c->member : change_dead(c);
}
/* True if a member that holds data has asked for the change itself. If that member dies, its
 * removal or replacement cancels the change. */
static inline bool change_is_voluntary(const struct change *c)
{
    return c->kind == CHANGE_LEAVE || c->kind == CHANGE_MOVE;
}
/* True if a node that is a spare before the change may be none after it. */
static inline bool change_replaces_spares(const struct change *c)
{
    return c->kind == CHANGE_JOIN || change_is_voluntary(c);
}
/* True if the member is neither joining nor leaving, and is not declared dead. It may be moving. */
bool change_keeps_member(const struct changes *q, member_number member);
/* Returns the tokens that a member has after the plan, given those that it has now. Their number
 * does not change. The result may point into q. */
const struct token *change_tokens_after(const struct changes *q, member_number member,
                                        const struct token *tokens);
/* True if the member owns tokens: without the plan, and with it. */
bool change_counts_before(const struct changes *q, member_number member);
bool change_counts_after(const struct changes *q, member_number member);

/* Queues a change that was decided at that epoch; only what it is about is taken of c. ERR_INVALID:
 * the queue is full, or a member that it names has one already. */
err_t changes_add(struct changes *q, const struct change *c, uint64_t epoch) MUST_USE;
/* Notes that the loss which a change brings is accepted. ERR_NOT_FOUND: no dead member is taken out
 * by a change of that id. */
err_t changes_accept_loss(struct changes *q, uint64_t id, uint64_t epoch) MUST_USE;
/* Has the change that was added last take the place of a planned one, which was cancelled for it:
 * the plan goes on from COPY, and what was copied since it began stays good. was: the queue of
 * before. */
void changes_take_over(struct changes *q, const struct changes *was, uint64_t epoch);
/* Has all changes wait again. */
void changes_suspend(struct changes *q, uint64_t epoch);
/* What a planned change is about has changed: the plan, if it is part of it, begins anew with
 * COPY. */
void changes_again(struct changes *q, uint64_t id, uint64_t epoch);
/* Takes a step that was decided at that epoch. After DONE the planned changes are gone from the
 * queue. ERR_INVALID: the queue has changed since the plan was made, or the step does not follow
 * from the one before. */
err_t changes_step(struct changes *q, const struct change_plan *p, uint64_t epoch) MUST_USE;
/* Has a CATCH_UP wait, or none: no plan is under way. */
void changes_follow_missed(struct changes *q, bool any, uint64_t epoch);
/* Takes a change out, from any step; the plan, if it was part of it, goes on with the others from
 * COPY. ERR_NOT_FOUND. */
err_t changes_cancel(struct changes *q, uint64_t id, uint64_t epoch) MUST_USE;
/* After a generation of the log began that may have lost a DONE: all are taken to be in BOTH. */
void changes_recover(struct changes *q, uint64_t epoch, int64_t wall_s);
/* Takes one out of the plan, without a step: it waits again. */
void changes_postpone(struct changes *q, uint64_t id);
/* Who is a member no more is passed over no more. */
void changes_forget_passed(struct changes *q, member_number member);

/* As bytes; both directions are exact. What is no queue sets c->bad. */
void changes_put(struct buf *out, const struct changes *q);
void changes_read(struct cur *c, struct changes *q);
void change_plan_put(struct buf *out, const struct change_plan *p);
void change_plan_read(struct cur *c, struct change_plan *p);

#endif
