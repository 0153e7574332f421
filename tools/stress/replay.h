/* helenus-stress replay: sends the requests of full query logs to a cluster. */
#ifndef TOOLS_STRESS_REPLAY_H
#define TOOLS_STRESS_REPLAY_H

#include "tools/stress/options.h"

/* Returns the exit status. It ends early on SIGINT and SIGTERM. */
int stress_replay(const struct stress_options *o);

#endif
