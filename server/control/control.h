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
 * else joins. Clients are taken (control.ready) once this node is a member and has seen what its
 * living peers serve. */
#ifndef SERVER_CONTROL_CONTROL_H
#define SERVER_CONTROL_CONTROL_H

#include "cql/base/list.h"
#include "server/cluster/gossip/gossip.h"
#include "server/cluster/metadata/metadata.h"
#include "server/control/common_time.h"
#include "server/control/pulse.h"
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
    /* hold_new_formats. */
    bool holds_features;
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
    /* dynamic_data_masking_enabled. */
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
    /* Clients must log in: the superuser to be made if there is no role, with its password in clear
     * or hashed. A null name: none is made. */
    struct bytes superuser_name, superuser_password, superuser_hash;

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

struct control_change;
enum { CONTROL_HEARD_MAX = 16, CONTROL_STRANGERS_MAX = 4 };

/* A node of another cluster of the same name, and when it was last met. */
struct control_stranger {
    struct address address;
    struct mono_us met;
};

/* Where a member was last. */
struct control_peer {
    struct uuid host_id;
    struct address internode, native;
    member_number number; /* as it was looked up last */
};

struct control {
    const struct node *node;
    struct control_options options;
    struct gossip *gossip;
    struct metadata *metadata;
    /* A reference to the view that shards and lanes have, or are being given. */
    struct view *view;
    struct message_queue out;
    /* Clients may be taken; the driver notes in ready_told that it has heard so. */
    bool ready, ready_told;
    /* Clients are taken: see control_serve(). */
    bool serves;
    /* Something has changed since the view was made. */
    bool view_is_old;
    /* The nodes of which gossip has had news since. If they are more, all count as such. */
    struct uuid heard[CONTROL_HEARD_MAX];
    uint32_t heard_count;
    /* Not 0: it will be old then: see control_view_by(). */
    struct mono_us view_due;
    /* So many receivers of the view have not taken it over. */
    uint32_t pending;
    struct message_view *messages;
    struct view_event *events;
    uint32_t events_count, events_cap;
    /* A reference to the view before, as events name things of it. */
    struct view *told;
    /* All shards and lanes have this epoch. */
    uint64_t served_epoch;
    struct uuid announced_schema;
    /* The version of the schema that older programs compute, and the epoch that it was computed
     * at. */
    struct uuid text_version;
    uint64_t text_epoch;
    /* When control_moves.c looks again, and when it last saw all up that a sync needs. */
    struct mono_us moves_due, moves_could_sync;
    /* When it looks again whether others are ahead; the highest epoch that any has told, and what
     * that was at the last look. */
    struct mono_us behind_due;
    uint64_t heard_epoch, behind_epoch;
    /* When it looks again for changes that can go on without the others. */
    struct mono_us moves_apart;
    /* The look for them that is under way, which takes turns in a large cluster: the queue with
     * those planned that were found, their plan, and how many were looked at; 0: none is. */
    struct {
        struct changes queue;
        struct change_plan plan;
        uint8_t done;
    } apart;
    /* The epoch of the step in which it said for whom it waits. */
    uint64_t moves_waited;
    struct change_passed moves_passed; /* of whom the log was told that they are passed over */
    /* The last step of which shard 0 has done this node's part, and what that has moved. */
    struct {
        uint64_t step_epoch, bytes;
    } moved;
    /* So many shards have handed over, in that step, what a node that leaves keeps for others. */
    uint64_t handed_epoch;
    uint32_t handed_shards;
    /* This node is about to leave: the driver lets its clients go. Back to false: it takes them
     * again. */
    bool lets_go;
    /* Not 0: it is no member any more, and waits until then at most for the others to know. */
    struct mono_us farewell_by;
    /* It has left, and takes part in nothing any more. */
    bool left;
    /* How often a control_ask() was over, and the last outcome. */
    uint32_t asked;
    err_t asked_err;
    struct buf asked_text;
    struct own_change *statement; /* of control_ask_statement(), while it is under way */
    /* What each shard has said with VERB_KEEPS; NULL until one has. */
    struct message_keeps *keeps;
    /* … and with VERB_LACKS. */
    uint8_t *lacks;
    struct list changes;
    /* Requests about the metadata log that are answered later. */
    struct list answers;
    /* Where members were last, and where the next look begins. */
    struct control_peer *peers;
    uint32_t peers_count, peers_next;
    enum disk_usage disk; /* of this node, as it was told last */
    /* True if they are not on disk yet; and when they may be written next. */
    bool peers_changed;
    struct mono_us peers_due;
    /* The driver gives all machines the monotonic clock plus time.offset_us as their wall clock. */
    struct common_time time;
    struct mono_us time_due; /* when it is judged next */
    struct mono_us started;
    /* True if it was a member before, and may lack what was written since it stopped. */
    bool is_back;
    /* control_identity.c */
    struct {
        struct address stored; /* where the directory says that the node last served; or none */
        bool is_checking;      /* it does not know yet who is at that address, and says nothing */
        bool told_rival;       /* the log has said that it waits for another process to go */
    } identity;
    /* True if it has asked to be let in since this start. */
    bool is_new;
    /* It founds a cluster at that time, unless a seed tells of one; 0: it does not. And which seeds
     * do not run. */
    struct mono_us founds_by;
    uint64_t seeds_refused;
    struct address *new_seeds;   /* the memory of options.seeds after control_set_seeds() */
    struct mono_us silence_told; /* when it last said that no seed answers */
    struct now now;
    struct prng random;
    struct timeuuid_gen timeuuid;
    /* The node's, until nodetool settimeout changes it. */
    int64_t truncate_timeout_us;
    /* Says why the node cannot be a member, in which case the driver stops it. */
    struct buf failed;
    /* That of METADATA_ROLLED_BACK if this is why it failed, else 0. */
    uint64_t rolled_back_mark;
    /* Lines for the log: warnings, and others. The driver empties them. */
    struct buf notes, remarks;
    struct pulses pulses;
    /* This node's troubles as they were told last, when that was, and when each began. */
    struct troubles troubles;
    struct mono_us troubles_told, troubles_began[TROUBLES_COUNT];
    /* It serves clients, but says that it does not: see pulses_repel(). */
    bool repels;
    /* Unless it is NULL, it is told of a new schema before the shards are. If it returns true, they
     * get the schema when control_go_on() is called. */
    bool (*before_schema)(void *ctx, struct now now, struct schema *was, struct schema *is);
    void *before_ctx;
    /* NULL, or it returns the reply to ADMIN_SNAPSHOTS (server/shard/admin_snapshots.h). */
    struct bytes (*snapshots)(void *ctx, struct arena *a);
    /* The epoch of the last schema that it was told of, and whether that is held. */
    uint64_t before_epoch;
    bool held;
    /* The driver goes by it from its next turn on. */
    enum internode_trust trust;
    struct list room_questions; /* control_room.c */
    /* control_elsewhere.c */
    struct {
        struct control_stranger strangers[CONTROL_STRANGERS_MAX];
        struct mono_us seed_since;    /* a seed is of another cluster; 0: none was */
        struct address superseded_by; /* the member that showed it; or none */
    } elsewhere;
    /* The first superuser while it is being made: control_superuser.c. */
    struct own_change *superuser;
    /* How often a control_recover() was over, and the last outcome. */
    uint32_t recoveries;
    err_t recovery_err;
    struct buf recovery_text;
};

/* Opens what the directory knows of the cluster, and founds one at once if this node is to. Shards
 * and lanes start with c->view. schema is that of a directory made before there was a metadata log,
 * else NULL; a reference is taken. */
err_t control_init(struct control *c, const struct control_options *o, struct schema *schema,
                   struct now now, struct fail *fail) MUST_USE;
/* Frees what control has, also after control_init() has failed. Nothing may be lent out any
 * more. */
void control_free(struct control *c);
/* Is told that the node can talk to others from now on. Its wait for their answers counts from
 * here, however long the replay of the commit log took. */
void control_go_online(struct control *c, struct now now);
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
/* True if this node's cluster was founded beside an existing one. The driver then lets the clients
 * go, until the process ends. */
bool control_is_superseded(const struct control *c);
/* Is told what the names of the seeds stand for now; see control_options. The list is copied. An
 * empty one leaves the seeds as they are. */
void control_set_seeds(struct control *c, struct now now, const struct address *seeds, size_t count,
                       bool lacks_some);
static inline bool control_takes_clients(const struct control *c)
{
    return c->ready && c->serves && !c->repels;
}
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
/* Looks at the system's clocks, and decides time.offset_us. It is called at the end of each turn,
 * before the driver lets clients in. */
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
/* Begins metadata_recover(). The outcome is in c->recovery_* once c->recoveries has moved. */
void control_recover(struct control *c, struct now now, bool force);
/* Begins metadata_propose_asked(). The outcome is in c->asked_* once c->asked has moved. */
void control_ask(struct control *c, struct now now, enum metadata_kind kind,
                 const struct change *x);
/* Likewise begins metadata_propose_backup(). */
void control_ask_backup(struct control *c, struct now now, struct bytes setting);
/* Begins a change of the schema, with the owner's rights. The outcome is told as that of
 * control_ask(). False: nothing was begun, as another one is under way. */
bool control_ask_statement(struct control *c, struct now now, struct bytes text);
/* Publishes the schema that before_schema() held. */
void control_go_on(struct control *c, struct now now);
/* Tells them and this node's clients how full its disk is. */
void control_tell_disk(struct control *c, enum disk_usage usage);
/* Tells the peers how much this node stores, and how much is free on its disk; 0: not known. */
void control_tell_room(struct control *c, uint64_t stored_bytes, uint64_t free_bytes);
/* Tells the peers, which tell their clients, that this node's port for clients is open, or is about
 * to be closed. */
void control_serve(struct control *c, struct now now, bool open);
/* Tells the peers that this node goes. */
void control_shut_down(struct control *c, struct now now);

#endif
