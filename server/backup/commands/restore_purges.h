/* What restores and imports ask of purge_may_uncover() (cql/schema/purged.h). They ask when they
 * have written their rows, so that a purge in the meantime counts too. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_PURGES_H
#define SERVER_BACKUP_COMMANDS_RESTORE_PURGES_H

#include "cql/schema/purged.h"
#include "server/admin/admin.h"

struct restored_copy {
    enum data_source source; /* SOURCE_SNAPSHOT, SOURCE_BACKUP or SOURCE_IMPORT */
    int64_t created_ms;      /* the copy knows of no later deletion */
    int64_t began_ms;        /* of the restore */
};
/* Returns a warning in the request's arena if the copy may have brought back rows that were deleted
 * from the table, and otherwise NULL. The table may be NULL. */
const char *restore_purges_warning(struct admin_request *r, const struct table *t,
                                   struct restored_copy copy);

/* Returns the earliest deletion time of the tombstones that a restore or import writes from
 * began_ms on. See table_least_deletion_s(). */
int64_t restore_purges_renewed_ms(const struct table *t, int64_t began_ms);
/* Returns a message if such tombstones may have been purged before the rows that they delete were
 * written, and otherwise NULL. The table may be NULL. */
const char *restore_purges_outlasted(struct admin_request *r, const struct table *t,
                                     enum data_source source, int64_t renewed_ms);

#endif
