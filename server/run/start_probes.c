/* See start_probes.h. */
#include "server/run/start_probes.h"

#include "server/os/log.h"
#include "server/os/monotonic.h"

#include <ev.h>
#include <pthread.h>
#include <stdlib.h>

struct start_probes {
    struct admin_http *http;
    struct ev_loop *ev;
    ev_check clock;
    ev_async end;
    struct now now; /* probes need only the monotonic clock */
    pthread_t thread;
};

static void on_clock(struct ev_loop *ev, ev_check *w, int events)
{
    (void)ev;
    (void)events;
    container_of(w, struct start_probes, clock)->now.mono.us = monotonic_us();
}

static void on_end(struct ev_loop *ev, ev_async *w, int events)
{
    (void)w;
    (void)events;
    ev_break(ev, EVBREAK_ALL);
}

static void *run(void *probes)
{
    struct start_probes *p = probes;
    admin_http_start(p->http, p->ev, &p->now);
    ev_run(p->ev, 0);
    admin_http_leave_loop(p->http);
    return NULL;
}

static void probes_free(struct start_probes *p)
{
    if (p->ev)
        ev_loop_destroy(p->ev);
    free(p);
}

static bool start_thread(struct start_probes *p)
{
    ev_check_init(&p->clock, on_clock);
    ev_set_priority(&p->clock, EV_MAXPRI);
    ev_check_start(p->ev, &p->clock);
    ev_async_init(&p->end, on_end);
    ev_async_start(p->ev, &p->end);
    return pthread_create(&p->thread, NULL, run, p) == 0;
}

struct start_probes *start_probes_begin(struct admin_http *h)
{
    struct start_probes *p = xcalloc(1, sizeof *p);
    p->http = h;
    p->ev = ev_loop_new(EVFLAG_NOENV | EVBACKEND_EPOLL);
    if (p->ev && start_thread(p))
        return p;
    log_warn("admin", "cannot start a thread for the probes: they are answered after the start");
    probes_free(p);
    return NULL;
}

void start_probes_end(struct start_probes *p)
{
    if (p == NULL)
        return;
    ev_async_send(p->ev, &p->end);
    pthread_join(p->thread, NULL);
    probes_free(p);
}
