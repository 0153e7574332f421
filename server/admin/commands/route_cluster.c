/* The cluster as this node sees it: its members, the ring, who holds what, what gossip tells. */
#include "server/admin/members.h"
#include "server/admin/route_tools.h"
#include "server/admin/view_names.h"

#include "cql/data/mutation.h"
#include "cql/data/streams.h"

/* --- ring ------------------------------------------------------------------------------------- */

const struct keyspace *common_keyspace(const struct schema *s, const char **note)
{
    const struct keyspace *found = NULL, *ks;
    *note = "";
    for (size_t i = 0; (ks = schema_next_keyspace(s, &i));) {
        if (ks->is_system || ks->is_virtual)
            continue;
        if (found && !replication_is_same(&found->replication, &ks->replication)) {
            *note = "Non-system keyspaces don't have the same replication settings, effective "
                    "ownership information is meaningless";
            return NULL;
        }
        found = ks;
    }
    return found ? found : schema_keyspace(s, bytes_str("system_traces"));
}

static json_t *load_of(const struct control *c, const struct uuid *id)
{
    struct bytes v = gossip_value(control_gossip(c), id, GOSSIP_LOAD);
    return v.n == 8 ? json_integer((json_int_t)load_be64(v.p)) : json_null();
}

/* Null unless the member has missed ranges: what becomes of them. */
static json_t *missed_json(struct admin_request *r, const struct shown_member *x)
{
    struct buf text = buf_in(&r->arena);
    if (!x->missed)
        return json_null();
    member_progress(r->admin->control, x, &text, NULL);
    return json_of(buf_bytes(&text));
}

json_t *troubles_json(const struct control *c, const struct uuid *id)
{
    json_t *o = json_object();
    struct troubles t;
    control_troubles_of(c, id, &t);
    for (enum trouble i = 0; i < TROUBLES_COUNT; i++)
        if (troubles_have(&t, i))
            json_object_set_new(o, trouble_name(i), json_of(bytes_str(t.of[i].cause)));
    return o;
}

static json_t *member_json(struct admin_request *r, const struct shown_member *x, bool with_tokens)
{
    const struct member *m = &x->m;
    json_t *o = json_pack(
        "{s:o,s:o,s:o,s:o,s:b,s:s,s:o,s:o,s:i,s:o,s:o}", "address", json_of_address(m->internode),
        "native_address", json_of_address(m->native), "dc", json_of(m->dc), "rack",
        json_of(m->rack), "up", (int)m->up, "state", member_state(x), "host_id",
        json_of_uuid(&m->host_id), "owns", x->owns < 0 ? json_null() : json_real(x->owns),
        "tokens_count", (int)x->tokens_count, "load_bytes", load_of(r->admin->control, &m->host_id),
        "missed", missed_json(r, x));
    json_object_set_new(o, "troubles", troubles_json(r->admin->control, &m->host_id));
    if (!with_tokens)
        return o;
    json_t *tokens = json_array();
    for (uint32_t k = 0; k < x->tokens_count; k++)
        json_array_append_new(tokens, json_sprintf("%lld", (long long)x->tokens[k].value));
    json_object_set_new(o, "tokens", tokens);
    return o;
}

static void note_pending_replication(struct admin_request *r, const struct keyspace *ks)
{
    if (ks && ks->asked.options.count)
        buf_printf(&r->note,
                   "The new replication of %.*s is not in effect yet: see nodetool netstats.",
                   BYTES_FMT(ks->name));
}

/* ?keyspace=&tokens=: {"nodes": [{"address": "ip:port", "native_address", "dc", "rack", "up",
 * "state", "host_id", "owns": 0 … replicas, null for one that joins, "tokens_count", "load_bytes":
 * null when unknown, "missed": text if it has missed ranges, else null, "troubles": {name: cause},
 * "tokens": ["…"] when asked for}], by datacenter; "effective": whether owns counts the replicas of
 * a keyspace, "note": why it does not} */
void route_ring(struct admin_request *r)
{
    const struct view *v = control_view(r->admin->control);
    const char *name = admin_text(r, "keyspace"), *note = "";
    const struct keyspace *ks =
        name ? schema_keyspace(v->schema, bytes_str(name)) : common_keyspace(v->schema, &note);
    if (name && ks == NULL) {
        admin_refuse(r, 404, "The keyspace %s, does not exist", name);
        return;
    }
    const struct view_keyspace *placed = ks ? view_keyspace(v, ks->name) : NULL;
    const struct placement *p = placed ? placed->placement : NULL;
    if (ks && p == NULL)
        note = "Ownership values for keyspaces with LocalStrategy are meaningless";
    note_pending_replication(r, ks);
    bool tokens = admin_flag(r, "tokens");
    uint32_t count;
    const struct shown_member *all = members_shown(r->admin->control, &r->arena, p, &count);
    json_t *nodes = json_array();
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(nodes, member_json(r, &all[i], tokens));
    admin_answer(
        r, json_pack("{s:o,s:b,s:s}", "nodes", nodes, "effective", (int)(p != NULL), "note", note));
}

/* --- describecluster -------------------------------------------------------------------------- */

/* Appends an address to the list of that name. */
static void add_to(json_t *lists, json_t *name, const struct member *m)
{
    const char *key = json_string_value(name);
    json_t *list = json_object_get(lists, key ? key : "?");
    if (list == NULL) {
        list = json_array();
        json_object_set_new(lists, key ? key : "?", list);
    }
    json_array_append_new(list, json_of_address(m->internode));
    json_decref(name);
}

static json_t *datacenters(const struct view *v)
{
    json_t *list = json_array();
    for (uint32_t d = 0; d < v->ring->dcs_count; d++) {
        int nodes = 0, down = 0;
        for (uint32_t i = 0; i < v->members_count; i++)
            if (bytes_equal(v->members[i].dc, v->ring->dcs[d].name)) {
                nodes++;
                down += !v->members[i].up;
            }
        json_array_append_new(list,
                              json_pack("{s:o,s:i,s:i}", "name", json_of(v->ring->dcs[d].name),
                                        "nodes", nodes, "down", down));
    }
    return list;
}

static const char *class_name(enum replication_class class)
{
    switch (class) {
    case REPLICATION_SIMPLE: return "SimpleStrategy";
    case REPLICATION_NETWORK_TOPOLOGY: return "NetworkTopologyStrategy";
    default: return "LocalStrategy";
    }
}

static json_t *keyspaces(const struct schema *s)
{
    json_t *list = json_array();
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(s, &i));) {
        const struct replication *r = keyspace_shown_replication(ks);
        if (ks->is_virtual)
            continue;
        json_t *options = json_object();
        if (r->class == REPLICATION_SIMPLE)
            json_object_set_new(options, "replication_factor", json_sprintf("%d", r->factor));
        for (size_t k = 0; r->class == REPLICATION_NETWORK_TOPOLOGY && k < r->dcs_count; k++) {
            json_t *dc = json_of(r->dcs[k].dc);
            json_object_set_new(options, json_string_value(dc),
                                json_sprintf("%d", r->dcs[k].factor));
            json_decref(dc);
        }
        json_array_append_new(list, json_pack("{s:o,s:s,s:o}", "name", json_of(ks->name), "class",
                                              class_name(r->class), "options", options));
    }
    return list;
}

/* {"name", "snitch", "dynamic_snitch": bool, "partitioner", "schema_versions": {uuid: ["ip:port"]},
 * "unreachable": ["ip:port"], "live", "joining", "moving", "leaving": n, "datacenters": [{"name",
 * "nodes", "down"}], "release_versions": {version: ["ip:port"]}, "versions": likewise of Helenus,
 * "keyspaces": [{"name", "class", "options": {name: text}}], "epoch"} */
void route_describecluster(struct admin_request *r)
{
    const struct control *c = r->admin->control;
    const struct node *n = r->admin->node;
    const struct view *v = control_view(c);
    json_t *versions = json_object(), *releases = json_object(), *unreachable = json_array();
    json_t *builds = json_object();
    int live = 0, joining = 0, leaving = 0, moving = 0;
    uint32_t count;
    const struct shown_member *all = members_shown(c, &r->arena, NULL, &count);
    for (uint32_t i = 0; i < count; i++) {
        const struct member *m = &all[i].m;
        const struct uuid *schema = &m->schema_version;
        if (m->up)
            add_to(versions, json_of_uuid(schema), m);
        else
            json_array_append_new(unreachable, json_of_address(m->internode));
        add_to(releases, json_of(m->release_version.n ? m->release_version : n->release_version),
               m);
        add_to(builds, m->version.n ? json_of(m->version) : json_string("unknown"), m);
        live += m->up;
        joining += all[i].joins;
        leaving += all[i].leaves;
        moving += all[i].moves;
    }
    admin_answer(r,
                 json_pack("{s:o,s:o,s:b,s:s,s:o,s:o,s:i,s:i,s:i,s:i,s:o,s:o,s:o,s:o,s:I}", "name",
                           json_of(n->cluster_name), "snitch", json_of(n->snitch), "dynamic_snitch",
                           (int)(n->coord_limits.dynamic_badness_threshold < 1e300), "partitioner",
                           "org.apache.cassandra.dht.Murmur3Partitioner", "schema_versions",
                           versions, "unreachable", unreachable, "live", live, "joining", joining,
                           "moving", moving, "leaving", leaving, "datacenters", datacenters(v),
                           "release_versions", releases, "versions", builds, "keyspaces",
                           keyspaces(v->schema), "epoch", (json_int_t)v->epoch));
}

/* --- gossipinfo, failuredetector -------------------------------------------------------------- */

static struct gossip_node *gossip_nodes(struct admin_request *r, size_t *count)
{
    const struct gossip *g = control_gossip(r->admin->control);
    *count = gossip_nodes_count(g);
    struct gossip_node *nodes = arena_array(&r->arena, struct gossip_node, *count + 1);
    for (size_t i = 0; i < *count; i++)
        nodes[i] = gossip_node_at(g, i, r->admin->now);
    return nodes;
}

/* control_gossip_json() */
void route_gossipinfo(struct admin_request *r)
{
    admin_answer(r, control_gossip_json(r->admin->control, r->admin->now));
}

/* {"nodes": [{"address": "ip:port", "up", "phi", "mean_interval_ms"}]}: of the others */
void route_failuredetector(struct admin_request *r)
{
    const struct gossip *g = control_gossip(r->admin->control);
    json_t *list = json_array();
    size_t count;
    const struct gossip_node *nodes = gossip_nodes(r, &count);
    for (size_t i = 0; i < count; i++) {
        const struct gossip_node *n = &nodes[i];
        if (n->is_self)
            continue;
        double phi = n->phi < 1e9 ? n->phi : 1e9; /* JSON knows no infinity */
        json_array_append_new(list,
                              json_pack("{s:o,s:b,s:f,s:f}", "address",
                                        json_of_address(gossip_address(g, &n->host_id)), "up",
                                        (int)n->up, "phi", phi, "mean_interval_ms",
                                        (double)gossip_mean_interval_us(g, &n->host_id) / 1000));
    }
    admin_answer(r, json_pack("{s:o}", "nodes", list));
}

/* {"seeds": ["ip:port"]}: but this node */
void route_getseeds(struct admin_request *r)
{
    const struct control_options *o = control_options(r->admin->control);
    json_t *list = json_array();
    for (size_t i = 0; i < o->seeds_count; i++)
        if (!address_equal(o->seeds[i], r->admin->node->internode))
            json_array_append_new(list, json_of_address(o->seeds[i]));
    admin_answer(r, json_pack("{s:o}", "seeds", list));
}

/* --- describering, getendpoints --------------------------------------------------------------- */

/* The placement of a keyspace that is told by its name; NULL after a refusal. */
static const struct placement *placement_of(struct admin_request *r, const char *name)
{
    const struct view *v = control_view(r->admin->control);
    if (name == NULL) {
        admin_refuse(r, 400, "keyspace is required");
        return NULL;
    }
    const struct keyspace *ks = schema_keyspace(v->schema, bytes_str(name));
    if (ks == NULL) {
        admin_refuse(r, 404, "Unknown keyspace '%s'", name);
        return NULL;
    }
    const struct view_keyspace *placed = view_keyspace(v, ks->name);
    if (placed == NULL || placed->placement == NULL)
        admin_refuse(r, 400, "%s is not replicated: every node has its own data in it", name);
    else
        note_pending_replication(r, ks);
    return placed ? placed->placement : NULL;
}

/* ?keyspace=: {"schema_version", "ranges": [{"start", "end": texts, "endpoints": [{"address",
 * "rpc_address": "ip:port", "dc", "rack"}]}]}, ascending */
void route_describering(struct admin_request *r)
{
    const struct view *v = control_view(r->admin->control);
    const struct placement *p = placement_of(r, admin_text(r, "keyspace"));
    if (p == NULL)
        return;
    const struct ring *ring = v->ring;
    json_t *ranges = json_array();
    for (uint32_t i = 0; i < ring->tokens_count; i++) {
        json_t *endpoints = json_array();
        for (uint16_t k = 0; k < p->counts[i]; k++) {
            const struct member *m = &v->members[p->nodes[(size_t)i * p->width + k]];
            json_array_append_new(endpoints, json_pack("{s:o,s:o,s:o,s:o}", "address",
                                                       json_of_address(m->internode), "rpc_address",
                                                       json_of_address(m->native), "dc",
                                                       json_of(m->dc), "rack", json_of(m->rack)));
        }
        long long start = ring->tokens[i ? i - 1 : ring->tokens_count - 1].token.value;
        json_array_append_new(
            ranges, json_pack("{s:o,s:o,s:o}", "start", json_sprintf("%lld", start), "end",
                              json_sprintf("%lld", (long long)ring->tokens[i].token.value),
                              "endpoints", endpoints));
    }
    admin_answer(r, json_pack("{s:o,s:o}", "schema_version", json_of_uuid(view_schema_version(v)),
                              "ranges", ranges));
}

/* Parses a key as a user types it: "a", or "a:b" where it has several columns. It is the partition
 * key of the table, or of mv if that is not NULL. Sets *parts to the values that it gives to the
 * table's partition key, or to NULL if it lacks some of them. */
static err_t key_of_text(const struct table *t, const struct mview *mv, const char *text,
                         struct arena *a, struct bytes **parts, struct fail *fail)
{
    uint16_t count = mv ? mv->pk_count : t->pk_count, given = 0;
    struct bytes *values = arena_array(a, struct bytes, t->pk_count);
    struct bytes rest = bytes_str(text), value;
    for (uint16_t i = 0; i < count; i++) {
        const struct column *c = mv ? table_column_by_id(t, mv->columns[i].id) : table_pk(t, i);
        const uint8_t *colon = i + 1 < count ? memchr(rest.p, ':', rest.n) : NULL;
        size_t n = colon ? (size_t)(colon - rest.p) : rest.n;
        if (i + 1 < count && colon == NULL)
            return fail_set(fail, ERR_INVALID, "the key must have %u parts, separated by ':'",
                            count);
        TRY(type_from_text(c->type, bytes_of(rest.p, n), a, &value, fail));
        if (value.n > UINT16_MAX)
            return fail_set(fail, ERR_INVALID, "a part of a key may have at most %d bytes",
                            UINT16_MAX);
        if (c->kind == COLUMN_PARTITION_KEY) {
            values[c->position] = value;
            given++;
        }
        rest = bytes_skip(rest, n + (colon != NULL));
    }
    if (t->kind == TABLE_KIND_CHANGE_LOG)
        values[0] = stream_key_of_id(values[0], arena_alloc(a, STREAM_ID_BYTES));
    *parts = given == t->pk_count ? values : NULL;
    return OK;
}

/* Answers for a partition of a view whose rows can belong to any partition of the base table. */
static void answer_all_replicas(struct admin_request *r, const struct placement *p,
                                const struct mview *mv)
{
    const struct view *v = control_view(r->admin->control);
    bool *is_replica = arena_zalloc(&r->arena, v->members_count, sizeof *is_replica);
    json_t *list = json_array();
    for (uint32_t i = 0; i < p->ring->tokens_count; i++)
        for (uint16_t k = 0; k < p->counts[i]; k++)
            is_replica[p->nodes[(size_t)i * p->width + k]] = true;
    for (size_t i = 0; i < v->members_count; i++)
        if (is_replica[i])
            json_array_append_new(list, json_of_address(v->members[i].internode));
    view_names_note(r, mv, "any replica of that table can have rows with this key");
    admin_answer(r, json_pack("{s:o}", "endpoints", list));
}

/* ?keyspace=&table=&key=: {"endpoints": ["ip:port"], "token": text}, the first replica first. The
 * key of a materialized view has a token only if it contains the base table's partition key. */
void route_getendpoints(struct admin_request *r)
{
    const struct view *v = control_view(r->admin->control);
    const char *ks = admin_text(r, "keyspace"), *name = admin_text(r, "table"),
               *key = admin_text(r, "key");
    const struct placement *p = placement_of(r, ks);
    if (p == NULL)
        return;
    const struct mview *mv = name ? schema_view(v->schema, bytes_str(ks), bytes_str(name)) : NULL;
    const struct table *t =
        name ? schema_table(v->schema, bytes_str(ks), mv ? mv->base : bytes_str(name)) : NULL;
    if (t == NULL || key == NULL) {
        admin_refuse(r, t ? 400 : 404,
                     t ? "key is required" : "Unknown table '%s' in keyspace '%s'",
                     name ? name : "", ks);
        return;
    }
    struct fail fail = {.arena = &r->arena};
    struct buf pk = buf_in(&r->arena);
    struct bytes *parts = NULL;
    err_t err = key_of_text(t, mv, key, &r->arena, &parts, &fail);
    if (err != OK) {
        admin_refuse_err(r, ERR_INVALID, fail.message);
        return;
    }
    if (parts == NULL) {
        answer_all_replicas(r, p, mv);
        return;
    }
    pk_encode(&pk, parts, t->pk_count);
    struct token token = token_of_key(buf_bytes(&pk));
    uint16_t count;
    const uint16_t *nodes = placement_replicas(p, token, &count);
    json_t *list = json_array();
    for (uint16_t i = 0; i < count; i++)
        json_array_append_new(list, json_of_address(v->members[nodes[i]].internode));
    admin_answer(r, json_pack("{s:o,s:o}", "endpoints", list, "token",
                              json_sprintf("%lld", (long long)token.value)));
}
