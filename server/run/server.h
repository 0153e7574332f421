/* A node's life: open the directory, replay, start threads, serve, drain, stop. */
#ifndef SERVER_RUN_SERVER_H
#define SERVER_RUN_SERVER_H

#include "server/config/config.h"
#include "server/run/thread.h"

/* Opens everything and begins to serve. If it cannot, fail says why in one line. */
err_t server_start(struct server *s, const struct config *c, struct fail *fail) MUST_USE;
/* Stops taking requests, flushes and closes. A flush may take a minute at most; if something does
 * not end in time, the process ends here, and the next start replays the log. */
void server_stop(struct server *s);

#endif
