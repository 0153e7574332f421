/* What commands do to the directories of materialized views (server/parts/view-directories.md).
 * Each function calls then() when the cluster has decided, and otherwise refuses the request. */
#ifndef SERVER_ADMIN_COMMANDS_DIRECTORIES_H
#define SERVER_ADMIN_COMMANDS_DIRECTORIES_H

#include "server/admin/admin.h"

/* Says whether a command concerns a view of that table. */
typedef bool directories_filter(struct admin_request *r, const struct table *base,
                                const struct index *view);

/* Retires the directories of those views. New ones are built when the request has ended, or the
 * node has started again. */
void directories_hold(struct admin_request *r, directories_filter *concerns, admin_route *then);
/* The same for the views that may lose pointers if this node gives up damaged data. */
void directories_hold_unreplicated(struct admin_request *r, admin_route *then);
/* Begins new directories for those views. The old ones serve meanwhile. */
void directories_rebuild(struct admin_request *r, directories_filter *concerns, admin_route *then);

#endif
