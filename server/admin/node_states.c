/* See node_states.h. */
#include "server/admin/node_states.h"

static const char *const reasons[NODE_STATES] = {
    [NODE_STATE_LEFT] = "this node was decommissioned and is no longer a member of the cluster",
    [NODE_STATE_DRAINED] = "this node is drained: restart it first",
    [NODE_STATE_NO_GOSSIP] = "gossip is disabled on this node: run nodetool enablegossip first",
    [NODE_STATE_OUTSIDE] = "this node has not joined the cluster yet: its server log shows why",
    [NODE_STATE_JOINING] =
        "this node is still joining: wait for that, or run nodetool abortbootstrap",
    [NODE_STATE_STARTING] = "this node is still starting: its server log shows what it waits for",
    [NODE_STATE_LEAVING] = "this node is leaving the cluster: run nodetool abortdecommission first",
    [NODE_STATE_MOVING] =
        "this node is moving to another token: wait for that, or run nodetool abortmove",
};

static bool is_in(const struct admin *a, enum node_state state)
{
    const struct control *c = a->control;
    const struct metadata_state *s = metadata_current(control_metadata(c));
    member_number self = metadata_self(control_metadata(c));
    const struct change *own = s ? change_of_member(&s->changes, self) : NULL;
    switch (state) {
    case NODE_STATE_LEFT: return control_has_left(c);
    case NODE_STATE_DRAINED: return a->drained;
    case NODE_STATE_NO_GOSSIP: return !gossip_is_enabled(control_gossip(c));
    case NODE_STATE_OUTSIDE: return s == NULL || self == MEMBER_NONE;
    case NODE_STATE_JOINING: return own && !change_counts_before(&s->changes, self);
    case NODE_STATE_STARTING: return !control_is_ready(c);
    case NODE_STATE_LEAVING: return own && own->kind == CHANGE_LEAVE;
    case NODE_STATE_MOVING: return own && own->kind == CHANGE_MOVE;
    default: return false;
    }
}

bool node_states_allow(struct admin_request *r)
{
    if (control_is_confined(r->admin->control) && !r->command->needs_only_control) {
        admin_refuse(r, 503,
                     "this node is finishing its upgrade, which needs a majority of the "
                     "metadata voters: see nodetool metadata, and its server log");
        return false;
    }
    for (enum node_state state = 0; state < NODE_STATES; state++)
        if ((r->command->refused_in & 1u << state) && is_in(r->admin, state)) {
            admin_refuse(r, 409, "%s", reasons[state]);
            return false;
        }
    return true;
}
