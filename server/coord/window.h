/* Backpressure and load shedding on the coordinator: limits the work that is outstanding at an
 * overloaded shard. Refusing a read costs the replica nearly as much as serving a small one, and
 * wastes the work of other replicas on the same request. Reads are therefore refused here, before
 * anything is sent.
 *
 * A window is created when a response has a mark (shard/gate_line.h), and applies to the reads of
 * one role. It is removed once it has seen no mark for 0.4 s. It limits work, not the number of
 * reads: each read counts with the recent cost of reads of its table. Marked responses that add up
 * to the limit shrink the limit by a fifth, and the same amount of unmarked responses widens it by
 * a fifth. Work that the shard refuses is subtracted in full.
 *
 * Range reads ask all shards of a node, and have one window for the whole node. That window also
 * stays while it refuses reads, because a scan that one loop refuses wastes the work of the others.
 *
 * Each shard has its own windows, in its coord_env. Pure. */
#ifndef SERVER_COORD_WINDOW_H
#define SERVER_COORD_WINDOW_H

#include "server/coord/replicas.h"
#include "server/message/message.h"

/* Where a read goes. */
struct window_key {
    member_number member; /* 0: this node */
    bool is_range;
    struct token token; /* of a key */
    uint32_t role;
};

/* True if any is open: else none of the calls but window_answered() does anything. */
static inline bool windows_any(const struct coord_env *e)
{
    return __builtin_expect(e->windows_count != 0, 0);
}
/* True if that shard has marked lately: it gets no extra work. */
bool window_is_open(struct coord_env *e, struct window_key to);
/* True if there is room for a read of that table. One that costs more than half the limit goes when
 * half of it is free. */
bool window_admits(struct coord_env *e, struct window_key to, const struct table *t);
/* Counts a read that is sent, whether it was admitted or not. */
void window_asked(struct coord_env *e, struct window_key to, struct message_read *m);
/* True if window_answered() must see this reply. */
static inline bool window_is_concerned(const struct message_read *m)
{
    return __builtin_expect(m->load.is_told || m->window, 0);
}
void window_answered(struct coord_env *e, struct window_key to, struct message_read *m);

void windows_free(struct coord_env *e);

#endif
