/* The command line: what is taken, what is refused and in which words. */
#include "tools/cluster/options.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena arena;
static struct fail fail;

/* words set apart by blanks */
static err_t parse(const char *words, struct cluster_options *o)
{
    static char *args[64];
    int n = 0;
    arena_reset(&arena);
    fail = (struct fail){.arena = &arena};
    char *text = arena_cstr(&arena, bytes_str(words)), *save = NULL;
    for (char *w = strtok_r(text, " ", &save); w && n < 64; w = strtok_r(NULL, " ", &save))
        args[n++] = w;
    return cluster_options_parse(n, args, &arena, o, &fail);
}

static int teardown(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

static void refused(const char *words, const char *part)
{
    struct cluster_options o;
    assert_int_equal(parse(words, &o), ERR_CONFIG);
    if (!strstr(arena_cstr(&arena, fail.message), part))
        fail_msg("%s: %.*s", words, BYTES_FMT(fail.message));
}

static void test_create(void **state)
{
    (void)state;
    struct cluster_options o;
    assert_int_equal(
        parse("--name x create --dc a:3 --dc=b:2 --set k=v -s l=w -sm=x --racks 2 --base 127.9 "
              "--helenusd /h -t 5 --no-start",
              &o),
        OK);
    assert_int_equal(o.command, CLUSTER_CREATE);
    assert_string_equal(o.name, "x");
    assert_int_equal(o.dcs_count, 2);
    assert_string_equal(o.dcs[1].name, "b");
    assert_int_equal(o.dcs[1].nodes, 2);
    assert_int_equal(o.settings_count, 3);
    assert_string_equal(o.settings[2], "m=x");
    assert_int_equal(o.racks, 2);
    assert_true(o.base_given && o.base == 9 && o.no_start && o.timeout_s == 5);
    assert_string_equal(o.helenusd, "/h");
    assert_int_equal(parse("create --dc a", &o), OK);
    assert_true(!o.base_given && o.racks == 1 && o.timeout_s == 60 && !o.name);
}

static void test_words(void **state)
{
    (void)state;
    struct cluster_options o;
    assert_int_equal(parse("kill 1.1 1.2 -d /x eu", &o), OK);
    assert_int_equal(o.words_count, 3);
    assert_string_equal(o.words[2], "eu");
    assert_string_equal(o.directory, "/x");
    assert_int_equal(parse("log 1.1 -f", &o), OK);
    assert_true(o.follow);
    assert_int_equal(parse("--help", &o), OK);
    assert_true(o.help);
    assert_int_equal(parse("create --help", &o), OK);
    assert_true(o.help);
}

/* Where words follow, options may stand before and behind them. */
static void test_options_of_growing(void **state)
{
    (void)state;
    struct cluster_options o;
    assert_int_equal(parse("add --timeout 7 us-east:2 -d k", &o), OK);
    assert_true(o.timeout_s == 7 && o.words_count == 1 && strcmp(o.directory, "k") == 0);
    assert_int_equal(parse("decommission 1.3 -t 8 1.4", &o), OK);
    assert_true(o.timeout_s == 8 && o.words_count == 2);
}

/* What stands behind cqlsh and nodetool is theirs, but for options of ours that come first. */
static void test_passed_on(void **state)
{
    (void)state;
    struct cluster_options o;
    assert_int_equal(parse("cqlsh -n x 1.2 -e y --name z --help", &o), OK);
    assert_string_equal(o.name, "x");
    assert_int_equal(o.words_count, 6);
    assert_string_equal(o.words[0], "1.2");
    assert_string_equal(o.words[5], "--help");
    assert_int_equal(parse("cqlsh -e y -n z", &o), OK);
    assert_null(o.name);
    assert_int_equal(o.words_count, 4);
    assert_int_equal(parse("cqlsh -d x -f y", &o), OK); /* a letter that log has, too */
    assert_string_equal(o.directory, "x");
    assert_int_equal(o.words_count, 2);
    assert_true(!o.follow);
    assert_int_equal(parse("nodetool 1.1 status -d k", &o), OK);
    assert_null(o.directory);
    assert_int_equal(o.words_count, 4);
    assert_int_equal(parse("cqlsh", &o), OK);
    assert_int_equal(o.words_count, 0);
}

static void test_refused(void **state)
{
    (void)state;
    refused("", "a command is missing");
    refused("craete", "did you mean create?");
    refused("frobnicate", "is not a command");
    refused("create --dcs a", "did you mean --dc?");
    refused("create -x", "is not an option");
    refused("create --dc", "a value is missing");
    refused("create --dc a:0", "1 to 254 nodes");
    refused("create a", "takes no \"a\"");
    refused("create --racks 0 --dc a", "a number from 1");
    refused("create --racks 2x --dc a", "a number from 1");
    refused("stop --follow", "is for log, not for stop");
    refused("status --dc a", "is for create, not for status");
    refused("log", "needs exactly one node");
    refused("log a b", "needs exactly one node");
    refused("nodetool", "needs a node");
    refused("log a --follow=yes", "takes no value");
    refused("status -n a -d b", "cannot be used together");
    refused("status -n ../a", "cannot be the name");
}

static void test_help(void **state)
{
    (void)state;
    struct buf b = {0};
    cluster_options_help(&b);
    buf_u8(&b, 0);
    for (int i = 0; i < CLUSTER_COMMANDS; i++)
        assert_non_null(strstr((const char *)b.p, cluster_command_name((enum cluster_command)i)));
    buf_free(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_create, teardown),
        cmocka_unit_test_teardown(test_words, teardown),
        cmocka_unit_test_teardown(test_options_of_growing, teardown),
        cmocka_unit_test_teardown(test_passed_on, teardown),
        cmocka_unit_test_teardown(test_refused, teardown),
        cmocka_unit_test_teardown(test_help, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
