/* The page: its three files, built into the program, and what it shows. */
#include "cql/schema/table_label.h"
#include "server/admin/dashboard/hour.h"
#include "server/admin/health/health.h"
#include "server/admin/members.h"
#include "server/admin/route_tools.h"

/* Generated: see tools/cmake/Embed.cmake. */
extern const uint8_t page_html[], page_css[], page_js[];
extern const size_t page_html_bytes, page_css_bytes, page_js_bytes;

void route_page(struct admin_request *r)
{
    buf_put(&r->body, page_html, page_html_bytes);
    admin_answer_text(r, 200, "text/html; charset=utf-8");
}

void route_page_style(struct admin_request *r)
{
    buf_put(&r->body, page_css, page_css_bytes);
    admin_answer_text(r, 200, "text/css; charset=utf-8");
}

void route_page_script(struct admin_request *r)
{
    buf_put(&r->body, page_js, page_js_bytes);
    admin_answer_text(r, 200, "text/javascript; charset=utf-8");
}

/* POST → {}. It changes nothing: the page uses it to check an operator's credentials, which it then
 * sends with each command. */
void route_login(struct admin_request *r)
{
    admin_answer(r, json_object());
}

static json_t *member_json(const struct admin *a, const struct shown_member *x)
{
    const struct member *m = &x->m;
    bool self = m->number == metadata_self(control_metadata(a->control));
    int64_t us;
    bool clock =
        !self && common_time_behind_us(control_time(a->control), a->now.mono, m->internode, &us);
    bool since = !m->up && m->down_since.us;
    struct buf progress = {0};
    if (member_is_changing(x))
        member_progress(a->control, x, &progress, NULL);
    json_t *o = json_pack(
        "{s:o,s:o,s:o,s:o,s:b,s:b,s:o,s:f,s:o,s:i,s:b,s:s,s:o}", "host_id",
        json_of_uuid(&m->host_id), "address", json_of_ip(m->internode), "dc", json_of(m->dc),
        "rack", json_of(m->rack), "up", (int)m->up, "self", (int)self, "down_s",
        since ? json_integer((a->now.mono.us - m->down_since.us) / 1000000) : json_null(), "share",
        x->owns < 0 ? 0.0 : 100 * x->owns, "clock_behind_s",
        clock ? json_real((double)us / 1e6) : json_null(), "tokens", (int)x->tokens_count,
        "schema_agrees",
        (int)(self ||
              uuid_equal(&m->schema_version, view_schema_version(control_view(a->control)))),
        "state", member_state(x), "progress", json_of(buf_bytes(&progress)));
    double done = member_fraction_done(a->control, x);
    json_object_set_new(o, "fraction", done < 0 ? json_null() : json_real(done));
    buf_free(&progress);
    return o;
}

static json_t *bytes_told(const struct control *c, const struct member *m, enum gossip_key key)
{
    struct bytes v = gossip_value(control_gossip(c), &m->host_id, key);
    return v.n == 8 ? json_integer((json_int_t)load_be64(v.p)) : json_null();
}

/* What the member says of itself. */
static json_t *told_json(const struct control *c, const struct member *m)
{
    json_t *vitals = hour_vitals_of(c, &m->host_id);
    return json_pack("{s:o,s:o,s:o,s:o?,s:o}", "version", json_of(m->version), "load_bytes",
                     bytes_told(c, m, GOSSIP_LOAD), "free_bytes", bytes_told(c, m, GOSSIP_ROOM),
                     "vitals", vitals, "troubles", troubles_json(c, &m->host_id));
}

/* Returns the effective ownership of each member in ks, in percent and in the order of
 * members_shown(). Returns NULL if ks is NULL or has no placement. */
static json_t *owns_json(struct admin_request *r, const struct keyspace *ks)
{
    const struct control *c = r->admin->control;
    const struct view_keyspace *placed = ks ? view_keyspace(control_view(c), ks->name) : NULL;
    if (placed == NULL || placed->placement == NULL)
        return NULL;
    uint32_t count;
    const struct shown_member *all = members_shown(c, &r->arena, placed->placement, &count);
    json_t *owns = json_array();
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(owns, all[i].owns < 0 ? json_null() : json_real(100 * all[i].owns));
    return owns;
}

static void add_ownership(struct admin_request *r, const struct keyspace *ks, json_t *list)
{
    json_t *owns = owns_json(r, ks);
    if (owns)
        json_array_append_new(list,
                              json_pack("{s:o,s:o}", "keyspace", json_of(ks->name), "owns", owns));
}

static bool is_stored_here(const struct view *v, const struct keyspace *ks)
{
    const struct view_keyspace *k = view_keyspace(v, ks->name);
    return k && k->placement && placement_next_own(k->placement, v->self, &(struct own_piece){0});
}

/* One entry for each distinct replication among the user keyspaces. Those that this node stores
 * come first, because the page opens on the first entry. Without any user keyspace, the entry is
 * that of the keyspace which `nodetool status` uses. */
static json_t *ownership_json(struct admin_request *r)
{
    enum { REPLICATIONS_SHOWN = 8 };
    const struct view *v = control_view(r->admin->control);
    const struct schema *schema = v->schema;
    const struct keyspace *shown[REPLICATIONS_SHOWN], *ks;
    const char *note;
    json_t *list = json_array();
    size_t count = 0;
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; count < REPLICATIONS_SHOWN && (ks = schema_next_keyspace(schema, &i));) {
            bool skip = ks->is_system || ks->is_virtual;
            for (size_t k = 0; k < count && !skip; k++)
                skip = replication_is_same(&shown[k]->replication, &ks->replication);
            if (skip || (pass == 0 && !is_stored_here(v, ks)))
                continue;
            shown[count++] = ks;
            add_ownership(r, ks, list);
        }
    if (count == 0)
        add_ownership(r, common_keyspace(schema, &note), list);
    return list;
}

static json_t *members_json(struct admin_request *r)
{
    const struct control *c = r->admin->control;
    const char *note;
    json_t *list = json_array(),
           *owns = owns_json(r, common_keyspace(control_view(c)->schema, &note));
    uint32_t count;
    const struct shown_member *all = members_shown(c, &r->arena, NULL, &count);
    for (uint32_t i = 0; i < count; i++) {
        json_t *o = member_json(r->admin, &all[i]);
        json_object_update_new(o, told_json(c, &all[i].m));
        json_object_set(o, "owns", owns ? json_array_get(owns, i) : json_null());
        json_array_append_new(list, o);
    }
    json_decref(owns);
    return list;
}

static json_t *tables_json(const struct admin *a, const struct snapshot *s)
{
    const struct schema *schema = control_view(a->control)->schema;
    json_t *list = json_array();
    for (uint32_t i = 0; i < s->tables_count; i++) {
        const struct snapshot_table *t = &s->tables[i];
        struct bytes name = table_shown_name(schema, t->keyspace, t->name);
        json_array_append_new(list, json_pack("[o,o,I,I,I]", json_of(t->keyspace), json_of(name),
                                              (json_int_t)t->numbers[FIGURE_reads],
                                              (json_int_t)t->numbers[FIGURE_writes],
                                              (json_int_t)t->numbers[FIGURE_disk_bytes]));
    }
    return list;
}

static json_t *labels_json(struct admin_request *r)
{
    const struct schema *schema = control_view(r->admin->control)->schema;
    const struct table *t;
    json_t *labels = json_object();
    for (size_t i = 0; (t = schema_next_table(schema, NULL, &i));) {
        if (table_traits(t)->is_visible)
            continue;
        struct bytes name =
            arena_printf(&r->arena, "%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
        json_object_set_new(labels, arena_cstr(&r->arena, name),
                            json_of(table_label(t, &r->arena)));
    }
    return labels;
}

static void overview_answer(struct admin_request *r)
{
    const struct admin *a = r->admin;
    const struct snapshot *s = r->state;
    const struct node *n = a->node;
    admin_answer(
        r, json_pack("{s:o,s:o,s:o,s:o,s:o,s:I,s:I,s:I,s:I,s:I,s:I,s:o,s:O,s:o,s:o,s:o,s:o,s:o}",
                     "cluster", json_of(n->cluster_name), "address", json_of_ip(n->internode), "dc",
                     json_of(n->data_center), "rack", json_of(n->rack), "version",
                     json_of(n->product_version), "now_s", (json_int_t)wall_s(a->now.wall),
                     "uptime_s", (json_int_t)((a->now.mono.us - a->started.us) / 1000000),
                     "rss_bytes", (json_int_t)s->process.rss_bytes, "level_bytes",
                     (json_int_t)store_stats_load(&s->shards.store), "disk_free_bytes",
                     (json_int_t)s->process.disk_free_bytes, "connections",
                     (json_int_t)s->shards.sessions, "members", members_json(r), "repair", s->ages,
                     "health", health_judge(a, s, NULL, NULL), "history", hour_json(a), "tables",
                     tables_json(a, s), "ownership", ownership_json(r), "labels", labels_json(r)));
}

/* What the page shows: "members": [{"host_id", "address", "dc", "rack", "up", "self", "down_s",
 * "share": percent of the tokens, "owns": percent as in `nodetool status`, or null,
 * "clock_behind_s", "tokens", "schema_agrees", "troubles": {name: cause}, "state": "NORMAL",
 * "JOINING", "LEAVING", "LEFT" or "MOVING", "progress": how far that is, "fraction": of a join,
 * from 0 to 1, "version", "load_bytes", "free_bytes", "vitals": see hour.h; each null where there
 * is none}], "repair": as ADMIN_REPAIR_AGES, "health": as health_judge(), "history": as
 * hour_json(), "tables": [[keyspace, name, reads, writes: as a replica, since the start, bytes on
 * disk]], "ownership": [{"keyspace", "owns": [percent as in `nodetool status KEYSPACE`, or null,
 * for each member]}], "labels": {"keyspace.table": table_label()} of the hidden tables, and the
 * node itself. */
void route_overview(struct admin_request *r)
{
    snapshot_take(r, SNAPSHOT_TABLES | SNAPSHOT_HEALTH | SNAPSHOT_GRACELESS, overview_answer);
}

static void activity_answer(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    json_t *shards = json_array();
    struct buf placed = buf_in(&r->arena);
    const char *action;
    for (uint32_t i = 0; i < r->answers_count; i++)
        json_array_append(shards, r->answers[i].result);
    bool places = places_progress(r->admin->control, &placed, &action);
    admin_answer(r, json_pack("{s:o,s:O,s:o,s:b}", "shards", shards, "repairs", kept(r),
                              "replication", json_of(places ? buf_bytes(&placed) : BYTES_NULL),
                              "has_roles", (int)r->admin->node->access.authenticates));
}

static void repairs_listed(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    json_t *listed = r->answers[0].result, *running = json_array(), *one;
    size_t i;
    json_array_foreach(json_object_get(listed, "repairs"), i, one)
    {
        if (json_is_null(json_object_get(one, "ended_ms")))
            json_array_append(running, one);
    }
    keep(r,
         json_pack("{s:o,s:O?}", "own", running, "sessions", json_object_get(listed, "sessions")));
    admin_ask_shards(r, ADMIN_ACTIVITY, NULL, activity_answer);
}

/* The rest of it: {"shards": [as admin_activity()], "repairs": {"own": those that run, "sessions":
 * both as ADMIN_REPAIR_LIST}, "replication": how far a change of it is, or null, "has_roles": true
 * if operators log in with a password} */
void route_activity(struct admin_request *r)
{
    admin_ask_shard(r, 0, ADMIN_REPAIR_LIST, NULL, repairs_listed);
}
