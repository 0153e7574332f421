/* Keeps this node's rows of system_distributed.view_build_status, on shard 0, as each node of
 * Cassandra does: STARTED for a new materialized view, SUCCESS once all shards have its entries,
 * none when it is dropped. Tools wait for these rows before they read a view. */
#ifndef SERVER_PARTS_VIEW_TELLER_H
#define SERVER_PARTS_VIEW_TELLER_H

#include "server/shard/admin_call.h"

/* Adds the part to shard 0. */
void view_teller_new(struct shard *s);
/* view_status.c: answers ADMIN_VIEW_STATUS for it. */
admin_function admin_view_status;

#endif
