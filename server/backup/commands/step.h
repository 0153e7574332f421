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

/* The range of step_reply.steps. A node that has not told its number gets the least, with which one
 * step reads rows while the other waits for the store. */
enum { STEPS_MIN = 2, STEPS_MAX = 64 };
/* Returns how many batches of about 8 MiB this node uploads at once, for one backup. */
uint32_t backup_uploads_max(const struct admin *a);

#endif
