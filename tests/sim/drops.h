/* The profile `drops`: automatic snapshots, and snapshots that are taken while ranges move. */
#ifndef TESTS_SIM_DROPS_H
#define TESTS_SIM_DROPS_H

#include "tests/sim/sim.h"

/* Replaces the cluster and the load that the seed has drawn. */
void drops_options(struct sim *s);
/* Runs the history on nodes that have booted. */
void drops_run(struct sim *s);

#endif
