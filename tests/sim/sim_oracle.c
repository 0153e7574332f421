/* The cluster without its control: members, schema and who is alive come from here, so that
 * coordinators, lanes, hints and read repair are tried apart from gossip and the metadata log. Each
 * node's judgement of the others comes late, as a failure detector's does: a reset within a second,
 * silence within five. */
#include "tests/sim/sim.h"

#include "cql/plan/ddl/ddl.h"
#include "cql/plan/statement.h"
#include "server/cluster/schema_env.h"

#include <stdlib.h>

enum { LOOK_US = 100000, BETWEEN_US_MAX = 20000 };

/* What is lent to the shards and lanes of a node with a new view; freed with the last reply. */
struct published {
    struct sender sender;
    struct sim_node *node;
    struct view *view;
    uint32_t pending;
    struct message_view messages[SIM_SHARDS_MAX + SIM_THREADS_MAX];
};

static struct uuid table_id(struct sim *s)
{
    struct uuid id;
    for (int i = 0; i < 16; i++)
        id.b[i] = (uint8_t)prng_u64(&s->schedule);
    id.b[6] = (id.b[6] & 0x0f) | 0x10;
    id.b[8] = (id.b[8] & 0x3f) | 0x80;
    return id;
}

/* --- Views ------------------------------------------------------------------------------------ */

static struct view *view_of(struct sim_node *n, struct schema *schema)
{
    struct sim *s = n->sim;
    struct member members[SIM_NODES_FEW] = {0};
    uint32_t counts[SIM_NODES_FEW];
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        const struct node *o = &s->nodes[i].node;
        members[i] = (struct member){.number = (member_number)(i + 1),
                                     .host_id = o->host_id,
                                     .dc = o->data_center,
                                     .rack = o->rack,
                                     .internode = o->internode,
                                     .native = o->native,
                                     .release_version = o->release_version,
                                     .schema_version = schema->version,
                                     .features = FEATURES_KNOWN,
                                     .up = i == n->index || !n->thinks_down[i]};
        counts[i] = s->options.num_tokens;
    }
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct view_input in = {.epoch = n->ring.epoch,
                            .schema = schema,
                            .cluster_id = s->cluster_id,
                            .features = FEATURES_KNOWN,
                            .self = n->node.host_id,
                            .members = members,
                            .tokens = n->ring.tokens,
                            .tokens_count = counts,
                            .next_tokens = n->ring.next[0] ? n->ring.next : NULL,
                            .next_tokens_count = counts,
                            .members_count = s->options.nodes_count,
                            /* Each move is a change of its own, so nodes empty what they regain. */
                            .changes.since_epoch = n->ring.next[0] ? n->ring.epoch : 0,
                            .before = n->view};
    struct view *v;
    if (view_new(&in, &v, &fail) != OK)
        sim_fail(s, "no view: %.*s", BYTES_FMT(fail.message));
    arena_free(&a);
    return v;
}

struct view *sim_oracle_view(struct sim_node *n, struct schema *schema)
{
    if (!n->up)
        n->ring = n->sim->ring; /* a node that starts knows the newest */
    struct view *v = view_of(n, schema);
    if (n->view)
        view_unref(n->view);
    n->view = v;
    return v;
}

static void let_go(struct published *p, uint32_t messages)
{
    if ((p->pending -= messages) != 0)
        return;
    view_unref(p->view);
    free(p);
}

static void taken(struct sender *sender, struct message *m)
{
    (void)m;
    let_go(container_of(sender, struct published, sender), 1);
}

static void send_views(struct published *p, uint32_t first, uint32_t end)
{
    struct sim_thread *control = sim_thread_of(p->node, ENDPOINT_CONTROL);
    struct message_queue q = {0};
    for (uint32_t i = first; i < end; i++)
        message_push(&q, &p->messages[i].head);
    sim_node_route(control, &q);
    sim_thread_wake_soon(control);
}

static void tell_shards(struct sim *s, void *ctx, uint64_t life)
{
    struct published *p = ctx;
    uint32_t shards = p->node->node.topology.shards;
    (void)s;
    if (p->node->up && p->node->life == (uint32_t)life)
        send_views(p, 0, shards);
    else
        let_go(p, shards);
}

/* Lanes hear of it first, as control tells them; while clients are served the shards some time
 * later, as if their threads were busy. */
void sim_oracle_publish(struct sim_node *n)
{
    struct sim *s = n->sim;
    struct published *p = calloc(1, sizeof *p);
    ensure(p != NULL);
    p->sender.reply = taken;
    p->node = n;
    p->view = view_ref(sim_oracle_view(n, n->view->schema));
    uint32_t shards = n->node.topology.shards;
    p->pending = shards + n->machines.loops_count + 1;
    for (uint32_t i = 0; i < p->pending; i++)
        p->messages[i] = (struct message_view){
            .head = {.sender = &p->sender,
                     .from = ENDPOINT_CONTROL,
                     .to = (uint16_t)(i < shards ? i : ENDPOINT_LANE + i - shards),
                     .verb = VERB_VIEW,
                     .needs_reply = true},
            .view = p->view};
    int64_t at = s->phase == SIM_RUN ? s->now_us + sim_between(&s->faults, 0, BETWEEN_US_MAX) : 0;
    send_views(p, shards, p->pending);
    if (at == 0) {
        send_views(p, 0, shards);
        return;
    }
    n->shards_hear_at = at > n->shards_hear_at ? at : n->shards_hear_at; /* one after the other */
    sim_at(s, n->shards_hear_at, tell_shards, p, n->life);
}

/* --- Who is alive ----------------------------------------------------------------------------- */

static bool answers(const struct sim *s, const struct sim_node *from, const struct sim_node *to)
{
    return to->up && to->paused_until <= s->now_us &&
           !sim_is_cut(s, (int)from->index, (int)to->index) &&
           !sim_is_cut(s, (int)to->index, (int)from->index);
}

static int64_t notice_us(struct sim *s, const struct sim_node *to, bool alive)
{
    bool reset = !alive && !to->up && !to->silent;
    return alive || reset ? sim_between(&s->faults, 50000, 1000000)
                          : sim_between(&s->faults, 500000, 5000000);
}

static void look(struct sim *s, void *ctx, uint64_t ignored)
{
    (void)ctx;
    (void)ignored;
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *n = &s->nodes[i];
        bool changed = false;
        for (uint32_t k = 0; k < s->options.nodes_count && n->up && n->paused_until <= s->now_us;
             k++) {
            bool alive = answers(s, n, &s->nodes[k]);
            if (k == i || alive == !n->thinks_down[k]) {
                n->notices_at[k] = 0;
                continue;
            }
            if (n->notices_at[k] == 0)
                n->notices_at[k] = s->now_us + notice_us(s, &s->nodes[k], alive);
            if (s->now_us < n->notices_at[k])
                continue;
            n->notices_at[k] = 0;
            n->thinks_down[k] = !alive;
            changed = true;
            sim_trace(s, "node %u: thinks node %u is %s", i, k, alive ? "up" : "down");
        }
        if (changed)
            sim_oracle_publish(n);
    }
    sim_in(s, LOOK_US, look, NULL, 0);
}

/* --- The schema ------------------------------------------------------------------------------- */

static struct schema *changed(struct sim *s, struct schema *before, struct sim_node *n,
                              const char *text)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct view *v = view_of(n, before);
    struct buf warnings = buf_in(&a);
    struct schema_env env = {.views_enabled = true,
                             .masks_enabled = true,
                             .now = sim_node_now(n).wall,
                             .new_table_id = table_id(s),
                             .warnings = &warnings};
    schema_env_from_view(v, &a, &env);
    struct statement *st;
    struct schema_change change = {0};
    err_t err = statement_compile(bytes_str(text), before, BYTES_NULL, NULL, &st, &fail);
    if (err == OK)
        err = plan_ddl(st->ast, before, BYTES_NULL, &env, &a, &change, &fail);
    if (err != OK || change.schema == NULL)
        sim_fail(s, "%s: %.*s", text, BYTES_FMT(fail.message));
    statement_unref(st);
    view_unref(v);
    schema_unref(before);
    arena_free(&a);
    return change.schema;
}

struct schema *sim_oracle_schema(struct sim *s)
{
    struct schema *schema = schema_initial();
    sim_moves_start(s);
    for (uint32_t w = 0; sim_workload_at(s, w); w++) {
        char text[SIM_TEXT_MAX];
        for (uint32_t i = 0;
             s->workloads[w]->setup && s->workloads[w]->setup(s, i, text, sizeof text); i++)
            schema = changed(s, schema, &s->nodes[0], text);
    }
    sim_in(s, LOOK_US, look, NULL, 0);
    return schema;
}
