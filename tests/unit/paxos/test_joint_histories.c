// Histories of transactions that are too rare for random schedules, step by step: see
// server/paxos/histories.md. A, B and C are the replicas of p, and of q. Each history says who
// hears which question, and runs once more with its rule left out, which must be seen. Decisions
// reach back to one operation only, as if many others came between any two.
#include "tests/unit/paxos/joint_world_priv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { A = 1, B = 2, C = 4, ALL = 7, P = 0, Q = 1 };

static struct joint_world world;

struct actor {
    struct joint joint;
    struct joint_part parts[2];
    uint8_t first_part, number; // that it appends; 0: it reads
    int64_t ballot_us;
    struct mail asked[2][ROUND_FORGET + 1]; // last; task is NULL, and an attempt of 0 says: not yet
    struct rows told[2][VOTERS], read[2];
};

static struct actor *actor_of(const struct joint *j)
{
    return container_of((struct joint *)j, struct actor, joint);
}

static const struct proposal *as_sent(const struct proposal *p)
{
    struct proposal *sent = memcpy(arena_new(&world.arena, struct proposal), p, sizeof *p);
    proposal_forget_older(sent);
    return sent;
}

static void note_question(struct joint *j, uint32_t index, enum round_ask what, uint32_t voters)
{
    (void)voters;
    struct actor *x = actor_of(j);
    x->asked[index][what] =
        (struct mail){.attempt = j->attempt,
                      .part = (uint8_t)(x->first_part + index),
                      .what = (uint8_t)what,
                      .ballot = what == ROUND_LOOK ? (struct ballot){0} : j->ballot,
                      .about = j->id,
                      .proposal = as_sent(&j->parts[index].proposal),
                      .base = as_sent(&j->parts[index].base)};
}

static bool are_two(const struct joint *j, uint32_t index, uint32_t voters)
{
    (void)j, (void)index;
    return __builtin_popcount(voters) >= 2;
}

static struct ballot own_ballot(struct joint *j, struct ballot above)
{
    (void)above;
    return (struct ballot){actor_of(j)->ballot_us++, 1};
}

static bool cannot_refuse(struct joint *j, struct ballot promised)
{
    (void)j, (void)promised;
    return false;
}

static struct rows rows_told(const struct actor *x, uint32_t index)
{
    struct rows r = {0};
    for (uint32_t i = 0; i < VOTERS; i++)
        if (x->parts[index].yes >> i & 1)
            rows_merge(&r, &x->told[index][i]);
    return r;
}

static err_t append_number(struct joint *j)
{
    struct actor *x = actor_of(j);
    for (uint32_t i = 0; i < j->count; i++) {
        x->read[i] = rows_told(x, i);
        uint8_t pair[] = {(uint8_t)rows_length(&x->read[i]), x->number};
        if (x->number)
            j->parts[i].mutation = arena_dup(&world.arena, bytes_of(pair, 2));
    }
    return OK;
}

static bool are_as_read(struct joint *j, uint32_t index)
{
    struct rows now = rows_told(actor_of(j), index);
    return IS_PLANTED(&world, FIRST_ROWS) ||
           memcmp(&now, &actor_of(j)->read[index], sizeof now) == 0;
}

static struct actor *new_actor(uint8_t first_part, uint32_t count, int64_t ballot_us)
{
    static const struct joint_calls calls = {note_question, are_two,       are_two,    own_ballot,
                                             cannot_refuse, append_number, are_as_read};
    struct actor *x = arena_new(&world.arena, struct actor);
    x->joint = (struct joint){
        .calls = &calls, .parts = x->parts, .count = count, .names = bytes_str("pq")};
    x->parts[0].voters = x->parts[0].everybody = x->parts[1].voters = x->parts[1].everybody = ALL;
    x->first_part = first_part;
    x->ballot_us = ballot_us;
    return x;
}

static struct actor *leader(uint8_t first_part, uint32_t count, int64_t ballot_us, uint8_t number)
{
    struct actor *x = new_actor(first_part, count, ballot_us);
    x->number = number;
    x->joint.leads = true;
    x->joint.only_reads = number == 0;
    joint_attempt(&x->joint);
    return x;
}

static struct actor *finisher(const struct actor *of, int64_t ballot_us)
{
    struct actor *x = new_actor(P, 2, ballot_us);
    x->joint.id = of->joint.id;
    joint_attempt(&x->joint);
    return x;
}

// These replicas of the partition answer its last question of that kind, if it has asked one.
static void hear(struct actor *x, enum round_ask what, uint32_t part, uint32_t voters)
{
    uint32_t index = part - x->first_part;
    struct mail m = x->asked[index][what];
    for (m.voter = 0; m.attempt && m.voter < 3; m.voter++) {
        struct round_reply r = {0};
        if (!(voters >> m.voter & 1) || !replica_serve(&world, &m, &r) || what == ROUND_FORGET)
            continue;
        x->told[index][m.voter] = world.replicas[part][m.voter].rows;
        if (IS_PLANTED(&world, ABORTS_UNSURE) && what == ROUND_LOOK)
            r.accepted = r.committed = (struct proposal){0};
        joint_answer(&x->joint, m.attempt, index, m.voter, &r);
    }
}

static void hear_in_all(struct actor *x, enum round_ask what, uint32_t voters)
{
    for (uint32_t i = 0; i < x->joint.count; i++)
        hear(x, what, x->first_part + i, voters);
}

static void decide(struct actor *x, uint32_t voters)
{
    hear_in_all(x, ROUND_PREPARE, voters);
    hear_in_all(x, ROUND_ACCEPT, voters);
}

static void both_ways(bool (*holds)(void), enum joint_plant plant)
{
    for (int is_planted = 0; is_planted <= (plant != JOINT_PLANT_NONE); is_planted++) {
        world = (struct joint_world){.plant = is_planted ? plant : JOINT_PLANT_NONE, .parts = 2};
        prng_init(&world.random, 1);
        arena_init(&world.arena, 0);
        assert_int_equal(holds() && world.broken == NULL, !is_planted);
        arena_free(&world.arena);
    }
}

static bool read_shows_one_moment(void)
{
    struct actor *r = leader(P, 2, 100, 0);
    hear(r, ROUND_LOOK, P, A | B);
    hear(r, ROUND_LOOK, Q, A);
    struct actor *u = leader(Q, 1, 10, 1), *v = leader(Q, 1, 20, 2);
    decide(u, A | C);
    hear(u, ROUND_COMMIT, Q, A | C);
    decide(v, A | C);
    hear(v, ROUND_COMMIT, Q, ALL);
    hear(r, ROUND_LOOK, Q, B);
    assert_true(r->read[Q].at[0] == 0 && r->read[Q].at[1] == 2);
    hear_in_all(r, ROUND_LOOK, A | B);
    return r->joint.outcome != ROUND_JUDGED;
}

static void the_rows_of_both_looks_are_the_same(void **state)
{
    (void)state;
    both_ways(read_shows_one_moment, JOINT_PLANT_FIRST_ROWS);
}

static bool commit_outlasts_power(void)
{
    struct actor *t = leader(P, 2, 10, 1);
    decide(t, A | B);
    assert_true(t->joint.is_decided);
    world.tears = 1000;
    hear(t, ROUND_COMMIT, P, A);
    world.tears = 0;
    struct actor *next = leader(P, 1, 20, 2), *r = finisher(t, 30);
    decide(next, A | B);
    hear(next, ROUND_COMMIT, P, A);
    hear_in_all(r, ROUND_PREPARE, A | C);
    hear_in_all(r, ROUND_LOOK, A | C);
    hear_in_all(r, ROUND_ACCEPT, A | C);
    assert_int_not_equal(r->joint.outcome, ROUND_GOES_ON);
    return r->joint.outcome == ROUND_APPLIED;
}

static void no_replica_goes_on_without_a_witness(void **state)
{
    (void)state;
    both_ways(commit_outlasts_power, JOINT_PLANT_TORN_COMMIT);
}

static bool forgotten_one_stays(void)
{
    struct actor *t = leader(P, 2, 10, 1);
    decide(t, A | B);
    struct actor *r = finisher(t, 100), *v = leader(Q, 1, 200, 2), *next = leader(P, 1, 50, 3);
    hear(r, ROUND_PREPARE, Q, B | C);
    hear(v, ROUND_PREPARE, Q, A);
    hear_in_all(t, ROUND_COMMIT, A | C);
    assert_true(t->joint.is_forgotten);
    hear(t, ROUND_FORGET, P, ALL);
    decide(next, A | C);
    hear(next, ROUND_COMMIT, P, ALL);
    hear(r, ROUND_PREPARE, P, B | C);
    for (enum round_ask what = ROUND_LOOK; what <= ROUND_COMMIT; what += what ? 1 : 2)
        hear_in_all(r, what, B | C);
    hear(v, ROUND_PREPARE, Q, B);
    hear(v, ROUND_ACCEPT, Q, A | B);
    hear(v, ROUND_COMMIT, Q, ALL);
    return true;
}

static void who_comes_after_the_witnesses_aborts_nothing(void **state)
{
    (void)state;
    both_ways(forgotten_one_stays, JOINT_PLANT_ABORTS_UNSURE);
}

static bool aborted_one_stays_away(void)
{
    struct actor *t = leader(P, 2, 10, 1);
    hear_in_all(t, ROUND_PREPARE, A | B);
    hear_in_all(t, ROUND_ACCEPT, A);
    struct actor *r = finisher(t, 20), *late = finisher(t, 30);
    decide(r, B | C);
    assert_int_equal(r->joint.outcome, ROUND_NOT_DONE);
    decide(late, A | B);
    hear_in_all(late, ROUND_COMMIT, ALL);
    return late->joint.outcome == ROUND_NOT_DONE && rows_length(&world.written[P]) == 0 &&
           round_state_open(&world.replicas[P][0].state) == NULL;
}

static void who_is_back_late_brings_nothing_back(void **state)
{
    (void)state;
    both_ways(aborted_one_stays_away, JOINT_PLANT_NONE);
}

// Another leader has left a promise on A and B. Only these two are asked to promise again, so C
// would not refuse the old ballot, and a look at all three could never confirm the read.
static bool read_behind_a_promise_ends(void)
{
    hear_in_all(leader(P, 2, 10, 1), ROUND_PREPARE, A | B);
    struct actor *r = new_actor(P, 2, 20);
    r->joint.leads = true;
    r->parts[P].first = r->parts[Q].first = A | B;
    joint_attempt(&r->joint);
    hear_in_all(r, ROUND_PREPARE, A | B);
    hear_in_all(r, ROUND_LOOK, ALL);
    hear_in_all(r, ROUND_ACCEPT, A | B);
    return r->joint.outcome == ROUND_JUDGED;
}

static void no_look_is_tried_that_cannot_succeed(void **state)
{
    (void)state;
    both_ways(read_behind_a_promise_ends, JOINT_PLANT_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_rows_of_both_looks_are_the_same),
        cmocka_unit_test(no_replica_goes_on_without_a_witness),
        cmocka_unit_test(who_comes_after_the_witnesses_aborts_nothing),
        cmocka_unit_test(who_is_back_late_brings_nothing_back),
        cmocka_unit_test(no_look_is_tried_that_cannot_succeed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
