/* Work that may wait for ever, such as for a file on a mount that hangs: each on a thread that
 * lives as long as it, so that nothing is there while there is none. */
#ifndef SERVER_RUN_ASIDE_H
#define SERVER_RUN_ASIDE_H

#include "server/message/message.h"

struct thread;

/* Runs work(arg), then gives m as a reply to the thread `to`. */
void aside_run(struct thread *to, void (*work)(void *arg), void *arg, struct message *m);
/* Returns how much of it is under way: what it touches must stay until this is 0. */
uint32_t aside_count(void);

#endif
