/* What gossip knows of each node, as JSON: for the admin interface, and for
 * system_views.gossip_info. */
#include "server/control/control_priv.h"
#include "server/shard/admin_call.h"

/* The names of Cassandra's application states, where they say the same. */
static const char *gossip_name(enum gossip_key key)
{
    switch (key) {
#define X(name, number, text)                                                  \
    case GOSSIP_##name:                                                        \
        return number == GOSSIP_ADDRESS          ? "INTERNAL_ADDRESS_AND_PORT" \
               : number == GOSSIP_NATIVE_ADDRESS ? "NATIVE_ADDRESS_AND_PORT"   \
               : number == GOSSIP_DISK           ? "DISK_USAGE"                \
                                                 : #name;
#include "server/cluster/gossip/gossip_keys.def"
#undef X
    }
    return "?";
}

static json_t *text_of_troubles(struct bytes value)
{
    struct troubles t;
    struct buf b = {0};
    troubles_get(value, &t);
    for (enum trouble i = 0; i < TROUBLES_COUNT; i++)
        if (troubles_have(&t, i))
            buf_printf(&b, "%s%s", b.n ? ", " : "", trouble_name(i));
    json_t *s = b.n ? json_of_text(buf_bytes(&b)) : json_string("well");
    buf_free(&b);
    return s;
}

static json_t *gossip_text(enum gossip_key key, struct bytes b)
{
    struct address address;
    struct uuid id;
    switch (key) {
    case GOSSIP_ADDRESS:
    case GOSSIP_PRIVATE_ADDRESS:
    case GOSSIP_NATIVE_ADDRESS:
        return gossip_get_address(b, &address) == OK ? json_of_address(address) : json_string("?");
    case GOSSIP_SCHEMA:
    case GOSSIP_CLUSTER_ID:
        if (b.n != 16)
            return json_string("?");
        memcpy(id.b, b.p, 16);
        return json_of_uuid(&id);
    case GOSSIP_EPOCH:
    case GOSSIP_LOAD:
    case GOSSIP_ROOM:
        return b.n == 8 ? json_sprintf("%llu", (unsigned long long)load_be64(b.p))
                        : json_string("?");
    case GOSSIP_DISK:
        return json_string(b.n != 1 || b.p[0] == DISK_UNKNOWN ? "NOT_AVAILABLE"
                           : b.p[0] == DISK_SPACIOUS          ? "SPACIOUS"
                           : b.p[0] == DISK_STUFFED           ? "STUFFED"
                                                              : "FULL");
    case GOSSIP_RPC_READY: return json_string(bytes_equal_str(b, "1") ? "true" : "false");
    case GOSSIP_PULSE: return text_of_troubles(b);
    case GOSSIP_UNREACHED:
    case GOSSIP_KEEPS: return json_sprintf("%zu members", b.n / 2);
    case GOSSIP_EXPIRY:
    case GOSSIP_MISSED: return json_sprintf("%zu bytes", b.n);
    case GOSSIP_LACKS:
        return json_string(b.n == 0 || b.p[0] == LACKS_NOTHING ? "nothing"
                           : b.p[0] == LACKS_ONLY_COPIES       ? "rows that no other node had"
                                                               : "rows that come back");
    case GOSSIP_INTERNODE:
        return json_string(b.n == 0                     ? "?"
                           : b.p[0] == INTERNODE_CLOSED ? "TLS"
                           : b.p[0] == INTERNODE_EITHER ? "TLS or not"
                                                        : "without TLS");
    case GOSSIP_FEATURES:
    case GOSSIP_SHARDS: return b.n >= 2 ? json_sprintf("%u", load_be16(b.p)) : json_string("?");
    case GOSSIP_MOVES:
        if (b.n < 16)
            return json_string("?");
        return json_sprintf("epoch %llu done, %llu bytes", (unsigned long long)load_be64(b.p),
                            (unsigned long long)load_be64(b.p + 8));
    case GOSSIP_PROGRESS:
        if (b.n < 24)
            return json_string("?");
        return json_sprintf("epoch %llu, %u of %u tables, %llu bytes",
                            (unsigned long long)load_be64(b.p), load_be32(b.p + 12),
                            load_be32(b.p + 8), (unsigned long long)load_be64(b.p + 16));
    /* There is no default, so that the compiler asks for the format of a new key. */
    case GOSSIP_STATUS:
    case GOSSIP_DC:
    case GOSSIP_RACK:
    case GOSSIP_RELEASE_VERSION:
    case GOSSIP_CLUSTER_NAME:
    case GOSSIP_FOUNDS:
    case GOSSIP_VERSION:
    case GOSSIP_HOLDS_FORMATS:
    case GOSSIP_BACKUP:
    case GOSSIP_VITALS: break;
    }
    return json_of_text(b);
}

static json_t *gossip_values(const struct gossip *g, const struct uuid *id)
{
    static const enum gossip_key keys[] = {
#define X(name, number, text) GOSSIP_##name,
#include "server/cluster/gossip/gossip_keys.def"
#undef X
    };
    json_t *list = json_array();
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        /* As in Cassandra, the internal address is the one at which the node listens. */
        bool is_private =
            keys[i] == GOSSIP_ADDRESS && gossip_value(g, id, GOSSIP_PRIVATE_ADDRESS).n;
        enum gossip_key source = is_private ? GOSSIP_PRIVATE_ADDRESS : keys[i];
        struct bytes v = gossip_value(g, id, source);
        if (bytes_is_null(v))
            continue;
        json_array_append_new(list,
                              json_pack("{s:s,s:I,s:o}", "name", gossip_name(keys[i]), "version",
                                        (json_int_t)gossip_value_version(g, id, source), "value",
                                        gossip_text(keys[i], v)));
    }
    json_array_append_new(list, json_pack("{s:s,s:I,s:o}", "name", "HOST_ID", "version",
                                          (json_int_t)0, "value", json_of_uuid(id)));
    return list;
}

/* Tokens are the ring's, not gossip's. */
json_t *control_gossip_json(const struct control *c, struct now now)
{
    const struct gossip *g = c->gossip;
    json_t *list = json_array();
    for (size_t i = 0, count = gossip_nodes_count(g); i < count; i++) {
        struct gossip_node n = gossip_node_at(g, i, now);
        json_array_append_new(list, json_pack("{s:o,s:o,s:b,s:I,s:I,s:o}", "address",
                                              json_of_address(gossip_address(g, &n.host_id)),
                                              "host_id", json_of_uuid(&n.host_id), "up", (int)n.up,
                                              "generation", (json_int_t)n.generation, "heartbeat",
                                              (json_int_t)n.heartbeat, "values",
                                              gossip_values(g, &n.host_id)));
    }
    return json_pack("{s:o}", "nodes", list);
}

void control_admin(struct control *c, struct message *m)
{
    struct message_admin *a = container_of(m, struct message_admin, head);
    if (a->call == ADMIN_SNAPSHOTS)
        a->data =
            c->listener.snapshots ? c->listener.snapshots(c->listener.ctx, &a->arena) : BYTES_NULL;
    else if (a->call == ADMIN_RECOVERY)
        a->data = c->listener.recovery ? c->listener.recovery(c->listener.ctx, c->now, &a->arena)
                                       : BYTES_NULL;
    else
        a->result = control_gossip_json(c, c->now);
    message_reply(&c->out, m, OK);
}
