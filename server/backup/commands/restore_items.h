/* What a restore does about the TTL and the stream of a table of DynamoDB's API. The TTL scan would
 * delete the restored items whose time has passed, which are often those that the restore is for.
 * So no restore writes into a table with a TTL. As in DynamoDB, a new one has no stream either. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_ITEMS_H
#define SERVER_BACKUP_COMMANDS_RESTORE_ITEMS_H

#include "cql/schema/schema.h"

/* Returns ERR_INVALID if t is a table of items with a TTL. */
err_t restore_items_check_target(const struct table *t, struct fail *fail) MUST_USE;

/* For each thing that a new table lacks, a text that says how to enable it. */
struct restore_items_warnings {
    struct bytes texts[2];
    size_t count;
};
/* Takes the TTL and the stream out of the options of `copy`, a shallow copy of a saved table that
 * already has its new name. own_name is null, or the name in the API for which that one stands.
 * Other kinds of table stay as they are. */
struct restore_items_warnings restore_items_prepare_copy(const struct table *saved,
                                                         struct table *copy, struct bytes own_name,
                                                         struct arena *a);

#endif
