/* What restores and imports ask of purge_may_uncover() (cql/schema/purged.h). They ask before their
 * first write, and are refused unless the request has the flag ALLOW_REAPPEARING. They ask again
 * when they have written their rows, so that a purge in the meantime is reported. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_PURGES_H
#define SERVER_BACKUP_COMMANDS_RESTORE_PURGES_H

#include "cql/schema/purged.h"
#include "server/admin/admin.h"

#define ALLOW_REAPPEARING "allow_reappearing_rows"

/* The rows that a command is to write to one table. */
struct restored_copy {
    const char *table;       /* the target, as "keyspace.table"; it need not exist yet */
    enum data_source source; /* SOURCE_SNAPSHOT, SOURCE_BACKUP or SOURCE_IMPORT */
    int64_t created_ms;      /* the copy knows of no later deletion */
    int64_t began_ms;        /* of the command */
    /* 0, or when the interrupted attempt began that this command continues. is_first then refers to
     * that moment. */
    int64_t resumed_ms;
    /* The copy was made of the target itself, which has not been dropped or truncated since. */
    bool is_of_target;
    /* Nothing had been written to the target when the command began, so nothing had been deleted.
     * restore_purges_check() sets it. */
    bool is_first;
    bool is_asked; /* by restore_purges_ask() */
};
struct restored_copies {
    struct restored_copy *items;
    size_t count;
};
/* Sets is_of_target. */
void restore_purges_compare(struct admin_request *r, const struct table *saved,
                            struct restored_copy *copy);

/* Asks the nodes whether the targets have ever been written to, if that matters. then() may be
 * called at once, and must call restore_purges_check(). */
void restore_purges_ask(struct admin_request *r, struct restored_copies copies, admin_route *then);
/* Returns ERR_INVALID if a copy may bring deleted rows back, unless the request allows that. */
err_t restore_purges_check(struct admin_request *r, struct restored_copies copies,
                           struct fail *fail) MUST_USE;
/* Returns a warning in the request's arena if the copy may have brought deleted rows back, and
 * otherwise NULL. Unless the request allows that, the command has fallen short. */
const char *restore_purges_warning(struct admin_request *r, const struct restored_copy *copy);

/* Returns the earliest deletion time of the tombstones that a restore or import writes from
 * began_ms on. See table_least_deletion_s(). */
int64_t restore_purges_renewed_ms(const struct table *t, int64_t began_ms);
/* Returns a message if such tombstones may have been purged before the rows that they delete were
 * written, and otherwise NULL. The table may be NULL. */
const char *restore_purges_outlasted(struct admin_request *r, const struct table *t,
                                     enum data_source source, int64_t renewed_ms);

#endif
