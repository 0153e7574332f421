/* What happens before and beside the load: schema, and the hosts' tokens. Blocking, on connections
 * of its own. */
#ifndef TOOLS_STRESS_SETUP_H
#define TOOLS_STRESS_SETUP_H

#include "client/io/net.h"
#include "tools/stress/options.h"
#include "tools/stress/ring.h"

/* How to connect to host (an index of o->hosts). */
struct net_options setup_net_options(const struct stress_options *o, uint32_t host);
/* Makes keyspace and table when they are not there, and waits until all hosts know them. */
err_t setup_create(const struct stress_options *o, struct fail *fail) MUST_USE;
/* Waits until all hosts have the same schema. */
err_t setup_await_agreement(const struct stress_options *o, struct fail *fail) MUST_USE;
err_t setup_drop(const struct stress_options *o, struct fail *fail) MUST_USE;
/* Fills ring (empty) with the tokens of all hosts and of nodes that were not given. */
err_t setup_ring(const struct stress_options *o, struct ring *ring, struct fail *fail) MUST_USE;

#endif
