/* See node_states.h. */
#include "server/admin/node_states.h"

/* A node can be in several states. The first one that forbids a command is given as the reason. */
enum node_state { LEFT, DRAINED, NO_GOSSIP, OUTSIDE, JOINING, STARTING, LEAVING, MOVING, STATES };

static const char *const reasons[STATES] = {
    [LEFT] = "this node was decommissioned and is no longer a member of the cluster",
    [DRAINED] = "this node is drained: restart it first",
    [NO_GOSSIP] = "gossip is disabled on this node: run nodetool enablegossip first",
    [OUTSIDE] = "this node has not joined the cluster yet: its server log shows why",
    [JOINING] = "this node is still joining: wait for that, or run nodetool abortbootstrap",
    [STARTING] = "this node is still starting: its server log shows what it waits for",
    [LEAVING] = "this node is leaving the cluster: run nodetool abortdecommission first",
    [MOVING] = "this node is moving to another token: wait for that, or run nodetool abortmove",
};

#define IN(state) (1u << (state))
#define NO_MEMBER (IN(LEFT) | IN(OUTSIDE))
/* The other nodes consider this one down, and it does not know which of them are up. */
#define WITHDRAWN (IN(DRAINED) | IN(NO_GOSSIP))

static const struct {
    const char *command;
    uint32_t refused_in;
} rules[] = {
    {"abortbootstrap", NO_MEMBER},
    {"abortdecommission", NO_MEMBER},
    {"abortmove", NO_MEMBER},
    {"assassinate", NO_MEMBER | WITHDRAWN},
    {"availability", NO_MEMBER | WITHDRAWN},
    {"canstop", NO_MEMBER | WITHDRAWN | IN(STARTING)},
    {"cleanup", NO_MEMBER | IN(JOINING)},
    {"decommission", NO_MEMBER | WITHDRAWN | IN(JOINING) | IN(MOVING)},
    {"forcecompact", NO_MEMBER | WITHDRAWN | IN(JOINING)},
    {"forcecompact_finish", NO_MEMBER | WITHDRAWN | IN(JOINING)},
    {"getendpoints", IN(OUTSIDE)},
    {"metadata_recover", NO_MEMBER | WITHDRAWN},
    {"move", NO_MEMBER | WITHDRAWN | IN(JOINING) | IN(LEAVING)},
    {"removedatacenter", NO_MEMBER | WITHDRAWN | IN(JOINING) | IN(STARTING)},
    {"removenode", NO_MEMBER | WITHDRAWN},
    {"removenode_force", NO_MEMBER},
    {"repair", NO_MEMBER | IN(DRAINED) | IN(JOINING)},
    {"upgradesstables", NO_MEMBER},
};

static bool is_in(const struct admin *a, enum node_state state)
{
    const struct control *c = a->control;
    const struct metadata_state *s = metadata_current(control_metadata(c));
    member_number self = metadata_self(control_metadata(c));
    const struct change *own = s ? change_of_member(&s->changes, self) : NULL;
    switch (state) {
    case LEFT: return control_has_left(c);
    case DRAINED: return a->drained;
    case NO_GOSSIP: return !gossip_is_enabled(control_gossip(c));
    case OUTSIDE: return s == NULL || self == MEMBER_NONE;
    case JOINING: return own && !change_counts_before(&s->changes, self);
    case STARTING: return !control_is_ready(c);
    case LEAVING: return own && own->kind == CHANGE_LEAVE;
    case MOVING: return own && own->kind == CHANGE_MOVE;
    default: return false;
    }
}

bool node_states_allow(struct admin_request *r, const char *command)
{
    uint32_t refused_in = 0;
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        if (strcmp(rules[i].command, command) == 0)
            refused_in = rules[i].refused_in;
    for (enum node_state state = 0; state < STATES; state++)
        if ((refused_in & IN(state)) && is_in(r->admin, state)) {
            admin_refuse(r, 409, "%s", reasons[state]);
            return false;
        }
    return true;
}
