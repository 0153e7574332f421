/* The simulator: a whole cluster in one thread, from a seed. Everything that decides is production
 * code, object for object; what server/run does in production (threads, sockets, clocks, files) is
 * done here by events in virtual time, so that a run can be repeated exactly, and thousands of
 * histories with faults pass in minutes.
 *
 * README.md lists the files. A run: set-up → safety phase (workloads and faults) → heal → quiet,
 * with some more operations, which must succeed → verify (every model reads all it knows) → end. */
#ifndef TESTS_SIM_SIM_H
#define TESTS_SIM_SIM_H

#include "client/connection/connection.h"
#include "cql/base/prng.h"
#include "cql/base/time.h"
#include "cql/data/consistency.h"
#include "server/cluster/features.h"
#include "server/execute/rates.h"
#include "server/node/turn.h"
#include "storage/log/disk.h"
#include "tests/sim/coverage.h"

#include <sys/types.h>

/* Upgraded nodes know a made-up feature, so that there is one even just after a release. */
enum { SIM_FEATURES = FEATURES_KNOWN + 1 };

enum {
    /* A cluster has so many at most, and with --large so many. */
    SIM_NODES_FEW = 7,
    SIM_DCS_FEW = 3,
    SIM_NODES_MAX = 300,
    SIM_DCS_MAX = 5,
    SIM_SHARDS_MAX = 16,
    SIM_LOOPS_MAX = 4,
    SIM_FLUSHES_MAX = 3,
    SIM_MERGES_MAX = 3,
    /* The last two are for the log's syncs and for passwords. */
    SIM_THREADS_MAX = SIM_LOOPS_MAX + TURN_SERVICES + SIM_FLUSHES_MAX + SIM_MERGES_MAX + 2,
    SIM_CLIENTS_MAX = 8,
    SIM_NODETOOLS = 4,
    SIM_ROWS_PARTITIONS = 6, /* of ks.rows, whose keys count from 0 */
    SIM_WORKLOADS_MAX = 32,
    /* A node counts as well again so long after its last trouble: see check_liveness.c. */
    SIM_CALM_US = 10 * 1000 * 1000,
    SIM_CLIENT_NODE =
        -1, /* the end of a connection that is a client, which no fault of the network reaches */
};
#define SIM_NEVER INT64_MAX

struct sim;
struct sim_repair;
struct sim_node;
struct sim_client;

/* --- What a seed decides ---------------------------------------------------------------------- */

struct sim_options {
    mix_set mix;
    /* Of a fault, of repairs and of moves: the mean time between two in the safety phase. */
    int64_t every_us[MIX_COUNT];
    uint32_t nodes_count, dcs_count;
    bool oracle; /* members and schema are given, see sim_oracle.c */
    /* So many of the last nodes join while there are data and load. */
    uint32_t late_nodes;
    /* So many of the last nodes go, one after another: those whose bit is set in `dying`, counted
     * from the last to go, die and are removed, the others leave. */
    uint32_t going, dying;
    /* Of those that die the ones with a bit here are not removed: their machines get empty disks,
     * and take their own places. */
    uint32_t replaced;
    bool returns; /* who was removed for dead starts again, with what it had */
    /* Changes of membership go on without a node that has been away for so long. */
    int64_t pass_over_us;
    bool plots;   /* lost and damaged files are chosen to leave the fewest copies */
    bool strands; /* who joins is away while it copies, for longer than deletions are remembered */
    int64_t late_us; /* nodes begin to join or go so late; 0: soon */
    uint32_t victim; /* with MIX_MINORITY all faults strike this node */
    /* What the program knows that nodes run before they are upgraded: see sim_upgrade.c. */
    uint32_t old_features;
    uint8_t node_dc[SIM_NODES_MAX], node_rack[SIM_NODES_MAX];
    uint16_t node_shards[SIM_NODES_MAX], node_loops[SIM_NODES_MAX];
    uint32_t factor[SIM_DCS_MAX]; /* of the keyspace, by datacenter */
    uint32_t num_tokens;
    enum sync_mode sync_mode;
    size_t memtable_bytes_max, segment_bytes, log_bytes_max, compress_log_from_bytes;
    int64_t replay_us_max;
    struct run_policy runs;
    uint32_t clients_count, operations;
    int64_t think_us;
    bool prepared;
    uint8_t protocol_version;
    uint16_t write_level,
        read_level;         /* together they overlap: a read sees what was written before */
    bool clients_in_one_dc; /* because the levels are local */
    uint32_t weak_percent;  /* operations at levels that promise less */
    bool read_repair;       /* BLOCKING */
    bool always_speculates; /* speculative_retry is ALWAYS, not the default */
    bool hints;       /* kept for replicas that miss a write; else only reads bring them level */
    bool holds_hints; /* an operator has paused their delivery until all is healed */
    bool has_no_auto_repair;
    int64_t paxos_grace_s;
    bool descending; /* clustering order of the rows */
    bool has_queue;  /* one partition of the rows is a queue, too */
    /* Deletions are purged this soon after a repair with all replicas, or with MIX_ABSENCES by
     * time; 0: not within a run. */
    int32_t gc_grace_s, propagation_delay_s;
    /* Nodes agree on their time (server/control/common_time.h); else each has its system's. */
    bool common_time;
    /* Nodes send their threads pulses. Others are as programs of before. */
    bool pulses;
    int64_t skew_us_max;
    int64_t latency_us_min, latency_us_max, dc_latency_us;
    int64_t sync_us_max;
    /* A read takes so long for each row that it looks at, and once more. 0: no time. */
    int64_t entry_us;
    /* A client's write and a commit of the level take as long as so many entries. */
    uint32_t write_entries, commit_entries;
    int64_t read_timeout_us; /* 0: as usual */
    uint32_t events_per_pointer_check;
    /* dynamodb_stream_delay and dynamodb_ttl_interval; 0 in runs without that API. */
    int64_t stream_delay_us, expiry_interval_us;
};

/* --- Events ----------------------------------------------------------------------------------- */

typedef void sim_action(struct sim *s, void *ctx, uint64_t n);
struct sim_event {
    int64_t at_us;
    uint64_t order; /* first come, first run, of one time */
    sim_action *run;
    void *ctx;
    uint64_t n;
};
/* at_us in the past means now. ctx must live until the event has run: whoever can be gone says so
 * by n (a count of lives) and stays allocated. */
void sim_at(struct sim *s, int64_t at_us, sim_action *run, void *ctx, uint64_t n);
static inline void sim_in(struct sim *s, int64_t us, sim_action *run, void *ctx, uint64_t n);
/* False when nothing is left. */
bool sim_next_event(struct sim *s, struct sim_event *out);

/* --- Network ---------------------------------------------------------------------------------- */

/* One end of a connection: what it does when bytes come, and when the other end or the network
 * closed it (once, and nothing after it). */
struct sim_end {
    void *ctx;
    void (*receive)(struct sim *s, void *ctx, struct bytes in);
    void (*closed)(struct sim *s, void *ctx);
    void (*writable)(struct sim *s,
                     void *ctx); /* NULL, or: there is room again, after sim_room() said 0 */
};
struct sim_pipe { /* one direction */
    struct buf bytes;
    bool full;
    size_t taken;
    int64_t arrives_us;    /* of the last byte: bytes keep their order */
    int64_t clogged_until; /* nothing gets through before */
};
struct sim_conn {
    struct sim_conn *next; /* of all of the run: freed at its end */
    struct sim *sim;
    int node[2]; /* SIM_CLIENT_NODE or a node's index */
    struct sim_end end[2];
    struct sim_pipe pipe[2]; /* pipe[i]: from end i to the other */
    bool closed[2];          /* end i wants to hear nothing more, or has been told */
    bool vanished[2];        /* the machine at end i has lost power */
    bool broken;
};
struct sim_conn *sim_connect(struct sim *s, int from, int to, struct sim_end a, struct sim_end b);
void sim_send(struct sim_conn *c, int side, struct bytes data);
/* How many bytes the pipe takes now, as a socket would. */
size_t sim_room(struct sim_conn *c, int side);
/* This end goes; the other one is told after what was sent before. */
void sim_close(struct sim_conn *c, int side);
/* This end is gone without a word: a machine without power. What it has sent still arrives, unless
 * a cut or a clog holds it up. */
void sim_vanish(struct sim_conn *c, int side);
/* It has power again, and answers what comes over connections of before with a reset. */
void sim_reboot(struct sim *s, int node);
/* Both ends are told, and what is on the way is lost. */
void sim_break(struct sim_conn *c);
/* A cut swallows what is sent from one node to another, silently, until it is mended; broken
 * connections are not told either. */
bool sim_is_cut(const struct sim *s, int from, int to);
/* How long a byte takes now. */
int64_t sim_latency_us(struct sim *s, int from, int to);
void sim_net_free(struct sim *s);

/* --- Nodes ------------------------------------------------------------------------------------ */

/* A thread of server/run: an inbox and turns. */
struct sim_thread {
    struct sim_node *node;
    struct turn turn; /* while the node is up; its lane: sim_lane.c */
    struct message_queue inbox;
    size_t inbox_count;
    int64_t turn_us;     /* when its next turn is, SIM_NEVER: none is set */
    bool syncing;        /* the log thread is in fdatasync until its next turn */
    int64_t stuck_until; /* it takes no turn before */
    /* What its last turn has worked for, and when that is over. */
    int64_t worked_us, busy_until;
    struct sim_link *links;
};
/* The tokens of all nodes, with the oracle. next: NULL, or those that they will have, while two
 * sets of replicas count. */
struct sim_ring {
    uint64_t epoch;
    const struct token *tokens[SIM_NODES_FEW], *next[SIM_NODES_FEW];
};
struct sim_link;     /* sim_lane.c: a connection with another node */
struct sim_session { /* a client's connection at its node */
    struct sim_session *next;
    struct sim_node *node;
    uint16_t shard;
    /* It has one of these two until it is gone. */
    struct session *session;
    struct dynamodb_connection *dynamodb;
    struct sim_conn *conn; /* side 1 */
    struct buf in;
};
static inline bool sim_session_is_open(const struct sim_session *x)
{
    return x->session || x->dynamodb;
}
struct sim_node {
    struct sim *sim;
    uint32_t index;
    char directory[96];
    struct node node;
    struct rate_uses uses;
    uint32_t life;          /* counts boots: events of an earlier life are void */
    bool up, ghost;         /* ghost: killed, and handing back what it had borrowed */
    bool silent;            /* the machine has no power: who dials hears nothing */
    bool dead;              /* for good */
    struct uuid former_id;  /* of the node that it replaces */
    bool replaces;          /* it takes the place of the node that was at its address */
    bool returned;          /* it has started though it was gone, and has been told */
    bool is_gone;           /* it is no part of the cluster any more, or never was */
    bool is_clone;          /* it runs on a copy of another node's disks: see sim_clone.c */
    bool is_damaged;        /* a file of it is, and it may not have found that yet */
    bool loses_file;        /* at its next start a shard has lost all that others have, too */
    bool wrecked;           /* that has happened, and may not be made good yet */
    bool lets_go;           /* its clients, as it is about to leave */
    bool has_left;          /* it knew that when it was killed, whoever else is up to know it */
    int64_t forgotten_us;   /* the others have it as a member no more, since then */
    int64_t log_long_us;    /* since when its commit log is above its bound; 0: it is not */
    int64_t troubled_until; /* see check_liveness.c; 0: it has had no trouble */
    uint32_t features;      /* that its program knows */
    bool holds_formats;     /* it was started with hold_new_formats */
    bool is_overlooked;     /* by an upgrade: its next start is of the old program */
    int64_t paused_until, slow_disk_until, kill_at;
    int64_t level_full_until; /* nothing can be committed to the level */
    int64_t refuses_until;    /* connections of other nodes, while it makes its own */
    bool level_fails;         /* the next commit does */
    bool fails_snapshots;     /* no snapshot's directory can be made */
    int64_t mono_offset_us, skew_us, ghost_us;
    int64_t time_offset_us; /* with common_time: what control has decided; 0: nothing yet */
    int64_t step_us;        /* by which its wall clock is wrong besides, see sim_fault_clock.c */
    int64_t worked_us;      /* see entry_us */
    struct disk_sim *disk;
    uint64_t disk_bytes;      /* for log and reserve, see sim_space.c; 0: any */
    struct machines machines; /* while it is up */
    struct sim_admin *admin;  /* likewise, in runs with backups */
    struct memtable_pool *memtables;
    struct run_policy run_policy;
    struct sim_thread threads[SIM_THREADS_MAX];
    uint32_t threads_count;
    struct sim_session *sessions;
    struct arena arena;
    uint32_t kills;
    int64_t killed_us; /* the last time */
    int64_t booted_us; /* likewise */
    int64_t lost_us;   /* see sim_note_loss() */
    /* When its last absence began that was longer than deletions are remembered; 0: never. */
    int64_t long_absence_us;
    /* For check_health.c: when the last two requests began that failed here as Unavailable, and the
     * earliest times of the next checks. */
    int64_t unavailable_us[2], failures_check_us, behind_check_us;
    struct view *view;    /* with the oracle: the newest */
    struct sim_ring ring; /* … what the node has heard of, and when it hears the next */
    int64_t hears_at, shards_hear_at;
    bool thinks_down[SIM_NODES_FEW];
    int64_t notices_at[SIM_NODES_FEW];
};

void sim_node_init(struct sim *s, uint32_t index);
void sim_node_free(struct sim_node *n);
void sim_node_boot(struct sim_node *n);
/* Returns the node that is being started. */
struct sim_node *sim_booting(void);
/* True if it takes part in a session of a repair. */
bool sim_node_repairs(const struct sim_node *n);
/* As nodetool pausehandoff and resumehandoff do. */
void sim_hold_hints(struct sim_node *n, bool holds);
/* kill -9. power: what was not synced may be lost. */
void sim_node_kill(struct sim_node *n, bool power);
/* It takes no turn until then. */
void sim_node_pause(struct sim_node *n, int64_t until_us);
/* Return the node's time, and the clocks of its system. */
struct now sim_node_now(const struct sim_node *n);
struct now sim_system_now(const struct sim_node *n);
/* Returns what a wall clock shows that is right. */
int64_t sim_true_wall_us(const struct sim *s);
/* A client's connection to a shard of the node; NULL: refused. Side 0 is the client's. */
struct sim_conn *sim_node_connect(struct sim_node *n, struct sim_end client);
/* Likewise to the port of DynamoDB's API. */
struct sim_conn *sim_node_connect_http(struct sim_node *n, struct sim_end client);
/* sim_node.c, for sim_boot.c. */
void sim_thread_wake(struct sim_thread *t, int64_t at_us);
void sim_thread_turn(struct sim_thread *t);
/* Gives other threads what the turn has for them. */
void sim_thread_carry(struct sim_thread *t);
/* Routes messages from that thread when it is not its turn. */
void sim_node_route(struct sim_thread *from, struct message_queue *q);
struct sim_thread *sim_thread_of(struct sim_node *n, uint16_t endpoint);
void sim_session_close(struct sim_session *x);
/* Does so without telling the client. */
void sim_session_end(struct sim_session *x);
void sim_thread_wake_soon(struct sim_thread *t);
/* The thread whose turn it is has looked at so many entries: its clock goes on. */
void sim_thread_works(uint64_t entries);

/* Its machine has empty disks from now on, and so the node another host id. It must be down. */
void sim_node_renew(struct sim_node *n);

/* sim_member.c: some nodes go, as the options say. */
void sim_members_start(struct sim *s);
/* A logged batch was acknowledged through that node. */
void sim_batch_acknowledged(struct sim *s, uint32_t node);
/* True if that explains why the node, which cannot be a member, stops: it is killed then. */
bool sim_member_failed(struct sim_node *n);
/* Members come or go, or replicas move, or a node has not got back what it lost. */
bool sim_is_changing(const struct sim *s);
/* True if a change of members goes or went on without n, and n has not yet streamed its ranges. */
bool sim_has_missed_ranges(const struct sim *s, const struct sim_node *n);
/* True if some other node does not have it as a member any more. */
bool sim_is_forgotten(const struct sim *s, const struct sim_node *n);
/* As the driver does when control says that clients are to be let go: for control's thread, and for
 * one with sessions. */
void sim_see_to_clients(struct sim_thread *t);
void sim_let_go(struct sim_thread *t);

/* sim_level.c: chooses how much of the data files is in memory in this run. */
void sim_level_begin(const struct sim *s);
/* From now on this node's threads write to levels; NULL: nobody's. */
void sim_level_turn(struct sim_node *n);
struct sim_node *sim_level_writer(void);

/* sim_space.c: gives a node that starts its room; leaves so much free on its disk, UINT64_MAX: any;
 * commits to a level on such a disk. */
struct kv_txn;
void sim_space_boot(struct sim_node *n);
void sim_space_limit(struct sim_node *n, uint64_t bytes);
err_t sim_space_commit(struct sim_node *n, struct kv_txn *t, err_t (*commit)(struct kv_txn *t));
/* True if enough of its reserve is left to drop a table. */
bool sim_space_has_reserve(const struct sim_node *n);

/* sim_lane.c: a thread's lane and its connections, as server/run/internode.c drives them. */
void sim_lane_start(struct sim_thread *t, struct view *v);
void sim_lane_begin_turn(struct sim_thread *t);
void sim_lane_end_turn(struct sim_thread *t);
/* The process ends: connections break, what is out comes back. */
void sim_lane_kill(struct sim_thread *t, bool power);
bool sim_lane_is_quiet(const struct sim_thread *t);
void sim_lane_free(struct sim_thread *t);
void sim_links_free(struct sim *s);

/* sim_admin.c: the admin interface of a node, in runs that give it commands. */
void sim_admin_start(struct sim_node *n);
/* Is called at the end of each turn of control's thread. */
void sim_admin_turn(struct sim_node *n);
/* Returns when sim_admin_turn() must be called at the latest. */
struct mono_us sim_admin_deadline(const struct sim_node *n);
/* The process ends: all commands fail, and what they have lent comes back. */
void sim_admin_stop(struct sim_node *n);
bool sim_admin_is_quiet(const struct sim_node *n);
void sim_admin_free(struct sim_node *n);
bool sim_admin_takes_commands(const struct sim_node *n);
/* A command, as nodetool sends it. The caller sets the first three fields. */
struct sim_command {
    struct sim_node *node;
    const char *name;
    bool only_reads;
    /* Is called once, with the JSON of the answer. The status is 0 if the node was killed or the
     * command was interrupted. */
    void (*done)(struct sim_command *c, uint32_t status, const char *answer);
    struct admin_request *request; /* NULL unless it is running */
    int64_t began_us;
    struct list link;
};
/* Starts the command, and takes over args. */
void sim_admin_post(struct sim_command *c, struct json_t *args);
/* For files that include json_tree.h, whose names clash with Jansson's. */
void sim_admin_post_text(struct sim_command *c, const char *args);
/* As if nodetool were interrupted. */
void sim_admin_interrupt(struct sim_command *c);

/* sim_oracle.c: a cluster whose members, schema and lives are given, not found out. */
struct schema *sim_oracle_schema(struct sim *s);
/* The node's new view; borrowed. */
struct view *sim_oracle_view(struct sim_node *n, struct schema *schema);
/* Gives the node's lanes and shards a view of what it knows now. */
void sim_oracle_publish(struct sim_node *n);
/* sim_move.c: sets all nodes' tokens, which change from now on if the options say so. */
void sim_moves_start(struct sim *s);

/* --- Clients and workloads -------------------------------------------------------------------- */

enum { SIM_VALUES_MAX = 8, SIM_TEXT_MAX = 2048, SIM_PARTITIONS = 64 };
/* Of errors, as the protocol numbers them. From CODE_SYNTAX on the statement is at fault. */
enum {
    CODE_UNAVAILABLE = 0x1000,
    CODE_OVERLOADED = 0x1001,
    CODE_TRUNCATE = 0x1003,
    CODE_WRITE_TIMEOUT = 0x1100,
    CODE_READ_TIMEOUT = 0x1200,
    CODE_READ_FAILURE = 0x1300,
    CODE_WRITE_FAILURE = 0x1500,
    CODE_CAS_UNKNOWN = 0x1700,
    CODE_SYNTAX = 0x2000,
    CODE_UNAUTHORIZED = 0x2100,
    CODE_INVALID = 0x2200,
    CODE_CONFIG = 0x2300,
    CODE_EXISTS = 0x2400,
    CODE_UNPREPARED = 0x2500,
};
struct sim_op {
    const struct sim_workload *workload;
    char text[SIM_TEXT_MAX]; /* a statement, or a request of DynamoDB's API (sim_http.h) */
    struct bytes values[SIM_VALUES_MAX];
    uint16_t values_count;
    uint8_t value_bytes[512];
    size_t value_used;
    uint16_t level;
    int32_t page_size; /* -1: none */
    struct buf paging; /* state to go on from; empty: none */
    bool strong;       /* level is one of the overlapping pair */
    bool is_final;     /* of the verification */
    uint32_t tries;
    bool elsewhere;      /* it goes on through another node */
    bool is_weak_batch;  /* it is to be a logged batch, at a level that promises less */
    bool may_contend;    /* it goes through rounds of votes, whatever its table's mode */
    bool is_change;      /* of the schema or of roles: its workload judges all its errors */
    bool may_be_refused; /* its workload judges the errors that blame the statement */
    bool is_write;       /* it is not a SELECT */
    bool is_logged_batch;
    bool is_counter_update;
    bool is_invocation;     /* see attempts_invoke() */
    bool is_sloppy;         /* its table has sloppy_quorum */
    bool has_timestamp;     /* the client has chosen it, directly or by a request id */
    uint64_t partitions;    /* see sim_op_partition() */
    uint32_t call_loops;    /* the iterations of its calls of ks.plus() */
    int64_t not_before_us;  /* the client waits until then before it sends it */
    int64_t start_us;       /* of the page */
    int64_t first_start_us; /* of its first page */
    uint32_t node;          /* that coordinates it */
    uint64_t mismatches;    /* sim_mismatches() of that node at start_us */
    uint64_t tables_epoch;  /* sim_tables_epoch() of that node at start_us */
    int kind;               /* the workload's own from here on */
    int64_t a, b;
    void *ctx;
};
struct sim_answer {
    bool lost;         /* the connection broke: nobody knows */
    bool failed;       /* it is an ERROR */
    uint16_t code;     /* of the error, as the protocol numbers them; 0 is a server error */
    const char *error; /* its message */
    struct response *response;
    const struct json *json; /* the body of a response of DynamoDB's API */
};
static inline bool sim_answer_is_ok(const struct sim_answer *a)
{
    return !a->lost && !a->failed;
}
/* True if the answer has a warning, or may have had one that its protocol cannot carry. */
bool sim_answer_warns(const struct sim *s, const struct sim_op *op, const struct sim_answer *a);
/* Nothing was done, certainly. */
bool sim_answer_is_refused(const struct sim_answer *a);

/* Each function may be NULL. */
struct sim_workload {
    /* It is part of the runs that have this feature; 0: of all. */
    mix_set feature;
    /* See tables.h; behind the last stands one without a name. NULL: it has none. */
    const struct sim_table_kind *tables;
    /* The run keeps so many bytes in sim.models[model], zeroed before begin() and freed after
     * end(). 0: none. */
    uint32_t model;
    size_t model_bytes;
    void (*begin)(struct sim *s);
    /* Further statements of the set-up, one after another; false: no more. */
    bool (*setup)(struct sim *s, uint32_t i, char *text, size_t text_bytes);
    /* Fills in op. False: nothing to do now. */
    bool (*next)(struct sim *s, struct sim_op *op);
    /* What came of it. True: op is to go on (the next page). */
    bool (*done)(struct sim *s, struct sim_op *op, const struct sim_answer *a);
    /* Looks into the nodes after the quiet period, before any workload reads what it knows. */
    void (*check_quiet)(struct sim *s);
    /* Reads all it knows, one op after another, i from 0; false: no more. */
    bool (*verify)(struct sim *s, uint32_t i, struct sim_op *op);
    void (*end)(struct sim *s);
};
extern const struct sim_workload workload_schema, workload_registers, workload_rows,
    workload_collections, workload_ddl, workload_siblings, workload_once, workload_counters,
    workload_cas, workload_indexes, workload_lookups, workload_sloppy, workload_access,
    workload_transactions, workload_edges, workload_logs, workload_alters, workload_space,
    workload_pressure, workload_shares, workload_functions, workload_backups, workload_snapshots,
    workload_vectors, workload_queue, workload_items, workload_item_lists, workload_item_streams,
    workload_item_tables, workload_item_restores, workload_ended_streams, workload_flood,
    workload_queries, workload_contents;
/* All of them, in the order of set-up and verification, and NULL. */
extern const struct sim_workload *const sim_workloads[];
/* Chooses those of the run's mix, and the share of the operations that each gets. */
void sim_workloads_draw(struct sim *s);
/* Returns workload i of the run, or NULL behind the last. */
const struct sim_workload *sim_workload_at(const struct sim *s, uint32_t i);
/* These make the clusters that workload_pressure and workload_shares measure. */
void measuring_options(struct sim *s, uint32_t nodes, uint32_t replicas);
void pressure_options(struct sim *s);
void shares_options(struct sim *s);
/* Not 0: the cluster has so many nodes, in five datacenters of three racks. */
extern uint32_t sim_large;
/* Returns the index of the node at that address. */
static inline int sim_node_at(struct address a)
{
    return (a.ip[1] << 8 | a.ip[3]) - 1;
}

/* Appends to the statement. */
void sim_op_say(struct sim_op *op, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* True if the answer has a further page, from which the operation is then to go on. */
bool sim_op_has_page(struct sim_op *op, const struct sim_answer *a);
/* Returns a timestamp for a write: the true time, and later than all that it has returned. */
int64_t sim_timestamp_us(struct sim *s);
void sim_op_bytes(struct sim_op *op, struct bytes v);
void sim_op_int(struct sim_op *op, int32_t v);
void sim_op_bigint(struct sim_op *op, int64_t v);
void sim_op_text(struct sim_op *op, const char *v);
/* Declares that the operation reads or writes this partition. Each workload numbers its own
 * partitions, and numbers that are equal modulo SIM_PARTITIONS count as one. Only operations that
 * can run Paxos rounds need this. Without it, contention never excuses a timeout. */
void sim_op_partition(struct sim_op *op, int64_t number);
/* Sets is_write, and draws the level: strong or (sometimes) not. */
void sim_op_levels(struct sim *s, struct sim_op *op, bool write);

/* A client's connection for DynamoDB's API: see sim_http.h. */
struct sim_http {
    struct sim_conn *conn; /* NULL: it has none */
    struct buf in;
    uint64_t requests;
    bool is_waiting;
    /* The health checks whose responses come before and after the one that it waits for. */
    uint32_t checks_before, checks_after;
};
struct sim_client {
    struct sim *sim;
    uint32_t index;
    uint32_t life; /* counts connections */
    struct sim_conn *conn;
    struct connection *cql;
    struct sim_http http;
    uint32_t node;
    bool busy, in_cql; /* an op is under way; a call of connection.h is */
    bool preparing;
    uint64_t tag;
    struct sim_op op;
    struct arena arena, ids;
    struct map prepared; /* text → id, of this connection */
};
void sim_clients_start(struct sim *s);
/* sim_http.c: sends an operation's text on a connection of its own, and runs the simulation until
 * it is answered. Returns the status, and appends the body. It must not be called from an event. */
long sim_http_call(struct sim_node *n, const char *text, struct buf *body_out);
/* Gives the client the answer to its operation. */
void sim_client_take(struct sim_client *c, const struct sim_answer *a);
/* workload_access.c: whose name and password a new connection gives, and what came of it. */
void access_log_in(struct sim_client *c, struct connection_options *o);
/* Appends a term of type int. If the run has functions, it is computed by a short or long call. */
void functions_say_int(struct sim *s, struct sim_op *op, const char *term);
void access_log_in_as_admin(struct connection_options *o);
/* True if the client logs in with roles that come and go, and takes part in no other workload. */
bool access_has_client(const struct sim_client *c);
void access_logged_in(struct sim_client *c);
/* False: nothing explains why the connection has failed. */
bool access_refused(struct sim_client *c);
const char *access_admin_hash(void);
void sim_clients_free(struct sim *s);
bool sim_clients_are_idle(const struct sim *s);

/* --- The run ---------------------------------------------------------------------------------- */

/* Where each workload keeps what it knows: sim.models[]. */
enum {
    MODEL_TABLES,
    MODEL_CONTENTS,
    MODEL_REGISTERS,
    MODEL_ROWS,
    MODEL_COLLECTIONS,
    MODEL_DDL,
    MODEL_COUNTERS,
    MODEL_CAS,
    MODEL_SIBLINGS,
    MODEL_ONCE,
    MODEL_INDEXES,
    MODEL_LOOKUPS,
    MODEL_SLOPPY,
    MODEL_ACCESS,
    MODEL_PRESSURE,
    MODEL_SHARES,
    MODEL_SPACE,
    MODEL_TRANSACTIONS,
    MODEL_EDGES,
    MODEL_LOGS,
    MODEL_FUNCTIONS,
    MODEL_BACKUPS,
    MODEL_SNAPSHOTS,
    MODEL_VECTORS,
    MODEL_ITEMS,
    MODEL_ITEM_LISTS,
    MODEL_ITEM_RESTORES,
    MODEL_ITEM_STREAMS,
    MODEL_ITEM_TABLES,
    MODEL_ENDED_STREAMS,
    MODEL_QUEUE,
    MODEL_QUERIES,
    MODELS_COUNT,
};

enum sim_phase { SIM_SETUP, SIM_RUN, SIM_HEAL, SIM_VERIFY, SIM_END };
struct sim {
    uint64_t seed;
    struct sim_options options;
    struct prng schedule, network, faults,
        work; /* a stream each, so that one more draw here changes nothing there */
    int64_t now_us;
    uint64_t hash, events_count, events_max;
    bool trace;
    const struct sim_workload *workloads[SIM_WORKLOADS_MAX];
    uint32_t shares[SIM_WORKLOADS_MAX], workloads_count;
    int64_t timestamp_us; /* the last of sim_timestamp_us() */
    /* By workload and partition: until when nodes may work on operations that have ended. */
    int64_t partition_busy_until[SIM_WORKLOADS_MAX][SIM_PARTITIONS];
    /* Somebody has asked for other replication, or other votes. */
    bool replication_is_altered;
    struct sim_node *clone;  /* while one runs; other faults wait for it */
    struct sim_flood *flood; /* sim_overload.c */
    struct sim_event *heap;
    size_t heap_count, heap_cap;
    uint64_t order;
    struct sim_node nodes[SIM_NODES_MAX];
    struct sim_client clients[SIM_CLIENTS_MAX];
    struct sim_conn *conns;
    struct sim_link *gone_links; /* freed at the end: events may know them */
    uint64_t partitions;         /* so far: the newest one's mending counts */
    bool cut[SIM_NODES_MAX][SIM_NODES_MAX];
    enum sim_phase phase;
    uint32_t script_workload, script_at; /* set-up and verification: which statement is next */
    bool verification_waits;             /* for a command of an operator */
    uint32_t operations_left;
    int64_t last_operation_us; /* when the latest operation of the load began */
    int64_t aged_us;           /* by which all wall clocks have leapt: see sim_fault_clock.c */
    int64_t run_began_us, healed_us, gone_us;
    int64_t lacked_us; /* when a node was last seen to lack the data of a damaged or lost file */
    int64_t lost_us;   /* when a node died for good, or with a file of its own */
    int64_t lost_before_us;  /* likewise, the time before */
    struct sim_node *died;   /* at lost_us; NULL: it was a file */
    struct sim_node *doomed; /* sim_member.c: who dies with its next batch, and since when */
    int64_t doomed_us;
    struct sim_node *left_out; /* sim_member.c: who is away, since when, and how many had gone */
    int64_t left_out_us;
    uint64_t left_out_gone;
    bool left_out_is_back;
    uint32_t nodes_made; /* options.nodes_count at the beginning, and clones */
    struct sim_repair *repairs;
    struct schema *schema; /* with the oracle */
    struct sim_ring ring;
    uint32_t move_step; /* sim_move.c */
    uint32_t stage;     /* of sim_conspire() */
    int64_t stage_at;
    uint64_t move_lives;
    int64_t move_at;
    int64_t moved_us; /* when the last move ended */
    struct uuid cluster_id;
    struct address seeds[2];
    bool holds_formats;  /* nodes that start with the new program get hold_new_formats */
    bool stalls_backups; /* a backup that begins waits for its location */
    bool stalls_repairs; /* nodes cannot start repairs or streaming by themselves */
    void *models[MODELS_COUNT];
    struct sim_command nodetools[SIM_NODETOOLS];
    /* For the summary: what happened at all. */
    struct {
        uint64_t operations, ok, refused, unknown, kills, rows_checked, reads_checked, pages,
            faults, repairs, auto_repairs, leaves_checked, moves, gone, cancels, wrecks, placed;
    } counts;
};

/* sim_files.c: creates the run's directory and enters it; leaves and removes it; removes that of a
 * process that has ended. */
void sim_files_begin(void);
void sim_files_end(void);
void sim_files_remove(pid_t pid);
/* The location of the run's backups. It must be absolute, and the same in every process. */
#define SIM_BACKUPS "/proc/self/cwd/backups"

/* The whole of one seed; exits the process with a message when a check fails. Returns the hash of
 * its trace. */
uint64_t sim_run(uint64_t seed, const struct mix_wish *wish, bool trace, struct sim *s);
/* Runs the next event, and the checks that are due after it. */
void sim_step(struct sim *s);
void sim_options_draw(struct sim *s, const struct mix_wish *wish);
/* Slows the clients down until the safety phase takes about that long. */
void sim_options_last(struct sim_options *o, int64_t us);
_Noreturn void sim_fail(struct sim *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void sim_trace(struct sim *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* With --messages: the node whose turn it is gives its lane a request or a reply. */
extern bool sim_traces_messages;
void sim_trace_message(const struct message *m);
void sim_hash_bytes(struct sim *s, struct bytes b);
static inline void sim_hash_u64(struct sim *s, uint64_t x)
{
    s->hash = (s->hash ^ x) * 0x9e3779b97f4a7c15;
    s->hash ^= s->hash >> 29;
}

/* True if the run has any of these features. */
static inline bool sim_has(const struct sim *s, mix_set features)
{
    return (s->options.mix & features) != 0;
}

/* True if what a strong read saw, later ones see: reads overlap each other, and repair replicas. */
static inline bool sim_is_monotonic(const struct sim_options *o)
{
    return o->read_repair && (o->read_level == CL_QUORUM || o->read_level == CL_ALL ||
                              (o->read_level == CL_LOCAL_QUORUM && o->clients_in_one_dc));
}

/* True if the verification must see what one replica alone has acknowledged, which was asked for
 * then. It is lost with a replica's file, or with the node: hints may not have brought it to the
 * others yet, or have expired. */
static inline bool sim_keeps_weak(const struct sim *s, int64_t start_us)
{
    return start_us > s->lost_us;
}

/* Notes that a node has died for good, or has lost a file. NULL: any node may have lost data. */
static inline void sim_note_loss(struct sim *s, struct sim_node *n, bool has_died)
{
    s->lost_before_us = s->lost_us;
    s->lost_us = s->now_us;
    s->died = has_died ? n : NULL;
    for (uint32_t i = 0; i < s->nodes_made; i++)
        if (n == NULL || n->index == i)
            s->nodes[i].lost_us = s->now_us;
}

/* True if one of these nodes, given as bits, has lost nothing since that time. */
static inline bool sim_one_has_kept(const struct sim *s, uint32_t nodes, int64_t since_us)
{
    for (uint32_t i = 0; i < SIM_NODES_FEW; i++)
        if ((nodes >> i & 1) && s->nodes[i].lost_us < since_us)
            return true;
    return false;
}

/* True if the verification must see all of a logged batch or nothing, whatever its level: it
 * outlives its coordinator, not each loss. */
static inline bool sim_keeps_batch(const struct sim *s, int64_t start_us, uint32_t coordinator)
{
    return sim_keeps_weak(s, start_us) ||
           (start_us > s->lost_before_us && s->died && s->died->index == coordinator);
}

/* Uniform in [a, b]. */
static inline int64_t sim_between(struct prng *r, int64_t a, int64_t b)
{
    return a + (int64_t)prng_below(r, (uint64_t)(b - a) + 1);
}
static inline bool sim_chance(struct prng *r, uint32_t percent)
{
    return prng_below(r, 100) < percent;
}
static inline void sim_in(struct sim *s, int64_t us, sim_action *run, void *ctx, uint64_t n)
{
    sim_at(s, s->now_us + us, run, ctx, n);
}

/* Returns the keyspace for a repair, a maintenance command or a change of replication. */
static inline const char *sim_draw_keyspace(struct sim *s)
{
    return sim_has(s, MIX(DYNAMODB)) && sim_chance(&s->faults, 50) ? "dynamodb" : "ks";
}

/* workload_backups.c: true until its operator has restored the last backup. */
bool sim_backups_are_busy(struct sim *s);
/* workload_item_restores.c: likewise. */
bool sim_item_restores_are_busy(struct sim *s);
/* workload_snapshots.c: true while its operator is taking a snapshot. */
bool sim_snapshots_are_busy(struct sim *s);

/* workload_transactions.c: describes something that a transaction has left unfinished on the shard,
 * or returns NULL. */
const char *sim_transaction_leftover(struct sim_node *n, const struct shard *shard);
/* Fails if any shard has one. */
void sim_check_leftovers(struct sim *s);

/* workload_repair.c */
void sim_repairs_start(struct sim *s);
/* Returns how long clients are still to rest, so that Paxos floors can pass their partitions. */
int64_t sim_lull_us(const struct sim *s);
/* Repairs everything from every node, until nothing differs; then goes on. */
void sim_repair_all(struct sim *s, sim_action *then);
void sim_repairs_free(struct sim *s);

/* Somebody was told that what was deleted may come back: a node started that had been away for too
 * long. */
bool sim_was_warned(const struct sim *s);
/* All nodes are members, know of each other and think each other alive. */
bool sim_cluster_is_whole(const struct sim *s);
/* True if all nodes are well, and none has hints, logged batches, unfinished transactions or
 * background work that could still change a replica. */
bool sim_cluster_has_settled(struct sim *s);
/* True if a running node holds a hint or a logged batch. */
bool sim_has_hints_or_batches(const struct sim *s);

/* --- Liveness: check_liveness.c --- */

/* A fault troubles the node, or all, from now on for so long. */
void sim_trouble(struct sim_node *n, int64_t us);
void sim_trouble_all(struct sim *s, int64_t us);
/* True if the node's last fault ended at least SIM_CALM_US before that time. */
bool sim_is_calm_since(const struct sim_node *n, int64_t since_us);
/* True if all nodes are well for the operation, which has just ended. */
bool sim_is_calm(const struct sim *s, const struct sim_op *op);
/* Returns how many reads that n has coordinated since its start found replicas out of sync. */
uint64_t sim_mismatches(const struct sim_node *n);
/* Returns the last epoch in which n has seen a table become outdated (cql/schema/outdated.h), or 0
 * if n is down. */
uint64_t sim_tables_epoch(const struct sim_node *n);
/* True if a level is reached while so many replicas of each datacenter are lacking. */
bool sim_level_is_met(const struct sim_options *o, uint16_t level, uint32_t local_dc,
                      const uint32_t *lacking);
/* Fails unless the answer is a success, or an error that something explains. */
void check_liveness(struct sim *s, const struct sim_op *op, const struct sim_answer *a);

/* check_replication.c */
void check_automatic_replication(struct sim *s);

/* --- Health: check_health.c --- */

/* If requests keep failing as Unavailable, the health of their coordinator must report that. */
void check_health_of_answer(struct sim *s, const struct sim_op *op, const struct sim_answer *a);
/* The health of each node must report the replicas that it knows to have missed writes. */
void check_health_of_replicas(struct sim *s);
/* Runs the healed cluster until all nodes are healthy, and fails if that takes too long. */
void check_health_recovers(struct sim *s);

/* --- Checks of the nodes ---------------------------------------------------------------------- */

/* Memory and queues within their bounds: now and then in each run. */
void check_bounds(struct sim *s);
/* Fails if the thread has work that its timer does not cover. Call it when turn_end() has returned
 * true. */
void check_deadlines(const struct sim_thread *t);
/* Forgets the votes of the previous run. */
void check_invariants_begin(void);
/* All nodes are members, and nobody joins any more. */
void check_members(struct sim *s);
/* All others have that node as up, and as stuck. */
void check_stuck(struct sim *s, const struct sim_node *n);
/* No other has that node as up. */
void check_unreached(struct sim *s, const struct sim_node *n);
/* The node's time is as right as clocks are that have not stepped. */
void check_time(struct sim *s, const struct sim_node *n);
/* Nobody has any node as slow or stuck. */
void check_well(struct sim *s);
/* All nodes and shards have one schema; after quiet. */
void check_schema_agreement(struct sim *s);
/* The replicas of each key hold the same, but for what one of them may have purged. */
enum sim_mending { BY_HINTS, BY_READS, BY_REPAIR }; /* what has seen to that */
void check_convergence(struct sim *s, enum sim_mending by);
/* Likewise of one table, all of which has been read at ALL. */
void check_convergence_of(struct sim *s, const char *table);
/* check_directories.c: no replica may have a row of ks.lookups without its pointers. */
void check_directories(struct sim *s);
/* True if each view has the one directory that it is to have, or none. */
bool sim_directories_are_ready(const struct sim *s);
/* workload_item_tables.c: checks its tables, if the view is the newest so far. */
void check_item_tables(struct sim *s, const struct view *v);
/* workload_ended_streams.c: notes the state of its table, likewise. */
void see_ended_streams(struct sim *s, const struct view *v);
/* True of a write of that workload unless one stream has been enabled since before it began. */
bool ended_streams_in_doubt(const struct sim *s, const struct sim_op *op);
/* Each shard's hash trees are those of what it stores. */
void check_trees(struct sim *s);

/* --- Planted bugs ----------------------------------------------------------------------------- */

enum plant {
#define X(name, ...) PLANT_##name,
#include "tests/sim/plants.def"
#undef X
    PLANT_COUNT
};
bool plant_is(enum plant bug);
/* True if the run is made for one that looks for this bug, or for any. */
bool plant_is_sought(enum plant bug);
bool plant_is_any(void);
/* plant_item_tables.c: returns the table of tokens if its options alone would bar a start. */
const struct table *plant_stale_tokens(const struct schema *s, int64_t alive_s, int64_t now_s);
void plant_counter_reply(struct message *m);
/* plant_queries.c: removes the denied rows from the index's list that begins at `begin`. */
void plant_drop_denied(struct buf *out, size_t begin);
/* Bugs and sought situations that would seldom show are looked for where they can. */
void plant_options(struct sim_options *o);
/* The digest of an answer that no planted bug has touched, for checks, but for what may be purged.
 * out: DIGEST_BYTES. */
err_t sim_true_digest(struct bytes result, int64_t horizon_s, struct bucket_rule buckets,
                      uint8_t *out) MUST_USE;
/* Whose replicas a request has found for a token, for bugs that look at them later. */
struct replicas;
void plant_note_replicas(struct token token, const struct replicas *all);
/* So late is it, for bugs that look at the clock. */
void plant_time(int64_t wall_s);
/* Plants the bug of that name for all runs of this process; false when there is none. harmless: the
 * runs are as for the bug, but without it. The wish gets the features that show it. */
bool plant_set(const char *name, bool harmless, struct mix_wish *wish);
const char *plant_name(uint32_t i); /* NULL behind the last */

#endif
