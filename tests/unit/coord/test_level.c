/* What each consistency level waits for under each strategy, and which requests one node can
 * serve. */
#include "cql/data/consistency.h"
#include "cql/schema/change.h"
#include "cql/schema/rounds.h"
#include "tests/unit/coord/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

enum {
    ANY,
    ONE,
    TWO,
    THREE,
    QUORUM,
    ALL,
    LOCAL_QUORUM,
    EACH_QUORUM,
    SERIAL,
    LOCAL_SERIAL,
    LOCAL_ONE,
    NODE_LOCAL,
    LEVELS
};

static struct topology topology(void)
{
    return (struct topology){.shards = 4, .ignore_msb = 12, .local_dc = bytes_str("here")};
}

/* factor: SimpleStrategy's, or with here >= 0 NetworkTopologyStrategy of "here" and, unless
 * negative, "there". */
struct strategy {
    int32_t factor, here, there;
};

static struct keyspace make(const struct strategy *s, struct replication_dc *dcs)
{
    struct keyspace ks = {.name = bytes_str("ks"),
                          .replication = {.class = REPLICATION_SIMPLE, .factor = s->factor}};
    if (s->here < 0)
        return ks;
    dcs[0] = (struct replication_dc){.dc = bytes_str("here"), .factor = s->here};
    dcs[1] = (struct replication_dc){.dc = bytes_str("there"), .factor = s->there};
    ks.replication = (struct replication){
        .class = REPLICATION_NETWORK_TOPOLOGY, .dcs = dcs, .dcs_count = s->there < 0 ? 1 : 2};
    return ks;
}

static void test_block_for(void **state)
{
    (void)state;
    static const struct {
        struct strategy strategy;
        int32_t expected[LEVELS];
    } cases[] = {
        /*                   ANY ONE TWO THREE QUORUM ALL LOCAL_Q EACH_Q SERIAL LOCAL_S LOCAL_ONE
         *                   NODE_LOCAL */
        {{1, -1, -1}, {1, 1, 2, 3, 1, 1, 1, 1, 1, 1, 1, 1}},
        {{2, -1, -1}, {1, 1, 2, 3, 2, 2, 2, 2, 2, 2, 1, 1}},
        {{3, -1, -1}, {1, 1, 2, 3, 2, 3, 2, 2, 2, 2, 1, 1}},
        {{0, 1, -1}, {1, 1, 2, 3, 1, 1, 1, 1, 1, 1, 1, 1}},
        {{0, 3, -1}, {1, 1, 2, 3, 2, 3, 2, 2, 2, 2, 1, 1}},
        {{0, 3, 3}, {1, 1, 2, 3, 4, 6, 2, 4, 4, 2, 1, 1}},
        {{0, 1, 5}, {1, 1, 2, 3, 4, 6, 1, 4, 4, 1, 1, 1}},
    };
    struct topology t = topology();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        for (uint16_t cl = ANY; cl < LEVELS; cl++) {
            struct replication_dc dcs[2];
            struct keyspace ks = make(&cases[i].strategy, dcs);
            int32_t n = level_block_for(cl, &ks.replication, t.local_dc);
            if (n != cases[i].expected[cl])
                fail_msg("case %zu, level %u: %d", i, cl, (int)n);
        }
    struct replication local = {.class = REPLICATION_LOCAL};
    assert_int_equal(level_block_for(QUORUM, &local, t.local_dc), 1);
    assert_int_equal(level_block_for(ALL, &local, t.local_dc), 1);
}

/* required < 0: served. */
static void check(const struct strategy *s, uint16_t cl, bool write, int32_t required,
                  int32_t alive)
{
    struct topology t = topology();
    struct replication_dc dcs[2];
    struct keyspace ks = make(s, dcs);
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    err_t err = coord_check(cl, &ks, &t, write, &fail);
    assert_int_equal(err, required < 0 ? OK : ERR_UNAVAILABLE);
    if (required >= 0) {
        assert_int_equal(fail.required, required);
        assert_int_equal(fail.alive, alive);
        assert_int_equal(fail.consistency, cl);
    }
    arena_free(&a);
}

static void test_one_node(void **state)
{
    (void)state;
    static const uint16_t plain[] = {ONE, QUORUM, ALL, LOCAL_QUORUM, EACH_QUORUM, LOCAL_ONE};
    static const struct strategy one = {1, -1, -1}, three = {3, -1, -1}, here = {0, 1, -1},
                                 here_three = {0, 3, -1}, both = {0, 1, 3};
    for (int write = 0; write < 2; write++) {
        for (size_t i = 0; i < sizeof plain / sizeof *plain; i++) {
            check(&one, plain[i], write, -1, 0);
            check(&here, plain[i], write, -1, 0);
        }
        check(&three, ONE, write, -1, 0);
        check(&three, TWO, write, 2, 1);
        check(&three, THREE, write, 3, 1);
        check(&three, QUORUM, write, 2, 1);
        check(&three, ALL, write, 3, 1);
        check(&here_three, LOCAL_QUORUM, write, 2, 1);
        check(&here_three, EACH_QUORUM, write, 2, 0); /* though one is alive */
        check(&both, LOCAL_QUORUM, write, -1, 0);
        check(&both, QUORUM, write, 3, 1);
        check(&both, EACH_QUORUM, write, 2, 0); /* the other datacenter's quorum */
    }
    check(&one, ANY, true, -1, 0);
}

static void check_refused(uint16_t cl, bool write, err_t expected, const char *message)
{
    struct topology t = topology();
    struct replication_dc dcs[2];
    struct keyspace ks = make(&(struct strategy){1, -1, -1}, dcs);
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    assert_int_equal(coord_check(cl, &ks, &t, write, &fail), expected);
    assert_true(bytes_equal_str(fail.message, message));
    arena_free(&a);
}

static void test_refused(void **state)
{
    (void)state;
    check_refused(ANY, false, ERR_INVALID, "ANY ConsistencyLevel is only supported for writes");
    check_refused(SERIAL, true, ERR_INVALID,
                  "You must use conditional updates for serializable writes");
    check_refused(LOCAL_SERIAL, true, ERR_INVALID,
                  "You must use conditional updates for serializable writes");
    check_refused(LEVELS, false, ERR_PROTOCOL, "Unknown code 12 for a consistency level");
    check_refused(UINT16_MAX, true, ERR_PROTOCOL, "Unknown code 65535 for a consistency level");
}

/* --- Over live replicas: all levels × topologies × live sets ---------------------------------- */

/* The rules once more, by counting: what a level asks of live (or acknowledging) replicas, here and
 * in each datacenter. */
struct rule {
    const char *nodes, *replication;
    int32_t factors[3]; /* of dc1, dc2, dc3; SimpleStrategy: its factor, 0, 0 */
    bool simple;
};
static const struct rule rules[] = {
    {"dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 3", {3}, true},
    {"dc1/r1 dc1/r1 dc2/r1 dc2/r1", "SimpleStrategy replication_factor 3", {3}, true},
    {"dc1/r1 dc1/r1", "SimpleStrategy replication_factor 1", {1}, true},
    {"dc1/r1 dc1/r2 dc1/r3", "NetworkTopologyStrategy dc1 3", {3, 0, 0}, false},
    {"dc1/r1 dc1/r2 dc1/r3 dc2/r1 dc2/r2 dc2/r3",
     "NetworkTopologyStrategy dc1 3 dc2 3",
     {3, 3, 0},
     false},
    {"dc1/r1 dc1/r2 dc2/r1 dc2/r2 dc2/r3", "NetworkTopologyStrategy dc1 1 dc2 3", {1, 3, 0}, false},
    {"dc1/r1 dc2/r1 dc2/r2", "NetworkTopologyStrategy dc2 2", {0, 2, 0}, false},
    {"dc1/r1 dc1/r2 dc2/r1 dc2/r2 dc3/r1",
     "NetworkTopologyStrategy dc1 2 dc2 2 dc3 1",
     {2, 2, 1},
     false},
    {"dc1/r1 dc1/r2",
     "NetworkTopologyStrategy dc1 3",
     {3, 0, 0},
     false}, /* more than there are nodes */
};

struct counts {
    int32_t dc[3], total;
};

/* OK, or the numbers that Unavailable tells. */
static bool expected(const struct rule *r, uint16_t cl, const struct counts *n, int32_t *required,
                     int32_t *present)
{
    int32_t total = r->factors[0] + r->factors[1] + r->factors[2];
    int32_t here = r->simple ? total : r->factors[0];
    *present = n->total;
    switch (cl) {
    case ANY:
    case ONE: *required = 1; break;
    case TWO: *required = 2; break;
    case THREE: *required = 3; break;
    case QUORUM: *required = total / 2 + 1; break;
    case ALL: *required = total; break;
    case LOCAL_ONE:
        *required = 1;
        *present = n->dc[0];
        break;
    case LOCAL_QUORUM:
        *required = here / 2 + 1;
        *present = n->dc[0];
        break;
    default: /* EACH_QUORUM */
        *required = total / 2 + 1;
        for (int i = 0; i < 3 && !r->simple; i++) {
            *required = r->factors[i] / 2 + 1;
            *present = n->dc[i];
            if (r->factors[i] && *present < *required) {
                *present = 0;
                return false;
            }
        }
        if (!r->simple)
            return true;
    }
    return *present >= *required;
}

static struct counts count(const struct cluster *c, const struct replicas *all, uint32_t set)
{
    struct counts n = {0};
    for (uint16_t i = 0; i < all->count; i++)
        if (set >> i & 1) {
            n.dc[c->members[all->nodes[i]].dc.p[2] - '1']++;
            n.total++;
        }
    return n;
}

/* Once a level is noted all is as it was, of this level and of others. */
static void check_noted(const struct replicas *all, uint16_t cl, uint32_t set)
{
    struct replicas noted = *all;
    level_note(cl, &noted);
    for (uint16_t asked = ANY; asked <= LOCAL_ONE; asked++) {
        assert_int_equal(level_reached(asked, &noted, set, false),
                         level_reached(asked, all, set, false));
        assert_int_equal(level_is_possible(asked, &noted, set), level_is_possible(asked, all, set));
        assert_int_equal(level_check(asked, &noted, set, false, NULL),
                         level_check(asked, all, set, false, NULL));
        for (uint16_t i = 0; i < all->count; i++)
            assert_int_equal(level_lacks(asked, &noted, set, i), level_lacks(asked, all, set, i));
    }
}

static void check_set(struct cluster *c, const struct rule *r, struct replicas *all, uint16_t cl,
                      uint32_t set)
{
    check_noted(all, cl, set);
    struct counts n = count(c, all, set);
    int32_t required, present;
    bool good = expected(r, cl, &n, &required, &present);
    assert_int_equal(level_reached(cl, all, set, false), good);
    assert_int_equal(level_is_possible(cl, all, ~set), good);
    assert_true(level_reached(ANY, all, set, true));
    uint32_t up = 0;
    for (uint16_t i = 0; i < all->count; i++)
        up |= (set >> i & 1) << all->nodes[i];
    cluster_set_up(c, up);
    all->view = c->env.view;
    assert_int_equal(replicas_up(all), set);
    for (int write = 0; write < 2; write++) {
        struct fail fail = {.arena = &c->arena};
        err_t err = level_check(cl, all, replicas_up(all), write, &fail);
        if (cl == ANY) {
            assert_int_equal(err, write ? OK : ERR_INVALID);
            continue;
        }
        assert_int_equal(err, good ? OK : ERR_UNAVAILABLE);
        if (good)
            continue;
        assert_int_equal(fail.required, required);
        assert_int_equal(fail.alive, present);
        assert_int_equal(fail.consistency, cl);
    }
}

static void test_live_sets(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        struct cluster c;
        cluster_init(&c, rules[i].nodes, rules[i].replication);
        for (int64_t token = 500; token < 7000; token += 1000) {
            struct replicas all;
            replicas_of(&c.env, c.table->ks, (struct token){token}, &all);
            for (uint32_t set = 0; set < 1u << all.count; set++)
                for (uint16_t cl = ANY; cl <= LOCAL_ONE; cl++)
                    if (cl != SERIAL && cl != LOCAL_SERIAL)
                        check_set(&c, &rules[i], &all, cl, set);
        }
        cluster_free(&c);
    }
}

/* By hand, as Cassandra words them: six nodes, three replicas in each of two datacenters. */
static void test_words(void **state)
{
    (void)state;
    static const struct {
        uint16_t cl;
        uint32_t up;
        const char *message; /* NULL: available */
        int32_t required, alive;
    } cases[] = {
        {ONE, 040, NULL, 0, 0},
        {QUORUM, 074, NULL, 0, 0},
        {QUORUM, 070, "Cannot achieve consistency level QUORUM", 4, 3},
        {LOCAL_QUORUM, 003, NULL, 0, 0},
        {LOCAL_QUORUM, 071, "Cannot achieve consistency level LOCAL_QUORUM", 2, 1},
        {LOCAL_ONE, 070, "Cannot achieve consistency level LOCAL_ONE", 1, 0},
        {EACH_QUORUM, 066, NULL, 0, 0},
        {EACH_QUORUM, 047, "Cannot achieve consistency level EACH_QUORUM in DC dc2", 2, 0},
        {EACH_QUORUM, 071, "Cannot achieve consistency level EACH_QUORUM in DC dc1", 2, 0},
        {ALL, 076, "Cannot achieve consistency level ALL", 6, 5},
    };
    struct cluster c;
    cluster_init(&c, "dc1/r1 dc1/r2 dc1/r3 dc2/r1 dc2/r2 dc2/r3",
                 "NetworkTopologyStrategy dc1 3 dc2 3");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cluster_set_up(&c, cases[i].up);
        struct replicas all;
        replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
        assert_int_equal(all.count, 6);
        struct fail fail = {.arena = &c.arena};
        err_t err = level_check(cases[i].cl, &all, replicas_up(&all), true, &fail);
        assert_int_equal(err, cases[i].message ? ERR_UNAVAILABLE : OK);
        if (cases[i].message == NULL)
            continue;
        assert_true(bytes_equal_str(fail.message, cases[i].message));
        assert_int_equal(fail.required, cases[i].required);
        assert_int_equal(fail.alive, cases[i].alive);
    }
    cluster_free(&c);
}

/* --- Whom a read asks ------------------------------------------------------------------------- */

static void check_contacts(struct cluster *c, uint16_t cl, const char *nodes, int spare)
{
    struct replicas all;
    struct contacts contacts;
    replicas_of(&c->env, c->table->ks, (struct token){2500}, &all);
    assert_int_equal(read_contacts(cl, &c->env, &all, NULL, 0, &contacts, NULL), OK);
    assert_int_equal(contacts.count, strlen(nodes));
    for (uint8_t i = 0; i < contacts.count; i++)
        assert_int_equal(all.nodes[contacts.replicas[i]], nodes[i] - '0');
    uint32_t left = replicas_up(&all);
    for (uint8_t i = 0; i < contacts.count; i++)
        left &= ~bit(contacts.replicas[i]);
    read_ranking(cl, &c->env, &all, NULL, left, &contacts);
    assert_int_equal(contacts.count ? all.nodes[contacts.replicas[0]] : -1, spare);
}

static void test_contacts(void **state)
{
    (void)state;
    struct cluster c;
    /* Natural order for 2500: 2 3 4 5 0 1, as tokens lie. Node 0 is this one, node 1 in its
     * rack. */
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r2 dc2/r1 dc2/r2 dc2/r3",
                 "NetworkTopologyStrategy dc1 3 dc2 3");
    check_contacts(&c, ONE, "0", 1);
    check_contacts(&c, QUORUM, "0123", 4);
    check_contacts(&c, LOCAL_QUORUM, "01", 2);
    check_contacts(&c, EACH_QUORUM, "0134", 2);
    check_contacts(&c, ALL, "012345", -1);
    cluster_set_up(&c, 075);
    check_contacts(&c, LOCAL_QUORUM, "02", -1);
    check_contacts(&c, EACH_QUORUM, "0234", 5);
    /* A node that answers more than twice as slowly goes behind the others of its datacenter; one a
     * little slower does not. */
    cluster_set_up(&c, 077);
    c.env.latency = latency_new(1);
    for (int i = 0; i < 100; i++) {
        latency_sample(c.env.latency, 1, 100);
        latency_sample(c.env.latency, 2, 150);
        latency_sample(c.env.latency, 3, 140);
    }
    check_contacts(&c, QUORUM, "0123", 4);
    for (int i = 0; i < 100; i++) {
        latency_sample(c.env.latency, 1, 100);
        latency_sample(c.env.latency, 2, 9000);
    }
    check_contacts(&c, LOCAL_QUORUM, "02", 1);
    check_contacts(&c, ALL, "021345", -1);
    latency_free(c.env.latency);
    c.env.latency = NULL;
    /* Who may lack writes comes last: this node, too. */
    c.members[0].lacks_hints = true;
    c.members[1].up_since.us = 1000;
    c.env.now.mono.us = 2000;
    cluster_set_up(&c, 077);
    check_contacts(&c, LOCAL_QUORUM, "20", 1);
    check_contacts(&c, QUORUM, "2345", 0);
    c.env.now.mono.us += MEMBER_BACK_US;
    check_contacts(&c, LOCAL_QUORUM, "12", 0);
    /* Who is slow comes before it, who is stuck behind; and both count. */
    c.members[1].troubles = 1 << TROUBLE_STUCK;
    c.members[2].troubles = 1 << TROUBLE_SLOW;
    cluster_set_up(&c, 077);
    check_contacts(&c, LOCAL_QUORUM, "20", 1);
    check_contacts(&c, ALL, "345201", -1);
    cluster_free(&c);
}

/* --- While a range changes its replicas ------------------------------------------------------- */

/* Replicas are 0, 1 and 2, and 3 takes the place of 2: sets are bits of these. */
static void test_two_sets(void **state)
{
    (void)state;
    static const struct {
        uint16_t cl;
        uint32_t acked;
        bool reached;
        int32_t required, received; /* of the set that is short */
    } cases[] = {
        {ONE, 001, true, 0, 0},    {ONE, 004, false, 1, 0},         {ONE, 014, true, 0, 0},
        {QUORUM, 003, true, 0, 0}, {QUORUM, 005, false, 2, 1},      {QUORUM, 011, false, 2, 1},
        {QUORUM, 015, true, 0, 0}, {QUORUM, 014, false, 2, 1},      {ALL, 007, false, 3, 2},
        {ALL, 017, true, 0, 0},    {LOCAL_QUORUM, 003, true, 0, 0}, {LOCAL_ONE, 010, false, 1, 0},
    };
    static const struct token next[] = {{1000}, {2000}, {4000}, {3000}};
    struct cluster c;
    struct replicas all;
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 3");
    uint64_t one_set = view_keyspace(c.env.view, c.table->ks->name)->placed_epoch;
    c.next_tokens = next;
    cluster_set_up(&c, UINT32_MAX);
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    assert_int_equal(all.count, 4);
    assert_int_equal(all.before, 007);
    assert_int_equal(all.after, 013);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint16_t cl = cases[i].cl;
        uint32_t acked = cases[i].acked;
        struct fail fail = {.arena = &c.arena};
        check_noted(&all, cl, acked);
        assert_int_equal(level_reached(cl, &all, acked, false), cases[i].reached);
        assert_int_equal(level_is_possible(cl, &all, ~acked), cases[i].reached);
        assert_int_equal(level_check(cl, &all, acked, false, &fail),
                         cases[i].reached ? OK : ERR_UNAVAILABLE);
        if (cases[i].reached)
            continue;
        int32_t required, received;
        level_count(cl, &all, acked, &required, &received);
        assert_int_equal(required, cases[i].required);
        assert_int_equal(received, cases[i].received);
        assert_int_equal(fail.required, required);
        assert_int_equal(fail.alive, received);
    }
    /* Those that stay are asked first. */
    struct contacts contacts;
    assert_int_equal(read_contacts(QUORUM, &c.env, &all, NULL, 0, &contacts, NULL), OK);
    assert_int_equal(contacts.count, 2);
    assert_int_equal(contacts.replicas[0] + contacts.replicas[1], 1);
    assert_int_equal(read_contacts(QUORUM, &c.env, &all, NULL, 2, &contacts, NULL), OK);
    assert_int_equal(contacts.count, 3);
    /* Who may be absent is no quorum of either set. */
    assert_true(replicas_may_lack(&all, 014));
    assert_false(replicas_may_lack(&all, 005));
    assert_false(replicas_may_lack(&all, 011));
    /* Whoever judges by an older view is refused, at both ends of the change. */
    uint64_t epoch = c.env.view->epoch;
    assert_true(view_refuses(c.env.view, epoch - 1, &c.table->id));
    cluster_set_up(&c, 7);
    assert_false(view_refuses(c.env.view, epoch, &c.table->id));
    assert_true(view_keyspace(c.env.view, c.table->ks->name)->placed_epoch > one_set);
    memcpy(c.tokens, next, sizeof next);
    c.next_tokens = NULL;
    cluster_set_up(&c, 7);
    assert_true(view_refuses(c.env.view, epoch, &c.table->id));
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    assert_int_equal(all.count, 3);
    assert_int_equal(all.nodes[2], 3);
    cluster_free(&c);
}

/* Whoever reads without knowing that there are votes is refused; whoever writes is not. */
static void test_votes_begin(void **state)
{
    (void)state;
    struct cluster c;
    const struct type *blob = type_native(TYPE_BLOB);
    struct schema_column_def columns[] = {{bytes_str("key"), blob, false},
                                          {bytes_str("table_id"), type_native(TYPE_UUID), false},
                                          {bytes_str("promised"), blob, false},
                                          {bytes_str("accepted"), blob, false},
                                          {bytes_str("committed"), blob, false}};
    struct schema_table_def def = {.keyspace = bytes_str("ks"),
                                   .name = bytes_str(ROUNDS_TABLE),
                                   .columns = columns,
                                   .columns_count = 5,
                                   .pk = &columns[0].name,
                                   .pk_count = 1,
                                   .ck = &columns[1].name,
                                   .ck_count = 1};
    struct schema_env env = {.new_table_id = {{0xAB, 2}}};
    struct schema_change change = {0};
    cluster_init(&c, "dc1/r1 dc1/r1", "SimpleStrategy replication_factor 2");
    struct fail fail = {.arena = &c.arena};
    struct uuid id = c.table->id;
    uint64_t before = c.env.view->epoch;
    cluster_set_up(&c, 3);
    assert_false(view_refuses_unvoted(c.env.view, before, &id));
    assert_int_equal(schema_create_table(c.schema, &def, &env, &change, &fail), OK);
    schema_unref(c.schema);
    c.schema = change.schema;
    for (int i = 0; i < 3; i++) {
        cluster_set_up(&c, 3);
        assert_true(view_refuses_unvoted(c.env.view, before + 1, &id));
        assert_false(view_refuses_unvoted(c.env.view, before + 2, &id));
        assert_false(view_refuses(c.env.view, before + 1, &id));
    }
    cluster_free(&c);
}

/* Absent ones may be no quorum of all replicas, nor of one datacenter. */
static void test_may_lack(void **state)
{
    (void)state;
    struct cluster c;
    struct replicas all;
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc2/r1 dc2/r1 dc2/r1",
                 "NetworkTopologyStrategy dc1 3 dc2 3");
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    for (uint32_t absent = 0; absent < 64; absent++)
        assert_int_equal(replicas_may_lack(&all, absent),
                         __builtin_popcount(absent & 7) < 2 && __builtin_popcount(absent >> 3) < 2);
    cluster_free(&c);
}

static void test_latency(void **state)
{
    (void)state;
    struct latency *l = latency_new(1);
    assert_int_equal(latency_percentile_us(l, 99), -1);
    for (int i = 0; i < 1000; i++)
        latency_sample(l, 1, 100 + i);
    int64_t half = latency_percentile_us(l, 50), most = latency_percentile_us(l, 99);
    assert_true(half >= 600 && half < 600 * 1.13);
    assert_true(most >= 1090 && most < 1090 * 1.13);
    /* What was lately counts more. */
    for (int i = 0; i < 100000; i++)
        latency_sample(l, 1, 10);
    assert_true(latency_percentile_us(l, 99.9) < 20);
    latency_free(l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_block_for),   cmocka_unit_test(test_one_node),
        cmocka_unit_test(test_refused),     cmocka_unit_test(test_live_sets),
        cmocka_unit_test(test_words),       cmocka_unit_test(test_contacts),
        cmocka_unit_test(test_two_sets),    cmocka_unit_test(test_may_lack),
        cmocka_unit_test(test_votes_begin), cmocka_unit_test(test_latency),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
