// Those who ask in the world, and its network: what joint_world.c and joint_offers.c share.
#ifndef TESTS_UNIT_PAXOS_JOINT_SCHEDULE_H
#define TESTS_UNIT_PAXOS_JOINT_SCHEDULE_H

#include "tests/unit/paxos/joint_world_priv.h"

enum { STEPS = 1500, CLIENTS = 4, ATTEMPTS = 7 };

// Somebody who leads operations, or finishes a transaction.
struct task {
    struct schedule *s;
    bool is_round, is_over, is_dead;
    struct joint joint;
    struct joint_part parts[PARTS];
    struct round round;
    uint8_t part_of[PARTS];
    struct op *ops[TOGETHER];
    uint32_t ops_count, epoch, attempts, offsets[PARTS];
    struct rows told[PARTS][VOTERS], judged[PARTS];
    // Of an IF: how it was judged for each of its proposals.
    struct op *verdicts[ROUND_ATTEMPTS_MAX + 1];
    // Of offers: a voter of its datacenter, what the voters have answered, and the near ones whose
    // answers it has judged on.
    uint32_t home, near_yes[PARTS];
    const struct round_reply *replies[PARTS][VOTERS];
    // Of plants.
    const struct mail *offers[PARTS];
    struct ballot offered;
    bool judges_near;
    struct bytes carried[PARTS];
    bool has_met;
};

struct schedule {
    struct joint_world w;
    struct joint_sums *sums;
    struct task *tasks[TASKS];
    uint32_t tasks_count;
    struct mail *net[MAIL], *held[MAIL];
    uint32_t net_count, held_count;
    int64_t clock_us;
    struct ballot refused;
    // Of a thousand.
    uint32_t loss, late, slow[PARTS], deaths, reads, skew, sweeps, repairs, outages, ifs;
    uint32_t floors, lost_disks;
    const uint8_t *datacenters;  // by voter; NULL: there is one
    uint32_t steps, offer_steps; // the clock for the limits of offers, and how long these last
    // Decisions reach back to one operation only, as if many others came between any two.
    bool is_forgetful;
    bool moves, is_copied, drops, is_healed, is_traced;
    uint32_t clients, left[CLIENTS];
    struct op *asked[CLIENTS];
};

#define ONE_OF(w, ...) \
    ((const uint32_t[]){__VA_ARGS__})[draw(w, sizeof (uint32_t[]){__VA_ARGS__} / sizeof(uint32_t))]

// joint_world.c

void post(struct task *t, struct mail m, uint32_t voters);
// Gives a task's machine an answer. NULL: there will be none.
void take_mail(struct task *t, const struct mail *m, const struct round_reply *r);
// Its clients are told that the outcome is unknown. What it has sent is still on its way.
void kill_task(struct task *t);
// Prints a question and its answer, if the schedule is traced.
void trace_mail(const struct mail *m, const struct round_reply *r);

// joint_offers.c

// Places the replicas in datacenters.
void offers_draw(struct schedule *s);
// What server/paxos/offers.h does. index: of the part in its transaction.
uint32_t offers_near(struct task *t, uint32_t part, uint32_t voters);
uint32_t offers_far(struct task *t, uint32_t index, uint32_t near, uint32_t voters);
void offers_post(struct task *t, struct mail m, uint32_t far);
// Delivers a message that has an errand.
void offers_deliver(const struct mail *m);

#endif
