/* What gossip knows of each node, and how that changes: see gossip_priv.h.
 *
 * Two rules keep everybody's knowledge going one way, whatever is lost, doubled or late on the
 * network: of a node only a higher generation, or a higher version within one, replaces what is
 * known; and a node is up only after it was itself heard from, with a heartbeat newer than those
 * that were known when it went down, and never while dialling it fails. In a large cluster, where
 * not all can ask all, such a heartbeat will do when others have just heard it. */
#include "server/cluster/gossip/gossip_priv.h"

#include "cql/base/hash.h"

#include <stdlib.h>

/* As Cassandra's MAX_GENERATION_DIFFERENCE. */
#define YEAR_S (365 * 86400)
/* A start takes the time if that is no further from the last one: peers believe that of hearsay,
 * though their clocks be some days behind. */
#define LEAP_S_MAX (360 * 86400)
/* Leaves room for all starts to come. */
#define GENERATION_MAX (UINT32_MAX - YEAR_S)

enum { FALLS_US = 600 * 1000 * 1000, STEADY_S_MAX = 60 };

static struct bytes id_key(const struct uuid *host_id)
{
    return bytes_of(host_id->b, sizeof host_id->b);
}

void gossip_event(struct gossip *g, enum gossip_event_kind kind, const struct node *n, unsigned key)
{
    if (g->events_count == g->events_capacity) {
        g->events_capacity = g->events_capacity ? g->events_capacity * 2 : 16;
        g->events = xrealloc(g->events, g->events_capacity * sizeof *g->events);
    }
    g->events[g->events_count++] =
        (struct gossip_event){.kind = kind, .host_id = n->host_id, .key = key};
}

/* --- The table -------------------------------------------------------------------------------- */

struct node *node_find(const struct gossip *g, const struct uuid *host_id)
{
    struct node *n = map_get(&g->by_id, id_key(host_id));
    return n && !n->forgotten ? n : NULL;
}

void node_free(struct node *n)
{
    for (unsigned key = 0; key < GOSSIP_KEYS_MAX; key++)
        free(n->values[key].p);
    arrivals_free(&n->arrivals);
    free(n);
}

static void clear_values(struct gossip *g, struct node *n)
{
    for (unsigned key = 0; key < GOSSIP_KEYS_MAX; key++) {
        g->values_bytes -= n->values[key].n;
        free(n->values[key].p);
        n->values[key] = (struct value){0};
    }
    n->address = (struct address){0};
    n->version = n->changed = n->heartbeat = n->heartbeat_down = n->heartbeat_unreached = 0;
    n->falls = n->dc_mark = 0;
    n->is_one_way = n->has_news = false;
    n->asked_at.us = 0;
    arrivals_free(&n->arrivals);
}

/* Returns where in the table a node of that place is, or belongs. */
static size_t find_place(const struct gossip *g, uint64_t place)
{
    size_t low = 0, high = g->nodes_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (g->nodes[middle]->place < place)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void remove_node(struct gossip *g, struct node *n)
{
    clear_values(g, n);
    g->forgotten_count -= n->forgotten;
    map_del(&g->by_id, id_key(&n->host_id));
    size_t at = find_place(g, n->place);
    while (g->nodes[at] != n)
        at++;
    memmove(g->nodes + at, g->nodes + at + 1, (--g->nodes_count - at) * sizeof(struct node *));
    node_free(n);
}

/* A full table makes room by what counts least: a node that was forgotten, else one that never
 * answered (and so may never have been). */
static bool make_room(struct gossip *g)
{
    struct node *victim = NULL;
    for (size_t i = 0; i < g->nodes_count; i++) {
        struct node *n = g->nodes[i];
        if (n == g->self || (n->up && !n->trusted) || (n->confirmed && !n->forgotten))
            continue;
        if (victim == NULL || n->forgotten > victim->forgotten ||
            (n->forgotten == victim->forgotten && n->down_at.us < victim->down_at.us))
            victim = n;
    }
    if (victim && victim->up)
        node_mark_down(g, victim);
    if (victim)
        remove_node(g, victim);
    return victim != NULL;
}

struct node *node_add(struct gossip *g, const struct uuid *host_id)
{
    if (g->nodes_count == MEMBERS_MAX && !make_room(g))
        return NULL;
    if (g->nodes_count == g->nodes_capacity) {
        g->nodes_capacity = g->nodes_capacity ? g->nodes_capacity * 2 : 16;
        g->nodes = xrealloc(g->nodes, g->nodes_capacity * sizeof(struct node *));
    }
    struct node *n = xcalloc(1, sizeof *n);
    n->host_id = *host_id;
    n->place = gossip_mix(gossip_mix(load_be64(host_id->b)) + load_be64(host_id->b + 8));
    n->down_at = g->now.mono;
    size_t at = find_place(g, n->place);
    memmove(g->nodes + at + 1, g->nodes + at, (g->nodes_count++ - at) * sizeof(struct node *));
    g->nodes[at] = n;
    map_put(&g->by_id, id_key(&n->host_id), n);
    near_note_new(g);
    return n;
}

void node_forget(struct gossip *g, struct node *n)
{
    clear_values(g, n);
    n->up = n->confirmed = n->probe_due = false;
    n->forgotten = true;
    n->down_at = g->now.mono;
    g->forgotten_count++;
}

static void set_value(struct gossip *g, struct node *n, unsigned key, uint64_t version,
                      struct bytes value)
{
    struct value *v = &n->values[key];
    uint8_t *p = xmalloc(value.n ? value.n : 1);
    if (value.n)
        memcpy(p, value.p, value.n);
    g->values_bytes += value.n;
    g->values_bytes -= v->n;
    free(v->p);
    *v = (struct value){.version = version, .p = p, .n = (uint32_t)value.n};
    if (n->changed < version)
        n->changed = version;
    if (key == GOSSIP_DC)
        n->dc_mark = (uint32_t)hash_bytes(value, 0);
    if (key == GOSSIP_ADDRESS)
        ensure(gossip_get_address(value, &n->address) == OK);
}

void node_set_own(struct gossip *g, enum gossip_key key, struct bytes value)
{
    set_value(g, g->self, key, ++g->self->version, value);
}

/* --- Life and death --------------------------------------------------------------------------- */

bool node_is_shutdown(const struct node *n)
{
    return bytes_starts_with(node_value(n, GOSSIP_STATUS), bytes_str("shutdown"));
}

/* Two intervals are taken off for the round that notices it and the times on the wire. */
int64_t node_silence_limit_us(const struct gossip *g)
{
    int64_t max_us = g->options.silent_us_max, limit_us = max_us - 2 * g->options.interval_us;
    return limit_us > max_us / 2 ? limit_us : max_us / 2;
}

/* Heartbeats take some seconds through a large cluster. */
bool node_is_doubtful(const struct gossip *g, const struct node *n)
{
    int64_t limit_us = node_silence_limit_us(g);
    return arrivals_silence_us(&n->arrivals, g->now.mono) >
           (gossip_is_large(g) ? limit_us / 4 * 3 : limit_us / 2);
}

uint64_t node_age_us(const struct gossip *g, const struct node *n)
{
    uint64_t us = n == g->self ? 0 : (uint64_t)arrivals_silence_us(&n->arrivals, g->now.mono);
    return us < GOSSIP_AGE_US_MAX ? us : GOSSIP_AGE_US_MAX;
}

void node_put_digest(const struct node *n, struct buf *out)
{
    gossip_put_digest(out, &(struct gossip_digest){n->host_id, n->generation, n->version});
}

void node_mark_down(struct gossip *g, struct node *n)
{
    n->up = n->trusted = n->is_contact = false;
    n->heartbeat_down = n->heartbeat;
    n->down_at = g->now.mono;
    gossip_event(g, GOSSIP_DOWN, n, 0);
    if (node_is_shutdown(n))
        return;
    n->falls = g->now.mono.us - n->fell_at.us < FALLS_US ? n->falls + 1 : 1;
    n->fell_at = g->now.mono;
}

static void mark_up(struct gossip *g, struct node *n)
{
    int64_t wait_s = n->falls < 2 ? 0 : n->falls <= 6 ? 1 << (n->falls - 1) : STEADY_S_MAX;
    n->up = true;
    n->steady_at.us = wait_s ? g->now.mono.us + wait_s * 1000000 : 0;
    gossip_event(g, GOSSIP_UP, n, 0);
}

/* Who had this node's own address before is gone. */
static bool is_out_of_reach(const struct gossip *g, const struct node *n)
{
    return !address_is_none(n->address) &&
           (address_equal(n->address, n->unreached) || address_equal(n->address, g->self->address));
}

void node_hear(struct gossip *g, struct node *n, uint64_t heartbeat, int64_t age_us, bool is_own)
{
    bool is_newer = heartbeat > n->heartbeat;
    if (is_newer) {
        n->heartbeat = heartbeat;
        arrivals_add(&n->arrivals, &g->detector, g->now.mono, age_us);
    }
    if (is_own && n->trusted) {
        n->trusted = false;
        n->confirmed = true;
    }
    if (n->up || heartbeat <= n->heartbeat_down || node_is_shutdown(n))
        return;
    if (is_own && is_out_of_reach(g, n)) {
        n->heartbeat_unreached = heartbeat;
        return;
    }
    if (is_own) {
        n->confirmed = true;
        n->probe_due = false;
        mark_up(g, n);
        return;
    }
    if (!is_newer)
        return;
    n->probe_due = g->probes_due = true;
    /* Its own word takes a few times the way to it, which may be long. */
    if (((n->confirmed || n->was_trusted) && !gossip_is_large(g)) || age_us >= GOSSIP_TRUST_US ||
        address_is_none(n->address) || is_out_of_reach(g, n))
        return;
    n->trusted = n->was_trusted = true;
    n->trusted_at = g->now.mono;
    mark_up(g, n);
}

bool node_is_held(const struct node *n, struct address claimed)
{
    return n->up && !address_is_none(n->address) && !address_equal(n->address, claimed);
}

void node_conflict(struct gossip *g, struct node *n, uint32_t generation, struct address address)
{
    if (n->conflict_generation == generation)
        return;
    n->conflict_generation = generation;
    gossip_event(g, GOSSIP_CONFLICT, n, 0);
    g->events[g->events_count - 1].address = address;
}

/* --- Generations ------------------------------------------------------------------------------ */

uint32_t gossip_next_generation(uint32_t last, struct wall_us now)
{
    int64_t now_s = wall_s(now);
    bool can_be = now_s > last && now_s <= GENERATION_MAX && (!last || now_s - last <= LEAP_S_MAX);
    return can_be ? (uint32_t)now_s : last + 1;
}

/* Hearsay is bounded, as a node goes above what is said of it: peers could lead it on to the last
 * generation that there is. Once in a life it follows them further: it may have forgotten any. */
bool node_can_be(const struct gossip *g, const struct gossip_sender *by, const struct uuid *host_id,
                 uint32_t generation)
{
    const struct node *n = node_find(g, host_id);
    if (n && n != g->self && generation == n->generation)
        return true;
    if (n != g->self && uuid_equal(host_id, &by->host_id))
        return generation < UINT32_MAX;
    int64_t known = wall_s(g->now.wall);
    if (known < g->options.generation)
        known = g->options.generation;
    bool is_first = n == g->self && n->generation == g->options.generation;
    return generation <= GENERATION_MAX && (is_first || generation <= known + YEAR_S);
}

/* --- States ----------------------------------------------------------------------------------- */

/* False when the state does not tell. */
static bool state_address(const struct gossip_state *s, struct address *out)
{
    struct cur c = s->values;
    for (uint8_t i = 0; i < s->values_count; i++) {
        struct gossip_entry e = gossip_take_entry(&c);
        if (e.key == GOSSIP_ADDRESS)
            return gossip_get_address(e.value, out) == OK;
    }
    return false;
}

static bool fits(const struct gossip *g, const struct gossip_state *s)
{
    struct cur c = s->values;
    size_t bytes = g->values_bytes;
    for (uint8_t i = 0; i < s->values_count; i++)
        bytes += gossip_take_entry(&c).value.n;
    return bytes <= GOSSIP_BYTES_MAX;
}

/* A peer tells of this node's own host id. At this node's address, a newer state is of an earlier
 * life whose generation was lost (a directory put back): the node must go above it to be heard at
 * all. At another address it is of another process. */
static void meet_self(struct gossip *g, const struct gossip_sender *by,
                      const struct gossip_state *s)
{
    struct node *self = g->self;
    struct address address;
    if (!state_address(s, &address))
        return;
    if (!address_equal(address, self->address)) {
        rival_meet(g, by, s, address);
    } else if (s->generation > self->generation ||
               (s->generation == self->generation && s->upto > self->version)) {
        self->generation = s->generation + 1;
        g->push_due = true;
    }
}

/* True if some are new that others may wait for. */
static bool take_values(struct gossip *g, struct node *n, const struct gossip_state *s,
                        uint32_t had_keys)
{
    struct cur c = s->values;
    bool is_news = false;
    for (uint8_t i = 0; i < s->values_count; i++) {
        struct gossip_entry e = gossip_take_entry(&c);
        had_keys &= ~(1u << e.key);
        if (e.version <= n->values[e.key].version)
            continue;
        set_value(g, n, e.key, e.version, e.value);
        gossip_event(g, GOSSIP_CHANGED, n, e.key);
        is_news |= !gossip_is_gauge(e.key);
    }
    for (unsigned key = 0; key < GOSSIP_KEYS_MAX; key++)
        if (had_keys & 1u << key)
            gossip_event(g, GOSSIP_CHANGED, n, key);
    if (n->version < s->upto)
        n->version = s->upto;
    return is_news;
}

/* n begins anew. Returns the keys it had before. */
static uint32_t begin_generation(struct gossip *g, struct node *n, uint32_t generation)
{
    uint32_t keys = 0;
    for (unsigned key = 0; key < GOSSIP_KEYS_MAX; key++)
        if (n->values[key].version)
            keys |= 1u << key;
    if (n->up)
        node_mark_down(g, n);
    clear_values(g, n);
    if (n->forgotten)
        g->forgotten_count--;
    gossip_event(g, n->generation && !n->forgotten ? GOSSIP_RESTARTED : GOSSIP_NEW, n, 0);
    n->forgotten = n->was_trusted = false;
    n->generation = generation;
    n->down_at = g->now.mono;
    return keys;
}

/* True if the state is of a second process with n's host id, and is not to be taken. */
static bool is_of_second(struct gossip *g, struct node *n, const struct gossip_state *s)
{
    struct address address;
    if (address_is_none(n->address) || !state_address(s, &address) ||
        address_equal(address, n->address))
        return false;
    if (s->generation == n->generation)
        node_conflict(g, n, s->generation, address);
    else if (node_is_held(n, address))
        say_probe(g, n); /* in a large cluster nothing else shows soon that its process is gone */
    else
        return false;
    return true;
}

bool node_take_state(struct gossip *g, const struct gossip_message *in,
                     const struct gossip_state *s)
{
    if (!node_can_be(g, &in->sender, &s->host_id, s->generation))
        return true;
    struct node *n = map_get(&g->by_id, id_key(&s->host_id));
    if (n == g->self) {
        meet_self(g, &in->sender, s);
        return true;
    }
    if (n && (s->generation < n->generation || (n->forgotten && s->generation == n->generation)))
        return true;
    bool begins = n == NULL || s->generation > n->generation;
    if (s->since > (begins ? 0 : n->version))
        return false;
    if (!fits(g, s) || (n && is_of_second(g, n, s)))
        return true;
    if (n == NULL && (n = node_add(g, &s->host_id)) == NULL)
        return true;
    uint32_t had_keys = begins ? begin_generation(g, n, s->generation) : 0;
    if (begins)
        n->must_dial = uuid_equal(&in->sender.host_id, &n->host_id);
    uint64_t changed = n->changed;
    /* What an ACK brings is mostly old to the others. */
    if (take_values(g, n, s, had_keys) && in->kind == GOSSIP_STATES && gossip_is_large(g))
        near_note_news(g, n, changed);
    if (n->up && node_is_shutdown(n)) {
        g->has_farewell |= n->has_news;
        node_mark_down(g, n);
    }
    node_hear(g, n, s->heartbeat, (int64_t)s->age_us, false);
    return true;
}
