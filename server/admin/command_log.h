/* Records the commands that change something in the server log and in the audit log: who has
 * started one, with which arguments, and how it has ended. The audit log belongs to the shards, so
 * its lines go through shard 0. All functions do nothing for a GET, or for a command whose row in
 * routes.def excuses it. */
#ifndef SERVER_ADMIN_COMMAND_LOG_H
#define SERVER_ADMIN_COMMAND_LOG_H

#include "server/admin/admin.h"

/* Logs the start. */
void command_log_begin(struct admin_request *r);
/* Moves the command to a request that outlives the client's, and copies the caller. */
void command_log_hand_over(struct admin_request *from, struct admin_request *to);
/* Logs a change of roles or permissions that the command has made. The text has no secret. */
void command_log_access(struct admin_request *r, const char *text);
/* These log the end, unless that has been done. An answer counts as a failure if it has an "error"
 * or a "problem", or if its "omitted" or "shortfalls" is not 0. */
void command_log_answer(struct admin_request *r, uint32_t status, const json_t *answer);
void command_log_fail(struct admin_request *r, err_t err, struct bytes why);
/* Audits a refused login, whatever the command is. */
void command_log_login_error(struct admin_request *r, struct bytes user, struct bytes why);

#endif
