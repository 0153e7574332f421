/* Backups, their restores and imports of SSTables share one limit on a node: the live option
 * backup_throughput. A request waits on control's thread before it writes a piece. */
#ifndef SERVER_BACKUP_COMMANDS_PACE_H
#define SERVER_BACKUP_COMMANDS_PACE_H

#include "server/admin/admin.h"

/* Calls then() when the limit allows this many bytes to be written: at once, or after
 * admin_sleep(). The request must have `goes_on` set. */
void backup_pace_take(struct admin_request *r, size_t bytes, admin_route *then);

#endif
