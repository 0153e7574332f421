/* Backups, restores, verifications and imports of SSTables share one limit on a node: the live
 * option backup_throughput. A request waits on control's thread before it goes on with its rows. */
#ifndef SERVER_BACKUP_COMMANDS_PACE_H
#define SERVER_BACKUP_COMMANDS_PACE_H

#include "server/admin/admin.h"

/* Returns the limit in bytes per second, or 0 if there is none. */
int64_t backup_pace_limit(const struct admin *a);
/* True if the limit allows more now; the bytes are then counted. Otherwise the request sleeps until
 * it may be its turn, at the latest until `until`, and then again() is called. */
bool backup_pace_allows(struct admin_request *r, size_t bytes, struct mono_us until,
                        admin_route *again);

#endif
