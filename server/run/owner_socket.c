/* See owner_socket.h. */
#include "server/run/owner_socket.h"

#include "server/os/log.h"
#include "server/run/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { SPARES = 4 }; /* cqlsh has up to two connections */
static const double again_s = 0.1;

struct owner_socket {
    struct server *server;
    int fd, directory;
    _Atomic int spares[SPARES]; /* -1: none */
    ev_io io;
    ev_timer again; /* after EMFILE */
};

/* The name of a socket is short, that of a directory need not be. */
static void address_of(const struct owner_socket *o, struct sockaddr_un *out)
{
    *out = (struct sockaddr_un){.sun_family = AF_UNIX};
    snprintf(out->sun_path, sizeof out->sun_path, "/proc/self/fd/%d/cql.sock", o->directory);
}

static bool is_owner(int fd)
{
    struct ucred who;
    socklen_t size = sizeof who;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &size) == 0 &&
           (who.uid == 0 || who.uid == geteuid());
}

void owner_socket_reserve(struct owner_socket *o)
{
    for (int i = 0; o && i < SPARES; i++) {
        int none = -1, fd = -1;
        if (atomic_load(&o->spares[i]) == none)
            fd = fcntl(o->directory, F_DUPFD_CLOEXEC, 0);
        if (fd >= 0 && !atomic_compare_exchange_strong(&o->spares[i], &none, fd))
            close(fd);
    }
}

static bool free_one(struct owner_socket *o)
{
    for (int i = 0; i < SPARES; i++) {
        int fd = atomic_exchange(&o->spares[i], -1);
        if (fd >= 0)
            return close(fd) == 0;
    }
    return false;
}

static void on_accept(struct ev_loop *ev, ev_io *w, int events)
{
    (void)events;
    struct owner_socket *o = w->data;
    int fd;
    do
        fd = accept4(o->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    while (fd < 0 && (errno == EMFILE || errno == ENFILE) && free_one(o));
    if (fd < 0 && errno != EAGAIN) { /* he still waits, and the socket stays readable */
        ev_io_stop(ev, w);
        ev_timer_set(&o->again, again_s, 0.0);
        ev_timer_start(ev, &o->again);
    }
    owner_socket_reserve(o);
    if (fd < 0)
        return;
    if (is_owner(fd))
        connections_take_owner(o->server, fd);
    else
        close(fd);
}

static void on_accept_again(struct ev_loop *ev, ev_timer *w, int events)
{
    (void)events;
    struct owner_socket *o = w->data;
    ev_io_start(ev, &o->io);
}

err_t owner_socket_open(struct server *s, struct owner_socket **out, struct fail *fail)
{
    struct owner_socket *o = xcalloc(1, sizeof *o);
    struct sockaddr_un at;
    o->server = s;
    for (int i = 0; i < SPARES; i++)
        atomic_init(&o->spares[i], -1);
    o->directory = open(s->directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    o->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    address_of(o, &at);
    (void)unlink(at.sun_path); /* of the process before: the directory is locked */
    mode_t before = umask(0177);
    bool ok = o->fd >= 0 && bind(o->fd, (struct sockaddr *)&at, sizeof at) == 0;
    int error = errno;
    umask(before);
    if (!ok) {
        err_t err = fail_set(fail, ERR_IO, "cannot listen on %s/cql.sock: %s", s->directory,
                             strerror(error));
        owner_socket_free(o);
        return err;
    }
    ev_io_init(&o->io, on_accept, o->fd, EV_READ);
    ev_timer_init(&o->again, on_accept_again, 0, 0);
    o->io.data = o->again.data = o;
    owner_socket_reserve(o);
    *out = o;
    return OK;
}

void owner_socket_start(struct owner_socket *o)
{
    if (o == NULL)
        return;
    if (listen(o->fd, 16) != 0)
        log_warn("transport", "cannot listen on cql.sock: %s", strerror(errno));
    else
        ev_io_start(o->server->threads[0].ev, &o->io);
}

void owner_socket_free(struct owner_socket *o)
{
    struct sockaddr_un at;
    if (o == NULL)
        return;
    if (o->fd >= 0)
        close(o->fd);
    while (free_one(o))
        ;
    if (o->directory >= 0) {
        address_of(o, &at);
        (void)unlink(at.sun_path);
        close(o->directory);
    }
    free(o);
}
