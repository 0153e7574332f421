/* A fiber runs a function on a stack of its own, so that the function can pause and go on later. It
 * belongs to one thread, and can run one function after another. */
#ifndef SERVER_EXECUTE_FIBER_H
#define SERVER_EXECUTE_FIBER_H

#include <stdbool.h>

struct fiber;

struct fiber *fiber_new(void);
/* f may be NULL. Its function must have returned. */
void fiber_free(struct fiber *f);

/* These return true when the function has returned, and false when it has paused. */
bool fiber_start(struct fiber *f, void (*function)(void *ctx), void *ctx);
bool fiber_resume(struct fiber *f);
/* Is called by the function, and returns when it is resumed. */
void fiber_pause(struct fiber *f);

#endif
