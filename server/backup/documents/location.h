/* The kinds of backup location, and the syntax of the names that become keys in one. Every name
 * from a file, a peer or a client is checked with these functions before it is used in a key. */
#ifndef SERVER_BACKUP_DOCUMENTS_LOCATION_H
#define SERVER_BACKUP_DOCUMENTS_LOCATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { PIECE_NAME_BYTES = 64, RUN_ID_BYTES = 16, KEY_ID_BYTES = 16 };

struct location_scheme {
    const char *prefix;
    /* A location of this kind names the same objects on every node. A directory may not. */
    bool is_shared;
    /* A backup that has made a piece again always compares it with the stored copy. Downloads from
     * an object store cost money. */
    bool reads_are_free;
};
/* In the order of schemes.def. */
extern const struct location_scheme location_schemes[];
/* Returns NULL if the text is not a location. */
const struct location_scheme *location_scheme(const char *location);

bool backup_is_location(const char *text);
bool backup_is_tag(const char *text);
bool backup_is_piece_name(const char *text);
bool backup_is_run_id(const char *text);
/* The id is empty if there is no key. */
bool backup_is_key_id(const char *text);
/* True for the id of a cluster or a host, and for the name of a chunk. */
bool backup_is_archive_name(const char *text);
/* True if the text consists of exactly so many hexadecimal digits. */
bool backup_is_digits(const char *text, size_t count);

#endif
