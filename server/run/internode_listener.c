/* Connections that come from other nodes: accepted on control's thread, looked at until the hello
 * has said which lane it is for, and given away. The bytes stay in the socket: only a copy of them
 * is read here. See internode.h. */
#include "server/os/log.h"
#include "server/run/internode.h"
#include "server/run/newcomers.h"
#include "server/run/socket_address.h"

#include <errno.h>
#include <ev.h>
#include <stdlib.h>
#include <unistd.h>

enum { ACCEPT_MAX = 64 };
static const double hello_s = 2.0, again_s = 0.1;

struct internode_listener {
    int fd;
    uint16_t port;
    void (*adopt)(void *ctx, uint16_t lane, int fd);
    void *ctx;
    struct ev_loop *ev;
    ev_io io;
    ev_timer again; /* after EMFILE */
    struct newcomers newcomers;
};

/* A connection that has not said yet what it wants. */
struct silent {
    struct newcomer newcomer;
    struct internode_listener *l;
    int fd;
    ev_io io;
    ev_timer timer;
};

/* Returns its socket. */
static int silence_end(struct silent *c)
{
    int fd = c->fd;
    ev_io_stop(c->l->ev, &c->io);
    ev_timer_stop(c->l->ev, &c->timer);
    newcomers_remove(&c->l->newcomers, &c->newcomer);
    free(c);
    return fd;
}

static void on_hello(struct ev_loop *ev, ev_io *w, int events)
{
    (void)ev;
    (void)events;
    struct silent *c = w->data;
    struct internode_listener *l = c->l;
    uint8_t head[LINK_HELLO_HEAD];
    ssize_t n = recv(c->fd, head, sizeof head, MSG_PEEK | MSG_DONTWAIT);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    uint16_t lane;
    /* With the low-water mark set, fewer bytes mean that it has ended. */
    bool known = n > 0 && link_hello_lane(bytes_of(head, (size_t)n), &lane);
    int fd = silence_end(c);
    if (!known) {
        close(fd);
        return;
    }
    int one = 1;
    setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &one, sizeof one);
    l->adopt(l->ctx, lane, fd);
}

static void on_silence(struct ev_loop *ev, ev_timer *w, int events)
{
    (void)ev;
    (void)events;
    close(silence_end(w->data));
}

static void accept_link(struct internode_listener *l, int fd, const struct sockaddr_storage *from)
{
    struct silent *c = calloc(1, sizeof *c);
    ensure(c != NULL);
    c->l = l;
    c->fd = fd;
    int head = LINK_HELLO_HEAD;
    setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &head, sizeof head);
    ev_io_init(&c->io, on_hello, fd, EV_READ);
    ev_timer_init(&c->timer, on_silence, hello_s, 0.0);
    c->io.data = c->timer.data = c;
    ev_io_start(l->ev, &c->io);
    ev_timer_start(l->ev, &c->timer);
    struct newcomer *other = newcomers_add(&l->newcomers, &c->newcomer, address_of_socket(from));
    if (other)
        close(silence_end(container_of(other, struct silent, newcomer)));
}

static void on_accept(struct ev_loop *ev, ev_io *w, int events)
{
    (void)events;
    struct internode_listener *l = w->data;
    for (int i = 0; i < ACCEPT_MAX; i++) {
        struct sockaddr_storage from = {0};
        socklen_t size = sizeof from;
        int fd = accept4(l->fd, (struct sockaddr *)&from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            accept_link(l, fd, &from);
            continue;
        }
        if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
            log_warn("internode", "cannot accept a connection: %s", strerror(errno));
            ev_io_stop(ev, w);
            ev_timer_set(&l->again, again_s, 0.0);
            ev_timer_start(ev, &l->again);
        }
        return;
    }
}

static void on_accept_again(struct ev_loop *ev, ev_timer *w, int events)
{
    (void)events;
    struct internode_listener *l = w->data;
    ev_io_start(ev, &l->io);
}

err_t internode_listen(struct address at, uint32_t newcomers_max,
                       void (*adopt)(void *ctx, uint16_t lane, int fd), void *ctx,
                       struct internode_listener **out, struct fail *fail)
{
    struct sockaddr_storage a;
    socklen_t size = socket_address(at, &a);
    char text[ADDRESS_TEXT_MAX];
    address_format(at, text);
    int fd = size ? socket(a.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0) : -1;
    int one = 1;
    if (fd >= 0)
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (fd < 0 || bind(fd, (struct sockaddr *)&a, size) != 0 || listen(fd, 1024) != 0 ||
        getsockname(fd, (struct sockaddr *)&a, &size) != 0) {
        err_t err = fail_set(fail, ERR_IO, "cannot listen on %s (for other nodes): %s", text,
                             strerror(errno));
        if (fd >= 0)
            close(fd);
        return err;
    }
    struct internode_listener *l = calloc(1, sizeof *l);
    ensure(l != NULL);
    l->fd = fd;
    /* The port stands at the same place for both families. */
    l->port = ntohs(((struct sockaddr_in *)(void *)&a)->sin_port);
    l->adopt = adopt;
    l->ctx = ctx;
    newcomers_init(&l->newcomers, newcomers_max);
    ev_io_init(&l->io, on_accept, fd, EV_READ);
    ev_timer_init(&l->again, on_accept_again, 0, 0);
    l->io.data = l->again.data = l;
    *out = l;
    return OK;
}

void internode_listener_start(struct internode_listener *l, struct ev_loop *ev)
{
    l->ev = ev;
    ev_io_start(ev, &l->io);
}

void internode_listener_free(struct internode_listener *l)
{
    if (l == NULL)
        return;
    list_for_each_safe(it, tmp, &l->newcomers.list)
        close(silence_end(container_of(it, struct silent, newcomer.item)));
    if (l->ev) {
        ev_io_stop(l->ev, &l->io);
        ev_timer_stop(l->ev, &l->again);
    }
    close(l->fd);
    free(l);
}

uint16_t internode_listener_port(const struct internode_listener *l)
{
    return l->port;
}
