/* Cassandra's files on this node's machine, for nodetool import and refresh: the functions of
 * server/backup/commands/sstable_work.h. They wait for the disk, on any thread. */
#ifndef SERVER_BACKUP_FILES_SSTABLES_H
#define SERVER_BACKUP_FILES_SSTABLES_H

#include "server/backup/commands/sstable_work.h"

extern const struct admin_sstables server_sstables;

#endif
