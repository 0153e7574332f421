/* Materialized views in the arguments of admin commands.
 *
 * A view has no rows of its own: its entries are stored with the rows of its base table. Before a
 * route runs, the name of a view is therefore replaced with that of its base table. If the command
 * would write or delete rows of that table, it is refused instead. */
#ifndef SERVER_ADMIN_VIEW_NAMES_H
#define SERVER_ADMIN_VIEW_NAMES_H

#include "server/admin/admin.h"

/* Replaces the views in r->args, and says so in r->note. False if the request has been refused.
 * Unknown names are left for the route to refuse. */
bool view_names_resolve(struct admin_request *r);
/* Adds a sentence to r->note: the view is stored with its base table, "so <consequence>". */
void view_names_note(struct admin_request *r, const struct mview *v, const char *consequence);
/* Returns the message with which a command refuses a view, in the arena. */
const char *view_names_refusal(const struct mview *v, struct arena *a);

#endif
