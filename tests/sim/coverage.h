/* What runs have reached: rare situations (situations.def), and pairs of features that met. A
 * feature counts when it has happened, not when it was drawn. */
#ifndef TESTS_SIM_COVERAGE_H
#define TESTS_SIM_COVERAGE_H

#include "tests/sim/mix.h"

enum situation {
#define X(name, text) SITUATION_##name,
#include "tests/sim/situations.def"
#undef X
    SITUATION_COUNT
};

enum exemption {
#define X(name, ...) EXEMPTION_##name,
#include "tests/sim/exemptions.def"
#undef X
    EXEMPTION_COUNT
};

/* Makes the situation with that name in situations.def the one that all runs of this process seek.
 * Returns false if there is none. */
bool coverage_seek(const char *name);
bool coverage_seeks(enum situation what);

/* --- Of the run that is under way --- */

void coverage_begin(void);
void coverage_reach(enum situation what);
/* Returns the condition. */
static inline bool coverage_reach_if(enum situation what, bool condition)
{
    if (condition)
        coverage_reach(what);
    return condition;
}
/* Counts a failed request that the exemption has excused. */
void coverage_excuse(enum exemption e);
/* These features have happened. They meet all others of the run, but for table features. */
void coverage_happen(mix_set features);
/* An operation of a workload has succeeded on a table with features: all of them meet. */
void coverage_meet_on_table(mix_set features);

/* --- Of many runs --- */

struct coverage_counts;
/* Returns the counts in a file, which is made if it is missing; or, without a path, in memory.
 * Processes that are forked later share them. NULL comes with a message on stderr. */
struct coverage_counts *coverage_open(const char *path);
/* Adds the run that has just passed. */
void coverage_add(struct coverage_counts *c);
/* True if a situation is sought, and a run has reached it. */
bool coverage_has_sought(const struct coverage_counts *c);
/* Forces, in every other seed, two features that can meet and have not, if the wish allows any. */
void coverage_aim(const struct coverage_counts *c, uint64_t seed, struct mix_wish *w);
/* Prints a line, or with `all` each count and what is missing. Returns how much is missing; with
 * `all` that includes the exemptions that are above their ceilings. */
uint32_t coverage_print(const struct coverage_counts *c, bool all);
/* Prints the pairs of the profile `deletions`, and returns how many are missing. */
uint32_t coverage_print_deletions(const struct coverage_counts *c);

#endif
