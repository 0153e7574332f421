/* Connections as pairs of byte pipes. A stream neither loses, repeats nor reorders bytes; what can
 * happen is that they come late, in other pieces, not at all for a while (a clog, a cut), or that
 * the connection breaks and what was on the way is gone. */
#include "tests/sim/sim.h"

#include <stdlib.h>

enum { PIPE_BYTES_MAX = 256 * 1024 };

int64_t sim_latency_us(struct sim *s, int from, int to)
{
    const struct sim_options *o = &s->options;
    int64_t us = sim_between(&s->network, o->latency_us_min, o->latency_us_max);
    if (from != SIM_CLIENT_NODE && to != SIM_CLIENT_NODE && o->node_dc[from] != o->node_dc[to])
        us += o->dc_latency_us;
    if (sim_chance(&s->network, 1)) /* a packet that had to be sent again */
        us += sim_between(&s->network, 1000, 40000);
    return us;
}

bool sim_is_cut(const struct sim *s, int from, int to)
{
    return from != SIM_CLIENT_NODE && to != SIM_CLIENT_NODE && s->cut[from][to];
}

struct sim_conn *sim_connect(struct sim *s, int from, int to, struct sim_end a, struct sim_end b)
{
    struct sim_conn *c = calloc(1, sizeof *c);
    ensure(c != NULL);
    *c = (struct sim_conn){.next = s->conns, .sim = s, .node = {from, to}, .end = {a, b}};
    s->conns = c;
    return c;
}

static void pipe_drop(struct sim_pipe *p)
{
    buf_free(&p->bytes);
    p->bytes = (struct buf){0};
    p->taken = 0;
}

/* Bytes of a pipe that is clogged or cut wait; they are looked at again later. */
static int64_t held_until(const struct sim_conn *c, int side)
{
    const struct sim_pipe *p = &c->pipe[side];
    const struct sim *s = c->sim;
    int64_t until = p->clogged_until > s->now_us ? p->clogged_until : 0;
    if (sim_is_cut(s, c->node[side], c->node[1 - side]) && until < s->now_us + 20000)
        until = s->now_us + 20000;
    return until;
}

static void arrive(struct sim *s, void *ctx, uint64_t n)
{
    struct sim_conn *c = ctx;
    int side = (int)(n & 1);
    size_t count = (size_t)(n >> 1);
    struct sim_pipe *p = &c->pipe[side];
    if (c->broken || c->closed[1 - side])
        return;
    int64_t until = held_until(c, side);
    if (until && c->vanished[side]) { /* nobody is left to retransmit these bytes */
        pipe_drop(p);
        return;
    }
    if (until) {
        if (p->arrives_us < until)
            p->arrives_us = until;
        sim_at(s, until, arrive, c, n);
        return;
    }
    if (count >
        p->bytes.n - p->taken) /* a later piece was let through together with an earlier one */
        count = p->bytes.n - p->taken;
    if (count == 0)
        return;
    /* A copy: the receiver may answer on the spot. */
    struct buf piece = {0};
    buf_put(&piece, p->bytes.p + p->taken, count);
    p->taken += count;
    if (p->taken == p->bytes.n)
        p->taken = p->bytes.n = 0;
    sim_hash_bytes(s, buf_bytes(&piece));
    if (p->full && sim_room(c, side) && c->end[side].writable && !c->closed[side]) {
        p->full = false;
        c->end[side].writable(s, c->end[side].ctx);
    }
    c->end[1 - side].receive(s, c->end[1 - side].ctx, buf_bytes(&piece));
    buf_free(&piece);
}

static int64_t next_arrival(struct sim_conn *c, int side)
{
    struct sim *s = c->sim;
    struct sim_pipe *p = &c->pipe[side];
    int64_t at = s->now_us + sim_latency_us(s, c->node[side], c->node[1 - side]);
    if (at < p->arrives_us)
        at = p->arrives_us;
    p->arrives_us = at;
    return at;
}

void sim_send(struct sim_conn *c, int side, struct bytes data)
{
    if (c->broken || c->closed[side] || data.n == 0)
        return;
    struct sim_pipe *p = &c->pipe[side];
    buf_put_bytes(&p->bytes, data);
    size_t first = data.n;
    if (sim_chance(&c->sim->network, 10)) { /* in two pieces, cut anywhere */
        first = (size_t)sim_between(&c->sim->network, 1, (int64_t)data.n);
        if (first < data.n)
            sim_at(c->sim, next_arrival(c, side), arrive, c, (uint64_t)first << 1 | (uint64_t)side);
        first = data.n - (first < data.n ? first : 0);
    }
    sim_at(c->sim, next_arrival(c, side), arrive, c, (uint64_t)first << 1 | (uint64_t)side);
}

size_t sim_room(struct sim_conn *c, int side)
{
    struct sim_pipe *p = &c->pipe[side];
    size_t n = p->bytes.n - p->taken;
    p->full = n >= PIPE_BYTES_MAX;
    return p->full ? 0 : PIPE_BYTES_MAX - n;
}

static void tell_closed(struct sim *s, void *ctx, uint64_t n)
{
    struct sim_conn *c = ctx;
    int side = (int)(n & 1);
    if (c->closed[side])
        return;
    int64_t until = c->broken ? 0 : held_until(c, 1 - side);
    if (c->broken && sim_is_cut(s, c->node[1 - side], c->node[side]))
        until = s->now_us + 20000;
    if (until) {
        sim_at(s, until, tell_closed, c, n);
        return;
    }
    c->closed[side] = true;
    pipe_drop(&c->pipe[side]);
    c->end[side].closed(s, c->end[side].ctx);
}

void sim_close(struct sim_conn *c, int side)
{
    if (c->closed[side])
        return;
    c->closed[side] = true;
    pipe_drop(&c->pipe[1 - side]);
    if (!c->closed[1 - side])
        sim_at(c->sim, next_arrival(c, side), tell_closed, c, (uint64_t)(1 - side));
}

void sim_vanish(struct sim_conn *c, int side)
{
    c->closed[side] = c->vanished[side] = true;
    if (held_until(c, side)) /* nobody is left to retransmit these bytes */
        pipe_drop(&c->pipe[side]);
    pipe_drop(&c->pipe[1 - side]);
}

void sim_break(struct sim_conn *c)
{
    if (c->broken)
        return;
    c->broken = true;
    for (int side = 0; side < 2; side++) {
        pipe_drop(&c->pipe[side]);
        if (!c->closed[side])
            sim_in(c->sim, sim_latency_us(c->sim, c->node[1 - side], c->node[side]), tell_closed, c,
                   (uint64_t)side);
    }
}

void sim_reboot(struct sim *s, int node)
{
    for (struct sim_conn *c = s->conns; c; c = c->next)
        for (int side = 0; side < 2; side++)
            if (c->node[side] == node && c->closed[side] && !c->closed[1 - side])
                sim_break(c);
}

void sim_net_free(struct sim *s)
{
    for (struct sim_conn *c; (c = s->conns);) {
        s->conns = c->next;
        pipe_drop(&c->pipe[0]);
        pipe_drop(&c->pipe[1]);
        free(c);
    }
}
