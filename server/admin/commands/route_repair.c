/* Repair: what shard 0's repairer answers (server/repairer/admin_repair.c, where the JSON is laid
 * out), as it is. */
#include "server/admin/route_tools.h"

/* Numbers of a query are texts. */
static json_t *with_numbers(struct admin_request *r)
{
    static const char *const names[] = {"command", "since"};
    json_t *args = json_copy(r->args);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        int64_t n;
        if (!admin_number(r, names[i], 0, 0, INT64_MAX, &n)) {
            json_decref(args);
            return NULL;
        }
        json_object_set_new(args, names[i], json_integer(n));
    }
    if (json_object_get(r->args, "all"))
        json_object_set_new(args, "all", json_boolean(admin_flag(r, "all")));
    return args;
}

static void ask_repairer(struct admin_request *r, enum admin_call_kind call)
{
    json_t *args = with_numbers(r);
    if (args)
        admin_ask_shard(r, 0, call, args, pass_on);
}

/* POST {"keyspace", "tables", "options"}: admin_repair_start(). Answers at once; what becomes of it
 * is asked for with repair_status. */
void route_repair(struct admin_request *r)
{
    ask_repairer(r, ADMIN_REPAIR_START);
}

/* ?command=N&since=LINE: admin_repair_status(). */
void route_repair_status(struct admin_request *r)
{
    ask_repairer(r, ADMIN_REPAIR_STATUS);
}

static void listed(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    json_t *o = json_incref(r->answers[0].result);
    json_object_set_new(o, "address", json_of_address(r->admin->node->internode));
    admin_answer(r, o);
}

/* admin_repair_list(), and "address": "ip:port", this node's. */
void route_repair_list(struct admin_request *r)
{
    admin_ask_shard(r, 0, ADMIN_REPAIR_LIST, NULL, listed);
}

/* POST {"command": N}, {"id": uuid} or {"all": true}: admin_repair_cancel(). */
void route_repair_cancel(struct admin_request *r)
{
    ask_repairer(r, ADMIN_REPAIR_CANCEL);
}
