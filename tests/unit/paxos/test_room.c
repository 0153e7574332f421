/* Conditional updates and plain writes that wait for room in the memtables of one shard. The test
 * decides how many writes fit. */
#include "tests/unit/node/world.h"
#include "tests/wrap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { EACH = 4, STEP_US = 10 * 1000, OVER_US = 60 * 1000 * 1000 };

static const char *const plain = "UPDATE k.t SET v = 1 WHERE a = 0";
static const char *const conditional = "UPDATE k.t SET v = 2 WHERE a = 0 IF EXISTS";
static struct world w;
static struct client writer, updater;
static int64_t room;

WRAPS(store_write_as);
err_t __wrap_store_write_as(struct store *s, struct bytes mutation, struct write_options how,
                            uint64_t *seq, struct row_loss *loss)
{
    if (how.class == WRITE_CLASS_NEW && room == 0)
        return ERR_OVERLOADED;
    room -= how.class == WRITE_CLASS_NEW;
    return __real_store_write_as(s, mutation, how, seq, loss);
}

/* Leaves EACH requests of both kinds waiting. */
static int begin(void **state)
{
    (void)state;
    room = INT64_MAX;
    world_start(&w);
    client_open(&writer, &w, 0, 4);
    client_open(&updater, &w, 1, 4);
    client_query(&writer, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                          "'replication_factor': 1}");
    client_query(&writer, "CREATE TABLE k.t (a int PRIMARY KEY, v int)");
    client_query(&writer, plain);
    room = 0;
    for (int i = 0; i < EACH; i++) {
        client_query_send(&writer, plain);
        client_query_send(&updater, conditional);
        assert_false(client_receive(&writer).arrived || client_receive(&updater).arrived);
    }
    return 0;
}

static int end(void **state)
{
    (void)state;
    room = INT64_MAX;
    world_advance(&w, OVER_US);
    client_close(&writer);
    client_close(&updater);
    world_stop(&w);
    return 0;
}

static void make_room_for_one(void)
{
    room = 1;
    world_advance(&w, STEP_US);
    assert_int_equal(room, 0);
}

static void assert_answered(struct client *c, uint8_t opcode)
{
    struct answer a = client_receive(c);
    assert_true(a.arrived);
    assert_int_equal(a.e.opcode, opcode);
}

static void both_kinds_take_turns(void **state)
{
    (void)state;
    for (int i = 0; i < EACH; i++) {
        make_room_for_one();
        make_room_for_one();
        assert_answered(&writer, OPCODE_RESULT);
        assert_answered(&updater, OPCODE_RESULT);
    }
}

static void an_update_that_yields_still_times_out(void **state)
{
    (void)state;
    make_room_for_one();
    assert_answered(&updater, OPCODE_RESULT);
    /* New writes keep coming, so that some are always waiting. */
    for (int64_t us = 0; us < OVER_US; us += 50 * STEP_US) {
        client_query_send(&writer, plain);
        world_advance(&w, 50 * STEP_US);
    }
    for (int i = 1; i < EACH; i++)
        assert_answered(&updater, OPCODE_ERROR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(both_kinds_take_turns, begin, end),
        cmocka_unit_test_setup_teardown(an_update_that_yields_still_times_out, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
