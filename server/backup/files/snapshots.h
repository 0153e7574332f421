/* The files of snapshots, below the data directory:
 *
 *   snapshots/<name>/manifest.json     tag, times, tables, and which shards have something of each
 *                    schema.cql        what makes the keyspaces and tables again
 *                    schema            the schema of then (schema_encode()): the copies are read by
 *                                      it
 *                    <keyspace>/<table>/<shard, 3 digits>/data.mdb   a large part of a table
 *                    <keyspace>/<table>/<shard, 3 digits>/….run      its runs, and their list
 *                    <keyspace>/<table>/shards.dump                  all its small parts
 *   snapshots/.new-<name>/             one that is being made; it gets its name when all of it is
 *                                      synced
 *   snapshots/.old-<number>/           the trash: what was removed, and is not yet deleted
 *
 * The name is the tag, or tag~2, tag~3, … where several snapshots have it (of different tables). So
 * what is listed is whole, and what a killed process leaves is known by its name and removed at the
 * next start. Each table is at a second place too (snapshot_links.h), which is listed as a snapshot
 * where it is the only one. The functions are for control's thread, unless they say otherwise. */
#ifndef SERVER_BACKUP_FILES_SNAPSHOTS_H
#define SERVER_BACKUP_FILES_SNAPSHOTS_H

#include "server/backup/documents/snapshot_manifest.h"

struct store;

/* Removes what was begun and not ended. */
void snapshots_sweep(const char *data_directory);
/* Tells stores that have just been opened which tables the automatic snapshots keep. That is all of
 * them if the snapshots cannot be listed. */
void snapshots_keep_tables(const char *data_directory, struct store **stores, uint32_t count);
/* Begins a snapshot: makes directories for its tables. *out is its own directory, in
 * fail->arena. */
err_t snapshots_begin(const char *data_directory, const char *tag,
                      const struct snapshot_tables *tables, const char **out,
                      struct fail *fail) MUST_USE;
/* Completes what snapshots_begin() made with the other files, and gives it its name. *out is where
 * it is now, in fail->arena. After an error it is gone. */
err_t snapshots_end(const char *data_directory, const char *directory,
                    const struct snapshot_manifest *manifest, struct bytes cql, struct bytes schema,
                    const char **out, struct fail *fail) MUST_USE;
/* These sync the files of which there is one for each table, which can take long. Any thread may
 * call them: the first before snapshots_end(), the second after it. */
err_t snapshots_sync_dumps(const char *directory, struct fail *fail) MUST_USE;
err_t snapshots_sync_places(const char *data_directory, const struct snapshot_manifest *manifest,
                            struct fail *fail) MUST_USE;
/* Removes a snapshot, begun or whole. */
err_t snapshots_remove(const char *data_directory, const char *directory,
                       struct fail *fail) MUST_USE;
/* Sets is_superseded in the manifest, durably. Returns ERR_CORRUPT if its checksum is wrong. */
err_t snapshots_supersede(const char *directory, struct fail *fail) MUST_USE;
/* Removes some tables of a whole snapshot. `part` is its listed manifest, reduced to the tables to
 * remove. */
err_t snapshots_remove_tables(const char *data_directory, const struct snapshot_manifest *part,
                              struct fail *fail) MUST_USE;
/* To remove is to move into the trash, because the time that a file takes to delete grows with its
 * size. Any thread may empty the trash. */
bool snapshots_have_trash(const char *data_directory, struct arena *a);
err_t snapshots_empty_trash(const char *data_directory, struct fail *fail) MUST_USE;
/* Returns the manifests of all whole snapshots, ordered by name, in a. A snapshot is passed over if
 * snapshot_manifest_decode() returns false for it. */
struct snapshot_list snapshots_list(const char *data_directory, struct arena *a);
/* ERR_CORRUPT, naming the directory, if snapshots_list() passes over a snapshot with that tag, or
 * with any tag if it is NULL. */
err_t snapshots_check_listed(const char *data_directory, const char *tag,
                             struct fail *fail) MUST_USE;
/* Makes a snapshot that is listed ready to be restored, and reads its file `schema` into a. */
err_t snapshots_schema(const char *directory, struct arena *a, struct bytes *out,
                       struct fail *fail) MUST_USE;

#endif
