/* A list of texts in one buffer, such as the names of pieces or of keyspaces. */
#ifndef SERVER_BACKUP_DOCUMENTS_NAMES_H
#define SERVER_BACKUP_DOCUMENTS_NAMES_H

#include "cql/base/buf.h"

/* A zeroed list is empty, and needs names_free(). A list in an arena does not. */
struct names {
    struct buf packed; /* each name with its terminating NUL */
    size_t count;
};

static inline struct names names_in(struct arena *a)
{
    return (struct names){.packed = buf_in(a)};
}

/* Returns the name after `previous`, or the first if that is NULL. Returns NULL after the last. */
const char *names_next(const struct names *n, const char *previous);
#define names_for_each(name, list) for (const char *name = NULL; (name = names_next(list, name));)

/* The name must not contain a NUL. Adding invalidates the pointers that names_next() returned. */
void names_add(struct names *n, struct bytes name);
void names_add_all(struct names *n, const struct names *more);
struct names names_copy(const struct names *n, struct arena *a);
/* Removes the first names. The list must have at least that many. */
void names_drop(struct names *n, size_t count);
void names_sort(struct names *n);
/* Takes linear time. */
bool names_have(const struct names *n, struct bytes name);
bool names_have_all(const struct names *n, const struct names *wanted);
/* Returns "a, b, c" for a message. A long list is cut short, and says how many more it has. */
const char *names_text(const struct names *n, struct arena *a);
void names_free(struct names *n);

#endif
