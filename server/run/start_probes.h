/* A thread that serves the probes' port while the node starts. The main thread opens the data files
 * and replays the commit log, which can take minutes, and control's loop does not run before that.
 * The listening socket and its connections then pass to control's loop, so no probe is refused. */
#ifndef SERVER_RUN_START_PROBES_H
#define SERVER_RUN_START_PROBES_H

#include "server/run/admin_http.h"

struct start_probes;

/* Starts the thread, which uses h until start_probes_end(). Returns NULL if the system refuses a
 * thread or a loop. The probes then wait for the end of the start. */
struct start_probes *start_probes_begin(struct admin_http *h);
/* Ends the thread and frees p, which may be NULL. Afterwards no loop watches the sockets. */
void start_probes_end(struct start_probes *p);

#endif
