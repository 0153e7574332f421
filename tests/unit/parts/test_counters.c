// Under which ids a shard counts: the same ones as long as it remembers what it has counted under
// them, and new ones from then on.
#include "cql/data/counter.h"
#include "server/parts/counters.h"
#include "server/shard/shard.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

// The entries of the one counter, wherever it is.
struct counted {
    uint8_t ids[8][COUNTER_ID_BYTES];
    size_t count;
    int64_t total;
};

static void read_shard(struct world *w, struct shard *s, struct counted *out)
{
    static const struct slice all = {{(const uint8_t *)"", 0}, {(const uint8_t *)"\xff", 1}};
    struct read_command c = {.table = schema_table(s->host.schema, bytes_str("k"), bytes_str("t")),
                             .is_range = true,
                             .start_inclusive = true,
                             .start = TOKEN_MIN,
                             .end = TOKEN_MAX,
                             .slices = &all,
                             .slices_count = 1};
    struct read_budget budget = {.rows_max = 10, .bytes_max = 1 << 20, .scanned_max = 1000};
    struct read_position position = {0};
    struct buf answer = buf_in(&w->arena);
    struct bytes pk;
    struct cur ops;
    struct op op;
    struct row row;
    struct cell cell;
    bool more;
    uint64_t seq;
    assert_int_equal(store_read(s->store, &c, &position, &budget, &w->arena, &answer, &more, &seq),
                     OK);
    struct result_iter it = result_iter(buf_bytes(&answer));
    if (!result_next(&it, &pk, &ops))
        return;
    assert_int_equal(op_next(&ops, &op), OK);
    assert_int_equal(row_decode(op.body, &row), OK);
    struct cell_iter cells = row_cells(&row);
    assert_true(cell_next(&cells, &cell));
    assert_int_equal(counter_total(cell.value, &out->total), OK);
    for (size_t i = 0; i < cell.value.n; i += COUNTER_ENTRY_BYTES)
        memcpy(out->ids[out->count++], cell.value.p + i, COUNTER_ID_BYTES);
}

static struct counted read_counter(struct world *w)
{
    struct counted c = {0};
    for (int i = 0; i < WORLD_SHARDS; i++)
        read_shard(w, &w->shards[i], &c);
    return c;
}

static void count(struct world *w, int times)
{
    struct client c;
    client_open(&c, w, 1, 4);
    while (times--)
        client_query(&c, "UPDATE k.t SET n = n + 1 WHERE a = 1");
    client_close(&c);
    world_pump(w);
}

static void begin(struct world *w)
{
    struct client c;
    world_start(w);
    client_open(&c, w, 1, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 1}");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY, n counter)");
    client_close(&c);
}

// Each entry was synced before anybody heard of it: the shard goes on from there.
static void ids_outlive_the_process(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    begin(&w);
    count(&w, 3);
    struct counted before = read_counter(&w);
    assert_int_equal(before.count, 1);
    client_open(&c, &w, 1, 4);
    client_query(&c, "CREATE TABLE k.other (a int PRIMARY KEY)");
    client_close(&c);
    world_power_loss(&w, 1);
    count(&w, 2);
    struct counted after = read_counter(&w);
    assert_int_equal(after.total, 5);
    assert_int_equal(after.count, 1);
    assert_memory_equal(before.ids[0], after.ids[0], COUNTER_ID_BYTES);
    world_stop(&w);
}

// A clock that was ahead does not save what is deleted at large.
static void deletions_cover_what_is_there(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    begin(&w);
    w.now.wall.us += INT64_C(3600) * 1000000;
    count(&w, 3);
    world_power_loss(&w, 1);
    w.now.wall.us -= INT64_C(3600) * 1000000;
    client_open(&c, &w, 1, 4);
    client_query(&c, "DELETE FROM k.t WHERE a = 1");
    client_close(&c);
    assert_int_equal(read_counter(&w).count, 0);
    world_stop(&w);
}

static void fill(struct client *c, int rows)
{
    struct buf q = {0};
    for (int b = 0; b < rows;) {
        q.n = 0;
        buf_put_str(&q, "BEGIN COUNTER BATCH ");
        for (int i = 0; i < 100; i++, b++)
            buf_printf(&q, "UPDATE k.large SET n = n + 1 WHERE a = 1 AND b = %d; ", b);
        buf_put_str(&q, "APPLY BATCH");
        buf_u8(&q, 0);
        client_query(c, (const char *)q.p);
    }
    buf_free(&q);
}

// What is there is looked at in pieces, between which others are served.
static void deletions_hold_nobody_up(void **state)
{
    (void)state;
    enum { ROWS = 10000 };
    struct world w;
    struct client c, other;
    struct answer a;
    int pieces = 0;
    begin(&w);
    client_open(&c, &w, 1, 4);
    client_query(&c, "CREATE TABLE k.large (a int, b int, n counter, PRIMARY KEY (a, b))");
    w.now.wall.us += INT64_C(3600) * 1000000;
    fill(&c, ROWS);
    client_close(&c);
    world_power_loss(&w, 1);
    w.now.wall.us -= INT64_C(3600) * 1000000;
    client_open(&c, &w, 1, 4);
    client_open(&other, &w, 1, 4);
    client_query_send(&c, "DELETE FROM k.large WHERE a = 1");
    for (; !(a = client_receive(&c)).arrived; pieces++) {
        a = client_query(&other, "SELECT n FROM k.large WHERE a = 1 AND b = 4999");
        assert_int_equal(answer_rows(&a), 1);
        world_advance(&w, 100);
    }
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    assert_in_range(pieces, 1, 20);
    a = client_query(&other, "SELECT n FROM k.large WHERE a = 1");
    assert_int_equal(answer_rows(&a), 0);
    client_close(&c);
    client_close(&other);
    world_stop(&w);
}

// In periodic mode others may have what this shard has lost with the power: under the old id it
// would count on from less, and take updates back.
static void ids_end_with_what_was_counted(void **state)
{
    (void)state;
    struct world w;
    begin(&w);
    w.node.sync_mode = SYNC_PERIODIC;
    count(&w, 3);
    struct counted before = read_counter(&w);
    assert_int_equal(before.total, 3);
    world_power_loss(&w, 1);
    count(&w, 2);
    struct counted after = read_counter(&w);
    for (size_t i = 0; i < after.count; i++)
        if (after.total == 2)
            assert_memory_not_equal(before.ids[0], after.ids[i], COUNTER_ID_BYTES);
    assert_int_equal(after.count, after.total == 2 ? 1 : 2);
    world_stop(&w);
}

// What is written back from a snapshot was counted under other ids, and adds to what came since.
static void emptied_tables_have_new_ids(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    begin(&w);
    count(&w, 1);
    struct counted before = read_counter(&w);
    client_open(&c, &w, 1, 4);
    client_query(&c, "TRUNCATE k.t");
    client_close(&c);
    count(&w, 1);
    struct counted after = read_counter(&w);
    assert_int_equal(after.total, 1);
    assert_int_equal(after.count, 1);
    assert_memory_not_equal(before.ids[0], after.ids[0], COUNTER_ID_BYTES);
    world_stop(&w);
}

static void assert_new_id(struct world *w, const struct counted *before)
{
    struct counted after = read_counter(w);
    for (size_t i = 0; i < after.count; i++)
        if (memcmp(before->ids[0], after.ids[i], COUNTER_ID_BYTES) != 0)
            return;
    fail_msg("it goes on under the old id");
}

// The same of a table that was dropped, made again, and counts on before it gets its rows back.
static void tables_made_again_have_new_ids(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    begin(&w);
    count(&w, 1);
    struct counted before = read_counter(&w);
    client_open(&c, &w, 1, 4);
    client_query(&c, "DROP TABLE k.t");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY, n counter)");
    client_close(&c);
    count(&w, 1);
    assert_new_id(&w, &before);
    world_stop(&w);
}

// What this shard has counted may have been in a damaged row, which is dropped.
static void healed_tables_have_new_ids(void **state)
{
    (void)state;
    struct world w;
    begin(&w);
    count(&w, 1);
    struct counted before = read_counter(&w);
    for (int i = 0; i < WORLD_SHARDS; i++) {
        struct shard *s = &w.shards[i];
        const struct table *t = schema_table(s->host.schema, bytes_str("k"), bytes_str("t"));
        assert_int_equal(counters_heal(s, t, NULL, 0), OK);
    }
    count(&w, 1);
    assert_new_id(&w, &before);
    assert_int_equal(read_counter(&w).total, 2);
    world_stop(&w);
}

// Ranges may leave this node and return with what others have counted meanwhile.
static void placed_anew_means_new_ids(void **state)
{
    (void)state;
    struct world w;
    begin(&w);
    count(&w, 1);
    world_show_neighbour(&w, true);
    const struct view *alone = control_view(w.machines.control);
    struct view *v = w.shards[0].host.coord.view;
    assert_true(view_keyspace(v, bytes_str("k"))->placed_epoch >
                view_keyspace(alone, bytes_str("k"))->placed_epoch);
    count(&w, 1); // its token is of this node still
    struct counted after = read_counter(&w);
    assert_int_equal(after.total, 2);
    assert_int_equal(after.count, 2);
    world_stop(&w);
}

// The first update reaches this node, which is not a replica. Later ones succeed.
static void misdirect_first_update(struct world *w, struct message *m)
{
    int *sent = w->remote_ctx;
    if (m->verb != VERB_COUNTER || (*sent)++ > 0) {
        message_reply(&w->queue, m, m->verb == VERB_COUNTER ? OK : ERR_TIMED_OUT);
        return;
    }
    m->node = MEMBER_NONE;
    m->to = 0;
    message_push(&w->queue, m);
}

// A node may skip the only view in which it was a replica. Its fence then admits the update.
static void an_update_for_a_non_replica_is_sent_again(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    int sent = 0;
    begin(&w);
    w.remote = misdirect_first_update;
    w.remote_ctx = &sent;
    world_show_owner(&w, false, 100);
    client_open(&c, &w, 1, 4);
    client_query_send(&c, "UPDATE k.t SET n = n + 1 WHERE a = 1");
    world_pump(&w);
    assert_int_equal(sent, 1);
    world_show_owner(&w, false, 101);
    assert_int_equal(client_receive(&c).e.opcode, OPCODE_RESULT);
    assert_int_equal(sent, 2);
    assert_int_equal(read_counter(&w).count, 0);
    client_close(&c);
    world_stop(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ids_outlive_the_process),
        cmocka_unit_test(deletions_cover_what_is_there),
        cmocka_unit_test(deletions_hold_nobody_up),
        cmocka_unit_test(ids_end_with_what_was_counted),
        cmocka_unit_test(emptied_tables_have_new_ids),
        cmocka_unit_test(tables_made_again_have_new_ids),
        cmocka_unit_test(healed_tables_have_new_ids),
        cmocka_unit_test(placed_anew_means_new_ids),
        cmocka_unit_test(an_update_for_a_non_replica_is_sent_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
