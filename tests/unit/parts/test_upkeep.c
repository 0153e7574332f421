/* When a shard compacts its data file unasked. The test says how much of the file is free, because
 * real pages cannot be freed to the byte. */
#include "server/parts/upkeep.h"
#include "storage/jobs/copy_job.h"
#include "tests/unit/node/world.h"
#include "tests/wrap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MIB = 1 << 20, LEAST_BYTES = 8 * MIB, WAIT_US = 10 * 1000 * 1000, MOMENT_US = 250 * 1000 };

static struct world world;
static uint64_t used_bytes, unused_bytes; /* of shard 0 */
static uint32_t compactions;

WRAPS(store_room);
struct store_room __wrap_store_room(const struct store *s)
{
    struct store_room r = {.free_bytes = UINT64_MAX};
    if (s == world.shards[0].store) {
        r.used_bytes = used_bytes;
        r.unused_bytes = unused_bytes;
    }
    return r;
}

WRAPS(store_has_room_to_compact);
bool __wrap_store_has_room_to_compact(const struct store *s)
{
    (void)s;
    return true;
}

WRAPS(store_compact_begin);
struct copy_job *__wrap_store_compact_begin(struct store *s, struct fail *fail)
{
    compactions++;
    unused_bytes = 0;
    return __real_store_compact_begin(s, fail);
}

static void stay(uint64_t used, uint64_t unused, int64_t us)
{
    used_bytes = used;
    unused_bytes = unused;
    for (; us > 0; us -= MOMENT_US)
        world_advance(&world, MOMENT_US);
}

static void test_a_file_is_compacted_when_a_quarter_has_been_free_for_long(void **state)
{
    (void)state;
    struct world *w = &world;
    world_start(w);
    w->node.auto_compact_bytes = LEAST_BYTES;
    w->node.auto_compact_us = WAIT_US;
    w->node.room = room_open(&(struct room_options){.disk = disk_sim_disk(w->disk),
                                                    .directory = "data",
                                                    .shards = WORLD_SHARDS,
                                                    .step_bytes = MIB,
                                                    .segment_bytes = MIB});
    stay(300 * MIB, 100 * MIB - 1, 2 * WAIT_US); /* less than a quarter */
    stay(MIB, LEAST_BYTES - 1, 2 * WAIT_US);     /* too little to be worth it */
    assert_int_equal(compactions, 0);

    /* The wait begins anew when the free pages were needed in between. */
    stay(300 * MIB, 100 * MIB, WAIT_US * 3 / 4);
    stay(400 * MIB, 0, WAIT_US / 4);
    stay(300 * MIB, 100 * MIB, WAIT_US * 3 / 4);
    assert_int_equal(compactions, 0);
    stay(300 * MIB, 100 * MIB, WAIT_US / 2);
    assert_int_equal(compactions, 1);

    struct room *room = w->node.room;
    w->node.room = NULL;
    room_close(room);
    world_stop(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_file_is_compacted_when_a_quarter_has_been_free_for_long),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
