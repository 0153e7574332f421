/* What a file that is larger than memory asks of the page cache. The test plays the system: a page
 * that it has evicted cannot be touched until it has been requested, so a read that would block
 * crashes instead. */
#include "tests/unit/storage/fixture.h"

#include "storage/kv/kv_ahead.h"
#include "storage/kv/kv_priv.h"
#include "storage/sample.h"
#include "storage/store_priv.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/statfs.h>
#include <sys/syscall.h>

enum { SLOT = 3, PAGES_MAX = 4096, CACHE_BYTES = 64 << 20, SHARDS = 4096, REMEMBERED_S = 300 };

/* The pages of the data file, and those of its checksums. */
static struct region {
    uint8_t *first;
    size_t count;
    bool is_evicted[PAGES_MAX];
    uint32_t uses[PAGES_MAX];
} data, sums;
static size_t page_bytes, requests;
/* The system cuts a request short at this size. */
static size_t request_bytes_max;
/* A page fault reads this much. */
static size_t around_bytes;
/* What mincore() finds next in the probe's file: the granted part of a request, and after that the
 * pages of a fault. */
static size_t other_bytes;
static char directory[256];
static struct kv_env *env;
static struct kv_txn *reader;
static struct kv_cursor *cursor;

static struct region *region_of(const void *address, size_t *page)
{
    struct region *both[] = {&data, &sums};
    for (size_t i = 0; i < 2; i++)
        if ((*page = ((uintptr_t)address - (uintptr_t)both[i]->first) / page_bytes) <
            both[i]->count)
            return both[i];
    return NULL;
}

int mincore(void *address, size_t bytes, unsigned char *in_memory)
{
    size_t page;
    const struct region *r = region_of(address, &page);
    for (size_t i = 0; i * page_bytes < bytes; i++)
        in_memory[i] = r ? !r->is_evicted[page + i] : bytes > 1 && i * page_bytes < other_bytes;
    other_bytes = around_bytes;
    return 0;
}

/* The test's directory may be on tmpfs, which the probe would not measure. */
int statfs(const char *path, struct statfs *out)
{
    (void)path;
    *out = (struct statfs){0};
    return 0;
}

int madvise(void *address, size_t bytes, int advice)
{
    size_t page;
    struct region *r = region_of(address, &page);
    requests += advice == MADV_WILLNEED;
    if (r && advice == MADV_POPULATE_READ)
        r->uses[page]++;
    if (advice != MADV_WILLNEED)
        return (int)syscall(SYS_madvise, address, bytes, advice);
    bytes = bytes < request_bytes_max ? bytes : request_bytes_max;
    if (r == NULL) {
        other_bytes = bytes;
        return 0;
    }
    memset(r->is_evicted + page, false, bytes / page_bytes);
    return mprotect(address, bytes, PROT_READ);
}

static void evict(struct region *r, const void *first, size_t count)
{
    assert_true(count <= PAGES_MAX);
    *r = (struct region){.first = (uint8_t *)(uintptr_t)first, .count = count};
    memset(r->is_evicted, true, count);
    assert_int_equal(mprotect(r->first, count * page_bytes, PROT_NONE), 0);
}

static struct bytes key_of(uint32_t i, uint8_t key[4])
{
    store_be32(key, i);
    return bytes_of(key, 4);
}

/* Writes so many values, and evicts all pages. The cursor has not looked up its slot yet. */
static void open_evicted(uint32_t count, size_t value_bytes)
{
    struct kv_txn *t;
    uint8_t key[4], *value = xcalloc(1, value_bytes);
    struct kv_options o = {.directory = directory, .map_bytes = 64 << 20, .slots_max = 8};
    assert_int_equal(kv_open(&o, &env, &(struct fail){0}), OK);
    assert_int_equal(kv_write_begin(env, &t), OK);
    assert_int_equal(kv_slot_create(t, SLOT), OK);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(kv_put(t, SLOT, key_of(i, key), bytes_of(value, value_bytes)), OK);
    assert_int_equal(kv_write_commit(t), OK);
    free(value);
    assert_int_equal(kv_reader_new(env, &reader), OK);
    assert_int_equal(kv_reader_renew(reader), OK);
    assert_int_equal(kv_cursor_new(reader, SLOT, &cursor), OK);
    kv_reader_reset(reader);
    assert_int_equal(kv_reader_renew(reader), OK);
    evict(&data, env->file.map, kv_file_pages(&env->file));
    evict(&sums, env->file.sums.entries, env->file.sums.count * sizeof(uint32_t) / page_bytes);
    kv_forget_checks(env);
}

static int begin(void **state)
{
    (void)state;
    page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    data.count = sums.count = 0;
    kv_ahead_share_memory(CACHE_BYTES, SHARDS);
    make_directory(directory, sizeof directory);
    request_bytes_max = 256 << 10; /* as with a cloud disk */
    around_bytes = 128 << 10;
    assert_true(kv_ahead_probe(directory));
    return 0;
}

static int end(void **state)
{
    (void)state;
    assert_int_equal(mprotect(data.first, data.count * page_bytes, PROT_READ), 0);
    kv_cursor_free(cursor);
    kv_reader_free(reader);
    kv_close(env);
    remove_directory(directory);
    return 0;
}

/* Reads a value as a parked read does. Returns how often it had to wait. */
static uint32_t read_value(uint32_t i, struct bytes *value)
{
    uint8_t space[4];
    struct bytes key;
    for (uint32_t waits = 0;; waits++) {
        kv_reader_leave_cold(reader, true);
        err_t err = kv_seek(cursor, key_of(i, space), &key, value);
        if (err == OK && (err = kv_reader_may_touch(reader, *value)) == OK) {
            assert_int_equal(kv_cursor_checked(cursor, key, *value).n, value->n);
            return waits;
        }
        assert_int_equal(err, ERR_WOULD_BLOCK);
        assert_true(waits < 10 && kv_reader_has_fetched(reader, kv_reader_fetch(reader)));
    }
}

static void a_parked_read_touches_no_evicted_page(void **state)
{
    (void)state;
    struct bytes value;
    open_evicted(3000, page_bytes * 3 / 4);
    /* The slot's record, the root, a leaf and the value. Their checksums come with them. */
    assert_int_equal(read_value(1500, &value), 4);
    assert_int_equal(read_value(1500, &value), 0);
}

/* One of these values has its first and last page on different pages of checksums. */
static void long_values_arrive_with_their_checksums(void **state)
{
    (void)state;
    struct bytes value;
    open_evicted(70, 50 * page_bytes);
    for (uint32_t i = 0; i < 70; i++)
        read_value(i, &value);
}

static size_t used_pages(struct region *r)
{
    size_t count = 0;
    for (size_t i = 0; i < r->count; i++) {
        assert_true(r->uses[i] == 0 || r->uses[i] == 2);
        count += r->uses[i] != 0;
        r->uses[i] = 0;
    }
    return count;
}

static void read_twice_after_renewal(void)
{
    struct bytes value;
    kv_reader_reset(reader);
    assert_int_equal(kv_reader_renew(reader), OK);
    assert_int_equal(read_value(7, &value) + read_value(7, &value), 0);
}

static void hot_pages_are_marked_as_the_cache_turns_over(void **state)
{
    (void)state;
    struct bytes value;
    open_evicted(600, page_bytes * 3 / 4);
    read_value(7, &value);
    kv_pages_ask(&env->file, 0, KV_META_PAGES);
    read_twice_after_renewal();
    assert_int_equal(used_pages(&data), 0); /* they have only just arrived */

    kv_cache_note_turnover(CACHE_BYTES / 8 + 1);
    read_twice_after_renewal();
    assert_int_equal(used_pages(&data), KV_META_PAGES + 4);
    assert_int_equal(used_pages(&sums), 1);

    kv_tell_time(env, REMEMBERED_S);
    read_twice_after_renewal();
    assert_int_equal(used_pages(&data), KV_META_PAGES + 4);
}

enum { READERS = 5 };

/* Each call of advance() lets a reader's share of one period pass. */
static void expect_staggered_forgetting(void (*advance)(void))
{
    struct kv_txn *readers[READERS];
    open_evicted(600, page_bytes * 3 / 4);
    kv_pages_ask(&env->file, 0, KV_META_PAGES);
    for (int i = 0; i < READERS; i++) {
        assert_int_equal(kv_reader_new(env, &readers[i]), OK);
        kv_reader_leave_cold(readers[i], true);
    }
    /* A reader that forgets its pages marks the first one twice. */
    for (int step = 0; step < READERS; step++) {
        uint32_t before = data.uses[0];
        advance();
        for (int i = 0; i < READERS; i++)
            kv_reader_age(readers[i]);
        assert_in_range((data.uses[0] - before) / 2, 0, 2);
    }
    assert_int_equal(data.uses[0] / 2, READERS);
    for (int i = 0; i < READERS; i++)
        kv_reader_free(readers[i]);
}

static void advance_turnover(void)
{
    kv_cache_note_turnover(CACHE_BYTES / 8 / READERS + 1);
}

static void advance_time(void)
{
    kv_tell_time(env, env->forgotten_s + REMEMBERED_S / READERS);
}

static void readers_forget_at_different_times(void **state)
{
    (void)state;
    expect_staggered_forgetting(advance_turnover);
}

static void idle_readers_forget_at_different_times(void **state)
{
    (void)state;
    expect_staggered_forgetting(advance_time);
}

static void assert_in_memory(struct bytes value)
{
    size_t first, last;
    assert_non_null(region_of(value.p, &first));
    assert_non_null(region_of(value.p + value.n - 1, &last));
    assert_null(memchr(data.is_evicted + first, true, last - first + 1));
}

/* The slot has a single leaf, as a small run has. */
static void walk(size_t value_bytes)
{
    enum { VALUES = 100 };
    uint8_t space[4];
    struct bytes key, value;
    open_evicted(VALUES, value_bytes);
    read_value(0, &value);
    kv_reader_leave_cold(reader, false);
    kv_cursor_walks(cursor);
    assert_int_equal(kv_seek(cursor, key_of(0, space), &key, &value), OK);
    assert_int_equal(kv_next(cursor, &key, &value), OK);
    requests = 0;
    for (int i = 2; i < VALUES; i++) {
        assert_int_equal(kv_next(cursor, &key, &value), OK);
        assert_in_memory(value);
    }
    assert_true(requests * 12 <= data.count);
}

static void a_walk_reads_blocks_ahead(void **state)
{
    (void)state;
    walk(page_bytes * 3 / 4);
}

static void a_walk_reads_values_of_several_pages_ahead(void **state)
{
    (void)state;
    walk(page_bytes * 5);
}

static size_t fetched_pages(void)
{
    size_t fetched = 0;
    for (size_t i = 0; i < data.count; i++)
        fetched += !data.is_evicted[i];
    return fetched;
}

/* Steps over `count` blocks behind the first one. Returns how many pages that has fetched. */
static size_t read_slice(uint32_t first, uint32_t count)
{
    struct bytes key, value;
    read_value(first, &value);
    size_t before = fetched_pages();
    requests = 0;
    for (uint32_t i = 1; i <= count; i++) {
        assert_int_equal(kv_next(cursor, &key, &value), OK);
        if (i > 2)
            assert_in_memory(value);
    }
    return fetched_pages() - before;
}

static void readahead_grows_with_the_slice(void **state)
{
    (void)state;
    open_evicted(160, page_bytes * 3 / 4);
    assert_int_equal(read_slice(0, 1), 0);
    assert_int_equal(read_slice(0, 3), 3);
    assert_int_equal(requests, 1);
    assert_in_range(read_slice(40, 60), 60, 120);
    assert_in_range(requests, 4, 7);
    assert_int_equal(read_slice(10, 3), 3); /* each seek begins anew */
}

static void a_scan_begins_with_the_full_window(void **state)
{
    (void)state;
    open_evicted(160, page_bytes * 3 / 4);
    kv_cursor_set_scans(cursor, true);
    assert_int_equal(read_slice(0, 3), KV_SCAN_PAGES);
    kv_cursor_set_scans(cursor, false);
    assert_int_equal(read_slice(100, 3), 3);
}

static void a_walk_that_skips_blocks_reads_ahead(void **state)
{
    (void)state;
    struct bytes value;
    open_evicted(160, page_bytes * 3 / 4);
    kv_cursor_walks(cursor);
    read_value(0, &value);
    for (uint32_t i = 14; i < 160; i += 14)
        assert_int_equal(read_value(i, &value), 0);
}

static void a_huge_value_is_requested_whole(void **state)
{
    (void)state;
    struct bytes value;
    open_evicted(2, 1 << 20);
    read_value(1, &value);
    assert_in_memory(value);
}

/* 64 KiB is one page on some machines. */
static void limit_requests(void)
{
    request_bytes_max = 64 << 10;
    assert_true(kv_ahead_probe(directory));
}

static void a_value_arrives_whole_from_a_device_with_small_requests(void **state)
{
    (void)state;
    struct bytes value;
    limit_requests();
    open_evicted(2, 140000);
    read_value(1, &value);
    assert_in_memory(value);
}

static void a_walk_reads_ahead_on_a_device_with_small_requests(void **state)
{
    (void)state;
    uint8_t space[4];
    struct bytes key, value;
    limit_requests();
    open_evicted(100, page_bytes * 5);
    read_value(0, &value);
    kv_reader_leave_cold(reader, false);
    kv_cursor_walks(cursor);
    assert_int_equal(kv_seek(cursor, key_of(0, space), &key, &value), OK);
    assert_int_equal(kv_next(cursor, &key, &value), OK);
    while (kv_next(cursor, &key, &value) == OK)
        assert_in_memory(value);
}

static void a_small_file_is_fetched_no_further_than_a_page_fault_would(void **state)
{
    (void)state;
    struct bytes value;
    around_bytes = page_bytes; /* read_ahead_kb is 0 */
    assert_true(kv_ahead_probe(directory));
    kv_ahead_share_memory(SIZE_MAX, 1);
    open_evicted(600, page_bytes * 3 / 4);
    assert_int_equal(mprotect(sums.first, sums.count * page_bytes, PROT_READ), 0);
    uint32_t waits = read_value(300, &value);
    assert_int_equal(fetched_pages(), waits);
}

static void the_probe_notices_ignored_requests_and_leaves_no_file(void **state)
{
    (void)state;
    request_bytes_max = 0;
    errno = EIO;
    assert_false(kv_ahead_probe(directory));
    assert_int_equal(errno, 0);
    assert_int_equal(rmdir(directory), 0);
    /* Without a file to measure with, nothing is assumed to arrive. */
    request_bytes_max = 256 << 10;
    assert_false(kv_ahead_probe(directory));
    assert_int_equal(errno, ENOENT);
}

/* A sample or a repair walks with the cursor that reads use afterwards. */
static void a_read_after_a_walk_requests_nothing(void **state)
{
    (void)state;
    struct node n;
    struct sample_options options = {.partitions_max = 50, .entries_max = 1000, .owner.shards = 1};
    struct table_sample sample;
    struct level_view view;
    struct bytes key, value;
    uint8_t pk[4], text[200];
    bool has_level;
    struct prng random;
    prng_init(&random, 1);
    node_init(&n, 64 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    for (uint32_t i = 0; i < 2000; i++) {
        for (size_t k = 0; k < sizeof text; k++)
            text[k] = (uint8_t)prng_u64(&random);
        put_simple(&n, t, key_of(i, pk), bytes_str("c"), 1, bytes_of(text, sizeof text));
    }
    node_flush(&n);
    requests = 0;
    assert_int_equal(store_sample(n.store, t, &options, &n.arena, &sample), OK);
    assert_true(requests > 0);
    requests = 0;
    assert_int_equal(store_level_view(n.store, t, &view, &has_level), OK);
    for (uint32_t i = 1; i < 100; i++)
        assert_int_equal(kv_seek(view.map.kv, key_of(i << 25, pk), &key, &value), OK);
    assert_int_equal(requests, 0);
    node_free(&n);
    remove_directory(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_parked_read_touches_no_evicted_page, begin, end),
        cmocka_unit_test_setup_teardown(long_values_arrive_with_their_checksums, begin, end),
        cmocka_unit_test_setup_teardown(hot_pages_are_marked_as_the_cache_turns_over, begin, end),
        cmocka_unit_test_setup_teardown(readers_forget_at_different_times, begin, end),
        cmocka_unit_test_setup_teardown(idle_readers_forget_at_different_times, begin, end),
        cmocka_unit_test_setup_teardown(a_walk_reads_blocks_ahead, begin, end),
        cmocka_unit_test_setup_teardown(a_walk_reads_values_of_several_pages_ahead, begin, end),
        cmocka_unit_test_setup_teardown(readahead_grows_with_the_slice, begin, end),
        cmocka_unit_test_setup_teardown(a_scan_begins_with_the_full_window, begin, end),
        cmocka_unit_test_setup_teardown(a_walk_that_skips_blocks_reads_ahead, begin, end),
        cmocka_unit_test_setup_teardown(a_huge_value_is_requested_whole, begin, end),
        cmocka_unit_test_setup_teardown(a_value_arrives_whole_from_a_device_with_small_requests,
                                        begin, end),
        cmocka_unit_test_setup_teardown(a_walk_reads_ahead_on_a_device_with_small_requests, begin,
                                        end),
        cmocka_unit_test_setup_teardown(a_small_file_is_fetched_no_further_than_a_page_fault_would,
                                        begin, end),
        cmocka_unit_test_setup(the_probe_notices_ignored_requests_and_leaves_no_file, begin),
        cmocka_unit_test_setup(a_read_after_a_walk_requests_nothing, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
