/* The messages of a lane that are out: found by id when the answer comes, by link when it breaks,
 * by deadline when none comes.
 *
 * A slot a message, in an array that grows; an id is the slot's number and how often it was used,
 * so that an answer that comes late or twice finds nothing. Deadlines are a wheel of
 * PENDING_BUCKETS buckets of 1,024 µs each; a message lies in the bucket of its deadline rounded
 * down (so it comes back early by at most that), and one beyond the wheel's turn (4.2 s) is passed
 * over until its turn has come. All are lists through the slots: adding and taking out cost the
 * same whatever their number. */
#ifndef SERVER_INTERNODE_PENDING_H
#define SERVER_INTERNODE_PENDING_H

#include "server/message/message.h"

enum { PENDING_BUCKETS = 4096, PENDING_TICK_BITS = 10 };

/* The messages that are out on one link. A zeroed struct has none. */
struct pending_of_link {
    /* The slot of the first; slot 0 is nobody's. */
    uint32_t first;
};

struct pending_slot {
    /* NULL if the slot is free. */
    struct message *m;
    struct pending_of_link *link;
    struct mono_us deadline;
    uint32_t generation;
    /* Neighbours in the link's list; free slots are a list by link_next. */
    uint32_t link_next, link_prev;
    uint32_t wheel_next, wheel_prev;
};

struct pending {
    struct pending_slot *slots;
    uint32_t slots_count, slots_cap, free;
    size_t count;
    /* The first slot of each of the PENDING_BUCKETS, and a bit for those that have one. */
    uint32_t *buckets;
    uint64_t occupied[PENDING_BUCKETS / 64];
    /* All buckets up to this tick have been looked at. */
    int64_t tick;
    /* Nothing is due before this one. */
    int64_t next_tick;
};

void pending_init(struct pending *p);
void pending_free(struct pending *p);
/* True if a message with that deadline is out of time already, and must not be added. */
static inline bool pending_is_late(struct mono_us deadline, struct now now)
{
    return deadline.us >> PENDING_TICK_BITS <= now.mono.us >> PENDING_TICK_BITS;
}
/* Adds a message and returns its id. From one call to the next, now must not go back. */
uint64_t pending_add(struct pending *p, struct message *m, struct pending_of_link *link,
                     struct mono_us deadline, struct now now);
/* Returns the message of that id and link, which stays, or NULL. */
struct message *pending_find(const struct pending *p, uint64_t id,
                             const struct pending_of_link *link);
/* Takes out a message that pending_find() has found. */
void pending_remove(struct pending *p, uint64_t id);
/* Take out and return one message of that link, or one that is out of time. NULL if there is
 * none. */
struct message *pending_take_of_link(struct pending *p, struct pending_of_link *link);
struct message *pending_take_late(struct pending *p, struct now now);
/* Returns when a message will be out of time next, or somewhat earlier. */
struct mono_us pending_deadline(const struct pending *p);

#endif
