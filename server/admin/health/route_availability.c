/* The consistency levels that can be met now, and the nodes that can be stopped: for the web page
 * and for nodetool canstop. Keyspaces with the same placement are judged once. */
#include "cql/access/cidr.h"
#include "cql/data/consistency.h"
#include "server/admin/health/availability.h"
#include "server/admin/route_tools.h"

/* After so many ranges the request lets gossip have the thread. */
enum { RANGES_PER_TURN = 20000 };

struct group {
    struct group *next;
    const struct keyspace *ks;
    json_t *shown;   /* belongs to the answer */
    bool is_altered; /* one of its keyspaces waits for another replication */
};

struct inquiry {
    struct view *view;
    member_number *stopping;
    struct group *groups; /* those that are not judged yet */
};

static const struct placement *placement_in(const struct view *v, const struct keyspace *ks)
{
    const struct view_keyspace *k = v ? view_keyspace(v, ks->name) : NULL;
    return k ? k->placement : NULL;
}

static json_t *levels_json(uint32_t unmet)
{
    static const enum consistency levels[] = {
        CL_LOCAL_ONE, CL_LOCAL_QUORUM, CL_LOCAL_SERIAL, CL_ONE,         CL_TWO,
        CL_THREE,     CL_QUORUM,       CL_SERIAL,       CL_EACH_QUORUM, CL_ALL};
    json_t *o = json_object();
    for (size_t i = 0; i < sizeof levels / sizeof *levels; i++)
        json_object_set_new(o, consistency_name(levels[i]),
                            json_boolean(!(unmet >> levels[i] & 1)));
    return o;
}

static void add_needed(const struct view *v, struct availability found, json_t *needed)
{
    char address[ADDRESS_TEXT_MAX];
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        if (!found.is_needed[i])
            continue;
        address_format(m->internode, address);
        json_object_set_new(needed, address, json_of_uuid(&m->host_id));
    }
}

/* A change that is under way may yet give the keyspaces more replicas, so nothing is said then. */
static json_t *always_needed_json(const struct inquiry *q, const struct group *g,
                                  struct availability found, struct arena *a)
{
    const struct view *v = q->view;
    json_t *reasons = json_object();
    if (g->is_altered || v->next || v->ring_after || v->missed.count)
        return reasons;
    for (const member_number *number = q->stopping; *number != MEMBER_NONE; number++) {
        const struct member *m = view_member(v, *number);
        char address[ADDRESS_TEXT_MAX];
        struct buf why = buf_in(a);
        if (!found.is_always_needed[m - v->members])
            continue;
        address_format(m->internode, address);
        availability_put_replication(&why, v, &g->ks->replication, m->dc);
        json_object_set_new(reasons, address, json_of(buf_bytes(&why)));
    }
    return reasons;
}

static void judge(const struct inquiry *q, const struct group *g, struct arena *a)
{
    const struct view *v = q->view;
    const struct replication *r = &g->ks->replication;
    struct availability found = availability_of(v, g->ks, q->stopping, a);
    json_t *dcs = json_array(), *needed = json_object();
    for (uint32_t i = 0; i < v->ring->dcs_count; i++) {
        struct bytes dc = v->ring->dcs[i].name;
        int32_t factor = replication_factor_of_dc(r, dc);
        json_array_append_new(dcs, json_pack("{s:o,s:i,s:o}", "dc", json_of(dc), "factor", factor,
                                             "levels", levels_json(found.dcs[i].unmet)));
    }
    add_needed(v, found, needed);
    /* Replicas that are still streaming may begin to count while the node is stopped. */
    if (placement_in(v->next, g->ks))
        add_needed(v->next, availability_of(v->next, g->ks, q->stopping, a), needed);
    json_object_update_new(g->shown,
                           json_pack("{s:b,s:o,s:o,s:o}", "simple", r->class == REPLICATION_SIMPLE,
                                     "dcs", dcs, "needed", needed, "always_needed",
                                     always_needed_json(q, g, found, a)));
}

static void judge_groups(struct admin_request *r)
{
    struct inquiry *q = r->state;
    for (uint32_t ranges = 0; q->groups && ranges < RANGES_PER_TURN; q->groups = q->groups->next) {
        judge(q, q->groups, &r->arena);
        ranges += q->view->ring->tokens_count;
    }
    if (q->groups)
        admin_sleep(r, (struct mono_us){r->admin->now.mono.us + 1}, judge_groups);
    else
        admin_answer(r, json_incref(kept(r)));
}

static void add_keyspace(struct admin_request *r, const struct keyspace *ks)
{
    struct inquiry *q = r->state;
    const struct view *v = q->view;
    const struct placement *now = placement_in(v, ks), *next = placement_in(v->next, ks);
    struct group *g = q->groups;
    if (now == NULL) /* every node has its own copy */
        return;
    while (g && (placement_in(v, g->ks) != now || placement_in(v->next, g->ks) != next))
        g = g->next;
    if (g == NULL) {
        g = arena_new(&r->arena, struct group);
        *g = (struct group){.next = q->groups, .ks = ks, .shown = json_pack("{s:[]}", "keyspaces")};
        q->groups = g;
        json_array_append_new(json_object_get(kept(r), "groups"), g->shown);
    }
    g->is_altered |= keyspace_shown_replication(ks) != &ks->replication;
    json_array_append_new(json_object_get(g->shown, "keyspaces"), json_of(ks->name));
}

static bool choose_keyspaces(struct admin_request *r, const struct schema *schema)
{
    const char *const *names;
    const struct keyspace *ks;
    size_t count = admin_list(r, "keyspaces", &names);
    for (size_t i = 0; count == 0 && (ks = schema_next_keyspace(schema, &i));)
        if (!ks->is_system)
            add_keyspace(r, ks);
    for (size_t i = 0; i < count; i++) {
        if ((ks = schema_keyspace(schema, bytes_str(names[i]))) == NULL) {
            admin_refuse(r, 404, "Keyspace [%s] does not exist.", names[i]);
            return false;
        }
        add_keyspace(r, ks);
    }
    return true;
}

/* Returns NULL unless exactly one member has that IP address, or that address and port. */
static const struct member *member_at(const struct view *v, const char *text)
{
    const struct member *found = NULL;
    struct cidr c = cidr_of_text(text);
    char address[ADDRESS_TEXT_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->members_count; i++) {
        struct address a = v->members[i].internode;
        address_format(a, address);
        if (strcmp(address, text) == 0 ||
            (c.ip_bytes && bytes_equal(bytes_of(a.ip, a.ip_bytes), bytes_of(c.ip, c.ip_bytes)))) {
            found = &v->members[i];
            count++;
        }
    }
    return count == 1 ? found : NULL;
}

static void release_view(struct admin_request *r)
{
    view_unref(((struct inquiry *)r->state)->view);
}

static void inquire(struct admin_request *r, const char *const *nodes, size_t count)
{
    struct inquiry *q = r->state = arena_new(&r->arena, struct inquiry);
    q->view = view_ref(control_view(r->admin->control));
    q->stopping = arena_array(&r->arena, member_number, count + 1);
    r->clean_up = release_view;
    keep(r, json_pack("{s:[],s:[]}", "groups", "stopping"));
    for (size_t i = 0; i < count; i++) {
        const struct member *m = member_at(q->view->next ? q->view->next : q->view, nodes[i]);
        if (m == NULL) {
            admin_refuse(
                r, 404,
                "%s does not identify a node: give an address as nodetool -pp status shows it",
                nodes[i]);
            return;
        }
        q->stopping[i] = m->number;
        json_array_append_new(json_object_get(kept(r), "stopping"), json_of_address(m->internode));
    }
    if (choose_keyspaces(r, q->view->schema))
        judge_groups(r);
}

/* keyspaces: by default those of users → {"groups": [{"keyspaces": [names], "simple": true for
 * SimpleStrategy, "dcs": [{"dc", "factor", "levels": {name: true if it can be met}}], "needed":
 * {"ip:port": host ID} of the nodes without which LOCAL_QUORUM fails}]} */
void route_availability(struct admin_request *r)
{
    inquire(r, NULL, 0);
}

/* Likewise, if `nodes` (by default this one) were stopped. "stopping" lists them as "ip:port". They
 * can be stopped together if no group needs one of them. A group's "always_needed" is {"ip:port":
 * reason} of those that it would need even if all nodes were healthy. The reason describes the
 * replication, as availability_put_replication() does. */
void route_canstop(struct admin_request *r)
{
    char own[ADDRESS_TEXT_MAX];
    const char *const *nodes, *self = own;
    size_t count = admin_list(r, "nodes", &nodes);
    address_format(r->admin->node->internode, own);
    inquire(r, count ? nodes : &self, count ? count : 1);
}
