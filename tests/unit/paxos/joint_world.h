// Transactions, IFs and SERIAL reads on two or three partitions, in a schedule that a seed draws.
// The machines (joint.c, round.c) and the votes (state.c) are the real ones. Data are lists: an
// operation reads those of its partitions, and appends its number to some.
//
// Messages are lost, doubled, or hundreds of steps late. Clocks differ. Leaders die, and replicas
// lose their power, also within a commit. Repair brings rows, or votes. A range has one replica, or
// gets others; a table or a keyspace is dropped. Transactions are led together.
//
// Schedules from FLOOR_SEEDS on also raise floors and erase the votes below them (joint_floors.c).
// Nothing may then be written from a proposal whose tombstones may have been purged.
//
// Schedules from OFFER_SEEDS on have datacenters, between which first attempts make offers
// (joint_offers.c), and SERIAL reads that take the rows of their look. The odd ones raise floors.
//
// What clients were told must have an order that explains it and keeps real time. At the end a last
// read must end, and neither intent nor witness may be left.
#ifndef TESTS_UNIT_PAXOS_JOINT_WORLD_H
#define TESTS_UNIT_PAXOS_JOINT_WORLD_H

#include <stdint.h>

#define FLOOR_SEEDS 1000000000
#define OFFER_SEEDS 2000000000

// X(NAME, a seed that finds it, the rule that is left out). Seed 0: test_joint_histories.c does.
#define JOINT_PLANTS                                                                             \
    X(OWN_BALLOTS, 47495, "each partition is asked under a ballot of its own")                   \
    X(OVERTAKES, 5, "who meets an intent proposes over it")                                      \
    X(CARRIES, 8, "an IF takes an intent along")                                                 \
    X(TAKES_ALONG, 13, "a transaction takes an unfinished IF along")                             \
    X(READS_UNLOCKED, 155, "partitions that are only read get no intent")                        \
    X(FIRST_IS_ENOUGH, 9, "it is committed when the first partition has accepted")               \
    X(WRITTEN_AT_ONCE, 1, "a replica writes the rows of an intent when it accepts that")         \
    X(NO_WITNESS, 790, "replicas keep no witnesses")                                             \
    X(FORGETS_EARLY, 198, "witnesses are deleted when COMMIT is sent")                           \
    X(SEEN_IS_CHOSEN, 21, "intents that were seen everywhere are not proposed again")            \
    X(ABORTS_BY_WORD, 1, "nothing has to be accepted in the place of an aborted intent")         \
    X(AGAIN_AT_ONCE, 4, "who was refused tries again before its first attempt is finished")      \
    X(OLD_ROWS, 5, "an IF that has met an intent is judged on the rows of before")               \
    X(ALONE_OVERTAKES, 29, "the only replica judges an IF though an intent is open")             \
    X(ALONE_KEEPS_PROMISE, 22, "the only replica judges an IF, and keeps older promises")        \
    X(LOOKS_ONCE, 323, "who writes nothing answers after one look")                              \
    X(FIRST_ROWS, 0, "it answers with the rows of the first look, whatever the second shows")    \
    X(OPEN_PROMISES, 3063, "it does not close what was promised before")                         \
    X(ONE_MAJORITY, 254, "while replicas move the new set alone is asked")                       \
    X(OLD_VIEWS, 299, "replicas serve requests that were judged before the move")                \
    X(MOVED_VOTES, 513, "a new replica gets the rows, but neither votes nor witnesses")          \
    X(VOTES_GO, 42, "nobody votes on a table that was dropped")                                  \
    X(PROMISE_FORGOTTEN, 3835, "a replica forgets its promises when it starts again")            \
    X(TORN_COMMIT, 0, "power may fail between the state and the witness")                        \
    X(ABORTS_UNSURE, 0, "who finds no witness aborts, though that may just have been deleted")   \
    X(TOGETHER_BLIND, 21, "those that go together are all judged on the same rows")              \
    X(NO_FENCE, FLOOR_SEEDS + 115, "replicas accept old ballots until they have the floor")      \
    X(FENCE_FORGOTTEN, 0, "a replica forgets its fence when it starts again")                    \
    X(VOTES_DIFFER, 0, "votes are not repaired before replicas settle")                          \
    X(OPEN_LEFT, FLOOR_SEEDS + 25, "an open IF does not hold up the floor")                      \
    X(NEWER_LEFT, FLOOR_SEEDS + 7, "nor does a proposal above it, which may carry an older one") \
    X(INTENT_LEFT, FLOOR_SEEDS + 9, "nor does an open intent")                                   \
    X(UNWRITTEN, FLOOR_SEEDS + 68, "a decision that came by repair is erased unwritten")         \
    X(OLD_LEFT, FLOOR_SEEDS + 559, "the rows of a decision that seems too old are not copied")   \
    X(SOME_SETTLE, FLOOR_SEEDS + 84, "the floor rises when a majority has settled")              \
    X(MAJORITY_FINISHES, FLOOR_SEEDS + 34479, "an open IF is finished by any majority")          \
    X(FLOOR_UNTOLD, FLOOR_SEEDS + 5, "voters do not report the floor")                           \
    X(FLOOR_REMEMBERS, FLOOR_SEEDS + 38, "an operation below the floor counts as not chosen")    \
    X(WITNESS_ERASED, FLOOR_SEEDS + 279, "witnesses are erased with the votes")                  \
    X(FLOOR_STAYS, 0, "a new replica does not get the floor")                                    \
    X(FENCE_STAYS, 0, "a new replica does not get the fence")                                    \
    X(FLOOR_LOST, 0, "a rebuild does not restore floor and fence")                               \
    X(LOSS_UNSEEN, 0, "a replica that has lost its disk counts as settled")                      \
    X(RISES_IN_MOVE, 0, "floors rise while the range moves")                                     \
    X(PURGES_BY_CLOCK, FLOOR_SEEDS + 2, "purges do not wait for the floor")                      \
    X(PURGES_ALONE, FLOOR_SEEDS + 2, "they go by a floor that some replica lacks")               \
    X(SETTLED_WRITTEN, FLOOR_SEEDS + 1, "a decision below the floor is written again")           \
    X(SETTLED_TOLD, 0, "voters report its mutation")                                             \
    X(LATE_LEFT, FLOOR_SEEDS + 3389, "replicas do not settle what was finished above the floor") \
    X(CARRIES_LATE, FLOOR_SEEDS + 200, "an IF takes a proposal of any age along")                \
    X(LATE_LEADER, FLOOR_SEEDS + 47401, "a late leader sends its intents to new replicas")       \
    X(OLD_FINISHED, FLOOR_SEEDS + 5, "a proposal from before an old purge is written")           \
    X(NEAR_OPEN_IGNORED, OFFER_SEEDS + 2888,                                                     \
      "an offer is made though a near voter has accepted something")                             \
    X(FAILS_ON_NEAR_ROWS, OFFER_SEEDS + 304,                                                     \
      "a condition that fails on the near rows is reported")                                     \
    X(DEPUTY_LOOKS, OFFER_SEEDS + 3228, "a deputy obtains no promises")                          \
    X(FAR_OPEN_IGNORED, OFFER_SEEDS + 179, "it counts voters that have accepted something")      \
    X(FAR_ROWS_IGNORED, OFFER_SEEDS + 2500, "it counts voters with other rows")                  \
    X(FAR_DECISION_IGNORED, OFFER_SEEDS + 95764, "it counts voters with another decision")       \
    X(NEAR_ACCEPTS_AT_ONCE, OFFER_SEEDS + 110, "near voters get the ACCEPT with the offer")      \
    X(OTHER_DEPUTY, OFFER_SEEDS + 582, "they get it when another partition has accepted")        \
    X(OFFER_FORGOTTEN, OFFER_SEEDS + 8, "a failed offer counts as not proposed")                 \
    X(OFFERED_INTENTS_DROPPED, OFFER_SEEDS + 116, "its transaction is not finished first")       \
    X(BALLOT_REUSED, OFFER_SEEDS + 3146, "the next attempt has its ballot")                      \
    X(NO_LIMIT, OFFER_SEEDS + 3308, "an offer may be of any age")                                \
    X(LIMIT_ON_ARRIVAL, OFFER_SEEDS + 6150, "its limit is checked before the promises")          \
    X(TOLD_EARLY, OFFER_SEEDS + 3308, "an unknown outcome is told before the limit")             \
    X(READ_IGNORES_PROMISE, OFFER_SEEDS + 511, "a read does not close what was promised")

enum joint_plant {
    JOINT_PLANT_NONE,
#define X(name, seed, text) JOINT_PLANT_##name,
    JOINT_PLANTS
#undef X
};

struct joint_sums {
    uint64_t done, not_done, unknown, together, finished, aborted, erased;
    uint64_t offers, offers_accepted, looked_reads;
};

// Plays one schedule, and adds to the sums. Returns NULL, or the promise that was broken.
const char *joint_world_play(uint64_t seed, enum joint_plant plant, struct joint_sums *sums);

#endif
