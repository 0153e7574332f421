/* What a repair of a keyspace comes to, over views made by hand: ranges, participants, refusals in
 * Cassandra's words. */
#include "cql/schema/change.h"
#include "server/repairer/repair_plan.h"

#include "cql/base/prng.h"
#include "cql/schema/rounds.h"
#include "tests/unit/cluster/six_members.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

/* Tokens: node i (1 … 6) has -6000 + 1000 (i - 1) and 1000 (i - 1); 1, 2, 3 are us-east, 4, 5, 6
 * eu-west. */
struct fixture {
    struct six six;
    struct arena arena;
    struct schema *schema;
};

static void add_keyspace(struct fixture *f, const char *name, const char *class, const char *dc,
                         const char *factor, const char *dc2, const char *factor2)
{
    struct option_pair pairs[3] = {{bytes_str("class"), bytes_str(class)},
                                   {bytes_str(dc), bytes_str(factor)}};
    struct bytes dcs[] = {bytes_str("us-east"), bytes_str("eu-west")};
    size_t count = 2;
    if (dc2)
        pairs[count++] = (struct option_pair){bytes_str(dc2), bytes_str(factor2)};
    struct schema_env env = {
        .local_dc = dcs[0], .datacenters = dcs, .datacenters_count = 2, .nodes_count = 6};
    struct schema_property property = {
        .name = bytes_str("replication"), .is_map = true, .map = {pairs, count}};
    struct schema_properties with = {&property, 1};
    struct schema_change change = {0};
    struct fail fail = {.arena = &f->arena};
    assert_int_equal(
        schema_create_keyspace(f->schema, bytes_str(name), false, &with, &env, &change, &fail), OK);
    schema_unref(f->schema);
    f->schema = change.schema;
}

static void create_table(struct fixture *f, const struct schema_table_def *def, uint8_t id)
{
    struct schema_env env = {.new_table_id = {{0xAB, id}}};
    struct schema_change change = {0};
    struct fail fail = {.arena = &f->arena};
    assert_int_equal(schema_create_table(f->schema, def, &env, &change, &fail), OK);
    schema_unref(f->schema);
    f->schema = change.schema;
}

static void add_table(struct fixture *f, const char *ks, const char *name, uint8_t id)
{
    struct schema_column_def columns[] = {{bytes_str("p"), type_native(TYPE_BLOB), false}};
    struct bytes pk = bytes_str("p");
    struct schema_table_def def = {.keyspace = bytes_str(ks),
                                   .name = bytes_str(name),
                                   .columns = columns,
                                   .columns_count = 1,
                                   .pk = &pk,
                                   .pk_count = 1};
    create_table(f, &def, id);
}

static void add_paxos_table(struct fixture *f, const char *ks, uint8_t id)
{
    const struct type *blob = type_native(TYPE_BLOB);
    struct schema_column_def columns[] = {{bytes_str("key"), blob, false},
                                          {bytes_str("table_id"), type_native(TYPE_UUID), false},
                                          {bytes_str("promised"), blob, false},
                                          {bytes_str("accepted"), blob, false},
                                          {bytes_str("committed"), blob, false}};
    struct schema_table_def def = {.keyspace = bytes_str(ks),
                                   .name = bytes_str(ROUNDS_TABLE),
                                   .columns = columns,
                                   .columns_count = 5,
                                   .pk = &columns[0].name,
                                   .pk_count = 1,
                                   .ck = &columns[1].name,
                                   .ck_count = 1};
    create_table(f, &def, id);
}

static void fixture_init(struct fixture *f)
{
    *f = (struct fixture){0};
    six_init(&f->six);
    arena_init(&f->arena, 0);
    f->schema = schema_initial();
    add_keyspace(f, "simple", "SimpleStrategy", "replication_factor", "3", NULL, NULL);
    add_keyspace(f, "all", "NetworkTopologyStrategy", "us-east", "3", "eu-west", "3");
    add_keyspace(f, "two", "NetworkTopologyStrategy", "us-east", "2", "eu-west", "1");
    add_keyspace(f, "one", "SimpleStrategy", "replication_factor", "1", NULL, NULL);
    add_keyspace(f, "empty", "SimpleStrategy", "replication_factor", "3", NULL, NULL);
    add_keyspace(f, "abroad", "NetworkTopologyStrategy", "eu-west", "2", NULL, NULL);
    uint8_t id = 0;
    static const char *const keyspaces[] = {"simple", "all", "two", "one", "abroad"};
    for (size_t i = 0; i < sizeof keyspaces / sizeof *keyspaces; i++) {
        add_table(f, keyspaces[i], "b", ++id);
        add_table(f, keyspaces[i], "a", ++id);
    }
}

static void fixture_free(struct fixture *f)
{
    schema_unref(f->schema);
    arena_free(&f->arena);
}

static void put_token(struct buf *b, struct token t)
{
    if (t.value == INT64_MIN)
        buf_put_str(b, "min");
    else if (t.value == INT64_MAX)
        buf_put_str(b, "max");
    else
        buf_printf(b, "%lld", (long long)t.value);
}

/* "1+2+3 (min,-5000](0,max]; …", with a minus behind the participants where some replica is left
 * out; or what refuses it. */
static const char *plan(struct fixture *f, const char *ks, const char *options,
                        struct repair_plan *out)
{
    struct repair_options o;
    struct fail fail = {.arena = &f->arena};
    struct buf b = buf_in(&f->arena);
    repair_options_init(&o, &f->arena);
    while (*options) {
        size_t n = strcspn(options, " "), k = strcspn(options, "=");
        assert_int_equal(repair_options_set(&o, bytes_of(options, k),
                                            bytes_of(options + k + 1, n - k - 1), &fail),
                         OK);
        options += n + (options[n] == ' ');
    }
    struct view *v = six_view(&f->six, f->schema, SIX);
    assert_non_null(v);
    err_t err = repair_plan_make(v, bytes_str(ks), &o, out, &fail);
    if (err != OK)
        buf_printf(&b, "%s: %.*s", err_name(err), BYTES_FMT(fail.message));
    else if (out->groups_count == 0)
        buf_put_bytes(&b, out->skipped);
    for (size_t i = 0; err == OK && i < out->groups_count; i++) {
        const struct repair_group *g = &out->groups[i];
        for (size_t k = 0; k < g->participants_count; k++)
            buf_printf(&b, "%s%u", k ? "+" : i ? "; " : "", g->participants[k]);
        buf_put_str(&b, g->all_replicas ? " " : "- ");
        for (size_t k = 0; k < g->ranges_count; k++) {
            buf_put_str(&b, "(");
            put_token(&b, g->ranges[k].after);
            buf_put_str(&b, ",");
            put_token(&b, g->ranges[k].to);
            buf_put_str(&b, "]");
        }
    }
    view_unref(v);
    return arena_cstr(&f->arena, buf_bytes(&b));
}

struct plan_case {
    const char *ks, *options, *wanted;
    int shown;     /* ranges; -1: not looked at */
    unsigned down; /* a bit a node */
};

static void check(const struct plan_case *cases, size_t count)
{
    struct fixture f;
    fixture_init(&f);
    for (size_t i = 0; i < count; i++) {
        const struct plan_case *c = &cases[i];
        struct repair_plan p;
        for (int k = 0; k < SIX; k++)
            f.six.members[k].up = !(c->down >> k & 1);
        const char *got = plan(&f, c->ks, c->options, &p);
        if (strcmp(got, c->wanted) != 0)
            fail_msg("%s %s:\n got    %s\n wanted %s", c->ks, c->options, got, c->wanted);
        if (c->shown >= 0 && p.ranges_shown != (size_t)c->shown)
            fail_msg("%s %s: %zu ranges", c->ks, c->options, p.ranges_shown);
    }
    fixture_free(&f);
}

static void test_ranges(void **state)
{
    (void)state;
    struct fixture f;
    struct repair_plan p;
    fixture_init(&f);
    assert_string_equal(plan(&f, "simple", "", &p), "1+2+3 (min,-6000](-1000,0](5000,max]; "
                                                    "1+5+6 (-3000,-2000](3000,4000]; "
                                                    "1+2+6 (-2000,-1000](4000,5000]");
    assert_int_equal(p.ranges_shown, 6);
    assert_int_equal(p.tables_count, 2);
    assert_true(bytes_equal_str(p.tables[0]->name, "a"));
    /* All six everywhere: one range, in one piece. */
    assert_string_equal(plan(&f, "all", "columnFamilies=b", &p), "1+2+3+4+5+6 (min,max]");
    assert_int_equal(p.ranges_shown, 12);
    assert_int_equal(p.tables_count, 1);
    fixture_free(&f);
}

static void test_options(void **state)
{
    (void)state;
    static const struct plan_case cases[] = {
        {"simple", "primaryRange=true", "1+2+3 (min,-6000](-1000,0](5000,max]", 2, 0},
        {"all", "primaryRange=true", "1+2+3+4+5+6 (min,-6000](-1000,0](5000,max]", 2, 0},
        /* The first of its datacenter has what the others' nodes own too. */
        {"all", "primaryRange=true dataCenters=us-east", "1+2+3- (min,-6000](-4000,0](2000,max]", 8,
         0},
        {"all", "dataCenters=us-east", "1+2+3- (min,max]", 12, 0},
        {"all", "dataCenters=us-east,eu-west", "1+2+3+4+5+6 (min,max]", 12, 0},
        {"all", "hosts=127.0.1.1,127.0.2.3", "1+6- (min,max]", 12, 0},
        {"all", "hosts=127.0.1.1:7000,127.0.1.2:7000", "1+2- (min,max]", 12, 0},
        {"all", "hosts=127.0.1.1,127.0.1.2 ranges=-10:10", "1+2- (-10,10]", 1, 0},
        {"all", "ranges=10:20", "1+2+3+4+5+6 (10,20]", 1, 0},
        {"all", "ranges=20:10", "1+2+3+4+5+6 (min,10](20,max]", 1, 0},
        {"all", "ranges=10:20,5:12,30:40,14:16", "1+2+3+4+5+6 (5,20](30,40]", 4, 0},
        {"simple", "ranges=-1500:-1200", "1+2+6 (-1500,-1200]", 1, 0},
        /* Local ranges that touch are one to a reader of -st and -et. */
        {"simple", "ranges=-2500:-500",
         "1+5+6 (-2500,-2000]; 1+2+6 (-2000,-1000]; 1+2+3 (-1000,-500]", 1, 0},
        {"simple", "ranges=4500:-6500", "1+2+3 (min,-6500](5000,max]; 1+2+6 (4500,5000]", 1, 0},
    };
    check(cases, sizeof cases / sizeof *cases);
}

static void test_who_is_down(void **state)
{
    (void)state;
    static const struct plan_case cases[] = {
        {"simple", "", "UNAVAILABLE: Endpoint not alive: /127.0.1.3:7000", 6, 1u << 2},
        {"simple", "forceRepair=true",
         "1+2- (min,-6000](-1000,0](5000,max]; 1+5+6 (-3000,-2000](3000,4000]; 1+2+6 "
         "(-2000,-1000](4000,5000]",
         6, 1u << 2},
        /* Who is not asked may be down. */
        {"all", "dataCenters=us-east", "1+2+3- (min,max]", 12, 7u << 3},
        {"simple", "ranges=-2500:-2200", "1+5+6 (-2500,-2200]", 1, 1u << 2},
        {"simple", "forceRepair=true",
         "Nothing to repair in simple: no other replica of this node's ranges is up", 6, 0x3E},
    };
    check(cases, sizeof cases / sizeof *cases);
}

static void test_refused(void **state)
{
    (void)state;
    static const struct plan_case cases[] = {
        {"nope", "", "NOT_FOUND: Keyspace [nope] does not exist.", -1, 0},
        {"simple", "columnFamilies=a,c", "INVALID: Unknown keyspace/cf pair (simple.c)", -1, 0},
        {"one", "", "Replication factor is 1. No repair is needed for keyspace 'one'", -1, 0},
        {"system", "", "Replication factor is 1. No repair is needed for keyspace 'system'", -1, 0},
        {"empty", "", "Empty keyspace, skipping repair: empty", -1, 0},
        {"simple", "dataCenters=eu-west",
         "INVALID: the local data center must be part of the repair; requested [eu-west] but DC is "
         "us-east",
         -1, 0},
        {"simple", "dataCenters=us-east,asia", "INVALID: data center(s) [asia] not found", -1, 0},
        {"simple", "hosts=127.0.1.2", "INVALID: The current host must be part of the repair", -1,
         0},
        {"simple", "dataCenters=us-east hosts=127.0.1.1",
         "INVALID: Cannot combine -dc and -hosts options.", -1, 0},
        {"simple", "primaryRange=true hosts=127.0.1.1",
         "INVALID: You need to run primary range repair on all nodes in the cluster.", -1, 0},
        {"simple", "trace=true", "INVALID: Tracing of repairs is not implemented yet", -1, 0},
        {"simple", "ranges=1000:2000",
         "INVALID: Nothing to repair for (1000,2000] in simple - aborting", -1, 0},
    };
    check(cases, sizeof cases / sizeof *cases);
    struct fixture f;
    struct repair_plan p;
    fixture_init(&f);
    assert_non_null(strstr(plan(&f, "simple", "ranges=-500:500", &p),
                           "but is not fully contained in one; this would lead to imprecise"));
    assert_non_null(strstr(plan(&f, "simple", "hosts=127.0.1.1,127.0.2.1", &p),
                           "Repair requires at least two endpoints that are neighbours"));
    f.six.self = (struct uuid){{9}}; /* not a member */
    assert_non_null(strstr(plan(&f, "simple", "", &p), "BOOTSTRAPPING"));
    fixture_free(&f);
}

#define IGNORE "ignoreUnreplicatedKeyspaces=true"

static void test_unreplicated_ranges(void **state)
{
    (void)state;
    static const struct plan_case cases[] = {
        {"abroad", "ranges=100:200",
         "INVALID: Nothing to repair for (100,200] in abroad - aborting", -1, 0},
        {"abroad", IGNORE " ranges=100:200",
         "Nothing to repair in abroad: this node stores no replica of that keyspace", 0, 0},
        {"abroad", "", "Nothing to repair in abroad: this node stores no replica of that keyspace",
         0, 0},
        {"abroad", "primaryRange=true",
         "Nothing to repair in abroad: this node stores no replica of that keyspace", 0, 0},
        {"simple", IGNORE " ranges=1000:2000",
         "Nothing to repair in simple: this node is not a replica of the range", 0, 0},
        {"simple", IGNORE " ranges=1000:2000,-1500:-1200", "1+2+6 (-1500,-1200]", 1, 0},
    };
    check(cases, sizeof cases / sizeof *cases);
}

/* A pair of flags is either refused for a known conflict, or each flag keeps its effect. */
static void test_pairs_of_flags(void **state)
{
    (void)state;
    enum {
        PRIMARY = 1,
        RANGE = 2,
        DC = 4,
        HOSTS = 8,
        TABLE = 16,
        PAXOS_ONLY = 32,
        SKIP_PAXOS = 64
    };
    static const struct {
        const char *text;
        unsigned effect;
    } flags[] = {
        {"primaryRange=true", PRIMARY},
        {"ranges=100:200", RANGE},
        {"dataCenters=us-east", DC},
        {"hosts=127.0.1.1,127.0.2.3", HOSTS},
        {"columnFamilies=b", TABLE},
        {IGNORE, 0},
        {"forceRepair=true", 0},
        {"incremental=false", 0},
        {"previewKind=ALL repairPaxos=false", SKIP_PAXOS},
        {"previewKind=REPAIRED repairPaxos=false", SKIP_PAXOS},
        {"parallelism=sequential", 0},
        {"parallelism=dc_parallel", 0},
        {"jobThreads=4", 0},
        {"optimiseStreams=true", 0},
        {"repairPaxos=false", SKIP_PAXOS},
        {"paxosOnly=true", PAXOS_ONLY},
    };
    enum { FLAGS = sizeof flags / sizeof *flags };
    struct fixture f;
    fixture_init(&f);
    add_paxos_table(&f, "all", 100);
    add_paxos_table(&f, "abroad", 101);
    for (size_t pair = 0; pair < FLAGS * FLAGS; pair++) {
        size_t a = pair / FLAGS, b = pair % FLAGS;
        if (a == b)
            continue;
        unsigned both = flags[a].effect | flags[b].effect;
        char options[128], wanted[128];
        struct repair_plan p;
        snprintf(options, sizeof options, "%s %s", flags[a].text, flags[b].text);
        const char *got = plan(&f, "all", options, &p);
        if (both == (PRIMARY | HOSTS) || both == (DC | HOSTS) ||
            ((both & PAXOS_ONLY) && (both & (DC | HOSTS | SKIP_PAXOS)))) {
            assert_non_null(strstr(got, "INVALID"));
            continue;
        }
        if (both == (PRIMARY | RANGE))
            both = RANGE;
        snprintf(wanted, sizeof wanted, "%s %s",
                 both & DC      ? "1+2+3-"
                 : both & HOSTS ? "1+6-"
                                : "1+2+3+4+5+6",
                 both == (PRIMARY | DC) ? "(min,-6000](-4000,0](2000,max]"
                 : both & PRIMARY       ? "(min,-6000](-1000,0](5000,max]"
                 : both & RANGE         ? "(100,200]"
                                        : "(min,max]");
        size_t user_tables = both & PAXOS_ONLY ? 0 : both & TABLE ? 1 : 2;
        bool has_paxos = !(both & SKIP_PAXOS);
        if (strcmp(got, wanted) != 0 || p.tables_count != user_tables + has_paxos ||
            table_is_rounds(p.tables[p.tables_count - 1]) != has_paxos)
            fail_msg("%s: %s, %zu tables", options, got, p.tables_count);
        got = plan(&f, "abroad", options, &p);
        bool is_refused = (both & RANGE) && !strstr(options, IGNORE);
        if (!strstr(got, is_refused ? "aborting" : "Nothing to repair in abroad"))
            fail_msg("abroad %s: %s", options, got);
    }
    fixture_free(&f);
}

/* Whatever the ranges and sizes, the pieces are the group, each token once, and none is too
 * large. */
static void test_pieces(void **state)
{
    (void)state;
    struct prng r;
    struct fixture f;
    prng_init(&r, 1);
    fixture_init(&f);
    struct view *v = six_view(&f.six, f.schema, SIX);
    for (int round = 0; round < 300; round++) {
        struct repair_range ranges[8];
        struct repair_group g = {.ranges = ranges, .ranges_count = 1 + prng_below(&r, 8)};
        uint64_t step = UINT64_MAX / (2 * g.ranges_count - 1), at = (uint64_t)INT64_MIN;
        for (size_t i = 0; i < g.ranges_count; i++, at += 2 * step) {
            uint64_t gap = round % 2 ? prng_below(&r, step) : 0;
            ranges[i] = (struct repair_range){{(int64_t)(at + gap)}, {(int64_t)(at + step)}};
        }
        uint64_t times = (uint64_t)1 << prng_below(&r, 13), count = 0;
        uint8_t bits =
            repair_plan_grid_bits(v, bytes_str("all"), 1.0 / (double)times, ranges, g.ranges_count);
        struct buf joined = {0};
        for (struct token after = TOKEN_MIN; after.value != INT64_MAX; count++) {
            struct repair_piece piece = repair_plan_piece(&g, after, bits);
            const struct repair_range *x = (const void *)piece.ranges.p;
            size_t n = piece.ranges.n / sizeof *x;
            assert_true(n > 0 && piece.end.value > after.value);
            assert_true(repair_ranges_share(x, n) <= 1 / (times < 512 ? (double)times : 512));
            assert_true(times > 1 || !piece.is_part);
            for (size_t i = 0; i < n; i++)
                repair_plan_add_range(&joined, x[i].after, x[i].to);
            after = piece.end;
            buf_free(&piece.ranges);
        }
        assert_true(count <= 1024 + 2 * g.ranges_count);
        assert_int_equal(joined.n, g.ranges_count * sizeof *ranges);
        assert_memory_equal(joined.p, ranges, joined.n);
        buf_free(&joined);
    }
    view_unref(v);
    fixture_free(&f);
}

/* The same bytes are denser on a node that has less of the ring. */
static void test_the_grid_follows_the_own_share(void **state)
{
    (void)state;
    struct fixture f;
    const struct repair_range ring = {TOKEN_MIN, TOKEN_MAX};
    fixture_init(&f);
    for (int i = 0; i < SIX * SIX_TOKENS; i++)
        f.six.tokens[i % SIX][i / SIX].value = (i - SIX) * (INT64_MAX / SIX);
    for (int is_member = 1; is_member >= 0; is_member--) {
        struct view *v = six_view(&f.six, f.schema, SIX);
        assert_int_equal(repair_plan_grid_bits(v, bytes_str("all"), 0.1, &ring, 1), is_member * 4);
        assert_int_equal(repair_plan_grid_bits(v, bytes_str("one"), 0.1, &ring, 1), is_member * 6);
        view_unref(v);
        f.six.self = (struct uuid){{9}};
    }
    fixture_free(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ranges),
        cmocka_unit_test(test_options),
        cmocka_unit_test(test_who_is_down),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_unreplicated_ranges),
        cmocka_unit_test(test_pairs_of_flags),
        cmocka_unit_test(test_pieces),
        cmocka_unit_test(test_the_grid_follows_the_own_share),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
