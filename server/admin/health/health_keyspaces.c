/* The health checks that tell whether requests can meet their consistency levels. README.md has the
 * rules. */
#include "cql/schema/automatic_replication.h"
#include "server/admin/health/availability.h"
#include "server/admin/health/health_priv.h"
#include "server/coord/replicas.h"

/* So many requests must have failed as Unavailable before health reports them. */
enum { UNAVAILABLE_MANY = 3 };

struct keyspaces {
    struct judge *j;
    const struct view *v;
    struct arena arena;
    struct map judged; /* the address of a placement → struct availability */
    json_t *lost;      /* for health_lost_quorums(), which has no judge */
};

/* Returns NULL if every node has its own copy of the keyspace. Keyspaces with the same placement
 * are judged once. */
static const struct availability *availability(struct keyspaces *k, const struct keyspace *ks)
{
    static const member_number nobody = MEMBER_NONE;
    const struct view_keyspace *placed = view_keyspace(k->v, ks->name);
    if (placed == NULL || placed->placement == NULL)
        return NULL;
    struct bytes key = bytes_of(&placed->placement, sizeof placed->placement);
    struct availability *found = map_get(&k->judged, key);
    if (found == NULL) {
        found = arena_new(&k->arena, struct availability);
        *found = availability_of(k->v, ks, &nobody, &k->arena);
        map_put(&k->judged, key, found);
    }
    return found;
}

static struct bytes replication_text(struct keyspaces *k, const struct keyspace *ks,
                                     struct bytes dc)
{
    struct buf text = buf_in(&k->arena);
    availability_put_replication(&text, k->v, &ks->replication, dc);
    return buf_bytes(&text);
}

static const char *replication_advice(const struct view *v, const struct replication *r)
{
    if (r->class == REPLICATION_SIMPLE && v->ring->dcs_count > 1)
        return "Alter the keyspace to NetworkTopologyStrategy, with a replication factor for each "
               "datacenter. Until then, use consistency levels that are not LOCAL";
    return "Add nodes to that datacenter, or lower the replication factor: consistency levels "
           "count replicas that do not exist";
}

/* --- Replication that does not fit the cluster ------------------------------------------------ */

/* A single node is usually a development setup that runs the schema of a production cluster, so it
 * only gets a note. If its requests fail, requests_unavailable warns. */
static void note_short(struct keyspaces *k, const struct keyspace *ks, json_t *text)
{
    note(k->j, view_is_alone(k->v) ? HEALTH_OK : HEALTH_WARN, ITEM_replication_short, text,
         replication_advice(k->v, &ks->replication));
}

static bool lacks_nodes(const struct view *v, const struct replication_dc *wanted)
{
    const struct ring_dc *dc = ring_dc(v->ring, wanted->dc);
    return (dc ? (int32_t)dc->nodes_count : 0) < wanted->factor;
}

static void judge_factors(struct keyspaces *k, const struct keyspace *ks)
{
    for (size_t d = 0; d < ks->replication.dcs_count; d++) {
        const struct replication_dc *wanted = &ks->replication.dcs[d];
        if (!lacks_nodes(k->v, wanted))
            continue;
        struct bytes why = replication_text(k, ks, wanted->dc);
        note_short(k, ks, json_sprintf("keyspace %.*s %.*s", BYTES_FMT(ks->name), BYTES_FMT(why)));
    }
}

static void judge_simple_strategy(struct keyspaces *k, const struct keyspace *ks)
{
    const struct availability *found = availability(k, ks);
    for (uint32_t d = 0; found && d < k->v->ring->dcs_count; d++) {
        struct bytes dc = k->v->ring->dcs[d].name;
        if (!(found->dcs[d].never_met & bit(CL_LOCAL_QUORUM)))
            continue;
        struct bytes why = replication_text(k, ks, dc);
        note_short(k, ks,
                   json_sprintf("LOCAL_QUORUM fails in datacenter %.*s even with all nodes up: "
                                "keyspace %.*s %.*s",
                                BYTES_FMT(dc), BYTES_FMT(ks->name), BYTES_FMT(why)));
    }
}

static bool has_items(const struct schema *s, const struct keyspace *ks)
{
    const struct table *t;
    for (size_t i = 0; s->marks & SCHEMA_HAS_ITEMS && (t = schema_next_table(s, ks, &i));)
        if (t->kind == TABLE_KIND_ITEMS)
            return true;
    return false;
}

/* A client of CQL names the replication that it wants. DynamoDB's API cannot even show it. */
static void judge_single_replica(struct keyspaces *k, const struct keyspace *ks)
{
    if (k->v->ring->nodes_count < 2 ||
        replication_factor_total(keyspace_shown_replication(ks)) != 1 ||
        !has_items(k->v->schema, ks))
        return;
    note(k->j, HEALTH_WARN, ITEM_single_replica,
         json_sprintf("keyspace %.*s has one replica in a cluster of %u nodes: the loss of a node "
                      "loses items",
                      BYTES_FMT(ks->name), k->v->ring->nodes_count),
         automatic_replication_of(ks)
             ? "Add nodes to its datacenter and start those that are down, or alter the keyspace "
               "to have replicas in other datacenters"
             : "Raise its replication factor with ALTER KEYSPACE, or let it follow the number of "
               "nodes with the option " AUTOMATIC_REPLICATION_OPTION " = true");
}

/* --- Quorums while nodes are down ------------------------------------------------------------- */

/* True if clients in datacenter d can be expected to use LOCAL_QUORUM. They cannot if the
 * datacenter is just getting its first replicas or losing its last ones, or if SimpleStrategy never
 * gives it a quorum. */
static bool relies_on_local_quorum(const struct view *v, const struct keyspace *ks,
                                   const struct availability *found, uint32_t d)
{
    const struct replication *both[] = {&ks->replication, keyspace_shown_replication(ks)};
    for (size_t i = 0; i < 2; i++)
        if (both[i]->class == REPLICATION_SIMPLE
                ? found->dcs[d].never_met & bit(CL_LOCAL_QUORUM)
                : replication_factor_of_dc(both[i], v->ring->dcs[d].name) == 0)
            return false;
    return true;
}

static enum health severity(struct quorum_ranges q)
{
    return q.lost ? HEALTH_ERROR : q.at_risk ? HEALTH_WARN : HEALTH_OK;
}

/* Reports LOCAL_QUORUM in a datacenter, or QUORUM if dc is NULL. */
static void note_quorum(struct keyspaces *k, const struct keyspace *ks, const struct ring_dc *dc,
                        struct quorum_ranges q)
{
    const struct ring *ring = k->v->ring;
    uint32_t down = 0;
    for (uint32_t i = 0; i < k->v->members_count; i++)
        down += !k->v->members[i].up && (dc == NULL || dc == &ring->dcs[ring->nodes[i].dc_index]);
    struct bytes where = dc ? arena_printf(&k->arena, "datacenter %.*s", BYTES_FMT(dc->name))
                            : bytes_str("the cluster");
    note(
        k->j, severity(q), ITEM_quorum_at_risk,
        json_sprintf(
            "%u of %u ranges of keyspace %.*s %s (%s): %u of the %u nodes of %.*s %s down",
            q.lost ? q.lost : q.at_risk, ring->tokens_count, BYTES_FMT(ks->name),
            q.lost ? "have no quorum of replicas" : "will lose their quorum if one more node fails",
            dc ? "LOCAL_QUORUM" : "QUORUM", down, dc ? dc->nodes_count : k->v->members_count,
            BYTES_FMT(where), down == 1 ? "is" : "are"),
        "Start the nodes that are down before doing other maintenance. If a node is permanently "
        "lost, replace it or run nodetool removenode; if a whole datacenter is, run nodetool "
        "removedatacenter");
}

static void note_if_lost(struct keyspaces *k, const struct keyspace *ks, const struct ring_dc *dc,
                         struct quorum_ranges q)
{
    if (q.lost == 0)
        return;
    struct bytes quorum =
        dc ? arena_printf(&k->arena, "LOCAL_QUORUM in datacenter %.*s", BYTES_FMT(dc->name))
           : bytes_str("QUORUM");
    json_object_set(json_member(k->lost, (const char *)quorum.p, json_object),
                    arena_cstr(&k->arena, ks->name), json_true());
}

static void judge_quorums(struct keyspaces *k, const struct keyspace *ks,
                          typeof(note_quorum) *report)
{
    const struct availability *found = availability(k, ks);
    enum health worst = HEALTH_OK;
    if (found == NULL)
        return;
    for (uint32_t d = 0; d < k->v->ring->dcs_count; d++) {
        struct quorum_ranges q = found->dcs[d].local_quorum;
        if (severity(q) == HEALTH_OK || !relies_on_local_quorum(k->v, ks, found, d))
            continue;
        report(k, ks, &k->v->ring->dcs[d], q);
        worst = severity(q) > worst ? severity(q) : worst;
    }
    /* With one datacenter, QUORUM and LOCAL_QUORUM are the same. */
    if (severity(found->quorum) > (k->v->ring->dcs_count == 1 ? worst : HEALTH_OK))
        report(k, ks, NULL, found->quorum);
}

json_t *health_lost_quorums(const struct view *v)
{
    struct keyspaces k = {.v = v, .lost = json_object()};
    const struct keyspace *ks;
    for (size_t i = 0; v->has_down && (ks = schema_next_keyspace(v->schema, &i));)
        if (!ks->is_system)
            judge_quorums(&k, ks, note_if_lost);
    map_free(&k.judged);
    arena_free(&k.arena);
    return k.lost;
}

/* --- Requests that fail ----------------------------------------------------------------------- */

/* Returns the datacenter that has fewer nodes than its replication factor, or else this node's. */
static struct bytes short_datacenter(const struct view *v, const struct replication *r)
{
    for (size_t d = 0; d < r->dcs_count; d++)
        if (lacks_nodes(v, &r->dcs[d]))
            return r->dcs[d].dc;
    return view_self(v)->dc;
}

/* Appends why the replication never allows the level at this node. Returns the advice. */
static const char *explain_replication(const struct view *v, const struct replication *r,
                                       uint16_t cl, struct buf *out)
{
    struct bytes own = view_self(v)->dc;
    int32_t replicas = level_block_for(CL_ALL, r, own);
    if (level_is_local(cl) && r->class == REPLICATION_NETWORK_TOPOLOGY &&
        replication_factor_of_dc(r, own) == 0) {
        buf_printf(out, "the keyspace has no replicas in this node's datacenter, %.*s",
                   BYTES_FMT(own));
        return "Connect those clients to a datacenter that has replicas, use a consistency level "
               "that is not LOCAL, or alter the keyspace to have replicas here";
    }
    if (cl != CL_EACH_QUORUM && level_block_for(cl, r, own) > replicas && r->votes.count == 0) {
        buf_printf(out, "the keyspace has only %d replica%s", replicas, replicas == 1 ? "" : "s");
        return "Use a lower consistency level, or raise the replication factor";
    }
    buf_put_str(out, "the keyspace ");
    availability_put_replication(out, v, r, level_is_local(cl) ? own : short_datacenter(v, r));
    return replication_advice(v, r);
}

/* Appends why the requests of a series have failed. Returns the advice. */
static const char *explain(struct keyspaces *k, const struct unavailable_series *s, struct buf *out)
{
    const struct view *v = k->v;
    const struct keyspace *ks = schema_keyspace(v->schema, bytes_str(s->keyspace));
    const struct availability *found = ks && view_self(v) ? availability(k, ks) : NULL;
    if (found && found->dcs[v->ring->nodes[v->self].dc_index].never_met & bit(s->cl)) {
        if (v->ring_after == NULL && v->missed.count == 0)
            return explain_replication(v, &ks->replication, s->cl, out);
        buf_put_str(out, "replicas are moving, and the old or the new ones are too few");
        return "Wait until the change has ended (nodetool netstats), or use another consistency "
               "level or datacenter";
    }
    if (s->had_down && v->has_down) {
        buf_put_str(out, "nodes are down");
        return "Start the nodes that are down (nodetool status), or use a lower consistency level";
    }
    buf_put_str(out, s->had_down ? "nodes were down, and all are up again"
                                 : "a replica was not ready, or the replication has changed since");
    return "No action is needed if the failures have stopped: this warning ends 30 s after the "
           "last one. Otherwise check nodetool status and nodetool netstats";
}

static void note_series(struct keyspaces *k, const struct unavailable_series *s)
{
    struct buf text = buf_in(&k->arena);
    buf_printf(&text, "%llu %s request%s to keyspace %s failed as Unavailable on this node ",
               (unsigned long long)s->count, consistency_name(s->cl), s->count == 1 ? "" : "s",
               s->keyspace);
    if (s->cl == CL_EACH_QUORUM) /* its error does not tell how many are alive */
        buf_printf(&text, "(replicas: %d required in one datacenter): ", s->required);
    else
        buf_printf(&text, "(replicas: %d required, %d alive): ", s->required, s->alive);
    const char *action = explain(k, s, &text);
    note(k->j, HEALTH_WARN, ITEM_requests_unavailable,
         json_sprintf("%.*s", BYTES_FMT(buf_bytes(&text))), action);
}

/* This is only a warning, because any client can cause it by its choice of a consistency level. */
static void judge_requests(struct keyspaces *k)
{
    const struct unavailable_table *t = &k->j->s->shards.coord.unavailable;
    if (unavailable_count(t) < UNAVAILABLE_MANY)
        return;
    for (int i = 0; i < UNAVAILABLE_SERIES_MAX; i++)
        if (t->series[i].count)
            note_series(k, &t->series[i]);
    if (t->others.count)
        note(k->j, HEALTH_WARN, ITEM_requests_unavailable,
             json_sprintf("%llu other request%s failed as Unavailable on this node",
                          (unsigned long long)t->others.count, t->others.count == 1 ? "" : "s"),
             "Check nodetool status. The dashboard's Replication table shows the "
             "consistency levels that each keyspace can meet");
}

void health_judge_keyspaces(struct judge *j)
{
    struct keyspaces k = {.j = j, .v = control_view(j->a->control)};
    const struct keyspace *ks;
    arena_init(&k.arena, 0);
    for (size_t i = 0; k.v->members_count && (ks = schema_next_keyspace(k.v->schema, &i));) {
        if (ks->is_system)
            continue;
        /* With all nodes up, NetworkTopologyStrategy needs no walk over the ring. */
        if (ks->replication.class == REPLICATION_SIMPLE)
            judge_simple_strategy(&k, ks);
        else
            judge_factors(&k, ks);
        judge_single_replica(&k, ks);
        if (k.v->has_down)
            judge_quorums(&k, ks, note_quorum);
    }
    judge_requests(&k);
    map_free(&k.judged);
    arena_free(&k.arena);
}
