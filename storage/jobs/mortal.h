/* An estimate of how many stored bytes can be purged from which time on: tombstones of every kind,
 * and rows that expire. Flushes add to it, and it tells when a purge is worth starting early. It
 * has a fixed number of groups. Pure. */
#ifndef STORAGE_JOBS_MORTAL_H
#define STORAGE_JOBS_MORTAL_H

#include <stddef.h>
#include <stdint.h>

enum { MORTAL_GROUPS_MAX = 32 };

/* A zeroed struct is empty. */
struct mortal {
    size_t count;
    /* In ascending order of due_s. The spare one is only used within mortal_add(). */
    struct mortal_group {
        int64_t due_s;
        uint64_t bytes;
    } groups[MORTAL_GROUPS_MAX + 1];
};

/* Adds bytes that can be purged from the wall second due_s on. When there are too many different
 * times, some bytes count as due later than they are, but never earlier. */
void mortal_add(struct mortal *m, int64_t due_s, uint64_t bytes);
void mortal_add_all(struct mortal *m, const struct mortal *more);
/* Returns the bytes that are due at now_s. */
uint64_t mortal_due_bytes(const struct mortal *m, int64_t now_s);
/* Removes the bytes that are due at now_s. */
void mortal_remove_due(struct mortal *m, int64_t now_s);
/* Removes so many of the bytes that are due first, but none that are not due at now_s. A pass may
 * have removed them already, and all later estimates would then be too low. */
void mortal_remove(struct mortal *m, uint64_t bytes, int64_t now_s);

#endif
