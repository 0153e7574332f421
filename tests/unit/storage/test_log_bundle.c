/* Compressed records of the commit log: what is compressed, and what a replay makes of bundles that
 * are forged or expand hugely. tests/fault/test_fault_log.c has crashes and damage. */
#include "storage/log/log_bundle.h"

#include "cql/base/hash.h"
#include "cql/base/prng.h"
#include "storage/log/commitlog.h"
#include "storage/log/disk.h"
#include "storage/log/log_record.h"

#include <lz4.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { MIB = 1 << 20, HELD_MAX = 1024 };

static const struct commitlog_options options = {
    .directory = "log", .segment_bytes = 4 * MIB, .total_bytes_max = SIZE_MAX, .shards = 1};

static struct fixture {
    struct arena arena;
    struct fail fail;
    struct disk_sim *disk;
    struct commitlog *log;
    struct buf batch;
    uint64_t seq;
    /* All records as they were put, and as a replay has found them. */
    struct buf written, found;
    /* What the replay has handed out in this part and in the one before. */
    struct held {
        uint64_t seq;
        struct bytes mutation;
    } held[HELD_MAX];
    size_t held_count, held_before, held_bytes_max;
    unsigned parts_within;
} f;

static err_t hold(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    (void)ctx;
    assert_true(shard == 0 && f.held_count < HELD_MAX);
    f.held[f.held_count++] = (struct held){seq, mutation};
    return OK;
}

/* Looks at each mutation as late as the contract allows. */
static err_t end_part(void *ctx, enum commitlog_part part)
{
    size_t due = part == COMMITLOG_PART_WAIT ? f.held_count : f.held_before, bytes = 0;
    (void)ctx;
    for (size_t i = 0; i < f.held_count; i++)
        bytes += f.held[i].mutation.n;
    f.held_bytes_max = bytes > f.held_bytes_max ? bytes : f.held_bytes_max;
    for (size_t i = 0; i < due; i++)
        log_record_put(&f.found, 0, f.held[i].seq, f.held[i].mutation);
    f.held_before = f.held_count -= due;
    memmove(f.held, f.held + due, f.held_count * sizeof *f.held);
    f.parts_within += part == COMMITLOG_PART_WITHIN;
    return OK;
}

static err_t reopen(void)
{
    commitlog_close(f.log);
    f.found.n = 0;
    assert_int_equal(commitlog_open(disk_sim_disk(f.disk), &options, &f.log, &f.fail), OK);
    return commitlog_replay(f.log, hold, end_part, NULL, &f.fail);
}

static int setup(void **state)
{
    (void)state;
    f = (struct fixture){.disk = disk_sim_new()};
    arena_init(&f.arena, 0);
    f.fail.arena = &f.arena;
    assert_int_equal(reopen(), OK);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    commitlog_close(f.log);
    disk_sim_free(f.disk);
    buf_free(&f.batch);
    buf_free(&f.written);
    buf_free(&f.found);
    arena_free(&f.arena);
    return 0;
}

/* Adds a mutation of n bytes to the batch. Its first bytes are random, and the others are equal. */
static void put(size_t n, size_t random_bytes)
{
    struct prng r;
    uint8_t *p = xmalloc(n + 1);
    prng_init(&r, ++f.seq);
    for (size_t i = 0; i < n; i++)
        p[i] = (uint8_t)(i < random_bytes ? prng_u64(&r) : f.seq);
    log_record_put(&f.batch, 0, f.seq, bytes_of(p, n));
    log_record_put(&f.written, 0, f.seq, bytes_of(p, n));
    free(p);
}

/* Returns the kinds of the batch's records afterwards: M for a mutation, B for a bundle. */
static const char *compress(struct log_compressor *c)
{
    struct buf kinds = buf_in(&f.arena);
    log_bundle_compress(c ? c : &(struct log_compressor){0}, &f.batch);
    for (struct bytes rest = buf_bytes(&f.batch); rest.n;)
        buf_u8(&kinds, log_batch_next(&rest).kind == LOG_BUNDLE ? 'B' : 'M');
    return arena_cstr(&f.arena, buf_bytes(&kinds));
}

static void append(void)
{
    size_t appended;
    struct commitlog_batch b = {.bytes = buf_bytes(&f.batch), .last_seq = f.seq};
    assert_int_equal(commitlog_append_all(f.log, &b, 1, &appended, &f.fail), OK);
    assert_int_equal(commitlog_sync(f.log, &f.fail), OK);
    f.batch.n = 0;
}

static void assert_all_is_found(void)
{
    assert_true(bytes_equal(buf_bytes(&f.found), buf_bytes(&f.written)));
}

static void test_what_is_compressed(void **state)
{
    (void)state;
    for (size_t n = 0; n < 100; n++)
        put(n, 4);
    assert_string_equal(compress(NULL), "B");
    append();
    put(1000, 600);
    assert_string_equal(compress(NULL), "B");
    append();
    put(1000, 700); /* saves less than a third */
    assert_string_equal(compress(NULL), "M");
    append();
    put(1, 0);
    assert_string_equal(compress(NULL), "M");
    append();

    /* Records that stay as they are move up to the bundles before them. */
    put(MIB / 2, 10);
    put(MIB / 4, 10);
    put(MIB / 2, MIB);
    put(MIB - LOG_RECORD_HEADER_BYTES, 10);
    put(MIB - LOG_RECORD_HEADER_BYTES + 1, 10);
    put(500, 10);
    assert_string_equal(compress(NULL), "BMBMB");
    append();
    assert_int_equal(reopen(), OK);
    assert_all_is_found();
}

/* Returns how many batches that would compress are left alone before one is compressed. */
static int skipped(struct log_compressor c)
{
    for (int count = 0;; count++) {
        f.batch.n = 0;
        put(600, 0);
        if (strcmp(compress(&c), "B") == 0) {
            assert_true(c.skips == 0 && c.skips_left == 0);
            return count;
        }
    }
}

static void test_random_data_is_seldom_tried(void **state)
{
    (void)state;
    static const int waits[] = {1, 3, 7, 15, 31, 63, 63};
    struct log_compressor c = {0};
    assert_int_equal(skipped(c), 0);
    for (size_t i = 0; i < sizeof waits / sizeof *waits; i++) {
        for (int k = 0; k <= (i ? waits[i - 1] : 0); k++) {
            f.batch.n = 0;
            put(600, 600);
            assert_string_equal(compress(&c), "M");
        }
        assert_int_equal(skipped(c), waits[i]);
    }
}

/* The compressor's hash table outlives each batch, also one that did not compress. */
static void test_bundles_of_one_compressor_are_independent(void **state)
{
    (void)state;
    struct log_compressor c = {0};
    struct prng r;
    prng_init(&r, 1);
    for (int i = 0; i < 300; i++) {
        size_t n = 600 + prng_below(&r, i % 20 ? 1000 : 100000);
        bool is_random = prng_below(&r, 3) == 0;
        put(n, is_random ? n : n / 4);
        put(20, 0);
        c.skips_left = 0;
        assert_string_equal(compress(&c), is_random ? "MM" : "B");
        append();
    }
    assert_int_equal(reopen(), OK);
    assert_all_is_found();
}

/* A log that an older release began goes on with bundles. */
static void test_segments_of_version_1_are_replayed(void **state)
{
    (void)state;
    put(600, 0);
    append();
    uint8_t *header =
        (uint8_t *)disk_sim_content(f.disk, "log/commitlog-00000000000000000001.log").p;
    assert_int_equal(load_be32(header + 8), 2);
    store_be32(header + 8, 1);
    store_be32(header + 48, crc32c(0, header, 48));
    assert_int_equal(reopen(), OK);
    assert_all_is_found();
    put(600, 0);
    assert_string_equal(compress(NULL), "B");
    append();
    assert_int_equal(reopen(), OK);
    assert_all_is_found();
}

static void test_a_replay_holds_little_of_what_expands(void **state)
{
    (void)state;
    for (int i = 0; i < 60; i++) {
        put(MIB - 100 - (size_t)i, 100);
        assert_string_equal(compress(NULL), "B");
        append();
    }
    assert_int_equal(commitlog_segments(f.log), 1);
    assert_int_equal(reopen(), OK);
    assert_all_is_found();
    assert_true(f.held_bytes_max <= 16 * MIB && f.parts_within == 7);
}

/* Adds a bundle with a valid checksum that stands for two mutations. */
static void forge(uint64_t seq, uint32_t claimed, struct bytes laid, int cut)
{
    uint8_t content[64];
    store_be32(content, claimed);
    int n = LZ4_compress_default((const char *)laid.p, (char *)content + 4, (int)laid.n, 60);
    log_bundle_put(&f.batch, 0, seq, bytes_of(content, (size_t)(4 + n - cut)));
    f.seq += 2;
}

/* None of such a bundle is applied. It is damage also at the end of the log, where a record with a
 * wrong checksum is a torn tail. */
static void test_forged_bundles_are_damage(void **state)
{
    static const struct {
        uint64_t seq;
        uint32_t claimed;
        const char *laid;
        int cut;
    } cases[] = {{2, 0, "\1x\1y", 0},   {2, 3, "\1x\1y", 0},       {2, 5, "\1x\1y", 0},
                 {2, MIB, "\1x\1y", 0}, {2, MIB + 1, "\1x\1y", 0}, {2, UINT32_MAX, "\1x\1y", 0},
                 {2, 4, "\1x\1y", 1},   {2, 4, "\1x\1y", 5},       {2, 4, "\1x\1y", 9},
                 {2, 4, "\1x\2y", 0},   {2, 4, "\1x\xff\xff", 0},  {UINT64_MAX, 4, "\1x\1y", 0}};
    for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
        bool is_last = i % 2;
        put(10, 10);
        forge(cases[i / 2].seq, cases[i / 2].claimed, bytes_str(cases[i / 2].laid),
              cases[i / 2].cut);
        if (!is_last)
            put(10, 10);
        append();
        assert_int_equal(reopen(), ERR_CORRUPT);
        assert_string_equal(commitlog_damage(f.log)->why, "a compressed record is malformed");
        assert_all_is_found();
        assert_int_equal(commitlog_shard(f.log, 0).seq, is_last ? 1 : 4);
        assert_int_equal(commitlog_shard(f.log, 0).may_have_more, is_last);
        teardown(state);
        setup(state);
    }
    /* The same bundle with the right numbers. */
    forge(1, 4, bytes_str("\1x\1y"), 0);
    append();
    log_record_put(&f.written, 0, 1, bytes_str("x"));
    log_record_put(&f.written, 0, 2, bytes_str("y"));
    assert_int_equal(reopen(), OK);
    assert_all_is_found();
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_what_is_compressed),
        T(test_random_data_is_seldom_tried),
        T(test_bundles_of_one_compressor_are_independent),
        T(test_segments_of_version_1_are_replayed),
        T(test_a_replay_holds_little_of_what_expands),
        T(test_forged_bundles_are_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
