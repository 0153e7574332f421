/* Searches for the nearest vectors against scans: whatever was written, deleted, flushed, purged or
 * lost in a crash, however little memory there is and wherever chunks end, who raises what he asks
 * for with what he gets (as ORDER BY … ANN OF does) has in the end the same nearest rows as who
 * reads them all. */
#include "tests/unit/storage/fixture.h"

#include "cql/schema/index.h"

#include <math.h>

enum { OPS = 120, PKS = 12, BEST_MAX = 20, DIMENSION_MAX = 70 };

struct world {
    struct node node;
    struct prng random;
    uint32_t dimension;
    uint64_t compared, searches, returned;
};

static const struct table *make_table(struct world *w, const char *similarity)
{
    struct fail f = {.arena = &w->node.arena};
    struct schema_env env = {.nodes_count = 1, .new_table_id = {{0xAB, 1}}};
    const struct type *blob = type_native(TYPE_BLOB);
    struct schema_column_def columns[] = {
        {bytes_str("p"), blob, false},
        {bytes_str("c"), blob, false},
        {bytes_str("v1"), type_vector(&w->node.arena, type_native(TYPE_FLOAT), w->dimension),
         false}};
    struct bytes pk = bytes_str("p"), ck = bytes_str("c");
    struct schema_property gc = {.name = bytes_str("gc_grace_seconds"), .text = bytes_str("20")};
    struct schema_table_def table = {.keyspace = bytes_str("ks"),
                                     .name = bytes_str("t"),
                                     .columns = columns,
                                     .columns_count = 3,
                                     .pk = &pk,
                                     .pk_count = 1,
                                     .ck = &ck,
                                     .ck_count = 1,
                                     .with = {&gc, 1}};
    struct schema_change change = {0};
    check_ok(schema_create_table(w->node.schema, &table, &env, &change, &f), &f, "table");
    node_use_schema(&w->node, change.schema);
    struct schema_index_target target = {bytes_str("v1"), INDEX_VALUE};
    struct option_pair pair = {bytes_str("similarity_function"), bytes_str(similarity)};
    struct schema_property options = {
        .name = bytes_str("options"), .is_map = true, .map = {&pair, 1}};
    struct schema_index_def index = {.keyspace = bytes_str("ks"),
                                     .table = bytes_str("t"),
                                     .name = bytes_str("x"),
                                     .is_custom = true,
                                     .class_name = bytes_str("sai"),
                                     .targets = &target,
                                     .targets_count = 1,
                                     .with = {&options, 1}};
    change = (struct schema_change){0};
    check_ok(schema_create_index(w->node.schema, &index, &env, &change, &f), &f, "index");
    node_use_schema(&w->node, change.schema);
    return node_find(&w->node, "t");
}

static void random_vector(struct world *w, uint8_t *out)
{
    float center = (float)prng_below(&w->random, 5) * 3;
    for (uint32_t i = 0; i < w->dimension; i++) {
        float x = ((float)prng_below(&w->random, 2000) - 900) / 100 + (i % 2 ? center : -center);
        uint32_t bits;
        memcpy(&bits, &x, sizeof bits);
        store_be32(out + (size_t)4 * i, bits);
    }
}

static void put_row(struct world *w, const struct table *t, struct buf *ops, uint32_t ck)
{
    uint8_t value[4 * DIMENSION_MAX], key[2];
    struct buf body = {0};
    struct row_builder b;
    int64_t ts = w->node.now.wall.us - (int64_t)prng_below(&w->random, 20000000);
    uint64_t what = prng_below(&w->random, 10);
    random_vector(w, value);
    struct cell c = {.column_id = column_id(t, "v1"),
                     .timestamp = ts,
                     .local_deletion_s = LOCAL_DELETION_NEVER,
                     .value = bytes_of(value, (size_t)4 * w->dimension)};
    if (what == 0) {
        c.flags = CELL_TOMBSTONE;
        c.local_deletion_s = wall_s(w->node.now.wall);
        c.value = BYTES_NULL;
    } else if (what == 1) {
        c.flags = CELL_EXPIRING;
        c.ttl = 5;
        c.local_deletion_s = wall_s(w->node.now.wall) + 5;
    }
    row_begin(&b, &body, ts, (struct liveness){ts, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    row_put_cell(&b, &c);
    store_be16(key, (uint16_t)ck);
    op_put_row(ops, bytes_of(key, 2), buf_bytes(&body));
    buf_free(&body);
}

static struct bytes random_pk(struct world *w)
{
    static const char *const pks[PKS] = {"a", "b", "c",  "d",  "ee", "ff",
                                         "g", "h", "ii", "jj", "k",  "lll"};
    return bytes_str(pks[prng_below(&w->random, prng_below(&w->random, 2) ? 2 : PKS)]);
}

static void write_some(struct world *w)
{
    const struct table *t = node_find(&w->node, "t");
    struct buf ops = {0};
    uint32_t ck = (uint32_t)prng_below(&w->random, 900), count = 0;
    if (prng_below(&w->random, 12) == 0)
        op_put_partition_deletion(
            &ops, (struct deletion){w->node.now.wall.us - 10000000, wall_s(w->node.now.wall)});
    for (uint32_t most = (uint32_t)prng_below(&w->random, 300); count < most; count++)
        put_row(w, t, &ops, ck += 1 + (uint32_t)prng_below(&w->random, 2));
    err_t err = ops.n ? node_write(&w->node, t, random_pk(w), &ops) : OK;
    if (err != ERR_OVERLOADED)
        check_ok(err, NULL, "write");
    buf_free(&ops);
    w->node.now.wall.us += (int64_t)prng_below(&w->random, 1000000);
}

/* --- Who asks --------------------------------------------------------------------------------- */

struct best {
    float items[BEST_MAX]; /* descending */
    uint32_t count, max;
};

static void take(struct world *w, struct best *best, const struct probe *probe, struct bytes result)
{
    const struct table *t = node_find(&w->node, "t");
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    struct op op;
    while (result_next(&it, &pk, &ops)) {
        while (op_next(&ops, &op) == OK && op.kind != OP_END) {
            struct row row;
            struct cell c;
            assert_int_equal(row_decode(op.body, &row), OK);
            struct cell_iter cells = row_cells(&row);
            if (!cell_next(&cells, &c) || c.column_id != column_id(t, "v1"))
                continue;
            w->returned++;
            float x = similarity_to(probe, c.value);
            uint32_t at = best->count;
            while (at > 0 && best->items[at - 1] < x)
                at--;
            if (at == best->max)
                continue;
            best->count += best->count < best->max;
            memmove(&best->items[at + 1], &best->items[at],
                    (best->count - at - 1) * sizeof *best->items);
            best->items[at] = x;
        }
        result_leave(&it, &ops);
    }
    assert_true(cur_ok(&it.cur) && cur_at_end(&it.cur));
}

static void ask(struct world *w, struct read_command *cmd, const struct probe *probe,
                struct best *best)
{
    struct arena a;
    struct buf out = {0};
    struct read_position pos = {0};
    bool more = true;
    uint64_t seq;
    arena_init(&a, 0);
    for (int chunks = 0; more; chunks++) {
        struct read_budget budget = {.rows_max = 1 + (uint32_t)prng_below(&w->random, 200),
                                     .bytes_max = SIZE_MAX,
                                     .scanned_max = 1 + (uint32_t)prng_below(&w->random, 40000)};
        out.n = 0;
        assert_true(chunks < 100000);
        check_ok(store_read(w->node.store, cmd, &pos, &budget, &a, &out, &more, &seq), NULL,
                 "read");
        take(w, best, probe, buf_bytes(&out));
        if (cmd->find && best->count == best->max)
            near_set_least(cmd->find->near, best->items[best->count - 1]);
    }
    buf_free(&out);
    arena_free(&a);
}

static void check_search(struct world *w)
{
    const struct table *t = node_find(&w->node, "t");
    uint8_t value[4 * DIMENSION_MAX];
    float floats[DIMENSION_MAX];
    random_vector(w, value);
    vector_floats(bytes_of(value, (size_t)4 * w->dimension), floats);
    struct near near = {.slot = t->indexes[0].slot,
                        .probe = probe_of(t->indexes[0].similarity, floats, w->dimension)};
    struct find find = {.slot = near.slot, .near = &near};
    uint8_t lower[2], upper[2];
    struct slice part = {bytes_of(lower, 2), bytes_of(upper, 2)};
    struct read_command cmd = {.table = t,
                               .now_s = wall_s(w->node.now.wall) -
                                        (int64_t)(prng_below(&w->random, 4) == 0) * 3,
                               .slices = &slice_all,
                               .slices_count = 1,
                               .is_range = true,
                               .start = TOKEN_MIN,
                               .end = TOKEN_MAX,
                               .start_inclusive = prng_below(&w->random, 2)};
    store_be16(lower, (uint16_t)prng_below(&w->random, 300));
    store_be16(upper, (uint16_t)(300 + prng_below(&w->random, 600)));
    if (prng_below(&w->random, 4) == 0)
        cmd.slices = &part;
    if (prng_below(&w->random, 3) == 0)
        cmd.start = token_of_key(random_pk(w));
    if (prng_below(&w->random, 3) == 0)
        cmd.end = token_of_key(random_pk(w));
    cmd.end_exclusive = prng_below(&w->random, 4) == 0;
    struct best all = {.max = 1 + (uint32_t)prng_below(&w->random, BEST_MAX)}, found = all;
    ask(w, &cmd, &near.probe, &all);
    near_set_least(&near, -INFINITY);
    near_set_first(&near);
    cmd.find = &find;
    uint64_t before = w->returned;
    ask(w, &cmd, &near.probe, &found);
    w->searches += w->returned - before;
    if (all.count != found.count)
        fail_msg("seed %s: found %u of %u rows", getenv("FAILING_SEED"), found.count, all.count);
    for (uint32_t i = 0; i < all.count; i++)
        if (all.items[i] != found.items[i])
            fail_msg("seed %s: number %u of %u is as like as %g, the next one found as %g",
                     getenv("FAILING_SEED"), i, all.count, (double)all.items[i],
                     (double)found.items[i]);
    w->compared += all.count;
}

static void run(uint64_t seed)
{
    static const char *const similarities[] = {"cosine", "dot_product", "euclidean"};
    static const uint32_t dimensions[] = {2, 9, DIMENSION_MAX};
    struct world w = {.dimension = dimensions[seed / 3 % 3]};
    prng_init(&w.random, seed);
    node_init(&w.node, 8 << 20);
    w.node.vectors_bytes_max = seed % 7 == 0 ? 60000 : 64 << 20;
    node_close(&w.node);
    node_open(&w.node);
    make_table(&w, similarities[seed % 3]);
    for (int i = 0; i < OPS; i++) {
        uint64_t what = prng_below(&w.random, 100);
        if (what < 50) {
            write_some(&w);
        } else if (what < 56) {
            node_flush(&w.node);
        } else if (what < 58) {
            node_sync(&w.node);
            node_close(&w.node);
            node_open(&w.node);
        } else if (what < 60) {
            node_flush(&w.node);
            node_purge(&w.node);
        } else {
            check_search(&w);
        }
    }
    assert_true(w.compared > 100);
    node_free(&w.node);
}

static void test_random(void **state)
{
    (void)state;
    const char *one = getenv("SEED");
    uint64_t seeds = getenv("SEEDS") ? strtoull(getenv("SEEDS"), NULL, 10) : 27;
    for (uint64_t seed = one ? strtoull(one, NULL, 10) : 1; seed <= seeds || one; seed++) {
        char text[32];
        snprintf(text, sizeof text, "%llu", (unsigned long long)seed);
        setenv("FAILING_SEED", text, 1); /* fail_msg() does not return: the message names it */
        run(seed);
        if (one)
            break;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_random)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
