/* What read_unit.c, read_choice.c and read_repair.c share. Sets of replicas are bits over
 * u->all.nodes. */
#ifndef SERVER_COORD_READ_UNIT_PRIV_H
#define SERVER_COORD_READ_UNIT_PRIV_H

#include "server/coord/read_priv.h"
#include "server/coord/window.h"

static inline bool level_has(const struct unit *u, uint32_t set)
{
    if (__builtin_expect(u->wanted != 0, 0))
        return (u->wanted & ~set) == 0;
    return level_reached(u->r->o.cl, &u->all, set & ~u->uncounted, false);
}

/* Those that were asked in this round and have neither answered nor failed. */
static inline uint32_t outstanding(const struct unit *u)
{
    return u->asked & ~u->acked & ~u->failed;
}

/* The live replicas that count for the level, have not failed, and were not asked in this round. */
static inline uint32_t unasked(const struct unit *u)
{
    return replicas_up(&u->all) & level_voters(u->r->o.cl, &u->all) &
           ~(u->asked | u->failed | u->uncounted);
}

static inline member_number number_of(const struct unit *u, uint16_t replica)
{
    return u->view->members[u->all.nodes[replica]].number;
}

/* Answers without tombstones cannot be merged. While the range moves, a replica of only one set is
 * therefore of no use to a read that was planned for one answer. */
static inline bool is_of_use(const struct unit *u, uint16_t replica)
{
    return !u->lone || level_has(u, bit(replica));
}

static inline struct window_key window_of(const struct unit *u, uint16_t replica)
{
    bool is_self = u->all.nodes[replica] == u->view->self;
    return (struct window_key){is_self ? MEMBER_NONE : number_of(u, replica), !u->keyed, u->token,
                               u->r->o.role};
}

/* --- read_unit.c ------------------------------------------------------------------------------ */

/* Starts a new round of messages. Replies to earlier rounds no longer count. */
void unit_begin_round(struct unit *u, enum unit_phase phase);
/* Makes u->chunk available to the caller. */
void unit_ready(struct unit *u);
/* Reads the chunk again with a newer view, as a replica has rejected this one. */
void unit_view_refused(struct unit *u, struct message_queue *out);
/* Fails the read for lack of replicas, unless a newer view may help. */
void unit_fall_short(struct unit *u, struct message_queue *out);
/* Schedules a speculative retry after read_long_wait(). */
void unit_plan_long_wait(struct unit *u);

/* --- read_choice.c ---------------------------------------------------------------------------- */

/* Chooses the replicas for the next chunk, and none of *without, to which it adds those that it
 * passes over. Returns false if it has failed the read instead. */
bool unit_choose_replicas(struct unit *u, uint32_t *without, struct contacts *out);
/* Returns the best replica to ask next that is not in `without`, or UINT16_MAX. It replaces one
 * that has failed or, if enough replicas have been asked, one that is slow. */
uint16_t unit_another(const struct unit *u, uint32_t without);
/* True if the chunk should be read again from other replicas, as this repair is overdue or has
 * failed. The plan must have recorded that. */
bool unit_should_abandon(const struct unit *u, const struct plan_call *repair);
/* True if the replica's shard has recently marked its responses as overloaded. */
bool unit_is_overloaded_at(const struct unit *u, uint16_t replica);
/* True if the replica may be sent an additional read now. */
bool unit_may_ask_more(const struct unit *u, uint16_t replica);

/* --- read_repair.c ---------------------------------------------------------------------------- */

/* Sends the repairs in `found`, and takes ownership of the batch that holds their mutations.
 * `replicas` has the replica of each answer. Those that lack nothing count as repaired. */
void unit_begin_repair(struct unit *u, const uint16_t *replicas, size_t answers,
                       const struct resolution *found, struct repair_batch *batch,
                       struct message_queue *out);
/* Reads the chunk from other replicas if that is better than waiting for its repair. */
void unit_speculate_on_repair(struct unit *u, struct message_queue *out);

#endif
