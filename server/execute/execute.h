/* The execution of statements: permissions, guardrails, audit, and the steps between plan and
 * coordinator. It knows no protocol. A protocol embeds a struct caller in each of its connections
 * (caller.h), and starts requests for it (request.h).
 *
 * This header is the shard's side. Everything here runs on the shard's thread. */
#ifndef SERVER_EXECUTE_EXECUTE_H
#define SERVER_EXECUTE_EXECUTE_H

#include "cql/base/list.h"
#include "cql/plan/ddl/describe.h"
#include "cql/plan/read/select.h"
#include "cql/plan/statement.h"
#include "cql/plan/write/modify.h"
#include "cql/schema/change.h"
#include "server/coord/coord.h"
#include "server/execute/login.h"
#include "server/execute/newcomers.h"
#include "server/execute/timestamp.h"

/* Bounds and time limits, which come from the configuration. Some can be changed while the node
 * runs: server/shard/settings.def. */
struct request_limits {
    uint32_t frame_bytes_max;  /* native_transport_max_frame_size: body of one envelope */
    uint32_t output_bytes_max; /* unsent output above which a session is not read from */
    uint32_t requests_max; /* in flight on one connection; above it the session is not read from */
    /* The memory that requests in flight, their results, unsent output and unfinished input may
     * take: that of one shard, and what is left of the whole node's (NULL: it is not bounded).
     * Above either requests wait: see server/session/admission.c. */
    size_t memory_bytes_max;
    _Atomic int64_t *memory_left;
    size_t node_memory_bytes;         /* what memory_left begins with; 0 without it */
    struct node_admission *admission; /* see admission.h; NULL without a node */
    uint32_t descriptors_max;         /* that the connections of clients may have; 0: no limit */
    size_t prepared_bytes_max;        /* of the prepared statements of a shard */
    int64_t read_timeout_us, range_timeout_us, write_timeout_us, truncate_timeout_us,
        request_timeout_us;
    int64_t cas_timeout_us;     /* cas_contention_timeout; 0: Cassandra's */
    bool refuses_transactions;  /* accord.enabled is false */
    int64_t counter_timeout_us; /* of updates of counters */
    int64_t idle_timeout_us;    /* native_transport_idle_timeout; 0: never */
    int64_t slow_us;            /* slow_query_log_timeout; 0: nothing is slow */
    int32_t trace_ttl_s; /* trace_type_query_ttl: of the rows in system_traces; 0: they stay */
    double trace_share;  /* 0 to 1, of all requests: traced unasked, see execute_host_trace() */
    int64_t backup_bytes_per_s; /* backup_throughput; 0: no bound */
    int32_t default_rf;         /* default_keyspace_rf */
    int64_t stream_delay_us;    /* dynamodb_stream_delay */
    int64_t expiry_interval_us; /* dynamodb_ttl_interval */
    bool has_ideal_cl;
    uint16_t ideal_cl;
    /* max_queue_weight and block of the full query log. 0: it is disabled. */
    size_t query_log_bytes_max;
    bool query_log_blocks;
    struct batch_limits batches;
    struct function_limits functions;
};

enum { SPARE_ROWS = 4, SPARE_ROWS_BYTES_MAX = 128 * 1024 };

/* What all requests of a shard share, and what the shard gives them. */
struct execute_host {
    uint16_t shard;
    const struct topology *topology;
    struct coord_env coord; /* its view is the newest; changed by execute_view_changed() */
    const struct request_limits *limits;
    const struct describe_env *describe; /* what DESCRIBE CLUSTER tells */
    const struct execute_access *access; /* how clients are checked; NULL: they are not */
    const struct zones *zones;           /* for timestamps in statements; NULL: UTC */
    struct schema *schema;               /* the view's */
    struct change_logs logs;             /* likewise */
    struct uuid host_id;
    /* The node's address as an inet value, and the port with which traces call the coordinator. */
    struct bytes address;
    uint16_t port;  /* storage_port */
    struct now now; /* set by the shard before each step */
    /* NULL, or reads the clocks within a turn: see execute_read_clock(). */
    struct now (*clock)(void);
    uint64_t trace_share;         /* of 2^64: requests traced unasked, see execute_host_trace() */
    struct timestamps timestamps; /* of writes whose clients give none */
    struct prng random;
    struct timeuuid_gen timeuuid;
    struct message_queue *out;
    /* Of select_pick_find(). NULL: nobody counts. */
    uint32_t (*count_found)(void *ctx, const struct table *t, const struct find *f, uint32_t most);
    /* About how many rows of a table are here, and how many bytes on disk. NULL: nobody knows. */
    uint64_t (*count_rows)(void *ctx, const struct table *t);
    uint64_t (*count_bytes)(void *ctx, const struct table *t);
    /* True if all rows here have their entries in an index. NULL: nobody knows. */
    bool (*is_built)(void *ctx, const struct table *t, const struct index *x);
    void *count_ctx;
    struct stale_pointer_sink *stale_pointers; /* or NULL */
    /* Puts a line into the node's log. NULL: there is none. */
    void (*say)(struct execute_host *h, struct bytes text);
    struct mono_us say_again; /* no sooner, of what may be said often */
    uint64_t unsaid;
    const struct execute_audit *audit; /* NULL: there is no audit log */
    struct buf audited;                /* its lines, which the driver writes and removes */
    uint64_t unaudited;                /* lines that are lost */
    /* The same for the full query log. write_queries() takes both before the turn ends. */
    struct buf queries;
    uint64_t queries_lost;
    void (*write_queries)(struct execute_host *h);
    struct list callers, requests, free_requests;
    struct newcomers newcomers;      /* of the callers: see admission.h */
    struct mono_us admission_looked; /* when admission_tick() last did its work */
    struct denylist *denylist;       /* partitions that are refused; NULL: there are none */
    struct map prepared;             /* id → struct prepared */
    struct list prepared_lru;        /* least recently used first */
    struct map own_statements;       /* text → struct statement: see own_statements.h */
    uint64_t shapes;            /* shapes of prepared statements numbered so far, see prepared.c */
    struct coord_spares spares; /* of reads */
    struct mono_us spares_due;  /* no request would ask one more node before */
    struct buf spare_rows[SPARE_ROWS]; /* emptied results, for the next ones */
    uint32_t spare_rows_count;
    /* For slices.c: an idle fiber or NULL, and how many requests have paused theirs. */
    struct fiber *spare_fiber;
    uint32_t paused_count;
    uint32_t callers_count, requests_count, free_requests_count;
    /* About how much memory requests in flight hold, their results included. */
    size_t requests_bytes, prepared_bytes;
    size_t callers_bytes;    /* held by connections: unfinished input, unsent output */
    size_t large_bytes;      /* of large requests: being received, or not answered yet */
    size_t leased_bytes;     /* taken from limits->memory_left, see execute_has_room() */
    struct loss_log *losses; /* see loss.c; NULL until there is one */
    uint64_t losses_logged;
    struct slow_log *slow; /* see slow.c; NULL until there is one */
    uint64_t next_caller_id;
    struct cidr_stats *cidr_stats; /* see cidr_filter.h; NULL until a login has been checked */
    struct {
        uint64_t requests, errors, overloaded, timeouts, logins_refused;
        uint64_t held; /* times that a caller had to wait for memory */
        uint64_t prepared_executed, regular_executed, prepared_evicted;
        /* How many partitions logged batches changed, and unlogged ones. */
        struct histogram batches[3];
    } counters;
};
/* Returns the time now. `now` is that of the turn's beginning, which a trace would show for every
 * step, and which may be from before an answer that the turn takes. */
static inline struct now execute_read_clock(const struct execute_host *h)
{
    return h->clock ? h->clock() : h->now;
}

/* True if clients must log in. */
static inline bool host_authenticates(const struct execute_host *h)
{
    return h->access && h->access->authenticates;
}

/* Initialises a host in zeroed memory. It takes a reference to the view. */
void execute_host_init(struct execute_host *h, uint16_t shard, const struct topology *t,
                       const struct request_limits *limits, struct view *view, uint64_t seed,
                       struct message_queue *out);
/* Traces that part of all requests, 0 … 1, whether or not their clients ask (nodetool
 * settraceprobability). */
void execute_host_trace(struct execute_host *h, double probability);
/* Frees the host. All callers must have left, and no request may be in flight. */
void execute_host_free(struct execute_host *h);

/* Switches to a view, of which a reference is taken. Callers whose roles are gone are ended. */
void execute_view_changed(struct execute_host *h, struct view *view);
/* h->access has other guardrails now. */
void execute_guardrails_changed(struct execute_host *h);
/* Takes what it refuses from now on (VERB_DENYLIST). */
void execute_take_denylist(struct execute_host *h, struct message *m);
/* Takes over another shard's prepared statement (VERB_PREPARED). */
void execute_take_prepared(struct execute_host *h, struct message *m);
/* Returns about how many rows a table has in the cluster, extrapolated from this shard. */
uint64_t execute_estimate_rows(const struct execute_host *h, const struct table *t);
/* The same for the bytes that one replica of each row takes in data files. */
uint64_t execute_estimate_bytes(const struct execute_host *h, const struct table *t);
/* Gives up on requests that are past their time, and lets others ask one more replica. */
void execute_tick(struct execute_host *h);

/* --- Memory ----------------------------------------------------------------------------------- */

/* True if there is room for n more bytes on this shard, and on the node. Shards take from the
 * node's memory in large pieces and keep a piece more than they need, so that they do not share a
 * counter for every request. */
bool execute_has_room(struct execute_host *h, size_t n);
/* Counts n bytes that a request has taken already. If there is no room for them, the node's memory
 * is overdrawn, and no shard finds room until they are given back. Returns false then. */
bool execute_charge(struct execute_host *h, size_t n);
/* True if the node's requests take three times the memory that they may, without so many bytes. */
bool execute_is_far_overdrawn(const struct execute_host *h, size_t own_bytes);
/* Gives back to the node what is more than a piece too much, after memory was let go. */
enum { LEASE_BYTES = 256 * 1024 };
void execute_return_lease(struct execute_host *h);
static inline void execute_give_back(struct execute_host *h)
{
    if (h->leased_bytes > h->requests_bytes + h->callers_bytes + 2 * LEASE_BYTES)
        execute_return_lease(h);
}

/* --- Virtual tables --------------------------------------------------------------------------- */

/* Calls row for each statement that runs: since when, who asked for it, and what it is, such as
 * "SELECT ks.t". */
struct running_request {
    struct mono_us started;
    uint64_t caller; /* its id */
    int32_t tag;
    struct bytes task;
};
void execute_list_running(struct execute_host *h,
                          void (*row)(void *ctx, const struct running_request *i), void *ctx);

/* Calls row for each of the last statements that took longer than limits->slow_us. */
struct slow_statement {
    struct bytes text, keyspace; /* text: without values */
    bool in_batch;               /* it was the last of a BATCH message */
    uint64_t count;
    int64_t max_us, ago_us;
};
void execute_list_slow(struct execute_host *h,
                       void (*row)(void *ctx, const struct slow_statement *i), void *ctx);

/* Calls row for each of the last writes that lost, of tables that log them: they are the rows of
 * system_views.lost_writes. */
struct lost_write {
    uint64_t number; /* of the shard's */
    struct wall_us at;
    struct bytes keyspace, table, key;
    struct bytes lost_value, won_value; /* "column = literal, …" */
    int64_t lost_us, won_us;            /* their timestamps */
    const char *reason;
    struct bytes node, client, driver; /* the last two are null where the client is gone */
};
void execute_list_lost(struct execute_host *h,
                       void (*row)(void *ctx, const struct lost_write *lost), void *ctx);

/* --- Messages --------------------------------------------------------------------------------- */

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

/* What a part relies on when it deletes data by itself. */
struct confirmation {
    struct uuid schema_version;
    struct wall_us time;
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
    int32_t default_rf; /* see struct schema_env */
    bool is_restore;    /* the statement comes from a backup */
    /* Without a majority of the metadata voters, the statement succeeds with a warning if it
     * changes nothing in this node's schema and roles. */
    bool may_be_unconfirmed;
    /* NULL, or the table for which the statement was written. It is refused for any other. */
    const struct items_basis *basis;
    /* The statement drops that table, which is deleting and has no write under way. */
    bool finishes_drop;
    /* NULL, or what to do instead of a statement. head.epoch is that of the view in which it was
     * chosen. The answer is ERR_BUSY if it is too early for the step. */
    const struct directory_step *step;
    /* NULL, or what to confirm instead of a statement. Nothing changes. The answer is OK if a
     * majority of the metadata voters knows no newer schema, and this node is sure that the time
     * has come. Otherwise it is ERR_STALE, or says that there is no majority. */
    const struct confirmation *confirms;
    /* NULL, or the forced purges to record instead of a statement. */
    const struct forced_change *forced;
    /* NULL, or the id of a reserved table of rounds that has votes, to record that instead. */
    const struct uuid *used_rounds;
    /* The TTL limits of tables take their next steps instead (cql/schema/expiry.h). */
    bool advances_ttl_limits;
    /* NULL, or the CIDR group to set or drop instead of a statement. It needs about_roles. */
    const struct cidr_group *cidr_group;
    /* The id and the secret for a CREATE ACCESS KEY. They are never part of a text. */
    const struct access_key *new_key;
    /* It drops or truncates tables, and control_listener.check_loss is still to be asked. */
    bool needs_loss_check;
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
