/* What the files of the metadata log share. How one change goes its way:
 *
 *   metadata_propose() / a peer's JOIN ─▶ queue ─▶ the first of it: a round of Paxos for epoch = newest + 1
 *
 *     IDLE ──▶ LENT to a voter near the others, where this node is not ──decided there──▶ IDLE;  else as below
 *     IDLE ──▶ PREPARE ──majority promised──▶ ACCEPT ──majority accepted──▶ decided: persisted, applied, told to all members ──▶ IDLE
 *      ▲          │ no time, or others were faster │
 *      └─ PAUSE ◀─┴────────────────────────────────┘       a drawn time, longer each time; then again under a higher ballot
 *
 * PREPARE brings the value that a majority may have accepted before, if any: that one is put
 * through first, and the own change is made on top of it. A voter that has applied the entry
 * already answers with what comes after the proposer's epoch; one that lacks earlier entries is
 * sent them and asked again. With this node as the only voter what is durable on its disk is
 * decided: one write, no round.
 *
 * On disk, each value whole: "metadata/state" (a snapshot), "metadata/entry/NN" (the entries since,
 * in order), "metadata/paxos" (what this node promised and accepted for the epoch after its
 * newest), "metadata/round" (no ballot of this node is above it, whatever it did before a
 * crash), METADATA_BEFORE_LOSS_KEY (an earlier state). */
#ifndef SERVER_CLUSTER_METADATA_METADATA_PRIV_H
#define SERVER_CLUSTER_METADATA_METADATA_PRIV_H

#include "cql/base/buf.h"
#include "cql/base/list.h"
#include "cql/base/map.h"
#include "server/cluster/metadata/metadata_losses.h"

enum {
    METADATA_ENTRY_MAX = 64 * 1024 * 1024, /* bytes of an entry */
    KEPT_MAX = 256,                        /* entries kept for those who are behind, */
    KEPT_BYTES_MAX = 4 * 1024 * 1024,      /* and their bytes */
    SLOTS = 32,                            /* entries on disk beside the snapshot, */
    SLOTS_BYTES_MAX = 1024 * 1024,         /* and their bytes, but for the last */
    ROUNDS_RESERVED = 256,
    PENDING_MAX = 3 * MEMBERS_MAX, /* requests without an answer */
};
/* A ballot above is no ballot: room to go higher is never used up. */
#define ROUND_MAX (1ull << 62)

/* Whose turn it is: compared by round, then by member. A member never uses a round twice. */
struct ballot {
    uint64_t round;
    member_number member;
};
static inline int ballot_compare(struct ballot a, struct ballot b)
{
    if (a.round != b.round)
        return a.round < b.round ? -1 : 1;
    return (a.member > b.member) - (a.member < b.member);
}
/* As bytes, on disk and in messages: metadata_wire.c. What is no ballot sets c->bad. */
void ballot_put(struct buf *b, struct ballot v);
struct ballot ballot_read(struct cur *c);

/* --- State and entries: metadata_state.c, metadata_entry.c ------------------------------------ */

/* A decided change as bytes = version(1) kind proposer nonce(be64) body; the nonce makes equal
 * changes of two proposers differ. */
enum { METADATA_ENTRY_PROPOSER_AT = 2 }; /* be16 */
void metadata_entry_begin(struct buf *out, enum metadata_kind kind, member_number proposer,
                          uint64_t nonce);
void metadata_entry_found(struct buf *out, const struct uuid *cluster_id, struct bytes name,
                          const struct metadata_member *founder, struct schema *schema);
void metadata_entry_join(struct buf *out, const struct metadata_member *m);
void metadata_entry_voters(struct buf *out, const member_number *avoided, size_t count);
void metadata_entry_features(struct buf *out, uint32_t features);
/* A change of membership, with its new member or NULL: metadata_change.c, as what these entries
 * do. */
void metadata_entry_change(struct buf *out, const struct change *c,
                           const struct metadata_member *member);
err_t metadata_apply_change(struct metadata_state *s, struct cur *c, struct fail *fail) MUST_USE;
err_t metadata_apply_step(struct metadata_state *s, struct cur *c, struct fail *fail) MUST_USE;
err_t metadata_apply_cancel(struct metadata_state *s, struct cur *c, struct fail *fail) MUST_USE;
err_t metadata_apply_accept_loss(struct metadata_state *s, struct cur *c,
                                 struct fail *fail) MUST_USE;
/* After each entry: suspends a plan that would replace spares, or during which a keyspace has lost
 * them. Their copies may be older than the plan, which holds back only the purge of newer
 * deletions. They are emptied when it ends. */
void metadata_keep_spares(struct metadata_state *s, const struct schema *before);
/* After the schema has changed: queues the change of those keyspaces that ask for another
 * replication, begins it anew where they ask for yet another one, or takes it out. */
err_t metadata_follow_schema(struct metadata_state *s, const struct schema *before,
                             struct fail *fail) MUST_USE;
/* metadata_access.c: what ACCESS does, and what becomes of roles when only the schema changes. */
err_t metadata_apply_access(struct metadata_state *next, const struct metadata_state *s,
                            struct cur *c, struct fail *fail) MUST_USE;
void metadata_access_follow(struct metadata_state *next, const struct metadata_state *s,
                            uint32_t author);
/* Adds a new member, at the end. replaced: the one whose tokens it gets, or MEMBER_NONE. */
err_t metadata_add_member(struct metadata_state *s, struct cur *c, member_number replaced,
                          struct fail *fail) MUST_USE;
/* The state after the entry. s: NULL before FOUND. ERR_CORRUPT: malformed, or it does not fit the
 * state; ERR_CONFIG: only a newer version of Helenus knows such entries. */
err_t metadata_state_apply(struct metadata_state *s, struct bytes entry,
                           struct metadata_state **out, struct fail *fail) MUST_USE;
bool metadata_tokens_are_sound(const struct token *tokens, size_t count);
/* True if a member has the token, or is moving to it. */
bool metadata_state_has_token(const struct metadata_state *s, struct token t);
bool metadata_name_is_sound(struct bytes name);

struct metadata_state *metadata_state_new(const struct metadata_state *before);
void metadata_state_finish_voters(struct metadata_state *s);
void metadata_put_member(struct buf *out, const struct metadata_member *m);
err_t metadata_read_member(struct cur *c, struct arena *a, struct metadata_member *out,
                           struct fail *fail);
err_t metadata_state_check_tokens(const struct metadata_state *s, struct fail *fail);

/* --- Messages: metadata_wire.c ---------------------------------------------------------------- */

enum request_kind {
    REQ_PREPARE = 1,
    REQ_ACCEPT = 2,
    REQ_LEARN = 3,
    REQ_FETCH = 4,
    REQ_JOIN = 5,
    REQ_SURVEY = 6, /* where do you stand: before a new generation */
    REQ_MARK = 7,   /* this is my mark (0: none), and what was the highest you knew */
    REQ_LEND = 8,   /* put this entry through for me: metadata_lend.c */
};
enum reply_status {
    ANS_PROMISED = 1, /* with what was accepted, if anything */
    ANS_ACCEPTED = 2,
    ANS_REJECTED = 3, /* a higher ballot was promised */
    ANS_BEHIND = 4,   /* the voter's epoch: it lacks earlier entries */
    ANS_NEWS = 5,     /* what comes after the asker's epoch */
    ANS_AT = 6,       /* the epoch after LEARN; of FETCH: nothing newer; of LEND: it is taken */
    ANS_REFUSED = 7,  /* text; for good */
    ANS_LATER = 8,    /* text; perhaps another time or elsewhere */
    ANS_STANDS = 9,   /* its epoch, and what it accepted for the next, if anything */
    ANS_KNOWS = 10,   /* the highest mark of the asker before, as epoch */
};
/* Entries or a whole state. */
struct news {
    bool is_snapshot;
    uint64_t first, count; /* entries: epoch of the first */
    struct bytes body;     /* their lstrs, or the state */
};
struct metadata_request {
    enum request_kind kind;
    struct uuid cluster_id; /* zeros with JOIN */
    member_number from;
    uint64_t epoch; /* MARK: the mark */
    struct ballot ballot;
    struct bytes value;
    struct news news;
    /* JOIN */
    uint16_t features; /* that the new node's program knows; where other requests have `from` */
    struct bytes cluster_name, dc, rack;
    struct uuid host_id;
    struct address address;
    uint32_t num_tokens, local_factor;
    bool has_initial;
    const struct token *initial; /* num_tokens, ascending; lives in the arena given */
    struct replaced replaces;    /* the dead member whose tokens it gets; nobody: it gets its own */
};
struct metadata_answer {
    enum reply_status status;
    struct ballot ballot; /* PROMISED, STANDS: of value; REJECTED: the promised one */
    bool has_value;
    struct bytes value;
    uint64_t epoch;
    struct news news;
    struct bytes text;
};
void metadata_wire_put_request(const struct metadata_request *r, struct buf *out);
err_t metadata_wire_read_request(struct bytes b, struct arena *a,
                                 struct metadata_request *out) MUST_USE;
void metadata_wire_put_answer(const struct metadata_answer *w, struct buf *out);
err_t metadata_wire_read_answer(struct bytes b, struct metadata_answer *out) MUST_USE;

/* --- The machine ------------------------------------------------------------------------------ */

/* What this node, as a voter, is bound to for the epoch after its newest. */
struct acceptor {
    uint64_t epoch;
    struct ballot promised, accepted; /* round 0: none */
    struct buf value;
    struct metadata_state *outcome; /* the state that value would make, or NULL */
    struct mono_us since;           /* accepted */
};

struct proposal {
    struct list link;
    enum metadata_kind kind;
    struct mono_us begun, deadline;
    struct metadata_proposal schema; /* SCHEMA */
    uint64_t later;                  /* JOIN: whom to answer */
    struct arena arena;              /* of join */
    struct metadata_request join;
    member_number *avoided; /* VOTERS */
    uint32_t avoided_count;
    struct change_plan step; /* STEP */
    struct change change;    /* CHANGE; of CANCEL and ACCEPT_LOSS its id */
    struct bytes backup;     /* BACKUP */
    bool is_asked;           /* by a client or an operator, who is told the outcome */
    /* Made on state made_on - 1; kept while that epoch is open, as it may be decided by others. */
    struct buf value;
    uint64_t made_on;
    bool offered;       /* sent for acceptance: the outcome is unknown until the epoch is decided */
    bool was_lent;      /* metadata_lend.c: a voter was asked to put it through */
    bool is_borrowed;   /* … of another node: it has that value, and nobody here hears of it */
    uint32_t overtaken; /* entries of others that came first */
    /* value is not the change yet, but the entry STREAMS that has to come before it */
    bool opens_gate;
};

enum phase { PHASE_IDLE, PHASE_PAUSE, PHASE_LENT, PHASE_PREPARE, PHASE_ACCEPT };

enum voter_said { SAID_NOTHING, SAID_YES, SAID_NO };

/* The round of Paxos under way. */
struct attempt {
    enum phase phase;
    uint64_t number; /* answers to earlier ones are late */
    uint64_t epoch;
    struct ballot ballot;
    struct mono_us until;              /* of the attempt, or of the pause */
    uint8_t said[METADATA_VOTERS_MAX]; /* enum voter_said */
    bool told[METADATA_VOTERS_MAX];    /* sent what it lacked, once in an attempt */
    struct ballot best;                /* of value, as promised with; round 0: none */
    struct buf value;
    int64_t pause_us;                       /* the last one in a row */
    bool has_answered[METADATA_VOTERS_MAX]; /* anything at all */
};

/* metadata_turns.c: whom this voter sent away, and who was served when. */
enum { CONTENDERS_MAX = 16, SERVED_MAX = 32 };
struct turns {
    struct contender {
        member_number member;
        struct mono_us heard, favoured; /* favoured: since others wait for it; 0: they do not */
    } contenders[CONTENDERS_MAX];
    struct {
        member_number member;
        uint64_t epoch;
    } served[SERVED_MAX];
    uint8_t count, served_count;
};

enum send_purpose {
    FOR_VOTE,
    FOR_LENDING,
    FOR_TELLING,
    FOR_FETCH,
    FOR_JOIN,
    FOR_SURVEY,
    FOR_SURVEY_NEWS,
    FOR_MARK
};

/* A request on its way. */
struct pending {
    struct list link; /* in unsent, then in sent */
    uint64_t id;
    enum send_purpose purpose;
    struct address to;
    struct uuid host_id; /* of a member */
    struct buf request;
    struct mono_us deadline;
    /* Of FOR_VOTE, and of FOR_TELLING on behalf of a voter; of FOR_SURVEY*: recovery.number */
    uint64_t attempt;
    uint64_t base;       /* of FOR_TELLING: the epoch that the receiver was taken to be at */
    uint8_t tries;       /* of FOR_TELLING */
    uint8_t voter;       /* index */
    bool has_voter;      /* FOR_TELLING: ask the voter again afterwards */
    enum phase for_what; /* FOR_VOTE: of which phase */
};

enum { FETCHES_MAX = 4, OFFERS_MAX = 8 };

/* How this node gets the entries that it lacks. */
struct fetching {
    /* Peers that are known to have a higher epoch and have not been asked for it, oldest first. */
    struct offer {
        struct address peer;
        uint64_t epoch;
    } offers[OFFERS_MAX];
    struct address asked[FETCHES_MAX]; /* peers that have not answered yet */
    uint8_t offers_count, asked_count;
    struct mono_us next; /* no further peer is asked before then */
};

struct kept_entry {
    uint64_t epoch;
    struct buf value;
};

struct event {
    struct list link;
    struct metadata_event e;
    struct buf text;
};

/* What is known of a host's whereabouts. */
struct host {
    struct uuid id;
    struct address address;
    struct address last_address; /* also where it was before this node started */
    bool up;
    struct mono_us down_since; /* while not up */
    struct mono_us up_since;   /* while up */
    uint32_t features;         /* that its program knows */
    bool holds_features;
    uint64_t stored_bytes, free_bytes; /* 0: not told */
    struct mono_us voted;              /* answered as a voter last */
    struct mono_us lend_again;         /* it did not answer LEND: not asked again before */
    /* metadata_marks.c */
    uint64_t mark;               /* the highest that it told this node */
    bool mark_asked, mark_heard; /* what it knows of this node's: on the way; said, or given up */
    uint8_t mark_tries;
};

static inline bool host_is_replaced(const struct host *h, const struct uuid *id,
                                    const struct replaced *r)
{
    return address_is_none(r->address) ? replaced_is_any(r) && uuid_equal(id, &r->host_id)
                                       : address_equal(h->last_address, r->address);
}

struct joining {
    bool is_active, is_asked;
    struct arena arena;
    struct metadata_request request;
    struct address *seeds;
    size_t seeds_count, seeds_max, next;
    int64_t pause_us; /* after all seeds were last asked */
    struct mono_us again;
    struct mono_us tell; /* why it waits: not before then */
};

/* metadata_recover(): a round of questions to all members. */
struct recovery {
    bool is_active, force;
    uint8_t rounds;
    uint64_t number;  /* answers to earlier rounds are late */
    uint32_t waiting; /* for so many answers */
    uint64_t epoch;   /* this node's when it asked */
    uint64_t best_epoch;
    struct address best_from;
    member_number living[MEMBERS_MAX]; /* who answered, and this node */
    uint32_t living_count;
    struct ballot accepted; /* of value, the highest; round 0: none */
    struct buf value;
};

/* metadata_marks.c */
struct marks {
    uint64_t own, loaded; /* on disk now, and at the start */
    uint64_t first;       /* of this life; 0: there is none yet */
    struct mono_us due, asks_from;
    bool others_changed; /* not on disk yet */
    /* All who could tell of an earlier life have: those who come later need not be waited for */
    bool is_checked;
    bool rolled_back; /* told */
};

/* metadata_losses.c */
struct losses {
    struct metadata_loss *all; /* by ascending epoch */
    size_t count;
    struct wall_us next_at; /* the earliest time that the next loss may get */
    /* What METADATA_BEFORE_LOSS_KEY has. That is unknown after a write has failed. */
    enum rollback_key {
        ROLLBACK_IS_FREE,
        ROLLBACK_HAS_STATE,
        ROLLBACK_IS_BARRED,
        ROLLBACK_IS_UNKNOWN
    } rollback;
    uint64_t rollback_epoch; /* of that state */
};

struct metadata {
    struct metadata_options o;
    struct arena arena; /* of options */
    struct prng random;
    struct now now;
    struct metadata_state *state;
    struct losses losses;
    struct schema *found_schema;
    /* The newest entries without a hole, up to state->epoch. A ring buffer. */
    struct kept_entry kept[KEPT_MAX];
    uint32_t kept_first, kept_count;
    size_t kept_bytes;
    uint64_t snapshot_epoch; /* on disk */
    size_t slots_bytes;
    struct acceptor acceptor;
    struct turns turns;
    uint64_t round, round_reserved;
    struct list queue; /* struct proposal; only the first has a value */
    uint32_t queue_count;
    struct attempt attempt;
    struct metadata_streams streams;
    struct mono_us streams_due; /* when they are compared with the members next */
    struct list unsent, sent;   /* struct pending */
    uint32_t pending_count;
    struct buf sending; /* taken by metadata_next_send() */
    uint64_t next_id, next_later;
    struct list events;
    struct event *event_taken;
    struct map hosts; /* host id → struct host */
    struct fetching fetching;
    struct joining joining;
    struct recovery recovery;
    struct marks marks;
    struct mono_us voters_check;
    bool is_driving;   /* metadata_drive() is running: it goes on by itself */
    bool told_too_old; /* the operator, once */
    bool told_out;     /* likewise: this node is no member any more */
};

/* metadata_losses.c */
typedef err_t metadata_load_fn(void *ctx, struct bytes key, struct arena *a, struct bytes *value);
/* Is called when the state has been loaded. */
err_t metadata_losses_load(struct metadata *m, metadata_load_fn *load, void *ctx, struct arena *a,
                           struct fail *fail) MUST_USE;
/* Must succeed before `next` is written. */
err_t metadata_losses_note(struct metadata *m, const struct metadata_state *next) MUST_USE;
void metadata_losses_free(struct metadata *m);

/* metadata_fetch.c */
/* w: NULL if there is no answer. */
void metadata_fetch_reply(struct metadata *m, const struct pending *p,
                          const struct metadata_answer *w);
void metadata_fetch_tick(struct metadata *m);
struct mono_us metadata_fetch_deadline(const struct metadata *m);

/* metadata.c */
struct event *metadata_event_add(struct metadata *m, enum metadata_event_kind kind);
void metadata_event_text(struct event *e, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
struct host *metadata_host_get(struct metadata *m, const struct uuid *id);
/* NULL: nothing is known of it. */
struct host *metadata_host_find(const struct metadata *m, const struct uuid *id);
struct address metadata_member_address(struct metadata *m, const struct uuid *id);
/* Takes the bytes of request; NULL when too many are on their way. */
struct pending *metadata_send_request(struct metadata *m, enum send_purpose purpose,
                                      struct address to, struct buf *request, int64_t timeout_us);
err_t metadata_persist(struct metadata *m, const char *key, struct bytes value);
/* Returns a UUID of version 4 with those random bits. */
struct uuid metadata_uuid_of(uint64_t high, uint64_t low);
bool metadata_is_due(const struct metadata *m, struct mono_us t);
struct mono_us metadata_after_us(const struct metadata *m, int64_t us);

/* metadata_log.c */
err_t metadata_log_load(struct metadata *m,
                        err_t (*load)(void *ctx, struct bytes key, struct arena *a,
                                      struct bytes *value),
                        void *ctx, struct fail *fail) MUST_USE;
/* Entry of the epoch after the newest: durable, then applied. outcome: the state that it makes, if
 * known already (borrowed). */
err_t metadata_log_commit(struct metadata *m, struct bytes value, struct metadata_state *outcome,
                          struct fail *fail) MUST_USE;
/* A whole state that is newer. Takes over the reference, also on failure. */
err_t metadata_log_install(struct metadata *m, struct metadata_state *s) MUST_USE;
/* What a node at `epoch` lacks; scratch holds the bytes. */
struct news metadata_log_news(struct metadata *m, uint64_t epoch, struct buf *scratch);
err_t metadata_log_learn(struct metadata *m, const struct news *n) MUST_USE;
void metadata_log_free(struct metadata *m);

/* metadata_paxos.c */
err_t metadata_acceptor_load(struct metadata *m, struct bytes value, struct fail *fail) MUST_USE;
void metadata_acceptor_forget(struct metadata *m);
/* Answers PREPARE and ACCEPT; the answer points into m and scratch. */
void metadata_acceptor_answer(struct metadata *m, const struct metadata_request *r,
                              struct buf *scratch, struct metadata_answer *out);

/* metadata_propose.c */
void metadata_drive(struct metadata *m);
void metadata_attempt_answer(struct metadata *m, uint8_t voter, enum phase for_what,
                             const struct metadata_answer *w);
/* The voter was sent what it lacked and has it now. */
void metadata_attempt_ask_again(struct metadata *m, uint8_t voter);
/* An entry was applied: is it the one that was proposed? */
void metadata_proposals_applied(struct metadata *m, uint64_t epoch, struct bytes value);
/* A whole state was installed. */
void metadata_proposals_overtaken(struct metadata *m);
void metadata_proposals_expire(struct metadata *m);
struct mono_us metadata_proposals_deadline(const struct metadata *m);
void metadata_proposals_free(struct metadata *m);
struct proposal *metadata_proposal_new(struct metadata *m, enum metadata_kind kind);
void metadata_proposal_add(struct metadata *m, struct proposal *p);
void metadata_proposal_free(struct proposal *p);
bool metadata_is_voter(const struct metadata *m);
/* Sends a node what it lacks; base: the epoch it is at. NULL: cannot. */
struct pending *metadata_tell(struct metadata *m, const struct uuid *host_id, uint64_t base);

/* Makes the proposal's entry on the newest state that is known here. False: by that state there is
 * none to make, which says nothing about a newer one. */
bool metadata_proposal_try(struct metadata *m, struct proposal *p);

/* metadata_turns.c */
/* True if that member may have the next entry now; else it is put in line. */
bool metadata_turn_is_of(struct metadata *m, member_number member);
/* The member was sent away, and will come again. */
void metadata_turn_denied(struct metadata *m, member_number member);
/* The entry of that epoch is decided. Called before the voter forgets what it accepted. */
void metadata_turn_served(struct metadata *m, uint64_t epoch, struct bytes value);

/* metadata_lend.c */
/* Lends the first proposal's entry to a voter. False: there is no reason to, or nobody. */
bool metadata_lend(struct metadata *m, struct proposal *p);
/* w: NULL when there was no answer. */
void metadata_lend_reply(struct metadata *m, const struct pending *p,
                         const struct metadata_answer *w);
/* Answers LEND. */
void metadata_borrow(struct metadata *m, const struct metadata_request *r, struct buf *scratch,
                     struct metadata_answer *out);

/* metadata_room.c */
/* ERR_INVALID: what would come to the node that asks does not fit on its disk. ERR_BUSY: it has not
 * told yet what is free there. */
err_t metadata_check_room(struct metadata *m, const struct metadata_request *r,
                          struct fail *fail) MUST_USE;
/* ERR_INVALID: what some node would receive through the move does not fit on its disk. */
err_t metadata_check_room_moved(struct metadata *m, const struct change *move,
                                struct fail *fail) MUST_USE;

/* metadata_join.c */
void metadata_join_request(struct metadata *m, const struct metadata_request *r, struct buf *reply,
                           uint64_t *later);
/* The proposal's entry on the newest state, in p->value. *done: the outcome needs none. ERR_INVALID
 * with fail: refused. */
err_t metadata_join_make(struct metadata *m, struct proposal *p, bool *done,
                         struct fail *fail) MUST_USE;
void metadata_join_outcome(struct metadata *m, struct proposal *p, err_t err, struct bytes text);
/* w: NULL when there was no answer. */
void metadata_join_reply(struct metadata *m, const struct metadata_answer *w);
void metadata_join_tick(struct metadata *m);
void metadata_join_free(struct metadata *m);

/* metadata_recover.c */
void metadata_recover_answer(const struct metadata *m, struct metadata_answer *out);
/* w: NULL when there was no answer. */
void metadata_recover_reply(struct metadata *m, const struct pending *p,
                            const struct metadata_answer *w);
/* Before a newer state is taken over: tells the operator when it is of another generation, and what
 * that costs. */
void metadata_recover_note(struct metadata *m, const struct metadata_state *next);

/* metadata_marks.c */
err_t metadata_marks_load(struct metadata *m, struct bytes own, struct bytes others,
                          struct fail *fail) MUST_USE;
/* Forgets the marks of other nodes. The copies of a clone were not all made at one moment, and the
 * earlier ones would count as rolled back. */
err_t metadata_marks_erase(struct metadata *m) MUST_USE;
void metadata_marks_tick(struct metadata *m);
struct mono_us metadata_marks_deadline(const struct metadata *m);
/* This node, or another one, has just become a member. */
void metadata_marks_join(struct metadata *m);
/* Somebody is up: it may have to be asked. */
void metadata_marks_ask(struct metadata *m);
void metadata_marks_answer(struct metadata *m, const struct metadata_request *r,
                           struct metadata_answer *out);
/* w: NULL when there was no answer. */
void metadata_marks_reply(struct metadata *m, const struct pending *p,
                          const struct metadata_answer *w);

/* metadata_access.c */
/* The entry of a proposal with change_access() on the newest state. *done: there is none to make.
 * */
err_t metadata_access_make(struct metadata *m, struct proposal *p, bool *done,
                           struct fail *fail) MUST_USE;

/* metadata_change.c */
/* The entry of a proposal of kind CHANGE, STEP, CANCEL or ACCEPT_LOSS on the newest state. *done:
 * it fits no more, or is made. ERR_INVALID with fail: refused. */
err_t metadata_change_make(struct metadata *m, struct proposal *p, bool *done,
                           struct fail *fail) MUST_USE;
/* metadata_fit.c: adds up for each member which part of the token space it has a replica of, and
 * which it would get besides if the keyspace had that replication, and after `move` unless that is
 * NULL. */
void metadata_place_shares(const struct metadata_state *s, const struct keyspace *ks,
                           const struct replication *is, const struct change *move, double *had,
                           double *gains);
/* The members that may vote, in a: those that neither join nor go. */
const struct metadata_member *metadata_full_members(const struct metadata_state *s, struct arena *a,
                                                    size_t *count);

/* metadata_features.c */
/* On the first voter, proposes all features once all members know them and none holds them. */
void metadata_features_tick(struct metadata *m);
/* Makes the entry FEATURES for p->change.id. One that was asked for overrides holds. ERR_INVALID: a
 * member may not know them. FEATURES_FLOOR is not checked: control has looked at the members. */
err_t metadata_features_make(struct metadata *m, struct proposal *p, bool *done,
                             struct fail *fail) MUST_USE;
/* Returns ERR_INVALID, with the reason, if the schema needs a feature that is not in force. */
err_t metadata_features_check(struct metadata *m, const struct schema *s,
                              struct fail *fail) MUST_USE;
/* ERR_CONFIG with a message: this node's program is too old for the state. */
err_t metadata_features_fit(const struct metadata *m, const struct metadata_state *next,
                            struct fail *fail) MUST_USE;
/* Tells the operator so, once. */
void metadata_features_tell(struct metadata *m);
/* Before next is persisted: metadata_options.keep_features(). */
err_t metadata_features_keep(struct metadata *m, const struct metadata_state *next) MUST_USE;

/* metadata_backup.c */
err_t metadata_apply_backup(struct metadata_state *s, struct cur *c, struct fail *fail) MUST_USE;
err_t metadata_backup_make(struct metadata *m, struct proposal *p, bool *done,
                           struct fail *fail) MUST_USE;

/* metadata_streams.c */
err_t metadata_apply_streams(struct metadata_state *s, struct cur *c, struct fail *fail) MUST_USE;
/* Where `next` is the first schema with a log of changes: makes p->value the entry of the first
 * generation, after which the change is made anew. */
void metadata_streams_first(struct metadata *m, struct proposal *p, const struct schema *next);
/* The entry of a proposal of kind STREAMS. *done: none is needed any more. */
void metadata_streams_make(struct metadata *m, struct proposal *p, bool *done);
/* Proposes the next generation if it is due, and this node is the one to. */
void metadata_streams_tick(struct metadata *m);

/* voters.c */
void metadata_voters_tick(struct metadata *m);

#endif
