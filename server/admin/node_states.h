/* The states in which a node refuses some commands. They are checked before a route runs, so a
 * route may rely on what its row in routes.def excludes. */
#ifndef SERVER_ADMIN_NODE_STATES_H
#define SERVER_ADMIN_NODE_STATES_H

#include "server/admin/admin.h"

/* A node can be in several states. The first one that forbids a command is given as the reason. */
enum node_state {
    NODE_STATE_LEFT,
    NODE_STATE_DRAINED,
    NODE_STATE_NO_GOSSIP,
    NODE_STATE_OUTSIDE,
    NODE_STATE_JOINING,
    NODE_STATE_STARTING,
    NODE_STATE_LEAVING,
    NODE_STATE_MOVING,
    NODE_STATES
};

/* True if the node's state allows the command. Otherwise the request has been refused. */
bool node_states_allow(struct admin_request *r);

#endif
