/* Room and reserve, on a simulated disk. */
#include "storage/log/commitlog.h"
#include "storage/room.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { STEP = 64 << 10, SEGMENT = 8 * STEP, LEVELS = 4 * STEP, RESERVE = STEP + LEVELS };

static struct disk_sim *disk;
static struct room *room;

static void open_room(uint64_t capacity, uint64_t reserve_bytes)
{
    room_close(room);
    disk_sim_set_capacity(disk, capacity);
    room = room_open(&(struct room_options){.disk = disk_sim_disk(disk),
                                            .directory = "data",
                                            .shards = 2,
                                            .step_bytes = STEP,
                                            .segment_bytes = SEGMENT,
                                            .reserve_bytes = reserve_bytes});
    room_note_log(room, SEGMENT);
}

static int setup(void **state)
{
    (void)state;
    disk = disk_sim_new();
    room = NULL;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    room_close(room);
    disk_sim_free(disk);
    return 0;
}

static uint64_t free_bytes(void)
{
    uint64_t bytes = 0;
    assert_int_equal(disk_sim_disk(disk)->ops->free_bytes(disk_sim_disk(disk), "", &bytes), OK);
    return bytes;
}

static struct room_verdict judge(uint32_t shard, struct room_use use)
{
    use.map_bytes = use.map_bytes ? use.map_bytes : 1 << 30;
    return room_judge(room, shard, &use);
}

static void test_what_is_lent_comes_back(void **state)
{
    (void)state;
    open_room(RESERVE, LEVELS);
    struct reserve *r = room_share(room, SHARE_LEVELS);
    assert_true(free_bytes() == 0 && reserve_lacks(r) == 0);
    reserve_lend(r, RESERVE_FOR_JOB);
    reserve_fill(r);
    assert_int_equal(free_bytes(), STEP);
    reserve_take_back(r);
    assert_true(free_bytes() == 0 && reserve_lacks(r) == 0);
    /* Each borrower uses up what it gets. */
    for (int i = 1; i <= 8; i++) {
        reserve_lend(r, i <= 4 ? RESERVE_FOR_JOB : RESERVE_FOR_DROP);
        disk_sim_set_capacity(disk, RESERVE - reserve_lacks(r));
        reserve_take_back(r);
        if (i == 4)
            assert_int_equal(reserve_lacks(r), LEVELS / 2);
    }
    assert_int_equal(reserve_lacks(r), LEVELS);
    assert_int_equal(reserve_lacks(room_share(room, SHARE_STATE)), 0);
    disk_sim_set_capacity(disk, RESERVE + STEP);
    reserve_fill(r);
    reserve_lend(r, RESERVE_FOR_DROP);
    assert_true(free_bytes() == STEP && reserve_lacks(r) == 0);
    reserve_take_back(r);
}

static void test_reserve_of_a_start(void **state)
{
    (void)state;
    open_room(2 * STEP, LEVELS);
    assert_int_equal(reserve_lacks(room_share(room, SHARE_STATE)), 0);
    assert_int_equal(reserve_lacks(room_share(room, SHARE_LEVELS)), LEVELS - STEP);
    open_room(RESERVE, LEVELS);
    assert_int_equal(free_bytes(), 0);
    open_room(RESERVE, STEP);
    assert_int_equal(free_bytes(), LEVELS - STEP);
    open_room(RESERVE, 0);
    assert_int_equal(free_bytes(), RESERVE);
    assert_int_equal(room_map_bytes(16, 100ull << 30), 64ull << 30);
    assert_int_equal(room_map_bytes(16, 4ull << 40), 1ull << 40);
    assert_int_equal(room_map_bytes(16, UINT64_MAX), 2ull << 40); /* a network file system */
    assert_int_equal(room_reserve_bytes(32, 1ull << 40), 64 << 20);
    assert_int_equal(room_reserve_bytes(2, 1ull << 40), 8 << 20);
    assert_int_equal(room_reserve_bytes(16, 400 << 20), 8 << 20);
}

static void test_the_share_of_the_state_follows_its_largest_value(void **state)
{
    (void)state;
    enum { DISK = RESERVE + 16 * STEP };
    open_room(DISK, LEVELS);
    room_note_state(room, 1000);
    assert_int_equal(free_bytes(), DISK - RESERVE);
    room_note_state(room, 2 * STEP);
    room_note_state(room, STEP);
    assert_int_equal(free_bytes(), 0);
    open_room(DISK, LEVELS); /* nobody else gets the space during a restart */
    assert_int_equal(free_bytes(), 0);
    reserve_lend(room_share(room, SHARE_STATE), RESERVE_FOR_DROP);
    assert_true(free_bytes() > 2 * STEP);
    reserve_take_back(room_share(room, SHARE_STATE));
    open_room(DISK, 0);
    room_note_state(room, 2 * STEP);
    assert_int_equal(free_bytes(), DISK);
}

static void test_the_share_of_the_state_has_a_limit(void **state)
{
    (void)state;
    enum { DISK = 400 * STEP };
    struct disk *d = disk_sim_disk(disk);
    struct disk_file *file;
    open_room(DISK, LEVELS);
    room_note_state(room, DISK);
    assert_int_equal(free_bytes(), DISK - LEVELS - 256 * STEP);
    assert_int_equal(d->ops->open(d, "data/reserve/state", false, &file), OK);
    assert_int_equal(d->ops->preallocate(file, 300 * STEP), OK);
    d->ops->close(file);
    open_room(DISK, LEVELS);
    assert_int_equal(free_bytes(), DISK - RESERVE);
}

static void test_memtables_share_the_disk(void **state)
{
    (void)state;
    struct room_use use = {.memtable_bytes = 6 * STEP};
    open_room(RESERVE + 18 * STEP, LEVELS);
    assert_int_equal(judge(0, use).lack, ROOM_ENOUGH);
    assert_int_equal(room_spare_bytes(room), 9 * STEP);
    struct room_verdict v = judge(1, use);
    assert_true(v.lack == ROOM_DISK_FULL && v.free_bytes == 9 * STEP &&
                v.needed_bytes == 9 * STEP + STEP / 2);
    use.file_bytes = STEP; /* free pages */
    assert_true(judge(1, use).lack == ROOM_ENOUGH && judge(1, use).is_scarce);
    use.refuses = true;
    assert_int_equal(judge(1, use).lack, ROOM_DISK_FULL);
    assert_false(judge(0, (struct room_use){0}).is_scarce);
    assert_int_equal(judge(1, use).lack, ROOM_ENOUGH);
    /* Pages are rewritten, too: for each entry some, but no more than there are. */
    uint64_t needed = judge(1, use).needed_bytes;
    use.memtable_entries = 1000;
    assert_int_equal(judge(1, use).needed_bytes, needed);
    use.used_bytes = STEP;
    assert_int_equal(judge(1, use).needed_bytes, needed + STEP + STEP / 4);
    use.map_bytes = 10 * STEP;
    assert_int_equal(judge(1, use).lack, ROOM_LEVEL_FULL);
}

/* Free pages are of no use to it. */
static void test_the_log_needs_files(void **state)
{
    (void)state;
    struct room_use use = {.file_bytes = 100 * STEP};
    open_room(RESERVE + SEGMENT, LEVELS);
    assert_false(room_note_log(room, 0));
    assert_int_equal(judge(0, use).lack, ROOM_ENOUGH);
    disk_sim_set_capacity(disk, RESERVE + SEGMENT - 1);
    assert_int_equal(judge(0, use).lack, ROOM_DISK_FULL);
    assert_true(room_note_log(room, SEGMENT / 2));
    assert_int_equal(judge(0, use).lack, ROOM_ENOUGH);
    assert_false(room_note_log(room, SEGMENT));
}

static void make_file(const char *path)
{
    struct disk *d = disk_sim_disk(disk);
    struct disk_file *f;
    assert_int_equal(d->ops->open(d, path, true, &f), OK);
    assert_int_equal(d->ops->preallocate(f, SEGMENT), OK);
    d->ops->close(f);
}

/* Neither a start nor shards that lack room take the one file that it needs to go on in. */
static void test_the_log_keeps_a_file(void **state)
{
    (void)state;
    struct commitlog_options o = {.directory = "log", .segment_bytes = SEGMENT, .shards = 1};
    struct commitlog *l;
    disk_sim_set_capacity(disk, 2 * SEGMENT);
    make_file("log/commitlog-new.tmp");
    for (int start = 0; start < 2; start++) {
        assert_int_equal(commitlog_open(disk_sim_disk(disk), &o, &l, NULL), OK);
        assert_int_equal(commitlog_room(l), (1 + start) * SEGMENT);
        commitlog_drop_spares(l);
        assert_true(commitlog_room(l) == SEGMENT && free_bytes() == SEGMENT);
        commitlog_close(l);
        if (start == 0)
            make_file("log/commitlog-spare-00000000000000000007.log");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_is_lent_comes_back, setup, teardown),
        cmocka_unit_test_setup_teardown(test_reserve_of_a_start, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_share_of_the_state_follows_its_largest_value,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_share_of_the_state_has_a_limit, setup, teardown),
        cmocka_unit_test_setup_teardown(test_memtables_share_the_disk, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_log_needs_files, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_log_keeps_a_file, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
