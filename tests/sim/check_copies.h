/* Checks that a write is on two nodes when it is acknowledged, if its level needs several copies by
 * the replication that clients are shown. */
#ifndef TESTS_SIM_CHECK_COPIES_H
#define TESTS_SIM_CHECK_COPIES_H

#include "server/coord/replicas.h"

/* copies: the nodes of `all` that have acknowledged it. */
void check_copies(uint16_t cl, const struct replicas *all, uint32_t copies);

#endif
