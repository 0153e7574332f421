/* Where the state of a migration is kept, and its lock. */
#ifndef TOOLS_MIGRATE_STATE_FILE_H
#define TOOLS_MIGRATE_STATE_FILE_H

#include "tools/migrate/state.h"

/* Returns the file of the state, in a: the user's, or one that is named after `from` and TO. */
const char *state_file_path(const struct migrate_options *o, const char *from, struct arena *a);
/* The same with one that is named after these words. */
const char *state_file_named(const struct migrate_options *o, const char *words, struct arena *a);
/* Refuses a second run at a time, which would count counters twice. The lock ends with the
 * process. */
err_t state_file_lock(const char *path, struct arena *a, struct fail *fail) MUST_USE;
/* Finds, locks and reads the state of a copy between the clusters with these host IDs. *out is
 * empty if there is no file yet, and needs state_free() after an error too. */
err_t state_file_open(const struct migrate_options *o, const struct bytes hosts[SIDES],
                      struct arena *a, const char **path_out, struct state *out,
                      struct fail *fail) MUST_USE;

#endif
