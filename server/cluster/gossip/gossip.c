/* Gossip: when what is said, and to whom. See gossip.h; the rounds are those of Cassandra's
 * Gossiper (5.0), whose rules on how often the dead and the seeds are tried are cited where they
 * are coded. Added to them:
 *
 *   - a SYN that is about all that its sender knows is answered with all that it does not, so a new
 *     node knows everybody after one exchange;
 *   - while a node knows nobody it asks the seeds five times an interval, and all of them;
 *   - an announcement goes to the live peers at once, in full, unasked; so does the state of a node
 *     that speaks for the first time, and whoever asks the seeds says his own at once: far away
 *     nodes are known before they have joined;
 *   - a node that has been silent for half the time that convicts, or went down lately, is asked
 *     itself: so loss alone convicts nobody, and who came back is up again at once.
 *
 * In a large cluster a node talks with its neighbours (gossip_near.c), in briefs (gossip_brief.c),
 * and asks others itself only when it has a reason to doubt them. */
#include "server/cluster/gossip/gossip_priv.h"

#include <stdlib.h>

enum {
    ASKS_PER_INTERVAL = 5,
    LONELY_INTERVALS = 60, /* so long after its start a node that knows nobody asks that often */
    LATELY_INTERVALS = 20, /* a node that is down for no longer is asked each round */
    SECOND_INTERVALS = 4,  /* a message of an earlier life can be late, but not so late */
    /* A node cannot be reached though it lives if it did so long after the first failure, and so
     * lately. */
    ONE_WAY_AFTER_US = 1000 * 1000,
    ONE_WAY_HEARD_US = 5 * 1000 * 1000,
    /* All nodes of a large cluster together tell their gauges once in so long. */
    GAUGES_US = 250 * 1000,
};

/* --- Begin and end ---------------------------------------------------------------------------- */

/* Of those addresses all but this node's. */
static void copy_others(const struct gossip *g, const struct address **all, size_t *count)
{
    struct address *others = xcalloc(*count + 1, sizeof *others);
    size_t n = 0;
    for (size_t i = 0; i < *count; i++)
        if (!address_equal((*all)[i], g->options.address))
            others[n++] = (*all)[i];
    *all = others;
    *count = n;
}

struct gossip *gossip_new(const struct gossip_options *o, struct now now)
{
    ensure(o->generation > 0 && o->interval_us > 0 && o->interval_us < INT32_MAX);
    ensure(o->silent_us_max > 0 && o->phi_threshold > 0 && !address_is_none(o->address));
    struct gossip *g = xcalloc(1, sizeof *g);
    g->options = *o;
    g->now = now;
    g->started = g->round_at = g->ask_at = now.mono;
    copy_others(g, &g->options.seeds, &g->options.seeds_count);
    copy_others(g, &g->options.last, &g->options.last_count);
    prng_init(&g->random, o->seed);
    g->by_id.seed = prng_u64(&g->random);
    failure_detector_init(&g->detector, o->interval_us, o->phi_threshold, now.mono);
    g->self = node_add(g, &o->host_id);
    g->self->generation = o->generation;
    g->self->up = g->self->confirmed = true;
    struct buf address = {0};
    gossip_put_address(&address, o->address);
    node_set_own(g, GOSSIP_ADDRESS, buf_bytes(&address));
    buf_free(&address);
    g->self->heartbeat = ++g->self->version;
    return g;
}

void gossip_free(struct gossip *g)
{
    for (size_t i = g->out_taken ? g->out_taken - 1 : 0; i < g->out_count; i++)
        buf_free(&g->out[i].message);
    free(g->out);
    free(g->events);
    for (size_t i = 0; i < g->nodes_count; i++)
        node_free(g->nodes[i]);
    free(g->nodes);
    map_free(&g->by_id);
    buf_free(&g->status);
    for (unsigned key = 0; key < GOSSIP_KEYS_MAX; key++)
        buf_free(&g->held[key]);
    free((void *)g->options.seeds);
    free((void *)g->options.last);
    free(g);
}

void gossip_set_seeds(struct gossip *g, const struct address *seeds, size_t count)
{
    free((void *)g->options.seeds);
    copy_others(g, &seeds, &count);
    g->options.seeds = seeds;
    g->options.seeds_count = count;
}

static void set_own(struct gossip *g, enum gossip_key key, struct bytes value)
{
    uint64_t changed = g->self->changed;
    if (g->self->values[key].version && bytes_equal(node_value(g->self, key), value))
        return;
    node_set_own(g, key, value);
    if (!gossip_is_large(g))
        g->push_due |= key != GOSSIP_VITALS; /* they can wait for a round */
    else if (!gossip_is_gauge(key))
        near_note_news(g, g->self, changed);
}

/* The first time is drawn, as nodes that have started together must not tell together. */
static void release_gauges(struct gossip *g)
{
    int64_t gap_us = (int64_t)g->nodes_count * GAUGES_US;
    if (g->held_keys && g->held_until.us == 0)
        g->held_until.us = g->now.mono.us + (int64_t)prng_below(&g->random, (uint64_t)gap_us);
    if (g->held_keys == 0 || g->now.mono.us < g->held_until.us)
        return;
    for (unsigned key = 0; key < GOSSIP_KEYS_MAX; key++)
        if (g->held_keys >> key & 1)
            set_own(g, key, buf_bytes(&g->held[key]));
    g->held_keys = 0;
    g->held_until.us = g->now.mono.us + gap_us;
}

void gossip_announce(struct gossip *g, enum gossip_key key, struct bytes value)
{
    ensure(key > 0 && (unsigned)key < GOSSIP_KEYS_MAX && key != GOSSIP_ADDRESS);
    ensure(value.n <= GOSSIP_VALUE_MAX);
    if (g->quiet && key == GOSSIP_STATUS) {
        g->status.n = 0;
        buf_put_bytes(&g->status, value);
        return;
    }
    g->held_keys &= ~(1u << key);
    if (gossip_is_gauge(key) && gossip_is_large(g) && g->self->values[key].version) {
        g->held[key].n = 0;
        buf_put_bytes(&g->held[key], value);
        g->held_keys |= 1u << key;
    } else {
        set_own(g, key, value);
    }
}

/* Tells a node's whole state to all live peers; in a large cluster to the neighbours. */
static void spread(struct gossip *g, struct node *of)
{
    if (gossip_is_large(g)) {
        near_note_news(g, of, 0);
        near_tell_news(g, true);
        return;
    }
    for (size_t i = 0; i < g->nodes_count; i++) {
        struct node *n = g->nodes[i];
        if (n != g->self && n != of && n->up && !address_is_none(n->address))
            say_state(g, n->address, of);
    }
}

static void push(struct gossip *g)
{
    spread(g, g->self);
    g->push_due = false;
}

static void go_quiet(struct gossip *g)
{
    g->status.n = 0;
    buf_put_bytes(&g->status, node_value(g->self, GOSSIP_STATUS));
    node_set_own(g, GOSSIP_STATUS, bytes_str("shutdown"));
    push(g);
    g->quiet = true;
}

void gossip_enable(struct gossip *g, struct now now, bool enabled)
{
    g->now = now;
    if (enabled != g->quiet || g->closed)
        return;
    if (!enabled) {
        go_quiet(g);
        return;
    }
    g->quiet = false;
    gossip_announce(g, GOSSIP_STATUS, buf_bytes(&g->status));
    g->round_at = now.mono;
    failure_detector_resume(&g->detector, now.mono);
}

bool gossip_is_enabled(const struct gossip *g)
{
    return !g->quiet;
}

void gossip_shut_down(struct gossip *g, struct now now)
{
    g->now = now;
    if (!g->quiet)
        go_quiet(g);
    g->closed = true;
}

void gossip_forget(struct gossip *g, const struct uuid *host_id)
{
    struct node *n = node_find(g, host_id);
    if (n && n != g->self)
        node_forget(g, n);
}

static struct node *node_up_at(const struct gossip *g, struct address a)
{
    for (size_t i = 0; i < g->nodes_count; i++)
        if (g->nodes[i]->up && address_equal(g->nodes[i]->address, a))
            return g->nodes[i];
    return NULL;
}

static void miss(struct gossip *g, struct node *n)
{
    if (!address_equal(n->unreached, n->address))
        n->unreached_at = g->now.mono;
    n->unreached = n->address;
    n->heartbeat_unreached = 0;
    n->asked_at.us = 0;
    n->is_one_way = n->arrivals.any && !node_is_shutdown(n) &&
                    n->arrivals.alive.us > n->unreached_at.us + ONE_WAY_AFTER_US &&
                    arrivals_silence_us(&n->arrivals, g->now.mono) < ONE_WAY_HEARD_US;
    if (n->up)
        node_mark_down(g, n);
}

void gossip_unreached(struct gossip *g, struct now now, struct address peer)
{
    g->now = now;
    for (size_t i = 0; i < g->nodes_count && !g->quiet; i++)
        if (g->nodes[i] != g->self && address_equal(g->nodes[i]->address, peer))
            miss(g, g->nodes[i]);
}

void gossip_doubt(struct gossip *g, struct now now, struct address peer)
{
    g->now = now;
    struct node *n = node_up_at(g, peer);
    if (n == NULL || n == g->self || g->quiet)
        return;
    n->must_dial = true;
    say_probe(g, n);
}

void gossip_reached(struct gossip *g, struct now now, struct address peer,
                    const struct uuid *host_id)
{
    g->now = now;
    for (size_t i = 0; i < g->nodes_count; i++) {
        struct node *n = g->nodes[i];
        bool has_answered = uuid_equal(&n->host_id, host_id);
        if (n != g->self && !has_answered && address_equal(n->address, peer))
            miss(g, n);
        if (has_answered && address_equal(n->address, peer)) {
            n->must_dial = false;
            contact_made(g, n);
        }
        if (!has_answered || !address_equal(n->unreached, peer))
            continue;
        n->unreached = (struct address){0};
        n->is_one_way = false;
        if (!n->forgotten && !g->quiet)
            node_hear(g, n, n->heartbeat_unreached, 0, true);
    }
}

/* --- Messages --------------------------------------------------------------------------------- */

/* A second process with n's host id speaks. It is a conflict once both have been heard for some
 * time: until then it may be a late message of an earlier life, or a node that has moved. */
static void meet_second(struct gossip *g, struct node *n, const struct gossip_sender *s)
{
    if (n->second_generation != s->generation) {
        n->second_generation = s->generation;
        n->second_at = g->now.mono;
    }
    struct mono_us heard = g->now.mono;
    if (s->generation > n->generation) {
        say_probe(g, n); /* if its process is gone, that shows at once */
        heard = n->arrivals.alive;
    }
    if (s->generation == n->generation ||
        heard.us - n->second_at.us >= SECOND_INTERVALS * g->options.interval_us)
        node_conflict(g, n, s->generation, s->address);
}

/* Whether the sender may be listened to. One that may not is told what is known of its host id:
 * another process has it, or the sender has lost its generation. STATES are not answered, or two
 * nodes that refuse each other would never stop. */
static bool admit(struct gossip *g, struct address from, const struct gossip_message *m)
{
    const struct gossip_sender *s = &m->sender;
    struct node *n = map_get(&g->by_id, bytes_of(s->host_id.b, sizeof s->host_id.b));
    if (n == g->self)
        return false;
    if (n == NULL || (s->generation > n->generation && !node_is_held(n, s->address)))
        return true;
    if (n->forgotten)
        return false;
    bool is_elsewhere = !address_is_none(n->address) && !address_equal(s->address, n->address);
    if (s->generation == n->generation && !is_elsewhere)
        return true;
    if (is_elsewhere)
        meet_second(g, n, s);
    if (m->kind != GOSSIP_STATES)
        say_state(g, from, n);
    return false;
}

/* What cannot be taken as something before it is missing is asked for. */
static void take_states(struct gossip *g, struct address from, const struct gossip_message *m)
{
    struct cur c = m->states;
    struct buf gaps = {0};
    size_t gaps_count = 0;
    for (uint16_t i = 0; i < m->states_count; i++) {
        struct gossip_state s = gossip_take_state(&c);
        if (node_take_state(g, m, &s))
            continue;
        const struct node *n = node_find(g, &s.host_id);
        bool goes_on = n && n->generation == s.generation;
        gossip_put_digest(&gaps, &(struct gossip_digest){.host_id = s.host_id,
                                                         .generation = goes_on ? s.generation : 0,
                                                         .version = goes_on ? n->version : 0});
        gaps_count++;
    }
    if (gaps_count)
        say_request(g, from, buf_bytes(&gaps), gaps_count);
    buf_free(&gaps);
}

/* Nodes that are down here but were heard of through others. */
static void send_probes(struct gossip *g)
{
    if (!g->probes_due)
        return;
    g->probes_due = false;
    for (size_t i = 0; i < g->nodes_count; i++) {
        struct node *n = g->nodes[i];
        n->probe_due &= !(n->up && gossip_is_large(g));
        if (n->probe_due && contact_may_ask(g, n))
            say_probe(g, n);
    }
}

err_t gossip_receive(struct gossip *g, struct now now, struct address from, struct bytes message)
{
    struct gossip_message m;
    g->now = now;
    TRY(gossip_message_decode(message, &m));
    if (g->quiet || !admit(g, from, &m))
        return OK;
    bool is_new = node_find(g, &m.sender.host_id) == NULL;
    if (m.kind == GOSSIP_SYN)
        say_ack(g, from, &m);
    else if (m.kind == GOSSIP_BRIEF)
        brief_take(g, from, &m);
    else
        take_states(g, from, &m);
    if (m.kind == GOSSIP_ACK && m.digests_count)
        say_states(g, from, &m);
    struct node *n = node_find(g, &m.sender.host_id);
    if (n && n->generation == m.sender.generation) {
        node_hear(g, n, m.sender.heartbeat, 0, true);
        contact_made(g, n);
    }
    if (n && is_new && n->up && !gossip_is_large(g)) /* there it is news like any other */
        spread(g, n);
    if (g->has_farewell) /* requests to it would fail in a moment */
        near_tell_news(g, true);
    send_probes(g);
    return OK;
}

/* --- Rounds ----------------------------------------------------------------------------------- */

struct census {
    size_t live_count, dead_count;
    struct node *live, *dead; /* one of each, drawn; or the neighbour whose turn it is */
};

static struct census take_census(struct gossip *g)
{
    struct census c = {0};
    for (size_t i = 0; i < g->nodes_count; i++) {
        struct node *n = g->nodes[i];
        if (n == g->self || n->forgotten || address_is_none(n->address))
            continue;
        if (n->up && prng_below(&g->random, ++c.live_count) == 0)
            c.live = n;
        else if (!n->up && prng_below(&g->random, ++c.dead_count) == 0)
            c.dead = n;
    }
    struct node *near[GOSSIP_NEAR_MAX];
    size_t near_count = gossip_is_large(g) ? near_find(g, near) : 0;
    if (near_count)
        c.live = near[g->round_turn++ % near_count];
    return c;
}

static bool is_seed(const struct gossip *g, struct address a)
{
    for (size_t i = 0; i < g->options.seeds_count; i++)
        if (address_equal(g->options.seeds[i], a))
            return true;
    return false;
}

static void ask_some(struct gossip *g, const struct address *all, size_t count, size_t count_max)
{
    size_t start = count ? prng_below(&g->random, count) : 0;
    for (size_t i = 0; i < count && i < count_max; i++) {
        struct address a = all[(start + i) % count];
        say_syn(g, a);
        say_state(g, a, g->self);
    }
}

/* Seeds may be gone for good when all nodes start again. The others of a large cluster are asked
 * only in rounds, or nodes that start together would connect to most of them before one answers. */
static void ask_seeds(struct gossip *g, bool is_round)
{
    ask_some(g, g->options.seeds, g->options.seeds_count, GOSSIP_SEEDS_MAX);
    if (g->options.last_count < MEMBERS_FEW)
        ask_some(g, g->options.last, g->options.last_count, GOSSIP_SEEDS_MAX);
    else if (is_round)
        ask_some(g, g->options.last, g->options.last_count, GOSSIP_PROBES_LARGE_MAX);
}

/* Begins an exchange. n: who lives there, or NULL if that is not known. */
static void exchange(struct gossip *g, struct address to, struct node *n)
{
    if (n && !contact_may_ask(g, n))
        return;
    if (n && gossip_is_large(g))
        brief_say(g, to, false);
    else
        say_syn(g, to);
}

static void ask_a_seed(struct gossip *g)
{
    struct address seed = g->options.seeds[prng_below(&g->random, g->options.seeds_count)];
    exchange(g, seed, node_up_at(g, seed));
}

/* Gossiper.GossipTask: one live node; one dead one with probability dead / (live + 1); and when
 * that was no seed, or there are fewer live nodes than seeds, a seed with probability seeds / (live
 * + dead). */
static void speak(struct gossip *g)
{
    struct census c = take_census(g);
    size_t seeds_count = g->options.seeds_count;
    if (c.live)
        exchange(g, c.live->address, c.live);
    struct node *next = gossip_is_large(g) ? near_approach(g) : NULL;
    if (next)
        exchange(g, next->address, next);
    if (c.dead && prng_below(&g->random, c.live_count + 1) < c.dead_count)
        exchange(g, c.dead->address, c.dead);
    if (c.live == NULL)
        ask_seeds(g, true);
    else if (seeds_count && (!is_seed(g, c.live->address) || c.live_count < seeds_count) &&
             prng_below(&g->random, c.live_count + c.dead_count) < seeds_count)
        ask_a_seed(g);
}

static void convict(struct gossip *g)
{
    int64_t limit_us = node_silence_limit_us(g);
    for (size_t i = 0; i < g->nodes_count; i++) {
        struct node *n = g->nodes[i];
        if (n->trusted && gossip_is_large(g)) /* nobody waits for its own word yet */
            n->trusted_at = g->now.mono;
        bool is_overdue = n->trusted && g->now.mono.us - n->trusted_at.us >= GOSSIP_TRUST_US;
        if (n != g->self && n->up &&
            (is_overdue || arrivals_silence_us(&n->arrivals, g->now.mono) >= limit_us ||
             arrivals_phi(&n->arrivals, &g->detector, g->now.mono) > g->detector.phi_threshold))
            node_mark_down(g, n);
    }
}

static bool is_to_be_asked(const struct gossip *g, const struct node *n)
{
    if (n->up)
        return node_is_doubtful(g, n) || (n->trusted && !gossip_is_large(g));
    return !gossip_is_large(g) &&
           g->now.mono.us - n->down_at.us < LATELY_INTERVALS * g->options.interval_us;
}

/* Those who may be dead, and those who went down lately and may be back. */
static void probe(struct gossip *g)
{
    size_t start = prng_below(&g->random, g->nodes_count);
    size_t left = gossip_is_large(g) ? GOSSIP_PROBES_LARGE_MAX : GOSSIP_PROBES_MAX;
    for (size_t i = 0; i < g->nodes_count && left; i++) {
        struct node *n = g->nodes[(start + i) % g->nodes_count];
        if (n == g->self || n->forgotten || !is_to_be_asked(g, n) || node_is_shutdown(n) ||
            !contact_may_ask(g, n))
            continue;
        say_probe(g, n);
        left--;
    }
}

static void do_round(struct gossip *g, bool may_convict)
{
    release_gauges(g);
    g->self->heartbeat = ++g->self->version;
    if (may_convict)
        convict(g);
    speak(g);
    probe(g);
}

static bool is_lonely(const struct gossip *g)
{
    return g->nodes_count == 1 && g->options.seeds_count + g->options.last_count > 0 &&
           g->now.mono.us - g->started.us < LONELY_INTERVALS * g->options.interval_us;
}

void gossip_tick(struct gossip *g, struct now now)
{
    g->now = now;
    if (g->quiet)
        return;
    bool may_convict = failure_detector_look(&g->detector, now.mono);
    bool round_due = now.mono.us >= g->round_at.us;
    bool ask_due = is_lonely(g) && now.mono.us >= g->ask_at.us;
    if (round_due) {
        g->round_at.us = now.mono.us + g->options.interval_us;
        do_round(g, may_convict);
    } else if (ask_due) {
        ask_seeds(g, false);
    }
    if (round_due || ask_due)
        g->ask_at.us = now.mono.us + g->options.interval_us / ASKS_PER_INTERVAL;
    if (g->push_due)
        push(g);
    if (g->has_news && now.mono.us >= g->news_at.us)
        near_tell_news(g, false);
}

struct mono_us gossip_deadline(const struct gossip *g)
{
    if (g->quiet)
        return MONO_NEVER;
    if (g->push_due)
        return g->now.mono;
    if (g->has_news && g->news_at.us < g->round_at.us)
        return g->news_at.us < g->now.mono.us ? g->now.mono : g->news_at;
    return is_lonely(g) && g->ask_at.us < g->round_at.us ? g->ask_at : g->round_at;
}

/* --- What goes out ---------------------------------------------------------------------------- */

bool gossip_next_send(struct gossip *g, struct gossip_send *out)
{
    if (g->out_taken)
        buf_free(&g->out[g->out_taken - 1].message);
    if (g->out_taken == g->out_count) {
        g->out_taken = g->out_count = 0;
        return false;
    }
    const struct outgoing *o = &g->out[g->out_taken++];
    *out = (struct gossip_send){.to = o->to, .message = buf_bytes(&o->message)};
    return true;
}

bool gossip_next_event(struct gossip *g, struct gossip_event *out)
{
    if (g->events_taken == g->events_count) {
        g->events_taken = g->events_count = 0;
        return false;
    }
    *out = g->events[g->events_taken++];
    return true;
}

/* --- What is known ---------------------------------------------------------------------------- */

bool gossip_is_up(const struct gossip *g, const struct uuid *host_id)
{
    const struct node *n = node_find(g, host_id);
    return n && n->up;
}

bool gossip_is_one_way(const struct gossip *g, const struct uuid *host_id)
{
    const struct node *n = node_find(g, host_id);
    return n && n->is_one_way;
}

struct mono_us gossip_steady_at(const struct gossip *g, const struct uuid *host_id)
{
    const struct node *n = node_find(g, host_id);
    return n ? n->steady_at : (struct mono_us){0};
}

uint32_t gossip_generation(const struct gossip *g)
{
    return g->self->generation;
}

struct bytes gossip_value(const struct gossip *g, const struct uuid *host_id, enum gossip_key key)
{
    const struct node *n = node_find(g, host_id);
    return n && (unsigned)key < GOSSIP_KEYS_MAX ? node_value(n, key) : BYTES_NULL;
}

uint64_t gossip_value_version(const struct gossip *g, const struct uuid *host_id,
                              enum gossip_key key)
{
    const struct node *n = node_find(g, host_id);
    return n && (unsigned)key < GOSSIP_KEYS_MAX ? n->values[key].version : 0;
}

struct address gossip_address(const struct gossip *g, const struct uuid *host_id)
{
    const struct node *n = node_find(g, host_id);
    return n ? n->address : (struct address){0};
}

const struct uuid *gossip_host_at(const struct gossip *g, struct address a)
{
    const struct node *n = node_up_at(g, a);
    return n ? &n->host_id : NULL;
}

const struct uuid *gossip_shares_with(const struct gossip *g, struct address a)
{
    const struct node *n = gossip_is_large(g) ? node_up_at(g, a) : NULL;
    return n && !n->must_dial ? &n->host_id : NULL;
}

size_t gossip_nodes_count(const struct gossip *g)
{
    return g->nodes_count - g->forgotten_count;
}

/* Forgotten ones are passed over: few, and only nodetool asks. */
struct gossip_node gossip_node_at(const struct gossip *g, size_t index, struct now now)
{
    size_t i = g->forgotten_count ? 0 : index;
    for (; g->forgotten_count && i < g->nodes_count; i++)
        if (!g->nodes[i]->forgotten && index-- == 0)
            break;
    ensure(i < g->nodes_count);
    const struct node *n = g->nodes[i];
    return (struct gossip_node){
        .host_id = n->host_id,
        .generation = n->generation,
        .heartbeat = n->heartbeat,
        .up = n->up,
        .is_self = n == g->self,
        .phi = arrivals_phi(&n->arrivals, &g->detector, now.mono),
    };
}

bool gossip_is_awaited(const struct gossip *g, const struct uuid *host_id)
{
    const struct node *n = node_find(g, host_id);
    return n && n->trusted && !gossip_is_large(g);
}

int64_t gossip_silence_us(const struct gossip *g, const struct uuid *host_id, struct now now)
{
    const struct node *n = node_find(g, host_id);
    return n && n->arrivals.any ? arrivals_silence_us(&n->arrivals, now.mono) : -1;
}

int64_t gossip_mean_interval_us(const struct gossip *g, const struct uuid *host_id)
{
    const struct node *n = node_find(g, host_id);
    return n ? arrivals_mean_us(&n->arrivals) : 0;
}
