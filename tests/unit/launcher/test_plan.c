/* Nodes, addresses, names, helenus.yaml. */
#include "tools/cluster/plan.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena arena;
static struct fail fail;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    fail = (struct fail){.arena = &arena};
    return 0;
}
static int teardown(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

static bool fail_says(const char *part)
{
    return strstr(arena_cstr(&arena, fail.message), part) != NULL;
}

static const struct plan_dc two_dcs[] = {{"us-east", 3}, {"eu-west", 2}};

static struct plan_wish wish(void)
{
    return (struct plan_wish){.name = "demo", .dcs = two_dcs, .dcs_count = 2, .racks = 2};
}

static void test_dc(void **state)
{
    (void)state;
    struct plan_dc d;
    assert_int_equal(plan_parse_dc("us-east:3", &arena, &d, &fail), OK);
    assert_string_equal(d.name, "us-east");
    assert_int_equal(d.nodes, 3);
    assert_int_equal(plan_parse_dc("DC1", &arena, &d, &fail), OK);
    assert_string_equal(d.name, "DC1");
    assert_int_equal(d.nodes, 1);
    static const char *const bad[] = {"",      ":3",   "a:",     "a:0",   "a:-1",  "a:3x",
                                      "a:255", "a b:", "../a:1", "a/b:1", "a:b:1", "a:99999999999",
                                      "-a:1"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(plan_parse_dc(bad[i], &arena, &d, &fail), ERR_CONFIG);
}

/* Behind the nodes that the datacenter has, where the fewest are; and a new one. */
static void test_add(void **state)
{
    (void)state;
    struct plan p;
    struct plan_wish w = wish();
    bool added[PLAN_NODES_MAX] = {0};
    struct buf yaml = buf_in(&arena);
    assert_int_equal(plan_make(&w, &arena, &p, &fail), OK);
    assert_int_equal(plan_add(&p, &(struct plan_dc){"us-east", 2}, &arena, added, &fail), OK);
    assert_int_equal(plan_add(&p, &(struct plan_dc){"asia", 1}, &arena, added, &fail), OK);
    static const char *const addresses[] = {"127.0.1.1", "127.0.1.2", "127.0.1.3", "127.0.1.4",
                                            "127.0.1.5", "127.0.2.1", "127.0.2.2", "127.0.3.1"};
    static const char *const racks[] = {"rack1", "rack2", "rack1", "rack2",
                                        "rack1", "rack1", "rack2", "rack1"};
    assert_int_equal(p.nodes_count, 8);
    for (int i = 0; i < 8; i++) {
        assert_string_equal(p.nodes[i].address, addresses[i]);
        assert_string_equal(p.nodes[i].rack, racks[i]);
        assert_int_equal(added[i], i == 3 || i == 4 || i == 7);
    }
    plan_take_out(&p, 1);
    assert_int_equal(p.nodes_count, 7);
    assert_string_equal(p.nodes[1].address, "127.0.1.3");
    assert_int_equal(plan_add(&p, &(struct plan_dc){"asia", 250}, &arena, added, &fail),
                     ERR_CONFIG);
    plan_put_yaml_like(bytes_str("# Mine\ndirectory: 'a'\nreplace_address_first_boot: 127.0.1.9\n"
                                 "rack: x\nracks: y\nloops: 2"),
                       &p.nodes[0], "/d", &yaml);
    buf_u8(&yaml, 0);
    assert_non_null(strstr((const char *)yaml.p, "directory: '/d'\ndata_center: 'us-east'\n"
                                                 "rack: 'rack1'\nlisten_address: '127.0.1.1'\n"
                                                 "rpc_address: '127.0.1.1'\nracks: y\nloops: 2"));
}

static void test_seeds(void **state)
{
    (void)state;
    struct plan p;
    struct plan_wish w = wish();
    bool not_these[PLAN_NODES_MAX] = {true};
    struct buf yaml = buf_in(&arena);
    assert_int_equal(plan_make(&w, &arena, &p, &fail), OK);
    plan_put_with_seeds(bytes_str("# - seeds: 'a'\n  - seeds: 'b' # mine\nloops: 2"), &p, not_these,
                        &yaml);
    assert_true(bytes_equal_str(buf_bytes(&yaml), "# - seeds: 'a'\n  - seeds: "
                                                  "'127.0.1.2,127.0.1.3,127.0.2.1'\nloops: 2"));
    memset(not_these, true, sizeof not_these); /* there is nobody else */
    yaml.n = 0;
    plan_put_with_seeds(bytes_str("- seeds: 'b'"), &p, not_these, &yaml);
    assert_true(bytes_equal_str(buf_bytes(&yaml), "- seeds: 'b'"));
}

static void test_base(void **state)
{
    (void)state;
    uint32_t b;
    assert_int_equal(plan_parse_base("127.0", &b, &fail), OK);
    assert_int_equal(b, 0);
    assert_int_equal(plan_parse_base("127.255.x", &b, &fail), OK);
    assert_int_equal(b, 255);
    static const char *const bad[] = {"",     "127",     "127.",   "127.256",
                                      "10.0", "127.1.2", "127.1x", "127.-1"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(plan_parse_base(bad[i], &b, &fail), ERR_CONFIG);
}

static void test_plan(void **state)
{
    (void)state;
    struct plan_wish w = wish();
    struct plan p;
    w.base = 7;
    assert_int_equal(plan_make(&w, &arena, &p, &fail), OK);
    assert_int_equal(p.nodes_count, 5);
    assert_int_equal(p.native_port, 9042);
    assert_int_equal(p.storage_port, 7000);
    static const char *const wanted[][3] = {{"127.7.1.1", "us-east", "rack1"},
                                            {"127.7.1.2", "us-east", "rack2"},
                                            {"127.7.1.3", "us-east", "rack1"},
                                            {"127.7.2.1", "eu-west", "rack1"},
                                            {"127.7.2.2", "eu-west", "rack2"}};
    for (int i = 0; i < 5; i++) {
        assert_string_equal(p.nodes[i].address, wanted[i][0]);
        assert_string_equal(p.nodes[i].dc, wanted[i][1]);
        assert_string_equal(p.nodes[i].rack, wanted[i][2]);
    }
    plan_rebase(&p, 200, &arena);
    assert_string_equal(p.nodes[4].address, "127.200.2.2");
    assert_int_equal(p.base, 200);
}

static void test_refused_plans(void **state)
{
    (void)state;
    struct plan p;
    struct plan_wish w = wish();
    w.dcs_count = 0;
    assert_int_equal(plan_make(&w, &arena, &p, &fail), ERR_CONFIG);
    assert_true(fail_says("--dc NAME:NODES"));
    static const struct plan_dc twice[] = {{"a", 1}, {"a", 1}}, many[] = {{"a", 200}, {"b", 55}};
    w = wish();
    w.dcs = twice;
    assert_int_equal(plan_make(&w, &arena, &p, &fail), ERR_CONFIG);
    assert_true(fail_says("twice"));
    w.dcs = many;
    assert_int_equal(plan_make(&w, &arena, &p, &fail), ERR_CONFIG);
    w = wish();
    w.name = "../up";
    assert_int_equal(plan_make(&w, &arena, &p, &fail), ERR_CONFIG);
    static const char *const bad[] = {"loops",
                                      "=1",
                                      "a b=1",
                                      "loops=1\nrack: x",
                                      "rpc_address=127.0.0.1",
                                      "seed_provider.parameters=x",
                                      "native_transport_port=0",
                                      "native_transport_port=70000",
                                      "storage_port=x",
                                      "storage_port=9042"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        w = wish();
        w.settings = &bad[i];
        w.settings_count = 1;
        assert_int_equal(plan_make(&w, &arena, &p, &fail), ERR_CONFIG);
    }
}

static const char *yaml(const struct plan_wish *w, uint32_t node, uint32_t processors)
{
    struct plan p;
    struct buf out = buf_in(&arena);
    assert_int_equal(plan_make(w, &arena, &p, &fail), OK);
    plan_put_yaml(&p, w, node, "/a b/it's", processors, &out);
    return arena_cstr(&arena, buf_bytes(&out));
}

static void test_yaml(void **state)
{
    (void)state;
    struct plan_wish w = wish();
    const char *text = yaml(&w, 3, 64);
    assert_non_null(strstr(text, "\ndirectory: '/a b/it''s'\n"));
    assert_non_null(strstr(text, "\ncluster_name: 'demo'\n"));
    assert_non_null(strstr(text, "\ndata_center: 'eu-west'\nrack: 'rack1'\n"));
    assert_non_null(strstr(text, "\nlisten_address: 127.0.2.1\nrpc_address: 127.0.2.1\n"));
    assert_non_null(strstr(text, "\nnative_transport_port: 9042\nstorage_port: 7000\n"));
    /* The same on every node, the founder first. */
    assert_non_null(strstr(text, "- seeds: '127.0.1.1,127.0.2.1'\n"));
    assert_non_null(strstr(text, "\nloops: 12\n"));
    assert_non_null(strstr(text, "\nmemtable_heap_space: 512MiB\n"));
    assert_non_null(strstr(yaml(&w, 0, 2), "\nloops: 1\n"));
}

static void test_settings(void **state)
{
    (void)state;
    static const char *const settings[] = {"loops=3", "cluster_name='x: y'",
                                           "native_transport_port=9999", "loops=4",
                                           "loops_of_others=1"};
    struct plan_wish w = wish();
    w.settings = settings;
    w.settings_count = 5;
    const char *text = yaml(&w, 0, 2);
    assert_null(strstr(text, "loops: 1"));
    assert_null(strstr(text, "loops: 3"));
    assert_non_null(strstr(text, "\nloops: 4\n"));
    assert_non_null(strstr(text, "\nloops_of_others: 1\n"));
    assert_non_null(strstr(text, "\ncluster_name: 'x: y'\n"));
    assert_null(strstr(text, "demo"));
    assert_non_null(strstr(text, "\nnative_transport_port: 9999\n"));
    assert_null(strstr(text, "9042"));
}

static void test_names_of_nodes(void **state)
{
    (void)state;
    struct plan_wish w = wish();
    struct plan p;
    uint32_t one;
    assert_int_equal(plan_make(&w, &arena, &p, &fail), OK);
    assert_int_equal(plan_choose_one(&p, "127.0.2.1", &one, &fail), OK);
    assert_int_equal(one, 3);
    assert_int_equal(plan_choose_one(&p, "1.3", &one, &fail), OK);
    assert_int_equal(one, 2);
    bool chosen[PLAN_NODES_MAX] = {true};
    assert_int_equal(plan_choose(&p, "eu-west", chosen, &fail), OK);
    assert_true(chosen[0] && !chosen[1] && !chosen[2] && chosen[3] && chosen[4]);
    assert_int_equal(plan_choose_one(&p, "eu-west", &one, &fail), ERR_CONFIG);
    assert_true(fail_says("127.0.2.1"));
    /* No half of a number, no lone one. */
    assert_int_equal(plan_choose_one(&p, "3", &one, &fail), ERR_NOT_FOUND);
    assert_int_equal(plan_choose_one(&p, "7.0.1.3", &one, &fail), ERR_NOT_FOUND);
    assert_int_equal(plan_choose_one(&p, "eu-wset", &one, &fail), ERR_NOT_FOUND);
    assert_true(fail_says("did you mean eu-west?"));
    assert_int_equal(plan_choose_one(&p, "somewhere-else", &one, &fail), ERR_NOT_FOUND);
    assert_true(fail_says("127.0.1.1, 127.0.1.2, 127.0.1.3, 127.0.2.1, 127.0.2.2"));
}

static void test_nearest(void **state)
{
    (void)state;
    static const char *const words[] = {"start", "status", "stop", "pause"};
    assert_string_equal(plan_nearest("strat", words, 4), "start");
    assert_string_equal(plan_nearest("statsu", words, 4), "status");
    assert_string_equal(plan_nearest("sop", words, 4), "stop");
    assert_null(plan_nearest("xyz", words, 4));
    assert_null(plan_nearest("", words, 4));
    char *long_word = arena_alloc(&arena, 1000);
    memset(long_word, 'x', 999);
    long_word[999] = 0;
    assert_null(plan_nearest(long_word, words, 4));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_dc, setup, teardown),
        cmocka_unit_test_setup_teardown(test_add, setup, teardown),
        cmocka_unit_test_setup_teardown(test_seeds, setup, teardown),
        cmocka_unit_test_setup_teardown(test_base, setup, teardown),
        cmocka_unit_test_setup_teardown(test_plan, setup, teardown),
        cmocka_unit_test_setup_teardown(test_refused_plans, setup, teardown),
        cmocka_unit_test_setup_teardown(test_yaml, setup, teardown),
        cmocka_unit_test_setup_teardown(test_settings, setup, teardown),
        cmocka_unit_test_setup_teardown(test_names_of_nodes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_nearest, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
