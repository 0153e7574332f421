/* Checks that an automatic replication ends with the factor that its nodes allow. */
#include "cql/schema/automatic_replication.h"
#include "tests/sim/sim.h"

void check_automatic_replication(struct sim *s)
{
    for (struct sim_node *n = s->nodes; n < s->nodes + s->options.nodes_count; n++) {
        if (s->options.oracle || !n->up || n->ghost)
            continue;
        const struct view *v = control_view(n->machines.control);
        const struct keyspace *ks = schema_keyspace(v->schema, bytes_str("dynamodb"));
        const struct replication_dc *d = ks ? automatic_replication_of(ks) : NULL;
        if (d == NULL || view_self(v) == NULL)
            continue;
        uint32_t nodes_count = ring_dc(v->ring, d->dc)->nodes_count;
        if (d->factor != automatic_replication_factor(nodes_count))
            sim_fail(s, "node %u: the automatic replication has %d replicas for %u nodes", n->index,
                     (int)d->factor, nodes_count);
    }
}
