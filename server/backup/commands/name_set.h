/* A set of names of pieces. It keeps the first 64 bits of each name, which is a digest, so a
 * terabyte of pieces takes at most 32 MB. */
#ifndef SERVER_BACKUP_COMMANDS_NAME_SET_H
#define SERVER_BACKUP_COMMANDS_NAME_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A zeroed struct is empty. */
struct name_set {
    uint64_t *slots;
    size_t count, cap;
};

/* A name must consist of PIECE_NAME_BYTES hexadecimal digits. */
void name_set_add(struct name_set *s, const char *name);
bool name_set_has(const struct name_set *s, const char *name);
void name_set_free(struct name_set *s);

#endif
