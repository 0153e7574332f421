/* Runs and the system under them: the order of syncs, pages that are not in memory, and the room on
 * the disk. */
#include "tests/unit/storage/runs_fixture.h"

#include "storage/log/commitlog.h"
#include "storage/repair_view.h"
#include "storage/room.h"

#include <inttypes.h>
#include <sys/mman.h>

/* A letter for each sync: of a run, of their directory, of the shard's directory, of the level. */
static char synced[256];

static int note_sync(int fd)
{
    char link[64], path[1024] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    assert_true(readlink(link, path, sizeof path - 1) > 0);
    const char *name = strrchr(path, '/');
    const char *letter = strstr(path, "/" KV_RUNS_DIRECTORY "/")    ? "r"
                         : strcmp(name, "/" KV_RUNS_DIRECTORY) == 0 ? "d"
                         : strcmp(name, "/data.mdb") == 0           ? "L"
                         : strchr(name, '.') == NULL                ? "s"
                                                                    : "";
    if (strlen(synced) < sizeof synced - 1)
        synced[strlen(synced)] = *letter;
    return 0;
}

int fsync(int fd)
{
    return note_sync(fd);
}

int fdatasync(int fd)
{
    return note_sync(fd);
}

static bool is_in_a_run(const void *address)
{
    FILE *maps = fopen("/proc/self/maps", "r");
    char line[2048];
    uintptr_t from, to;
    bool is_in = false;
    while (fgets(line, sizeof line, maps))
        is_in |= sscanf(line, "%" SCNxPTR "-%" SCNxPTR, &from, &to) == 2 &&
                 from <= (uintptr_t)address && (uintptr_t)address < to &&
                 strstr(line, "/" KV_RUNS_DIRECTORY "/");
    fclose(maps);
    return is_in;
}

int mincore(void *address, size_t bytes, unsigned char *in_memory)
{
    (void)bytes;
    *in_memory = !is_in_a_run(address);
    return 0;
}

static void assert_synced(const char *letters)
{
    assert_string_equal(synced, letters);
    memset(synced, 0, sizeof synced);
}

/* The commit that lists a run lets the commit log, or the inputs of a compaction, be deleted. */
static void test_a_run_is_durable_before_it_is_listed(void **state)
{
    (void)state;
    struct run_policy p = RUNS_ALWAYS;
    p.fan_in = 2;
    struct bench *b = bench_new(p);
    memset(synced, 0, sizeof synced);
    put_run(b, 0, 3, 2);
    assert_synced("srdL");
    put_run(b, 3, 6, 2);
    assert_synced("rdL");
    run_all_jobs(b);
    assert_int_equal(runs_of(b).compactions, 1);
    assert_synced("rdL");
    bench_free(b);
}

static void test_a_parked_read_outlives_its_run(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct bytes pk = bytes_str(b->keys[0]);
    struct read_command cmd = {.table = table_of(b),
                               .keys = &pk,
                               .keys_count = 1,
                               .slices = &slice_all,
                               .slices_count = 1};
    struct read_budget budget = {
        .rows_max = 1, .bytes_max = SIZE_MAX, .scanned_max = 10, .leaves_cold = true};
    struct buf out = {0};
    bool more;
    uint64_t seq, fetch;
    put_run(b, 0, 3, 2);
    assert_int_equal(store_read(b->node.store, &cmd, &(struct read_position){0}, &budget,
                                &b->node.arena, &out, &more, &seq),
                     ERR_WOULD_BLOCK);
    fetch = store_fetch(b->node.store);
    assert_false(store_has_fetched(b->node.store, fetch));
    node_sweep(&b->node);
    assert_true(store_has_fetched(b->node.store, fetch));
    assert_rows(b, 0, 3, 2);
    buf_free(&out);
    bench_free(b);
}

/* If it waited for another page, the clients' parked reads would wait behind it. */
static void test_a_parked_repair_waits_for_the_page_of_its_run(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct tree_position pos = {0};
    struct buf out = {0};
    bool more;
    put_run(b, 0, 3, 2);
    store_leave_cold(b->node.store, true);
    assert_int_equal(store_tree_entries(b->node.store, table_of(b), TOKEN_MIN, TOKEN_MAX, INT64_MIN,
                                        ALL_ENTRIES, 7, SIZE_MAX, &pos, &out, &more),
                     ERR_WOULD_BLOCK);
    store_leave_cold(b->node.store, false);
    assert_false(store_has_fetched(b->node.store, store_fetch(b->node.store)));
    tree_position_free(&pos);
    buf_free(&out);
    bench_free(b);
}

static bool takes_writes(struct bench *b)
{
    for (int i = 0; i < 2; i++) { /* writes wait for a second before they are refused */
        pass_s(b, 1);
        store_look_at_room(b->node.store, b->node.now.mono);
    }
    return store_room(b->node.store).lack == ROOM_ENOUGH;
}

/* Runs can go only if the level can grow. */
static void test_admission_keeps_room_for_a_sweep(void **state)
{
    (void)state;
    enum { STEP = 8 << 10, RUN_BYTES = KEYS * VALUE_BYTES };
    struct disk_sim *disk = disk_sim_new();
    struct bench *b = bench_new(RUNS_ALWAYS);
    disk_sim_set_capacity(disk, 100 * RUN_BYTES);
    struct room *room = node_add_room(&b->node, disk, STEP, 0);
    disk_sim_set_capacity(disk, 4 * RUN_BYTES);
    assert_true(takes_writes(b));
    disk_sim_set_capacity(disk, 100 * RUN_BYTES);
    for (int64_t ts = 2; ts < 8; ts++) {
        assert_true(takes_writes(b));
        put_run(b, 0, KEYS, ts);
    }
    assert_int_equal(runs_of(b).count, 6);
    disk_sim_set_capacity(disk, 4 * RUN_BYTES);
    assert_false(takes_writes(b));
    run_all_jobs(b);
    assert_int_equal(runs_of(b).count, 0);
    assert_true(takes_writes(b));
    bench_free(b);
    room_close(room);
    disk_sim_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_run_is_durable_before_it_is_listed),
        cmocka_unit_test(test_a_parked_read_outlives_its_run),
        cmocka_unit_test(test_a_parked_repair_waits_for_the_page_of_its_run),
        cmocka_unit_test(test_admission_keeps_room_for_a_sweep),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
