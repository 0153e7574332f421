/* See listener.h. */
#include "server/run/listener.h"

#include "server/os/log.h"

#include <errno.h>
#include <sys/resource.h>
#include <unistd.h>

enum { RESERVE_PART = 8, RESERVE_MIN = 256 };

uint32_t listener_descriptors_max(enum listener_rank rank)
{
    struct rlimit files;
    if (rank == LISTENER_NODES || getrlimit(RLIMIT_NOFILE, &files) != 0 ||
        files.rlim_cur > INT32_MAX)
        return INT32_MAX;
    uint32_t all = (uint32_t)files.rlim_cur, reserve = all / RESERVE_PART;
    if (reserve < RESERVE_MIN)
        reserve = all / 2 < RESERVE_MIN ? all / 2 : RESERVE_MIN;
    return all - reserve + (rank == LISTENER_ADMIN ? reserve / 4 : 0);
}

static void refuse(struct listener *l, int fd)
{
    close(fd);
    log_warn(l->component,
             "a connection is refused, as the remaining file descriptors are reserved "
             "for the node; raise its limit of open files");
    if (l->refused)
        l->refused(l);
}

static void on_accept(struct ev_loop *ev, ev_io *w, int events)
{
    (void)events;
    struct listener *l = w->data;
    uint32_t descriptors_max = listener_descriptors_max(l->rank);
    for (int i = 0; i < l->accepts_max; i++) {
        struct sockaddr_storage from = {0};
        socklen_t size = sizeof from;
        int fd = accept4(l->fd, (struct sockaddr *)&from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            if ((uint32_t)fd < descriptors_max)
                l->take(l, fd, &from);
            else
                refuse(l, fd);
            continue;
        }
        if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
            /* The listening socket stays readable: do not spin on it. */
            log_warn(l->component, "cannot accept a connection: %s", strerror(errno));
            ev_io_stop(ev, w);
            ev_timer_set(&l->again, 0.1, 0.0);
            ev_timer_start(ev, &l->again);
        }
        return;
    }
}

static void on_accept_again(struct ev_loop *ev, ev_timer *w, int events)
{
    (void)events;
    listener_start(w->data, ev);
}

void listener_use(struct listener *l, int fd)
{
    l->fd = fd;
    ev_io_init(&l->io, on_accept, fd, EV_READ);
    ev_timer_init(&l->again, on_accept_again, 0, 0);
    l->io.data = l->again.data = l;
}

bool listener_bind(struct listener *l, struct address at)
{
    struct sockaddr_storage a;
    socklen_t size = socket_address(at, &a);
    l->fd = size ? socket(a.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0) : -1;
    if (l->fd < 0)
        return false;
    listener_use(l, l->fd);
    setsockopt(l->fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    return bind(l->fd, (struct sockaddr *)&a, size) == 0;
}

void listener_start(struct listener *l, struct ev_loop *ev)
{
    l->ev = ev;
    ev_io_start(ev, &l->io);
}

void listener_stop(struct listener *l)
{
    if (l->ev == NULL)
        return;
    ev_io_stop(l->ev, &l->io);
    ev_timer_stop(l->ev, &l->again);
    l->ev = NULL;
}

void listener_close(struct listener *l)
{
    listener_stop(l);
    if (l->fd >= 0)
        close(l->fd);
    l->fd = -1;
}
