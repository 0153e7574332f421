/* Repair and streaming of a table that is too large for one session, coordinated by a node that has
 * none of it. */
/* Tiers: rest, and long with sanitizers. */
#include "server/repairer/repairer_priv.h"
#include "tests/unit/repairer/repair_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* The table is about twelve sessions large, so it is divided into 16 pieces. */
enum { ROWS = 1000, VALUE_BYTES = 400, SESSION_BYTES = 36 << 10, PIECES = 16 };
enum { EMPTY = 2, SECOND_US = 1000 * 1000 };

static void start(struct repair_world *r, bool joins)
{
    repair_world_start(r, 3);
    repair_world_only(r, 3);
    for (int a = 0; a < ROWS; a++)
        repair_world_query(r, 0, "INSERT INTO k.t (a, b, v) VALUES (%d, 0, '%0*d')", a, VALUE_BYTES,
                           a);
    for (struct world *w = r->nodes; w < r->nodes + REPAIR_NODES; w++) {
        w->node.repair_session_bytes = SESSION_BYTES;
        for (int i = 0; i < WORLD_SHARDS; i++)
            w->shards[i].flush_now = true;
    }
    repair_world_advance(r, SECOND_US);
    repair_world_heal(r);
    r->joins = joins;
    repair_world_views(r, false);
}

static uint64_t sessions_of(struct repair_world *r)
{
    return repair_world_repairer(r, EMPTY)->stats.sessions;
}

/* Returns how many sessions the command took. */
static uint64_t finish(struct repair_world *r, uint32_t number)
{
    struct repair_end e = repair_world_wait(r, EMPTY, number, 120ll * SECOND_US);
    if (e.info.state != REPAIR_COMMAND_COMPLETED)
        fail_msg("the command failed: %s", e.text);
    assert_true(repair_world_is_level(r, "t"));
    assert_int_equal(repair_world_repairer(r, EMPTY)->stats.sessions_failed, 0);
    uint64_t sessions = sessions_of(r);
    repair_world_stop(r);
    return sessions;
}

static uint64_t repair(struct repair_world *r)
{
    return finish(r, repair_world_repair(r, EMPTY, "columnFamilies=t").number);
}

static void test_the_largest_replica_divides_a_repair(void **state)
{
    (void)state;
    struct repair_world r;
    start(&r, false);
    assert_int_equal(repair(&r), 1 + PIECES);
}

static void test_the_coordinator_can_disable_it(void **state)
{
    (void)state;
    struct repair_world r;
    start(&r, false);
    r.nodes[EMPTY].node.repair_session_bytes = 0;
    assert_int_equal(repair(&r), 1);
}

/* A source fails once when half of the pieces have been copied. */
static void test_streaming_repeats_only_the_piece_that_failed(void **state)
{
    (void)state;
    static const err_t errors[] = {ERR_LOST, ERR_OVERLAPS};
    struct repair_world r;
    start(&r, true);
    uint64_t undisturbed = finish(&r, repair_world_begin_copy(&r, EMPTY, (struct wall_us){0}));
    assert_in_range(undisturbed, PIECES, 2 * PIECES);
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        start(&r, true);
        r.nodes[EMPTY].shards[0].stream_bytes_per_s = SESSION_BYTES;
        uint32_t number = repair_world_begin_copy(&r, EMPTY, (struct wall_us){0});
        for (int ms = 0; r.muted_count == 0; ms += 10) {
            assert_true(ms < 60000);
            r.mute_repair[0] = r.mute_repair[1] = sessions_of(&r) > undisturbed - PIECES / 2;
            repair_world_advance(&r, 10 * 1000);
        }
        repair_world_answer_muted(&r, EMPTY, errors[i]);
        assert_in_range(finish(&r, number), undisturbed + 1, undisturbed + 4);
    }
}

/* Returns the bytes of a second pass, after each large partition has missed one row. */
static uint64_t bytes_of_second_pass(bool knows_the_first)
{
    struct repair_world r;
    start(&r, true);
    repair_world_only(&r, 3);
    for (int i = 0; i < 4 * ROWS; i++)
        repair_world_query(&r, 0, "INSERT INTO k.t (a, b) VALUES (%d, %d)", i % 4, i);
    repair_world_heal(&r);
    repair_world_advance(&r, 60 * SECOND_US);
    struct wall_us began = r.nodes[EMPTY].now.wall;
    repair_world_wait(&r, EMPTY, repair_world_begin_copy(&r, EMPTY, (struct wall_us){0}),
                      120ll * SECOND_US);
    repair_world_only(&r, 3);
    for (int a = 0; a < 4; a++)
        repair_world_query(&r, 0, "INSERT INTO k.t (a, b) VALUES (%d, %d)", a, 4 * ROWS);
    repair_world_heal(&r);
    repair_world_advance(&r, 60 * SECOND_US);
    r.repair_bytes = 0;
    began.us = knows_the_first ? began.us : 0;
    finish(&r, repair_world_begin_copy(&r, EMPTY, began));
    return r.repair_bytes;
}

static void test_a_later_pass_compares_what_was_written_since_the_first(void **state)
{
    (void)state;
    assert_in_range(bytes_of_second_pass(true), 1, bytes_of_second_pass(false) / 2);
}

static void test_progress_rises_with_the_pieces(void **state)
{
    (void)state;
    struct repair_world r;
    struct repair_end e;
    char text[256];
    err_t err;
    start(&r, false);
    r.nodes[EMPTY].shards[0].stream_bytes_per_s = SESSION_BYTES;
    uint32_t number = repair_world_begin(&r, EMPTY, "columnFamilies=t", text, sizeof text, &err);
    for (int ms = 0; sessions_of(&r) <= 1 + PIECES / 2; ms += 10) {
        assert_true(ms < 60000);
        repair_world_advance(&r, 10 * 1000);
    }
    assert_true(repair_world_info(&r, EMPTY, number, &e));
    assert_in_range(e.info.progress.percent, 40, 70);
    finish(&r, number);
}

static void test_a_malformed_grid_is_refused(void **state)
{
    (void)state;
    bool lacks;
    uint8_t bits, reply[2] = {TREE_LEAF_BITS << 1 | 1};
    assert_int_equal(repair_prepared_decode(bytes_of(reply, 1), &lacks, &bits), OK);
    assert_true(lacks && bits == TREE_LEAF_BITS);
    assert_int_equal(repair_prepared_decode(bytes_of(reply, 2), &lacks, &bits), ERR_CORRUPT);
    reply[0]++;
    assert_int_equal(repair_prepared_decode(bytes_of(reply, 1), &lacks, &bits), ERR_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_largest_replica_divides_a_repair),
        cmocka_unit_test(test_the_coordinator_can_disable_it),
        cmocka_unit_test(test_streaming_repeats_only_the_piece_that_failed),
        cmocka_unit_test(test_a_later_pass_compares_what_was_written_since_the_first),
        cmocka_unit_test(test_progress_rises_with_the_pieces),
        cmocka_unit_test(test_a_malformed_grid_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
