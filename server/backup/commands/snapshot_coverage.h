/* Finds the tables of which the restored snapshots of all nodes together lack some token ranges.
 * Each node describes what it has restored as JSON, and the node that runs the command adds that
 * up. Pure. */
#ifndef SERVER_BACKUP_COMMANDS_SNAPSHOT_COVERAGE_H
#define SERVER_BACKUP_COMMANDS_SNAPSHOT_COVERAGE_H

#include "server/backup/documents/snapshot_manifest.h"

/* Describes the part of a manifest that is in the keyspace of these ranges.
 *
 * An automatic snapshot stands for all acknowledged writes, so it needs enough replicas of each
 * range to meet every quorum. Any other stands only for the rows of the nodes that took it. */
json_t *snapshot_coverage_part(const struct snapshot_manifest *m,
                               const struct snapshot_ranges *ranges);
/* True if an array of such parts covers all tokens of "keyspace.table". */
bool snapshot_coverage_is_whole(const json_t *parts, const char *table);

#endif
