/* What the files of a write share: write.c (one node), write_spread.c (a cluster), batchlog.c, and
 * outcome.c, which tells the client how a write has failed. */
#ifndef SERVER_COORD_WRITE_PRIV_H
#define SERVER_COORD_WRITE_PRIV_H

#include "cql/base/list.h"
#include "server/coord/coord.h"

/* What a message of a spread write is for. ROLE_VIEW waits for a newer view, ROLE_KEEP is for a
 * stand-in. */
enum spread_role { ROLE_REPLICA, ROLE_HINT, ROLE_BATCH, ROLE_UNBATCH, ROLE_VIEW, ROLE_KEEP };

/* One message of a spread write. */
struct spread_write {
    struct coord_write *write;
    struct part *part; /* of ROLE_REPLICA, ROLE_HINT and ROLE_KEEP */
    uint8_t role;      /* enum spread_role */
    /* The member that is to have the mutation, now or later. A batch's: which of batch.nodes. */
    member_number member;
    struct message_write message;
};

/* A hint for the host `target`: its message, and its place in the shard's line. */
struct spread_hint {
    struct spread_hint *next;
    struct uuid target;
    struct spread_write spread;
};

/* One mutation and what has become of it. Sets are bits over all.nodes. */
struct part {
    const struct coord_mutation *mutation;
    struct replicas all;
    uint32_t out;   /* asked, and have not answered */
    uint32_t acked; /* have applied it */
    /* Will not apply it: they were down when it was to be sent, or answered so. */
    uint32_t failed;
    uint32_t answered; /* of `failed`: those that were asked */
    /* Of `failed`: it is too old for them, or of a table that is gone. They will never apply it,
     * and need not. */
    uint32_t refused;
    uint32_t hinted; /* a hint for them is stored */
    uint32_t hints_out;
    /* Of `failed`: a stand-in keeps the mutation for them, or is asked to. */
    uint32_t kept, keeping;
    /* Were sent it by way of another replica; and were sent it once more, by a second one. */
    uint32_t passed, twice;
    /* May have emptied the range since they took the mutation, so their answers count only for
     * messages from that epoch on. */
    uint32_t doubted;
    uint64_t doubted_epoch;
    bool reached;
    bool is_followed; /* what is attached to the mutation has parts of its own */
    err_t errs[REPLICAS_MAX];
};

struct spread {
    struct coord_write_options o; /* never changed, as the write may be restarted from them */
    /* The view by which the write is judged, and whose members its replicas are: the one that it
     * began with, until a replica refuses that. */
    struct view *view;
    /* One for each of o.mutations, and then those for change log rows that are written
     * separately. */
    struct part *parts;
    size_t parts_count;
    size_t parts_left;       /* those that have not reached the level */
    size_t ideal_count;      /* so many of the first parts have reached the ideal level */
    struct mono_us asked_at; /* the keepers, and then the far datacenters */
    bool decided, timed_out;
    /* A replica has refused the view, or may have gone, and a newer one is awaited. */
    bool awaits_view;
    bool is_last_view; /* time was up before a newer one came */
    bool is_renewed;   /* the view is not the one that it began with */
    /* Decided badly: the part that cannot reach the level. NULL: the batchlog could not be
     * written. */
    const struct part *short_of;
    /* The pointers of its mutations; NULL while it has needed none. */
    struct pointing *pointing;
    bool has_begun; /* the mutations have gone to the batchlog or to their replicas */
    /* Of a write of pointers: a level for which it also waits while that is possible, or 0. */
    uint16_t preferred_cl;
    struct {
        uint8_t count; /* so many nodes must keep it. 0: the write needs no batchlog */
        /* So many of `nodes` are chosen, which may be one more than that, and were asked. */
        uint8_t chosen, asked;
        uint8_t acked, failed;
        bool stored, removed;
        size_t settled_count; /* so many of the first parts need the batchlog no more */
        struct batch_keeper {
            member_number member;
            struct address address;
            bool has_answered;
            err_t err;
        } nodes[3];
        struct bytes row;
        uint8_t id[16];
    } batch;
};

/* --- write_spread.c --------------------------------------------------------------------------- */

err_t spread_start(struct coord_write *w, const struct coord_write_options *o,
                   struct message_queue *out, struct fail *fail) MUST_USE;
/* Begins a write again that this node served alone until its own shards refused the view: they have
 * replicas on other nodes now. */
void spread_take_over(struct coord_write *w, const struct coord_write_options *o, uint64_t epoch,
                      struct message_queue *out);
enum coord_progress spread_reply(struct coord_write *w, struct message *m,
                                 struct message_queue *out);
/* Queues one message to a member, be it this node or another one. */
void spread_send(struct coord_write *w, struct spread_write *x, member_number member,
                 struct message_queue *out);

/* Lets a write of pointers end without its preferred level. */
void spread_drop_preference(struct coord_write *w, struct message_queue *out);

/* Notes how long a keeper or a forwarder took since s->asked_at, in env's keeper_us or
 * forwarder_us: that rises at once, and sinks slowly. */
void spread_note_trip(const struct spread *s, int64_t *most_us);
/* Notes that another node was asked in place of that one: others are preferred for some seconds. */
void spread_note_overtaken(const struct spread *s, member_number member);
/* True if a write should not depend on that member while another would do. */
bool spread_avoids(const struct spread *s, const struct member *m);

/* True if hints may be kept for that replica of p. */
bool spread_may_hint(const struct spread *s, const struct part *p, const struct member *m);

/* --- write_pointers.c ------------------------------------------------------------------------- */

/* True if a table of the write has directories in the newest view. */
bool pointers_concern(const struct coord_write_options *o);
/* Writes the pointers that the mutations lack in the directories of the newest view. These three
 * functions return OK when all have been written, ERR_BUSY while there is no outcome to report, and
 * otherwise the failure. The messages count in w->pending. */
err_t pointers_write(struct coord_write *w, struct message_queue *out) MUST_USE;
err_t pointers_reply(struct coord_write *w, struct spread_write *x,
                     struct message_queue *out) MUST_USE;
err_t pointers_tick(struct coord_write *w, struct message_queue *out) MUST_USE;
bool pointers_are_under_way(const struct spread *s);
/* Returns the error for the client of a write that was decided before it had begun. */
err_t pointers_err(const struct spread *s, struct fail *fail) MUST_USE;
void pointers_free(struct pointing *p);

/* --- sloppy.c --------------------------------------------------------------------------------- */

/* True if p may be written with a sloppy quorum. */
bool sloppy_applies(const struct spread *s, const struct part *p);
/* Returns the replicas of p that are down and have a stand-in: nodes[i] is the one of replica i, as
 * an index into the view's members. None have while enough are up, or no replica at all. */
uint32_t sloppy_choose(const struct spread *s, const struct part *p, uint16_t *nodes);
/* Asks the stand-ins of absent replicas to keep the mutation; returns which they are. */
uint32_t sloppy_keep(struct coord_write *w, struct part *p, uint32_t absent,
                     struct message_queue *out);

/* --- counter.c: updates of counters ----------------------------------------------------------- */

err_t counting_start(struct coord_write *w, const struct coord_write_options *o,
                     struct message_queue *out, struct fail *fail) MUST_USE;
enum coord_progress counting_reply(struct coord_write *w, struct message *m,
                                   struct message_queue *out);
bool counting_is_decided(const struct coord_write *w);
void counting_timeout(struct coord_write *w);
err_t counting_err(const struct coord_write *w, struct fail *fail) MUST_USE;

/* --- batchlog.c ------------------------------------------------------------------------------- */

/* Chooses the nodes that keep the batch. ERR_UNAVAILABLE when there is none. */
err_t batchlog_choose(struct spread *s, struct fail *fail) MUST_USE;
/* Sends the batch to these nodes. */
void batchlog_store(struct coord_write *w, struct message_queue *out);
/* Sends it to the spare too, as one of them is late. */
void batchlog_ask_spare(struct coord_write *w, struct message_queue *out);
/* Takes the answer of one of batch.nodes. ERR_BUSY: others are awaited. OK, once: enough of them
 * keep the batch. Any other error: they never will. */
err_t batchlog_reply(struct coord_write *w, uint8_t which, err_t err,
                     struct message_queue *out) MUST_USE;
/* Lets them forget it. */
void batchlog_remove(struct coord_write *w, struct message_queue *out);

/* --- outcome.c -------------------------------------------------------------------------------- */

/* Once decided: OK, or how the write has failed. */
err_t spread_err(const struct spread *s, struct fail *fail) MUST_USE;

#endif
