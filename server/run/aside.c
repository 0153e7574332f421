/* See aside.h. */
#include "server/run/aside.h"

#include "server/run/thread.h"

#include <signal.h>
#include <stdlib.h>

static _Atomic uint32_t running;

struct piece {
    struct thread *to;
    void (*work)(void *arg);
    void *arg;
    struct message *m;
};

static void *run(void *context)
{
    struct piece p = *(struct piece *)context;
    struct message_queue q = {0};
    free(context);
    p.work(p.arg);
    message_reply(&q, p.m, OK);
    if (mailbox_push(&p.to->mailbox, &q))
        thread_wake(p.to);
    running--; /* last: who sees 0 may free the thread `to` */
    return NULL;
}

void aside_run(struct thread *to, void (*work)(void *arg), void *arg, struct message *m)
{
    struct piece *p = malloc(sizeof *p);
    pthread_attr_t detached;
    pthread_t id;
    sigset_t all, before;
    ensure(p != NULL);
    *p = (struct piece){to, work, arg, m};
    running++;
    /* Signals are main()'s. */
    sigfillset(&all);
    pthread_attr_init(&detached);
    pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int rc = pthread_create(&id, &detached, run, p);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&detached);
    if (rc != 0) /* no thread is left: better late than never */
        run(p);
}

uint32_t aside_count(void)
{
    return running;
}
