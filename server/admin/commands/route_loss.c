/* Going on without rows that only a damaged file held. */
#include "server/admin/commands/directories.h"
#include "server/admin/route_tools.h"

static void accept_loss(struct admin_request *r)
{
    admin_ask_shards(r, ADMIN_ACCEPT_LOSS, NULL, admin_answer_done);
}

/* {}: tables are read again whose rows a damaged file held, and no other node. */
void route_acceptloss(struct admin_request *r)
{
    directories_hold_unreplicated(r, accept_loss);
}
