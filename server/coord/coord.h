/* The coordinator of one request: it decides whether enough replicas are alive, sends to them,
 * counts their answers, and gives up in time. Machines without clock and I/O: messages go to the
 * queue that is given, answers come back through coord_write_reply() and coord_read_reply(). */
#ifndef SERVER_COORD_COORD_H
#define SERVER_COORD_COORD_H

#include "cql/base/list.h"
#include "cql/schema/schema.h"
#include "server/coord/coord_read.h"
#include "server/coord/replicas.h"
#include "server/message/message.h"

/* Judges the level of a request that a node which is alone serves. ERR_UNAVAILABLE if one replica
 * is too few; ERR_INVALID or ERR_PROTOCOL if the level is not for a read, or for a write, at
 * all. */
err_t coord_check(uint16_t cl, const struct keyspace *ks, const struct topology *t, bool write,
                  struct fail *fail) MUST_USE;

/* --- Writes: all mutations of one request --------------------------------------------------------
 *
 * On a node that is alone a write is one message a mutation to the shard that owns it, and ends
 * when all have come back. In a cluster (write_spread.c) every mutation goes to all its replicas at
 * once; the client hears of it as soon as every mutation has reached the level, or one cannot any
 * more, while the rest is awaited behind its back. A replica that is down, or does not answer, is
 * left a hint. A logged batch of several mutations is stored in the batchlog first, and taken out
 * of it when it would outlive its coordinator without it. If views of the table have
 * directories, the pointers of the mutations are written before all this (write_pointers.c). */

struct coord_mutation {
    const struct table *table;
    struct token token;
    struct bytes bytes;
};
/* How the pointers of a write are written. A zeroed struct is right for a client's write. */
struct pointer_options {
    /* 0, or the slot of the only directory that is written. */
    uint32_t directory_slot;
    /* The quorum for which pointers wait beyond the write's level, as long as it can be reached.
     * 0 stands for LOCAL_QUORUM if the write's level is not a quorum itself. With any other value,
     * a hint alone is not enough for a pointer. */
    uint16_t quorum;
    /* The mutations have been sent before, so only newer directories lack their pointers. */
    bool is_repeated;
    /* The mutations themselves are not written. */
    bool are_all;
};
/* Whatever is pointed to must outlive the write. */
struct coord_write_options {
    struct coord_env *env;
    uint16_t cl;
    struct bytes local_dc; /* the datacenter that a LOCAL level means; null: this node's */
    const char *type;      /* "SIMPLE", "BATCH" (logged), "UNLOGGED_BATCH" … */
    const struct coord_mutation *mutations;
    size_t count;
    struct mono_us deadline; /* of messages to other nodes */
    struct arena *arena;
    struct sender *sender; /* hears of each reply, and gives it to coord_write_reply() */
    /* The batchlog replays a batch: there is no level, and nobody is told. What cannot be reached
     * is left a hint whatever the limits say. */
    bool replay;
    /* WRITE_CLIENT. WRITE_BATCH: the client may send it again for as long as gc_grace_seconds
     * (cql/plan/write/request_id.h), and shards refuse it when it comes later. WRITE_IMPORT: the
     * rows were stored before. */
    enum write_kind kind;
    uint32_t role; /* see message_write.role */
    /* The mutations are updates of counters: see counter.c. */
    bool counts;
    /* Tables with sloppy_quorum are written so (sloppy.c). */
    bool may_be_sloppy;
    /* This node has applied the mutations already, and they must reach the others. */
    bool is_applied_here;
    struct pointer_options pointers;
};

struct spread;
struct alone;
struct counting;

/* A zeroed one has not begun. */
struct coord_write {
    uint32_t pending; /* messages that are out */
    bool is_sloppy;   /* stand-ins were asked to keep something of it */
    /* It was given up, as a table has changed since it was planned (cql/schema/outdated.h). */
    bool is_outdated;
    err_t err; /* the first failure of a replica */
    /* Not 0: coord_write_tick() is wanted then, as a node that is silent for so long is not waited
     * for while another would do. */
    struct mono_us due;
    /* On a node that is alone: how many mutations failed, and what it needs to begin again. */
    uint32_t failed;
    struct alone *alone;
    struct spread *spread;     /* in a cluster, and of a logged batch; else NULL */
    struct counting *counting; /* of updates of counters; else NULL */
    struct schema *schema;     /* NULL, or a reference: coord_write_keep_schema() */
};

/* Checks the level for every mutation, then sends them. ERR_UNAVAILABLE and ERR_INVALID
 * (the level) mean that nothing was sent. */
err_t coord_write_start(struct coord_write *w, const struct coord_write_options *o,
                        struct message_queue *out, struct fail *fail) MUST_USE;
/* Returns ERR_UNAVAILABLE if too few replicas are up for a pointer of such a write. */
err_t coord_check_pointers(const struct coord_write_options *o, struct fail *fail) MUST_USE;
/* Returns how far the write has come. It may be over before the first reply, when all replicas are
 * down and the level asks for none. */
enum coord_progress coord_write_progress(const struct coord_write *w);
/* Takes out of a reply, before coord_write_reply() has it, what the write lost to on that replica.
 * NULL: nothing. The caller frees it. */
static inline struct write_loss *coord_write_loss(struct message *m)
{
    struct message_write *x = container_of(m, struct message_write, head);
    /* Others come back, too: of counters, and from who waits for a view. */
    struct write_loss *loss = m->verb == VERB_WRITE ? x->loss : NULL;
    if (__builtin_expect(loss == NULL, 1))
        return NULL;
    x->loss = NULL;
    loss->mutation = x->mutation;
    loss->member = m->node;
    return loss;
}
/* Takes a reply. It returns COORD_DECIDED once, and COORD_ENDED when the reply was the last. */
enum coord_progress coord_write_reply(struct coord_write *w, struct message *m,
                                      struct message_queue *out);
/* Updates the metrics of ideal_consistency_level after a reply. has_failed: the client has already
 * been sent an error. Updates of counters are not measured. */
void coord_write_note_ideal(struct coord_write *w, uint16_t cl, struct mono_us started,
                            bool has_failed);
/* Does what is due: w->due has come. It only sends. */
void coord_write_tick(struct coord_write *w, struct message_queue *out);
/* Ends the time in which the level may be reached: what is still out counts as not answered.
 * Replies are awaited nevertheless. */
void coord_write_timeout(struct coord_write *w);
/* Returns OK, or how a write has failed that is decided. All that the client is told is in fail. */
err_t coord_write_err(const struct coord_write *w, struct fail *fail) MUST_USE;
/* Returns the epoch of the view by which a write in a cluster is judged; 0 for any other write. */
uint64_t coord_write_epoch(const struct coord_write *w);
/* Returns the options of a write that was given up as outdated. They live in its arena. */
const struct coord_write_options *coord_write_outdated(const struct coord_write *w);
/* True if a logged batch, or its replay, has come so far that the batchlog may let it go: see
 * batchlog.c. */
bool coord_write_is_settled(struct coord_write *w);
/* Has a write that has started hold the schema of its tables until its end, for a caller that does
 * not: the write goes on under newer views, which may have other tables. */
void coord_write_keep_schema(struct coord_write *w, struct schema *s);
/* Lets go of what the write holds. Nothing may be out. */
void coord_write_end(struct coord_write *w);

#endif
