/* A rolling upgrade: see faults.h. All nodes run this program, but at first they say that they know
 * only the features of the previous release (server/cluster/features.h), and refuse entries of the
 * metadata log that need more. A node that starts again knows SIM_FEATURES, so that newer features
 * come into force under load. In some runs it holds them back, until it has started once more after
 * all are upgraded. The linker puts the wrappers in front of the real functions. */
#include "tests/sim/faults.h"
#include "tests/wrap.h"

enum { STRAGGLES_US = 4000000 };

bool sim_is_outdated(const struct sim_node *n)
{
    return n->features < SIM_FEATURES || (n->holds_formats && !n->sim->holds_formats);
}

static uint32_t features_in_force(const struct sim_node *n)
{
    const struct view *v = n->up && n->machines.control ? control_view(n->machines.control) : NULL;
    return v ? v->features : FEATURE_NONE;
}

bool sim_decide_hold(struct sim_node *n)
{
    return n->features == SIM_FEATURES && n->sim->holds_formats;
}

void sim_end_hold(struct sim *s)
{
    for (uint32_t i = 0; s->holds_formats && i < s->options.nodes_count; i++) {
        uint32_t features = features_in_force(&s->nodes[i]);
        if (features > s->options.old_features)
            sim_fail(s, "node %u: feature %u is in force in spite of the hold", i, features);
    }
    s->holds_formats = false;
}

static bool are_all_upgraded(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].features < SIM_FEATURES || !s->nodes[i].up)
            return false;
    return true;
}

int64_t strike_upgrade(struct sim *s)
{
    if (s->holds_formats && are_all_upgraded(s)) {
        coverage_reach(SITUATION_HOLD_ENDS);
        sim_end_hold(s);
    }
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *n = &s->nodes[i];
        if (!n->up || !sim_is_outdated(n))
            continue;
        /* The last one is down for long, and comes back with the old program. */
        n->is_overlooked =
            i > 1 && i + 1 == s->options.nodes_count && !n->kills && sim_chance(&s->faults, 50);
        int64_t us = n->is_overlooked ? STRAGGLES_US : sim_between(&s->faults, 10000, 1000000);
        sim_struck(s, MIX(UPGRADE));
        sim_node_kill(n, false);
        sim_boot_in(n, us);
        if (n->is_overlooked)
            sim_trouble(n, 3 * us);
        return n->is_overlooked ? 2 * us : us;
    }
    return 0;
}

bool sim_is_upgrading(const struct sim *s, const struct sim_op *op)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].features < SIM_FEATURES || s->nodes[i].holds_formats)
            return true;
    return sim_has(s, MIX(UPGRADE)) && !sim_is_calm(s, op);
}

WRAPS(gossip_announce);
void __wrap_gossip_announce(struct gossip *g, enum gossip_key key, struct bytes value)
{
    uint8_t known[2];
    if (key == GOSSIP_FEATURES) {
        store_be16(known, (uint16_t)sim_booting()->features);
        value = bytes_of(known, sizeof known);
    }
    __real_gossip_announce(g, key, value);
}

typedef err_t load_value(void *ctx, struct bytes key, struct arena *a, struct bytes *value);
WRAPS(metadata_open);
err_t __wrap_metadata_open(const struct metadata_options *o, load_value *load, void *ctx,
                           struct schema *schema, struct metadata **out, struct fail *fail)
{
    struct metadata_options own = *o;
    own.features = sim_booting()->features;
    return __real_metadata_open(&own, load, ctx, schema, out, fail);
}
