/* The profile `deletions`, which hunts for deleted rows that come back. Each run pairs one source
 * of old data with one cause of a purge. deletions.c describes the history. */
#ifndef TESTS_SIM_DELETIONS_H
#define TESTS_SIM_DELETIONS_H

#include "tests/sim/sim.h"

enum deletion_source {
#define X(name, ...) DELETION_SOURCE_##name,
#include "tests/sim/deletion_sources.def"
#undef X
    DELETION_SOURCES
};

enum deletion_cause {
#define X(name, ...) DELETION_CAUSE_##name,
#include "tests/sim/deletion_causes.def"
#undef X
    DELETION_CAUSES
};

/* --- deletion_pairs.c --- */

struct deletion_pair {
    enum deletion_source source;
    enum deletion_cause cause;
};
/* Consecutive seeds go through all pairs, or through those that have the chosen names.
 * *pass_out is the number of the pass through them. */
struct deletion_pair deletion_pair_of(uint64_t seed, uint64_t *pass_out);
/* Restricts all runs to a source or a cause. False if neither has that name. */
bool deletion_pairs_choose(struct bytes name);
const char *deletion_source_name(enum deletion_source source);
const char *deletion_cause_name(enum deletion_cause cause);

/* How many seeds have reached each pair. */
struct deletion_counts {
    /* The tombstone was purged while the old data existed. */
    _Atomic uint64_t purged[DELETION_SOURCES][DELETION_CAUSES];
    /* The old data held the purge back, which succeeded afterwards. */
    _Atomic uint64_t held[DELETION_SOURCES][DELETION_CAUSES];
};
/* Prints the counts as a table. Returns how many possible pairs were never reached. */
uint32_t deletion_counts_print(const struct deletion_counts *c);

/* --- deletions.c --- */

/* Sets the cluster that the seed's pair needs. */
void deletions_options(struct sim *s);
/* Keeps sorted runs from being swept for their age or size. */
void runs_let_live(struct sim_options *o);
/* Runs the whole history on nodes that have just been started. */
void deletions_run(struct sim *s);
/* Adds the pair that the last run has reached, if any, and forgets it. */
void deletions_count(struct deletion_counts *c);
/* A node that starts has found this mutation in its commit log. */
void deletions_note_replay(const struct store *store, struct bytes mutation);

#endif
