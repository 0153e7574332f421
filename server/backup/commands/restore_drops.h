/* How a table or keyspace was protected when it was dropped. Grants may have been revoked, and
 * masks added, since an older copy was made. Only the automatic snapshot of the DROP knows that. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_DROPS_H
#define SERVER_BACKUP_COMMANDS_RESTORE_DROPS_H

#include "server/admin/admin.h"
#include "server/backup/documents/snapshot_manifest.h"

struct restore_drop {
    const struct snapshot_manifest *manifest;
    struct schema *schema; /* a reference; NULL until it is needed */
};

/* The caller sets the first two fields. The snapshots are read when they are first needed. */
struct restore_drops {
    struct admin_request *request;
    /* True if the copy is of this cluster, and older than the DROP. Then it must not be trusted. */
    bool is_copy_outdated;
    struct restore_drop *items;
    size_t count;
};

/* Returns the DROP of a table of the saved schema, or NULL if the table exists or this node has no
 * snapshot of its DROP, or the name has been dropped again. For a view, or if the name is null, it
 * is the DROP of the keyspace. */
const struct restore_drop *restore_drops_find(struct restore_drops *d, const struct schema *saved,
                                              struct bytes keyspace, struct bytes name);
/* True if m is the snapshot of the last DROP of a table with the name of t. */
bool restore_drops_is_last(struct restore_drops *d, const struct snapshot_manifest *m,
                           const struct table *t);
/* Returns the schema that decides on the masks there: that of the DROP, or else the present one. */
const struct schema *restore_drops_schema(struct restore_drops *d, const struct schema *saved,
                                          struct bytes keyspace, struct bytes name);
void restore_drops_free(struct restore_drops *d);

#endif
