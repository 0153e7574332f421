/* Swarm testing: each seed draws its own subset of workloads, table features, faults and membership
 * changes (mix.def), and all of them run at once. */
#ifndef TESTS_SIM_MIX_H
#define TESTS_SIM_MIX_H

#include "cql/base/buf.h"
#include "cql/base/prng.h"

enum mix_feature {
#define X(name, text, kind, percent) MIX_##name,
#include "tests/sim/mix.def"
#undef X
    MIX_COUNT
};

/* So many features are drawn in a random order. The others follow, with random numbers of their
 * own, so that adding one does not change the histories that do not have it. */
enum { MIX_SHUFFLED = MIX_TOKEN_MOVES };

enum mix_kind {
    KIND_SHAPE, /* of the cluster */
    KIND_WORKLOAD,
    KIND_TABLE,  /* what a workload's table may have: tables.h */
    KIND_UPKEEP, /* repairs, maintenance commands, and how soon deletions are purged */
    KIND_FAULT,  /* everyday faults */
    KIND_MISHAP, /* rarer ones, and where faults strike */
    KIND_SCENE,  /* faults whose checks hold only if little else goes wrong */
    KIND_MEMBERS,
    KIND_PROFILE, /* it brings its own load and faults */
};

/* A set of features. */
__extension__ typedef unsigned __int128 mix_set;
#define MIX_BIT(feature) ((mix_set)1 << (feature))
#define MIX(name)        MIX_BIT(MIX_##name)

const char *mix_name(enum mix_feature f);
mix_set mix_of_kind(enum mix_kind kind);
/* Appends each name behind the prefix. */
void mix_print(mix_set set, const char *prefix, struct buf *out);

/* What the command line asks of each run. */
struct mix_wish {
    mix_set forced, forbidden;
    /* Only the cluster's shape and everyday faults are drawn beside what is forced. */
    bool only;
};
/* Adds a flag, without its dashes: NAME, no-NAME, only, no-faults or changes. False if it is
 * none. */
bool mix_wish_add(struct mix_wish *w, struct bytes flag);
/* Appends the flags that make the wish. */
void mix_wish_print(const struct mix_wish *w, struct buf *out);
/* False if no run can have all that is forced. */
bool mix_is_possible(const struct mix_wish *w);
/* True if both can be in one run; and on one table, where one is of tables and the other is, too,
 * or is a workload. */
bool mix_can_meet(enum mix_feature a, enum mix_feature b);
/* The wish must be possible. */
mix_set mix_draw(const struct mix_wish *w, struct prng *r);

#endif
