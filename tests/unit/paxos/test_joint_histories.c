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
                      .epoch = world.epoch,
                      .part = (uint8_t)(x->first_part + index),
                      .what = (uint8_t)what,
                      .ballot = what == ROUND_LOOK ? (struct ballot){0} : j->ballot,
                      .about = j->id,
                      .proposal = as_sent(&j->parts[index].proposal),
                      .base = as_sent(&j->parts[index].base)};
}

static bool are_most(const struct joint *j, uint32_t index, uint32_t voters)
{
    return is_majority_by(&world, actor_of(j)->first_part + index, world.epoch, voters);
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
    static const struct joint_calls calls = {note_question, are_most,      are_most,    own_ballot,
                                             cannot_refuse, append_number, are_as_read, NULL};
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
        world = (struct joint_world){.plant = is_planted ? plant : JOINT_PLANT_NONE,
                                     .parts = 2,
                                     .sets = {ALL, ALL},
                                     .next = ALL};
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

// --- Floors --------------------------------------------------------------------------------------

enum { FLOOR_US = 20 };

// These replicas of p take all steps towards the floor that they can, up to that one.
static void take_steps(uint32_t voters, enum floor_step last)
{
    struct floor_session *f = &world.floors[P];
    struct unsettled open;
    if (f->step == STEP_FENCE)
        f->floor_us = FLOOR_US;
    for (uint32_t i = 0; i < 3 * STEP_END && f->step <= last; i++)
        if (voters >> i % 3 & 1)
            assert_false(floors_ask(&world, P, i % 3, &open));
}

// The floor reaches these replicas, if it was sent.
static void raise_floor(uint32_t voters)
{
    for (; voters; voters &= voters - 1) {
        struct replica *v = &world.replicas[P][__builtin_ctz(voters)];
        v->limits.floor_us = world.floors[P].sent_us[__builtin_ctz(voters)];
        replica_erase(&world, v);
    }
}

static void move_to_all(void)
{
    for (bool is_copied = false; world.epoch < 2;)
        replicas_move(&world, &is_copied);
}

// A has the floor. B and C are asked to decide something below it, which A would then hide.
static bool slow_clock_loses_nothing(void)
{
    struct actor *u = leader(P, 1, FLOOR_US - 1, 1), *v = leader(P, 1, FLOOR_US + 1, 2);
    raise_floor(A);
    decide(u, B | C);
    hear(v, ROUND_PREPARE, P, A | B);
    return !u->joint.is_decided || v->joint.meets_intent;
}

static bool fence_outlasts_power(void)
{
    take_steps(ALL, STEP_END);
    replica_lose_power(&world, &world.replicas[P][1]);
    replica_lose_power(&world, &world.replicas[P][2]);
    return slow_clock_loses_nothing();
}

static bool fence_moves(void)
{
    world.sets[P] = A;
    take_steps(A, STEP_END);
    move_to_all();
    return slow_clock_loses_nothing();
}

static bool floor_stands_during_move(void)
{
    world.sets[P] = A;
    move_to_all();
    take_steps(A, STEP_END);
    return slow_clock_loses_nothing();
}

static void no_majority_accepts_below_a_floor(void **state)
{
    (void)state;
    both_ways(fence_outlasts_power, JOINT_PLANT_FENCE_FORGOTTEN);
    both_ways(fence_moves, JOINT_PLANT_FENCE_STAYS);
    both_ways(floor_stands_during_move, JOINT_PLANT_RISES_IN_MOVE);
}

// u is proposed below the floor, and decided above it. New replicas vote before they have the
// floor.
static bool new_replicas_get_no_settled_decision(void)
{
    world.sets[P] = A;
    struct actor *u = leader(P, 1, FLOOR_US - 10, 1);
    hear(u, ROUND_PREPARE, P, A);
    hear(u, ROUND_ACCEPT, P, A);
    struct actor *late = new_actor(P, 1, FLOOR_US + 1);
    late->joint.id = u->joint.id;
    joint_attempt(&late->joint);
    decide(late, A);
    hear(late, ROUND_COMMIT, P, A);
    take_steps(A, STEP_END);
    raise_floor(A);
    world.epoch = 1;
    struct actor *v = leader(P, 1, FLOOR_US + 5, 2);
    decide(v, A | B);
    return v->joint.is_decided && rows_length(&world.replicas[P][1].rows) == 0;
}

static void nothing_below_a_floor_is_passed_on(void **state)
{
    (void)state;
    both_ways(new_replicas_get_no_settled_decision, JOINT_PLANT_SETTLED_TOLD);
}

static struct ballot commit_and_purge(uint32_t replicas)
{
    struct actor *u = leader(P, 1, 10, 1);
    world.sets[P] = replicas;
    decide(u, replicas);
    hear(u, ROUND_COMMIT, P, replicas);
    hear(u, ROUND_FORGET, P, replicas);
    take_steps(replicas, STEP_END);
    raise_floor(replicas);
    return u->joint.id;
}

// The leader has heard no answer, and asks B and C after a long absence.
static bool is_not_applied_again(struct ballot id)
{
    struct actor *late = new_actor(P, 1, 30);
    late->joint.leads = true;
    late->joint.id = id;
    joint_attempt(&late->joint);
    decide(late, B | C);
    return late->joint.outcome == ROUND_UNKNOWN;
}

static bool floor_moves(void)
{
    struct ballot id = commit_and_purge(A);
    move_to_all();
    return is_not_applied_again(id);
}

static bool floor_is_rebuilt(void)
{
    struct ballot id = commit_and_purge(ALL);
    assert_true(replica_rebuild(&world, P, 1) && replica_rebuild(&world, P, 2));
    return is_not_applied_again(id);
}

static void whoever_lacks_purged_votes_has_the_floor(void **state)
{
    (void)state;
    both_ways(floor_moves, JOINT_PLANT_FLOOR_STAYS);
    both_ways(floor_is_rebuilt, JOINT_PLANT_FLOOR_LOST);
}

// B tells v of u as open. Much later A tells v of a floor above u, so A must have the rows of u.
static bool floor_comes_with_rows(bool loses_disk)
{
    struct actor *u = leader(P, 1, 10, 1), *v = leader(P, 1, 30, 2);
    decide(u, B | C);
    hear(v, ROUND_PREPARE, P, B);
    hear(u, ROUND_COMMIT, P, loses_disk ? A : B | C);
    take_steps(ALL, STEP_WRITE);
    take_steps(A, STEP_SETTLE);
    assert_true(!loses_disk || replica_rebuild(&world, P, 0));
    take_steps(ALL, STEP_END);
    raise_floor(A);
    hear(v, ROUND_PREPARE, P, A);
    return v->read[0].at[0] == 1;
}

static bool absent_replica_gets_rows(void)
{
    return floor_comes_with_rows(false);
}

static bool rebuilt_replica_gets_rows(void)
{
    return floor_comes_with_rows(true);
}

static void whoever_has_the_floor_has_the_last_decision(void **state)
{
    (void)state;
    both_ways(absent_replica_gets_rows, JOINT_PLANT_VOTES_DIFFER);
    both_ways(rebuilt_replica_gets_rows, JOINT_PLANT_LOSS_UNSEEN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_rows_of_both_looks_are_the_same),
        cmocka_unit_test(no_replica_goes_on_without_a_witness),
        cmocka_unit_test(who_comes_after_the_witnesses_aborts_nothing),
        cmocka_unit_test(who_is_back_late_brings_nothing_back),
        cmocka_unit_test(no_look_is_tried_that_cannot_succeed),
        cmocka_unit_test(no_majority_accepts_below_a_floor),
        cmocka_unit_test(nothing_below_a_floor_is_passed_on),
        cmocka_unit_test(whoever_lacks_purged_votes_has_the_floor),
        cmocka_unit_test(whoever_has_the_floor_has_the_last_decision),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
