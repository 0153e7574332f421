/* Writes the files of the audit log and of the full query log. All loops append to the same file.
 * Each writes the lines of a turn at once, before their answers leave. Any thread may call these
 * functions, and they may wait for the disk. */
#ifndef SERVER_RUN_REQUEST_LOG_H
#define SERVER_RUN_REQUEST_LOG_H

#include "server/config/config_types.h"

#include <dirent.h>

struct admin_query_log_work;
struct execute_host;

enum request_log { AUDIT_LOG, QUERY_LOG, REQUEST_LOGS };

/* Enables the audit log if the options say so. */
void request_log_start_audit(const struct audit_options *o, const char *data_directory);
/* Writes a shard's lines of the audit log. Returns false if it cannot, and answers must not
 * leave. */
bool request_log_write_audit(struct execute_host *h);
/* Writes a shard's lines of the full query log. Those that cannot be written are lost. */
void request_log_write_queries(struct execute_host *h);
/* Enables, disables or resets the full query log. */
void request_log_change_queries(struct admin_query_log_work *w, const char *data_directory);
/* Returns how many lines the log has lost since it was enabled. It does not wait. */
uint64_t request_log_lost(enum request_log which);
void request_log_stop(enum request_log which);

/* Returns the log's component in the server log. */
const char *request_log_component(enum request_log which);
/* Lists the files that are ready for the archive command, oldest first, as scandir(3) does. Copies
 * the log's options to *files_out and a. */
int request_log_finished(enum request_log which, struct arena *a, struct log_files *files_out,
                         struct dirent ***names_out);

#endif
