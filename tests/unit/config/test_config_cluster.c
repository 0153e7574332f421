// The part of the configuration that makes a node one of a cluster: where it stands, whom it asks,
// its tokens, and what it is refused.
#include "server/config/config.h"

#include "server/config/config_rackdc.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static struct arena arena;
static struct fail fail;
static struct config config;
static char directory[] = "/tmp/test_config_cluster.XXXXXX";

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    fail = (struct fail){.arena = &arena};
    log_set_level(LOG_LEVEL_ERROR);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

static const char *path_of(const char *name)
{
    return arena_cstr(&arena, arena_printf(&arena, "%s/%s", directory, name));
}

static void write_file(const char *name, const char *text)
{
    FILE *f = fopen(path_of(name), "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

// The words are arguments behind "helenusd --directory /d".
static err_t load(const char *words)
{
    char *argv[32] = {(char *)"helenusd", (char *)"--log-level=error", (char *)"--directory=/d"},
         *copy = arena_cstr(&arena, bytes_str(words)), *rest;
    int argc = 3;
    for (char *w = strtok_r(copy, " ", &rest); w; w = strtok_r(NULL, " ", &rest))
        argv[argc++] = w;
    bool exit_now;
    return config_load(argc, argv, &arena, &config, &exit_now, &fail);
}

static void takes(const char *words)
{
    if (load(words) != OK)
        fail_msg("%s: %.*s", words, BYTES_FMT(fail.message));
}

static void refuses(const char *words, const char *message)
{
    assert_int_equal(load(words), ERR_CONFIG);
    assert_string_equal(arena_cstr(&arena, fail.message), message);
}

static const char *seed(size_t i)
{
    char *text = arena_alloc(&arena, ADDRESS_TEXT_MAX);
    assert_true(i < config.control.seeds_count);
    address_format(config.control.seeds[i], text);
    return text;
}

// An option of helenus.yaml, and beside it a file of the snitch or (NULL) none.
static err_t load_file(const char *yaml, const char *rackdc, const char *words)
{
    write_file("helenus.yaml", yaml);
    unlink(path_of(RACKDC_FILE));
    if (rackdc)
        write_file(RACKDC_FILE, rackdc);
    return load(
        (const char *)arena_printf(&arena, "--config %s %s", path_of("helenus.yaml"), words).p);
}

static bool says(const char *what)
{
    return strstr(arena_cstr(&arena, fail.message), what) != NULL;
}

static const char *setting(const char *name)
{
    for (size_t i = 0; i < config.settings_count; i++)
        if (bytes_equal_str(config.settings[i].name, name))
            return arena_cstr(&arena, config.settings[i].value);
    return NULL;
}

/* --- Seeds ------------------------------------------------------------------------------------ */

static void test_a_node_alone_is_its_own_seed(void **state)
{
    (void)state;
    takes("--broadcast-address 127.0.0.9 --storage-port 7777 --broadcast-rpc-address ::1");
    assert_int_equal(config.control.seeds_count, 1);
    assert_string_equal(seed(0), "127.0.0.9:7777");
    char text[ADDRESS_TEXT_MAX];
    address_format(config.native_address, text);
    assert_string_equal(text, "[0:0:0:0:0:0:0:1]:9042");
    assert_true(address_equal(config.internode_address, config.control.seeds[0]));
}

static void test_seeds(void **state)
{
    (void)state;
    takes("--seeds "
          "127.0.1.1,127.0.1.2:7001,[::1]:7002,::2,localhost,127.0.1.1:7000,,no.such.host.invalid");
    static const char *const wanted[] = {"127.0.1.1:7000", "127.0.1.2:7001",
                                         "[0:0:0:0:0:0:0:1]:7002", "[0:0:0:0:0:0:0:2]:7000",
                                         "127.0.0.1:7000"};
    assert_int_equal(config.control.seeds_count, 5);
    for (size_t i = 0; i < 5; i++)
        assert_string_equal(seed(i), wanted[i]);
    takes("--storage-port 8000 --seeds 127.0.1.1");
    assert_string_equal(seed(0), "127.0.1.1:8000");
    static const char *const wrong[] = {
        "127.0.0.1:0", "127.0.0.1:65536", "127.0.0.1:7x", "127.0.0.1:",      ":7000",    "[::1",
        "[::1]7",      "[127.0.0.1]",     "[]",           "127.0.0.1:70:70", "[::1%lo]",
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        const char *text =
            (const char *)arena_printf(
                &arena, "--seeds: \"%s\" is not of the form ADDRESS or ADDRESS:PORT", wrong[i])
                .p;
        refuses((const char *)arena_printf(&arena, "--seeds %s", wrong[i]).p, text);
    }
    refuses("--seeds no.such.host.invalid,,",
            "--seeds: \"no.such.host.invalid,,\": the list contains no address of a node");
    refuses("--seeds=", "--seeds: \"\": the list contains no address of a node");
}

static void test_seeds_of_cassandra_yaml(void **state)
{
    (void)state;
    static const char provider[] =
        "seed_provider:\n"
        "  - class_name: org.apache.cassandra.locator.SimpleSeedProvider\n"
        "    parameters:\n"
        "      - seeds: \"127.0.2.1:7000, 127.0.2.2\"\n";
    assert_int_equal(load_file(provider, NULL, ""), OK);
    assert_int_equal(config.control.seeds_count, 2);
    assert_string_equal(seed(0), "127.0.2.1:7000");
    assert_string_equal(seed(1), "127.0.2.2:7000");
    // The command line stands above the file, whichever of the two says it.
    assert_int_equal(load_file(provider, NULL, "--seeds 127.0.3.1"), OK);
    assert_string_equal(seed(0), "127.0.3.1:7000");
    assert_int_equal(
        load_file("seeds: 127.0.3.1\n", NULL, "--seed-provider.parameters {\"seeds\":127.0.4.1}"),
        OK);
    assert_string_equal(seed(0), "127.0.4.1:7000");
    assert_int_equal(load_file("seeds: 127.0.3.1\n"
                               "seed_provider: {class_name: X.SimpleSeedProvider, parameters: "
                               "{seeds: 127.0.0.1}}\n",
                               NULL, ""),
                     ERR_CONFIG);
    assert_true(says(
        "helenus.yaml:1: seeds: seed_provider also sets seeds: only one of the two is allowed"));
    static const char *const wrong[][2] = {
        {"seed_provider: {class_name: org.example.K8sSeedProvider, parameters: {seeds: "
         "127.0.0.1}}\n",
         "seed_provider.class_name: \"org.example.K8sSeedProvider\" is not supported; allowed: "
         "SimpleSeedProvider"},
        {"seed_provider: {class_name: SimpleSeedProvider, parameters: {seed: 127.0.0.1}}\n",
         "seed_provider.parameters: \"seed\" is not known; allowed: seeds"},
        {"seed_provider: {parameters: [{seeds: [a, b]}]}\n", "seed_provider.parameters: \"seeds\""},
        {"seed_provider: {parameters: {seeds: ''}}\n", "no address of a node"},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        assert_int_equal(load_file(wrong[i][0], NULL, ""), ERR_CONFIG);
        if (!says(wrong[i][1]))
            fail_msg("%.*s", BYTES_FMT(fail.message));
    }
    assert_int_equal(
        load_file("seed_provider:\n  - class_name: SimpleSeedProvider\n    parameters: "
                  "[{seeds: 127.0.0.1}, {resolve_multiple_ip_addresses_per_dns_record: "
                  "true}]\n",
                  NULL, ""),
        OK);
}

/* --- Where it stands -------------------------------------------------------------------------- */

static void test_snitches(void **state)
{
    (void)state;
    takes("");
    assert_string_equal(config.snitch, "SimpleSnitch");
    assert_string_equal(config.data_center, "datacenter1");
    takes("--data-center us-east --rack r1 --endpoint-snitch "
          "org.apache.cassandra.locator.SimpleSnitch");
    assert_string_equal(config.snitch, "SimpleSnitch");
    assert_string_equal(config.data_center, "us-east");
    takes("--endpoint-snitch GossipingPropertyFileSnitch --data-center a --rack b");
    assert_string_equal(config.snitch, "GossipingPropertyFileSnitch");
    static const char gossiping[] =
        "endpoint_snitch: org.apache.cassandra.locator.GossipingPropertyFileSnitch\n";
    static const char file[] =
        "# comment\n! another\n\n  dc = eu-west  \r\nrack:RAC\\ 1\nprefer_local=TRUE\n";
    assert_int_equal(load_file(gossiping, file, ""), OK);
    assert_string_equal(config.snitch, "GossipingPropertyFileSnitch");
    assert_string_equal(config.data_center, "eu-west");
    assert_string_equal(config.rack, "RAC 1");
    assert_string_equal(setting("data_center"), "eu-west");
    assert_true(config.prefer_local);
    assert_string_equal(setting("prefer_local"), "true");
    assert_int_equal(load_file(gossiping, file, "--rack r9"), OK);
    assert_string_equal(config.data_center, "eu-west");
    assert_string_equal(config.rack, "r9");
    // The other snitch does not look at it.
    assert_int_equal(load_file("rack: x\n", "dc=\n", ""), OK);
    assert_string_equal(config.data_center, "datacenter1");
    assert_int_equal(load_file(gossiping, NULL, "--rack r --data-center d"), OK);
}

static void stands_in(const char *dc, const char *rack)
{
    assert_string_equal(config.data_center, dc);
    assert_string_equal(config.rack, rack);
}

static err_t load_topology(const char *text, const char *words)
{
    write_file(TOPOLOGY_FILE, text);
    err_t err = load_file("endpoint_snitch: PropertyFileSnitch\n", NULL, words);
    unlink(path_of(TOPOLOGY_FILE));
    return err;
}

static void test_other_snitches(void **state)
{
    (void)state;
    static const char topology[] = "# nodes\n127.0.0.7=east : r7\n127.0.0.8\\:7001=east:r8\n"
                                   "0\\:0\\:0\\:0\\:0\\:0\\:0\\:1=six:r6\ndefault=DC1:r1\n";
    assert_int_equal(load_topology(topology, "--listen-address 127.0.0.7"), OK);
    stands_in("east", "r7");
    assert_int_equal(load_topology(topology, "--listen-address 127.0.0.8"), OK);
    stands_in("DC1", "r1");
    assert_int_equal(load_topology(topology, "--listen-address 127.0.0.8 --storage-port 7001"), OK);
    stands_in("east", "r8");
    assert_int_equal(load_topology(topology, "--listen-address ::1 --rack mine"), OK);
    stands_in("six", "mine");
    assert_int_equal(load_topology("127.0.0.7=a:b\n", ""), ERR_CONFIG);
    assert_true(says("has no line for this node's broadcast_address"));
    assert_int_equal(load_topology("default=a\n", ""), ERR_CONFIG);
    assert_true(says(":1: default: DATACENTER:RACK is expected"));
    assert_int_equal(load_file("endpoint_snitch: PropertyFileSnitch\n", NULL, ""), ERR_CONFIG);
    assert_true(says(TOPOLOGY_FILE) && says("or set data_center and rack"));

    takes("--endpoint-snitch RackInferringSnitch --listen-address 127.35.4.1");
    stands_in("35", "4");
    takes("--endpoint-snitch org.apache.cassandra.locator.Ec2Snitch --data-center us-east-1 --rack "
          "1a");
    stands_in("us-east-1", "1a");
    assert_string_equal(config.snitch, "Ec2Snitch");
    assert_int_equal(load("--endpoint-snitch GoogleCloudSnitch --rack a"), ERR_CONFIG);
    assert_true(says("set data_center and rack to the names that the keyspaces use"));
}

static void test_snitches_that_are_refused(void **state)
{
    (void)state;
    refuses(
        "--endpoint-snitch my.SimpleSnitch",
        "--endpoint-snitch: \"my.SimpleSnitch\" is not allowed; allowed: one of SimpleSnitch, "
        "GossipingPropertyFileSnitch, PropertyFileSnitch, RackInferringSnitch, AlibabaCloudSnitch, "
        "AzureSnitch, CloudstackSnitch, Ec2Snitch, Ec2MultiRegionSnitch, GoogleCloudSnitch");
    refuses("--endpoint-snitch GossipingPropertyFileSnitch --rack r",
            "--endpoint-snitch: GossipingPropertyFileSnitch reads cassandra-rackdc.properties from "
            "the directory of the --config file: provide that file, or set data_center and rack");
    refuses("--data-center=", "--data-center: it must not be empty");
    refuses("--rack=", "--rack: it must not be empty");
    static const char gossiping[] = "endpoint_snitch: GossipingPropertyFileSnitch\n";
    static const char *const files[][2] = {
        {NULL, "No such file"},
        {"dc=a\n", "DC or rack not found in snitch properties, check your configuration in: "},
        {"rack=a\n", "DC or rack not found"},
        {"", "DC or rack not found"},
        {"rack=a\rdc=\\u00f\n", RACKDC_FILE ":2: malformed \\uXXXX escape"},
        {"rack=a\r\ndc=\\ud834x\n", RACKDC_FILE ":2: malformed \\uXXXX escape"},
        {"dc=a\\u0000b\n", RACKDC_FILE ":1: malformed \\uXXXX escape"},
        {"rack=a\ndc=\n", RACKDC_FILE ":2: dc: a name is expected"},
        {"#dc=a\\\nrack=a\ndc=a\\tb\n", RACKDC_FILE ":3: dc: a name is expected"},
    };
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        assert_int_equal(load_file(gossiping, files[i][0], ""), ERR_CONFIG);
        if (!says(files[i][1]) || !says(RACKDC_FILE))
            fail_msg("%.*s", BYTES_FMT(fail.message));
    }
}

static void test_properties(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        {"dc=a\nrack=b", "a", "b"},
        {"dc a\nrack\tb\n", "a", "b"},
        {"dc=x\ndc=a\nrack = b = c\n", "a", "b = c"},
        {"dc=long \\\n   name\nrack=b\\\\\n", "long name", "b\\"},
        {"dc=a\\\r\nb\r\nr\\ack=c\r\n", "ab", "c"},
        {"d\\\nc=a\nrack=b\\", "a", "b"},
        {"dc==a\nrack::b\n", "=a", ":b"},
        {"dc=a\nrack=b\nprefer_local=yes\nunknown=1\n", "a", "b"},
        {"dc=Z\\u00fcrich\nr\\u0061ck:\\uD834\\udd1e\\\\u0041", "Zürich", "𝄞\\u0041"},
        {"dc=Z\xFCrich\nrack=\\\xE9", "Zürich", "é"},
        {"# Z\xFCrich\ndc=Zürich\nrack=\\é\\u00e9", "Zürich", "éé"},
        {"\uFEFFdc=a\r\nrack=b\r\n", "a", "b"},
        {"#c\rdc=a\\\r  #b\rrack=c\r", "a#b", "c"},
        {"dc=\\u00\\\n  fc\\ \nrack=\\tb\\\n\nc", "ü", "b"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct rackdc r;
        err_t err = rackdc_parse("f", bytes_str(cases[i][0]), NULL, &arena, &r, &fail);
        if (err != OK)
            fail_msg("%zu: %.*s", i, BYTES_FMT(fail.message));
        assert_string_equal(r.dc, cases[i][1]);
        assert_string_equal(r.rack, cases[i][2]);
        assert_false(r.prefer_local);
    }
    struct rackdc local;
    assert_int_equal(rackdc_parse("f", bytes_str("dc=a\nrack=b\nprefer_local : True"), NULL, &arena,
                                  &local, &fail),
                     OK);
    assert_true(local.prefer_local);
    // Whatever bytes there are, nothing breaks.
    uint32_t x = 1;
    for (int i = 0; i < 20000; i++) {
        static const char alphabet[] = "dcrak=: \\\n\r#!\0\tu8\xC3\xBC";
        uint8_t text[24];
        for (size_t k = 0; k < sizeof text; k++)
            text[k] =
                (uint8_t)alphabet[((x = x * 1664525 + 1013904223) >> 16) % (sizeof alphabet - 1)];
        struct rackdc r;
        err_t err = rackdc_parse("f", bytes_of(text, sizeof text), NULL, &arena, &r, &fail);
        assert_true(err == OK || err == ERR_CONFIG);
        arena_reset(&arena);
    }
}

/* --- Tokens ----------------------------------------------------------------------------------- */

static void test_tokens(void **state)
{
    (void)state;
    takes("");
    assert_int_equal(config.control.num_tokens, 16);
    assert_null(config.control.initial_tokens);
    assert_int_equal(config.control.local_factor, 3);
    takes("--num-tokens 256 --allocate-tokens-for-local-replication-factor 5");
    assert_int_equal(config.control.num_tokens, 256);
    assert_int_equal(config.control.local_factor, 5);
    takes("--initial-token -9223372036854775808");
    assert_int_equal(config.control.num_tokens, 1);
    assert_true(config.control.initial_tokens[0].value == INT64_MIN);
    assert_string_equal(setting("num_tokens"), "1");
    takes("--num-tokens 3 --initial-token 9223372036854775807,-1,+5");
    assert_true(config.control.initial_tokens[0].value == -1 &&
                config.control.initial_tokens[1].value == 5 &&
                config.control.initial_tokens[2].value == INT64_MAX);
    refuses("--initial-token 1,2", "--initial-token: initial_token was set but num_tokens is not!");
    refuses("--initial-token 1,2 --num-tokens 3",
            "--initial-token: The number of initial tokens (by initial_token) specified (2) is "
            "different from num_tokens value (3)");
    refuses("--initial-token 7,7 --num-tokens 2", "--initial-token: token 7 is given twice");
    static const char *const wrong[] = {
        "9223372036854775808", "-9223372036854775809", "x", "1.5", "", "--1", "0x1", "1,"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        assert_int_equal(
            load((const char *)arena_printf(&arena, "--num-tokens 2 --initial-token=%s", wrong[i])
                     .p),
            ERR_CONFIG);
        assert_true(says("is not a token"));
    }
    assert_int_equal(load("--num-tokens 0"), ERR_CONFIG);
    assert_int_equal(load("--num-tokens 1537"), ERR_CONFIG);
}

/* --- The rest --------------------------------------------------------------------------------- */

static void test_hints_and_internode(void **state)
{
    (void)state;
    takes("");
    assert_true(config.coord_limits.hinted_handoff_enabled);
    assert_int_equal(config.coord_limits.hints_disabled_dcs_count, 0);
    assert_true(config.coord_limits.max_hint_window_us == 3ll * 3600 * 1000000);
    assert_int_equal(config.hints_bytes_per_s, 1 << 20);
    assert_int_equal(config.lane.compress, LANE_COMPRESS_DC);
    assert_int_equal(config.lane.queue_bytes_max, 4 << 20);
    assert_true(config.control.phi_threshold == 8);
    assert_true(config.coord_limits.dynamic_badness_threshold == 1);
    assert_int_equal(
        load_file("hinted_handoff_enabled: false\n"
                  "hinted_handoff_disabled_datacenters:\n  - DC1\n  - 'a, b'\n"
                  "max_hint_window_in_ms: 10800\nhinted_handoff_throttle_in_kb: 7\n"
                  "max_hints_delivery_threads: 5\nbatchlog_replay_throttle: 2MiB\n"
                  "internode_compression: all\n"
                  "internode_application_send_queue_capacity_in_bytes: 1048576\n"
                  "phi_convict_threshold: 12.5\n"
                  "dynamic_snitch_badness_threshold: 0.1\nread_request_timeout_in_ms: 11\n"
                  "counter_write_request_timeout: 1s\ncas_contention_timeout_in_ms: 9\n"
                  "internode_tcp_connect_timeout_in_ms: 250\n",
                  NULL, ""),
        OK);
    assert_false(config.coord_limits.hinted_handoff_enabled);
    assert_int_equal(config.coord_limits.hints_disabled_dcs_count, 2);
    assert_true(bytes_equal_str(config.coord_limits.hints_disabled_dcs[0], "DC1"));
    assert_true(bytes_equal_str(config.coord_limits.hints_disabled_dcs[1], "a, b"));
    assert_int_equal(config.coord_limits.max_hint_window_us, 10800000);
    assert_int_equal(config.hints_bytes_per_s, 7 << 10);
    assert_int_equal(config.lane.compress, LANE_COMPRESS_ALL);
    assert_int_equal(config.lane.queue_bytes_max, 1 << 20);
    assert_true(config.control.phi_threshold == 12.5);
    assert_true(config.coord_limits.dynamic_badness_threshold == 0.1);
    assert_int_equal(config.limits.read_timeout_us, 11000);
    assert_int_equal(config.lane.connect_us, 250000);
    takes("--hinted-handoff-disabled-datacenters a,b,c");
    assert_int_equal(config.coord_limits.hints_disabled_dcs_count, 3);
    takes("--dynamic-snitch false");
    assert_true(config.coord_limits.dynamic_badness_threshold > 1e300);
    // An older name's -1 leaves what there is without it.
    takes("--max-hint-window-in-ms -1");
    assert_true(config.coord_limits.max_hint_window_us == 3ll * 3600 * 1000000);
}

static void test_refused_by_name(void **state)
{
    (void)state;
    refuses("--server-encryption-options.legacy-ssl-storage-port-enabled true",
            "--server-encryption-options.legacy-ssl-storage-port-enabled: storage_port is the "
            "only internode port, both with and without TLS");
    refuses("--internode-authenticator org.example.Mtls",
            "--internode-authenticator: only the AllowAll class is supported");
    refuses("--listen-address 10.0.0.1 --rpc-address 127.0.0.1 "
            "--server-encryption-options.optional true",
            "--listen-address: 10.0.0.1 is not a loopback address, and there is no TLS "
            "requirement for other nodes (server_encryption_options.optional): add "
            "--allow-open-access to give "
            "access to anyone who can reach it");
    takes("--listen-address 10.0.0.1 --rpc-address 127.0.0.1");
    refuses("--storage-port 9042", "--storage-port: it is the same as native_transport_port");
    takes("--listen-address 10.0.0.1 --rpc-address 127.0.0.1 --allow-open-access");
    takes("--server-encryption-options.internode-encryption none --internode-authenticator "
          "org.apache.cassandra.auth.AllowAllInternodeAuthenticator");
    static const char *const wrong[] = {
        "--phi-convict-threshold 4",      "--phi-convict-threshold 17",
        "--internode-compression some",   "--max-hint-window 3",
        "--max-hints-delivery-threads 0", "--allocate-tokens-for-local-replication-factor 0",
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        if (load(wrong[i]) != ERR_CONFIG)
            fail_msg("taken: %s", wrong[i]);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_a_node_alone_is_its_own_seed),
        T(test_seeds),
        T(test_seeds_of_cassandra_yaml),
        T(test_snitches),
        T(test_other_snitches),
        T(test_snitches_that_are_refused),
        T(test_properties),
        T(test_tokens),
        T(test_hints_and_internode),
        T(test_refused_by_name),
    };
    if (mkdtemp(directory) == NULL)
        return 1;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_init(&arena, 0);
    unlink(path_of("helenus.yaml"));
    unlink(path_of(RACKDC_FILE));
    arena_free(&arena);
    rmdir(directory);
    return failed;
}
