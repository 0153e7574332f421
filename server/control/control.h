/* The node's control endpoint (ENDPOINT_CONTROL): what the node has to do with its cluster. On a
 * thread of its own, so that no scan makes it miss a heartbeat.
 *
 *   gossip ──up, down, addresses──▶             ┌▶ every shard
 *                                    view ──VERB_VIEW
 *   metadata log ──members, schema──▶           └▶ every lane
 *
 * It runs the two machines of server/cluster, makes a new view when either has news, and gives it
 * to all shards and lanes; one view is on its way at a time. A client's schema change (VERB_CHANGE)
 * is proposed to the log, and answered when this node's shards serve it and every live member says
 * so too (within a limit), so that whoever is asked next, anywhere, knows the table.
 *
 * Start: a directory that knows no cluster founds one when this node is the first of its seeds,
 * else joins. Clients are taken once this node is a member and has seen what its
 * living peers serve. */
#ifndef SERVER_CONTROL_CONTROL_H
#define SERVER_CONTROL_CONTROL_H

#include "cql/base/list.h"
#include "server/cluster/gossip/gossip.h"
#include "server/cluster/metadata/metadata.h"
#include "server/control/common_time.h"
#include "server/control/node_events.h"
#include "server/control/pulse.h"
#include "server/shard/admin_expiry.h"
#include "server/shard/node.h"

/* How a node takes others, and dials them. */
enum internode_trust {
    INTERNODE_OPEN,   /* without TLS, as it has no key */
    INTERNODE_EITHER, /* with or without; it dials by TLS first */
    INTERNODE_CLOSED, /* by TLS only, and who proves to have the key */
};
/* What the node's state has once all members had a key. */
#define CONTROL_TRUST_KEY "internode/closed"
/* The node's state has the cluster's name under this key if the directory is of a clone. */
#define CONTROL_CLONE_KEY "control/clone"

/* The role that is made if the cluster has none, with its password in clear or hashed. */
struct first_superuser {
    struct bytes name, password, hash;
};

struct control_options {
    const struct node *node;
    /* They live as long as control. A node without seeds is alone, unless it lacks some: the names
     * of further seeds have no address yet. */
    const struct address *seeds;
    size_t seeds_count;
    bool lacks_seeds;
    /* Where this node listens, if that is not where others know it; else none. */
    struct address private_address;
    /* Unless it is NULL, it is told at which private address a node of this datacenter is reached
     * that is known by another one. `at` is none if there is no such address. */
    void (*note_route)(void *ctx, struct address known, struct address at);
    void *route_ctx;
    bool ignores_missed_writes;
    /* hold_new_formats. */
    bool holds_features;
    /* auto_snapshot. The driver must then run the admin interface, which takes the snapshots. */
    bool takes_snapshots;
    /* The node wants so many tokens. The cluster chooses them, unless initial_tokens are given, for
     * the replication factor local_factor (allocate_tokens_for_local_replication_factor). */
    uint32_t num_tokens, local_factor;
    const struct token *initial_tokens;
    uint32_t initial_tokens_count;
    /* The dead member whose place this node takes when it first joins. */
    struct replaced replaces;
    /* create_cluster is false. */
    bool never_founds;
    /* clone_as: a directory of a cluster with another name than the node's is made a clone. */
    bool clones;
    /* user_defined_functions_enabled. */
    bool functions_enabled;
    /* materialized_views_enabled. */
    bool views_enabled;
    /* dynamic_data_masking_enabled: masks may be created. */
    bool masks_enabled;
    /* Changes of membership go on without a member that has been down for so long; 0: 30 s. */
    int64_t pass_over_us;
    /* cdc_generation_delay. */
    int64_t generation_delay_us;
    /* The threads get pulses. Without them the node knows of no trouble of theirs. */
    bool sends_pulses;
    /* Free on the disk at the start, for who lets this node join. 0: not known. */
    uint64_t free_bytes;
    /* Drawn at each start, for secrets that control makes. */
    uint8_t secret[32];
    /* The failure detector's: phi_convict_threshold. */
    double phi_threshold;
    /* What CREATE INDEX makes without USING; NULL: what Cassandra does by default. */
    const char *index_class;
    /* False, beside an index_class: a statement must say what it wants. */
    bool index_class_optional;
    bool sasi_enabled;

    /* At the start, and whether EITHER becomes CLOSED when all members have the key. */
    enum internode_trust trust;
    bool trust_settles;
    /* Nodes that show the same key have the same; 0: there is none. */
    uint32_t key_mark;
    /* For a node whose clients must log in. A null name: none is made. */
    struct first_superuser superuser;
    /* Unless it is NULL, it is called once at the start with what the directory knows of the
     * cluster, which may be NULL. It may set the superuser, or refuse the start. */
    err_t (*check_access)(void *ctx, const struct metadata_state *state,
                          struct first_superuser *out, struct fail *fail);
    void *access_ctx;

    /* boot.c sets these. */
    /* Gossip's: above that of the node's last start. */
    uint32_t generation;
    int64_t gossip_interval_us;
    /* The number of the node's lanes. Control's own is the last. */
    uint16_t lanes;
    uint64_t seed;
    /* Keep what control must know at the next start. A value is durable when persist() returns;
     * load() gives it in the arena, or BYTES_NULL. */
    err_t (*persist)(void *ctx, struct bytes key, struct bytes value);
    err_t (*load)(void *ctx, struct bytes key, struct arena *a, struct bytes *value);
    /* As metadata_options has it; may be NULL. */
    err_t (*keep_features)(void *ctx, uint32_t features);
    void *ctx;
};

/* True if a new node founds a cluster when it is the first seed. */
static inline bool control_may_found(const struct control_options *o)
{
    return !o->never_founds && !replaced_is_any(&o->replaces);
}

struct control;

/* Returns the memory for control_init(). */
struct control *control_new(void);
/* Opens what the directory knows of the cluster, and founds one at once if this node is to. Shards
 * and lanes start with control_view(). schema is that of a directory made before there was a
 * metadata log, else NULL; a reference is taken. */
err_t control_init(struct control *c, const struct control_options *o, struct schema *schema,
                   struct now now, struct fail *fail) MUST_USE;
/* Frees control, which may be NULL, also after control_init() has failed. Nothing may be lent out
 * any more. */
void control_free(struct control *c);
/* Is told that the node can talk to others from now on. Its wait for their answers counts from
 * here, however long the replay of the commit log took. */
void control_go_online(struct control *c, struct now now);
/* True while the cluster lacks features that this program assumes: see control_floor.c. If that is
 * so after control_init(), the driver runs only control and its lane until it ends. It then boots
 * the shards, and calls control_go_online(). */
bool control_awaits_floor(const struct control *c);
/* True until all that is over. Control sends nothing to other endpoints meanwhile. */
bool control_is_confined(const struct control *c);
/* True if the node is this one, or if it is running a program that knows the features in force. */
bool control_is_up(const struct control *c, const struct uuid *host_id);
/* Takes a request to ENDPOINT_CONTROL, or the reply to one of control's own. */
void control_message(struct control *c, struct now now, struct message *m);
/* Is told that control's lane could not connect to that address; is_refused: nobody listens. */
void control_unreached(struct control *c, struct now now, struct address peer, bool is_refused);
/* Is told that it could, and who has answered. */
void control_reached(struct control *c, struct now now, struct address peer,
                     const struct uuid *host_id);
/* Is told, before control_unreached(), that a process with this node's host id answers there. */
void control_twin(struct control *c, struct now now, struct address peer);
/* Adds to counts[i] how many living nodes, this one among them, hear of member i of the view and
 * cannot connect to it. */
void control_count_unreached(const struct control *c, uint32_t *counts);
/* Is told of a handshake with a node of another cluster of the same name. */
void control_elsewhere(struct control *c, struct now now, const struct elsewhere *e);
/* Appends the addresses of some such nodes that were met lately, with commas between them. */
void control_put_strangers(const struct control *c, struct buf *out);
/* True if this node's cluster was founded beside an existing one. The driver then closes the port
 * for clients for good. */
bool control_is_superseded(const struct control *c);
/* Returns the member of the existing cluster that has shown it. */
struct address control_superseded_by(const struct control *c);
/* Is told what the names of the seeds stand for now; see control_options. The list is copied. An
 * empty one leaves the seeds as they are. */
void control_set_seeds(struct control *c, struct now now, const struct address *seeds, size_t count,
                       bool lacks_some);
/* Counts the other members that are up, and those that are down. */
struct control_peers_count {
    uint32_t up, down;
};
struct control_peers_count control_count_peers(const struct control *c);
/* Returns the version of a node's program, which is empty if gossip has not heard of the node. It
 * is valid until gossip's next message. */
struct bytes control_version_of(const struct control *c, const struct uuid *host_id);
/* Does what is due by now. */
void control_tick(struct control *c, struct now now);
/* Returns when control_tick() must be called at the latest. */
struct mono_us control_deadline(const struct control *c);
/* Looks at the system's clocks, and decides the offset of control_time(). It is called at the end
 * of each turn, before the driver lets clients in. */
void control_see_clocks(struct control *c, struct now system);
/* Finds what a node, which may be this one, says of its troubles; none if it is down. A node with a
 * loop that is stuck gets no new views, but knows this. */
void control_troubles_of(const struct control *c, const struct uuid *host_id, struct troubles *out);
/* Returns a new reference to what gossip knows: {"nodes": [{"address": "ip:port", "host_id", "up",
 * "generation", "heartbeat", "values": [{"name", "version", "value"}]}]}. */
struct json_t;
struct json_t *control_gossip_json(const struct control *c, struct now now);
/* Returns a member (with only_up one that is up) whose trust is below `least`, or NULL. */
const struct metadata_member *control_least_trusted(const struct control *c, bool only_up,
                                                    enum internode_trust least);
/* Returns the epoch that a member says it serves, or 0 before it has said any. */
uint64_t control_peer_epoch(const struct control *c, const struct uuid *host_id);
/* What a member says of its part of the present step of a change: how many tables of ranges it is
 * to get, how many it has, and the bytes so far. False: it has not said anything. */
struct control_progress {
    uint32_t files, files_done;
    uint64_t bytes;
};
bool control_progress(const struct control *c, const struct uuid *host_id,
                      struct control_progress *out);
/* True if that change, be it the only one, would wait for a member, which is written to *out
 * without its strings. */
bool control_waits_for(struct control *c, const struct change *x, struct member *out);
/* Begins metadata_recover(). The outcome is in control_recovered() once its count has moved. */
void control_recover(struct control *c, struct now now, bool force);
/* Begins metadata_propose_asked(). The outcome is in control_asked() once its count has moved. */
void control_ask(struct control *c, struct now now, enum metadata_kind kind,
                 const struct change *x);
/* Likewise begins metadata_propose_backup(). */
void control_ask_backup(struct control *c, struct now now, struct bytes setting);
/* Begins a change of the schema, with the owner's rights. The outcome is told as that of
 * control_ask(). False: nothing was begun, as another one is under way. */
bool control_ask_statement(struct control *c, struct now now, struct bytes text);
/* Counts the commands that change this node's rows without pointers. While any runs, the node does
 * not release the directories that it holds (cql/schema/directory.h). */
void control_hold_directories(struct control *c, bool begins);
/* Tells them and this node's clients how full its disk is. */
void control_tell_disk(struct control *c, enum disk_usage usage);
/* Tells the peers how much this node stores, and how much is free on its disk; 0: not known. */
void control_tell_room(struct control *c, uint64_t stored_bytes, uint64_t free_bytes);
/* Tells the peers, which tell their clients, that this node's port for clients is open, or is about
 * to be closed. */
void control_serve(struct control *c, struct now now, bool open);
/* Tells the peers that this node goes. */
void control_shut_down(struct control *c, struct now now);

/* --- The life cycle: control_stage.c has the transitions -------------------------------------- */

enum control_stage {
    STAGE_STARTING,     /* it joins its cluster, or catches up with it */
    STAGE_LEFT_EARLIER, /* it has found at its start that it was decommissioned, and must stop */
    STAGE_READY,        /* it may take clients */
    STAGE_RUNNING,      /* the driver has been told so */
    STAGE_DEPARTING,    /* it is no member any more, and waits for the others to know that */
    STAGE_LEFT,         /* it takes part in nothing any more */
    CONTROL_STAGES
};
enum control_stage control_stage(const struct control *c);
/* True from STAGE_READY on. */
bool control_is_ready(const struct control *c);
bool control_has_left(const struct control *c);
/* Returns true once, when the node has become ready. The driver then opens its port for clients,
 * and calls control_serve(). */
bool control_begin_running(struct control *c) MUST_USE;

/* The reasons for not taking clients, as bits. For the last one, the driver closes the port and
 * lets its clients go. */
enum client_refusal {
    REFUSAL_CLOSED = 1,  /* its port for clients is closed: control_serve() */
    REFUSAL_STUCK = 2,   /* it serves clients, but says that it does not: pulses_repel() */
    REFUSAL_LEAVING = 4, /* it is about to leave; this ends if the change is given up */
};
/* True if any of these reasons holds. */
bool control_refuses(const struct control *c, uint32_t reasons);
bool control_takes_clients(const struct control *c);
/* True if it takes clients and reaches its cluster. Load balancers are told this on all ports. */
bool control_is_serving(const struct control *c);
/* Aborts if an invariant of control or of its metadata voter is violated. For tests, between two
 * events. */
void control_check_invariants(const struct control *c);

/* --- What other folders may see, and set ------------------------------------------------------ */

/* How many requests of one kind have ended, and how the last one did. */
struct control_outcome {
    uint32_t count;
    err_t err;
    struct buf text;
};

/* A borrowed reference to the view that shards and lanes have, or are being given. */
struct view *control_view(const struct control *c);
/* All shards and lanes have this epoch. */
uint64_t control_served_epoch(const struct control *c);
const struct control_options *control_options(const struct control *c);
struct gossip *control_gossip(const struct control *c);
struct metadata *control_metadata(const struct control *c);
const struct pulses *control_pulses(const struct control *c);
/* The driver gives all machines the monotonic clock plus its offset_us as their wall clock. */
const struct common_time *control_time(const struct control *c);
/* True if nothing may be deleted by this node's time: see struct view_changes. */
bool control_time_is_unsure(const struct control *c);
/* True if clients must log in, and this node may have missed a change of the roles while it was
 * down. It ends when the node has all that another member has, or with control_accept_roles(). */
bool control_roles_are_unsure(const struct control *c);
void control_accept_roles(struct control *c, struct now now);
/* The driver goes by it from its next turn on. */
enum internode_trust control_trust(const struct control *c);
/* Why the node cannot be a member, or nothing. The driver then stops the node. */
struct bytes control_failure(const struct control *c) PURE;
/* The mark of METADATA_ROLLED_BACK if that is the failure, else 0. */
uint64_t control_rolled_back_mark(const struct control *c);
/* The outcomes of control_ask() and the like, and of control_recover(). */
const struct control_outcome *control_asked(const struct control *c);
const struct control_outcome *control_recovered(const struct control *c);
/* Returns since when a member may lack writes that have no hints, or 0. Unlike the view, it
 * includes what this node has not been able to tell the member yet. */
int64_t control_missed_since_s(const struct control *c, const struct member *m);
/* Returns what this node has found in its data of a table that is in the stage TTL_AWAITS_BOUND.
 * *row_out names a row without a TTL, or is empty. */
enum expiry_wait control_expiry_wait(const struct control *c, const struct table *t,
                                     const char **row_out);
/* The messages that the driver has to carry. */
struct message_queue *control_out(struct control *c);
/* The node's events. The driver drains them into the server log. */
struct node_events *control_node_events(struct control *c);
void control_log(struct control *c, enum event_kind kind, enum event_level level, const char *fmt,
                 ...) __attribute__((format(printf, 4, 5)));
/* True unless this is the first start at which the node is in a cluster. */
bool control_has_restarted(const struct control *c);
/* True once a member that seems down is not just one that has yet to answer this node. */
bool control_knows_liveness(const struct control *c);
/* Random numbers for all that runs on control's thread. */
struct prng *control_random(struct control *c);
/* True if no view and no schema change is under way. */
bool control_is_idle(const struct control *c);
/* True if the change of membership goes on without some members, by the decision of this node. */
bool control_passes_members_over(const struct control *c);

/* The functions may be NULL. */
struct control_listener {
    /* Is asked before a DROP or TRUNCATE is proposed that would turn `was` into `is`. If it returns
     * true, the change waits for a later call of control_loss_checked(). */
    bool (*check_loss)(void *ctx, struct now now, const struct schema *was, const struct schema *is,
                       struct message_change *m);
    /* Returns the reply to ADMIN_SNAPSHOTS (server/shard/admin_snapshots.h). */
    struct bytes (*snapshots)(void *ctx, struct arena *a);
    /* Returns the reply to ADMIN_RECOVERY (server/shard/admin_recovery.h). */
    struct bytes (*recovery)(void *ctx, struct now now, struct arena *a);
    void *ctx;
};
void control_set_listener(struct control *c, struct control_listener listener);
/* Goes on with the change if `obstacle` is NULL, and otherwise refuses it with that text. */
void control_loss_checked(struct control *c, struct now now, struct message_change *m,
                          const char *obstacle);
/* Says how many tables this node's complete automatic snapshots keep. They take the room of new
 * ones. */
void control_set_kept_tables(struct control *c, size_t count);
void control_set_truncate_timeout(struct control *c, int64_t us);

#endif
