/* Client connections: from bytes to requests to bytes, without a socket in sight.
 *
 * One request, step by step: session_receive() cuts the bytes into envelopes (protocol v5:
 * checksummed frames first); request.c decodes the body and finds or compiles the statement;
 * execute.c evaluates it and hands reads and writes to server/coord; answers of shards come in
 * through execute_reply(); the response is appended to the session's output, and the driver takes
 * that once a loop turn with session_output(). Requests of one connection run at the same time and
 * may be answered in any order.
 *
 * A session lives on one shard; everything here runs on that shard's thread. */
#ifndef SERVER_SESSION_SESSION_H
#define SERVER_SESSION_SESSION_H

#include "cql/base/list.h"
#include "cql/plan/ddl/describe.h"
#include "cql/plan/read/select.h"
#include "cql/plan/statement.h"
#include "cql/plan/write/modify.h"
#include "cql/schema/change.h"
#include "cql/wire/request.h"
#include "server/coord/coord.h"
#include "server/session/login.h"
#include "server/session/timestamp.h"

/* Bounds and time limits, which come from the configuration. Some can be changed while the node
 * runs: server/shard/settings.def. */
struct session_limits {
    uint32_t frame_bytes_max;  /* native_transport_max_frame_size: body of one envelope */
    uint32_t output_bytes_max; /* unsent output above which a session is not read from */
    uint32_t requests_max; /* in flight on one connection; above it the session is not read from */
    /* The memory that requests in flight, their results, unsent output and unfinished input may
     * take: that of one shard, and what is left of the whole node's (NULL: it is not bounded).
     * Above either requests wait: see admission.c. */
    size_t memory_bytes_max;
    _Atomic int64_t *memory_left;
    uint32_t prepared_max; /* statements kept on a shard */
    int64_t read_timeout_us, range_timeout_us, write_timeout_us, truncate_timeout_us,
        request_timeout_us;
    int64_t cas_timeout_us;     /* cas_contention_timeout; 0: Cassandra's */
    bool refuses_transactions;  /* accord.enabled is false */
    int64_t counter_timeout_us; /* of updates of counters */
    int64_t idle_timeout_us;    /* native_transport_idle_timeout; 0: never */
    int64_t slow_us;            /* slow_query_log_timeout; 0: nothing is slow */
    int32_t trace_ttl_s; /* trace_type_query_ttl: of the rows in system_traces; 0: they stay */
    double trace_share;  /* 0 to 1, of all requests: traced unasked, see session_host_trace() */
    struct batch_limits batches;
    struct function_limits functions;
};

/* What all sessions of a shard share, and what the shard gives them. */
enum { SESSION_SPARE_ROWS = 4, SESSION_SPARE_ROWS_BYTES_MAX = 128 * 1024 };

struct session_host {
    uint16_t shard;
    uint16_t shard_aware_port; /* 0: not announced */
    const struct topology *topology;
    struct coord_env coord; /* its view is the newest; changed by session_view_changed() */
    const struct session_limits *limits;
    const struct describe_env *describe; /* what DESCRIBE CLUSTER tells */
    const struct session_access *access; /* how clients are checked; NULL: they are not */
    const struct zones *zones;           /* for timestamps in statements; NULL: UTC */
    struct schema *schema;               /* the view's */
    struct change_logs logs;             /* likewise */
    struct uuid host_id;
    /* The node's address as an inet value, and the port with which traces call the coordinator. */
    struct bytes address;
    uint16_t port;  /* storage_port */
    struct now now; /* set by the shard before each step */
    /* Reads the clocks within a turn. It is for traces only, which would else show every step of a
     * turn at one time. NULL: `now` serves. */
    struct now (*clock)(void);
    uint64_t trace_share;         /* of 2^64: requests traced unasked, see session_host_trace() */
    struct timestamps timestamps; /* of writes whose clients give none */
    struct prng random;
    struct timeuuid_gen timeuuid;
    struct message_queue *out;
    /* Of select_pick_find(). NULL: nobody counts. */
    uint32_t (*count_found)(void *ctx, const struct table *t, const struct find *f, uint32_t most);
    /* About how many rows of a table are here. NULL: nobody knows. */
    uint64_t (*count_rows)(void *ctx, const struct table *t);
    void *count_ctx;
    /* Puts a line into the node's log. NULL: there is none. */
    void (*say)(struct session_host *h, struct bytes text);
    struct mono_us say_again; /* no sooner, of what may be said often */
    uint64_t unsaid;
    const struct session_audit *audit; /* NULL: there is no audit log */
    struct buf audited;                /* its lines, which the driver writes and removes */
    uint64_t unaudited;                /* lines that are lost */
    struct list starved;               /* sessions that wait for memory, in their order */
    uint32_t starved_count;
    struct mono_us look_due; /* see session_look() */
    struct list paced;       /* sessions that wait for their next request to be due */
    struct list strangers;   /* sessions whose clients must log in and have not, the oldest first */
    uint32_t strangers_count;
    struct list sessions, output_pending, requests, free_requests;
    struct denylist *denylist;  /* partitions that are refused; NULL: there are none */
    struct map prepared;        /* id → struct prepared */
    struct list prepared_lru;   /* least recently used first */
    uint64_t shapes;            /* shapes of prepared statements numbered so far, see prepared.c */
    struct coord_spares spares; /* of reads */
    struct mono_us spares_due;  /* no request would ask one more node before */
    struct buf spare_rows[SESSION_SPARE_ROWS]; /* emptied results, for the next ones */
    uint32_t spare_rows_count;
    uint32_t sessions_count, requests_count, free_requests_count;
    /* About how much memory requests in flight hold, their results included. */
    size_t requests_bytes;
    size_t sessions_bytes;   /* held by sessions: unfinished input, unsent output */
    size_t large_bytes;      /* of large requests: being received, or not answered yet */
    size_t leased_bytes;     /* taken from limits->memory_left, see session_host_has_room() */
    struct loss_log *losses; /* see loss.c; NULL until there is one */
    uint64_t losses_logged;
    struct slow_log *slow; /* see slow.c; NULL until there is one */
    uint64_t next_session_id;
    struct {
        uint64_t requests, errors, overloaded, timeouts, logins_refused;
        uint64_t held; /* times that a session had to wait for memory */
        uint64_t prepared_executed, regular_executed, prepared_evicted;
        /* How many partitions logged batches changed, and unlogged ones. */
        struct histogram batches[3];
    } counters;
};

/* Prepares a shard's part in sessions, in zeroed memory. It takes a reference to the view. */
void session_host_init(struct session_host *h, uint16_t shard, const struct topology *t,
                       const struct session_limits *limits, struct view *view, uint64_t seed,
                       struct message_queue *out);
/* Traces that part of all requests, 0 … 1, whether or not their clients ask (nodetool
 * settraceprobability). */
void session_host_trace(struct session_host *h, double probability);
/* Frees what the shard's sessions shared. All sessions must be closed, and no request in flight. */
void session_host_free(struct session_host *h);

/* h->access has other guardrails now. */
void session_guardrails_changed(struct session_host *h);

struct session;

/* Opens a session for a connection from that address, which is text and copied. */
struct session *session_open(struct session_host *h, const char *address, uint16_t port);
/* Takes bytes from the client, all of them: what is incomplete is kept, and so is what comes when
 * the session wants no input. */
void session_receive(struct session *s, struct bytes in);
/* Goes on with what was kept. It is to be called whenever session_next_output() has given s. */
void session_resume(struct session *s);
/* Returns what is to be sent now, valid until the next call on this session. session_sent() removes
 * what was sent; then there may be more. */
struct bytes session_output(struct session *s);
void session_sent(struct session *s, size_t n);
/* Returns false while its output is above its bound, or too much input waits for its turn: the
 * driver then stops reading the socket. */
bool session_wants_input(const struct session *s);
/* True if no request waits for its answer. What has not begun is no request yet. */
bool session_is_answered(const struct session *s);
/* True if the connection is to be closed once the output is sent. */
bool session_is_closing(const struct session *s);
/* True if it is to be closed now, whatever of the output waits. */
bool session_is_over(const struct session *s);
/* Ends a session whose connection is gone. Requests in flight end unheard; s must not be used any
 * more. */
void session_close(struct session *s);
/* These keep what the driver hangs on a session. */
void session_set_driver(struct session *s, void *driver);
void *session_driver(const struct session *s);
/* Says that the client may do everything without a password: he has proved to own the node. */
void session_set_owner(struct session *s);
/* Says that the client uses TLS. Both are static strings, as "TLSv1.3". */
void session_set_tls(struct session *s, const char *protocol, const char *cipher);
/* Puts s on the list that session_next_output() empties: its driver should look at it at the end of
 * the turn. */
void session_touch_output(struct session *s);
/* Returns the next session with new output, or one that waited and may go on with its input, and
 * takes it off the list. It returns NULL when there is none. */
struct session *session_next_output(struct session_host *h);

/* Takes what it refuses from now on (VERB_DENYLIST). */
void session_take_denylist(struct session_host *h, struct message *m);
/* Takes over another shard's prepared statement (VERB_PREPARED). */
void session_take_prepared(struct session_host *h, struct message *m);
/* Switches to a view, of which a reference is taken, and sends the events to the sessions that
 * registered for their kind. */
void session_view_changed(struct session_host *h, struct view *view,
                          const struct view_event *events, uint32_t events_count);
/* Gives up on requests that are past their time. */
void session_tick(struct session_host *h);

/* Calls row for each session: they are the rows of system_views.clients. */
struct session_info {
    const char *address;
    uint16_t port;
    struct bytes driver_name, driver_version, keyspace;
    struct bytes role; /* null: nobody was asked */
    uint8_t protocol_version;
    uint64_t requests;
    bool ready;
    const char *tls_protocol, *tls_cipher; /* NULL: without TLS */
};
void session_list(struct session_host *h, void (*row)(void *ctx, const struct session_info *i),
                  void *ctx);

/* Calls row for each statement that runs: since when, who asked for it, and what it is, such as
 * "SELECT ks.t". */
struct session_running {
    struct mono_us started;
    uint64_t session;
    int16_t stream;
    struct bytes task;
};
void session_list_running(struct session_host *h,
                          void (*row)(void *ctx, const struct session_running *i), void *ctx);

/* Calls row for each of the last statements that took longer than limits->slow_us. */
struct session_slow {
    struct bytes text, keyspace; /* text: without values */
    bool in_batch;               /* it was the last of a BATCH message */
    uint64_t count;
    int64_t max_us, ago_us;
};
void session_list_slow(struct session_host *h, void (*row)(void *ctx, const struct session_slow *i),
                       void *ctx);

/* Calls row for each of the last writes that lost, of tables that log them: they are the rows of
 * system_views.lost_writes. */
struct session_lost {
    uint64_t number; /* of the shard's */
    struct wall_us at;
    struct bytes keyspace, table, key;
    struct bytes lost_value, won_value; /* "column = literal, …" */
    int64_t lost_us, won_us;            /* their timestamps */
    const char *reason;
    struct bytes node, client, driver; /* the last two are null where the client is gone */
};
void session_list_lost(struct session_host *h,
                       void (*row)(void *ctx, const struct session_lost *lost), void *ctx);

/* What a PREPARE makes. */
struct prepared_form {
    uint8_t id[16], metadata_id[16];
    struct statement *statement;
    struct bytes text, keyspace; /* keyspace: null when the statement is qualified */
};

/* VERB_PREPARED tells the other shards of a statement. They take a reference to it and copy the
 * strings. */
struct message_prepared {
    struct message head;
    struct prepared_form form;
};

/* VERB_DENYLIST tells a shard which partitions it is to refuse. It takes over the reference; NULL:
 * none. */
struct denylist;
struct message_denylist {
    struct message head;
    struct denylist *list;
};

/* VERB_CHANGE asks control for a schema change or a TRUNCATE. Control compiles the statement again
 * against the newest schema. */
struct message_change {
    struct message head;
    struct bytes text, keyspace; /* in the request's arena */
    struct arena *arena;         /* of the request: the reply's strings are made there */
    bool truncate;               /* it is a TRUNCATE: no event */
    bool about_roles;            /* it is of STATEMENT_ACCESS */
    uint32_t author;             /* whose permissions count: a role's id, or ROLE_… */
    bool checks_permissions;
    /* Of ALTER KEYSPACE: its name, and what control has found that it takes on this node. */
    struct bytes places;
    bool places_asked;
    uint64_t places_bytes;
    /* reply */
    struct fail fail;
    bool changed;              /* false: IF [NOT] EXISTS found nothing to do */
    struct schema_event event; /* strings in arena */
    struct buf warnings;       /* in arena; value_put() each */
};

#endif
