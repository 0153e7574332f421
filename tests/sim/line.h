/* A client's connection for the operator, and for the workloads that measure, which have many
 * requests in flight. It must not fail, and its node must not close it before the run ends. */
#ifndef TESTS_SIM_LINE_H
#define TESTS_SIM_LINE_H

#include "tests/sim/sim.h"

struct sim_line {
    struct sim *sim;
    struct sim_conn *conn;
    struct connection *cql;
    uint16_t level; /* of its queries; QUORUM at first. A local one makes LWTs local too */
    void (*answered)(struct sim *s, uint64_t tag, const struct response *r);
};

/* Requests may be sent once the line has had the time to log in. */
void sim_line_open(struct sim_line *l, struct sim_node *n, const struct connection_options *o,
                   void (*answered)(struct sim *s, uint64_t tag, const struct response *r));
void sim_line_ask(struct sim_line *l, const char *text, uint64_t tag);
void sim_line_free(struct sim_line *l);

#endif
