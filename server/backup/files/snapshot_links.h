/* Each table of a snapshot is also where scripts for Cassandra look for it:
 *
 *   DATA/<keyspace>/<table>-<id, 32 digits>/snapshots/<tag>/
 *       manifest.json  schema  schema.cql  shards.dump  <shard>-data.mdb  <shard>-*.run …
 *
 * That is a whole snapshot of this one table. Its files are hard links, as of a symbolic link tar
 * would pack nothing, and lie side by side, as scripts upload TAG/ file by file. So what a script
 * has packed there can be restored when it is unpacked at the same place, on any node. A keyspace
 * that is called as something of the node's own has the directory <keyspace>-keyspace.
 *
 * The places go with their snapshot, also when somebody moves that away or the process dies: a
 * further link to its file `schema`, DATA/snapshot.links/<name>.schema, tells them from unpacked
 * ones. */
#ifndef SERVER_BACKUP_FILES_SNAPSHOT_LINKS_H
#define SERVER_BACKUP_FILES_SNAPSHOT_LINKS_H

#include "server/backup/documents/snapshot_manifest.h"

/* Returns the directory of a keyspace, in a. It need not be there. */
const char *snapshot_links_keyspace(const char *data_directory, const char *name, struct arena *a);
/* Returns that place, in a, for one of a manifest's tables. NULL: the manifest's texts are no names
 * of files, or the snapshot has no files. */
const char *snapshot_links_place(const char *data_directory,
                                 const struct snapshot_manifest *manifest,
                                 const struct snapshot_table *table, struct arena *a);
/* Makes the place, and in it links to the files that the snapshot in `directory` has of the table,
 * and to its schema. The manifest is the caller's to write. */
err_t snapshot_links_make(const char *place, const char *directory,
                          const struct snapshot_table *table, struct fail *fail) MUST_USE;
/* If the directory is a place, gives the table's files their names of a snapshot too, by which
 * shards open them. */
err_t snapshot_links_unfold(const char *directory, const struct snapshot_table *table,
                            struct fail *fail) MUST_USE;
/* Notes that the snapshot in `directory`, which is to have that name, gets places. */
err_t snapshot_links_note(const char *data_directory, const char *directory, const char *name,
                          struct fail *fail) MUST_USE;
/* Has `remove` remove the places of snapshots that are gone. */
err_t snapshot_links_sweep(const char *data_directory,
                           err_t (*remove)(const char *place, struct fail *fail),
                           struct fail *fail) MUST_USE;
/* Removes the directories above a place that is gone, as far as they are empty. */
void snapshot_links_tidy(const char *place, struct arena *a);
/* Returns all directories that look like such places, in a. */
struct names snapshot_links_find(const char *data_directory, struct arena *a);

#endif
