/* What a replica stores of the change log rows that are attached to a write, and what it keeps as a
 * logged batch for other replicas. */
#include "cql/data/streams.h"
#include "repair/local.h"
#include "server/shard/attached.h"
#include "server/shard/shard.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct world w;
static struct client c;
static struct buf insert; /* an INSERT with its change log row attached */
static struct mutation change, rows;

static void remote(struct world *world, struct message *m)
{
    assert_int_equal(m->verb, VERB_WRITE);
    buf_put_bytes(&insert, container_of(m, struct message_write, head)->mutation);
    message_reply(&world->queue, m, OK);
}

/* The first member is this node. Each member has two tokens, or none if they are NULL. */
static void show(const struct token *const *tokens, const struct token *const *next_tokens,
                 struct streams *streams)
{
    const struct view *now = w.shards[0].host.coord.view, *first = control_view(w.machines.control);
    struct member members[] = {first->members[0],
                               {.number = 2,
                                .host_id = {{9, 9}},
                                .dc = first->members[0].dc,
                                .rack = bytes_str("rack2"),
                                .internode = {.ip = {127, 0, 0, 2}, .ip_bytes = 4, .port = 7000},
                                .up = true}};
    uint32_t counts[] = {2, tokens[1] ? 2 : 0}, next_counts[] = {2, 2};
    struct view_input in = {.epoch = now->epoch + 1,
                            .schema = first->schema,
                            .streams = streams,
                            .self = members[0].host_id,
                            .members = members,
                            .tokens = tokens,
                            .tokens_count = counts,
                            .next_tokens = next_tokens,
                            .next_tokens_count = next_tokens ? next_counts : NULL,
                            .members_count = 2};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    world_show(&w, v);
}

static const struct token few[] = {{1}, {2}}, most[] = {{0}, {3}};

/* Gets a write from the coordinator, by having it send one to the other node. */
static int begin(void **state)
{
    (void)state;
    struct bytes bytes;
    world_start(&w);
    w.remote = remote;
    client_open(&c, &w, 0, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 1}");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY, b int) WITH cdc = {'enabled': true}");
    world_advance(&w, 1000 * 1000);
    show((const struct token *[]){few, most}, NULL, control_view(w.machines.control)->streams);
    client_query(&c, "INSERT INTO k.t (a, b) VALUES (1, 1)");
    struct cur list = cur_of(attached_list(buf_bytes(&insert)));
    assert_int_equal(mutation_decode(buf_bytes(&insert), &change), OK);
    assert_true(attached_next(&list, &bytes, &rows));
    return 0;
}

static int end(void **state)
{
    (void)state;
    buf_free(&insert);
    client_close(&c);
    world_stop(&w);
    return 0;
}

static void assert_placed(int in_their_stream, int in_another_stream, int batches)
{
    struct shard *s = &w.shards[topology_shard(&w.node.topology, change.token)];
    const struct table *batchlog = local_batches_table(s->host.schema);
    struct cur list = cur_of(attached_list(shard_place_attached(s, buf_bytes(&insert))));
    struct bytes bytes;
    for (struct mutation m; attached_next(&list, &bytes, &m);) {
        if (memcmp(&m.table_id, &batchlog->id, sizeof m.table_id) == 0)
            batches--;
        else if (bytes_equal(m.pk, rows.pk))
            in_their_stream--;
        else
            in_another_stream--;
    }
    assert_int_equal(in_their_stream, 0);
    assert_int_equal(in_another_stream, 0);
    assert_int_equal(batches, 0);
}

static void a_replica_of_the_stream_stores_the_rows(void **state)
{
    (void)state;
    show((const struct token *[]){most, few}, NULL, control_view(w.machines.control)->streams);
    assert_placed(1, 0, 0);
}

static void another_node_keeps_them_as_a_batch(void **state)
{
    (void)state;
    const struct token ours[] = {{rows.token.value - 2}, {rows.token.value - 1}},
                       theirs[] = {rows.token, {rows.token.value + 1}};
    show((const struct token *[]){ours, theirs}, NULL, control_view(w.machines.control)->streams);
    assert_placed(0, 0, 1);
}

/* Its acknowledgement may count for the change log, so the batch alone would hide the rows. */
static void a_replica_also_stores_rows_that_a_joining_node_needs(void **state)
{
    (void)state;
    const struct token ours[] = {{rows.token.value - 2}, {rows.token.value - 1}},
                       theirs[] = {rows.token, {rows.token.value + 1}};
    show((const struct token *[]){ours, NULL}, (const struct token *[]){ours, theirs},
         control_view(w.machines.control)->streams);
    assert_placed(1, 0, 1);
}

/* The write may fail after it has reached this node only. Its rows must not outlive it. */
static void a_leaving_replica_keeps_the_write_as_a_batch_too(void **state)
{
    (void)state;
    show((const struct token *[]){most, few}, (const struct token *[]){few, most},
         control_view(w.machines.control)->streams);
    assert_placed(1, 0, 1);
    struct shard *s = &w.shards[topology_shard(&w.node.topology, change.token)];
    struct bytes list = attached_list(buf_bytes(&s->placed));
    assert_non_null(memmem(list.p, list.n, change.ops.p, change.ops.n));
}

/* Stores the write, with a value of so many MiB in place of its own. */
static err_t store_large(size_t mib)
{
    struct shard *s = &w.shards[topology_shard(&w.node.topology, change.token)];
    const struct table *t = schema_table_by_id(s->host.schema, &change.table_id);
    struct buf body = buf_in(&w.arena), alone = buf_in(&w.arena), whole = buf_in(&w.arena);
    struct row_builder b;
    uint64_t seq;
    row_begin(&b, &body, w.now.wall.us, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(
        &b, &(struct cell){.column_id = table_column(t, bytes_str("b"))->id,
                           .timestamp = w.now.wall.us,
                           .local_deletion_s = LOCAL_DELETION_NEVER,
                           .value = bytes_of(arena_array(&w.arena, char, mib << 20), mib << 20)});
    mutation_begin(&alone, t, w.now.wall, change.pk);
    op_put_row(&alone, bytes_str(""), buf_bytes(&body));
    attached_put(&whole, buf_bytes(&alone), attached_list(buf_bytes(&insert)));
    return store_write(s->store, shard_mutation(s, buf_bytes(&whole)), false, &seq);
}

/* The limit is 16 MiB, and the batch has the write once more. */
static void the_batch_does_not_count_for_the_size_limit(void **state)
{
    (void)state;
    show((const struct token *[]){most, few}, (const struct token *[]){few, most},
         control_view(w.machines.control)->streams);
    assert_int_equal(store_large(16), ERR_INVALID);
    assert_int_equal(store_large(9), OK);
}

/* Other replicas of the write may know the new generation as little as its coordinator does. */
static void rows_for_an_ended_generation_reach_all_replicas_of_the_new_one(void **state)
{
    (void)state;
    const struct streams *before = control_view(w.machines.control)->streams;
    struct stream_generation g = before->generations[0];
    g.begins_ms = w.now.wall.us / 1000 - 500;
    g.ends = (const struct token[]){{INT64_MIN + 1}, {change.token.value - (INT64_C(1) << 54)}};
    g.ranges_count = 2;
    struct streams *streams = streams_add(before, 0, &g);
    assert_non_null(streams);
    show((const struct token *[]){most, few}, NULL, streams);
    streams_unref(streams);
    assert_placed(1, 1, 1);
}

static struct message_queue held;

static void hold(struct world *world, struct message *m)
{
    (void)world;
    message_push(&held, m);
}

/* Takes the held write to that table. */
static struct message *take_write(const char *table)
{
    const struct table *t = schema_table(w.shards[0].host.schema, bytes_str("k"), bytes_str(table));
    struct message_queue others = {0};
    struct message *found = NULL;
    struct mutation x;
    world_pump(&w);
    for (struct message *m; (m = message_pop(&held));) {
        struct bytes bytes = container_of(m, struct message_write, head)->mutation;
        assert_int_equal(mutation_decode(bytes, &x), OK);
        if (found == NULL && uuid_equal(&x.table_id, &t->id))
            found = m;
        else
            message_push(&others, m);
    }
    for (struct message *m; (m = message_pop(&others));)
        message_push(&held, m);
    assert_non_null(found);
    return found;
}

static void answer_write(const char *table, err_t err)
{
    message_reply(&w.queue, take_write(table), err);
    world_pump(&w);
}

/* Under a newer view the rows for t are written separately. Then u gets a change log too, and the
 * batch is restarted: with its own two mutations, and nothing else. */
static void a_restarted_write_leaves_out_rows_that_were_written_separately(void **state)
{
    (void)state;
    const struct token *const tokens[] = {few, most};
    struct client other;
    client_open(&other, &w, 1, 4);
    client_query(&other, "CREATE TABLE k.u (a int PRIMARY KEY)");
    show(tokens, NULL, control_view(w.machines.control)->streams);
    w.remote = hold;
    client_query_send(&c, "BEGIN UNLOGGED BATCH INSERT INTO k.t (a) VALUES (1); "
                          "INSERT INTO k.u (a) VALUES (1); APPLY BATCH");
    answer_write("t", ERR_STALE_EPOCH);
    answer_write("u", ERR_STALE_EPOCH);
    show(tokens, NULL, control_view(w.machines.control)->streams);
    answer_write("t", OK);
    answer_write("t_scylla_cdc_log", OK);
    client_query(&other, "ALTER TABLE k.u WITH cdc = {'enabled': true}");
    for (int i = 0; i < 2; i++) /* control has not counted the epochs of the two views above */
        show(tokens, NULL, control_view(w.machines.control)->streams);
    answer_write("u", ERR_STALE_EPOCH);
    answer_write("t", OK);
    answer_write("u", OK);
    assert_null(held.head);
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    client_close(&other);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_replica_of_the_stream_stores_the_rows),
        TEST(another_node_keeps_them_as_a_batch),
        TEST(a_replica_also_stores_rows_that_a_joining_node_needs),
        TEST(a_leaving_replica_keeps_the_write_as_a_batch_too),
        TEST(the_batch_does_not_count_for_the_size_limit),
        TEST(rows_for_an_ended_generation_reach_all_replicas_of_the_new_one),
        TEST(a_restarted_write_leaves_out_rows_that_were_written_separately),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
