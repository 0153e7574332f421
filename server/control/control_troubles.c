/* This node's troubles (server/cluster/trouble.h): gathered at each beat, told to the others, and
 * to the log when one begins and ends. */
#include "server/control/control_priv.h"

/* Each announcement makes a new view on all nodes: mere causes are told no more often. */
enum { CAUSES_AGAIN_US = 10 * 1000 * 1000 };

void control_troubles_of(const struct control *c, const struct uuid *host_id, struct troubles *out)
{
    bool is_up = gossip_is_up(c->gossip, host_id);
    troubles_get(is_up ? gossip_value(c->gossip, host_id, GOSSIP_PULSE) : BYTES_NULL, out);
}

/* Notes since when it is so. A busy machine makes a node slow now and then: that is no warning. */
static void follow(struct control *c, enum trouble which, struct troubles *is)
{
    const struct troubles *was = &c->troubles;
    bool had = troubles_have(was, which), has = troubles_have(is, which);
    is->of[which].since_s = had ? was->of[which].since_s : wall_s(c->now.wall);
    if (has && !had) {
        c->troubles_began[which] = c->now.mono;
        buf_printf(which == TROUBLE_SLOW ? &c->remarks : &c->notes, "this node is %s: %s\n",
                   trouble_name(which), is->of[which].cause);
    }
    if (had && !has)
        buf_printf(&c->remarks, "this node is no longer %s, after %.1f s\n", trouble_name(which),
                   (double)(c->now.mono.us - c->troubles_began[which].us) / 1e6);
}

void troubles_review(struct control *c)
{
    struct troubles is = {0};
    pulses_tell(&c->pulses, c->now.mono, &is);
    if (c->repels != pulses_repel(&c->pulses, c->now.mono)) {
        c->repels = !c->repels;
        control_announce_status(c);
    }
    if (is.set == c->troubles.set &&
        (is.set == 0 || c->now.mono.us < c->troubles_told.us + CAUSES_AGAIN_US))
        return;
    for (enum trouble i = 0; i < TROUBLES_COUNT; i++)
        follow(c, i, &is);
    c->view_is_old |= is.set != c->troubles.set;
    c->troubles = is;
    c->troubles_told = c->now.mono;
    struct buf value = {0};
    troubles_put(&value, &is);
    gossip_announce(c->gossip, GOSSIP_PULSE, value.n ? buf_bytes(&value) : bytes_str(""));
    buf_free(&value);
}
