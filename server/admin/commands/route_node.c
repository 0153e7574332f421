/* What the node says of itself. */
#include "server/admin/metrics/snapshot.h"
#include "server/admin/route_tools.h"
#include "server/cluster/metadata/change.h"

/* {"release_version": "5.0.0", "version": "0.2.0+git…"}: Cassandra's that it answers drivers with,
 * and its own. */
void route_version(struct admin_request *r)
{
    const struct node *n = r->admin->node;
    admin_answer(r, json_pack("{s:o,s:o}", "release_version", json_of(n->release_version),
                              "version", json_of(n->product_version)));
}

static json_t *own_tokens(const struct control *c)
{
    const struct metadata_state *s = metadata_current(control_metadata(c));
    const struct metadata_member *m =
        s ? metadata_state_member_by_id(s, &control_options(c)->node->host_id) : NULL;
    json_t *list = json_array();
    for (uint32_t i = 0; m && i < m->tokens_count; i++)
        json_array_append_new(list, json_sprintf("%lld", (long long)m->tokens[i].value));
    return list;
}

/* Of what replicated tables store, by bytes; 100 when they store nothing. */
static double percent_repaired(const struct admin *a, const struct snapshot *s)
{
    double all = 0, repaired = 0;
    for (uint32_t i = 0; i < s->tables_count; i++) {
        const struct snapshot_table *t = &s->tables[i];
        all += (double)t->numbers[FIGURE_disk_bytes];
        repaired += (double)t->numbers[FIGURE_disk_bytes] *
                    repaired_share(s->ages, t->keyspace, t->name, wall_s(a->now.wall));
    }
    return all > 0 ? 100 * repaired / all : 100;
}

static void info_answer(struct admin_request *r)
{
    const struct admin *a = r->admin;
    const struct node *n = a->node;
    const struct snapshot *s = r->state;
    const struct store_stats *x = &s->shards.store;
    const struct metadata_state *state = metadata_current(control_metadata(a->control));
    bool joins =
        state && metadata_self(control_metadata(a->control)) != MEMBER_NONE &&
        !change_counts_before(&state->changes, metadata_self(control_metadata(a->control)));
    json_t *o = json_pack(
        "{s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:b,s:b,s:b,s:b}", "id", json_of_uuid(&n->host_id),
        "cluster_name", json_of(n->cluster_name), "data_center", json_of(n->data_center), "rack",
        json_of(n->rack), "address", json_of_address(n->internode), "native_address",
        json_of_address(n->native), "version", json_of(n->product_version), "gossip_active",
        (int)gossip_is_enabled(control_gossip(a->control)), "native_transport_active",
        (int)(control_is_ready(a->control) && !a->clients_off), "bootstrapped",
        (int)(metadata_self(control_metadata(a->control)) != MEMBER_NONE && !joins), "joins",
        (int)joins);
    const struct {
        const char *name;
        uint64_t value;
    } numbers[] = {
        {"generation", (uint64_t)gossip_generation(control_gossip(a->control))},
        {"uptime_s", (uint64_t)(a->now.mono.us - a->started.us) / 1000000},
        {"load_bytes", store_stats_load(x)},
        {"memtable_bytes", x->memtable_bytes + x->frozen_bytes},
        {"rss_bytes", s->process.rss_bytes},
        {"memory_bytes", a->options.memory_bytes},
        {"disk_free_bytes", s->process.disk_free_bytes},
        {"corrupt_values", x->corrupt_values},
    };
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        json_object_set_new(o, numbers[i].name, json_integer((json_int_t)numbers[i].value));
    json_object_set_new(o, "percent_repaired", json_real(percent_repaired(a, s)));
    json_object_set_new(o, "tokens", own_tokens(a->control));
    admin_answer(r, o);
}

/* {"id": uuid, "cluster_name", "data_center", "rack", "address": "IP:PORT" for nodes,
 * "native_address": for clients, "version", "gossip_active",
 *  "native_transport_active", "bootstrapped", "joins": bool, "generation", "uptime_s",
 * "load_bytes": of the files, "memtable_bytes", "rss_bytes", "memory_bytes": that the node may
 * use, "disk_free_bytes", "corrupt_values": met since the start, "percent_repaired": of what is
 * stored, with all replicas within gc_grace, "tokens": ["…"]} */
void route_info(struct admin_request *r)
{
    snapshot_take(r, SNAPSHOT_TABLES | SNAPSHOT_REPAIR, info_answer);
}
