/* Writes, answered by scripted replicas: every order of answers, every loss and every refusal of
 * small clusters, against a plain statement of the rules. A run asks choose() whenever it may go
 * several ways; runs are repeated until all ways have been gone. */
#include "cql/base/list.h"
#include "cql/data/consistency.h"
#include "repair/local.h"
#include "tests/unit/coord/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct sender asker; /* replies are given back by hand here */

/* --- All ways --------------------------------------------------------------------------------- */

enum { CHOICES_MAX = 64 };
static struct {
    uint8_t taken[CHOICES_MAX], of[CHOICES_MAX];
    uint32_t depth, known;
} ways;

static uint32_t choose(uint32_t n)
{
    assert_true(ways.depth < CHOICES_MAX && n > 0);
    if (ways.depth == ways.known) {
        ways.taken[ways.known] = 0;
        ways.of[ways.known++] = (uint8_t)n;
    }
    assert_int_equal(ways.of[ways.depth], n);
    return ways.taken[ways.depth++];
}

/* The next way; false when all have been gone. */
static bool next_way(void)
{
    ways.depth = 0;
    while (ways.known && ways.taken[ways.known - 1] + 1 == ways.of[ways.known - 1])
        ways.known--;
    if (ways.known == 0)
        return false;
    ways.taken[ways.known - 1]++;
    return true;
}

/* --- One write -------------------------------------------------------------------------------- */

enum { OUT_MAX = 32 };
struct run {
    struct cluster c;
    struct coord_write w;
    struct coord_mutation mutation;
    struct message_queue out;
    struct message *lent[OUT_MAX]; /* messages that have not come back */
    uint32_t lent_count;
    uint16_t cl;
    uint32_t acked, refused, lost; /* nodes */
    uint32_t passed;               /* nodes whose copy goes with that of a forwarder */
    uint32_t hints;                /* nodes for which a hint is being, or has been stored */
    bool hint_stored, decided;
    err_t outcome;
    struct fail fail;
};

static uint32_t node_of(const struct message *m)
{
    return m->node ? m->node - 1u : 0;
}

static void take_hint(struct run *r, struct message_write *m)
{
    struct mutation hint;
    assert_int_equal(mutation_validate(m->mutation), OK);
    assert_int_equal(mutation_decode(m->mutation, &hint), OK);
    assert_memory_equal(&hint.table_id, &local_hints_table(r->c.schema)->id, 16);
    uint32_t node = hint.pk.p[15] - 1u;
    struct cur ops = cur_of(hint.ops);
    struct op op;
    assert_int_equal(op_next(&ops, &op), OK);
    struct bytes mutation;
    int64_t timestamp;
    assert_int_equal(hint_of_row(local_hints_table(r->c.schema), op.body, &mutation, &timestamp),
                     OK);
    assert_true(bytes_equal(mutation, r->mutation.bytes));
    assert_false(r->hints >> node & 1); /* one each */
    assert_false(r->acked >> node & 1);
    assert_true(m->log);
    r->hints |= 1u << node;
}

/* Takes over what was sent, and what it brings along. */
static void take_out(struct run *r)
{
    for (struct message *m; (m = message_pop(&r->out));) {
        struct message_write *w = container_of(m, struct message_write, head);
        assert_true(m->verb == VERB_WRITE || m->verb == VERB_AWAIT);
        assert_true(m->needs_reply);
        assert_ptr_equal(m->sender, &asker);
        if (w->kind == WRITE_LOCAL)
            take_hint(r, w);
        assert_true(r->lent_count + w->forward_count < OUT_MAX);
        r->lent[r->lent_count++] = m;
        for (uint16_t i = 0; i < w->forward_count; i++) {
            const struct member *to = &r->c.members[node_of(&w->forward[i]->head)];
            assert_true(bytes_equal(to->dc, r->c.members[node_of(m)].dc));
            assert_false(to->is_local_dc);
            r->lent[r->lent_count++] = &w->forward[i]->head;
            r->passed |= 1u << node_of(&w->forward[i]->head);
        }
    }
    assert_int_equal(r->w.pending, r->lent_count);
}

static bool satisfied(const struct run *r, uint32_t set, int32_t *received)
{
    int32_t dc[3] = {0}, factor[3] = {0};
    for (uint32_t i = 0; i < r->c.members_count; i++) {
        int which = r->c.members[i].dc.p[2] - '1';
        factor[which]++; /* every node is a replica of everything here */
        dc[which] += set >> i & 1;
    }
    int32_t all = dc[0] + dc[1] + dc[2], factors = factor[0] + factor[1] + factor[2];
    *received = all;
    switch (r->cl) {
    case CL_ANY:
    case CL_ONE: return all >= 1;
    case CL_TWO: return all >= 2;
    case CL_QUORUM: return all >= factors / 2 + 1;
    case CL_ALL: return all >= factors;
    case CL_LOCAL_ONE: *received = dc[0]; return dc[0] >= 1;
    case CL_LOCAL_QUORUM: *received = dc[0]; return dc[0] >= factor[0] / 2 + 1;
    case CL_EACH_QUORUM: {
        *received = 0;
        bool good = true;
        for (int i = 0; i < 2 && factor[i]; i++) {
            int32_t quorum = factor[i] / 2 + 1;
            *received += dc[i] < quorum ? dc[i] : quorum;
            good &= dc[i] >= quorum;
        }
        return good;
    }
    default: abort();
    }
}

/* What the rules say of what has come so far. */
static void check_progress(struct run *r, enum coord_progress progress)
{
    int32_t received, ignored;
    uint32_t gone = r->refused | r->lost;
    for (uint32_t i = 0; i < r->c.members_count; i++)
        if (!r->c.members[i].up)
            gone |= 1u << i;
    bool hint_may_come = r->cl == CL_ANY && r->lent_count > 0;
    bool reached = satisfied(r, r->acked, &received) || (r->cl == CL_ANY && r->hint_stored);
    bool over = reached || !(satisfied(r, ~gone, &ignored) || hint_may_come);
    bool was_decided = r->decided;
    if (!r->decided && over) {
        r->decided = true;
        r->outcome = reached ? OK : r->refused ? ERR_WRITE_FAILURE : ERR_WRITE_TIMEOUT;
        r->fail = (struct fail){.arena = &r->c.arena};
        assert_int_equal(coord_write_err(&r->w, &r->fail), r->outcome);
        if (!reached) {
            assert_int_equal(r->fail.received, received);
            assert_int_equal(r->fail.consistency, r->cl);
            assert_string_equal(r->fail.write_type, "SIMPLE");
        }
        if (r->outcome == ERR_WRITE_FAILURE) {
            assert_int_equal(r->fail.failures_count, __builtin_popcount(r->refused | r->lost));
            for (int i = 0; i < r->fail.failures_count; i++) {
                uint32_t node = r->fail.failures[i].address[3] - 1u;
                assert_true((r->refused | r->lost) >> node & 1);
                assert_int_equal(r->fail.failures[i].reason,
                                 r->lost >> node & 1 ? FAILURE_TIMEOUT : FAILURE_UNKNOWN);
            }
        }
    }
    enum coord_progress wanted = r->lent_count == 0           ? COORD_ENDED
                                 : r->decided && !was_decided ? COORD_DECIDED
                                                              : COORD_WAIT;
    assert_int_equal(progress, wanted);
}

static void answer(struct run *r, uint32_t which, err_t err)
{
    struct message *m = r->lent[which];
    r->lent[which] = r->lent[--r->lent_count];
    struct message_write *w = container_of(m, struct message_write, head);
    if (w->kind == WRITE_LOCAL)
        r->hint_stored |= err == OK;
    else if (err == OK)
        r->acked |= 1u << node_of(m);
    else if (err == ERR_IO)
        r->refused |= 1u << node_of(m);
    else if ((r->passed >> node_of(m) & 1) && !r->decided) /* it is sent again, directly */
        r->passed &= ~(1u << node_of(m));
    else
        r->lost |= 1u << node_of(m);
    m->is_reply = true;
    m->err = err;
    enum coord_progress progress = coord_write_reply(&r->w, m, &r->out);
    take_out(r);
    check_progress(r, progress);
}

/* A schema takes longer to make than a write to be gone through: the last one is kept. */
static struct schema *kept;

static struct schema *known_schema(const char *nodes, const char *replication)
{
    static const char *kept_for;
    if (kept && kept_for == replication)
        return kept;
    struct cluster c;
    cluster_init(&c, nodes, replication);
    if (kept)
        schema_unref(kept);
    kept = schema_ref(c.schema);
    kept_for = replication;
    cluster_free(&c);
    return kept;
}

static err_t start(struct run *r, const char *nodes, const char *replication, uint16_t cl,
                   uint32_t up)
{
    *r = (struct run){.cl = cl};
    cluster_init_as(&r->c, nodes, replication, known_schema(nodes, replication));
    cluster_set_up(&r->c, up);
    for (uint32_t i = 0; i < r->c.members_count; i++)
        r->c.members[i].is_local_dc = r->c.env.view->members[i].is_local_dc;
    r->mutation = cluster_mutation(&r->c, 1);
    struct coord_write_options o = {.env = &r->c.env,
                                    .cl = cl,
                                    .type = "SIMPLE",
                                    .mutations = &r->mutation,
                                    .count = 1,
                                    .deadline = {5000000},
                                    .arena = &r->c.arena,
                                    .sender = &asker};
    r->fail.arena = &r->c.arena;
    return coord_write_start(&r->w, &o, &r->out, &r->fail);
}

static void end(struct run *r)
{
    assert_int_equal(r->c.env.hints_in_progress, 0);
    coord_write_end(&r->w);
    cluster_free(&r->c);
}

static void one_way(const char *nodes, const char *replication, uint16_t cl, uint32_t up)
{
    struct run r;
    if (start(&r, nodes, replication, cl, up) != OK) {
        assert_int_equal(r.fail.err, ERR_UNAVAILABLE);
        assert_null(r.out.head);
        cluster_free(&r.c);
        return;
    }
    take_out(&r);
    check_progress(&r, coord_write_progress(&r.w));
    while (r.lent_count) {
        uint32_t which = choose(r.lent_count);
        bool is_hint = container_of(r.lent[which], struct message_write, head)->kind == WRITE_LOCAL;
        static const err_t answers[] = {OK, ERR_TIMED_OUT, ERR_IO};
        /* A hint fails only at ANY, where it matters. */
        answer(&r, which, answers[choose(!is_hint ? 3 : cl == CL_ANY ? 2 : 1)]);
    }
    assert_true(r.decided);
    /* Whoever has not got it is left a hint; this node is not. */
    for (uint32_t i = 1; i < r.c.members_count; i++)
        assert_int_equal(r.hints >> i & 1, !(r.acked >> i & 1));
    assert_int_equal(r.hints & 1, 0);
    end(&r);
}

static uint32_t all_ways(const char *nodes, const char *replication, uint16_t cl, uint32_t up)
{
    uint32_t count = 0;
    ways.known = ways.depth = 0;
    do {
        one_way(nodes, replication, cl, up);
        count++;
    } while (next_way());
    return count;
}

static void test_three_replicas(void **state)
{
    (void)state;
    static const uint16_t levels[] = {CL_ONE, CL_TWO, CL_QUORUM, CL_ALL, CL_LOCAL_QUORUM};
    for (size_t i = 0; i < sizeof levels / sizeof *levels; i++)
        for (uint32_t up = 1; up < 8; up += 2) /* this node is */
            all_ways("dc1/r1 dc1/r2 dc1/r3", "SimpleStrategy replication_factor 3", levels[i], up);
}

static void test_any(void **state)
{
    (void)state;
    for (uint32_t up = 1; up < 4; up += 2)
        all_ways("dc1/r1 dc1/r2", "SimpleStrategy replication_factor 2", CL_ANY, up);
}

static void test_two_datacenters(void **state)
{
    (void)state;
    static const uint16_t levels[] = {CL_LOCAL_ONE, CL_LOCAL_QUORUM, CL_EACH_QUORUM, CL_QUORUM};
    for (size_t i = 0; i < sizeof levels / sizeof *levels; i++)
        for (uint32_t up = 1; up < 8; up += 2)
            all_ways("dc1/r1 dc2/r1 dc2/r2", "NetworkTopologyStrategy dc1 1 dc2 2", levels[i], up);
}

/* --- Particular things ------------------------------------------------------------------------ */

static void answer_all(struct run *r, err_t err)
{
    while (r->lent_count)
        answer(r, 0, err);
}

/* Forgets a write that has just begun. */
static void forget(struct run *r)
{
    while (r->out.head)
        (void)message_pop(&r->out);
    r->w.pending = 0;
    coord_write_end(&r->w);
}

/* A mutation crosses to another datacenter once. */
static void test_forwarding(void **state)
{
    (void)state;
    struct run r;
    assert_int_equal(start(&r, "dc1/r1 dc1/r2 dc2/r1 dc2/r2 dc2/r3 dc3/r1",
                           "NetworkTopologyStrategy dc1 2 dc2 3 dc3 1", CL_ALL, 077),
                     OK);
    uint32_t forwards = 0, far = 0, messages = 0;
    for (struct message *m = r.out.head; m; m = m->next, messages++) {
        forwards += container_of(m, struct message_write, head)->forward_count;
        far += node_of(m) >= 2;
        assert_int_equal(m->to, m->node ? ENDPOINT_TOKEN
                                        : topology_shard(&r.c.topology, (struct token){1000}));
        assert_int_equal(m->deadline.us, m->node ? 5000000 : 0);
    }
    assert_int_equal(messages, 4);
    assert_int_equal(far, 2);
    assert_int_equal(forwards, 2);
    take_out(&r);
    assert_int_equal(r.lent_count, 6);
    answer_all(&r, OK);
    assert_int_equal(r.outcome, OK);
    end(&r);
}

/* What a node was to pass on is lost with it: so none does that may go without a fault. */
static void test_who_forwards(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 24; i++) {
        struct run r;
        uint32_t goes = 1 + i % 3;
        assert_int_equal(start(&r, "dc1/r1 dc2/r1 dc2/r2 dc2/r3",
                               "NetworkTopologyStrategy dc1 1 dc2 3", CL_ALL, 017),
                         OK);
        forget(&r);
        r.c.members[goes].is_joining = i & 1;
        r.c.members[goes].is_leaving = !(i & 1);
        cluster_set_up(&r.c, 017);
        prng_init(&r.c.random, i);
        struct coord_write_options o = {.env = &r.c.env,
                                        .cl = CL_ALL,
                                        .type = "SIMPLE",
                                        .mutations = &r.mutation,
                                        .count = 1,
                                        .deadline = {5000000},
                                        .arena = &r.c.arena,
                                        .sender = &asker};
        assert_int_equal(coord_write_start(&r.w, &o, &r.out, &r.fail), OK);
        uint32_t forwards = 0;
        for (struct message *m = r.out.head; m; m = m->next) {
            assert_int_not_equal(node_of(m), goes);
            forwards += container_of(m, struct message_write, head)->forward_count;
        }
        assert_int_equal(forwards, 2);
        take_out(&r);
        answer_all(&r, OK);
        end(&r);
    }
}

static void test_no_hints(void **state)
{
    (void)state;
    static const struct {
        bool disabled, dc_disabled;
        int64_t down_for_us;
        int32_t gc_grace_s;
        bool hinted;
    } cases[] = {
        {false, false, 0, 864000, true},
        {true, false, 0, 864000, false},
        {false, true, 0, 864000, false},
        {false, false, 0, 0, false},
        {false, false, 3600ll * 1000000, 864000, true},
        {false, false, 3600ll * 1000000 + 1, 864000, false},
    };
    struct bytes dc = bytes_str("dc1");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct run r = {.cl = CL_ONE};
        cluster_init(&r.c, "dc1/r1 dc1/r2", "SimpleStrategy replication_factor 2");
        r.c.limits.hinted_handoff_enabled = !cases[i].disabled;
        r.c.limits.hints_disabled_dcs = &dc;
        r.c.limits.hints_disabled_dcs_count = cases[i].dc_disabled;
        r.c.env.now.mono.us = 100000ll * 1000000;
        if (cases[i].down_for_us)
            r.c.members[1].down_since.us = r.c.env.now.mono.us - cases[i].down_for_us;
        cluster_set_up(&r.c, 1);
        struct table table = *r.c.table;
        table.options.gc_grace_seconds = cases[i].gc_grace_s;
        r.mutation = cluster_mutation(&r.c, 1);
        r.mutation.table = &table;
        struct coord_write_options o = {.env = &r.c.env,
                                        .cl = CL_ONE,
                                        .type = "SIMPLE",
                                        .mutations = &r.mutation,
                                        .count = 1,
                                        .arena = &r.c.arena,
                                        .sender = &asker};
        assert_int_equal(coord_write_start(&r.w, &o, &r.out, &r.fail), OK);
        take_out(&r);
        assert_int_equal(r.hints, cases[i].hinted ? 2 : 0);
        answer_all(&r, OK);
        end(&r);
    }
}

/* Hints of a lost node stand in line; no write is refused for them, and their ids ascend in the
 * order in which they are stored. */
static void test_many_hints(void **state)
{
    (void)state;
    enum { WRITES = 20 };
    struct cluster c;
    cluster_init(&c, "dc1/r1 dc1/r2", "SimpleStrategy replication_factor 2");
    cluster_set_up(&c, 1);
    c.limits.hints_in_progress_max = 3;
    struct coord_mutation mutations[WRITES];
    struct coord_write writes[WRITES];
    struct message_queue out = {0}, hints = {0};
    struct fail fail = {.arena = &c.arena};
    for (uint32_t i = 0; i < WRITES; i++) {
        mutations[i] = cluster_mutation(&c, 1);
        struct coord_write_options o = {.env = &c.env,
                                        .cl = CL_ONE,
                                        .type = "SIMPLE",
                                        .mutations = &mutations[i],
                                        .count = 1,
                                        .arena = &c.arena,
                                        .sender = &asker};
        assert_int_equal(coord_write_start(&writes[i], &o, &out, &fail), OK);
        for (struct message *m; (m = message_pop(&out));) {
            if (container_of(m, struct message_write, head)->kind == WRITE_LOCAL)
                message_push(&hints, m);
            else
                assert_int_equal(coord_write_reply(&writes[i], m, &out), COORD_DECIDED);
        }
        assert_int_equal(c.env.hints_in_progress, i < 3 ? i + 1 : 3);
        assert_int_equal(writes[i].pending, 1);
    }
    uint32_t stored = 0;
    struct bytes before = BYTES_NULL;
    for (struct message *m; (m = message_pop(&hints)); stored++) {
        struct mutation mutation;
        struct op op;
        assert_int_equal(
            mutation_decode(container_of(m, struct message_write, head)->mutation, &mutation), OK);
        struct cur ops = cur_of(mutation.ops);
        assert_int_equal(op_next(&ops, &op), OK);
        assert_true(before.p == NULL || bytes_compare(before, op.ck) < 0);
        before = op.ck;
        assert_int_equal(coord_write_reply(&writes[stored], m, &out), COORD_ENDED);
        for (struct message *next; (next = message_pop(&out));)
            message_push(&hints, next);
    }
    assert_int_equal(stored, WRITES);
    assert_int_equal(c.env.hints_in_progress, 0);
    assert_int_equal(c.env.hints_stored, WRITES);
    for (uint32_t i = 0; i < WRITES; i++)
        coord_write_end(&writes[i]);
    cluster_free(&c);
}

static void test_timeout(void **state)
{
    (void)state;
    struct run r;
    assert_int_equal(
        start(&r, "dc1/r1 dc1/r2 dc1/r3", "SimpleStrategy replication_factor 3", CL_QUORUM, 7), OK);
    take_out(&r);
    answer(&r, 1, OK);
    assert_false(r.decided);
    coord_write_timeout(&r.w);
    assert_int_equal(coord_write_err(&r.w, &r.fail), ERR_WRITE_TIMEOUT);
    assert_int_equal(r.fail.received, 1);
    assert_int_equal(r.fail.required, 2);
    assert_true(
        bytes_equal_str(r.fail.message, "Operation timed out - received only 1 responses."));
    r.decided = true;
    answer_all(&r, OK); /* late: changes nothing */
    end(&r);
}

static enum coord_progress answer_of(struct run *r, struct message *m, err_t err)
{
    uint32_t which = 0;
    while (r->lent[which] != m)
        which++;
    r->lent[which] = r->lent[--r->lent_count];
    m->err = err;
    enum coord_progress progress = coord_write_reply(&r->w, m, &r->out);
    take_out(r);
    return progress;
}

/* The forwarder is silent: a second one gets the other copies. Each replica answers twice then, in
 * any order, and only who has said no yes is left a hint. */
static void test_second_forwarder(void **state)
{
    (void)state;
    for (int fails_first = 0; fails_first < 2; fails_first++) {
        struct run r;
        assert_int_equal(start(&r, "dc1/r1 dc2/r1 dc2/r2 dc2/r3",
                               "NetworkTopologyStrategy dc1 1 dc2 3", CL_QUORUM, 017),
                         OK);
        take_out(&r);
        struct message *sent[6];
        assert_true(r.w.due.us > r.c.env.now.mono.us);
        coord_write_tick(&r.w, &r.out);
        take_out(&r);
        assert_int_equal(r.lent_count, 6);
        memcpy(sent, r.lent, sizeof sent);
        assert_true(sent[0]->node == 0 && sent[4]->node != sent[1]->node);
        for (int i = 2; fails_first && i < 4; i++)
            assert_int_equal(answer_of(&r, sent[i], ERR_LOST), COORD_WAIT);
        assert_int_equal(answer_of(&r, sent[0], OK), COORD_WAIT);
        assert_int_equal(answer_of(&r, sent[4], OK), COORD_WAIT);
        assert_int_equal(answer_of(&r, sent[5], OK), COORD_DECIDED);
        assert_int_equal(coord_write_err(&r.w, &r.fail), OK);
        for (int i = 1; i < (fails_first ? 2 : 4); i++)
            answer_of(&r, sent[i], ERR_TIMED_OUT);
        assert_int_equal(r.hints, 1u << node_of(sent[1]));
        assert_int_equal(answer_of(&r, r.lent[0], OK), COORD_ENDED);
        end(&r);
    }
}

/* The forwarder is silent while the view changes, before or after the second one is asked. */
static void test_silent_forwarder_and_newer_view(void **state)
{
    (void)state;
    for (int is_before = 0; is_before < 2; is_before++) {
        struct run r;
        assert_int_equal(
            start(&r, "dc1/r1 dc2/r1 dc2/r2", "NetworkTopologyStrategy dc1 1 dc2 2", CL_QUORUM, 7),
            OK);
        take_out(&r);
        struct message *own = r.lent[0], *forwarder = r.lent[1], *copy = r.lent[2];
        cluster_set_up(&r.c, 7);
        if (is_before) {
            assert_int_equal(answer_of(&r, own, ERR_STALE_EPOCH), COORD_WAIT);
            own = r.lent[2];
        }
        assert_int_equal(answer_of(&r, own, OK), COORD_WAIT);
        coord_write_tick(&r.w, &r.out);
        take_out(&r);
        if (!is_before)
            assert_int_equal(answer_of(&r, r.lent[2], ERR_STALE_EPOCH), COORD_WAIT);
        assert_int_equal(r.lent_count, 3);
        assert_true(r.lent[2]->node == copy->node && r.lent[2]->epoch == r.c.epoch);
        assert_int_equal(answer_of(&r, r.lent[2], OK), COORD_DECIDED);
        assert_int_equal(answer_of(&r, copy, ERR_TIMED_OUT), COORD_WAIT);
        assert_int_equal(answer_of(&r, forwarder, OK), COORD_ENDED);
        assert_int_equal(r.hints, 0);
        end(&r);
    }
}

/* A replica that refuses by epoch gets the write again under each newer view, until time is up. */
static void test_stale_epoch(void **state)
{
    (void)state;
    for (int in_time = 0; in_time < 2; in_time++) {
        struct run r;
        assert_int_equal(
            start(&r, "dc1/r1 dc1/r2", "SimpleStrategy replication_factor 2", CL_ALL, 3), OK);
        take_out(&r);
        struct message *m = r.lent[r.lent[0]->node ? 0 : 1];
        assert_int_equal(m->epoch, r.c.epoch);
        cluster_set_up(&r.c, 3); /* a newer view is there already */
        assert_int_equal(answer_of(&r, m, ERR_STALE_EPOCH), COORD_WAIT);
        assert_int_equal(r.lent_count, 2);
        m = r.lent[1];
        assert_int_equal(m->node, 2);
        assert_int_equal(m->epoch, r.c.epoch);
        assert_int_equal(answer_of(&r, m, ERR_STALE_EPOCH), COORD_WAIT);
        m = r.lent[1]; /* this one waits for the next */
        assert_int_equal(m->verb, VERB_AWAIT);
        assert_int_equal(m->epoch, r.c.epoch + 1);
        if (in_time) {
            cluster_set_up(&r.c, 3);
            assert_int_equal(answer_of(&r, m, OK), COORD_WAIT);
            assert_int_equal(answer_of(&r, r.lent[1], OK), COORD_WAIT);
            assert_int_equal(answer_of(&r, r.lent[0], OK), COORD_ENDED);
            assert_int_equal(coord_write_err(&r.w, &r.fail), OK);
            assert_int_equal(r.hints, 0);
        } else {
            assert_int_equal(answer_of(&r, m, ERR_TIMED_OUT), COORD_DECIDED);
            assert_int_equal(r.hints, 2);
            assert_int_equal(coord_write_err(&r.w, &r.fail), ERR_WRITE_TIMEOUT);
            r.decided = true;
            answer_all(&r, OK);
        }
        end(&r);
    }
}

/* A write that a shard of a node refuses which was alone goes to the other replicas, too. */
static void test_no_longer_alone(void **state)
{
    (void)state;
    struct run r;
    assert_int_equal(start(&r, "dc1/r1 dc1/r2", "SimpleStrategy replication_factor 2", CL_ALL, 3),
                     OK);
    forget(&r);
    struct member joined = r.c.members[1];
    r.c.members_count = 1;
    cluster_set_up(&r.c, 1);
    struct coord_write_options o = {.env = &r.c.env,
                                    .cl = CL_ONE,
                                    .type = "SIMPLE",
                                    .mutations = &r.mutation,
                                    .count = 1,
                                    .deadline = {5000000},
                                    .arena = &r.c.arena,
                                    .sender = &asker};
    assert_int_equal(coord_write_start(&r.w, &o, &r.out, &r.fail), OK);
    struct message *m = message_pop(&r.out);
    assert_int_equal(m->epoch, r.c.epoch);
    assert_null(r.out.head);
    r.c.members[r.c.members_count++] = joined;
    cluster_set_up(&r.c, 3);
    m->err = ERR_STALE_EPOCH;
    assert_int_equal(coord_write_reply(&r.w, m, &r.out), COORD_WAIT);
    take_out(&r);
    assert_int_equal(r.lent_count, 2);
    assert_int_equal(answer_of(&r, r.lent[0], OK), COORD_DECIDED);
    assert_int_equal(answer_of(&r, r.lent[0], OK), COORD_ENDED);
    assert_int_equal(coord_write_err(&r.w, &r.fail), OK);
    end(&r);
}

/* --- Logged batches --------------------------------------------------------------------------- */

struct batch {
    struct cluster c;
    struct coord_write w;
    struct coord_mutation mutations[2];
    struct message_queue out;
    struct fail fail;
};

/* Its mutations are of the nodes first and first + 1. */
static err_t start_batch_at(struct batch *b, const char *nodes, uint16_t cl, uint32_t up,
                            uint32_t first, bool hints)
{
    *b = (struct batch){.out = {0}};
    static const char *const replication = "SimpleStrategy replication_factor 2";
    cluster_init_as(&b->c, nodes, replication, known_schema(nodes, replication));
    cluster_set_up(&b->c, up);
    b->c.limits.hinted_handoff_enabled = hints;
    for (uint32_t i = 0; i < 2; i++)
        b->mutations[i] = cluster_mutation(&b->c, first + 1);
    struct coord_write_options o = {.env = &b->c.env,
                                    .cl = cl,
                                    .type = "BATCH",
                                    .mutations = b->mutations,
                                    .count = 2,
                                    .arena = &b->c.arena,
                                    .sender = &asker};
    b->fail.arena = &b->c.arena;
    return coord_write_start(&b->w, &o, &b->out, &b->fail);
}

static err_t start_batch(struct batch *b, const char *nodes, uint16_t cl, uint32_t up)
{
    return start_batch_at(b, nodes, cl, up, 0, true);
}

static struct message_write *next_message(struct batch *b, bool of_batchlog)
{
    struct message *m = message_pop(&b->out);
    assert_non_null(m);
    struct message_write *w = container_of(m, struct message_write, head);
    assert_int_equal(w->kind == WRITE_LOCAL, of_batchlog);
    assert_true(w->log);
    return w;
}

static enum coord_progress batch_answer(struct batch *b, struct message_write *m, err_t err)
{
    m->head.err = err;
    return coord_write_reply(&b->w, &m->head, &b->out);
}

static void end_batch(struct batch *b)
{
    coord_write_end(&b->w);
    cluster_free(&b->c);
}

/* Stored on two nodes, then written, answered at its level, and taken out when two have all. */
static void test_batch(void **state)
{
    (void)state;
    struct batch b;
    assert_int_equal(start_batch(&b, "dc1/r1 dc1/r2 dc1/r3", CL_ONE, 7), OK);
    struct message_write *stored[2] = {next_message(&b, true), next_message(&b, true)};
    assert_null(b.out.head);
    assert_true(stored[0]->head.node + stored[1]->head.node == 2 + 3);
    assert_int_equal(mutation_validate(stored[0]->mutation), OK);
    assert_int_equal(batch_answer(&b, stored[0], OK), COORD_WAIT);
    assert_null(b.out.head);
    assert_int_equal(batch_answer(&b, stored[1], OK), COORD_WAIT);
    struct message_write *writes[4];
    for (int i = 0; i < 4; i++)
        writes[i] = next_message(&b, false);
    assert_null(b.out.head);
    assert_int_equal(batch_answer(&b, writes[0], OK), COORD_WAIT);
    assert_int_equal(batch_answer(&b, writes[1], OK),
                     COORD_WAIT); /* the first mutation's other replica */
    assert_null(b.out.head);
    assert_int_equal(batch_answer(&b, writes[3], OK), COORD_DECIDED);
    assert_int_equal(coord_write_err(&b.w, &b.fail), OK);
    assert_null(b.out.head);
    assert_int_equal(batch_answer(&b, writes[2], OK), COORD_WAIT);
    struct message_write *removals[2] = {next_message(&b, true), next_message(&b, true)};
    assert_true(removals[0]->head.node + removals[1]->head.node == 2 + 3);
    assert_int_equal(batch_answer(&b, removals[0], OK), COORD_WAIT);
    assert_int_equal(batch_answer(&b, removals[1], ERR_LOST), COORD_ENDED);
    end_batch(&b);
}

/* Answers all messages of a batch: the replicas of `failing` with err, hints with hint_err. Returns
 * how many were for the batchlog. */
static uint32_t run_batch(struct batch *b, uint32_t failing, err_t err, err_t hint_err)
{
    uint32_t count = 0;
    for (struct message *m; (m = message_pop(&b->out));) {
        struct message_write *w = container_of(m, struct message_write, head);
        struct mutation x;
        assert_int_equal(mutation_decode(w->mutation, &x), OK);
        const struct table *t = schema_table_by_id(b->c.schema, &x.table_id);
        count += t == local_batches_table(b->c.schema);
        bool fails = t == b->c.table && failing >> node_of(m) & 1;
        batch_answer(b, w, fails ? err : t == local_hints_table(b->c.schema) ? hint_err : OK);
    }
    assert_int_equal(b->w.pending, 0);
    return count;
}

/* A batch that is acknowledged stays with its keepers while one node alone has some of it. */
static void test_batch_outlives_its_coordinator(void **state)
{
    (void)state;
    static const char four[] = "dc1/r1 dc1/r1 dc1/r1 dc1/r1", apart[] = "dc1/r1 dc2/r1";
    static const struct {
        const char *nodes;
        uint32_t first, up, failing;
        err_t err, hint_err;
        bool hints, goes;
    } cases[] = {
        {four, 0, 017, 0, OK, OK, false, true},            /* on all replicas */
        {four, 0, 015, 0, OK, OK, true, false},            /* row and hint on the coordinator */
        {four, 0, 017, 002, ERR_LOST, OK, true, false},    /* likewise */
        {four, 0, 017, 002, ERR_STALE, OK, true, false},   /* by that replica's clock */
        {four, 0, 017, 002, ERR_INVALID, OK, true, true},  /* it would never take it */
        {four, 0, 017, 001, ERR_IO, OK, true, false},      /* on the other replica alone */
        {four, 1, 013, 0, OK, OK, true, true},             /* on a replica, and a hint here */
        {four, 1, 017, 004, ERR_STALE, OK, true, true},    /* likewise */
        {four, 1, 013, 0, OK, OK, false, false},           /* no hints are kept */
        {four, 1, 013, 0, OK, ERR_DISK_FULL, true, false}, /* this one is not */
        {apart, 0, 001, 0, OK, OK, true, true},            /* its own keeper */
        {apart, 0, 001, 0, OK, OK, false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct batch b;
        assert_int_equal(
            start_batch_at(&b, cases[i].nodes, CL_ONE, cases[i].up, cases[i].first, cases[i].hints),
            OK);
        uint32_t keepers = cases[i].nodes == four ? 2 : 1;
        assert_int_equal(run_batch(&b, cases[i].failing, cases[i].err, cases[i].hint_err),
                         cases[i].goes ? 2 * keepers : keepers);
        assert_int_equal(coord_write_err(&b.w, &b.fail), OK);
        end_batch(&b);
    }
}

/* No hint is left of what is too old by the coordinator's clock, too: at ANY it would count. */
static void test_too_old_for_both(void **state)
{
    (void)state;
    struct batch b;
    assert_int_equal(start_batch_at(&b, "dc1/r1 dc1/r1 dc1/r1", CL_ANY, 7, 1, true), OK);
    b.c.env.now.wall.us += (b.c.table->options.gc_grace_seconds + 1) * INT64_C(1000000);
    run_batch(&b, 006, ERR_STALE, OK);
    assert_int_equal(b.c.env.hints_stored, 0);
    assert_int_not_equal(coord_write_err(&b.w, &b.fail), OK);
    end_batch(&b);
}

/* What cannot be stored in the batchlog is not written, not even when the batchlog's answer comes
 * late. */
static void test_batchlog_lost(void **state)
{
    (void)state;
    static const err_t errs[] = {ERR_TIMED_OUT, ERR_IO, OK};
    for (size_t i = 0; i < 3; i++) {
        struct batch b;
        assert_int_equal(start_batch(&b, "dc1/r1 dc1/r2 dc1/r3", CL_ONE, 7), OK);
        struct message_write *stored[2] = {next_message(&b, true), next_message(&b, true)};
        if (errs[i] != OK) {
            assert_int_equal(batch_answer(&b, stored[0], errs[i]), COORD_WAIT);
            assert_int_equal(batch_answer(&b, next_message(&b, true), errs[i]), COORD_DECIDED);
        } else {
            coord_write_timeout(&b.w);
        }
        assert_int_equal(coord_write_err(&b.w, &b.fail),
                         errs[i] == ERR_IO ? ERR_WRITE_FAILURE : ERR_WRITE_TIMEOUT);
        assert_string_equal(b.fail.write_type, "BATCH_LOG");
        assert_int_equal(b.fail.received, 0);
        assert_int_equal(b.fail.required, 2);
        assert_int_equal(b.fail.consistency, CL_TWO);
        if (errs[i] == OK)
            batch_answer(&b, stored[0], OK);
        assert_int_equal(batch_answer(&b, stored[1], OK), COORD_ENDED);
        assert_null(b.out.head);
        end_batch(&b);
    }
}

/* Begins another batch in the same cluster, whatever is out of the last. */
static void start_next_batch(struct batch *b, uint16_t cl)
{
    struct coord_write_options o = {.env = &b->c.env,
                                    .cl = cl,
                                    .type = "BATCH",
                                    .mutations = b->mutations,
                                    .count = 2,
                                    .arena = &b->c.arena,
                                    .sender = &asker};
    b->w.pending = 0;
    b->out = (struct message_queue){0};
    coord_write_end(&b->w);
    assert_int_equal(coord_write_start(&b->w, &o, &b->out, &b->fail), OK);
}

/* One keeper is silent: a third is asked, all three forget the batch, and the next batches do not
 * wait for the silent one. */
static void test_spare_keeper(void **state)
{
    (void)state;
    static const char *const clusters[] = {"dc1/r1 dc1/r1 dc1/r1", "dc1/r1 dc1/r1 dc1/r1 dc1/r1"};
    for (int i = 0; i < 2; i++) {
        struct batch b;
        assert_int_equal(start_batch(&b, clusters[i], CL_ONE, i ? 017 : 7), OK);
        struct message_write *silent = next_message(&b, true), *prompt = next_message(&b, true);
        assert_int_equal(batch_answer(&b, prompt, OK), COORD_WAIT);
        assert_in_range(b.w.due.us - b.c.env.now.mono.us, 1, 100000);
        b.c.env.now.mono = b.w.due;
        coord_write_tick(&b.w, &b.out);
        struct message_write *spare = next_message(&b, true);
        assert_int_equal(node_of(&spare->head),
                         i ? 6 - node_of(&silent->head) - node_of(&prompt->head) : 0);
        assert_int_equal(batch_answer(&b, spare, OK), COORD_WAIT);
        assert_non_null(b.out.head);
        assert_int_equal(batch_answer(&b, silent, ERR_TIMED_OUT), COORD_WAIT);
        assert_int_equal(run_batch(&b, 0, OK, OK), 3);
        assert_int_equal(coord_write_err(&b.w, &b.fail), OK);
        for (int round = 0; round < 20; round++) {
            start_next_batch(&b, CL_ONE);
            assert_int_not_equal(next_message(&b, true)->head.node, silent->head.node);
            assert_int_not_equal(next_message(&b, true)->head.node, silent->head.node);
        }
        b.w.pending = 0;
        end_batch(&b);
    }
}

static void test_troubled_nodes_keep_nothing(void **state)
{
    (void)state;
    static const enum trouble troubles[] = {TROUBLE_SLOW, TROUBLE_STUCK, TROUBLE_FULL};
    struct batch b;
    assert_int_equal(start_batch(&b, "dc1/r1 dc1/r1 dc1/r2 dc1/r3", CL_ONE, 017), OK);
    for (int round = 0; round < 30; round++) {
        b.c.members[3].troubles = (uint8_t)(1 << troubles[round % 3]);
        cluster_set_up(&b.c, 017);
        start_next_batch(&b, CL_ONE);
        uint32_t first = node_of(&next_message(&b, true)->head);
        assert_int_equal(1u << first | 1u << node_of(&next_message(&b, true)->head), 006);
    }
    b.w.pending = 0;
    end_batch(&b);
}

/* Whoever is troubled, or was late: of three nodes any one may be silent. */
static void test_there_is_always_a_spare(void **state)
{
    (void)state;
    struct batch b;
    assert_int_equal(start_batch(&b, "dc1/r1 dc1/r1 dc1/r1", CL_ONE, 7), OK);
    for (uint32_t i = 0; i < 8 * 4; i++) {
        for (uint32_t k = 0; k < 3; k++)
            b.c.members[k].troubles = (uint8_t)((i >> k & 1) << TROUBLE_SLOW);
        cluster_set_up(&b.c, 7);
        b.c.env.overtaken = (member_number)(i / 8);
        b.c.env.overtaken_until = MONO_NEVER;
        start_next_batch(&b, CL_ONE);
        assert_true(b.w.due.us != 0);
        coord_write_tick(&b.w, &b.out);
        uint32_t asked = 0;
        while (b.out.head)
            asked |= 1u << node_of(&next_message(&b, true)->head);
        assert_int_equal(asked, 7);
    }
    b.w.pending = 0;
    end_batch(&b);
}

/* A leaving coordinator cannot be the spare itself, so the spare has to come from its rack. */
static void test_spare_from_own_rack(void **state)
{
    (void)state;
    struct batch b;
    assert_int_equal(start_batch(&b, "dc1/r1 dc1/r1 dc1/r2 dc1/r3", CL_ONE, 017), OK);
    b.c.members[0].is_leaving = true;
    cluster_set_up(&b.c, 017);
    start_next_batch(&b, CL_ONE);
    struct message_write *silent = next_message(&b, true), *prompt = next_message(&b, true);
    assert_int_equal(1u << node_of(&silent->head) | 1u << node_of(&prompt->head), 014);
    assert_int_equal(batch_answer(&b, prompt, OK), COORD_WAIT);
    assert_true(b.w.due.us != 0);
    b.c.env.now.mono = b.w.due;
    coord_write_tick(&b.w, &b.out);
    struct message_write *spare = next_message(&b, true);
    assert_int_equal(node_of(&spare->head), 1);
    assert_int_equal(batch_answer(&b, spare, OK), COORD_WAIT);
    assert_int_equal(batch_answer(&b, silent, ERR_TIMED_OUT), COORD_WAIT);
    assert_int_equal(run_batch(&b, 0, OK, OK), 3);
    assert_int_equal(coord_write_err(&b.w, &b.fail), OK);
    end_batch(&b);
}

/* Which nodes keep a batch: bits of those that may, how many do. */
static void test_keepers(void **state)
{
    (void)state;
    static const struct {
        const char *nodes;
        uint32_t up, may;
        int count;
        uint16_t cl;
    } cases[] = {
        {"dc1/r1 dc1/r1 dc1/r2 dc1/r3 dc2/r1", 037, 014, 2, CL_ONE}, /* other racks */
        {"dc1/r1 dc1/r1 dc1/r2 dc1/r3 dc2/r1", 033, 012, 2,
         CL_ONE}, /* own rack, and what is left */
        {"dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc2/r1", 037, 016, 2, CL_ONE}, /* one rack */
        {"dc1/r1 dc1/r2 dc1/r2 dc1/r2 dc2/r1", 037, 016, 2, CL_ONE},
        {"dc1/r1 dc1/r2 dc2/r1 dc2/r2", 017, 002, 1, CL_ONE}, /* the only other one */
        {"dc1/r1 dc2/r1 dc2/r2", 007, 001, 1, CL_ONE},        /* a datacenter of one */
        {"dc1/r1 dc1/r2 dc2/r1", 005, 000, 0, CL_ONE},        /* nobody */
        {"dc1/r1 dc1/r2 dc2/r1", 005, 001, 1, CL_ANY},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint32_t seen = 0;
        struct batch b;
        err_t err = start_batch(&b, cases[i].nodes, cases[i].cl, cases[i].up);
        assert_int_equal(err, cases[i].count ? OK : ERR_UNAVAILABLE);
        for (int round = 0; round < 100 && err == OK; round++) {
            uint32_t now = 0, count = 0;
            while (b.out.head) {
                now |= 1u << node_of(&next_message(&b, true)->head);
                count++;
            }
            assert_int_equal(count, cases[i].count);
            assert_int_equal(__builtin_popcount(now), cases[i].count);
            seen |= now;
            start_next_batch(&b, cases[i].cl);
        }
        assert_int_equal(seen, cases[i].may); /* all of them, by and by */
        b.w.pending = 0;
        coord_write_end(&b.w);
        cluster_free(&b.c);
    }
}

/* --- A node that is alone --------------------------------------------------------------------- */

static void test_alone(void **state)
{
    (void)state;
    enum { COUNT = 20 };
    struct cluster c;
    cluster_init(&c, "dc1/r1", "SimpleStrategy replication_factor 1");
    struct coord_mutation mutations[COUNT];
    for (uint32_t i = 0; i < COUNT; i++)
        mutations[i] = cluster_mutation(&c, i);
    struct coord_write w;
    struct message_queue out = {0};
    struct coord_write_options o = {.env = &c.env,
                                    .cl = CL_ONE,
                                    .type = "UNLOGGED_BATCH",
                                    .mutations = mutations,
                                    .count = COUNT,
                                    .arena = &c.arena,
                                    .sender = &asker};
    struct fail fail = {.arena = &c.arena};
    o.cl = CL_TWO;
    assert_int_equal(coord_write_start(&w, &o, &out, &fail), ERR_UNAVAILABLE);
    assert_null(out.head);
    o.cl = CL_ONE;
    assert_int_equal(coord_write_start(&w, &o, &out, &fail), OK);
    for (uint32_t i = 0; i < COUNT; i++) {
        struct message *m = message_pop(&out);
        assert_non_null(m);
        assert_ptr_equal(m->sender, &asker);
        assert_int_equal(m->to, topology_shard(&c.topology, mutations[i].token));
        assert_true(
            bytes_equal(container_of(m, struct message_write, head)->mutation, mutations[i].bytes));
        m->err = i == 4 ? ERR_DISK_FULL : i == 9 ? ERR_IO : OK;
        assert_int_equal(coord_write_reply(&w, m, &out), i == COUNT - 1 ? COORD_ENDED : COORD_WAIT);
    }
    assert_int_equal(coord_write_err(&w, &fail), ERR_WRITE_FAILURE);
    assert_non_null(strstr(arena_cstr(&c.arena, fail.message), err_text(ERR_DISK_FULL)));
    assert_int_equal(w.failed, 2);
    coord_write_end(&w);
    cluster_free(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_three_replicas),
        cmocka_unit_test(test_any),
        cmocka_unit_test(test_two_datacenters),
        cmocka_unit_test(test_forwarding),
        cmocka_unit_test(test_no_hints),
        cmocka_unit_test(test_many_hints),
        cmocka_unit_test(test_timeout),
        cmocka_unit_test(test_stale_epoch),
        cmocka_unit_test(test_batch),
        cmocka_unit_test(test_batchlog_lost),
        cmocka_unit_test(test_keepers),
        cmocka_unit_test(test_spare_keeper),
        cmocka_unit_test(test_there_is_always_a_spare),
        cmocka_unit_test(test_spare_from_own_rack),
        cmocka_unit_test(test_troubled_nodes_keep_nothing),
        cmocka_unit_test(test_second_forwarder),
        cmocka_unit_test(test_silent_forwarder_and_newer_view),
        cmocka_unit_test(test_alone),
        cmocka_unit_test(test_no_longer_alone),
        cmocka_unit_test(test_who_forwards),
        cmocka_unit_test(test_too_old_for_both),
        cmocka_unit_test(test_batch_outlives_its_coordinator),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    if (kept)
        schema_unref(kept);
    return failed;
}
