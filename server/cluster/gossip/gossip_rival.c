/* Two processes with one host id, as when a node is started from a copy of a data directory. This
 * file is the side of those processes; each calls the other its rival.
 *
 * The peers keep to the process that they have as up (node_is_held()). They answer the other one
 * with the state of the first, and with nothing else. From those answers a process decides:
 *
 *   the rival started earlier, and is silent    this node has moved: it waits until the peers have
 *                                               found the rival down
 *   the rival started earlier, and lives        a process that does not serve yet gives way
 *   most peers keep to a rival that lives, or   any process gives way: the cluster has replaced it
 *   that started later
 *   a few peers keep to a later rival, which    the process takes a higher generation, so that
 *   has been silent for long                    these peers accept it again */
#include "server/cluster/gossip/gossip_priv.h"

enum {
    /* The rival lives when its heartbeat has advanced so often, each time so many intervals after
     * the last. One advance can be a message that was delayed. */
    ADVANCES_MIN = 2,
    ADVANCE_INTERVALS = 2,
    CONTESTED_INTERVALS = 3,
    /* What was heard of a rival is forgotten after so many times silent_us_max. */
    FORGET_FACTOR = 6,
};

static int64_t us_since(const struct gossip *g, struct mono_us t)
{
    return g->now.mono.us - t.us;
}

static void note_rival(struct gossip *g, const struct gossip_state *s, struct address address)
{
    struct rival *r = &g->rival;
    if (r->generation != s->generation || !address_equal(r->address, address) ||
        us_since(g, r->told_at) > FORGET_FACTOR * g->options.silent_us_max)
        *r = (struct rival){.address = address,
                            .generation = s->generation,
                            .heartbeat = s->heartbeat,
                            .first_told_at = g->now.mono,
                            .advanced_at = g->now.mono};
    r->told_at = g->now.mono;
    if (s->heartbeat <= r->heartbeat || us_since(g, r->advanced_at) - (int64_t)s->age_us <
                                            ADVANCE_INTERVALS * g->options.interval_us)
        return;
    r->heartbeat = s->heartbeat;
    r->advanced_at = g->now.mono;
    r->advances++;
}

static bool keeps_to_rival(const struct gossip *g, const struct node *n)
{
    return n->names_rival && us_since(g, n->named_rival_at) < g->options.silent_us_max;
}

/* Notes that `sender`, which is NULL if it is not known here, keeps to the rival. True if more
 * peers do so than not. The others are asked, so that their answers come soon. */
static bool is_outvoted(struct gossip *g, struct node *sender)
{
    bool asks = (sender == NULL || !keeps_to_rival(g, sender)) && !gossip_is_large(g);
    size_t against = 1, others = 0;
    if (sender) {
        sender->names_rival = true;
        sender->named_rival_at = g->now.mono;
    }
    for (size_t i = 0; i < g->nodes_count; i++) {
        struct node *n = g->nodes[i];
        if (n == g->self || n == sender)
            continue;
        if (keeps_to_rival(g, n)) {
            against++;
        } else if (n->up) {
            others++;
            if (asks)
                say_probe(g, n);
        }
    }
    return against > others;
}

void rival_meet(struct gossip *g, const struct gossip_sender *by, const struct gossip_state *s,
                struct address address)
{
    struct node *self = g->self;
    note_rival(g, s, address);
    if (s->generation < self->generation) {
        if (g->rival.advances < ADVANCES_MIN)
            return;
        if (bytes_equal_str(node_value(self, GOSSIP_STATUS), "JOINING") ||
            is_outvoted(g, node_find(g, &by->host_id)))
            node_conflict(g, self, s->generation, address);
    } else if (is_outvoted(g, node_find(g, &by->host_id))) {
        node_conflict(g, self, s->generation, address);
    } else if (us_since(g, g->rival.first_told_at) > g->options.silent_us_max &&
               s->age_us > (uint64_t)g->options.silent_us_max) {
        self->generation = s->generation + 1;
        g->push_due = true;
    }
}

struct address gossip_rival(const struct gossip *g, struct now now)
{
    bool is_recent =
        now.mono.us - g->rival.told_at.us < CONTESTED_INTERVALS * g->options.interval_us;
    return is_recent ? g->rival.address : (struct address){0};
}
