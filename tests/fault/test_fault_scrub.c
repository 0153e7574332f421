/* The scrub when the disk has something else than the system's cache. Direct reads are taken over
 * by functions of the same name here: they see a "disk" on which some pages are bad until they are
 * written again. */
/* Tiers: quick, and long with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "cql/base/prng.h"
#include "storage/jobs/scrub.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/syscall.h>

enum { PAGE = 4096, ROWS = 12000, CHANGED = 5, UNREADABLE = 300 };

static struct {
    int direct_fd;
    bool is_changed, is_unreadable;
    size_t reads;
} disk = {.direct_fd = -1};

int open(const char *path, int flags, ...)
{
    va_list rest;
    va_start(rest, flags);
    int mode = flags & O_CREAT ? va_arg(rest, int) : 0;
    va_end(rest);
    int fd = (int)syscall(SYS_openat, AT_FDCWD, path, flags & ~O_DIRECT, mode);
    if (flags & O_DIRECT || fd == disk.direct_fd)
        disk.direct_fd = flags & O_DIRECT ? fd : -1;
    return fd;
}

static bool covers(size_t n, off_t offset, off_t page)
{
    return offset <= page * PAGE && page * PAGE < offset + (off_t)n;
}

ssize_t pread(int fd, void *p, size_t n, off_t offset)
{
    ssize_t got = syscall(SYS_pread64, fd, p, n, offset);
    if (fd != disk.direct_fd)
        return got;
    disk.reads++;
    if (disk.is_changed && covers(n, offset, CHANGED))
        ((uint8_t *)p)[CHANGED * PAGE - offset + 100] ^= 1;
    errno = EIO;
    return disk.is_unreadable && covers(n, offset, UNREADABLE) ? -1 : got;
}

ssize_t pwrite(int fd, const void *p, size_t n, off_t offset)
{
    disk.is_changed &= !(n == PAGE && offset == CHANGED * PAGE);
    disk.is_unreadable &= !(n == PAGE && offset == UNREADABLE * PAGE);
    return syscall(SYS_pwrite64, fd, p, n, offset);
}

static void test_cached_pages_are_written_again_once_a_day(void **state)
{
    (void)state;
    struct node n;
    struct prng random;
    uint64_t value[25];
    uint8_t key[4];
    prng_init(&random, 1);
    node_init(&n, 64 << 20);
    const struct table *t = node_plain_table(&n, "t");
    for (uint32_t i = 0; i < ROWS; i++) {
        store_be32(key, i);
        for (size_t k = 0; k < sizeof value / sizeof *value; k++)
            value[k] = prng_u64(&random);
        put_simple(&n, t, bytes_of(key, 4), bytes_of("", 0), 1, bytes_of(value, sizeof value));
    }
    node_flush(&n);
    node_purge(&n);
    assert_true(disk.reads > 0);
    assert_int_equal(store_take_rewritten(n.store), 0);

    disk.is_changed = disk.is_unreadable = true;
    disk.reads = 0;
    node_purge(&n);
    assert_int_equal(disk.reads, 0);
    n.now.mono.us += (int64_t)SCRUB_PERIOD_S * 1000000;
    node_purge(&n);
    assert_int_equal(store_take_rewritten(n.store), 2);
    assert_false(disk.is_changed || disk.is_unreadable);
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_cached_pages_are_written_again_once_a_day),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
