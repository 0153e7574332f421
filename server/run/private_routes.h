/* For prefer_local: the private addresses at which nodes of this datacenter are dialled. Everything
 * else knows a node by its broadcast address. Any thread may use the routes. */
#ifndef SERVER_RUN_PRIVATE_ROUTES_H
#define SERVER_RUN_PRIVATE_ROUTES_H

#include "server/cluster/view.h"

struct private_routes;

struct private_routes *private_routes_new(void);
void private_routes_free(struct private_routes *r);
/* For control_options.note_route; ctx is the routes. */
void private_routes_note(void *ctx, struct address known, struct address at);
/* Returns where to dial a node. r may be NULL. */
struct address private_routes_find(struct private_routes *r, struct address known);

#endif
