/* The order of a pod's CQL scripts, and what follows when one fails. */
#include "server/os/whole_file.h"
#include "tools/pod/scripts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static char directory[] = "/tmp/helenus-scripts-XXXXXX";
static struct scripts scripts;
static struct arena arena;
static struct fail failure = {.arena = &arena};

static void write_script(const char *name, const char *text)
{
    const char *path = arena_cstr(&arena, arena_printf(&arena, "%s/%s", directory, name));
    assert_int_equal(whole_file_write(&(struct whole_file){.path = path, .mode = 0600},
                                      bytes_str(text), &failure),
                     OK);
}

static void run(const char *expected, int status)
{
    const char *path;
    assert_int_equal(scripts_next(&scripts, &path, &failure), OK);
    assert_non_null(path);
    assert_string_equal(path + sizeof directory, expected);
    scripts_note_exit(&scripts, status);
}

static void test_a_failing_script_waits_until_it_is_changed(void **state)
{
    (void)state;
    const char *path;
    arena_init(&arena, 0);
    scripts.directory = mkdtemp(directory);
    write_script("b", "");
    write_script("a", "wrong");
    write_script("ab", "finished");
    write_script("..data", "of the kubelet");
    scripts_add_finished(&scripts, "ab\n\nab");
    for (int i = 0; i < 3; i++) {
        run("a", 1); /* A failure to connect is not an attempt. */
        run("a", 2);
    }
    assert_int_equal(scripts_next(&scripts, &path, &failure), ERR_INVALID);
    write_script("a", "right");
    run("a", 0);
    run("b", 0);
    assert_int_equal(scripts_next(&scripts, &path, &failure), OK);
    assert_null(path);
    assert_true(bytes_equal_str(buf_bytes(&scripts.finished), "ab\na\nb\n"));
    assert_int_equal(whole_file_remove(directory, &failure), OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_failing_script_waits_until_it_is_changed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
