/* Turns the continuous backup on, for nodetool backup --continuous. */
#ifndef SERVER_BACKUP_COMMANDS_ROUTE_CONTINUOUS_H
#define SERVER_BACKUP_COMMANDS_ROUTE_CONTINUOUS_H

#include "server/backup/commands/job.h"

/* Checks the arguments "continuous", "keep" and "base_interval" of a backup. False after a
 * refusal. */
bool continuous_check_arguments(struct admin_request *r);
/* Puts the setting into the metadata log. Calls then() when the nodes are sending their logs, or
 * ends the job with an error. The caller frees the catalog. */
void continuous_turn_on(struct job *j, struct catalog *scratch, job_function *then);

#endif
