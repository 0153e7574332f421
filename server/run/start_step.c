/* See start_step.h. */
#include "server/run/start_step.h"

#include <pthread.h>
#include <stdio.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char step[100] = "opening the data files";

void start_step_set(const char *text)
{
    pthread_mutex_lock(&lock);
    snprintf(step, sizeof step, "%s", text);
    pthread_mutex_unlock(&lock);
}

void start_step_put(struct buf *out)
{
    pthread_mutex_lock(&lock);
    buf_put_str(out, step);
    pthread_mutex_unlock(&lock);
}
