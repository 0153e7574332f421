/* See cluster.h. */
#include "tests/unit/coord/cluster.h"

#include "cql/schema/change.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static struct bytes word(const char **text)
{
    while (**text == ' ')
        (*text)++;
    const char *start = *text;
    while (**text && **text != ' ')
        (*text)++;
    return bytes_of(start, (size_t)(*text - start));
}

static void add_node(struct cluster *c, struct bytes text)
{
    size_t dc = 0;
    while (text.p[dc] != '/')
        dc++;
    uint32_t i = c->members_count++;
    c->members[i] = (struct member){
        .number = (member_number)(i + 1),
        .host_id = {{0x40, [15] = (uint8_t)(i + 1)}},
        .dc = bytes_of(text.p, dc),
        .rack = bytes_skip(text, dc + 1),
        .internode = {.ip = {127, 0, 0, (uint8_t)(i + 1)}, .ip_bytes = 4, .port = 7000},
        .up = true};
    c->tokens[i].value = 1000 * (int64_t)(i + 1);
}

static struct schema *make_keyspace(struct cluster *c, const char *replication)
{
    struct option_pair pairs[8];
    struct bytes dcs[8];
    size_t count = 0;
    pairs[count++] = (struct option_pair){bytes_str("class"), word(&replication)};
    for (struct bytes key; (key = word(&replication)).n;) {
        dcs[count - 1] = key;
        pairs[count++] = (struct option_pair){key, word(&replication)};
    }
    struct schema_env env = {.local_dc = c->members[0].dc,
                             .datacenters = dcs,
                             .datacenters_count = count - 1,
                             .nodes_count = 100};
    struct schema_property property = {
        .name = bytes_str("replication"), .is_map = true, .map = {pairs, count}};
    struct schema_properties with = {&property, 1};
    struct schema_change change = {0};
    struct fail fail = {.arena = &c->arena};
    struct schema *s = schema_initial();
    assert_int_equal(schema_create_keyspace(s, bytes_str("ks"), false, &with, &env, &change, &fail),
                     OK);
    schema_unref(s);
    return change.schema;
}

static struct schema *make_table(struct cluster *c, struct schema *s)
{
    const struct type *blob = type_native(TYPE_BLOB);
    struct schema_column_def columns[] = {{bytes_str("p"), blob, false},
                                          {bytes_str("v"), blob, false}};
    struct bytes pk = bytes_str("p");
    struct schema_table_def def = {.keyspace = bytes_str("ks"),
                                   .name = bytes_str("t"),
                                   .columns = columns,
                                   .columns_count = 2,
                                   .pk = &pk,
                                   .pk_count = 1};
    struct schema_env env = {.new_table_id = {{0xAB, 1}}};
    struct schema_change change = {0};
    struct fail fail = {.arena = &c->arena};
    assert_int_equal(schema_create_table(s, &def, &env, &change, &fail), OK);
    schema_unref(s);
    return change.schema;
}

void cluster_set_up(struct cluster *c, uint32_t up)
{
    const struct token *tokens[CLUSTER_NODES_MAX], *next[CLUSTER_NODES_MAX];
    uint32_t counts[CLUSTER_NODES_MAX];
    for (uint32_t i = 0; i < c->members_count; i++) {
        c->members[i].up = up >> i & 1;
        tokens[i] = &c->tokens[i];
        next[i] = c->next_tokens ? &c->next_tokens[i] : NULL;
        counts[i] = 1;
    }
    struct view_input in = {.epoch = ++c->epoch,
                            .schema = c->schema,
                            .features = FEATURES_KNOWN,
                            .self = c->members[0].host_id,
                            .members = c->members,
                            .tokens = tokens,
                            .tokens_count = counts,
                            .next_tokens = c->next_tokens ? next : NULL,
                            .next_tokens_count = counts,
                            .places = c->places,
                            .members_count = c->members_count,
                            .before = c->env.view};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    if (c->env.view)
        view_unref(c->env.view);
    c->env.view = v;
}

void cluster_init(struct cluster *c, const char *nodes, const char *replication)
{
    cluster_init_as(c, nodes, replication, NULL);
}

void cluster_init_as(struct cluster *c, const char *nodes, const char *replication,
                     struct schema *schema)
{
    *c = (struct cluster){.topology = {.shards = 4, .ignore_msb = 8},
                          .limits = {.hinted_handoff_enabled = true,
                                     .max_hint_window_us = 3600ll * 1000000,
                                     .hints_in_progress_max = 100,
                                     .dynamic_badness_threshold = 1.0}};
    arena_init(&c->arena, 0);
    for (struct bytes node; (node = word(&nodes)).n;)
        add_node(c, node);
    c->schema = schema ? schema_ref(schema) : make_table(c, make_keyspace(c, replication));
    c->table = schema_table(c->schema, bytes_str("ks"), bytes_str("t"));
    c->topology.local_dc = c->members[0].dc;
    prng_init(&c->random, 7);
    c->env = (struct coord_env){.self = 2,
                                .topology = &c->topology,
                                .random = &c->random,
                                .now = {{1000000}, {1700000000ll * 1000000}},
                                .limits = &c->limits,
                                .clock_seq_node = 0x8000010000000001};
    cluster_set_up(c, UINT32_MAX);
}

void cluster_free(struct cluster *c)
{
    buf_free(&c->env.hint_amounts);
    view_unref(c->env.view);
    schema_unref(c->schema);
    arena_free(&c->arena);
}

struct coord_mutation cluster_mutation(struct cluster *c, uint32_t i)
{
    struct buf b = buf_in(&c->arena);
    struct bytes pk = arena_printf(&c->arena, "key%u", i);
    mutation_begin(&b, c->table, c->env.now.wall, pk);
    return (struct coord_mutation){
        .table = c->table, .token = {1000 * (int64_t)i}, .bytes = buf_bytes(&b)};
}
