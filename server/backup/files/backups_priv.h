/* What the files that implement backups.h share. */
#ifndef SERVER_BACKUP_FILES_BACKUPS_PRIV_H
#define SERVER_BACKUP_FILES_BACKUPS_PRIV_H

#include "server/backup/commands/backup_io.h"
#include "server/backup/commands/name_set.h"
#include "server/backup/files/seal.h"
#include "server/objects/objects.h"

#define PIECES_FOLDER   "pieces"
#define RECORDS_FOLDER  ".unfinished"
#define REMOVALS_FOLDER ".removals"
#define TURNS_FOLDER    ".turns"
#define ARCHIVE_FOLDER  "archive"

/* A location, while one task works on it. */
struct repository {
    struct backup_io *io;
    struct objects *objects;
    struct seal_key key;
    struct fail *fail;
    /* When the task began, by the monotonic clock. */
    int64_t began_ms;
    struct buf stored; /* scratch */
};

/* Returns "folder/name", which lives until the next task. */
const char *repository_key(struct repository *r, const char *folder, const char *name);
/* Returns the node's time. */
int64_t repository_now_ms(const struct repository *r);
/* These read and write an object that has one decimal number. A missing or malformed one is 0. */
err_t repository_get_number(struct repository *r, const char *key, int64_t *out) MUST_USE;
err_t repository_put_number(struct repository *r, const char *key, int64_t n) MUST_USE;

/* --- pieces.c --------------------------------------------------------------------------------- */

err_t backup_piece_put(struct repository *r) MUST_USE;
err_t backup_piece_get(struct repository *r, const char *name, struct buf *out) MUST_USE;
err_t backup_piece_reuse(struct repository *r) MUST_USE;
err_t backup_piece_verify(struct repository *r) MUST_USE;
/* Appends the names that are in the list. */
err_t backup_piece_get_list(struct repository *r, const char *name, struct names *out) MUST_USE;
/* Returns the name of the piece with that key, or NULL if the key is not that of a piece. */
const char *backup_piece_name_in(const char *key);
/* Visits the names of all pieces and lists of an array of tables of a manifest. */
err_t backup_pieces_visit(struct repository *r, const struct manifest_table *tables, size_t count,
                          objects_visitor *visit, void *ctx) MUST_USE;
/* ERR_CORRUPT: some of them are missing. */
err_t backup_pieces_check(struct repository *r, const struct manifest_table *tables,
                          size_t count) MUST_USE;

/* --- turns.c ---------------------------------------------------------------------------------- */

/* The first sets run.check of io->manifest. The second is called when that backup has all its
 * pieces. */
err_t turns_take(struct repository *r) MUST_USE;
err_t turns_end(struct repository *r) MUST_USE;
/* Notes that io->manifest, which is stored, is the latest of its series, if it has sections. */
err_t turns_note_latest(struct repository *r) MUST_USE;
/* Finds the tag that was noted last in the series of a record. ERR_NOT_FOUND: there is none. */
err_t turns_find_latest(struct repository *r, const struct manifest *record,
                        const char **tag) MUST_USE;
err_t turns_note_damage(struct repository *r, bool is_damaged) MUST_USE;

/* --- manifests.c ------------------------------------------------------------------------------ */

/* Writes a document of documents/manifest.h, with its checksum, and encrypted if there is a key. */
err_t document_write(struct repository *r, const char *key, codec_members *members,
                     const void *value, bool is_exclusive) MUST_USE;
/* Decodes a document into the arena. ERR_CONFIG: it needs another key or a newer program.
 * ERR_CORRUPT: it is damaged. */
err_t document_read(struct repository *r, const char *key, codec_members *members, struct arena *a,
                    void *out) MUST_USE;

struct manifest_entry {
    const char *key;
    const char *tag; /* NULL if it is an unreadable record */
    bool is_record;
    /* NULL: it cannot be read, and err and the repository's fail say why. */
    const struct manifest *manifest;
    err_t err;
};
typedef err_t manifest_visitor(struct repository *r, const struct manifest_entry *e, void *ctx);
/* These read one after another, in the order of their keys. An error of the visitor ends that. */
err_t manifests_visit(struct repository *r, manifest_visitor *visit, void *ctx) MUST_USE;
err_t records_visit(struct repository *r, manifest_visitor *visit, void *ctx) MUST_USE;
/* True if a node seems to be working on the backup of that record. */
bool record_is_running(const struct repository *r, const struct manifest *record);
/* True if the record is too old to be resumed. */
bool record_is_expired(const struct repository *r, const struct manifest *record);

/* --- archive_send.c, archive_survey.c, archive_prune.c and archive_replay.c ------------------- */

/* A write whose timestamp is further from the time of its creation is cut by that time. A restore
 * also replays this much of the log from before its base. */
enum { ARCHIVE_NEAR_MS = 60 * 1000 };

static inline void raise_to(int64_t *most, int64_t n)
{
    *most = n > *most ? n : *most;
}

/* Returns "archive/<cluster>/<folder>", or with a name also "/<name>". */
const char *archive_key(struct repository *r, const char *cluster_id, const char *folder,
                        const char *name);
/* Returns the digits with which the name of the chunk in r->stored ends. */
const char *archive_checksum(struct repository *r);
err_t archive_send_state(struct repository *r) MUST_USE;
err_t archive_read_log(struct repository *r) MUST_USE;
err_t archive_send_chunk(struct repository *r) MUST_USE;
err_t archive_survey(struct repository *r) MUST_USE;
/* Visits the keys of all chunks and states of a cluster that are only of earlier times, and of the
 * temporary files that are left from those times. */
err_t archive_visit_needless(struct repository *r, const char *cluster_id, int64_t needed_ms,
                             objects_visitor *visit, void *ctx) MUST_USE;
err_t archive_get_log(struct repository *r) MUST_USE;

/* --- removal.c -------------------------------------------------------------------------------- */

err_t removal_run(struct repository *r) MUST_USE;
/* True for a temporary file, which a node leaves if it dies while it writes an object. */
bool removal_is_leftover(const char *key);
/* ERR_BUSY: another node is removing a backup. */
err_t removal_check_none(struct repository *r) MUST_USE;

#endif
