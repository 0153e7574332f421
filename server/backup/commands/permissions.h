/* Access control for backups, snapshots, restores and imports. Two rules follow from the fact that
 * these commands bypass CQL:
 *
 *   - The caller needs the permissions with which it could read the source and write the target in
 *     CQL. Rows whose table no longer exists here could be anybody's, so they need the permission
 *     to read all keyspaces.
 *   - A copy of a table is protected as the original is now, or was when it was dropped
 *     (restore_drops.h), not as it was in the backup.
 *
 * Requests with the admin token, the node's own requests and superusers may do everything.
 * tools/manual/reference-security.md lists the permissions. */
#ifndef SERVER_BACKUP_COMMANDS_PERMISSIONS_H
#define SERVER_BACKUP_COMMANDS_PERMISSIONS_H

#include "server/admin/admin.h"
#include "server/backup/commands/statements.h"
#include "server/backup/rows/snapshot_rows.h"

/* --- What the caller may do ------------------------------------------------------------------- */

/* These return false after refusing the request. The first reads the arguments of route_backup().
 * All tables of a snapshot must exist. */
bool permissions_allow_backup(struct admin_request *r);
bool permissions_allow_snapshot(struct admin_request *r, const struct snapshot_tables *tables);
bool permissions_allow_import(struct admin_request *r, const struct table *into);

/* A restore checks each saved table with its target "keyspace.table", which need not exist yet, and
 * then what its statements create. Both return ERR_UNAUTHORIZED with a message. */
err_t permissions_check_restore(struct admin_request *r, const struct table *saved,
                                const char *into, struct fail *fail) MUST_USE;
err_t permissions_check_statements(struct admin_request *r, const struct statements *s,
                                   struct fail *fail) MUST_USE;
/* Returns the name of the initial superuser if --roles may replace it with the saved role of that
 * name, and otherwise null. It may if nobody has changed its password or disabled it. */
struct bytes permissions_replaceable_role(const struct admin *a, const struct access *saved);

/* --- How a copy is protected ------------------------------------------------------------------ */

/* Returns the saved table as it is in another schema, or NULL if that does not have it. */
const struct table *permissions_original_of(const struct schema *is, const struct table *saved);
/* Returns the mask for a copy of a saved column: the one that the column has now, or else the
 * saved one, or NULL. */
const struct column_mask *permissions_mask_of_copy(const struct schema *is,
                                                   const struct table *saved,
                                                   const struct column *c);
/* Returns the definition for a copy of a saved function: the present one if it is a mask now. */
const struct user_function *permissions_function_of_copy(const struct schema *is,
                                                         const struct user_function *saved);
/* Returns the permissions that a role gets on the copy of a resource that exists, given those that
 * it has on that resource in the backup and now. */
uint32_t permissions_of_copy(const struct statements *s, struct bytes resource, uint32_t saved,
                             uint32_t present);

#endif
