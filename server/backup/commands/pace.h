/* Backups, their restores and imports of SSTables share one limit on a node: the live option
 * backup_throughput. A request waits on control's thread before it writes a piece. */
#ifndef SERVER_BACKUP_COMMANDS_PACE_H
#define SERVER_BACKUP_COMMANDS_PACE_H

#include "server/admin/admin.h"

/* Calls then() when so many bytes may be written: at once, or later as after a question. The
 * request must have had the answer to a question, and have `goes_on` set. */
void backup_pace_take(struct admin_request *r, size_t bytes, admin_route *then);
/* Lets the requests go on whose time has come, and returns when the next one's will. The driver
 * calls it in each turn, and then carries what is in a->out. */
struct mono_us backup_pace_tick(struct admin *a, struct now now);

#endif
