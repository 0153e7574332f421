/* Sorted listings of the archive of a continuous backup. The names of its files say which times
 * they are about: see server/backup/FORMAT.md. */
#ifndef SERVER_BACKUP_FILES_ARCHIVE_ENTRIES_H
#define SERVER_BACKUP_FILES_ARCHIVE_ENTRIES_H

#include "server/backup/files/backups_priv.h"

enum { CHUNK_NAME_BYTES = 61, STAMP_NAME_BYTES = 45 };

/* A chunk, or the stamp of a state. Names of one kind have one length, and sort by time. */
struct archive_entry {
    char name[CHUNK_NAME_BYTES + 1];
};

struct archive_entries {
    struct repository *repository;
    const char *folder;
    size_t name_bytes;
    struct buf all;
    struct archive_entry *at;
    size_t count;
};

/* Returns a hexadecimal number in the name. */
uint64_t archive_field(const struct archive_entry *e, size_t at, size_t digits);

#define CHUNK_FROM(e)   ((int64_t)archive_field(e, 0, 11))
#define CHUNK_TO(e)     ((int64_t)archive_field(e, 12, 11))
#define CHUNK_PART(e)   archive_field(e, 24, 8)
#define CHUNK_OLDEST(e) ((int64_t)archive_field(e, 33, 11))
#define STAMP_EPOCH(e)  archive_field(e, 0, 16)
#define STAMP_MS(e)     ((int64_t)archive_field(e, 17, 11))
#define STAMP_DIGEST(e) archive_field(e, 29, 16)

/* The caller frees out->all, also after an error. */
err_t archive_list_entries(struct repository *r, const char *folder, size_t name_bytes,
                           struct archive_entries *out) MUST_USE;
/* Returns the first chunk that may have writes which arrived at that time or later. */
size_t archive_first_needed(const struct archive_entries *chunks, int64_t ms);
/* Returns the stamp that says which state was the newest at that time, or the first one. */
size_t archive_stamp_at(const struct archive_entries *stamps, int64_t ms);
const char *archive_state_key(struct repository *r, const char *cluster_id,
                              const struct archive_entry *stamp);

#endif
