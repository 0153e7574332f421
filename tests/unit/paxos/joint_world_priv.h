// What the files of the world share: see joint_world.h.
#ifndef TESTS_UNIT_PAXOS_JOINT_WORLD_PRIV_H
#define TESTS_UNIT_PAXOS_JOINT_WORLD_PRIV_H

#include "cql/base/list.h"
#include "cql/base/prng.h"
#include "server/paxos/joint.h"
#include "tests/unit/paxos/joint_world.h"

enum { PARTS = 3, VOTERS = 4, OPS = 24, TASKS = 64, MAIL = 2048, WITNESSES = 64, TOGETHER = 3 };
// The ROUNDS_LATE_S of this world.
enum { LATE_US = 4 };

// The numbers of operations by their places; 0: none is there. A mutation is pairs of both.
struct rows {
    uint8_t at[OPS];
};

struct replica {
    bool is_down;
    uint32_t epoch;
    struct round_state state;
    struct round_limits limits;
    struct rows rows;
    struct witness {
        struct ballot id;
        struct bytes parts;
        bool is_deleted;
    } witnesses[WITNESSES];
    uint32_t witnesses_count;
};

// What a client has asked, and was told. Its number is its index and one.
struct op {
    uint32_t parts, writes; // bits
    bool has_condition;     // that the lists which it reads are of an even length together
    uint32_t began, ended;  // 0: it has not ended
    enum { OP_UNKNOWN, OP_DONE, OP_NOT_DONE } outcome;
    uint32_t offered_until; // in steps
    // How it was judged last.
    bool is_applied;
    struct rows read[PARTS];
};

enum { MAIL_REPORT = ROUND_OFFER + 1 }; // from a deputy

struct mail {
    struct task *task;
    struct errand *errand; // NULL, or the deputy that gets it or has sent it
    uint32_t attempt, epoch;
    uint8_t part, index, voter, what; // index: of the part in its transaction
    bool is_lost, wants_rows;
    struct ballot ballot, about;
    const struct proposal *proposal, *base;
};

// The repair session that raises the floor of a partition. Sets are bits of replicas.
struct floor_session {
    int64_t floor_us; // 0: none is under way
    uint32_t epoch;
    // Each replica does a step before any begins the next.
    enum floor_step { STEP_FENCE, STEP_READ, STEP_WRITE, STEP_SETTLE, STEP_CONFIRM, STEP_END } step;
    uint32_t done;
    struct replica merged; // the votes of all
    // The floor that an earlier session has sent to each replica. It may arrive at any time.
    int64_t sent_us[VOTERS];
    // Votes that a repair has read, and writes at any later time.
    struct replica copied;
};

struct joint_world {
    struct prng random;
    struct arena arena;
    enum joint_plant plant;
    const char *broken;
    uint32_t now, parts;
    struct replica replicas[PARTS][VOTERS];
    // The replicas of each partition. Those of the first one become `next`: in epoch 1 both count.
    uint32_t sets[PARTS], next, epoch;
    // What has become of the last partition.
    enum { IS_THERE, TABLE_DROPPED, KEYSPACE_DROPPED } last;
    // Clients use LOCAL_SERIAL, in a datacenter that has only the first replica.
    bool is_local;
    struct floor_session floors[PARTS];
    uint32_t erased; // how often votes were
    // The replicas that take every decision as too old to be written when they settle.
    uint32_t fast_clocks;
    // Tombstones that hide writes up to these times may be gone: by the floors, and before them.
    int64_t purged_us[PARTS], purged_before_us;
    // When the oldest write in each mutation was proposed. The newest comes first.
    struct birth {
        struct birth *next;
        const uint8_t *mutation;
        int64_t us;
    } *births;
    // Of a thousand commits: in so many the power fails.
    uint32_t tears;
    // All that any replica has ever written.
    struct rows written[PARTS];
    struct op ops[OPS];
    uint32_t ops_count;
};

static inline uint32_t draw(struct joint_world *w, uint32_t below)
{
    return (uint32_t)((prng_u64(&w->random) >> 32) * below >> 32);
}
static inline bool chance(struct joint_world *w, uint32_t of_1000)
{
    return draw(w, 1000) < of_1000;
}
#define IS_PLANTED(w, name) ((w)->plant == JOINT_PLANT_##name)
static inline void break_promise(struct joint_world *w, const char *what)
{
    w->broken = w->broken ? w->broken : what;
}
static inline bool is_dropped(const struct joint_world *w, uint32_t part)
{
    return w->last != IS_THERE && part == w->parts - 1;
}

// joint_replicas.c

uint32_t rows_length(const struct rows *r);
void rows_add(struct rows *r, struct bytes mutation);
void rows_merge(struct rows *r, const struct rows *other);
// Has it remember its last operation only, as if many others had come just before.
void proposal_forget_older(struct proposal *p);
uint32_t replicas_by(const struct joint_world *w, uint32_t part, uint32_t epoch);
bool is_majority_by(const struct joint_world *w, uint32_t part, uint32_t epoch, uint32_t voters);
// False if there is no answer.
bool replica_serve(struct joint_world *w, const struct mail *m, struct round_reply *r);
// Returns the only replica of a partition, ready to judge an IF; NULL if that takes a round.
struct replica *replica_alone(struct joint_world *w, uint32_t part);
void replica_write(struct joint_world *w, uint32_t part, struct replica *v, struct bytes mutation);
// Writes a decision unless it is too old, and checks that it brings nothing back.
void replica_write_decision(struct joint_world *w, uint32_t part, struct replica *v,
                            const struct proposal *p);
void mutation_note_birth(struct joint_world *w, struct bytes mutation, int64_t us);
// Returns INT64_MAX if none was noted.
int64_t mutation_birth_us(const struct joint_world *w, struct bytes mutation);
void replica_lose_power(struct joint_world *w, struct replica *v);
void replica_repair(struct joint_world *w, uint32_t part, struct replica *to,
                    const struct replica *from, bool with_votes);
void replica_copy_votes(struct replica *to, const struct replica *from);
// Returns its state as it reports it, with floor and fence.
struct round_state replica_state(const struct joint_world *w, const struct replica *v);
// Takes the next step of the move, if that can be.
void replicas_move(struct joint_world *w, bool *is_copied);
// Returns false if it has neither an open intent nor a witness.
bool replica_leftover(const struct replica *v, struct ballot *id, struct bytes *parts);

// joint_floors.c

// What a replica waits for before it has settled: a transaction, or else an IF.
struct unsettled {
    struct ballot id;
    struct bytes parts;
};
void replica_erase(struct joint_world *w, struct replica *v);
// The replica loses its disk, and gets what all others have. False if that cannot be now.
bool replica_rebuild(struct joint_world *w, uint32_t part, uint32_t voter);
// Asks one replica for the session's current step. Returns true if *out is to be finished first.
bool floors_ask(struct joint_world *w, uint32_t part, uint32_t voter, struct unsettled *out);
// Takes a random step towards the next floor, and returns likewise.
bool floors_step(struct joint_world *w, uint32_t part, int64_t clock_us, struct unsettled *out);

// joint_order.c

// Judges the history, whose last operation has read all partitions that are left.
void judge_history(struct joint_world *w);

#endif
