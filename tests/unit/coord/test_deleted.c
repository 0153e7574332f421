/* What deleted rows cost a read of several replicas, in trips. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/unit/coord/read_world.h"

#include "cql/data/consistency.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { REPLICAS = 3, ALL = 7, DEAD = 10000 };
enum death { DELETED, EXPIRED, EMPTIED, IN_RANGES, UNDER_ONE_RANGE, UNDER_PARTITION, DEATHS };
enum shape { KEY, KEY_REVERSED, KEY_PER_PARTITION, SCAN, SCAN_DISTINCT, SHAPES };

static struct sender asker;
static const struct slice whole = {{(const uint8_t *)"", 0}, {(const uint8_t *)"\xff", 1}};

static void begin(struct world *w)
{
    uint64_t seed = 0;
    for (world_init(w, seed); w->nodes_count != REPLICAS || w->ks.replication.factor != REPLICAS;
         world_init(w, ++seed))
        world_free(w);
    w->uncut = true;
    w->table.options.read_repair = bytes_str("NONE");
    w->table.options.speculative.kind = RETRY_NEVER;
}

/* --- Rows ------------------------------------------------------------------------------------- */

struct key {
    uint8_t b[5];
};

static struct key key_of(uint32_t i)
{
    struct key k = {.b[4] = 0xFF};
    store_be32(k.b, i);
    return k;
}

static void apply(struct world *w, uint32_t replicas, struct bytes pk, struct buf *ops)
{
    struct buf b = {0};
    struct mutation m;
    mutation_begin(&b, &w->table, (struct wall_us){1}, pk);
    buf_put_bytes(&b, buf_bytes(ops));
    assert_int_equal(mutation_decode(buf_bytes(&b), &m), OK);
    uint16_t shard = topology_shard(&w->topology, token_of_key(pk));
    for (uint32_t i = 0; i < REPLICAS; i++)
        if (replicas >> i & 1)
            assert_int_equal(memtable_apply(w->nodes[i].memtables[shard], &w->table, &m, 1), OK);
    buf_free(&b);
    buf_free(ops);
}

static void put_row(struct world *w, uint32_t replicas, struct bytes pk, uint32_t i,
                    struct deletion d, const struct cell *cell)
{
    struct buf body = {0}, ops = {0};
    struct row_builder b;
    struct key k = key_of(i);
    row_begin(&b, &body, 1, LIVENESS_NONE, d);
    if (cell)
        row_put_cell(&b, cell);
    op_put_row(&ops, bytes_of(k.b, 4), buf_bytes(&body));
    apply(w, replicas, pk, &ops);
    buf_free(&body);
}

static struct cell cell_at(int64_t timestamp)
{
    return (struct cell){.column_id = 1,
                         .timestamp = timestamp,
                         .local_deletion_s = LOCAL_DELETION_NEVER,
                         .value = bytes_str("the text of a job, as long as such texts are")};
}

static void insert(struct world *w, struct bytes pk, uint32_t i, int64_t timestamp)
{
    struct cell c = cell_at(timestamp);
    put_row(w, ALL, pk, i, DELETION_NONE, &c);
}

/* Rows 1 to count are on all replicas, and gone on these. */
static void bury(struct world *w, uint32_t replicas, struct bytes pk, uint32_t count,
                 enum death how)
{
    const struct deletion d = {2, NOW_S - 1};
    struct buf ops = {0};
    struct cell c = cell_at(2);
    c.local_deletion_s = NOW_S - 1;
    c.flags = how == EXPIRED ? CELL_EXPIRING : CELL_TOMBSTONE;
    c.ttl = how == EXPIRED ? 10 : 0;
    c.value = how == EXPIRED ? c.value : BYTES_NULL;
    for (uint32_t i = 1; i <= count; i++) {
        struct key k = key_of(i);
        insert(w, pk, i, 1);
        if (how == DELETED)
            put_row(w, replicas, pk, i, d, NULL);
        if (how == EXPIRED || how == EMPTIED)
            put_row(w, replicas, pk, i, DELETION_NONE, &c);
        if (how != IN_RANGES)
            continue;
        op_put_range_tombstone(&ops, bytes_of(k.b, 4), bytes_of(k.b, 5), d);
        apply(w, replicas, pk, &ops);
    }
    if (how == UNDER_ONE_RANGE)
        op_put_range_tombstone(&ops, whole.lower, whole.upper, d);
    if (how == UNDER_PARTITION)
        op_put_partition_deletion(&ops, d);
    if (ops.n)
        apply(w, replicas, pk, &ops);
}

/* --- Reads ------------------------------------------------------------------------------------ */

static err_t consume(void *ctx, struct bytes result, bool more, bool *want_more)
{
    struct world *w = ctx;
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    (void)more;
    while (result_next(&it, &pk, &ops)) {
        for (struct op op = {.kind = OP_ROW}; op.kind != OP_END;) {
            TRY(op_next(&ops, &op));
            if (op.kind == OP_ROW && w->wanted > 0) {
                buf_put_bytes(&w->text, op.ck);
                w->wanted--;
            }
        }
        result_leave(&it, &ops);
    }
    *want_more = w->wanted > 0;
    return OK;
}

static uint32_t rows_wanted(void *ctx)
{
    return ((struct world *)ctx)->wanted;
}

/* Reads at ALL through rows 1 to `last`, to the one behind them, which lives: reversed that is 0.
 * Returns the number of trips. */
static uint32_t trips_past(struct world *w, enum shape shape, uint32_t last)
{
    struct key first = key_of(1), behind = key_of(last + 1);
    struct slice up = {bytes_of(first.b, 4), whole.upper};
    struct slice down = {whole.lower, bytes_of(behind.b, 4)};
    static const struct read_position start;
    struct read_command c = read_command_of_table(&w->table, NOW_S);
    struct fail fail = {.arena = &w->arena};
    c.is_range = shape >= SCAN;
    c.keys = w->pks;
    c.keys_count = !c.is_range;
    c.reversed = shape == KEY_REVERSED;
    c.slices = c.reversed ? &down : &up;
    c.static_only = shape == SCAN_DISTINCT;
    c.partition_limit = shape == KEY_PER_PARTITION || shape == SCAN_DISTINCT;
    w->wanted = c.partition_limit ? 5000 : 1;
    w->text.n = w->reads = 0;
    struct coord_read_options o = {
        .env = &w->env,
        .cl = CL_ALL,
        .command = &c,
        .position = &start,
        .sink = {.ctx = w, .consume = consume, .rows_wanted = rows_wanted},
        .deadline = {w->env.now.mono.us + 5000000},
        .arena = &w->arena,
        .sender = &asker,
        .spares = &w->spares};
    struct coord_read *r = coord_read_start(&o, &w->out);
    for (struct message *m; (m = message_pop(&w->out)) != NULL;) {
        struct message_queue reply = {0};
        uint32_t before = w->reads;
        message_reply(&reply, m, world_serve(w, m));
        if (w->reads > before && m->verb == VERB_READ) /* as a shard tells them */
            container_of(m, struct message_read, head)->tombstones = m->node ? DEAD : 0;
        assert_true(w->reads < 1000);
        (void)coord_read_reply(r, message_pop(&reply), &w->out);
    }
    assert_int_equal(coord_read_progress(r), COORD_ENDED);
    assert_int_equal(coord_read_err(r, &fail), OK);
    coord_read_end(r);
    assert_int_equal(w->text.n, 4);
    assert_int_equal(load_be32(w->text.p), c.reversed ? 0 : last + 1);
    return (w->reads + REPLICAS - 1) / REPLICAS;
}

static void queue(struct world *w, uint32_t replicas, uint32_t count, enum death how)
{
    begin(w);
    bury(w, replicas, w->pks[0], count, how);
    insert(w, w->pks[0], 0, 3);
    insert(w, w->pks[0], count + 1, 3);
}

static void one_trip_passes_them_all(void **state)
{
    (void)state;
    for (enum death how = 0; how < DEATHS; how++) {
        struct world w;
        queue(&w, ALL, DEAD, how);
        for (enum shape shape = 0; shape < SHAPES; shape++) {
            uint32_t trips = trips_past(&w, shape, DEAD);
            if (trips != 1)
                fail_msg("death %d, shape %d: %u trips", how, shape, trips);
        }
        world_free(&w);
    }
}

/* Chunks in which no row is left get on all the same. */
static void more_take_some_trips_more(void **state)
{
    (void)state;
    static const enum death deaths[] = {DELETED, IN_RANGES};
    for (size_t i = 0; i < sizeof deaths / sizeof *deaths; i++) {
        struct world w;
        queue(&w, ALL, 7 * DEAD, deaths[i]);
        assert_int_equal(trips_past(&w, KEY, 7 * DEAD), 3);
        assert_in_range(trips_past(&w, SCAN, 7 * DEAD), 2, 4);
        assert_int_equal(w.env.metrics.digest_mismatches, 0);
        world_free(&w);
    }
}

/* What the others read in vain meanwhile does not count against their limit of tombstones. */
static void a_replica_that_missed_the_deletions_is_asked_for_more(void **state)
{
    (void)state;
    struct coord_limits limits = {.tombstones_max = 2 * DEAD};
    for (enum death how = 0; how < DEATHS; how++) {
        struct world w;
        queue(&w, ALL - 1, DEAD / 2, how);
        w.env.limits = &limits;
        for (enum shape shape = 0; shape < SHAPES; shape++) {
            uint32_t trips = trips_past(&w, shape, DEAD / 2);
            if (trips > 10)
                fail_msg("death %d, shape %d: %u trips", how, shape, trips);
        }
        world_free(&w);
    }
}

static void deleted_partitions_take_one_trip(void **state)
{
    (void)state;
    struct world w;
    begin(&w);
    for (uint32_t i = 0; i < DEAD; i++) {
        struct key k = key_of(i);
        bury(&w, ALL, bytes_of(k.b, 4), 1, i % 2 ? DELETED : UNDER_PARTITION);
    }
    insert(&w, w.pks[PKS - 1], 2, 3);
    assert_int_equal(trips_past(&w, SCAN, 1), 1);
    assert_int_equal(trips_past(&w, SCAN_DISTINCT, 1), 1);
    world_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_trip_passes_them_all),
        cmocka_unit_test(more_take_some_trips_more),
        cmocka_unit_test(a_replica_that_missed_the_deletions_is_asked_for_more),
        cmocka_unit_test(deleted_partitions_take_one_trip),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
