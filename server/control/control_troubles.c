/* This node's troubles (server/cluster/trouble.h): gathered at each beat, told to the others, and
 * to the log when one begins and ends. Likewise the members that it cannot connect to. */
#include "server/control/control_priv.h"

#include <stdlib.h>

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
        control_log(c, EVENT_CLUSTER, which == TROUBLE_SLOW ? EVENT_ROUTINE : EVENT_WARN,
                    "this node is %s: %s", trouble_name(which), is->of[which].cause);
    }
    if (had && !has)
        control_log(c, EVENT_CLUSTER, which == TROUBLE_SLOW ? EVENT_ROUTINE : EVENT_INFO,
                    "this node is no longer %s, after %.1f s", trouble_name(which),
                    (double)(c->now.mono.us - c->troubles_began[which].us) / 1e6);
}

static void tell_clock(const struct common_time *t, struct troubles *out)
{
    double s = (double)llabs(t->system_us - t->offset_us) / 1e6;
    if (s > 0)
        troubles_add(out, TROUBLE_CLOCK,
                     "its clock is %.1f %s %s, so it uses the cluster's time instead",
                     s < 7200     ? s
                     : s < 172800 ? s / 3600
                                  : s / 86400,
                     s < 7200     ? "s"
                     : s < 172800 ? "h"
                                  : "days",
                     t->system_us > t->offset_us ? "ahead" : "behind");
}

void troubles_review(struct control *c)
{
    struct troubles is = {0};
    pulses_tell(&c->pulses, c->now.mono, &is);
    tell_clock(&c->time, &is);
    bool repels = pulses_repel(&c->pulses, c->now.mono);
    if (repels != control_refuses(c, REFUSAL_STUCK)) {
        control_set_refusal(c, REFUSAL_STUCK, repels);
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

/* --- Links of one direction ------------------------------------------------------------------- */

/* v: what a node says with GOSSIP_UNREACHED. */
static bool says_unreached(struct bytes v, member_number member)
{
    for (size_t i = 0; i + 2 <= v.n; i += 2)
        if (load_be16(v.p + i) == member)
            return true;
    return false;
}

void control_count_unreached(const struct control *c, uint32_t *counts)
{
    const struct view *v = c->view;
    for (uint32_t i = 0; i < v->members_count; i++) {
        struct bytes said = gossip_value(c->gossip, &v->members[i].host_id, GOSSIP_UNREACHED);
        if (!v->members[i].up || said.n == 0)
            continue;
        for (uint32_t k = 0; k < v->members_count; k++)
            counts[k] += says_unreached(said, v->members[k].number);
    }
}

void unreached_review(struct control *c)
{
    struct bytes said = gossip_value(c->gossip, &c->node->host_id, GOSSIP_UNREACHED);
    struct buf value = {0};
    for (uint32_t i = 0; i < c->view->members_count; i++) {
        const struct member *m = &c->view->members[i];
        char address[ADDRESS_TEXT_MAX];
        bool is = !m->up && gossip_is_one_way(c->gossip, &m->host_id);
        if (is)
            buf_be16(&value, m->number);
        if (is == says_unreached(said, m->number))
            continue;
        address_format(m->internode, address);
        if (is)
            control_log(c, EVENT_CLUSTER, EVENT_WARN,
                        "%s is not reachable: it is running, but connections to it fail", address);
        else
            control_log(c, EVENT_CLUSTER, EVENT_INFO,
                        "%s is no longer in the state \"running but not reachable\"", address);
    }
    if (value.n || said.n)
        gossip_announce(c->gossip, GOSSIP_UNREACHED, value.n ? buf_bytes(&value) : bytes_str(""));
    buf_free(&value);
}
