/* Sloppy quorums and votes: who stands in for whom, what counts, whom a read asks. Every set of
 * nodes that may be up, for every token of a small cluster. */
#include "cql/data/consistency.h"
#include "server/cluster/features.h"
#include "server/coord/moves.h"
#include "tests/unit/coord/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { NODES = 6, REPLICAS = 3 };

static struct sender asker; /* replies are given back by hand here */

static void make_sloppy(struct cluster *c)
{
    schema_table(c->schema, bytes_str("ks"), bytes_str("t"))->options.sloppy_quorum = true;
}

static uint32_t homes_of(const struct cluster *c, struct token token)
{
    struct replicas all;
    uint32_t set = 0;
    replicas_of(&c->env, c->table->ks, token, &all);
    for (uint16_t i = 0; i < all.count; i++)
        set |= 1u << all.nodes[i];
    return set;
}

static uint32_t node_of(const struct message *m)
{
    return m->node ? m->node - 1u : 0;
}

/* --- Writes ----------------------------------------------------------------------------------- */

struct run {
    struct coord_write w;
    struct message_queue out;
    struct message *lent[16];
    uint32_t count;
};

static void take_out(struct run *r)
{
    for (struct message *m; (m = message_pop(&r->out));)
        r->lent[r->count++] = m;
}

static enum write_kind kind_of(struct message *m)
{
    return container_of(m, struct message_write, head)->kind;
}

/* Answers all messages of that kind; returns the last progress that was news. */
static enum coord_progress answer(struct run *r, enum write_kind kind, err_t err)
{
    enum coord_progress last = COORD_WAIT;
    for (uint32_t i = 0; i < r->count; i++) {
        if (r->lent[i] == NULL || kind_of(r->lent[i]) != kind)
            continue;
        struct message *m = r->lent[i];
        r->lent[i] = NULL;
        m->is_reply = true;
        m->err = err;
        enum coord_progress p = coord_write_reply(&r->w, m, &r->out);
        last = p == COORD_WAIT ? last : p;
        take_out(r);
    }
    return last;
}

static err_t start(struct run *r, struct cluster *c, const struct coord_mutation *m,
                   bool may_be_sloppy, struct fail *fail)
{
    *r = (struct run){0};
    struct coord_write_options o = {.env = &c->env,
                                    .cl = CL_QUORUM,
                                    .type = "SIMPLE",
                                    .mutations = m,
                                    .count = 1,
                                    .deadline = {5000000},
                                    .arena = &c->arena,
                                    .sender = &asker,
                                    .may_be_sloppy = may_be_sloppy};
    err_t err = coord_write_start(&r->w, &o, &r->out, fail);
    take_out(r);
    return err;
}

/* Stand-ins are up, no replicas, and none twice: one disk never counts for two. */
static uint32_t check_stand_ins(struct run *r, uint32_t homes, uint32_t up)
{
    uint32_t nodes = 0, targets = 0, count = 0;
    for (uint32_t i = 0; i < r->count; i++) {
        if (kind_of(r->lent[i]) != WRITE_KEEP)
            continue;
        uint32_t node = 1u << node_of(r->lent[i]);
        uint32_t target =
            1u << (container_of(r->lent[i], struct message_write, head)->keeps_for - 1);
        assert_true(up & ~homes & ~nodes & node);
        assert_true(homes & ~up & ~targets & target);
        nodes |= node;
        targets |= target;
        count++;
    }
    return count;
}

static void check_write(struct cluster *c, uint32_t i, uint32_t up, enum write_kind first)
{
    struct coord_mutation m = cluster_mutation(c, i);
    uint32_t homes = homes_of(c, m.token), left = (uint32_t)__builtin_popcount(homes & up);
    uint32_t others = (uint32_t)__builtin_popcount(up & ~homes), absent = REPLICAS - left;
    uint32_t kept = left >= 2 || left == 0 ? 0 : absent < others ? absent : others;
    struct fail fail = {.arena = &c->arena};
    struct run r;
    assert_int_equal(start(&r, c, &m, false, &fail), left >= 2 ? OK : ERR_UNAVAILABLE);
    if (left >= 2) {
        answer(&r, WRITE_CLIENT, OK);
        answer(&r, WRITE_LOCAL, OK);
        coord_write_end(&r.w);
    }
    err_t err = start(&r, c, &m, true, &fail);
    assert_int_equal(err, left + kept >= 2 ? OK : ERR_UNAVAILABLE);
    if (err != OK)
        return;
    assert_int_equal(check_stand_ins(&r, homes, up), kept);
    assert_int_equal(r.w.is_sloppy, kept != 0);
    if (kept) {
        /* The one replica that is left must take it, whatever others keep. */
        enum write_kind second = first == WRITE_KEEP ? WRITE_CLIENT : WRITE_KEEP;
        assert_int_equal(answer(&r, first, OK), COORD_WAIT);
        assert_int_not_equal(answer(&r, second, OK), COORD_WAIT);
    } else {
        assert_int_not_equal(answer(&r, WRITE_CLIENT, OK), COORD_WAIT);
    }
    answer(&r, WRITE_LOCAL, OK);
    assert_int_equal(coord_write_err(&r.w, &fail), OK);
    assert_int_equal(coord_write_progress(&r.w), COORD_ENDED);
    coord_write_end(&r.w);
}

static void test_writes(void **state)
{
    (void)state;
    struct cluster c;
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc1/r1",
                 "SimpleStrategy replication_factor 3");
    make_sloppy(&c);
    for (uint32_t up = 1; up < 1u << NODES; up += 2) { /* this node, 0, always is */
        cluster_set_up(&c, up);
        for (uint32_t i = 0; i < NODES; i++) {
            check_write(&c, i, up, WRITE_KEEP);
            check_write(&c, i, up, WRITE_CLIENT);
        }
    }
    cluster_free(&c);
}

/* Whoever does not answer as expected: the write fails, and hints are kept here instead. */
static void test_writes_that_fail(void **state)
{
    (void)state;
    struct cluster c;
    struct run r;
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc1/r1",
                 "SimpleStrategy replication_factor 3");
    make_sloppy(&c);
    struct coord_mutation m = cluster_mutation(&c, 1);
    uint32_t homes = homes_of(&c, m.token);
    cluster_set_up(&c, (~homes & 077) | (homes & -homes) | 1); /* one replica is left */
    for (int stand_ins_fail = 0; stand_ins_fail < 2; stand_ins_fail++) {
        struct fail fail = {.arena = &c.arena};
        assert_int_equal(start(&r, &c, &m, true, &fail), OK);
        answer(&r, WRITE_CLIENT, stand_ins_fail ? OK : ERR_IO);
        answer(&r, WRITE_KEEP, stand_ins_fail ? ERR_IO : OK);
        answer(&r, WRITE_LOCAL, OK);
        assert_int_equal(coord_write_progress(&r.w), COORD_ENDED);
        assert_int_equal(coord_write_err(&r.w, &fail),
                         stand_ins_fail ? ERR_WRITE_TIMEOUT : ERR_WRITE_FAILURE);
        coord_write_end(&r.w);
    }
    /* A table that is not sloppy, a level that cannot be, hints that are switched off. */
    schema_table(c.schema, bytes_str("ks"), bytes_str("t"))->options.sloppy_quorum = false;
    assert_int_equal(start(&r, &c, &m, true, NULL), ERR_UNAVAILABLE);
    make_sloppy(&c);
    c.limits.hinted_handoff_enabled = false;
    assert_int_equal(start(&r, &c, &m, true, NULL), ERR_UNAVAILABLE);
    c.limits.hinted_handoff_enabled = true;
    /* Who is away for longer than hints are kept has no stand-in. */
    for (uint32_t i = 0; i < NODES; i++)
        c.members[i].down_since.us = c.members[i].up ? 0 : 1;
    c.env.now.mono.us = c.limits.max_hint_window_us + 2;
    cluster_set_up(&c, (~homes & 077) | (homes & -homes) | 1);
    assert_int_equal(start(&r, &c, &m, true, NULL), ERR_UNAVAILABLE);
    cluster_free(&c);
}

/* --- Reads ------------------------------------------------------------------------------------ */

static err_t consume(void *ctx, struct bytes result, bool more, bool *want_more)
{
    (void)ctx;
    (void)result;
    (void)more;
    (void)want_more;
    return OK;
}

static uint32_t rows_wanted(void *ctx)
{
    (void)ctx;
    return 10;
}

/* The nodes that a read asks, and whether it may lack something. 0: Unavailable. */
static uint32_t asked(struct cluster *c, const struct bytes *key, bool *is_sloppy)
{
    static const struct read_position begin;
    static const struct slice whole = {{(const uint8_t *)"", 0}, {(const uint8_t *)"\xff", 1}};
    struct coord_spares spares = {0};
    struct message_queue out = {0};
    struct read_command command = {
        .table = c->table, .keys = key, .keys_count = 1, .slices = &whole, .slices_count = 1};
    static const struct find entries;
    command.find = c->table->base ? &entries : NULL;
    struct coord_read_options o = {.env = &c->env,
                                   .cl = CL_QUORUM,
                                   .command = &command,
                                   .position = &begin,
                                   .sink = {.consume = consume, .rows_wanted = rows_wanted},
                                   .deadline = {c->env.now.mono.us + 5000000},
                                   .arena = &c->arena,
                                   .sender = &asker,
                                   .spares = &spares,
                                   .may_be_sloppy = true};
    struct coord_read *r = coord_read_start(&o, &out);
    uint32_t set = 0;
    struct message *all[NODES];
    uint32_t count = 0;
    for (struct message *m; (m = message_pop(&out)); set |= 1u << node_of(m))
        all[count++] = m;
    *is_sloppy = coord_read_is_sloppy(r);
    coord_read_cancel(r);
    for (uint32_t i = 0; i < count; i++) {
        all[i]->err = ERR_TIMED_OUT;
        coord_read_reply(r, all[i], &out);
    }
    assert_null(out.head);
    coord_read_end(r);
    coord_spares_free(&spares);
    return set;
}

static void test_reads(void **state)
{
    (void)state;
    struct cluster c;
    bool is_sloppy;
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc1/r1",
                 "SimpleStrategy replication_factor 3");
    make_sloppy(&c);
    struct bytes key = bytes_str("k");
    uint32_t homes = homes_of(&c, token_of_key(key));
    for (uint32_t up = 1; up < 1u << NODES; up += 2)
        for (uint32_t behind = 0; behind < 1u << NODES; behind++) {
            if (behind & ~homes)
                continue;
            for (uint32_t i = 0; i < NODES; i++)
                c.members[i].lacks_hints = behind >> i & 1;
            cluster_set_up(&c, up);
            uint32_t good = homes & up & ~behind, set = asked(&c, &key, &is_sloppy);
            if (__builtin_popcount(good) >= 2) { /* those that may lack writes are not needed */
                assert_int_equal(__builtin_popcount(set), 2);
                assert_int_equal(set & ~good, 0);
                assert_false(is_sloppy);
            } else {
                assert_int_equal(set, homes & up);
                assert_int_equal(is_sloppy, set && set != homes);
            }
        }
    cluster_free(&c);
}

/* Which rows a view has is not asked of a quorum: the one replica that took a write may not be in
 * it. */
static void test_views(void **state)
{
    (void)state;
    struct cluster c;
    bool is_sloppy;
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc1/r1",
                 "SimpleStrategy replication_factor 3");
    struct table strict = *c.table, sloppy = strict;
    strict.base = sloppy.base = c.table;
    sloppy.options.sloppy_quorum = true;
    for (uint32_t i = 0; i < NODES; i++)
        c.members[i].features = FEATURES_KNOWN;
    cluster_set_up(&c, (1u << NODES) - 1);
    struct bytes key = bytes_str("");
    c.table = &strict;
    assert_int_not_equal(asked(&c, &key, &is_sloppy), 0);
    c.table = &sloppy;
    assert_int_equal(asked(&c, &key, &is_sloppy), 0);
    c.table = strict.base;
    cluster_free(&c);
}

/* --- Votes ------------------------------------------------------------------------------------ */

/* us-east is dc1: four votes for each replica there, and one for those of dc2. */
static void give_votes(struct cluster *c)
{
    static struct option_pair pair;
    struct replication *r = &schema_keyspace(c->schema, bytes_str("ks"))->replication;
    pair = (struct option_pair){bytes_str("dc1"), bytes_str("4")};
    r->votes = (struct option_map){&pair, 1};
    r->dcs[0].extra_votes = 3;
}

static void check_contacts(const char *nodes, uint32_t expected)
{
    struct cluster c;
    struct replicas all;
    struct contacts contacts;
    uint32_t set = 0;
    cluster_init(&c, nodes, "NetworkTopologyStrategy dc1 3 dc2 3");
    give_votes(&c);
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    level_note(CL_QUORUM, &all);
    assert_int_equal(read_contacts(CL_QUORUM, &c.env, &all, NULL, 0, &contacts, NULL), OK);
    for (uint8_t i = 0; i < contacts.count; i++)
        set |= 1u << all.nodes[contacts.replicas[i]];
    assert_int_equal(set, expected);
    cluster_free(&c);
}

static void test_votes(void **state)
{
    (void)state;
    /* bits of nodes: three of dc1, then three of dc2. 8 of 15 votes are a quorum. */
    static const struct {
        uint32_t set;
        int32_t votes;
    } cases[] = {{003, 8}, {001, 4}, {071, 7}, {070, 3}, {073, 11}, {077, 15}};
    struct cluster c;
    struct replicas all;
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc2/r1 dc2/r1 dc2/r1",
                 "NetworkTopologyStrategy dc1 3 dc2 3");
    give_votes(&c);
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    level_note(CL_QUORUM, &all);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int32_t required, received;
        assert_int_equal(level_reached(CL_QUORUM, &all, cases[i].set, false), cases[i].votes >= 8);
        level_count(CL_QUORUM, &all, cases[i].set, &required, &received);
        assert_int_equal(required, 8);
        assert_int_equal(received, cases[i].votes);
    }
    /* They are for QUORUM only. */
    assert_false(level_reached(CL_SERIAL, &all, 003, false));
    assert_true(level_reached(CL_LOCAL_QUORUM, &all, 003, false));
    assert_false(level_reached(CL_EACH_QUORUM, &all, 007, false));
    struct fail fail = {.arena = &c.arena};
    assert_int_equal(level_check(CL_QUORUM, &all, 071, false, &fail), ERR_UNAVAILABLE);
    assert_int_equal(fail.required, 8);
    assert_int_equal(fail.alive, 7);
    /* What a quorum may be on alone cannot be done without when replicas are made equal. */
    assert_false(replicas_may_lack(&all, 003));
    assert_true(replicas_may_lack(&all, 001));
    cluster_free(&c);
    /* A client in the home region asks its own; one far away no more than it must. */
    check_contacts("dc1/r1 dc1/r1 dc1/r1 dc2/r1 dc2/r1 dc2/r1", 003);
    check_contacts("dc2/r1 dc2/r1 dc2/r1 dc1/r1 dc1/r1 dc1/r1", 030);
}

/* These nodes as a set of replicas, whose order differs from range to range. */
static uint32_t set_of(const struct replicas *all, uint32_t nodes)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++)
        set |= (nodes >> all->nodes[i] & 1) << i;
    return set;
}

/* Of three votes that are a quorum of five, two are one replica's: three replicas are all, and no
 * quorum. A report must not promise that a read of one has all that was written at QUORUM. */
static void test_what_an_answer_contains(void **state)
{
    (void)state;
    /* bits of nodes: two of dc1, which have two votes each, then one of dc2 */
    static const struct {
        uint32_t used;
        uint16_t with_votes, without;
    } cases[] = {{0, CL_ANY, CL_ANY},       {1, CL_ALL, CL_ALL},       {4, CL_ALL, CL_ALL},
                 {3, CL_QUORUM, CL_QUORUM}, {5, CL_QUORUM, CL_QUORUM}, {7, CL_ONE, CL_ONE}};
    struct cluster c;
    struct replicas all;
    cluster_init(&c, "dc1/r1 dc1/r1 dc2/r1", "NetworkTopologyStrategy dc1 2 dc2 1");
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(level_contained(&all, set_of(&all, cases[i].used)), cases[i].without);
    give_votes(&c);
    schema_keyspace(c.schema, bytes_str("ks"))->replication.dcs[0].extra_votes = 1;
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(level_contained(&all, set_of(&all, cases[i].used)), cases[i].with_votes);
    cluster_free(&c);
}

/* The replicas stay, and get other votes: a quorum of before and one of after may have none in
 * common, so that both count until all replicas were made equal. */
static void test_new_votes(void **state)
{
    (void)state;
    struct cluster c;
    struct replicas all;
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc2/r1 dc2/r1 dc2/r1",
                 "NetworkTopologyStrategy dc1 3 dc2 3");
    uint64_t epoch = c.env.view->epoch;
    struct keyspace *ks = schema_keyspace(c.schema, bytes_str("ks"));
    struct replication before = ks->replication;
    struct replication_dc dcs[2] = {before.dcs[0], before.dcs[1]};
    before.dcs = dcs;
    give_votes(&c);
    ks->asked = ks->replication;
    ks->replication = before;
    c.next_tokens = c.tokens;
    c.places = true;
    cluster_set_up(&c, UINT32_MAX);
    assert_true(view_refuses(c.env.view, epoch, &c.table->id)); /* what old votes alone judge */
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    assert_int_equal(all.before, all.after);
    assert_false(level_reached(CL_QUORUM, &all, 003, false)); /* of the new votes only */
    assert_false(level_reached(CL_QUORUM, &all, 071, false)); /* of the old ones only */
    assert_true(level_reached(CL_QUORUM, &all, 033, false));
    /* What was written before may be on the other four. */
    assert_int_equal(level_contained(&all, set_of(&all, 003)), CL_LOCAL_QUORUM);
    assert_false(level_may_be_sloppy(CL_QUORUM, &all));

    struct moves m;
    struct token after, to;
    uint32_t ranges = 0;
    for (moves_begin(&m, c.env.view, c.table->ks); moves_next(&m, &all, &after, &to); ranges++) {
        assert_int_equal(moves_leader(&all), 0);
        assert_true(moves_may_sync(c.table->ks, &all, set_of(&all, 067), 0)); /* one is away */
        assert_false(moves_may_sync(c.table->ks, &all, set_of(&all, 076),
                                    0)); /* it is the one that does it */
        assert_false(moves_may_sync(c.table->ks, &all, set_of(&all, 071),
                                    0)); /* two have a quorum's new votes */
    }
    assert_int_equal(ranges, 7); /* of six tokens, one of them around the end of the ring */

    /* Where all may lack writes, each may have one that the others lack. */
    struct bytes key = bytes_str("k");
    bool is_sloppy;
    make_sloppy(&c);
    assert_int_not_equal(asked(&c, &key, &is_sloppy), 077);
    for (uint32_t i = 0; i < NODES; i++)
        c.members[i].lacks_hints = true;
    cluster_set_up(&c, UINT32_MAX);
    assert_int_equal(asked(&c, &key, &is_sloppy), 077);
    assert_false(is_sloppy);
    cluster_free(&c);
}

/* Half of the votes is none: two halves would never meet. */
static void test_half_of_the_votes(void **state)
{
    (void)state;
    struct replication_dc dcs[] = {{.dc = bytes_str("a"), .factor = 1, .extra_votes = 2},
                                   {.dc = bytes_str("b"), .factor = 1}};
    struct option_pair pair = {bytes_str("a"), bytes_str("3")};
    struct replication r = {
        .class = REPLICATION_NETWORK_TOPOLOGY, .dcs = dcs, .dcs_count = 2, .votes = {&pair, 1}};
    assert_int_equal(level_block_for(CL_QUORUM, &r, bytes_str("a")), 3);
    assert_int_equal(level_block_for(CL_SERIAL, &r, bytes_str("a")), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_writes),    cmocka_unit_test(test_writes_that_fail),
        cmocka_unit_test(test_reads),     cmocka_unit_test(test_views),
        cmocka_unit_test(test_votes),     cmocka_unit_test(test_what_an_answer_contains),
        cmocka_unit_test(test_new_votes), cmocka_unit_test(test_half_of_the_votes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
