/* What transactions leave behind on a shard when their leader dies: intents that stay open, and
 * witnesses that nobody deletes. Whoever meets an intent has it finished. But plain reads meet
 * none, and would show half of a transaction until somebody does.
 *
 * So the voter notes both, and what is still there after 2 to 3 s is finished: replicas draw their
 * time, so that mostly one does it. What repair and streaming bring is noted too. Notes are stored
 * (leftover_rows.h), and read back after a start or when memory had no room for them. The tables of
 * rounds themselves are walked only once, for what earlier releases have left.
 *
 * Proposals for one partition are noted and finished too, in two kinds of table. One with a change
 * log has readers, who soon pass the time of the proposal. In one of items, the client may have
 * been told that it is decided.
 *
 * The note of such a partition also keeps its pins (pins.h). A stored note does not say which it
 * had, so after a start it counts as a pin of any time. */
#ifndef SERVER_PAXOS_LEFTOVERS_H
#define SERVER_PAXOS_LEFTOVERS_H

#include "server/execute/seal.h"
#include "server/paxos/pins.h"
#include "server/paxos/proposer.h"

/* A transaction in a partition. */
struct leftover {
    struct uuid rounds_id;
    struct bytes key, ck; /* of the partition's state in that table */
    struct ballot id;     /* none: any proposal for this partition alone */
};

/* True if any proposal for the table, or this one, must not stay open. The table is NULL if
 * it was dropped. */
static inline bool leftovers_cover_table(const struct table *t)
{
    return t && (t->items || t->options.changes.enabled);
}
bool leftovers_cover(const struct table *t, const struct proposal *p);
static inline struct ballot leftover_id(const struct proposal *p)
{
    return proposal_is_intent(p) ? intent_id(p) : (struct ballot){0};
}

struct leftovers;
struct leftovers *leftovers_new(struct shard *s, struct proposer *p);
void leftovers_free(struct leftovers *l);
/* Stores a note, before the intent or the witness is written. x is copied. */
err_t leftovers_expect(struct leftovers *l, struct leftover x) MUST_USE;
/* Does so for those in a mutation from another replica, which may be of any table. */
err_t leftovers_expect_copy(struct leftovers *l, struct bytes mutation) MUST_USE;
/* The shard has stored its intent: as accepted under a ballot, or as committed, with a witness. The
 * other ballot is none. */
void leftovers_note(struct leftovers *l, struct leftover x, struct ballot accepted,
                    struct ballot committed);
/* It has deleted the witness, though it may have missed the commit; or it needs no witness. */
void leftovers_forget(struct leftovers *l, struct leftover x);

/* Pins a promise. It is durable once the log is synced up to *seq_out. *has_older_out is false if
 * the partition had no pin before. */
err_t leftovers_pin(struct leftovers *l, struct leftover x, struct pin pin, uint64_t *seq_out,
                    bool *has_older_out) MUST_USE;
/* Applies a release, such as pins_settle(), to the pins of a partition. */
void leftovers_release(struct leftovers *l, struct leftover x,
                       void (*release)(struct pins *p, struct ballot b), struct ballot b);
/* Returns the next partition that has pins, or NULL. *i is 0 at first. */
const struct leftover *leftovers_next_pinned(const struct leftovers *l, size_t *i);
/* Finds the earliest time that an unsettled write of the request's table and tokens can have, or
 * INT64_MAX. It is 0 while the stored notes are read. Returns ERR_BUSY if some could not be. */
err_t leftovers_earliest(struct leftovers *l, const struct seal_request *r,
                         int64_t *us_out) MUST_USE;

/* Does what is due. */
void leftovers_tick(struct leftovers *l);
struct mono_us leftovers_deadline(const struct leftovers *l);
bool leftovers_are_idle(const struct leftovers *l);

#endif
