/* The files of the audit log, by day, hour or minute: DIR/audit/audit-20260131-14.log. All loops
 * write to the same file, each turn's lines at once and before their answers leave. */
#ifndef SERVER_RUN_AUDIT_FILE_H
#define SERVER_RUN_AUDIT_FILE_H

#include "server/config/config_types.h"

#include <dirent.h>

struct thread;

enum { AUDIT_PATH_BYTES = 4096, AUDIT_NAME_BYTES = 300 };

/* A loop's own. */
struct audit_file {
    int64_t period; /* of the open file; 0: none is open */
    int fd;
    int64_t told_us; /* when the log was told last that nothing can be written */
};

/* Writes what the thread's sessions have left since the last turn. False if it cannot, and answers
 * must not leave: see struct execute_audit. */
bool audit_file_write(struct thread *t);
void audit_file_close(struct audit_file *f);
/* Renames an audit.log that is not a second name of another file, as Cassandra's own is, before
 * the node's takes its place. */
void audit_file_set_aside(const struct audit_options *o, const char *data_directory);
/* Puts the directory of the files into out, which has AUDIT_PATH_BYTES. */
void audit_file_directory(const struct audit_options *o, const char *data_directory, char *out);
/* Puts the name of the file for that time into out, which has AUDIT_NAME_BYTES. */
void audit_file_name(const struct audit_options *o, int64_t wall_s, char *out);
/* For scandir(3): whether it is a file of the audit log. */
int audit_file_is_one(const struct dirent *e);

#endif
