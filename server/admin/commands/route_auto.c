/* Automatic repair: what shard 0 answers (server/repairer/admin_auto.c, where the JSON is laid
 * out), as it is. */
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"

void pass_on(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_answer(r, json_incref(r->answers[0].result));
}

/* ?units=true&keyspace=: admin_auto_status(). */
void route_autorepairstatus(struct admin_request *r)
{
    if (!request_check_tables(r))
        return;
    json_t *args = json_copy(r->args);
    json_object_set_new(args, "units", json_boolean(admin_flag(r, "units")));
    admin_ask_shard(r, 0, ADMIN_AUTO_STATUS, args, pass_on);
}

/* admin_auto_config(). */
void route_getautorepairconfig(struct admin_request *r)
{
    admin_ask_shard(r, 0, ADMIN_AUTO_CONFIG, NULL, pass_on);
}

/* POST {"name", "value"}: admin_auto_change(). */
void route_setautorepairconfig(struct admin_request *r)
{
    const char *name = admin_text(r, "name"), *value = admin_text(r, "value");
    if (name == NULL || value == NULL) {
        admin_refuse(r, 400, "name and value are required");
        return;
    }
    admin_ask_shard(r, 0, ADMIN_AUTO_CHANGE, json_pack("{s:s, s:s}", "name", name, "value", value),
                    pass_on);
}

/* POST {"action", "keyspace", "table", "primary"}: admin_auto_control(). */
void route_autorepair(struct admin_request *r)
{
    json_t *args = json_copy(r->args);
    json_object_set_new(args, "primary", json_boolean(admin_flag(r, "primary")));
    admin_ask_shard(r, 0, ADMIN_AUTO_CONTROL, args, pass_on);
}
