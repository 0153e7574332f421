/* Writes past the system's cache leave a file as any others do: on the real disk, and on one that
 * refuses them or fails. Power losses are test_fault_log.c's. */
#include "tests/unit/storage/fixture.h"

#include "storage/log/disk_direct.h"

enum { BLOCK = DISK_BLOCK_BYTES, FILE_BYTES = 3 << 20 };

struct file {
    struct disk *disk;
    const char *path;
    struct disk_file *f;
    struct buf expected;
    struct prng random;
};

static struct file file_new(struct disk *d, const char *path, size_t bytes)
{
    struct file x = {.disk = d, .path = path};
    prng_init(&x.random, 1);
    memset(buf_extend(&x.expected, bytes), 0, bytes);
    check_ok(d->ops->open(d, path, true, &x.f), NULL, "open");
    check_ok(d->ops->preallocate(x.f, bytes), NULL, "preallocate");
    disk_direct_begin(x.f, bytes);
    return x;
}

static err_t put(struct file *x, size_t offset, size_t n)
{
    uint64_t first = prng_u64(&x->random);
    for (size_t i = 0; i < n; i++)
        x->expected.p[offset + i] = (uint8_t)(first + i + i / 251);
    return disk_write(x->f, offset, bytes_of(x->expected.p + offset, n));
}

static void file_check_and_free(struct file *x)
{
    const struct disk_ops *ops = x->disk->ops;
    struct buf found = {0};
    ops->close(x->f);
    check_ok(ops->open(x->disk, x->path, false, &x->f), NULL, "open");
    uint8_t *p = buf_extend(&found, x->expected.n + 1);
    check_ok(ops->read(x->f, 0, p, x->expected.n + 1, &found.n), NULL, "read");
    assert_true(bytes_equal(buf_bytes(&found), buf_bytes(&x->expected)));
    ops->close(x->f);
    buf_free(&found);
    buf_free(&x->expected);
}

/* Half of them go on where the last one ended; many begin or end at the edge of a block. */
static void write_at_random(struct disk *d, const char *path, size_t bytes)
{
    struct file x = file_new(d, path, bytes);
    struct prng *r = &x.random;
    check_ok(put(&x, 100, bytes - 200), NULL, "write");
    for (size_t i = 0, at = 0; i < 300; i++) {
        if (prng_below(r, 2) || at + 4 * BLOCK > bytes)
            at = prng_below(r, 8) * BLOCK + prng_below(r, 2) * prng_below(r, BLOCK);
        size_t n = 1 + prng_below(r, prng_below(r, 2) ? 100 : 3 * BLOCK);
        if (prng_below(r, 3) == 0)
            n += -(at + n) % BLOCK;
        check_ok(put(&x, at, n), NULL, "write");
        at += n;
    }
    check_ok(put(&x, bytes - 10, 10), NULL, "write");
    file_check_and_free(&x);
}

static void test_at_random(void **state)
{
    (void)state;
    char directory[512], path[600];
    struct disk real;
    struct disk_sim *s = disk_sim_new();
    write_at_random(disk_sim_disk(s), "/a", FILE_BYTES);
    write_at_random(disk_sim_disk(s), "/b", 20 * BLOCK + 8); /* it must not grow */
    disk_sim_free(s);
    disk_real_init(&real);
    make_directory(directory, sizeof directory);
    snprintf(path, sizeof path, "%s/a", directory);
    write_at_random(&real, path, FILE_BYTES);
    remove_directory(directory);
}

static void test_appends_read_nothing(void **state)
{
    (void)state;
    struct disk_sim *s = disk_sim_new();
    struct file x = file_new(disk_sim_disk(s), "/a", 8 * BLOCK);
    uint64_t before = disk_sim_operations(s);
    check_ok(put(&x, 0, 2 * BLOCK), NULL, "write");
    check_ok(put(&x, BLOCK + 10, 20), NULL, "write");
    check_ok(put(&x, BLOCK + 30, 2 * BLOCK - 30), NULL, "write");
    assert_non_null(x.f->direct);
    assert_int_equal(disk_sim_operations(s) - before, 3);
    file_check_and_free(&x);
    disk_sim_free(s);
}

/* It may be the read of a block that is refused first, or the write. */
static void test_refused(void **state)
{
    (void)state;
    for (uint64_t call = 0; call < 3; call++) {
        struct disk_sim *s = disk_sim_new();
        struct file x = file_new(disk_sim_disk(s), "/a", 8 * BLOCK);
        check_ok(put(&x, 0, 8 * BLOCK), NULL, "write");
        check_ok(put(&x, 0, 10), NULL, "write");
        disk_sim_fail_at(s, disk_sim_operations(s) + call, ERR_INVALID, false);
        check_ok(put(&x, BLOCK + 10, 2 * BLOCK), NULL, "write");
        assert_null(x.f->direct);
        check_ok(put(&x, 5, 20), NULL, "write");
        file_check_and_free(&x);
        disk_sim_free(s);
    }
}

/* What was in the block before is given to the cache, where the next start finds it. */
static void test_a_failed_write_spoils_nothing(void **state)
{
    (void)state;
    struct disk_sim *s = disk_sim_new();
    struct file x = file_new(disk_sim_disk(s), "/a", 8 * BLOCK);
    check_ok(put(&x, 0, 3000), NULL, "write");
    memset((void *)(uintptr_t)disk_sim_content(s, "/a").p, 0xEE, BLOCK);
    disk_sim_fail_at(s, disk_sim_operations(s), ERR_IO, false);
    assert_int_equal(put(&x, 3000, 100), ERR_IO);
    file_check_and_free(&x);
    disk_sim_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_at_random),
        cmocka_unit_test(test_appends_read_nothing),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_a_failed_write_spoils_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
