/* What is stored: written to disk, and told of. */
#include "cql/schema/rounds.h"
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"

bool request_check_tables(struct admin_request *r)
{
    const struct schema *s = control_view(r->admin->control)->schema;
    const char *ks = admin_text(r, "keyspace");
    const char *const *tables;
    size_t count = admin_list(r, "tables", &tables);
    if (ks && schema_keyspace(s, bytes_str(ks)) == NULL) {
        admin_refuse(r, 404, "Keyspace [%s] does not exist.", ks);
        return false;
    }
    for (size_t i = 0; i < count; i++)
        if (ks == NULL || schema_table(s, bytes_str(ks), bytes_str(tables[i])) == NULL) {
            admin_refuse(r, 404, "Unknown keyspace/cf pair (%s.%s)", ks ? ks : "", tables[i]);
            return false;
        }
    return true;
}

json_t *request_tables(struct admin_request *r)
{
    const struct schema *s = control_view(r->admin->control)->schema;
    const char *ks = admin_text(r, "keyspace"), *const * tables;
    size_t count = admin_list(r, "tables", &tables);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(list, json_sprintf("%s.%s", ks, tables[i]));
    const struct table *t;
    for (size_t i = 0; count == 0 && (t = schema_next_table(s, NULL, &i));)
        if (!table_is_made(t) && !table_is_reserved(t) &&
            (ks == NULL || bytes_equal_str(t->keyspace, ks)))
            json_array_append_new(
                list, json_sprintf("%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name)));
    return list;
}

/* keyspace=, tables=[…]: checked, but a shard has one memtable for all its tables: all of it is
 * written */
void route_flush(struct admin_request *r)
{
    if (request_check_tables(r))
        admin_ask_shards(r, ADMIN_FLUSH, NULL, admin_answer_done);
}

static void clients_listed(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    json_t *list = json_array();
    for (uint32_t i = 0; i < r->answers_count; i++)
        json_array_extend(list, r->answers[i].result);
    admin_answer(r, json_pack("{s:o}", "clients", list));
}

/* {"clients": [{"address": "ip:port", "protocol", "user", "keyspace", "requests", "driver_name",
 * "driver_version", "ready"}]} */
void route_clientstats(struct admin_request *r)
{
    admin_ask_shards(r, ADMIN_CLIENTS, NULL, clients_listed);
}
