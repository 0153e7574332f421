/* Which membership and repair commands a node refuses because of its own state. One table decides
 * this before a route runs, so a route may rely on the states that its row excludes. */
#ifndef SERVER_ADMIN_NODE_STATES_H
#define SERVER_ADMIN_NODE_STATES_H

#include "server/admin/admin.h"

/* True if the node's state allows the command. Otherwise the request has been refused. */
bool node_states_allow(struct admin_request *r, const char *command);

#endif
