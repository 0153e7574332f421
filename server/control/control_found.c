/* A directory that knows no cluster: its node founds one if it is the first of its seeds, else it
 * joins. The first seed may have lost its disk while its cluster goes on: so it asks the other
 * seeds first, and founds a cluster when all have said that they know of none or do not run, or
 * after ASK_US.
 *
 * New nodes that are started together may each have itself as the first seed. They tell each other
 * that they are about to found (GOSSIP_FOUNDS), and the one with the lowest address does, once the
 * others have withdrawn: one that has not yet heard of it may found a cluster at any moment.
 *
 * Seeds may be host names, whose addresses come and change (control_set_seeds()). A first seed
 * waits for ASK_US while some name has no address. A node that waits to join may become the first
 * seed.
 *
 * A first seed that was not told of its cluster in time founds a second one: control_elsewhere.c.
 * One that is told only to join, or to replace a member, never founds. It has perhaps no other
 * seed, so it also asks the members that connect to it. */
#include "server/control/control_priv.h"

#include <stdlib.h>

enum {
    /* Who has taken a connection may be slow to answer where all nodes start at once. */
    ASK_US = 10 * 1000 * 1000,
    SEEDS_MAX = 64,
    SILENCE_US = 5 * 1000 * 1000, /* after which it says that no seed answers */
    SILENCE_AGAIN_US = 60 * 1000 * 1000,
};

static bool is_founder(const struct control *c)
{
    return c->options.seeds_count ? address_equal(c->options.seeds[0], c->node->internode)
                                  : !c->options.lacks_seeds;
}

/* Waits until then whether it hears of a cluster; 0: it has decided. */
static void wait_until(struct control *c, int64_t us)
{
    if (us || c->founds_by.us)
        gossip_announce(c->gossip, GOSSIP_FOUNDS, bytes_str(us ? "1" : ""));
    c->founds_by.us = us;
}

static err_t found(struct control *c, struct fail *fail)
{
    const struct node *n = c->node;
    const struct control_options *o = &c->options;
    bool own = o->initial_tokens_count > 0;
    wait_until(c, 0);
    c->is_new = false;
    return metadata_found(c->metadata, c->now, n->data_center, n->rack,
                          own ? o->initial_tokens : n->own_tokens,
                          own ? o->initial_tokens_count : n->own_tokens_count, fail);
}

static void join(struct control *c)
{
    const struct node *n = c->node;
    struct metadata_join j = {
        .dc = n->data_center,
        .rack = n->rack,
        .num_tokens = c->options.initial_tokens_count ? c->options.initial_tokens_count
                                                      : c->options.num_tokens,
        .initial_tokens = c->options.initial_tokens,
        .local_factor = c->options.local_factor,
        .address = n->internode,
        .replaces = c->options.replaces,
        .seeds = c->options.seeds,
        .seeds_count = c->options.seeds_count,
    };
    c->is_new = true;
    wait_until(c, 0);
    metadata_join(c->metadata, c->now, &j);
}

err_t found_or_join(struct control *c, bool has_schema, struct fail *fail)
{
    bool knows = metadata_current(c->metadata) != NULL;
    if (knows || !is_founder(c) || !control_may_found(&c->options))
        join(c);
    else if (has_schema || (c->options.seeds_count < 2 && !c->options.lacks_seeds))
        return found(c, fail);
    else
        wait_until(c, c->now.mono.us + ASK_US);
    return OK;
}

static bool are_seeds(const struct control *c, const struct address *seeds, size_t count)
{
    for (size_t i = 0; i < count && count == c->options.seeds_count; i++)
        if (!address_equal(seeds[i], c->options.seeds[i]))
            return false;
    return count == c->options.seeds_count;
}

void control_set_seeds(struct control *c, struct now now, const struct address *seeds, size_t count,
                       bool lacks_some)
{
    bool was_founder = is_founder(c);
    c->now = now;
    c->options.lacks_seeds = lacks_some;
    if (count && !are_seeds(c, seeds, count)) {
        c->new_seeds = xrealloc(c->new_seeds, count * sizeof *seeds);
        c->options.seeds = memcpy(c->new_seeds, seeds, count * sizeof *seeds);
        c->options.seeds_count = count;
        c->seeds_refused = 0;
        gossip_set_seeds(c->gossip, seeds, count);
        metadata_join_set_seeds(c->metadata, seeds, count);
    }
    if (c->founds_by.us && !is_founder(c))
        join(c);
    else if (!was_founder && is_founder(c) && metadata_current(c->metadata) == NULL &&
             control_may_found(&c->options))
        wait_until(c, now.mono.us + ASK_US);
    control_settle(c);
}

/* --- Asking the other seeds ------------------------------------------------------------------- */

static size_t seed_at(const struct control *c, struct address a)
{
    size_t i = 0;
    while (i < c->options.seeds_count && !address_equal(c->options.seeds[i], a))
        i++;
    return i;
}

bool found_is_seed(const struct control *c, struct address a)
{
    return seed_at(c, a) < c->options.seeds_count;
}

static bool is_of_cluster(const struct control *c, const struct uuid *host_id)
{
    static const struct uuid none;
    struct bytes id = gossip_value(c->gossip, host_id, GOSSIP_CLUSTER_ID);
    return id.n == sizeof none && memcmp(id.p, &none, sizeof none) != 0;
}

static bool is_about_to_found(const struct control *c, const struct gossip_node *n)
{
    return n->up && bytes_equal_str(gossip_value(c->gossip, &n->host_id, GOSSIP_FOUNDS), "1");
}

/* Somebody else is about to found a cluster, and comes first. */
static bool is_before(const struct control *c, const struct gossip_node *n)
{
    return is_about_to_found(c, n) &&
           address_compare(gossip_address(c->gossip, &n->host_id), c->node->internode) < 0;
}

/* *cluster: somebody is of one, or is about to found it. True if all other seeds are heard, or do
 * not run. */
static bool have_answered(const struct control *c, bool *cluster)
{
    uint64_t answered = c->seeds_refused | 1;
    size_t count = c->options.seeds_count < SEEDS_MAX ? c->options.seeds_count : SEEDS_MAX;
    *cluster = false;
    for (size_t i = 0; i < gossip_nodes_count(c->gossip); i++) {
        struct gossip_node n = gossip_node_at(c->gossip, i, c->now);
        size_t seed = seed_at(c, gossip_address(c->gossip, &n.host_id));
        if (n.is_self)
            continue;
        *cluster |= is_of_cluster(c, &n.host_id) || is_before(c, &n);
        if (seed < count && n.up && !is_about_to_found(c, &n))
            answered |= UINT64_C(1) << seed;
    }
    for (size_t i = 1; i < count; i++)
        if (!(answered >> i & 1) && !address_equal(c->options.seeds[i], c->node->internode))
            return false;
    return !c->options.lacks_seeds;
}

static bool hears_others(const struct control *c)
{
    for (size_t i = 0; i < gossip_nodes_count(c->gossip); i++) {
        struct gossip_node n = gossip_node_at(c->gossip, i, c->now);
        if (!n.is_self && n.up)
            return true;
    }
    return false;
}

/* A node that is to join waits for as long as it takes: whoever looks why is told. */
static void tell_silence(struct control *c)
{
    int64_t due =
        c->silence_told.us ? c->silence_told.us + SILENCE_AGAIN_US : c->started.us + SILENCE_US;
    if (metadata_current(c->metadata) || c->now.mono.us < due || hears_others(c))
        return;
    c->silence_told = c->now.mono;
    if (c->options.seeds_count == 0 && c->options.lacks_seeds) {
        control_log(c, EVENT_CLUSTER, EVENT_WARN,
                    "this node waits to join the cluster: no name of a seed has an "
                    "address yet. Check seeds, and the name server");
        return;
    }
    if (is_founder(c) && c->options.seeds_count < 2) {
        control_log(c, EVENT_CLUSTER, EVENT_WARN,
                    "this node waits to join the cluster: it is its only seed, and no member has "
                    "connected to it yet. Start a member, or list running nodes as seeds");
        return;
    }
    struct buf seeds = {0};
    for (size_t i = 0; i < c->options.seeds_count; i++) {
        char address[ADDRESS_TEXT_MAX];
        address_format(c->options.seeds[i], address);
        if (!address_equal(c->options.seeds[i], c->node->internode))
            buf_printf(&seeds, "%s%s", seeds.n ? ", " : "", address);
    }
    control_log(c, EVENT_CLUSTER, EVENT_WARN,
                "this node waits to join the cluster: none of its seeds answers (%.*s). Start a "
                "seed, or list running nodes as seeds",
                BYTES_FMT(buf_bytes(&seeds)));
    buf_free(&seeds);
}

static void ask_members(struct control *c)
{
    if (metadata_current(c->metadata) || !is_founder(c))
        return;
    for (size_t i = 0; i < gossip_nodes_count(c->gossip); i++) {
        struct gossip_node n = gossip_node_at(c->gossip, i, c->now);
        if (!n.is_self && n.up && is_of_cluster(c, &n.host_id))
            metadata_join_add_seed(c->metadata, gossip_address(c->gossip, &n.host_id));
    }
}

bool found_may_ask(const struct control *c)
{
    for (size_t i = 0; i < gossip_nodes_count(c->gossip); i++) {
        struct gossip_node n = gossip_node_at(c->gossip, i, c->now);
        if (!n.is_self && n.up && is_of_cluster(c, &n.host_id) &&
            control_features_of(c, &n.host_id) >= FEATURES_FLOOR)
            return true;
    }
    return false;
}

void found_settle(struct control *c)
{
    bool cluster;
    if (c->founds_by.us &&
        metadata_current(c->metadata)) /* an earlier request to join has worked */
        wait_until(c, 0);
    if (c->founds_by.us == 0) {
        ask_members(c);
        tell_silence(c);
        return;
    }
    bool all = have_answered(c, &cluster);
    if (cluster) {
        control_log(c, EVENT_CLUSTER, EVENT_WARN,
                    "another seed has founded the cluster, or is about to: this node will join it");
        join(c);
        return;
    }
    if (!all && c->now.mono.us < c->founds_by.us)
        return;
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    if (found(c, &fail) != OK)
        buf_put_bytes(&c->failed, fail.message);
    arena_free(&a);
}

void found_refused(struct control *c, struct address peer)
{
    size_t seed = seed_at(c, peer);
    if (seed < c->options.seeds_count && seed < SEEDS_MAX)
        c->seeds_refused |= UINT64_C(1) << seed;
}
