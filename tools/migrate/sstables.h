/* helenus-migrate --sstables: the main thread, which finds the files, has the schema made, starts
 * the senders, says how far they are and writes that down:
 *
 *   helenus-migrate 1 sstables
 *   began SECONDS
 *   POSITION ID BYTES MODIFIED PATH
 *
 * One line for each file of which something is at TO. ID is that of its table there: a file that
 * has changed, or whose table was made anew, begins again. */
#ifndef TOOLS_MIGRATE_SSTABLES_H
#define TOOLS_MIGRATE_SSTABLES_H

#include "tools/migrate/run.h"

/* Does what the options say with a run that has not begun, and sets the exit status. s has only its
 * options, arena, net and the server TO. An error means that no row was sent. */
err_t sstables_run(struct run *r, struct schema *s, int *status, struct fail *fail) MUST_USE;

#endif
