/* The threads of a node: L loops that drive the shards and sockets, and one each for control and
 * the log, and the job threads. Every thread has a libev loop, a mailbox and a wake-up, and takes
 * the turns of server/node/turn.h:
 *
 * poll → read the clocks once → sockets and mailbox → the turn's work → outputs to sockets →
 * messages to other threads' mailboxes → poll. */
#ifndef SERVER_RUN_THREAD_H
#define SERVER_RUN_THREAD_H

#include "server/admin/admin.h"
#include "server/config/config.h"
#include "server/execute/rates.h"
#include "server/node/turn.h"
#include "server/os/exit_code.h"
#include "server/run/mailbox.h"
#include "server/run/tls_files.h"
#include "storage/log/disk.h"

#include <ev.h>
#include <pthread.h>

struct server;
struct internode;
struct internode_listener;
struct admin_http;

struct thread {
    struct server *server;
    struct turn turn;
    pthread_t id;
    bool started;
    struct ev_loop *ev;
    ev_async wake;
    ev_prepare prepare;
    ev_check check;
    ev_timer timer;
    ev_io short_timer;       /* for waits below a millisecond; it is started at its first use */
    struct mono_us timer_at; /* when the timer fires; MONO_NEVER: it does not run */
    ev_idle idle;            /* active while a turn left work behind */
    int64_t no_yield_until_us;
    struct mailbox mailbox;
    /* Atomic: the thread is to leave its loop. */
    bool stopping;

    /* Loops and control have these: */
    struct internode *internode;
    bool lane_stopped;
    /* Atomic: nothing is lent out any more by the lane, or to it. */
    bool lane_idle;

    /* Loops have these: */
    struct list connections;
    struct list leaving;        /* … that are let go */
    struct mono_us leaving_due; /* when these are looked at next */
    struct message_queue stops; /* VERB_STOP of shards with requests in flight */
    /* All its connections once more, for connections_give_up(). The loop takes the lock only when
     * one opens or closes, and control never waits for it. */
    struct list sockets;
    pthread_mutex_t sockets_lock;
    bool is_given_up; /* atomic */
    uint8_t *read_buffer;
    /* The number of TLS handshakes in the loop's iteration `handshakes_turn`. */
    uint32_t handshakes, handshakes_turn;
    bool closing;     /* no new input is taken any more */
    bool clients_off; /* nodetool disablebinary: clients are let go, and none is taken */
};

struct server {
    const struct config *config;
    const struct zones *zones;
    struct node node;
    /* What is left of native_transport_max_request_data_in_flight: see struct request_limits. */
    _Atomic int64_t request_memory_left;
    /* See struct lane_options. */
    struct quota_reserve input_reserve, serving_reserve;
    struct rate_uses uses;
    /* See struct coord_limits. */
    struct range_limit ranges;
    struct arena arena;    /* lives as long as the server */
    const char *directory; /* of the data; absolute */
    struct machines machines;
    struct thread *threads; /* numbered as in server/node/turn.h */
    uint32_t threads_count;
    struct admin admin;            /* on control's thread */
    struct sender admin_sender;    /* gets the answers to what it asks */
    struct admin_http *admin_http; /* NULL: off */
    struct memtable_pool *memtables;
    struct run_policy run_policy;
    struct uuid directory_id; /* drawn with the directory: a foreign log segment is refused */
    /* Of the log, and of the room. */
    struct disk disk, room_disk;
    struct room *room;
    struct mono_us alive_due;  /* control's thread: when it notes next that the node is alive */
    struct mono_us start_told; /* to systemd, last; MONO_NEVER: that the start is over */
    int lock_fd;
    uint32_t *shard_connections; /* atomic, by shard */
    uint32_t connections;        /* atomic */
    struct tls_files *tls;       /* NULL: clients use none */
    struct internode_keys *keys;
    struct owner_socket *owner_socket;
    struct client_port *listeners;
    size_t listeners_count;
    /* The second one is on the broadcast address, or NULL. */
    struct internode_listener *internode_listeners[2];
    struct private_routes *routes; /* NULL without prefer_local */
    struct seed_watch *seed_watch;
    uint32_t drained;           /* atomic: shards that have drained */
    struct sender drain_sender; /* counts them */
    bool is_archived;           /* atomic: a stopping node sends no more of its log */
    bool awaits_floor;          /* only control and the password threads run */
    bool open;                  /* loop 0's: the node is ready for clients */
};

static inline struct thread *server_thread_of(struct server *s, uint16_t endpoint)
{
    return &s->threads[turn_thread_of(&s->machines, endpoint)];
}
/* Lets clients in, and says so. It is called on loop 0's thread, or before that runs. */
void server_open(struct server *s);
/* What the admin interface has the server do. Its functions get the server as ctx. In
 * admin_driver.c. */
extern const struct admin_driver server_admin_driver;
/* As tools/manual/troubleshooting.md lists them. */
/* Says why, and ends the process at once. */
_Noreturn void server_exit(enum exit_code code, const char *component, const char *what);
/* The same with EXIT_CANNOT_GO_ON. */
_Noreturn void server_die(const char *component, const char *what);

/* thread.c */
/* Makes one of s->threads. It can then get messages. */
void thread_init(struct thread *t, struct server *s);
/* Lets it take turns. A loop needs its shards for that. */
void thread_init_turn(struct thread *t);
void thread_start(struct thread *t);
/* Waits until the thread has ended, if it was started. */
void thread_join(struct thread *t);
void thread_free(struct thread *t);
/* Returns the monotonic clock, and the node's time: see server/control/common_time.h. */
struct now thread_clocks(void);
/* Has the thread take a turn. Any thread may call it. */
void thread_wake(struct thread *t);

/* connection.c: what loops do with clients' sockets. */
/* Takes over the socket that a VERB_CONNECTION brings. */
void connections_accept_fd(struct thread *t, struct message *m);
/* Takes over the socket of somebody who owns the node. It is called on loop 0's thread. */
void connections_take_owner(struct server *s, int fd);
/* Writes what the sessions of the thread's shards have to say. */
void connections_write(struct thread *t);
/* Lets those go who would be answered, but for the owner: the audit log has no word of it. */
void connections_drop_answered(struct thread *t);
/* Closes all connections, whatever is under way. */
void connections_close_all(struct thread *t);
/* Is called on control's thread, with whether that loop has been stuck for long. Then its clients
 * lose their connections, and new ones get none, so that their drivers go elsewhere. */
void connections_give_up(struct thread *t, bool is_stuck);
/* Does what a VERB_SERVE says: takes clients again, or lets go those who are connected, at once if
 * force is set. */
void connections_serve(struct thread *t, bool on, bool force);
/* Reads nothing more from clients, and has connections_see_off() close their connections. */
void connections_let_go(struct thread *t);
/* Closes those that were let go and have got their answers, or take none. It is called at the end
 * of each turn. */
void connections_see_off(struct thread *t);
/* Listens on the ports for clients, whom nobody accepts yet. */
err_t listeners_open(struct server *s, struct fail *fail) MUST_USE;
void listeners_close(struct server *s);
/* Accept clients, and accept no more. They are called on loop 0's thread, or when that does not
 * run. */
void listeners_start(struct server *s);
void listeners_stop(struct server *s);

/* VERB_CONNECTION to a lane: a socket that a peer opened, one way. */
struct message_socket {
    struct message head;
    int fd;
};

/* VERB_SERVE, control → a shard of each loop. Loop 0 answers when the port is open: ERR_BUSY if the
 * node opens it later, when it is ready. */
struct message_serve {
    struct message head;
    bool on, force; /* force: requests under way are cut off */
};

/* A socket on its way to the loop of its shard, one way. */
struct message_connection {
    struct message head;
    int fd;
    char address[64];
    uint16_t port;
};

#endif
