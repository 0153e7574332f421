/* Which exports to import, and in which order. Pure.
 *
 * A table gets one full export, and then incremental ones of the same table, of which each begins
 * where the one before it ends. A gap would lose changes. So would an overlap: an export has no
 * record of an item that was inserted and deleted within its period, and the export before it may
 * have brought that item. */
#ifndef TOOLS_MIGRATE_DYNAMODB_ORDER_H
#define TOOLS_MIGRATE_DYNAMODB_ORDER_H

#include "tools/migrate/dynamodb/exports.h"
#include "tools/migrate/dynamodb/position.h"

/* Keeps the exports of one table. If they are of several, `name` chooses; it may be null. Returns
 * ERR_INVALID if that leaves no table or several. */
err_t order_choose_table(struct exports *all, struct bytes name, struct fail *fail) MUST_USE;
/* Gives the exports that follow the position, in the arena of `fail`. A table that has had nothing
 * begins with the latest full export. There are none if the table has had the latest of `all`.
 * Returns ERR_INVALID unless they bring it to the end of that one, and can all be imported. */
err_t order_exports(struct exports all, const struct position *p, bool overwrites,
                    struct exports *out, struct fail *fail) MUST_USE;
/* Returns a time as the manifests have it. */
const char *order_time_text(int64_t ms, struct arena *a);

#endif
