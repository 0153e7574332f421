/* Shared by the control*.c files. */
#ifndef SERVER_CONTROL_CONTROL_PRIV_H
#define SERVER_CONTROL_CONTROL_PRIV_H

#include "cql/base/list.h"
#include "cql/schema/expiry.h"
#include "server/control/control_losses.h"
#include "server/message/gather.h"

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

/* control.h describes the fields that have a function there. */
/* The state of control_expiry.c. */
struct control_expiry {
    /* A struct expiry_look for each table that awaits a bound at that epoch. */
    uint64_t epoch;
    struct buf looks;
    /* The shards are asked about this table and leaf. `wait` is what the leaves before it need. */
    struct gather asked;
    size_t at;
    uint32_t leaf;
    enum expiry_wait wait;
    int32_t pause_s;
    struct mono_us review_due, look_due;
    struct own_change *proposal; /* or NULL */
};
struct expiry_look {
    struct uuid table_id;
    uint32_t slot;
    enum expiry_wait wait;
    int64_t expiry_s;
    /* Names a row without a TTL, or is empty. */
    char row[EXPIRY_KEY_BYTES_MAX + 16];
};

/* Something that the first voter looks at from time to time, and mends by a schema change. */
struct review {
    struct mono_us due;
    struct own_change *proposal; /* or NULL */
};

struct control {
    const struct node *node;
    struct control_options options;
    struct gossip *gossip;
    struct metadata *metadata;
    /* A reference to the view that shards and lanes have, or are being given. */
    struct view *view;
    struct message_queue out;
    enum control_stage stage;
    uint32_t refusals; /* of enum client_refusal */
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
    uint64_t served_epoch;
    /* The epoch that all shards have. The one above lags while a snapshot is waited for. */
    uint64_t shown_epoch;
    struct control_expiry expiry;
    struct review replicas, migrations;
    uint64_t migrated_epoch; /* at which no migration had anything to do */
    /* control_floor.c */
    struct {
        struct mono_us due, tell_due;
        uint32_t asked_count; /* asked.count when the last proposal has ended */
        bool was_below, may_propose;
        bool has_no_shards; /* they boot later, with the first view */
    } floor;
    struct uuid announced_schema;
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
    /* The changed_epoch of the queue when it said for whom it waits. */
    uint64_t moves_waited;
    member_number moves_waited_for;
    struct change_passed moves_passed; /* of whom the log was told that they are passed over */
    /* The last step of which shard 0 has done this node's part, and what that has moved. */
    struct {
        uint64_t step_epoch, bytes;
    } moved;
    /* So many shards have handed over, in that step, what a node that leaves keeps for others. */
    uint64_t handed_epoch;
    uint32_t handed_shards;
    /* STAGE_DEPARTING ends then at the latest. */
    struct mono_us farewell_by;
    struct control_outcome asked, recovered;
    struct own_change *statement; /* of control_ask_statement(), while it is under way */
    /* What each shard has said with VERB_KEEPS; NULL until one has. */
    struct message_keeps *keeps;
    /* … and with VERB_LACKS. */
    uint8_t *lacks;
    /* control_missed.c */
    struct {
        struct catch_up own;
        struct missed_list others; /* that their members have yet to take */
        struct missed_list kept;   /* since when this node keeps hints for each member */
        struct buf saved;
        struct mono_us due;
        bool has_news; /* from gossip */
    } missed;
    struct list changes;
    int32_t directory_holds;
    /* Requests about the metadata log that are answered later. */
    struct list answers;
    /* Where members were last, and where the next look begins. */
    struct control_peer *peers;
    uint32_t peers_count, peers_next;
    enum disk_usage disk; /* of this node, as it was told last */
    /* True if they are not on disk yet; and when they may be written next. */
    bool peers_changed;
    struct mono_us peers_due;
    struct common_time time;
    struct mono_us time_due; /* when it is judged next */
    struct mono_us started;
    bool has_restarted;  /* the directory knew its cluster at the start */
    bool knows_liveness; /* see control_knows_liveness() */
    /* True if it was a member before, and may lack what was written since it stopped. */
    bool is_back;
    /* See control_roles_are_unsure(). It stays true once it is. */
    bool trusts_roles;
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
    struct buf failed;
    uint64_t rolled_back_mark;
    struct node_events log;
    /* A bit for each member number: the last event about its liveness said that it is down. */
    uint8_t logged_down[(UINT16_MAX + 1) / 8];
    struct list hint_reports; /* control_hint_log.c */
    struct pulses pulses;
    /* This node's troubles as they were told last, when that was, and when each began. */
    struct troubles troubles;
    struct mono_us troubles_told, troubles_began[TROUBLES_COUNT];
    struct control_listener listener;
    size_t kept_tables_count;
    struct control_losses {
        struct buf told; /* the struct pending_table of the last view, with references */
        /* No attempt has ended for the losses from this epoch on; and those are waited for. */
        uint64_t untried_from, awaited_from;
        struct mono_us wait_ends; /* 0: none is waited for */
        bool holds_view;
        bool has_failed; /* the log has said that losses_prepare_view() fails */
    } losses;
    bool is_shut_down;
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
};

/* The only function that changes the stage. It aborts on a transition that does not exist. */
void control_enter(struct control *c, enum control_stage next);
void control_set_refusal(struct control *c, enum client_refusal reason, bool holds);
/* Notes that a request has ended with that event. */
void control_note_outcome(struct control_outcome *o, const struct metadata_event *e);

/* --- control_change.c: clients' changes to the schema ----------------------------------------- */

void change_begin(struct control *c, struct message_change *m);
/* Returns a fresh time UUID. */
struct uuid change_new_table_id(struct control *c);
/* Returns ERR_INVALID if a node cannot hold all tables of the schema. */
err_t change_check_tables_count(const struct control *c, const struct schema *s,
                                struct fail *fail) MUST_USE;
/* A statement of this node's own. Both messages are from control to itself. */
struct own_change {
    struct arena arena;
    struct message_password password; /* only for the first superuser */
    bool advances_ttl_limits;         /* instead of running a statement */
    struct bytes places;              /* see struct message_change */
    struct message_change change;
};
struct own_change *change_new_own(void);
/* Begins a statement with the owner's rights. The text must live as long as own. */
void change_begin_own(struct control *c, struct own_change *own, struct bytes text,
                      bool about_roles);
/* Frees *own, answered or not, and makes it NULL. It may be NULL already. */
bool change_is_own(const struct own_change *own, const struct message_change *m);
void change_free_own(struct control *c, struct own_change **own);
/* Takes the metadata log's decision on a change. */
void change_outcome(struct control *c, const struct metadata_event *e);
/* Answers the changes that are served everywhere, or whose time is over. Is called when something
 * was published, or heard of the members. */
void changes_settle(struct control *c);
/* Returns how many members other than this one do not say that they serve the epoch; those that are
 * down count where all holders must. It counts no further than to `most`. */
uint32_t changes_missing(const struct control *c, uint64_t epoch, bool all, uint32_t most);
struct mono_us changes_deadline(const struct control *c);

/* --- control_expiry.c: the TTL limits of tables ----------------------------------------------- */

void expiry_tick(struct control *c);
/* Is called with each reply to ADMIN_EXPIRY. */
void expiry_take_answer(struct control *c);
/* Returns the newest schema after the steps that can be taken now, or NULL if there are none. */
struct schema *expiry_advance(struct control *c);
/* Proposes these steps, unless it is doing so already. */
void expiry_propose(struct control *c);
void expiry_free(struct control *c);

/* --- control_replicas.c: keyspaces that follow the members ------------------------------------ */

void replicas_tick(struct control *c);
/* Writes the statement of that change for the state on which it is decided. Returns false if there
 * is nothing to do any more, as after a user's ALTER KEYSPACE. */
bool replicas_make_statement(struct control *c, const struct schema *base);
/* Takes the outcome of that change. */
void replicas_reply(struct control *c);
/* True if a decommission in the datacenter must wait for such a change: an automatic replication
 * has more replicas in force there than nodes will stay, or a keyspace would lose its last one. */
bool replicas_must_fall(const struct control *c, struct bytes dc);

/* --- control_rounds.c: the Paxos tables of keyspaces ------------------------------------------ */

/* Replaces *schema, a reference, if the keyspace has to gain or lose its reserved table there. */
err_t rounds_follow_tables(struct control *c, struct bytes keyspace, struct schema **schema,
                           struct fail *fail) MUST_USE;
/* True while a node that starts should take no clients, because their conditional writes would be
 * refused until the migration below is done. That may be impossible, so the wait has a limit. */
bool rounds_are_awaited(const struct control *c);
/* The migration that gives older keyspaces theirs. */
err_t rounds_reserve_missing(struct control *c, struct schema *base, struct schema **out,
                             struct fail *fail) MUST_USE;

/* --- control_migrations.c: the schema of earlier releases ------------------------------------- */

void migrations_tick(struct control *c);
/* Makes the schema of the next migration. *out is NULL if there is none, or if it fails. */
err_t migrations_make(struct control *c, struct schema *base, struct schema **out,
                      struct fail *fail) MUST_USE;

/* --- control_floor.c: nodes and clusters of older releases ------------------------------------ */

/* Returns how many features a node announces; FEATURE_NONE if it has not been heard. */
uint32_t control_features_of(const struct control *c, const struct uuid *host_id);
/* True if the node is known to lack a feature that is in force, or below the floor. */
bool control_is_too_old(const struct control *c, const struct uuid *host_id);
/* Proposes the floor, or lets this node fail, while it has no state or one below the floor. */
void floor_settle(struct control *c);
void floor_note_reached(struct control *c);

/* --- control_found.c: a node that knows no cluster -------------------------------------------- */

/* has_schema: the directory was made before there was a metadata log. */
err_t found_or_join(struct control *c, bool has_schema, struct fail *fail) MUST_USE;
/* Founds a cluster or joins one, when it is known whether there is one. */
void found_settle(struct control *c);
/* True once a member with a recent program has been heard. An older one would admit this node,
 * which could then not stay. */
bool found_may_ask(const struct control *c);
/* Takes note that nobody listens there. */
void found_refused(struct control *c, struct address peer);
bool found_is_seed(const struct control *c, struct address a);

/* control_elsewhere.c: no node of another cluster is at that address any more. */
void elsewhere_forget(struct control *c, struct address peer);

/* --- control_identity.c: copies of a member's directory --------------------------------------- */

/* Is called when the metadata log is open. Makes the directory a clone if the options say so.
 * ERR_CONFIG with a message: the directory is known to be a copy, or cannot be cloned. */
err_t identity_load(struct control *c, struct fail *fail) MUST_USE;
/* Dials the node's former address while it is not known who is there. */
void identity_tick(struct control *c);
/* Takes note that dialling an address has had an outcome. */
void identity_dialled(struct control *c, struct address peer);
/* True if no other process is suspected to have this node's host id. Logs it once if one is. */
bool identity_is_settled(struct control *c);
/* Writes down the node's address, as it is about to serve there. */
void identity_keep(struct control *c);
/* Takes a GOSSIP_CONFLICT. */
void identity_conflict(struct control *c, const struct gossip_event *e);

/* --- The other files -------------------------------------------------------------------------- */

/* True if that is this node's host id. */
bool control_is_self(const struct control *c, const struct uuid *host_id);

/* True if the cluster has more than MEMBERS_FEW members. */
bool control_is_large(const struct control *c);

/* Returns a new VERB_GOSSIP without a body. */
struct message_bytes *control_gossip_message(const struct control *c, struct address to);

/* Runs the machines, publishes a new view, answers: after anything that may have moved them. */
void control_settle(struct control *c);
/* True if this node is the first voter and the review is due. The next is due after the period. */
bool control_begin_review(struct control *c, struct review *r, int64_t period_us);

/* Tells the others whether this node is ready, and whether clients should come. */
void control_announce_status(struct control *c);

/* control_troubles.c: looks what troubles this node has now, and tells what has changed. */
void troubles_review(struct control *c);
/* Likewise for the members that live and cannot be reached from here. */
void unreached_review(struct control *c);

/* Takes the next step of a change of membership, if it is due and can be taken. */
void moves_tick(struct control *c);
struct mono_us moves_deadline(const struct control *c);
/* Has the next tick look whether a step can be taken: something was heard that may allow it. */
void moves_look_soon(struct control *c);
/* Tells the operator of members that a change goes on without. */
void moves_note_passed(struct control *c);
/* Takes note that a shard has done its part of a step, and announces when the node has. */
void moves_take(struct control *c, const struct message_moved *m);
/* Takes the outcome of control_ask_statement(). False: m is the reply to something else. */
bool moves_statement_reply(struct control *c, const struct message *m);
/* The log has this node as a member no more, as it was to leave. */
void moves_left(struct control *c);
/* Has such a node say farewell, once the others know that it has left. */
void moves_settle(struct control *c);
/* ERR_CONFIG with a message: this directory is that of a node which has left. */
err_t moves_check_left(struct control *c, struct fail *fail) MUST_USE;
/* True if this node is declared dead, and its part is being given to others. */
bool moves_is_removed(const struct control *c);

/* Announces how far this node's shard 0 is. */
void progress_take(struct control *c, const struct message_progress *m);

/* control_trust.c: tells the others how this node takes nodes; and takes them by TLS only once that
 * can be. */
void trust_announce(struct control *c);
void trust_settle(struct control *c);

/* control_superuser.c: makes the first superuser where clients must log in. */
bool superuser_is_awaited(const struct control *c);
void superuser_tick(struct control *c);
void superuser_reply(struct control *c, struct message *m);

/* Answers a shard's VERB_ADMIN, whatever its call, with what gossip knows. */
void control_admin(struct control *c, struct message *m);

/* Reads where members were last, from the node's state. */
void peers_load(struct control *c);
/* Erases it there, before it is read. */
err_t peers_erase(struct control *c) MUST_USE;
/* Writes down what has changed of that. */
void peers_save(struct control *c);
/* Forgets those that were members, have left and say no more. */
void peers_forget(struct control *c);
/* Notes where a member is. One of which gossip knows nothing is given its last addresses. */
void peers_note(struct control *c, struct member *m);

/* control_room.c: asks the shards what the keyspace takes that a change places anew, and begins the
 * change when they have answered. False: there is nothing to ask. */
bool room_ask(struct control *c, struct message_change *m);
void room_reply(struct control *c, struct message *m);
void room_free(struct control *c);

/* Takes for whom a shard keeps hints. */
void keeps_take(struct control *c, const struct message_keeps *m);
/* True if all shards have said that they keep no hints for the member. */
bool keeps_none_for(const struct control *c, member_number member);
/* Takes what a shard of this node has lost, and tells the others. */
void lacks_take(struct control *c, const struct message_lacks *m);
/* Notes whether the member says that it keeps hints, and what it has lost. */
void keeps_note(const struct control *c, struct member *m);
/* Marks those of the members, which ascend by number, for which any of them keeps hints. */
void keeps_mark(const struct control *c, struct member *members, size_t count);

/* control_events.c */
struct member_name {
    char text[200];
};
/* Returns how events name a member: "address (datacenter, rack)". */
struct member_name member_name(const struct member *m);
/* `was` is NULL for the first view. */
void events_note_view(struct control *c, const struct view *was, const struct view *is);
void events_tick(struct control *c);

/* control_hint_log.c */
void hint_log_take(struct control *c, const struct hint_tallies *l);
void hint_log_tick(struct control *c);
void hint_log_free(struct control *c);

/* control_missed.c: writes that members have missed, and for which there are no hints. */
void missed_load(struct control *c);
void missed_free(struct control *c);
void missed_tick(struct control *c);
/* Is called after keeps_take(). */
void missed_take(struct control *c, const struct message_keeps *m);
void missed_repaired(struct control *c, const struct missed_writes *repaired);
/* Sets what a new view says about the writes that the member has missed. */
void missed_note_member(const struct control *c, struct member *m);
/* Puts this node's record into a new view, and looks for members that are gone. */
void missed_note_view(struct control *c, const struct view *was, struct view *is);

/* Returns the view as it would be if the planned changes of q were in the step BOTH, with one
 * reference; NULL: a range would have too many replicas. */
struct view *control_view_with(struct control *c, const struct changes *q);
/* Returns a reference to a view of any state. It is not published. */
struct view *control_view_of(struct control *c, const struct metadata_state *s);

/* control_losses.c */
/* Must succeed before the shards get the view of that epoch, whose messages losses_put() fills. */
err_t losses_prepare_view(struct control *c, uint64_t epoch) MUST_USE;
void losses_put(const struct control *c, struct message_view *m);
/* Returns the oldest loss whose snapshot is waited for, or NULL. */
const struct metadata_loss *losses_awaited(struct control *c);
/* True if the next view has to wait for it. */
bool losses_hold_view(struct control *c);
size_t losses_tables_count(const struct control *c);
void losses_free(struct control *c);

/* Notes that gossip has news of a node, so that the next view has it made anew. */
void control_note_heard(struct control *c, const struct uuid *host_id);
/* Returns the private address at which this node connects to another one, or none. */
struct address control_route_to(const struct control *c, const struct uuid *id);
/* Has the view made anew at that time at the latest. */
void control_view_by(struct control *c, struct mono_us at);
/* Makes the view anew from gossip and that state of the log, which is NULL before there is one, and
 * events of what has changed since the last view. */
void control_make_view(struct control *c, const struct metadata_state *s);

#endif
