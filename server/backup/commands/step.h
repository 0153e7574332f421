/* A step is about two seconds of the work of a backup, a restore or a verification. The node that
 * runs the command (job.h) sends it to any node, itself included, with VERB_BACKUP. That node keeps
 * nothing between steps, so any other one can take the next.
 *
 * server/backup/documents/step_message.h has the request and the reply. */
#ifndef SERVER_BACKUP_COMMANDS_STEP_H
#define SERVER_BACKUP_COMMANDS_STEP_H

#include "server/admin/admin.h"

/* Begins the step that m asks for. The reply goes to a->out. */
void backup_step_begin(struct admin *a, struct message_bytes *m);

#endif
