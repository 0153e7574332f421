/* Decides which of the chart's CQL scripts runs next. The scripts run in the order of their names,
 * and each waits until the previous one has succeeded. */
#ifndef TOOLS_POD_SCRIPTS_H
#define TOOLS_POD_SCRIPTS_H

#include "cql/base/buf.h"
#include "cql/base/err.h"

/* It starts as zeros with a directory, and lives as long as the process. */
struct scripts {
    const char *directory;
    /* The names of the scripts that have succeeded, each followed by a line feed. */
    struct buf finished;
    /* The script that scripts_next() chose last, and how often it has failed with this text. */
    struct buf name, text;
    unsigned failures_count;
};

/* Adds the names of a list that has the format of `finished`. */
void scripts_add_finished(struct scripts *s, const char *names);
/* Sets *path to the first unfinished script, in fail->arena, or to NULL if there is none.
 * ERR_INVALID if that script has failed too often and has not been changed since. */
err_t scripts_next(struct scripts *s, const char **path, struct fail *fail) MUST_USE;
/* Takes the exit status of cqlsh for the script that scripts_next() chose. */
void scripts_note_exit(struct scripts *s, int status);

#endif
