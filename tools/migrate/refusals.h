/* The rows and items that TO refuses, from any source. Each is a line of <state file>.refused, with
 * its key and the reason, and the run goes on. No run records such a row as copied. The next one
 * therefore tries it again, and begins the file anew. */
#ifndef TOOLS_MIGRATE_REFUSALS_H
#define TOOLS_MIGRATE_REFUSALS_H

#include "cql/base/buf.h"

struct run;

/* The numbers are under the run's lock. */
struct refusals {
    const char *path;
    uint64_t count, bytes; /* of the file */
};

/* Cuts the file to what `kept` says, which is nothing unless an earlier run has given up on some
 * items. Its path is not used. */
err_t refusals_begin(struct run *r, struct refusals kept, struct arena *a,
                     struct fail *fail) MUST_USE;
/* Any thread may call this. It shows the first few, and ends the run if it cannot write. */
void refusals_add(struct run *r, struct bytes row, struct bytes why);
/* Tells the user how many there are, if any. `noun` is "rows" or "items". */
void refusals_say(struct run *r, const char *noun);

#endif
