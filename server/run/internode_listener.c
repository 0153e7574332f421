/* Connections that come from other nodes: accepted on control's thread, looked at until the hello
 * has said which lane it is for, and given away. The bytes stay in the socket: only a copy of them
 * is read here. See internode.h.
 *
 * These sockets are watched through an epoll set of their own. libev removes a socket from its set
 * only at the next event, by its number, when another thread may already have closed it. */
#include "server/execute/newcomers.h"
#include "server/run/internode.h"
#include "server/run/listener.h"

#include <errno.h>
#include <ev.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { ACCEPT_MAX = 64 };
/* Long enough for a peer that is short of CPU time, which would mark this node down if it were cut
 * off. The number of silent connections is limited by newcomers.h. */
static const double hello_s = 30.0;

struct internode_listener {
    struct listener listener;
    uint16_t port;
    void (*adopt)(void *ctx, uint16_t lane, int fd);
    void *ctx;
    struct newcomers newcomers;
    int epoll_fd; /* has the sockets of the newcomers */
    ev_io hellos;
};

/* A connection that has not said yet what it wants. */
struct silent {
    struct newcomer newcomer;
    struct internode_listener *l;
    int fd;
    ev_timer timer;
};

/* Returns its socket. */
static int silence_end(struct silent *c)
{
    int fd = c->fd;
    epoll_ctl(c->l->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
    ev_timer_stop(c->l->listener.ev, &c->timer);
    newcomers_remove(&c->l->newcomers, &c->newcomer);
    free(c);
    return fd;
}

static void read_hello(struct silent *c)
{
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

static void on_hellos(struct ev_loop *ev, ev_io *w, int events)
{
    (void)ev;
    (void)events;
    struct internode_listener *l = w->data;
    struct epoll_event ready[ACCEPT_MAX];
    int count = epoll_wait(l->epoll_fd, ready, ACCEPT_MAX, 0);
    for (int i = 0; i < count; i++)
        read_hello(ready[i].data.ptr);
}

static void on_silence(struct ev_loop *ev, ev_timer *w, int events)
{
    (void)ev;
    (void)events;
    close(silence_end(w->data));
}

static void accept_link(struct listener *listener, int fd, const struct sockaddr_storage *from)
{
    struct internode_listener *l = container_of(listener, struct internode_listener, listener);
    struct silent *c = xcalloc(1, sizeof *c);
    c->l = l;
    c->fd = fd;
    int head = LINK_HELLO_HEAD;
    setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &head, sizeof head);
    struct epoll_event wanted = {.events = EPOLLIN, .data.ptr = c};
    if (epoll_ctl(l->epoll_fd, EPOLL_CTL_ADD, fd, &wanted) != 0) {
        close(fd); /* the peer dials again */
        free(c);
        return;
    }
    ev_timer_init(&c->timer, on_silence, hello_s, 0.0);
    c->timer.data = c;
    ev_timer_start(l->listener.ev, &c->timer);
    struct address peer = address_of_socket(from);
    struct newcomer *other = newcomers_add(&l->newcomers, &c->newcomer, address_client(&peer));
    if (other)
        close(silence_end(container_of(other, struct silent, newcomer)));
}

err_t internode_listen(struct address at, uint32_t newcomers_max,
                       void (*adopt)(void *ctx, uint16_t lane, int fd), void *ctx,
                       struct internode_listener **out, struct fail *fail)
{
    struct internode_listener *l = xcalloc(1, sizeof *l);
    l->listener =
        (struct listener){.component = "internode", .accepts_max = ACCEPT_MAX, .take = accept_link};
    l->adopt = adopt;
    l->ctx = ctx;
    newcomers_init(&l->newcomers, newcomers_max);
    struct sockaddr_storage a = {0};
    socklen_t size = sizeof a;
    char text[ADDRESS_TEXT_MAX];
    address_format(at, text);
    l->listener.fd = -1;
    l->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (l->epoll_fd < 0 || !listener_bind(&l->listener, at) || listen(l->listener.fd, 1024) != 0 ||
        getsockname(l->listener.fd, (struct sockaddr *)&a, &size) != 0) {
        err_t err = fail_set(fail, ERR_IO, "cannot listen on %s (for other nodes): %s", text,
                             strerror(errno));
        internode_listener_free(l);
        return err;
    }
    l->port = address_of_socket(&a).port;
    *out = l;
    return OK;
}

void internode_listener_start(struct internode_listener *l, struct ev_loop *ev)
{
    listener_start(&l->listener, ev);
    ev_io_init(&l->hellos, on_hellos, l->epoll_fd, EV_READ);
    l->hellos.data = l;
    ev_io_start(ev, &l->hellos);
}

void internode_listener_free(struct internode_listener *l)
{
    if (l == NULL)
        return;
    list_for_each_safe(it, tmp, &l->newcomers.list)
        close(silence_end(container_of(it, struct silent, newcomer.item)));
    if (l->listener.ev)
        ev_io_stop(l->listener.ev, &l->hellos);
    if (l->epoll_fd >= 0)
        close(l->epoll_fd);
    listener_close(&l->listener);
    free(l);
}

uint16_t internode_listener_port(const struct internode_listener *l)
{
    return l->port;
}
