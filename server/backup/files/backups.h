/* The files of backups of the cluster, in a directory that the operator names:
 *
 *   <directory>/<tag>/manifest.json    when and of what; the pieces of each table, in order
 *                     schema.cql       what makes the keyspaces, types and tables again
 *                     schema           the schema of then (schema_encode())
 *   <directory>/pieces/<2 digits>/<SHA-256>     rows (server/backup/rows/backup.h)
 *
 * A piece has the digest of its bytes as its name, and never changes: what two backups have in
 * common is there once. A backup gets its tag when all of it is synced. Functions run
 * aside from control's thread, as the directory may hang, and a removal never beside another of
 * them (server/backup/commands/route_backup.c). */
#ifndef SERVER_BACKUP_FILES_BACKUPS_H
#define SERVER_BACKUP_FILES_BACKUPS_H

#include "cql/base/buf.h"

#include <jansson.h>

enum { BACKUP_PIECE_NAME = 64 };

/* Stores a piece, unless it is there. name gets its digits and a NUL. *written says which. */
err_t backups_put(const char *directory, struct bytes piece, char name[BACKUP_PIECE_NAME + 1],
                  bool *written, struct fail *fail) MUST_USE;
/* Reads a piece into *out, which the caller frees. ERR_CORRUPT: its bytes are not those that it was
 * named after. */
err_t backups_get(const char *directory, const char *name, struct buf *out,
                  struct fail *fail) MUST_USE;
/* Completes a backup. ERR_ALREADY_EXISTS: there is one of that tag. */
err_t backups_end(const char *directory, const char *tag, const json_t *manifest, struct bytes cql,
                  struct bytes schema, struct fail *fail) MUST_USE;
/* Returns the manifests of all whole backups, the oldest first: a new reference. */
json_t *backups_list(const char *directory);
/* Reads the file `schema` of a backup into a. */
err_t backups_schema(const char *directory, const char *tag, struct arena *a, struct bytes *out,
                     struct fail *fail) MUST_USE;
/* Removes a backup, and the pieces that no other one has. *removed: their number. Nothing is
 * removed while it is not known what another backup has, as its manifest cannot be read. */
err_t backups_remove(const char *directory, const char *tag, uint64_t *removed,
                     struct fail *fail) MUST_USE;

#endif
