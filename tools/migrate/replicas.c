/* See replicas.h. */
#include "tools/migrate/replicas.h"

#include "tools/migrate/create.h"
#include "tools/migrate/schema_priv.h"

#include <stdlib.h>

/* The datacenter of each node of TO; the first is the one that is spoken to. */
struct nodes {
    struct bytes *dcs;
    uint32_t count;
};

static err_t read_nodes(struct schema *s, struct nodes *out, struct fail *fail)
{
    struct response local, peers;
    TRY(schema_ask(s, TO, &local, fail, "SELECT data_center FROM system.local"));
    TRY(schema_ask(s, TO, &peers, fail, "SELECT data_center FROM system.peers"));
    *out = (struct nodes){
        arena_array(s->arena, struct bytes, local.rows_count + peers.rows_count + 1), 0};
    while (server_row(&local, &out->dcs[out->count]))
        out->count++;
    while (server_row(&peers, &out->dcs[out->count]))
        out->count++;
    return OK;
}

/* Of a datacenter; of all if that is null. */
static long count_in(const struct nodes *n, struct bytes dc)
{
    long count = 0;
    for (uint32_t i = 0; i < n->count; i++)
        count += bytes_is_null(dc) || bytes_equal(n->dcs[i], dc);
    return count;
}

/* *out is NULL if that side has no such keyspace. */
static err_t replication_at(struct schema *s, enum side side, struct bytes keyspace,
                            const char **out, struct fail *fail)
{
    struct response r;
    struct bytes row[1];
    TRY(schema_ask(
        s, side, &r, fail,
        "SELECT toJson(replication) FROM system_schema.keyspaces WHERE keyspace_name = '%.*s'",
        BYTES_FMT(keyspace)));
    *out = server_row(&r, row) ? arena_cstr(s->arena, row[0]) : NULL;
    return OK;
}

/* Each replica that FROM has needs a node. With a replication that somebody has chosen for TO it
 * is enough that rows can be written. */
static err_t check_map(struct schema *s, const struct nodes *nodes, struct bytes keyspace,
                       const char *map, bool is_chosen, const char *advice, struct fail *fail)
{
    bool is_simple = strstr(map, "SimpleStrategy") != NULL;
    struct bytes key, value;
    while (create_take_word(&map, &key) && create_take_word(&map, &value)) {
        bool is_everywhere = bytes_equal_str(key, "replication_factor");
        struct bytes dc = !is_everywhere ? key : is_simple ? BYTES_NULL : nodes->dcs[0];
        long factor = strtol(arena_cstr(s->arena, value), NULL, 10), there = count_in(nodes, dc);
        bool is_asked =
            s->options->consistency == NULL && (is_everywhere || bytes_equal(dc, nodes->dcs[0]));
        if (factor > 0 && there < (!is_chosen ? factor : is_asked ? factor / 2 + 1 : 0))
            return fail_set(fail, ERR_INVALID,
                            "keyspace %.*s needs %ld replicas%s%.*s, and TO has %ld node%s%s, so "
                            "no row is copied: %s",
                            BYTES_FMT(keyspace), factor, dc.n ? " in " : "",
                            BYTES_FMT(dc.n ? dc : bytes_str("")), there, there == 1 ? "" : "s",
                            dc.n ? " there" : "", advice);
    }
    return OK;
}

err_t replicas_check(struct schema *s, struct fail *fail)
{
    struct nodes nodes;
    TRY(read_nodes(s, &nodes, fail));
    long local = count_in(&nodes, nodes.dcs[0]);
    struct bytes example = arena_printf(
        s->arena, "--replication \"{'class': 'NetworkTopologyStrategy', '%.*s': %ld}\"",
        BYTES_FMT(nodes.dcs[0]), local < 3 ? local : 3);
    const char *advice = arena_cstr(
        s->arena,
        arena_printf(s->arena, "add nodes, or specify a different replication, as in %.*s",
                     BYTES_FMT(example)));
    for (uint32_t i = 0; i < s->keyspaces_count; i++) {
        const char *there, *map = s->options->replication;
        TRY(replication_at(s, TO, s->keyspaces[i], &there, fail));
        bool is_chosen = there || map;
        if (!is_chosen && s->replications == NULL)
            TRY(replication_at(s, FROM, s->keyspaces[i], &map, fail));
        else if (!is_chosen && (map = s->replications[i]) == NULL)
            return fail_set(fail, ERR_INVALID,
                            "TO has no keyspace %.*s, and the files do not record its replication: "
                            "create the keyspace, or specify a replication, as in %.*s",
                            BYTES_FMT(s->keyspaces[i]), BYTES_FMT(example));
        if (there || map)
            TRY(check_map(s, &nodes, s->keyspaces[i], there ? there : map, is_chosen,
                          there ? "add nodes, or run ALTER KEYSPACE at TO; --replication applies "
                                  "only to keyspaces that do not exist yet"
                                : advice,
                          fail));
    }
    return OK;
}

err_t replicas_create_keyspace(struct schema *s, const char *keyspace, struct fail *fail)
{
    struct buf text = buf_in(s->arena);
    struct response answer;
    struct nodes nodes;
    const char *there;
    TRY(replication_at(s, TO, bytes_str(keyspace), &there, fail));
    if (there)
        return OK;
    TRY(read_nodes(s, &nodes, fail));
    buf_printf(&text, "CREATE KEYSPACE IF NOT EXISTS %s", keyspace);
    if (s->options->replication) {
        buf_printf(&text, " WITH replication = %s", s->options->replication);
    } else {
        long local = count_in(&nodes, nodes.dcs[0]);
        buf_put_str(&text, " WITH replication = {'class': 'NetworkTopologyStrategy', ");
        buf_put_quoted(&text, '\'', nodes.dcs[0]);
        buf_printf(&text, ": %ld} AND automatic_replication = true", local < 3 ? local : 3);
    }
    return server_query(s->servers[TO], s->connections[TO], buf_bytes(&text), s->arena, &answer,
                        fail);
}
