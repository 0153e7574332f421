/* Bounds the work that a coordinator lets an overloaded shard owe it. To refuse a read costs the
 * replica nearly as much as to serve a small one, and wastes what other replicas do for the same
 * request: so reads are refused here, before anything is sent.
 *
 * There is no window until an answer has a mark (shard/gate.h), and none once it has neither seen a
 * mark nor refused a read for 0.4 s. Its limit is of work, not of reads: each counts for what
 * reads of its table have cost lately. A limit's worth of marked answers shrinks it by a fifth, as
 * many without a mark widen it by a fifth, and what the shard refuses comes off in full. Reads of
 * ranges ask all shards of a node, and have one window for the node.
 *
 * Each shard has its own, in its coord_env. Pure. */
#ifndef SERVER_COORD_WINDOW_H
#define SERVER_COORD_WINDOW_H

#include "server/coord/replicas.h"
#include "server/message/message.h"

/* Where a read goes. */
struct window_key {
    member_number member; /* 0: this node */
    bool is_range;
    struct token token; /* of a key */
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
