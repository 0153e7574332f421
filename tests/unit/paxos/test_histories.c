/* Histories that go wrong where replicas drop what they know of rounds too early: 19 to 21 of
 * server/paxos/histories.md, step by step. A, B and C are replicas; each history says who hears
 * which question. All of them run once more with votes dropped, which must be seen. */
#include "cql/base/list.h"
#include "server/paxos/round.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { A = 1, B = 2, C = 4, NOBODY = 0, QUESTIONS = 16 };

struct replica {
    struct round_state state;
    uint8_t rows; /* updates that are written, as bits */
};

struct world {
    struct replica replicas[3];
    int64_t clock;
};

struct operation {
    struct round round;
    struct world *world;
    uint8_t x;        /* the bit that it writes; 0: it reads */
    uint8_t seen;     /* updates that it was judged on */
    uint32_t hear[4]; /* who hears each kind of question */
    uint8_t rows[3];  /* as told */
    struct question {
        enum round_ask what;
        uint32_t voters, attempt;
        struct ballot ballot;
        struct proposal proposal, base;
    } asked[QUESTIONS];
    uint32_t asked_count;
};

/* A mutation is a byte with the bits of its updates. */
static struct bytes mutation_of(uint8_t bits)
{
    static uint8_t all[8] = {0, 1, 2, 3, 4, 5, 6, 7};
    return bytes_of(&all[bits], 1);
}

static struct operation *of_round(const struct round *r)
{
    return container_of((struct round *)r, struct operation, round);
}

static void ask(struct round *r, enum round_ask what, uint32_t voters)
{
    struct operation *o = of_round(r);
    assert_true(o->asked_count < QUESTIONS);
    o->asked[o->asked_count++] =
        (struct question){what, voters, r->attempt, r->ballot, r->proposal, r->base};
}

static bool is_majority(const struct round *r, uint32_t voters)
{
    (void)r;
    return __builtin_popcount(voters) >= 2;
}

static bool is_written(const struct round *r, uint32_t voters)
{
    (void)r;
    return voters != 0;
}

static struct ballot next_ballot(struct round *r, struct ballot above)
{
    struct world *w = of_round(r)->world;
    w->clock = (above.us > w->clock ? above.us : w->clock) + 1;
    return (struct ballot){w->clock, 1};
}

static bool can_carry(struct round *r)
{
    (void)r;
    return true;
}

static bool can_refuse(struct round *r)
{
    (void)r;
    return false;
}

static err_t judge(struct round *r, struct bytes *mutation)
{
    struct operation *o = of_round(r);
    uint8_t carried = r->carries ? *r->open.mutation.p : 0;
    o->seen = carried;
    for (int i = 0; i < 3; i++)
        if (r->yes >> i & 1)
            o->seen |= o->rows[i];
    *mutation = mutation_of(carried | o->x);
    return OK;
}

static const struct round_calls calls = {ask,       is_majority, is_written, next_ballot,
                                         can_carry, can_refuse,  judge,      NULL};

static void write_rows(struct replica *v, const struct proposal *p)
{
    v->rows |= p->mutation.n ? *p->mutation.p : 0;
}

static struct round_reply serve(struct replica *v, const struct question *q)
{
    const struct proposal *open = round_state_open(&v->state);
    struct round_reply r = {.promised = v->state.promised, .committed = v->state.committed};
    if (open)
        r.accepted = *open;
    if (q->what == ROUND_PREPARE) {
        r.refused = !round_state_promise(&v->state, q->ballot);
    } else if (q->what == ROUND_ACCEPT) {
        r.refused = !round_state_accept(&v->state, &q->proposal, &q->base);
        write_rows(v, &v->state.committed);
    } else if (q->what == ROUND_COMMIT) {
        write_rows(v, &q->proposal);
        round_state_commit(&v->state, &q->proposal);
    }
    r.bound = round_state_bound(&v->state);
    return r;
}

static void begin(struct operation *o)
{
    o->round.calls = &calls;
    o->round.voters = o->round.replicas = A | B | C;
    o->round.is_read = o->x == 0;
    round_begin(&o->round);
}

static void deliver(struct operation *o, uint32_t at)
{
    const struct question q = o->asked[at];
    for (uint32_t i = 0; i < 3; i++) {
        if (!(q.voters & o->hear[q.what] & (1u << i)))
            continue;
        struct round_reply r = serve(&o->world->replicas[i], &q);
        o->rows[i] = o->world->replicas[i].rows;
        round_answer(&o->round, q.attempt, i, &r);
    }
}

/* Runs it as far as it gets: what nobody hears is lost, and with it the operation, unless it has
 * ended by then. */
static void run(struct operation *o)
{
    begin(o);
    for (uint32_t at = 0; at < o->asked_count; at++)
        deliver(o, at);
}

static enum round_outcome update(struct world *w, uint8_t x, uint32_t prepare, uint32_t accept,
                                 uint32_t commit)
{
    struct operation o = {.world = w, .x = x, .hear = {0, prepare, accept, commit}};
    run(&o);
    return o.round.outcome;
}

/* Returns what a read of these replicas shows. */
static uint8_t read_of(struct world *w, uint32_t replicas)
{
    struct operation o = {.world = w, .hear = {replicas, replicas, replicas, replicas}};
    uint8_t rows = 0;
    run(&o);
    assert_int_equal(o.round.outcome, ROUND_JUDGED);
    for (int i = 0; i < 3; i++)
        if (replicas >> i & 1)
            rows |= w->replicas[i].rows;
    return rows;
}

/* A and B decide, and A alone writes it. If A and C found that nothing is unfinished, and all
 * dropped their votes, B and C would go on without the update. */
static bool decided_stays(bool drops)
{
    struct world w = {0};
    assert_int_equal(update(&w, 1, A | B, A | B, A), ROUND_APPLIED);
    for (int i = 0; i < 3 && drops; i++)
        w.replicas[i].state = (struct round_state){0};
    return read_of(&w, B | C) == 1;
}

/* A and C promise, A accepts. If B thought that all this is settled, a read of A and B would ignore
 * the update, and one of A and C finish it later. */
static bool reads_agree(bool drops)
{
    struct world w = {0};
    assert_int_equal(update(&w, 1, A | C, A, NOBODY), ROUND_GOES_ON);
    struct round_state kept = w.replicas[0].state;
    if (drops)
        w.replicas[0].state = (struct round_state){0};
    uint8_t first = read_of(&w, A | B);
    if (drops)
        w.replicas[0].state = kept;
    return read_of(&w, A | C) == first;
}

/* A and B decide 1, and nobody writes it; B alone accepts 2 after it. If A dropped what is older
 * than 2, a read of A and C would not find 1. */
static bool older_stays(bool drops)
{
    struct world w = {0};
    assert_int_equal(update(&w, 1, A | B, A | B, NOBODY), ROUND_GOES_ON);
    assert_int_equal(update(&w, 2, B | C, B, NOBODY), ROUND_GOES_ON);
    if (drops)
        w.replicas[0].state = (struct round_state){0};
    return read_of(&w, A | C) & 1;
}

/* Somebody has always just prepared, so a read that needs a round of its own never gets one. */
static void a_read_passes_busy_proposers(void **state)
{
    (void)state;
    enum { ALL = A | B | C };
    struct world w = {0};
    struct operation read = {.world = &w, .hear = {ALL, ALL, ALL, ALL}};
    assert_int_equal(update(&w, 1, ALL, NOBODY, NOBODY), ROUND_GOES_ON);
    begin(&read);
    deliver(&read, 0);
    assert_int_equal(read.asked[1].what, ROUND_PREPARE);
    assert_int_equal(update(&w, 2, ALL, NOBODY, NOBODY), ROUND_GOES_ON);
    deliver(&read, 1);
    assert_int_equal(read.round.step, AT_AGAIN);

    round_again(&read.round);
    deliver(&read, 2);
    assert_int_equal(read.asked[3].what, ROUND_LOOK); /* it throws nobody back who gets on */
    assert_int_equal(update(&w, 2, ALL, ALL, ALL), ROUND_APPLIED);
    assert_int_equal(update(&w, 4, ALL, NOBODY, NOBODY), ROUND_GOES_ON);
    deliver(&read, 3);
    assert_int_equal(read.round.outcome, ROUND_JUDGED);
    assert_int_equal(read.asked_count, 4);
}

/* Its proposal is refused, as another one has prepared; which finishes it, or overtakes it. */
static void check_refused_update(uint32_t accepted, uint32_t asked_by_other, bool is_applied)
{
    struct world w = {0};
    struct operation o = {.world = &w, .x = 1, .hear = {A | B | C, A | B | C, accepted, A | B | C}};
    begin(&o);
    deliver(&o, 0);
    deliver(&o, 1);
    assert_int_equal(update(&w, 2, asked_by_other, A | B | C, A | B | C), ROUND_APPLIED);
    o.hear[ROUND_ACCEPT] = (A | B | C) & ~accepted;
    deliver(&o, 1);
    assert_int_equal(o.round.step, AT_AGAIN);

    o.round.yields = true;
    round_again(&o.round);
    for (uint32_t at = 2; at < o.asked_count; at++) {
        assert_int_not_equal(o.asked[at].what, ROUND_PREPARE);
        deliver(&o, at);
    }
    assert_int_equal(o.round.outcome, is_applied ? ROUND_APPLIED : ROUND_GOES_ON);
    assert_int_equal(o.round.mine_count, is_applied);
    assert_int_equal(read_of(&w, A | B), is_applied ? 3 : 2);
}

static void a_refused_update_learns_its_fate_by_looking(void **state)
{
    (void)state;
    check_refused_update(A, A | B, true);
    check_refused_update(A, B | C, false);
}

static void votes_are_kept(void **state)
{
    (void)state;
    assert_true(decided_stays(false));
    assert_true(reads_agree(false));
    assert_true(older_stays(false));
}

static void dropped_votes_are_missed(void **state)
{
    (void)state;
    assert_false(decided_stays(true));
    assert_false(reads_agree(true));
    assert_false(older_stays(true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(votes_are_kept),
        cmocka_unit_test(a_refused_update_learns_its_fate_by_looking),
        cmocka_unit_test(a_read_passes_busy_proposers),
        cmocka_unit_test(dropped_votes_are_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
