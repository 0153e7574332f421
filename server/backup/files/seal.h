/* The names and the stored form of pieces: compression, and encryption with a key file. See
 * server/backup/FORMAT.md. */
#ifndef SERVER_BACKUP_FILES_SEAL_H
#define SERVER_BACKUP_FILES_SEAL_H

#include "server/backup/commands/backup_io.h"

/* A zeroed struct stands for no encryption. */
struct seal_key {
    bool is_set;
    uint8_t for_names[32], for_data[32], id[KEY_ID_BYTES / 2];
};

/* Derives the keys from a key file. The caller erases *out after use. */
err_t seal_read_key(const char *path, struct seal_key *out, struct fail *fail) MUST_USE;
/* Writes the digits of the key's id, or an empty text if no key is set. */
void seal_key_id(const struct seal_key *key, char out[KEY_ID_BYTES + 1]);
/* Writes the name of a piece with these contents. Without a key it is their SHA-256. */
void seal_name(const struct seal_key *key, struct bytes plain, char out[PIECE_NAME_BYTES + 1]);
/* The part of the contents, as a divisor, that compression must save to be used. Chunks are written
 * all the time, beside the writes of clients, so they follow the rule of the commit log itself. */
enum seal_saving { SEAL_SAVES_THIRD = 3, SEAL_SAVES_EIGHTH = 8 };
/* Replaces *out with the stored form of the contents. */
err_t seal(const struct seal_key *key, struct bytes plain, enum seal_saving saving, struct buf *out,
           struct fail *fail) MUST_USE;
/* Replaces *out with the contents of a stored form, which is overwritten. ERR_CONFIG: it was sealed
 * with another key. ERR_CORRUPT: it is damaged. Without a key, only the name of a piece shows that
 * it is intact. */
err_t unseal(const struct seal_key *key, struct buf *stored, struct buf *out) MUST_USE;

#endif
