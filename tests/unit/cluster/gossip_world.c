/* A world of gossip machines: see gossip_world.h. */
#include "tests/unit/cluster/gossip_world.h"

#include <stdlib.h>

enum { INTERVAL_US = 500 * MS };

struct uuid world_id(int i)
{
    return (struct uuid){.b = {0x5a, [15] = (uint8_t)i}};
}

struct address world_address(int i)
{
    return (struct address){.ip = {127, 0, 1, (uint8_t)i}, .ip_bytes = 4, .port = 7000};
}

struct now world_now(const struct world *w)
{
    return (struct now){{w->now_us}, {w->now_us + w->wall_offset_us}};
}

void world_init(struct world *w, uint64_t seed)
{
    *w = (struct world){
        .now_us = 3600ll * SECOND,
        .wall_offset_us = 1700000000ll * SECOND,
        .seeds = {world_address(1), world_address(2)},
        .seeds_count = 2,
        .delay_us_min = 1 * MS,
        .delay_us_max = 2 * MS,
    };
    prng_init(&w->random, seed);
}

/* --- The heap of packets ---------------------------------------------------------------------- */

static bool before(const struct packet *a, const struct packet *b)
{
    return a->at_us != b->at_us ? a->at_us < b->at_us : a->number < b->number;
}

static void put_packet(struct world *w, struct packet p)
{
    if (w->packets_count == w->packets_capacity) {
        w->packets_capacity = w->packets_capacity ? 2 * w->packets_capacity : 64;
        w->packets = realloc(w->packets, w->packets_capacity * sizeof p);
        ensure(w->packets != NULL);
    }
    p.number = w->packets_number++;
    size_t i = w->packets_count++;
    for (; i > 0 && before(&p, &w->packets[(i - 1) / 2]); i = (i - 1) / 2)
        w->packets[i] = w->packets[(i - 1) / 2];
    w->packets[i] = p;
}

static struct packet take_packet(struct world *w)
{
    struct packet first = w->packets[0], last = w->packets[--w->packets_count];
    size_t i = 0;
    for (;;) {
        size_t child = 2 * i + 1;
        if (child >= w->packets_count)
            break;
        if (child + 1 < w->packets_count && before(&w->packets[child + 1], &w->packets[child]))
            child++;
        if (!before(&w->packets[child], &last))
            break;
        w->packets[i] = w->packets[child];
        i = child;
    }
    if (w->packets_count)
        w->packets[i] = last;
    return first;
}

static struct bytes copy_bytes(struct bytes b)
{
    uint8_t *p = malloc(b.n ? b.n : 1);
    ensure(p != NULL);
    memcpy(p, b.p, b.n);
    return bytes_of(p, b.n);
}

/* --- The network ------------------------------------------------------------------------------ */

static bool draw(struct world *w, unsigned percent)
{
    return percent && prng_below(&w->random, 100) < percent;
}

static int64_t draw_delay(struct world *w)
{
    return w->delay_us_min +
           (int64_t)prng_below(&w->random, (uint64_t)(w->delay_us_max - w->delay_us_min + 1));
}

static int process_at(const struct world *w, struct address a)
{
    for (int i = w->count - 1; i >= 0; i--)
        if (w->processes[i].g && address_equal(w->processes[i].address, a))
            return i;
    return -1;
}

static bool is_cut(const struct world *w, int from, int to)
{
    int a = w->processes[from].side, b = w->processes[to].side;
    return w->partitioned && a != b && (!w->one_way || a > b);
}

static void keep(struct world *w, const struct packet *p)
{
    if (w->kept_count == w->kept_capacity) {
        w->kept_capacity = w->kept_capacity ? 2 * w->kept_capacity : 64;
        w->kept = realloc(w->kept, w->kept_capacity * sizeof *p);
        ensure(w->kept != NULL);
    }
    struct packet copy = *p;
    copy.message = copy_bytes(p->message);
    w->kept[w->kept_count++] = copy;
}

/* After all that is on its way to `to`, as on a connection. */
static void refuse(struct world *w, int to, struct address address)
{
    put_packet(w, (struct packet){.at_us = w->now_us + w->delay_us_max,
                                  .to = to,
                                  .is_refusal = true,
                                  .reply_to = address,
                                  .message = copy_bytes(bytes_str(""))});
}

static bool is_refused(const struct world *w, struct address a)
{
    for (int i = 0; i < w->count; i++)
        if (w->processes[i].refuses && address_equal(w->processes[i].address, a))
            return true;
    return false;
}

static void transmit(struct world *w, int from, const struct gossip_send *s)
{
    int to = process_at(w, s->to);
    w->messages_sent++;
    w->bytes_sent += s->message.n;
    if (to < 0 && is_refused(w, s->to))
        refuse(w, from, s->to);
    if (to < 0 || to == from || is_cut(w, from, to) || draw(w, w->loss_percent))
        return;
    gossip_reached(w->processes[from].g, world_now(w), s->to, &w->processes[to].host_id);
    struct packet p = {.from = from, .to = to, .reply_to = w->processes[from].address};
    for (unsigned copies = 1 + draw(w, w->double_percent); copies > 0; copies--) {
        p.at_us = w->now_us + draw_delay(w);
        p.message = copy_bytes(s->message);
        put_packet(w, p);
    }
    if (w->keeps)
        keep(w, &p);
}

void world_replay(struct world *w)
{
    for (size_t i = 0; i < w->kept_count; i++) {
        struct packet p = w->kept[i];
        if (w->processes[p.to].g == NULL)
            continue;
        p.at_us = w->now_us + (int64_t)prng_below(&w->random, 2 * SECOND);
        p.message = copy_bytes(p.message);
        put_packet(w, p);
    }
}

/* --- Processes -------------------------------------------------------------------------------- */

static void note(struct world *w, struct process *p, const struct gossip_event *e)
{
    uint8_t k = e->host_id.b[15];
    switch (e->kind) {
    case GOSSIP_NEW: p->news[k]++; break;
    case GOSSIP_RESTARTED: p->restarts[k]++; break;
    case GOSSIP_CONFLICT: p->conflicts[k]++; break;
    case GOSSIP_CHANGED: break;
    case GOSSIP_UP:
        ensure(!p->up[k]);
        p->up[k] = true;
        p->ups[k]++;
        p->up_at[k] = w->now_us;
        break;
    case GOSSIP_DOWN:
        ensure(p->up[k]);
        p->up[k] = false;
        p->downs[k]++;
        p->downs_count++;
        p->down_at[k] = w->now_us;
        break;
    }
}

void world_drain(struct world *w, int process)
{
    struct process *p = &w->processes[process];
    struct gossip_event e;
    struct gossip_send s;
    while (gossip_next_send(p->g, &s)) {
        w->trace = w->trace * 31 + s.message.n + s.to.ip[3];
        transmit(w, process, &s);
    }
    while (gossip_next_event(p->g, &e)) {
        w->trace = w->trace * 31 + (uint64_t)e.kind * 7 + e.host_id.b[15] + (uint64_t)w->now_us;
        note(w, p, &e);
    }
    for (int i = 0; i < w->count; i++) {
        struct uuid id = w->processes[i].host_id;
        if (id.b[15] != p->host_id.b[15])
            ensure(gossip_is_up(p->g, &id) == p->up[id.b[15]]);
    }
}

int world_start(struct world *w, int id, int place, uint32_t generation)
{
    ensure(w->count < WORLD_NODES_MAX);
    int i = w->count++;
    struct process *p = &w->processes[i];
    *p = (struct process){.host_id = world_id(id),
                          .address = world_address(place),
                          .late_us = (int64_t)prng_below(&w->random, 5 * MS)};
    struct gossip_options o = {
        .host_id = p->host_id,
        .generation = generation,
        .address = p->address,
        .seeds = w->seeds,
        .seeds_count = w->seeds_count,
        .last = w->last,
        .last_count = w->last_count,
        .interval_us = INTERVAL_US,
        .phi_threshold = 8,
        .silent_us_max = 10 * SECOND,
        .seed = prng_u64(&w->random),
    };
    p->g = gossip_new(&o, world_now(w));
    gossip_announce(p->g, GOSSIP_STATUS, bytes_str("NORMAL"));
    gossip_announce(p->g, GOSSIP_DC, bytes_str(id % 2 ? "us-east" : "eu-west"));
    uint8_t load[8];
    store_be64(load, prng_u64(&w->random));
    gossip_announce(p->g, GOSSIP_LOAD, bytes_of(load, 8));
    world_drain(w, i);
    return i;
}

void world_kill(struct world *w, int process, bool refused)
{
    struct process *p = &w->processes[process];
    gossip_free(p->g);
    p->g = NULL;
    p->refuses = refused;
    for (int i = 0; refused && i < w->count; i++)
        if (w->processes[i].g)
            refuse(w, i, p->address);
}

void world_pause(struct world *w, int process, bool paused)
{
    w->processes[process].paused = paused;
    size_t kept = 0;
    for (size_t i = 0; i < w->waiting_count; i++) {
        struct packet p = w->waiting[i];
        p.at_us = w->now_us + draw_delay(w);
        if (paused || p.to != process)
            w->waiting[kept++] = p;
        else
            put_packet(w, p);
    }
    w->waiting_count = kept;
}

/* What comes for a stopped process waits in its sockets, until these are full. */
static void deliver(struct world *w, struct packet p)
{
    struct process *to = &w->processes[p.to];
    if (to->g && to->paused && w->waiting_count < WORLD_WAITING_MAX) {
        w->waiting[w->waiting_count++] = p;
        return;
    }
    if (to->g && !to->paused) {
        if (p.is_refusal)
            gossip_unreached(to->g, world_now(w), p.reply_to);
        else
            ensure(gossip_receive(to->g, world_now(w), p.reply_to, p.message) == OK);
        world_drain(w, p.to);
    }
    free((void *)p.message.p);
}

static int64_t tick_at(const struct process *p)
{
    if (p->g == NULL || p->paused)
        return INT64_MAX;
    struct mono_us d = gossip_deadline(p->g);
    return d.us == MONO_NEVER.us ? INT64_MAX : d.us + p->late_us;
}

void world_run(struct world *w, int64_t us)
{
    int64_t end_us = w->now_us + us;
    for (;;) {
        int64_t at_us = w->packets_count ? w->packets[0].at_us : INT64_MAX;
        int who = -1;
        for (int i = 0; i < w->count; i++)
            if (tick_at(&w->processes[i]) < at_us) {
                at_us = tick_at(&w->processes[i]);
                who = i;
            }
        if (at_us > end_us)
            break;
        if (at_us > w->now_us)
            w->now_us = at_us;
        if (who < 0) {
            deliver(w, take_packet(w));
            continue;
        }
        gossip_tick(w->processes[who].g, world_now(w));
        world_drain(w, who);
    }
    w->now_us = end_us;
}

bool world_agrees(const struct world *w)
{
    for (int i = 0; i < w->count; i++) {
        const struct gossip *a = w->processes[i].g;
        if (a == NULL)
            continue;
        for (int j = 0; j < w->count; j++) {
            const struct process *b = &w->processes[j];
            if (b->g == NULL)
                continue;
            if (!gossip_is_up(a, &b->host_id))
                return false;
            for (unsigned key = 1; key < 32; key++)
                if (!bytes_equal(gossip_value(a, &b->host_id, key),
                                 gossip_value(b->g, &b->host_id, key)))
                    return false;
        }
    }
    return true;
}

int64_t world_settle(struct world *w, int64_t limit_us)
{
    int64_t begin_us = w->now_us;
    while (!world_agrees(w)) {
        if (w->now_us - begin_us > limit_us)
            return -1;
        world_run(w, w->count > 16 ? 20 * MS : 1 * MS);
    }
    return w->now_us - begin_us;
}

int world_downs(const struct world *w)
{
    int count = 0;
    for (int i = 0; i < w->count; i++)
        count += w->processes[i].downs_count;
    return count;
}

void world_free(struct world *w)
{
    for (int i = 0; i < w->count; i++)
        if (w->processes[i].g)
            gossip_free(w->processes[i].g);
    for (size_t i = 0; i < w->waiting_count; i++)
        free((void *)w->waiting[i].message.p);
    for (size_t i = 0; i < w->packets_count; i++)
        free((void *)w->packets[i].message.p);
    for (size_t i = 0; i < w->kept_count; i++)
        free((void *)w->kept[i].message.p);
    free(w->packets);
    free(w->kept);
}
