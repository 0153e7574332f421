/* What nodetool repair asks for, and the lines that Cassandra 5.0.9 printed for the same. */
#include "repair/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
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

static void expect_line(struct buf *b, const char *text)
{
    assert_int_equal(b->n, strlen(text));
    assert_memory_equal(b->p, text, b->n);
    b->n = 0;
}

static err_t set(struct repair_options *o, const char *name, const char *value, struct fail *f)
{
    *f = (struct fail){.arena = &arena};
    return repair_options_set(o, bytes_str(name), bytes_str(value), f);
}

static void set_ok(struct repair_options *o, const char *name, const char *value)
{
    struct fail f;
    assert_int_equal(set(o, name, value, &f), OK);
}

static void expect_refused(const char *name, const char *value, const char *text)
{
    struct repair_options o;
    struct fail f;
    repair_options_init(&o, &arena);
    assert_int_equal(set(&o, name, value, &f), ERR_INVALID);
    assert_string_equal(arena_cstr(&arena, f.message), text);
}

static void options_are_read(void **state)
{
    (void)state;
    struct repair_options o;
    repair_options_init(&o, &arena);
    set_ok(&o, "parallelism", "dc_parallel");
    set_ok(&o, "primaryRange", "true");
    set_ok(&o, "incremental", "TRUE");
    set_ok(&o, "jobThreads", "4");
    set_ok(&o, "previewKind", "REPAIRED");
    set_ok(&o, "columnFamilies", "a, b,,c");
    set_ok(&o, "dataCenters", "dc1");
    set_ok(&o, "hosts", "");
    set_ok(&o, "repairPaxos", "false");
    set_ok(&o, "sub_range_repair", "true");
    set_ok(&o, "ranges",
           " -00000000000000000005:+00000000000000000007, +8:3 ,9:-9223372036854775808");
    assert_int_equal(o.parallelism, REPAIR_DC_PARALLEL);
    assert_true(o.primary_range && o.incremental && !o.repair_paxos && !o.pull);
    assert_int_equal(o.job_threads, 4);
    assert_int_equal(o.preview, REPAIR_PREVIEW_REPAIRED);
    assert_int_equal(o.tables.count, 3);
    assert_true(bytes_equal_str(o.tables.items[1], "b"));
    assert_int_equal(o.dcs.count, 1);
    assert_int_equal(o.hosts.count, 0);
    /* One over the end of the ring is two; one that ends there has nothing behind it. */
    assert_int_equal(o.ranges_count, 4);
    assert_true(o.ranges[0].after.value == -5 && o.ranges[0].to.value == 7);
    assert_true(o.ranges[1].after.value == 8 && o.ranges[1].to.value == INT64_MAX);
    assert_true(o.ranges[2].after.value == INT64_MIN && o.ranges[2].to.value == 3);
    assert_true(o.ranges[3].after.value == 9 && o.ranges[3].to.value == INT64_MAX);
}

static void what_makes_no_sense_is_refused(void **state)
{
    (void)state;
    expect_refused("ranges", "5:5", "Start and end tokens must be different.");
    expect_refused("ranges", "5", "Invalid token range 5");
    expect_refused("ranges", "5:", "Invalid token range 5:");
    expect_refused("ranges", "5:+", "Invalid token range 5:+");
    expect_refused("ranges", "5:+-7", "Invalid token range 5:+-7");
    expect_refused("ranges", "5:x", "Invalid token range 5:x");
    expect_refused("ranges", "5:99999999999999999999",
                   "Invalid token range 5:99999999999999999999");
    expect_refused("jobThreads", "5", "Too many job threads. Max is 4");
    expect_refused("jobThreads", "0", "Invalid number of job threads: 0");
    expect_refused("parallelism", "fast", "Unknown repair parallelism fast");
    expect_refused("previewKind", "SOME", "Unknown kind of preview SOME");
    expect_refused("trace", "yes", "trace must be true or false, not yes");
    expect_refused("colour", "red", "Unknown repair option: colour");
}

static void expect_conflict(const char *const *pairs, const char *text)
{
    struct repair_options o;
    struct fail f = {.arena = &arena};
    repair_options_init(&o, &arena);
    for (; *pairs; pairs += 2)
        set_ok(&o, pairs[0], pairs[1]);
    err_t err = repair_options_check(&o, bytes_str("dc1"), &f);
    if (text == NULL) {
        assert_int_equal(err, OK);
        return;
    }
    assert_int_equal(err, ERR_INVALID);
    assert_string_equal(arena_cstr(&arena, f.message), text);
}

static void options_that_exclude_each_other(void **state)
{
    (void)state;
    const char *primary = "You need to run primary range repair on all nodes in the cluster.";
    expect_conflict((const char *[]){"dataCenters", "dc1", "hosts", "a", NULL},
                    "Cannot combine -dc and -hosts options.");
    expect_conflict((const char *[]){"primaryRange", "true", "hosts", "a", NULL}, primary);
    expect_conflict((const char *[]){"primaryRange", "true", "dataCenters", "dc2", NULL}, primary);
    expect_conflict((const char *[]){"primaryRange", "true", "dataCenters", "dc1", NULL}, NULL);
    expect_conflict((const char *[]){"primaryRange", "true", "ranges", "1:2", NULL}, NULL);
    expect_conflict(
        (const char *[]){"pullRepair", "true", "hosts", "a", NULL},
        "Pull repair can only be performed between two hosts. Please specify two hosts, "
        "one of which must be this host.");
    expect_conflict((const char *[]){"pullRepair", "true", "hosts", "a,b", NULL},
                    "Token ranges must be specified when performing pull repair. Please specify at "
                    "least one token range which both hosts have in common.");
}

static void ranges_must_be_of_this_node(void **state)
{
    (void)state;
    struct keyspace ks = {.name = bytes_str("sample")};
    struct repair_range mine[] = {{{0}, {10}}, {{10}, {20}}, {{30}, {40}}}, *out;
    size_t count;
    struct repair_options o;
    struct fail f = {.arena = &arena};
    repair_options_init(&o, &arena);
    assert_int_equal(repair_options_ranges(&o, &ks, mine, 3, &out, &count, &f), OK);
    assert_int_equal(count, 3);
    set_ok(&o, "ranges", "5:15");
    assert_int_equal(repair_options_ranges(&o, &ks, mine, 3, &out, &count, &f), OK);
    assert_int_equal(count, 1);
    set_ok(&o, "ranges", "15:35");
    assert_int_equal(repair_options_ranges(&o, &ks, mine, 3, &out, &count, &f), ERR_INVALID);
    assert_string_equal(arena_cstr(&arena, f.message),
                        "Requested range (15,35] intersects a local range ((30,40]) but is not "
                        "fully contained in one; this would lead to imprecise repair. keyspace: "
                        "sample");
    set_ok(&o, "ranges", "50:60");
    assert_int_equal(repair_options_ranges(&o, &ks, mine, 3, &out, &count, &f), ERR_INVALID);
    assert_string_equal(arena_cstr(&arena, f.message),
                        "Nothing to repair for (50,60] in sample - aborting");
}

static void lines_are_those_of_cassandra(void **state)
{
    (void)state;
    struct buf b = {0};
    struct repair_options o;
    struct uuid id = {{0xc8, 0x6e, 0x67, 0x60, 0xe7, 0x4e, 0x11, 0xf1, 0xa0, 0x3c, 0xc7, 0xb6, 0x17,
                       0x09, 0x6b, 0xc9}};
    repair_options_init(&o, &arena);
    set_ok(&o, "columnFamilies", "users");
    repair_put_starting(&b, 2, &id, bytes_str("sample3"), &o, 48);
    expect_line(
        &b,
        "Starting repair command #2 (c86e6760-e74e-11f1-a03c-c7b617096bc9), repairing keyspace "
        "sample3 with repair options (parallelism: parallel, primary range: false, incremental: "
        "false, job threads: 1, ColumnFamilies: [users], dataCenters: [], hosts: [], previewKind: "
        "NONE, # of ranges: 48, pull repair: false, force repair: false, optimise streams: false, "
        "ignore unreplicated keyspaces: false, repairPaxos: true, paxosOnly: false)");
    struct repair_range ranges[] = {{{9094998977006686614}, {INT64_MAX}},
                                    {{-2914691625865367207}, {-2535009864305991959}},
                                    {{INT64_MIN}, {-8933067413792175442}}};
    assert_int_equal(repair_ranges_shown(ranges, 3), 2);
    repair_put_session_ended(&b, &id, ranges, 3, NULL, 57);
    expect_line(&b, "Repair session c86e6760-e74e-11f1-a03c-c7b617096bc9 for range "
                    "[(9094998977006686614,-8933067413792175442], "
                    "(-2914691625865367207,-2535009864305991959]] finished (progress: 57%)");
    repair_put_session_ended(&b, &id, ranges + 1, 1, "it died", 100);
    expect_line(&b, "Repair session c86e6760-e74e-11f1-a03c-c7b617096bc9 for range "
                    "[(-2914691625865367207,-2535009864305991959]] failed with error it died "
                    "(progress: 100%)");
    repair_put_result(&b, &o, true, 0);
    expect_line(&b, "Repair completed successfully");
    repair_put_result(&b, &o, false, 2);
    expect_line(&b, "Some repair failed");
    o.preview = REPAIR_PREVIEW_REPAIRED;
    repair_put_preview(&b, &o, true);
    expect_line(&b, "Repaired data is in sync");
    repair_put_result(&b, &o, true, 0);
    expect_line(&b, "Repair preview completed successfully; Repaired data is in sync");
    repair_put_command_ended(&b, 2, 0, false);
    expect_line(&b, "Repair command #2 finished in 0 seconds");
    repair_put_command_ended(&b, 2, 61, false);
    expect_line(&b, "Repair command #2 finished in 1 minute 1 second");
    repair_put_command_ended(&b, 5, 3, true);
    expect_line(&b, "Repair command #5 finished with error");
    repair_put_not_alive(&b, bytes_str("127.0.0.23:7000"));
    expect_line(&b, "Endpoint not alive: /127.0.0.23:7000");
    repair_put_command_failed(&b, 5, bytes_str("Endpoint not alive: /127.0.0.23:7000"));
    expect_line(&b, "Repair command #5 failed with error Endpoint not alive: /127.0.0.23:7000");
    repair_put_unreplicated(&b, bytes_str("sample"));
    expect_line(&b, "Replication factor is 1. No repair is needed for keyspace 'sample'");
    buf_free(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(options_are_read, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_makes_no_sense_is_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(options_that_exclude_each_other, set_up, tear_down),
        cmocka_unit_test_setup_teardown(ranges_must_be_of_this_node, set_up, tear_down),
        cmocka_unit_test_setup_teardown(lines_are_those_of_cassandra, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
