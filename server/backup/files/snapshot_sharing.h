/* Finds the files that snapshots share with each other and with the live tables, so that their
 * sizes add up to the space that they take. */
#ifndef SERVER_BACKUP_FILES_SNAPSHOT_SHARING_H
#define SERVER_BACKUP_FILES_SNAPSHOT_SHARING_H

#include "server/backup/documents/snapshot_manifest.h"

/* Sets snapshot_table.shared_bytes. It reads one directory for each large part of a table. */
void snapshot_sharing_count(const char *data_directory, const struct snapshot_list *list);

#endif
