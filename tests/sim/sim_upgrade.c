/* A rolling upgrade: see faults.h. All nodes run this program, but at first they say that they know
 * only the features of a released version (server/cluster/features.h), and refuse entries of the
 * metadata log that need more. A node that starts again knows all, so that newer features come into
 * force under load. The linker puts these functions in front of the real ones. */
#include "tests/sim/faults.h"

enum { STRAGGLES_US = 6000000 };

int64_t strike_upgrade(struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *n = &s->nodes[i];
        if (!n->up || n->features == FEATURES_KNOWN)
            continue;
        /* The others go on without the last one, which has to stop when it is heard again. */
        if (i > 0 && i + 1 == s->options.nodes_count && sim_has(s, MIX(PARTITIONS)) &&
            sim_chance(&s->faults, 50)) {
            sim_cut_off(n, STRAGGLES_US);
            return 2 * STRAGGLES_US;
        }
        int64_t us = sim_between(&s->faults, 10000, 1000000);
        sim_struck(s, MIX(UPGRADE));
        sim_node_kill(n, false);
        sim_boot_in(n, us);
        return us;
    }
    return 0;
}

bool sim_is_upgrading(const struct sim *s, const struct sim_op *op)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].features < FEATURES_KNOWN)
            return true;
    return sim_has(s, MIX(UPGRADE)) && !sim_is_calm(s, op);
}

void __real_gossip_announce(struct gossip *g, enum gossip_key key, struct bytes value);
void __wrap_gossip_announce(struct gossip *g, enum gossip_key key, struct bytes value);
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
err_t __real_metadata_open(const struct metadata_options *o, load_value *load, void *ctx,
                           struct schema *schema, struct metadata **out, struct fail *fail);
err_t __wrap_metadata_open(const struct metadata_options *o, load_value *load, void *ctx,
                           struct schema *schema, struct metadata **out, struct fail *fail);
err_t __wrap_metadata_open(const struct metadata_options *o, load_value *load, void *ctx,
                           struct schema *schema, struct metadata **out, struct fail *fail)
{
    struct metadata_options own = *o;
    own.features = sim_booting()->features;
    return __real_metadata_open(&own, load, ctx, schema, out, fail);
}
