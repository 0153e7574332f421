/* Connections between nodes: each loop, and control, has a lane (production code); here its bytes
 * are moved, as server/run/internode.c and internode_listener.c do over sockets. */
#include "server/internode/lane.h"
#include "tests/sim/sim.h"

#include <stdlib.h>

enum { DIAL_AGAIN_US = 50000 };

struct sim_link {
    struct sim_link *next; /* of its thread; then of the run's gone ones */
    struct sim_node *node;
    struct sim_thread *thread; /* NULL: accepted, and the hello has not said which lane it is for */
    struct link *link;
    struct sim_conn *conn; /* NULL while dialling */
    int side, peer;
    uint32_t life; /* of its node */
    struct buf in;
    bool connected, refused, broken; /* happened since the last turn */
    bool connecting, gone;
};

/* --- The lane --------------------------------------------------------------------------------- */

void sim_lane_start(struct sim_thread *t, struct view *v)
{
    struct lane_options o = turn_lane_options(&t->turn, (struct lane_options){0});
    struct message_queue q = {0};
    o.queue_bytes_max = o.inbound_bytes_max = 1 << 20;
    o.held_max = 1024; /* one scan of another datacenter may send 128 requests at once */
    o.connect_us = 2000000;
    t->turn.lane = lane_new(&o);
    t->links = NULL;
    lane_set_view(t->turn.lane, t->turn.now, v, &q);
    turn_route(&t->turn, &q);
}

/* --- Connections ------------------------------------------------------------------------------ */

static void unlist(struct sim_link *x)
{
    if (x->thread)
        for (struct sim_link **at = &x->thread->links; *at; at = &(*at)->next)
            if (*at == x) {
                *at = x->next;
                break;
            }
    x->next = x->node->sim->gone_links;
    x->node->sim->gone_links = x;
    x->gone = true;
    buf_free(&x->in);
}

/* Our end goes: the lane is told. */
static void link_gone(struct sim_link *x, bool refused)
{
    struct sim_thread *t = x->thread;
    struct message_queue q = {0};
    if (x->gone)
        return;
    if (x->conn)
        sim_close(x->conn, x->side);
    unlist(x);
    lane_broke(t->turn.lane, sim_node_now(t->node), x->link, refused, &q);
    turn_route(&t->turn, &q);
}

static struct sim_link *link_made(struct sim_node *n, struct sim_thread *t, int peer)
{
    struct sim_link *x = calloc(1, sizeof *x);
    ensure(x != NULL);
    *x = (struct sim_link){.node = n, .thread = t, .peer = peer, .life = n->life};
    if (t) {
        x->next = t->links;
        t->links = x;
    }
    return x;
}

static void choose_lane(struct sim_link *x)
{
    uint16_t lane;
    uint32_t loops = x->node->machines.loops_count;
    if (x->in.n < LINK_HELLO_HEAD)
        return;
    if (!link_hello_lane(buf_bytes(&x->in), &lane))
        sim_fail(x->node->sim, "node %d: a hello that is none", x->peer);
    x->thread = &x->node->threads[lane == LINK_LANE_CONTROL ? loops : lane % loops];
    x->next = x->thread->links;
    x->thread->links = x;
}

static void on_bytes(struct sim *s, void *ctx, struct bytes in)
{
    struct sim_link *x = ctx;
    (void)s;
    if (x->gone)
        return;
    if (x->life != x->node->life) { /* accepted by a process that was killed before it looked */
        unlist(x);
        sim_break(x->conn);
        return;
    }
    buf_put_bytes(&x->in, in);
    if (x->thread == NULL)
        choose_lane(x);
    if (x->thread)
        sim_thread_wake_soon(x->thread);
}

static void on_closed(struct sim *s, void *ctx)
{
    struct sim_link *x = ctx;
    (void)s;
    if (x->gone)
        return;
    x->broken = true;
    if (x->thread)
        sim_thread_wake_soon(x->thread);
    else
        unlist(x);
}

static void on_writable(struct sim *s, void *ctx)
{
    struct sim_link *x = ctx;
    (void)s;
    if (!x->gone && x->thread)
        sim_thread_wake_soon(x->thread);
}

static struct sim_end end_of(struct sim_link *x)
{
    return (struct sim_end){x, on_bytes, on_closed, on_writable};
}

/* What a dialler hears: nothing from a machine without power or behind a cut (until its lane gives
 * up), a refusal where no process listens, else a connection, which the kernel makes even while the
 * process is paused. */
static void dial_arrives(struct sim *s, void *ctx, uint64_t n)
{
    struct sim_link *x = ctx;
    (void)n;
    if (x->gone)
        return;
    struct sim_node *to = &s->nodes[x->peer];
    int from = (int)x->node->index;
    if (to->silent || sim_is_cut(s, from, x->peer) || sim_is_cut(s, x->peer, from)) {
        sim_in(s, DIAL_AGAIN_US, dial_arrives, x, 0);
        return;
    }
    if (!to->up || to->refuses_until > s->now_us) {
        x->refused = true;
    } else {
        struct sim_link *other = link_made(to, NULL, from);
        x->conn = other->conn = sim_connect(s, from, x->peer, end_of(x), end_of(other));
        other->side = 1;
        x->connected = true;
    }
    sim_thread_wake_soon(x->thread);
}

static void dial(struct sim_thread *t, struct link *link)
{
    struct sim *s = t->node->sim;
    struct address a = link_peer(link);
    int peer = sim_node_at(a);
    if (peer < 0 || (uint32_t)peer >= s->nodes_made)
        sim_fail(s, "node %u dials an address that no node has", t->node->index);
    struct sim_link *x = link_made(t->node, t, peer);
    x->link = link;
    x->connecting = true;
    lane_set_driver(link, x);
    sim_in(s,
           sim_latency_us(s, (int)t->node->index, peer) +
               sim_latency_us(s, peer, (int)t->node->index),
           dial_arrives, x, 0);
}

static void link_write(struct sim_link *x)
{
    struct now now = sim_node_now(x->node);
    if (x->gone)
        return;
    if (x->connecting) {
        if (link_state(x->link) == LINK_CLOSED)
            link_gone(x, false);
        return;
    }
    struct bytes out;
    while ((out = link_output(x->link, now)).n) {
        size_t room = sim_room(x->conn, x->side);
        if (room == 0)
            return;
        size_t n = out.n < room ? out.n : room;
        sim_send(x->conn, x->side, bytes_of(out.p, n));
        link_sent(x->link, n);
    }
    if (link_state(x->link) == LINK_CLOSED)
        link_gone(x, false);
}

static void link_read(struct sim_link *x)
{
    struct sim_thread *t = x->thread;
    if (x->gone || x->in.n == 0 || !lane_wants_input(t->turn.lane, x->link))
        return;
    struct message_queue q = {0};
    struct buf in = x->in;
    x->in = (struct buf){0};
    bool sound = lane_receive(t->turn.lane, sim_node_now(t->node), x->link, buf_bytes(&in), &q);
    buf_free(&in);
    turn_route(&t->turn, &q);
    if (!sound)
        link_gone(x, false);
}

static bool link_accepted(struct sim_link *x)
{
    struct sim_thread *t = x->thread;
    x->link = lane_accept(t->turn.lane, sim_node_now(t->node));
    if (x->link) {
        lane_set_driver(x->link, x);
        return true;
    }
    sim_close(x->conn, x->side);
    unlist(x);
    return false;
}

void sim_lane_begin_turn(struct sim_thread *t)
{
    struct now now = sim_node_now(t->node);
    if (t->turn.lane == NULL || t->node->ghost)
        return;
    if (lane_deadline(t->turn.lane).us <= now.mono.us) {
        struct message_queue q = {0};
        lane_tick(t->turn.lane, now, &q);
        turn_route(&t->turn, &q);
    }
    for (struct sim_link *x = t->links, *next; x; x = next) {
        next = x->next;
        if (x->link == NULL && !link_accepted(x))
            continue;
        if (x->refused) {
            link_gone(x, true);
            continue;
        }
        if (x->connected) {
            x->connected = x->connecting = false;
            lane_connected(t->turn.lane, now, x->link);
            link_write(x);
        }
        link_read(x);
        if (!x->gone && x->broken)
            link_gone(x, false);
        if (!x->gone && !x->connecting)
            link_write(x);
    }
}

void sim_lane_end_turn(struct sim_thread *t)
{
    if (t->turn.lane == NULL)
        return;
    struct link *link;
    while ((link = lane_next_dial(t->turn.lane, sim_node_now(t->node))))
        if (!t->node->ghost)
            dial(t, link);
    while ((link = lane_next_output(t->turn.lane))) {
        struct sim_link *x = lane_driver(link);
        if (x == NULL || t->node->ghost)
            continue;
        link_write(x);
        link_read(x);
    }
    turn_wake_at(&t->turn, lane_deadline(t->turn.lane));
}

/* --- The end ---------------------------------------------------------------------------------- */

void sim_lane_kill(struct sim_thread *t, bool power)
{
    if (t->turn.lane == NULL)
        return;
    struct message_queue q = {0};
    struct now now = sim_node_now(t->node);
    for (struct sim_link *x; (x = t->links);) {
        if (x->conn && power)
            sim_vanish(x->conn, x->side);
        else if (x->conn)
            sim_break(x->conn);
        unlist(x);
        if (x->link)
            lane_broke(t->turn.lane, now, x->link, false, &q);
    }
    lane_shut(t->turn.lane, now, &q);
    sim_node_route(t, &q);
}

bool sim_lane_is_quiet(const struct sim_thread *t)
{
    if (t->turn.lane == NULL)
        return true;
    struct lane_stats st;
    lane_stats(t->turn.lane, &st);
    return st.pending == 0 && st.serving == 0;
}

void sim_lane_free(struct sim_thread *t)
{
    if (t->turn.lane)
        lane_free(t->turn.lane);
    t->turn.lane = NULL;
}

void sim_links_free(struct sim *s)
{
    for (struct sim_link *x; (x = s->gone_links);) {
        s->gone_links = x->next;
        free(x);
    }
}
