/* What the reports of answers claim (server/execute/report.h), for workloads that can judge it. */
#ifndef TESTS_SIM_CLAIMS_H
#define TESTS_SIM_CLAIMS_H

#include "tests/sim/sim.h"

struct claims {
    bool is_strict;      /* no stand-ins were asked, and no replica was missing that was needed */
    int contains;        /* a consistency level; -1: the answer claims none */
    int64_t levelled_us; /* virtual time, by the slowest of all clocks; INT64_MIN: none */
    /* Nodes, as bits: those that have acknowledged a write, and others that keep it. */
    uint32_t acked, stand_ins;
};
/* False: there is no report. */
bool claims_read(struct sim *s, const struct sim_answer *a, struct claims *out);
/* True if an answer with these claims must hold a write that was acknowledged at that time, at that
 * level, to a client of that node; op is the read. */
bool claims_hold(const struct sim *s, const struct claims *c, const struct sim_op *op,
                 int64_t end_us, uint16_t level, uint32_t node);

#endif
