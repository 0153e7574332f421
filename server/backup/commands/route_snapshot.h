/* What the commands for snapshots share. A snapshot's manifest is
 *
 *   {"version", "tag", "created_ms", "expires_ms" (or not), "shards", "ignore_msb", "product",
 *    "tables": [{"table": "keyspace.table", "id", "incarnation", "bytes",
 *                "shards": [those that have some of it],
 *                "dumped": [those of them whose part is in the table's dump]}]}
 *
 * It also has "kept": true if the shards keep the tables in their own files (auto_snapshot.c). */
#ifndef SERVER_BACKUP_COMMANDS_ROUTE_SNAPSHOT_H
#define SERVER_BACKUP_COMMANDS_ROUTE_SNAPSHOT_H

#include "server/admin/admin.h"

/* The versions of a manifest. The first one has no "dumped". */
enum { SNAPSHOT_WITHOUT_DUMPS = 1, SNAPSHOT_WITH_DUMPS = 2 };

static inline const struct admin_snapshots *files(const struct admin_request *r)
{
    return r->admin->options.driver->snapshots;
}

static inline void *ctx_of(const struct admin_request *r)
{
    return r->admin->options.ctx;
}

/* True if the node can have snapshots. Otherwise the request has been refused. */
bool snapshot_has_files(struct admin_request *r);
/* True if the request names "keyspace.table" or its keyspace, or names nothing. */
bool snapshot_is_asked(struct admin_request *r, const char *table);

#endif
