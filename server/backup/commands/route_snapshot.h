/* What the commands for snapshots share. */
#ifndef SERVER_BACKUP_COMMANDS_ROUTE_SNAPSHOT_H
#define SERVER_BACKUP_COMMANDS_ROUTE_SNAPSHOT_H

#include "server/admin/admin.h"
#include "server/backup/documents/snapshot_manifest.h"

static inline const struct admin_snapshots *files(const struct admin_request *r)
{
    return r->admin->options.driver->snapshots;
}

static inline void *ctx_of(const struct admin_request *r)
{
    return r->admin->options.ctx;
}

static inline int64_t snapshot_now_ms(const struct admin *a)
{
    return a->now.wall.us / 1000;
}

/* Converts a duration such as "1h" to milliseconds. False if the request has been refused. */
bool snapshot_parse_duration(struct admin_request *r, const char *value, int64_t *out);
/* Ends a request that has removed snapshots, once their disk space is free. It is refused unless
 * err is OK. In route_clearsnapshot.c. */
void snapshot_end_removal(struct admin_request *r, err_t err, struct bytes message);
/* Logs that a snapshot, or a part of it, was deleted. No rate limit applies. */
void snapshot_log_deletion(struct admin *a, const char *tag, const char *what);
/* Gives up the pending automatic snapshots that clearsnapshot selects: those with that tag, or with
 * any if it is NULL, from before limit_ms. In auto_snapshot.c. */
err_t snapshot_clear_pending(struct admin_request *r, const char *tag, int64_t limit_ms,
                             struct fail *fail) MUST_USE;
/* True if a command or step on this node is restoring it. In route_restoresnapshot.c. */
bool snapshot_is_being_restored(struct admin *a, const struct snapshot_manifest *m);
/* True if the request names "keyspace.table" or its keyspace, or names nothing. */
bool snapshot_is_asked(struct admin_request *r, const char *table);
/* True if the node can have snapshots. Otherwise the request has been refused. */
bool snapshot_has_files(struct admin_request *r);
/* Returns a copy of the tables that the request selects by name or by keyspace. A request that
 * names nothing selects all. */
struct snapshot_tables snapshot_asked_tables(struct admin_request *r,
                                             const struct snapshot_manifest *m);
/* Reads the schema of a snapshot into *was, as one reference, unless *was is set. */
err_t snapshot_read_schema(struct admin_request *r, const struct snapshot_manifest *m,
                           struct schema **was, struct fail *fail) MUST_USE;
/* Returns the node's snapshots, in the arena. There are none if it has no directory for them. */
struct snapshot_list snapshot_list_all(const struct admin *a, struct arena *arena);
/* Asks all shards, and lends them the data, which must live as long as the request. */
void snapshot_ask_shards(struct admin_request *r, enum admin_call_kind call, struct bytes data,
                         admin_route *then);
/* Asks all shards what they hold of the tables. then() reads the answers with the next function. */
static inline void snapshot_ask_holdings(struct admin_request *r,
                                         const struct snapshot_tables *tables, admin_route *then)
{
    snapshot_ask_shards(r, ADMIN_HOLDS, bytes_of(tables, sizeof *tables), then);
}

static inline struct snapshot_holding snapshot_holding_of(const struct admin_request *r,
                                                          uint32_t shard, size_t table)
{
    return ((const struct snapshot_holding *)(const void *)r->answers[shard].data.p)[table];
}

#define SNAPSHOT_PARTIAL_TEXT "the directory of the snapshots cannot be read: %s"
#define SNAPSHOT_UNFLUSHED_TEXT \
    "the snapshot may lack the newest writes, because their flush was too slow or failed"

/* --- New snapshots ---------------------------------------------------------------------------- */

/* Returns the entry for a table, in the request's arena. Its lists of shards are empty, and have
 * room for all shards. */
struct snapshot_table snapshot_table_new(struct admin_request *r, const struct table *t);
/* Returns such entries for the tables of the argument "tables" that exist. */
struct snapshot_tables snapshot_named_tables(struct admin_request *r);
/* Returns the manifest of a snapshot that is taken now, with the ranges of that view. It never
 * expires if ttl_ms is 0. */
struct snapshot_manifest snapshot_manifest_new(struct admin_request *r, const struct view *v,
                                               struct snapshot_tables tables, const char *tag,
                                               int64_t ttl_ms);
/* Returns the statements that create the tables with their keyspaces and types, as DESCRIBE prints
 * them. The built-in keyspaces are left out, because they always exist. */
struct bytes snapshot_describe(const struct schema *s, const struct snapshot_tables *tables,
                               struct arena *a);

#endif
