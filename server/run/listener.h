/* A port on which connections are accepted: of clients, of other nodes, of the admin interface. */
#ifndef SERVER_RUN_LISTENER_H
#define SERVER_RUN_LISTENER_H

#include "server/run/socket_address.h"

#include <ev.h>

/* Its owner sets the first three fields, and calls listen() on fd. */
struct listener {
    const char *component; /* of the log */
    int accepts_max;       /* in one turn */
    /* Takes over a socket, which does not block. */
    void (*take)(struct listener *l, int fd, const struct sockaddr_storage *from);
    int fd;
    struct ev_loop *ev; /* NULL: it is not started */
    ev_io io;
    ev_timer again; /* after EMFILE */
};

/* Makes the socket and gives it the address. False: errno says why, and fd is -1 if there is no
 * socket. */
bool listener_bind(struct listener *l, struct address at);
/* These are called on the loop's thread, or when that does not run. */
void listener_start(struct listener *l, struct ev_loop *ev);
void listener_stop(struct listener *l);
/* Stops it and closes the socket, if there is one. */
void listener_close(struct listener *l);

#endif
