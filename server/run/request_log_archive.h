/* Runs the archive_command of the audit log or the full query log for each finished file. */
#ifndef SERVER_RUN_REQUEST_LOG_ARCHIVE_H
#define SERVER_RUN_REQUEST_LOG_ARCHIVE_H

#include "server/run/request_log.h"

struct admin_process;

/* Starts a thread for an enabled log, unless it has one. The thread lives as long as the process,
 * and begins with the files that are there already. */
void request_log_archive_start(enum request_log which);
/* Says what the commands have failed for, in the fields audit_… of *out. Any thread may call it. */
void request_log_archive_failures(struct admin_process *out);

#endif
