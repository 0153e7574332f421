/* Finds the tables of which the restored snapshots of all nodes together lack some token ranges.
 * Each node describes what it has restored as JSON, and the node that runs the command adds that
 * up. Pure. */
#ifndef SERVER_BACKUP_COMMANDS_SNAPSHOT_COVERAGE_H
#define SERVER_BACKUP_COMMANDS_SNAPSHOT_COVERAGE_H

#include "server/backup/documents/snapshot_manifest.h"

/* Describes the part of a manifest that is in the keyspace of these ranges. */
json_t *snapshot_coverage_part(const struct snapshot_manifest *m,
                               const struct snapshot_ranges *ranges);

enum snapshot_coverage {
    /* Each token is in the snapshots of enough replicas to meet every quorum. */
    COVERAGE_WHOLE,
    /* Some tokens are in no snapshot, and the others in enough. */
    COVERAGE_HAS_GAPS,
    /* Some tokens are only in the snapshots of replicas that may have missed writes. */
    COVERAGE_MAY_BE_STALE,
};
/* Tells how an array of such parts covers "keyspace.table". */
enum snapshot_coverage snapshot_coverage_of(const json_t *parts, const char *table);

#endif
