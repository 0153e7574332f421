/* The command line and the help that is made of the same table; sizes; percent-encoding. */
#include "tools/nodetool/commands.h"
#include "tools/nodetool/http.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct arena arena;

static int set_up(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

static err_t parse(struct nodetool_options *o, const char *text, const char **message)
{
    struct fail fail = {.arena = &arena};
    char *words[32], *save, *copy = arena_cstr(&arena, bytes_str(text));
    int n = 0;
    for (char *w = strtok_r(copy, " ", &save); w; w = strtok_r(NULL, " ", &save))
        words[n++] = w;
    err_t err = nodetool_options_parse(n, words, &arena, o, &fail);
    *message = err == OK ? "" : arena_cstr(&arena, fail.message);
    return err;
}

static void test_parse(void **state)
{
    (void)state;
    struct nodetool_options o;
    const char *message;
    assert_int_equal(parse(&o, "-h ::1 -p 7299 -pp repair -full -st -5 -et 7 ks t -pr", &message),
                     OK);
    assert_string_equal(o.host, "::1");
    assert_int_equal(o.port, 7299);
    assert_true(o.print_port);
    assert_string_equal(o.command->name, "repair");
    assert_int_equal(o.words_count, 2);
    assert_string_equal(nodetool_option(&o, "-st"), "-5");
    assert_string_equal(nodetool_option(&o, "--end-token"), "7");
    assert_non_null(nodetool_option(&o, "-full"));
    assert_null(nodetool_option(&o, "-seq"));
    assert_int_equal(parse(&o, "snapshot --tag=a ks -u me -pw secret", &message), OK);
    assert_string_equal(nodetool_option(&o, "-t"), "a");
    assert_string_equal(o.password, "secret");
    assert_int_equal(parse(&o, "getendpoints ks t -- -x", &message), OK);
    assert_string_equal(o.words[2], "-x");
    assert_int_equal(parse(&o, "getendpoints ks t -17", &message), OK);
    assert_int_equal(parse(&o, "-Dcom.sun.jndi.rmiURLParsing=legacy status -Dx=y ks", &message),
                     OK);
    assert_int_equal(o.words_count, 1);
    assert_false(o.wants_tls);
    assert_int_equal(parse(&o, "--ssl status", &message), OK);
    assert_true(o.wants_tls);
    assert_int_equal(parse(&o, "", &message), OK);
    assert_null(o.command);
}

static void test_refused(void **state)
{
    (void)state;
    static const char *const wrong[][2] = {
        {"nosuchcommand", "Found unexpected parameters: [nosuchcommand]"},
        {"status a b", "Found unexpected parameters: [b]"},
        {"status --nosuch", "Found unexpected parameters: [--nosuch]"},
        {"-p 70000 status", "port: can not convert \"70000\" to a port"},
        {"status -h", "Required values for option 'host' not provided"},
        {"gettimeout", "gettimeout requires <timeout_type>"},
        {"getauthcacheconfig", "Required option 'cache-name' is missing"},
        {"status --resolve-ip=yes", "--resolve-ip takes no value"},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct nodetool_options o;
        const char *message;
        assert_int_equal(parse(&o, wrong[i][0], &message), ERR_CONFIG);
        assert_string_equal(message, wrong[i][1]);
    }
}

static void test_help(void **state)
{
    (void)state;
    static const char *const synopses[] = {
        "status [(-r | --resolve-ip)] [--] [<keyspace>]",
        "getauthcacheconfig --cache-name <cache-name>",
        "compactionstats [(-H | --human-readable)] [(-V | --vtable)]",
        ("clearsnapshot [--all] [--older-than <older_than>] [--older-than-timestamp "
         "<older_than_timestamp>] [-t <snapshot_name>] [--] [<keyspaces>...]"),
    };
    for (size_t i = 0; i < sizeof synopses / sizeof *synopses; i++) {
        struct buf b = buf_in(&arena);
        size_t n = strcspn(synopses[i], " ");
        const char *name = arena_cstr(&arena, bytes_of(synopses[i], n));
        nodetool_help_synopsis(&b, nodetool_command(name));
        assert_string_equal(arena_cstr(&arena, buf_bytes(&b)), synopses[i]);
    }
    const char *before = "";
    for (uint32_t i = 0; i < nodetool_commands_count(); i++) {
        const struct nodetool_command *c = nodetool_command_at(i);
        assert_true(strcmp(before, c->name) < 0 || strcmp(c->name, "recompress_sstables") == 0 ||
                    strcmp(before, "rebuild_index") == 0 || strcmp(before, "repair_admin") == 0);
        before = c->name;
        assert_true(strlen(c->help) > 0);
        assert_true((c->how == COMMAND_WORKS || c->how == COMMAND_NOMINAL) ==
                    (c->function != NULL));
        for (uint32_t k = 0; k < c->options_count; k++)
            assert_true(strlen(c->options[k].help) > 0);
        struct buf b = buf_in(&arena);
        nodetool_help_command(&b, c);
        assert_memory_equal(b.p, "NAME\n        nodetool ", 22);
    }
    assert_int_equal(nodetool_commands_count(), 170);
}

static void test_sizes(void **state)
{
    (void)state;
    static const struct {
        double bytes;
        const char *text;
    } sizes[] = {{0, "0 bytes"},       {1023, "1023 bytes"}, {1024, "1 KiB"},
                 {1280, "1.25 KiB"},   {1536, "1.5 KiB"},    {123074.56, "120.19 KiB"},
                 {67108864, "64 MiB"}, {1e13, "9.09 TiB"}};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct buf b = buf_in(&arena);
        print_size(&b, sizes[i].bytes);
        assert_string_equal(arena_cstr(&arena, buf_bytes(&b)), sizes[i].text);
    }
}

static void test_http(void **state)
{
    (void)state;
    struct buf b = buf_in(&arena);
    http_put_encoded(&b, "a b&c=\xc3\xa9/~");
    assert_string_equal(arena_cstr(&arena, buf_bytes(&b)), "a%20b%26c%3D%C3%A9%2F~");
}

/* What is not built is said in one line and fails; what needs not be done is said too, and does
 * not. */
static void test_missing(void **state)
{
    (void)state;
    static const struct {
        const char *text, *out, *err;
        int status;
    } cases[] = {
        {"disableoldprotocolversions", "",
         "nodetool: disableoldprotocolversions: protocol versions 3 to 5 are always enabled\n", 1},
        {"invalidatekeycache", "",
         "nodetool: invalidatekeycache: there is no such cache: nothing to invalidate\n", 0},
        {"setconcurrentcompactors 4", "",
         "nodetool: setconcurrentcompactors: set the option concurrent_compactors and restart the "
         "node\n",
         0},
        {"getsnapshotthrottle", "Snapshot throttle is disabled\n",
         "nodetool: getsnapshotthrottle: snapshots have no rate limit\n", 0},
        {"help nosuch", "Unknown command nosuch\n", "", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct nodetool_options o;
        const char *message;
        struct buf out = buf_in(&arena), err = buf_in(&arena);
        assert_int_equal(parse(&o, cases[i].text, &message), OK);
        struct nodetool n = {.options = &o, .arena = &arena, .out = &out, .err = &err};
        assert_int_equal(nodetool_run(&n), cases[i].status);
        assert_string_equal(arena_cstr(&arena, buf_bytes(&out)), cases[i].out);
        assert_string_equal(arena_cstr(&arena, buf_bytes(&err)), cases[i].err);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_parse, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_help, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_sizes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_http, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_missing, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
