/* The profile `rehearsal`, in which an operator loses datacenters and follows the manual. */
#ifndef TESTS_SIM_REHEARSAL_H
#define TESTS_SIM_REHEARSAL_H

#include "tests/sim/sim.h"

void rehearsal_options(struct sim *s);
void rehearsal_run(struct sim *s);

#endif
