/* Sockets between nodes: one struct internode a loop, and one for control. It owns the thread's
 * lane and its connections, and watches them on the thread's loop; one listener, on control's
 * thread, gives each connection to the lane that its hello asks for.
 *
 * What the thread does with it, all on its own thread (the listener's callback: on control's):
 *
 *   start       internode_new() before the thread runs; on control also internode_listen()
 *   turn        internode_lane() takes and gives messages (server/node/turn.h)
 *   deliver     a socket that the listener's callback has sent here: internode_adopt()
 *   end of turn internode_end_turn(), beside connections_write(): before turn_end(), as a
 *               connection that fails gives messages back
 *   stop        internode_stop() once requests have ended and before the loop is left; what comes
 *               back is to be delivered; internode_free() when nothing is lent out any more: when
 *               all threads have ended
 *
 * Timers are its own. Messages for endpoints go to options.deliver at any time but within
 * internode_new() and internode_free(): it is turn_route(). */
#ifndef SERVER_RUN_INTERNODE_H
#define SERVER_RUN_INTERNODE_H

#include "server/internode/lane.h"

struct ev_loop;
struct internode_keys;

/* Of connections that have not said yet who they are, for each internode and for the listener: so
 * many are kept, see newcomers.h. */
enum { INTERNODE_NEWCOMERS_MAX = 512 };

struct private_routes;

struct internode_options {
    struct ev_loop *ev;
    const struct now *now; /* of the thread's turn: read at each event */
    struct lane_options lane;
    struct address bind; /* dials from here; none, or a wildcard: whatever the system takes */
    void (*deliver)(void *ctx, struct message_queue *q);
    void *ctx;
    /* Whom it takes for a node. NULL: whoever knows the cluster's name, without TLS. */
    const struct internode_keys *keys;
    struct private_routes *routes; /* may be NULL */
    uint32_t newcomers_max;        /* INTERNODE_NEWCOMERS_MAX */
};

struct internode;

struct internode *internode_new(const struct internode_options *o);
/* It is called after internode_stop(), when nothing is lent out any more. */
void internode_free(struct internode *n);

/* Returns the thread's lane. */
struct lane *internode_lane(const struct internode *n);
/* Returns the shortest round trip that the kernel has recently measured on a connection with that
 * member, or -1 if there is none. The average would include delayed acknowledgements. */
int64_t internode_round_trip_us(const struct internode *n, const struct uuid *host_id);
/* Takes over an accepted socket, which is closed when it cannot be served. */
void internode_adopt(struct internode *n, int fd);
/* Dials what is to be dialled, and writes what there is, by one write a connection. */
void internode_end_turn(struct internode *n);
/* Closes all connections; what is out comes back, and what is sent afterwards too. */
void internode_stop(struct internode *n);

/* --- Listening -------------------------------------------------------------------------------- */

struct internode_listener;

/* Listens on that address; nothing is watched yet. adopt() will get each connection, which it then
 * owns, and the lane that it is for: LINK_LANE_CONTROL, or a number that modulo their count is a
 * loop's. ERR_IO comes with a message. */
err_t internode_listen(struct address at, uint32_t newcomers_max,
                       void (*adopt)(void *ctx, uint16_t lane, int fd), void *ctx,
                       struct internode_listener **out, struct fail *fail) MUST_USE;
/* Watches it on that loop. It is called before the loop runs, or on its thread. */
void internode_listener_start(struct internode_listener *l, struct ev_loop *ev);
/* It is called on that loop's thread, or when the loop does not run any more. */
void internode_listener_free(struct internode_listener *l);
/* Returns the port, which the system chose if 0 was asked for. */
uint16_t internode_listener_port(const struct internode_listener *l);

#endif
