/* A port on which connections are accepted: of clients, of other nodes, of the admin interface.
 *
 * The highest file descriptors are reserved for the node's own files and for other nodes. The
 * kernel always gives out the lowest free number, so a listener only has to close a socket whose
 * number is too high. That holds across all ports and threads, without a count. */
#ifndef SERVER_RUN_LISTENER_H
#define SERVER_RUN_LISTENER_H

#include "server/run/socket_address.h"

#include <ev.h>

/* How much of the reserve a port's connections may use: all, a quarter, or none. */
enum listener_rank { LISTENER_NODES, LISTENER_ADMIN, LISTENER_CLIENTS };
/* Returns the lowest descriptor that such a connection may not have, by the present limit of the
 * process. */
uint32_t listener_descriptors_max(enum listener_rank rank);

/* Its owner sets the fields before fd, and calls listen() on fd. */
struct listener {
    const char *component; /* of the log */
    int accepts_max;       /* in one turn */
    /* Takes over a socket, which does not block. */
    void (*take)(struct listener *l, int fd, const struct sockaddr_storage *from);
    enum listener_rank rank;
    /* Notes that a connection was closed for lack of descriptors. It may be NULL. */
    void (*refused)(struct listener *l);
    int fd;
    struct ev_loop *ev; /* NULL: it is not started */
    ev_io io;
    ev_timer again; /* after EMFILE */
};

/* Makes the socket and gives it the address. False: errno says why, and fd is -1 if there is no
 * socket. */
bool listener_bind(struct listener *l, struct address at);
/* Takes a socket that exists, instead. */
void listener_use(struct listener *l, int fd);
/* These are called on the loop's thread, or when that does not run. */
void listener_start(struct listener *l, struct ev_loop *ev);
void listener_stop(struct listener *l);
/* Stops it and closes the socket, if there is one. */
void listener_close(struct listener *l);

#endif
