// Files that are replaced: in which order the disk hears of it, and what a failure leaves.
#include "server/backup/files/snapshots.h"
#include "server/os/whole_file.h"

#include "cql/base/arena.h"
#include "tests/unit/storage/remove_directory.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

static struct arena arena;
static struct fail fail;
static char *base;
static char steps[64]; // f: a file is synced, d: a directory, r: something is renamed, x: removed

static void note(char step)
{
    size_t n = strlen(steps);
    if (n < sizeof steps - 1)
        steps[n] = step;
}

// These stand before the system's.
int fsync(int fd)
{
    struct stat s;
    assert_int_equal(fstat(fd, &s), 0);
    note(S_ISDIR(s.st_mode) ? 'd' : 'f');
    return (int)syscall(SYS_fsync, fd);
}

int rename(const char *from, const char *to)
{
    note('r');
    return (int)syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0);
}

int remove(const char *path)
{
    note('x');
    return unlink(path) == 0 ? 0 : rmdir(path);
}

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    fail = (struct fail){.arena = &arena};
    base = arena_cstr(&arena, bytes_str("/tmp/XXXXXX"));
    assert_non_null(mkdtemp(base));
    memset(steps, 0, sizeof steps);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    remove_directory(base);
    arena_free(&arena);
    return 0;
}

static const char *inside(const char *name)
{
    return arena_cstr(&arena, arena_printf(&arena, "%s/%s", base, name));
}

static const char *text_of(const char *name)
{
    static char text[64];
    FILE *f = fopen(inside(name), "r");
    if (f == NULL)
        return NULL;
    text[fread(text, 1, sizeof text - 1, f)] = 0;
    fclose(f);
    return text;
}

static void test_order(void **state)
{
    (void)state;
    struct whole_file f = {.path = inside("a"), .mode = 0600};
    close(open(inside("a.new"), O_CREAT | O_WRONLY, 0666)); // of an earlier try
    assert_int_equal(whole_file_write(&f, bytes_str("one"), &fail), OK);
    assert_string_equal(steps, "frd");
    assert_int_equal(whole_file_write(&f, bytes_str("2"), &fail), OK);
    assert_string_equal(text_of("a"), "2");
    struct stat s;
    assert_int_equal(stat(f.path, &s), 0);
    assert_int_equal(s.st_mode & 0777, 0600);
    assert_null(text_of("a.new"));
}

// As on a full disk.
static void test_cut_off(void **state)
{
    (void)state;
    struct whole_file f = {.path = inside("a"), .mode = 0600};
    assert_int_equal(whole_file_write(&f, bytes_str("old"), &fail), OK);
    struct rlimit before, least = {0};
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    least = (struct rlimit){.rlim_cur = 4, .rlim_max = before.rlim_max};
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &least), 0);
    err_t err = whole_file_write(&f, bytes_str("longer"), &fail);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(err, ERR_IO);
    assert_non_null(strstr(arena_cstr(&arena, fail.message), "cannot write /tmp/"));
    assert_string_equal(text_of("a"), "old");
    assert_null(text_of("a.new"));
}

static void test_read(void **state)
{
    (void)state;
    struct whole_file f = {.path = inside("a"), .mode = 0600};
    struct bytes text = arena_printf(&arena, "%10000d", 7);
    struct buf b = buf_in(&arena);
    assert_true(whole_file_read(f.path, 9, &b) == ERR_NOT_FOUND && errno == ENOENT);
    assert_true(whole_file_read(base, 9, &b) == ERR_IO && errno == EISDIR);
    assert_int_equal(whole_file_write(&f, text, &fail), OK);
    static const size_t bounds[] = {0, 9, 4095, 4096, 8192, 10000, 10001};
    for (size_t i = 0; i < sizeof bounds / sizeof *bounds; i++) {
        b = buf_in(&arena);
        assert_int_equal(whole_file_read(f.path, bounds[i], &b), OK);
        assert_int_equal(b.n, bounds[i] < text.n ? bounds[i] : text.n);
        assert_true(bytes_starts_with(text, buf_bytes(&b)) && b.p[b.n] == 0);
    }
}

// A manifest must not name tables that are gone, also after a crash.
static void test_a_snapshot_loses_a_table(void **state)
{
    (void)state;
    struct snapshot_table table = {.name = "ks.t"};
    struct snapshot_manifest part = {.tag = "a", .directory = base, .tables = {&table, 1}};
    FILE *manifest = fopen(inside("manifest.json"), "w");
    assert_non_null(manifest);
    fputs("{\"tag\": \"a\", \"tables\": [{\"table\": \"ks.t\"}]}", manifest);
    fclose(manifest);
    assert_int_equal(mkdir(inside("snapshots"), 0700), 0);
    assert_int_equal(mkdir(inside("ks"), 0700), 0);
    assert_int_equal(mkdir(inside("ks/t"), 0700), 0);
    assert_int_equal(snapshots_remove_tables(base, &part, &fail), OK);
    assert_string_equal(steps, "frdr"); // the last step moves the table into the trash
    assert_int_not_equal(access(inside("ks/t"), F_OK), 0);
    assert_null(strstr(text_of("manifest.json"), "ks.t"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_order, setup, teardown),
        cmocka_unit_test_setup_teardown(test_read, setup, teardown),
        cmocka_unit_test_setup_teardown(test_cut_off, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_snapshot_loses_a_table, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
