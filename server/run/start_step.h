/* The step of the start that is under way, which /ready reports. Any thread may call these. */
#ifndef SERVER_RUN_START_STEP_H
#define SERVER_RUN_START_STEP_H

#include "cql/base/buf.h"

/* Sets the step. The text is copied, and cut if it is longer than a line. */
void start_step_set(const char *text);
/* Appends the step. */
void start_step_put(struct buf *out);

#endif
