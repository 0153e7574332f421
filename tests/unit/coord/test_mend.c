/* A read repair of a table with a change log. The test answers for both replicas. */
#include "cql/data/attached.h"
#include "cql/schema/cdc.h"
#include "server/coord/mend.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct world w;
static struct sender caller;
static struct message_write repair;
static struct message_queue out;
static struct message *reads[2];
static struct plan_call awaited;
static member_number members[2];
static const struct table *table;
static const uint8_t key[] = {0, 0, 0, 1};

static struct bytes deletion_in(const struct table *t, struct token *token)
{
    struct buf b = buf_in(&w.arena);
    *token = mutation_begin(&b, t, w.now.wall, bytes_of(key, sizeof key));
    op_put_partition_deletion(&b, (struct deletion){w.now.wall.us, wall_s(w.now.wall)});
    return buf_bytes(&b);
}

/* Begins a repair, which must ask both sources for their log rows at once. */
static int begin(void **state)
{
    (void)state;
    struct client c;
    struct replicas all;
    world_start(&w);
    client_open(&c, &w, 1, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 2}");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY) WITH cdc = {'enabled': true}");
    client_close(&c);
    world_show_neighbour(&w, true);
    struct coord_env *env = &w.shards[0].host.coord;
    table = schema_table(env->view->schema, bytes_str("k"), bytes_str("t"));
    struct mend m = {
        .env = env, .view = env->view, .all = &all, .table = table, .sources = 3, .call = &awaited};
    repair =
        (struct message_write){.head.sender = &caller, .mutation = deletion_in(m.table, &m.token)};
    replicas_of(env, m.table->ks, m.token, &all);
    for (uint16_t i = 0; i < 2; i++)
        members[i] = all.view->members[all.nodes[i]].number;
    mend_send(&m, &repair, &out);
    for (int i = 0; i < 2; i++) {
        reads[i] = message_pop(&out);
        assert_non_null(reads[i]);
        assert_int_equal(reads[i]->verb, VERB_READ);
    }
    assert_null(out.head);
    return 0;
}

static int end(void **state)
{
    (void)state;
    assert_null(out.head);
    world_stop(&w);
    return 0;
}

/* Returns what the repair sends next; NULL if it waits. */
static struct message *answer(struct message *m, err_t err)
{
    m->err = err;
    m->sender->reply(m->sender, m);
    return message_pop(&out);
}

static void the_write_waits_for_the_last_chunk_of_each_source(void **state)
{
    (void)state;
    assert_null(answer(reads[1], OK));
    assert_int_equal(awaited.member, members[0]);
    container_of(reads[0], struct message_read, head)->more = true;
    assert_ptr_equal(answer(reads[0], OK), reads[0]);
    struct message *write = answer(reads[0], OK);
    assert_non_null(write);
    assert_int_equal(write->verb, VERB_WRITE);
    assert_ptr_equal(answer(write, OK), &repair.head);
    assert_int_equal(repair.head.err, OK);
}

static void a_failure_names_its_source_when_all_reads_are_back(void **state)
{
    (void)state;
    assert_null(answer(reads[1], ERR_LOST));
    assert_int_equal(awaited.member, members[0]);
    assert_ptr_equal(answer(reads[0], OK), &repair.head);
    assert_int_equal(repair.head.err, ERR_LOST);
    assert_int_equal(awaited.member, members[1]);
}

/* Answers a read with one log row about the repaired partition, written at that time. */
static struct message *answer_with_row(struct message *m, int64_t us)
{
    struct message_read *r = container_of(m, struct message_read, head);
    struct buf body = buf_in(&w.arena);
    struct row_builder b;
    row_begin(&b, &body, us, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = cdc_column_id(table_pk(table, 0)->id, CDC_VALUE),
                                    .timestamp = us,
                                    .local_deletion_s = LOCAL_DELETION_NEVER,
                                    .value = bytes_of(key, sizeof key)});
    result_put_lone_row(&r->result, r->command->keys[0], bytes_str("row"), buf_bytes(&body));
    return answer(m, OK);
}

/* Ends a repair whose sources have rows of these times. Returns how many were attached. */
static int count_attached(int64_t first_us, int64_t second_us)
{
    assert_null(answer_with_row(reads[0], first_us));
    struct message *write = answer_with_row(reads[1], second_us);
    assert_non_null(write);
    assert_int_equal(write->err, OK);
    struct cur list =
        cur_of(attached_list(container_of(write, struct message_write, head)->mutation));
    struct bytes bytes;
    struct mutation rows;
    int count = 0;
    while (attached_next(&list, &bytes, &rows))
        count++;
    assert_ptr_equal(answer(write, OK), &repair.head);
    return count;
}

static void equal_log_rows_are_attached_once(void **state)
{
    (void)state;
    assert_int_equal(count_attached(1, 1), 1);
}

static void different_log_rows_are_all_attached(void **state)
{
    (void)state;
    assert_int_equal(count_attached(1, 2), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_write_waits_for_the_last_chunk_of_each_source, begin,
                                        end),
        cmocka_unit_test_setup_teardown(a_failure_names_its_source_when_all_reads_are_back, begin,
                                        end),
        cmocka_unit_test_setup_teardown(equal_log_rows_are_attached_once, begin, end),
        cmocka_unit_test_setup_teardown(different_log_rows_are_all_attached, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
