/* What is done to the shards' files on demand: checked, and put right. The shards' side is
 * server/parts/upkeep.h. */
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"

#include "cql/schema/index.h"
#include "server/admin/commands/directories.h"

/* --- verify, scrub ---------------------------------------------------------------------------- */

/* r->kept: {"names": [those to check], "tables": [what came of them]} */
struct checking {
    size_t next;
    bool heal, drop_damaged;
};

static void check_next(struct admin_request *r);

static void checked(struct admin_request *r)
{
    static const char *const counts[] = {"entries", "damaged", "leaves",     "leaves_wrong",
                                         "bytes",   "dropped", "heads_wrong"};
    struct checking *c = r->state;
    json_t *o = json_object();
    if (admin_refuse_failed(r)) {
        json_decref(o);
        return;
    }
    json_object_set(o, "name", json_array_get(json_object_get(r->kept, "names"), c->next++));
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++)
        json_object_set_new(o, counts[i], json_integer(admin_sum(r, counts[i])));
    json_array_append_new(json_object_get(r->kept, "tables"), o);
    check_next(r);
}

static void check_next(struct admin_request *r)
{
    const struct checking *c = r->state;
    json_t *name = json_array_get(json_object_get(r->kept, "names"), c->next);
    if (name)
        admin_ask_shards(r, ADMIN_CHECK,
                         json_pack("{s:O,s:b,s:b}", "table", name, "heal", (int)c->heal,
                                   "drop_damaged", (int)c->drop_damaged),
                         checked);
    else
        admin_answer(r, json_pack("{s:O}", "tables", json_object_get(r->kept, "tables")));
}

static void begin_checks(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        check_next(r);
}

static void sweep(struct admin_request *r)
{
    admin_ask_shards(r, ADMIN_SWEEP,
                     json_pack("{s:O}", "tables", json_object_get(r->kept, "names")), begin_checks);
}

static void check(struct admin_request *r, bool heal)
{
    if (!request_check_tables(r))
        return;
    struct checking *c = arena_new(&r->arena, struct checking);
    c->heal = heal;
    c->drop_damaged = heal && admin_flag(r, "drop_damaged");
    r->state = c;
    json_t *names = request_tables(r);
    r->kept = json_pack("{s:o,s:[]}", "names", names, "tables");
    if (c->drop_damaged)
        directories_hold_unreplicated(r, sweep);
    else
        sweep(r);
}

/* {"tables": [{"name": "keyspace.table", "entries", "damaged": of them, which cannot be read,
 * "leaves": of the hash tree, "leaves_wrong": of them, "bytes", "heads_wrong": of pieces}]}.
 * Arguments: keyspace, tables; all without. Changes nothing. */
void route_verify(struct admin_request *r)
{
    check(r, false);
}

/* The same; leaves that were wrong are right afterwards, and those with damaged entries differ from
 * every other replica's, so that a repair brings them back. Argument drop_damaged: they are dropped
 * ("dropped": how many), for tables without other replicas, of which nothing can be read that
 * passes such an entry. */
void route_scrub(struct admin_request *r)
{
    check(r, true);
}

/* --- upgradesstables -------------------------------------------------------------------------- */

static void packing_told(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_answer(r, json_pack("{s:I,s:I}", "bytes", admin_sum(r, "bytes"), "bytes_left",
                                  admin_sum(r, "bytes_left")));
}

/* Arguments: keyspace, tables; anew: all their rows are to be packed again. Answers at once, and is
 * asked again until nothing is left: {"bytes": of the tables, "bytes_left": of them, which are not
 * packed as they should be}. */
void route_upgradesstables(struct admin_request *r)
{
    if (request_check_tables(r))
        admin_ask_shards(
            r, ADMIN_PACK,
            json_pack("{s:o,s:b}", "tables", request_tables(r), "anew", (int)admin_flag(r, "anew")),
            packing_told);
}

/* --- rebuild_index ---------------------------------------------------------------------------- */

/* r->kept has the slots of the named indexes and views. */
static bool is_named(struct admin_request *r, const struct table *base, const struct index *view)
{
    (void)base;
    for (size_t i = 0; i < json_array_size(r->kept); i++)
        if (json_integer_value(json_array_get(r->kept, i)) == view->slot)
            return true;
    return false;
}

static void rebuild_entries(struct admin_request *r)
{
    admin_ask_shards(r, ADMIN_REBUILD_INDEX, json_pack("{s:O}", "slots", r->kept),
                     admin_answer_done);
}

/* Arguments: keyspace, table, indexes: their names, or those of views → {} when this node has made
 * their entries anew. New directories have begun by then: viewbuildstatus shows their progress. */
void route_rebuild_index(struct admin_request *r)
{
    const char *keyspace = admin_text(r, "keyspace"), *table = admin_text(r, "table");
    const char *const *names;
    size_t count = admin_list(r, "indexes", &names);
    if (keyspace == NULL || table == NULL || count == 0) {
        admin_refuse(r, 400, "a keyspace, a table and the names of indexes are required");
        return;
    }
    const struct schema *schema = control_view(r->admin->control)->schema;
    const struct table *t = schema_table(schema, bytes_str(keyspace), bytes_str(table));
    json_t *slots = json_array();
    for (size_t i = 0; i < count; i++) {
        const struct index *x = t ? table_index_named(t, bytes_str(names[i])) : NULL;
        if (x == NULL && t)
            x = table_view_entries(t, bytes_str(names[i]));
        if (x == NULL) {
            json_decref(slots);
            admin_refuse(r, 404, "%s.%s has no index %s", keyspace, table, names[i]);
            return;
        }
        json_array_append_new(slots, json_integer(x->slot));
    }
    r->kept = slots;
    directories_rebuild(r, is_named, rebuild_entries);
}

/* --- viewbuildstatus -------------------------------------------------------------------------- */

static void view_status(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_answer(r, json_incref(r->answers[0].result));
}

/* Arguments: keyspace, view → {"nodes": [{"address", "status"}]} */
void route_viewbuildstatus(struct admin_request *r)
{
    const char *keyspace = admin_text(r, "keyspace"), *view = admin_text(r, "view");
    if (keyspace == NULL || view == NULL)
        admin_refuse(r, 400, "a keyspace and a view are required");
    else
        admin_ask_shard(r, 0, ADMIN_VIEW_STATUS,
                        json_pack("{s:s,s:s}", "keyspace", keyspace, "view", view), view_status);
}
