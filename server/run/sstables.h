/* Cassandra's files on this node's machine, for nodetool import and refresh: the functions of
 * server/admin/sstable_work.h. They wait for the disk, on any thread. */
#ifndef SERVER_RUN_SSTABLES_H
#define SERVER_RUN_SSTABLES_H

#include "server/admin/sstable_work.h"

extern const struct admin_sstables server_sstables;

#endif
