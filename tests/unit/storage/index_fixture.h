/* Indexes and a view of the table "t" that node_table() makes. */
#ifndef TESTS_UNIT_STORAGE_INDEX_FIXTURE_H
#define TESTS_UNIT_STORAGE_INDEX_FIXTURE_H

#include "tests/unit/storage/fixture.h"

#include "cql/data/terms.h"

/* A clustering key that a view can decode. */
#define ONE_CK bytes_of("\x40z", 3)

UNUSED static void node_index(struct node *n, const char *name, const char *column,
                              enum index_target part)
{
    struct fail f = {.arena = &n->arena};
    struct schema_env env = {.nodes_count = 1};
    struct schema_index_target target = {bytes_str(column), part};
    struct schema_index_def def = {.keyspace = bytes_str("ks"),
                                   .table = bytes_str("t"),
                                   .name = bytes_str(name),
                                   .targets = &target,
                                   .targets_count = 1};
    struct schema_change change = {0};
    check_ok(schema_create_index(n->schema, &def, &env, &change, &f), &f, "index");
    node_use_schema(n, change.schema);
}

UNUSED static void node_drop_index(struct node *n, const char *name)
{
    struct fail f = {.arena = &n->arena};
    struct schema_change change = {0};
    check_ok(schema_drop_index(n->schema, bytes_str("ks"), bytes_str(name), false, &change, &f), &f,
             "drop");
    node_use_schema(n, change.schema);
}

/* PRIMARY KEY (v1, p, c) */
UNUSED static void node_view(struct node *n)
{
    const struct table *t = node_find(n, "t");
    struct fail f = {.arena = &n->arena};
    struct schema_env env = {.views_enabled = true, .nodes_count = 1};
    struct schema_properties with = {0};
    struct schema_change change = {0};
    struct mview_column columns[] = {
        {column_id(t, "v1"), false}, {column_id(t, "p"), false}, {column_id(t, "c"), false}};
    struct mview view = {.keyspace = bytes_str("ks"),
                         .name = bytes_str("view"),
                         .base = bytes_str("t"),
                         .base_id = t->id,
                         .columns = columns,
                         .pk_count = 1,
                         .ck_count = 2,
                         .columns_count = 3};
    env.new_table_id = (struct uuid){{0xAB, ++n->next_table}};
    check_ok(schema_create_view(n->schema, &view, &with, &env, &change, &f), &f, "view");
    node_use_schema(n, change.schema);
}

/* Appends the partition keys of the rows that an index or a view of v1 gives for a value. Returns
 * ERR_UNINDEXED if it is not ready. */
UNUSED static err_t node_search(struct node *n, const struct index *x, struct bytes value,
                                struct buf *keys)
{
    const struct table *t = x->entries->base;
    struct arena a;
    arena_init(&a, 0);
    struct buf result = buf_in(&a), prefix = buf_in(&a);
    struct find find = {.slot = x->slot, .or_fail = true};
    struct read_command cmd = read_command_of_table(t, 0);
    struct bytes none = bytes_str(""), ck;
    view_entry_begin(&prefix, value);
    struct slice slice = terms_alike(buf_bytes(&prefix), &a);
    if (x->engine == INDEX_VIEW)
        cmd = (struct read_command){.table = x->entries,
                                    .keys = &none,
                                    .keys_count = 1,
                                    .slices = &slice,
                                    .slices_count = 1};
    else
        find.term = term_of_condition(t, x, BYTES_NULL, value, &a);
    cmd.find = &find;
    err_t err = node_read(n, &cmd, 50, &result);
    assert_true(err == OK || err == ERR_UNINDEXED);
    for (struct result_ops it = result_ops(buf_bytes(&result)); result_next_row(&it);) {
        struct bytes pk = it.pk;
        if (x->engine == INDEX_VIEW)
            assert_int_equal(view_entry_row(t, x, it.op.ck, &a, &pk, &ck), OK);
        buf_put_bytes(keys, pk);
    }
    arena_free(&a);
    return err;
}

/* Does what `nodetool compact` does before it copies the file. No stale entry is left. */
UNUSED static void node_compact_indexes(struct node *n)
{
    node_flush(n);
    node_sweep(n);
    store_purge_rewind(n->store);
    store_renew(n->store, RENEW_BLOCKS);
    node_purge(n);
}

#endif
