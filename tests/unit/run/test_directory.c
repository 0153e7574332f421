// The data directory: what is made, what is kept, and what is refused.
#include "server/run/directory.h"
#include "tests/unit/storage/remove_directory.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static struct arena arena;
static struct fail fail;
static char *base, *path;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    fail = (struct fail){.arena = &arena};
    base = arena_cstr(&arena, bytes_str("/tmp/test_directory.XXXXXX"));
    assert_non_null(mkdtemp(base));
    path = arena_cstr(&arena, arena_printf(&arena, "%s/a/b/data", base));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    remove_directory(base);
    arena_free(&arena);
    return 0;
}

static char *inside(const char *name)
{
    return arena_cstr(&arena, arena_printf(&arena, "%s/%s", path, name));
}

static void write_format(const char *text)
{
    FILE *f = fopen(inside("format"), "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

static bool says(const char *word)
{
    return strstr(arena_cstr(&arena, fail.message), word) != NULL;
}

static void test_made_then_opened(void **state)
{
    (void)state;
    struct directory d;
    assert_int_equal(directory_open(path, 12, 3, &d, &fail), OK);
    assert_true(d.fresh);
    struct stat s;
    assert_int_equal(stat(inside("commitlog"), &s), 0);
    assert_int_equal(stat(inside("shards"), &s), 0);
    assert_int_equal(s.st_mode & 0007, 0); // not for everybody
    directory_close(&d);
    // What it was made with wins over what is asked for now.
    assert_int_equal(directory_open(path, 99, 9, &d, &fail), OK);
    assert_false(d.fresh);
    assert_int_equal(d.shards, 12);
    assert_int_equal(d.ignore_msb, 3);
    directory_close(&d);
}

static void test_one_owner(void **state)
{
    (void)state;
    struct directory d, second;
    assert_int_equal(directory_open(path, 2, 0, &d, &fail), OK);
    assert_int_equal(directory_open(path, 2, 0, &second, &fail), ERR_CONFIG);
    assert_true(says("in use by another process"));
    directory_close(&second);
    directory_close(&d);
    assert_int_equal(directory_open(path, 2, 0, &d, &fail), OK);
    directory_close(&d);
}

static void test_formats_that_are_refused(void **state)
{
    (void)state;
    struct directory d;
    assert_int_equal(directory_open(path, 2, 0, &d, &fail), OK);
    directory_close(&d);
    static const char *const cases[][2] = {
        {"helenus version 0\nshards 2\nignore_msb 0\n", "version 0"},
        {"helenus version 999\n", "version 999"},
        {"helenus version 1\nshards 0\nignore_msb 0\n", "damaged"},
        {"helenus version 1\nshards 4097\nignore_msb 0\n", "damaged"},
        {"helenus version 1\nshards 2\nignore_msb 33\n", "damaged"},
        {"helenus version 1\nshards 2\n", "damaged"},
        {"helenus version 1\n", "damaged"},
        {"helenus version\n", "damaged"},
        {"", "damaged"},
        {"something else", "damaged"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        write_format(cases[i][0]);
        assert_int_equal(directory_open(path, 2, 0, &d, &fail), ERR_CONFIG);
        if (!says(cases[i][1]) || !says(path))
            fail_msg("%s: %.*s", cases[i][0], BYTES_FMT(fail.message));
        directory_close(&d);
    }
}

static size_t read_format(char *text, size_t cap)
{
    FILE *f = fopen(inside("format"), "r");
    assert_non_null(f);
    size_t n = fread(text, 1, cap - 1, f);
    text[n] = 0;
    fclose(f);
    return n;
}

static void check_opens_as_made(void)
{
    struct directory d;
    assert_int_equal(directory_open(path, 9, 9, &d, &fail), OK);
    assert_true(d.version == 1 && d.shards == 2 && d.ignore_msb == 8);
    directory_close(&d);
}

// No flipped bit passes, not even as the file of an older program. A copy mends it.
static void test_every_bit_of_the_format_counts(void **state)
{
    (void)state;
    struct directory d;
    char good[128], text[128];
    assert_int_equal(directory_open(path, 2, 8, &d, &fail), OK);
    directory_close(&d);
    size_t n = read_format(good, sizeof good);
    for (size_t bit = 0; bit < 8 * n; bit++) {
        memcpy(text, good, sizeof text);
        text[bit / 8] ^= (char)(1 << bit % 8);
        FILE *f = fopen(inside("format"), "w");
        assert_int_equal(fwrite(text, 1, n, f), n);
        fclose(f);
        assert_int_equal(directory_open(path, 2, 8, &d, &fail), ERR_CONFIG);
        assert_true(says("damaged"));
        directory_close(&d);
    }
    write_format("helenus version 1\nshards 2\nignore_msb 8\n");
    check_opens_as_made();
    write_format(good);
    assert_int_equal(rename(inside("format"), inside("format.copy")), 0);
    check_opens_as_made();
    write_format("helenus version 1\nshards 2\nignore_msb 9\n");
    check_opens_as_made();
    read_format(text, sizeof text);
    assert_string_equal(text, good);
}

// Once the cluster uses what only newer programs know, an older one is told so.
static void test_features_are_kept(void **state)
{
    (void)state;
    struct directory d;
    assert_int_equal(directory_open(path, 2, 3, &d, &fail), OK);
    assert_int_equal(d.version, 1);
    assert_int_equal(directory_keep_features(path, FEATURES_KNOWN, &fail), OK);
    assert_int_equal(directory_keep_features(path, 0, &fail), OK);
    directory_close(&d);
    assert_int_equal(directory_open(path, 9, 9, &d, &fail), OK);
    assert_int_equal(d.version, 1 + FEATURES_KNOWN);
    assert_int_equal(d.shards, 2);
    assert_int_equal(d.ignore_msb, 3);
    assert_int_equal(directory_keep_features(path, FEATURES_KNOWN + 1, &fail), OK);
    directory_close(&d);
    assert_int_equal(directory_open(path, 2, 3, &d, &fail), ERR_CONFIG);
    assert_true(says("this program reads versions 1 to"));
    directory_close(&d);
}

static void test_places_that_are_no_directory(void **state)
{
    (void)state;
    struct directory d;
    static const char *const places[] = {"/dev/null", "/dev/null/x", "/proc/nosuch/x"};
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(directory_open(places[i], 2, 0, &d, &fail), ERR_CONFIG);
        assert_true(says(places[i]) || says("/proc/nosuch"));
        directory_close(&d);
    }
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_made_then_opened),         T(test_one_owner),
        T(test_formats_that_are_refused), T(test_every_bit_of_the_format_counts),
        T(test_features_are_kept),        T(test_places_that_are_no_directory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
