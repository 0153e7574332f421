/* The command line: what is taken, what is refused and in which words. */
#include "tools/stress/options.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena arena;
static struct fail fail;

/* args: words set apart by blanks. */
static err_t parse(const char *words, struct stress_options *o)
{
    char *args[64];
    int n = 0;
    arena_reset(&arena);
    fail = (struct fail){.arena = &arena};
    char *text = arena_cstr(&arena, bytes_str(words)), *save = NULL;
    for (char *w = strtok_r(text, " ", &save); w && n < 64; w = strtok_r(NULL, " ", &save))
        args[n++] = w;
    return stress_options_parse(n, args, &arena, o, &fail);
}

static void test_defaults(void **state)
{
    (void)state;
    struct stress_options o;
    assert_int_equal(parse("write", &o), OK);
    assert_int_equal(o.command, STRESS_WRITE);
    assert_int_equal(o.operations, 1000000);
    assert_int_equal(o.duration, 0);
    assert_int_equal(o.keys.first, 0);
    assert_int_equal(o.keys.last, 999999);
    assert_int_equal(o.distribution.kind, DISTRIBUTION_SEQUENTIAL);
    assert_int_equal(o.timeout, 10000000000);
    assert_int_equal(o.hosts_count, 1);
    assert_string_equal(o.hosts[0].name, "127.0.0.1");
    assert_int_equal(o.hosts[0].port, 9042);
    assert_int_equal(o.consistency, CL_LOCAL_ONE);
    assert_int_equal(parse("read", &o), OK);
    assert_int_equal(o.distribution.kind, DISTRIBUTION_UNIFORM);
    assert_int_equal(o.operations, 0);
    assert_int_equal(o.duration, 10000000000);
    assert_int_equal(parse("scan -c 2 -f 8", &o), OK);
    assert_int_equal(o.ranges, 16);
    assert_int_equal(o.operations, 1);
    assert_int_equal(parse("count", &o), OK);
    assert_int_equal(o.ranges, 1);
}

static void test_values(void **state)
{
    (void)state;
    struct stress_options o;
    assert_int_equal(
        parse("mixed -n 2M --keys=10..20 --distribution zipfian:1.1 -s 10..200 --ratio 3:1 "
              "--columns 4 --value-type text -c4 -f 16 -t 2 --rate 50k --warmup 500ms "
              "--duration 2m --consistency quorum --compression LZ4 --seed 9 --verify "
              "--host a,b:1,[::1]:2,fe80::1 --port 9 -u me -p you --max-errors 0 "
              "--server-pid 1,22 --json - -i 0.5",
              &o),
        OK);
    assert_int_equal(o.operations, 2000000);
    assert_int_equal(o.keys.first, 10);
    assert_int_equal(o.keys.last, 20);
    assert_int_equal(o.distribution.items, 11);
    assert_int_equal(o.value_size.first, 10);
    assert_int_equal(o.value_size.last, 200);
    assert_int_equal(o.ratio.reads, 3);
    assert_int_equal(o.columns, 4);
    assert_int_equal(o.value_type, STRESS_TEXT);
    assert_int_equal(o.connections, 4);
    assert_int_equal(o.rate, 50000);
    assert_int_equal(o.warmup, 500000000);
    assert_int_equal(o.duration, 120000000000);
    assert_int_equal(o.interval, 500000000);
    assert_int_equal(o.consistency, CL_QUORUM);
    assert_int_equal(o.compression, 1);
    assert_true(o.verify);
    assert_int_equal(o.hosts_count, 4);
    assert_string_equal(o.hosts[0].name, "a");
    assert_int_equal(o.hosts[0].port, 9);
    assert_int_equal(o.hosts[1].port, 1);
    assert_string_equal(o.hosts[2].name, "::1");
    assert_int_equal(o.hosts[2].port, 2);
    assert_string_equal(o.hosts[3].name, "fe80::1");
    assert_int_equal(o.hosts[3].port, 9);
    assert_int_equal(o.server_pid.count, 2);
    assert_int_equal(o.server_pid.pids[1], 22);
    assert_string_equal(o.json, "-");
    assert_int_equal(o.max_errors, 0);
}

static void test_refused(void **state)
{
    (void)state;
    static const char *const wrong[][2] = {
        {"", "a command is missing"},
        {"jump", "\"jump\" is not a command"},
        {"write read", "one command is enough"},
        {"write --fast", "--fast is no option"},
        {"write -n", "--operations: a value is missing"},
        {"write -n 0", "--operations: \"0\" is not a whole number from 1"},
        {"write -n 12x", "--operations"},
        {"write -n 99999999999999999999", "--operations"},
        {"write -n -5", "--operations"},
        {"write --duration 5y", "--duration"},
        {"write --keys 5..4", "--keys"},
        {"write --keys 0", "--keys"},
        {"write --value-size 10..99999999999", "--value-size"},
        {"write --verify=yes", "--verify: takes no value"},
        {"write --ratio 0:0", "--ratio"},
        {"write --consistency MOST", "--consistency"},
        {"write --compression zip", "--compression: \"zip\" is not one of none|lz4|snappy"},
        {"write --protocol-version 5 --compression snappy", "does not support snappy"},
        {"write --protocol-version 2", "--protocol-version"},
        {"write --host a:b", "--host"},
        {"write --host a,,b", "--host"},
        {"write --host [::1", "--host"},
        {"write --server-pid x", "--server-pid"},
        {"write --keyspace a;b", "--keyspace"},
        {"write --keyspace _a", "--keyspace"},
        {"write -t 4", "--connections"},
        {"write -c 100k -f 30k", "--in-flight"},
        {"slice", "--rows"},
        {"slice --rows 10", "--rows"},
        {"scan --rate 5", "--rate"},
        {"read --partition 5", "--partition"},
        {"scan --partition 5 --ranges 2", "--ranges"},
        {"read -p x", "--username"},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct stress_options o;
        assert_int_equal(parse(wrong[i][0], &o), ERR_CONFIG);
        if (!memmem(fail.message.p, fail.message.n, wrong[i][1], strlen(wrong[i][1])))
            fail_msg("%s: %.*s", wrong[i][0], BYTES_FMT(fail.message));
    }
}

static void test_help(void **state)
{
    (void)state;
    struct stress_options o;
    assert_int_equal(parse("--help --nonsense", &o), OK);
    assert_true(o.help);
    struct buf b = {0};
    stress_options_help(&b);
    static const char *const words[] = {"--operations", "--in-flight", "overwrite", "[LOCAL_ONE]"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        assert_non_null(memmem(b.p, b.n, words[i], strlen(words[i])));
    buf_free(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_defaults),
        cmocka_unit_test(test_values),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_help),
    };
    arena_init(&arena, 0);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
