/* What the files of this folder share. */
#ifndef SERVER_ADMIN_ADMIN_PRIV_H
#define SERVER_ADMIN_ADMIN_PRIV_H

#include "cql/base/map.h"
#include "server/admin/admin.h"

enum { LOAD_FIRST_US = 1000 * 1000, LOAD_US = 30 * 1000 * 1000 };
/* Asks the shards what they hold, has gossip tell it, and sets a->load_due. In load.c. */
void admin_tell_load(struct admin *a);
/* Begins with the guardrails of the configuration. */
void admin_begin_guardrails(struct admin *a);
/* Removes the snapshots that have expired, and sets a->snapshot_due. In route_clearsnapshot.c. */
void admin_expire_snapshots(struct admin *a);
/* Tells control how many tables the snapshots keep, and returns them as the data of ADMIN_KEEP. In
 * auto_snapshot.c. */
struct bytes admin_note_kept(struct admin *a, const struct snapshot_list *all, struct arena *arena);
/* Tells the shards what to keep, which follows from the snapshots that are there now, and goes on
 * with then(). In auto_snapshot.c. */
void admin_tell_kept(struct admin_request *r, admin_route *then);
/* When admin_take_auto_snapshots() is to be called. Both are in auto_snapshot.c. */
struct mono_us admin_auto_snapshots_due(const struct admin *a);
void admin_take_auto_snapshots(struct admin *a);
/* Describes the pending automatic snapshots if they are overdue, and otherwise returns NULL. */
json_t *admin_overdue_snapshots(const struct admin *a);
/* Returns a map from "keyspace.table" to its bytes in all snapshots, as a uint64_t in the request's
 * arena. The caller frees the map. */
struct map snapshot_sizes(struct admin_request *r);
/* True if the tables that the arguments keyspace and tables name are there; without these it is all
 * tables. Else the request is refused. In route_storage.c. */
bool request_check_tables(struct admin_request *r);
/* Returns those tables, after the check, as ["keyspace.table"]. */
json_t *request_tables(struct admin_request *r);

#endif
