/* A SERIAL read of one row in one round trip. The Paxos voters answer the read's command together
 * with its first look at their state (server/paxos/README.md). If a majority has given the same
 * rows, and nothing was open, these rows are the answer, and no replica is asked again. */
#include "server/coord/read_unit_priv.h"

#include "cql/data/expiry.h"
#include "cql/data/read_wire.h"

/* No tombstone in an answer has fewer bytes. */
enum { TOMBSTONE_BYTES_MIN = 2 };

/* The partition's recorded second is not known before the look, so the voters read at the earliest
 * one that is possible. */
static struct read_command look_command(const struct read_command *c)
{
    struct read_command look = *c;
    look.now_s -= NODES_APART_S;
    look.with_tombstones = true;
    look.bodies_unneeded = false;
    look.shares_pick = read_pick_is_worth_sharing(c);
    return look;
}

void coord_put_look_command(const struct read_command *c, struct buf *out)
{
    struct read_command look = look_command(c);
    read_command_encode(&look, out);
}

/* Voters do not count tombstones, so a read that may have met too many is left to the replicas. */
static bool may_pass_a_limit(const struct coord_read_options *o, size_t dead_bytes)
{
    const struct coord_limits *l = o->env->limits;
    uint64_t most = dead_bytes / TOMBSTONE_BYTES_MIN;
    return counts_bytes(o) || too_many_tombstones(o, most) ||
           (l && l->tombstones_warn > 0 && most > (uint64_t)l->tombstones_warn);
}

bool read_looked_rows(const struct coord_read_options *o, struct bytes *live_out)
{
    const struct coord_whole *w = &o->whole;
    const struct read_command look = look_command(o->command);
    const struct replica_answer answer = {.result = w->looked};
    struct resolution found = {.live = buf_in(o->arena), .reader = o->command};
    int64_t expiry_s = result_first_expiry(w->looked, look.now_s);
    if (o->sources || expiry_s <= w->near_s || expiry_s <= w->agreed_s ||
        result_resolve(&look, &(struct read_position){0}, &answer, 1, &found) != OK)
        return false;
    *live_out = buf_bytes(&found.live);
    return !may_pass_a_limit(o, w->looked.n > found.live.n ? w->looked.n - found.live.n : 0);
}
