/* Reads: one select. It belongs to coord.h.
 *
 * On a node that is alone, and of tables that every node has for itself, a read merges what this
 * node's shards have (read.c). In a cluster (read_replicated.c) each key, or piece of the ring, is
 * read from as many replicas as the level asks for: data of one and digests of the others; where
 * they differ, all of them are read in full, merged, and those that lack something are mended
 * before the client hears of it. */
#ifndef SERVER_COORD_COORD_READ_H
#define SERVER_COORD_COORD_READ_H

#include "server/coord/replicas.h"
#include "server/message/message.h"

/* What takes the ordered answer: plan's select run behind three functions, so that this folder
 * needs nothing of plan. */
struct coord_sink {
    void *ctx;
    /* Takes the next chunk. more: there may be more after it. *want_more is to be cleared if no
     * more is wanted. */
    err_t (*consume)(void *ctx, struct bytes result, bool more, bool *want_more);
    /* Returns how many more rows are useful. */
    uint32_t (*rows_wanted)(void *ctx);
    /* The chunks of a scan may come in any order: those of one shard in order, a partition perhaps
     * in several, others between them. */
    bool any_order;
    /* Optional. Returns how many more bytes of rows are useful. */
    size_t (*bytes_wanted)(void *ctx);
    /* Optional. Returns how many more keys are useful, if they are like the last one. */
    uint32_t (*keys_wanted)(void *ctx);
    /* Optional. From ends_after on, it is asked after each chunk that had no live row. It has then
     * got all rows up to the position. If it returns true, the read ends there. */
    bool (*ends_at)(void *ctx, const struct read_position *passed);
    struct mono_us ends_after;
};

static inline bool table_has_read_repair(const struct table *t)
{
    return bytes_equal_str(t->options.read_repair, "BLOCKING");
}

/* Names what was decided last of conditional updates of a partition, while no other one was under
 * way. */
struct coord_decision {
    bool is_known;
    int64_t us;
    uint64_t proposer;
    int64_t time_s; /* the second that decisions have recorded; it holds even without is_known */
};
#define COORD_NOTHING_DECIDED ((struct coord_decision){.is_known = true})

/* Of a read of one key whose answer is to be of one moment: it comes in one chunk, of so many rows
 * and bytes at most. rows_max 0: it comes in as many as it takes. */
struct coord_whole {
    uint32_t rows_max;
    size_t bytes_max;
    /* Fewer rows will do, but not none. Else so many are read that the answer has rows_max, or all
     * that there are. */
    bool may_be_short;
    /* The caller answers coord_read_asks(), and this was decided when it began. */
    bool can_ask;
    /* Nobody has looked for decisions, as there were no votes yet: the caller is asked anyway. */
    bool is_unvoted;
    struct coord_decision decided;
    /* Expiry must not run backwards (server/execute/cas.h). A node that is alone judges it at the
     * moment of the read. A cluster reads by agreed_s, and asks its caller about an answer in which
     * something expires until near_s. 0: it goes by the second of the command. */
    int64_t agreed_s, near_s;
    /* Null, or what a majority of the voters has answered to coord_put_look_command(). */
    struct bytes looked;
};
/* Appends the encoded command that voters answer for a SERIAL read of one row. */
void coord_put_look_command(const struct read_command *c, struct buf *out);
/* The most that such a chunk may have. */
#define COORD_WHOLE_BYTES_MAX ((size_t)64 * 1024 * 1024)

struct coord_read;

/* What reads leave for the next ones of the same endpoint, so that a read allocates nothing:
 * buffers of results, memory of positions. A zeroed one is empty. */
enum { COORD_SPARES_MAX = 128 };
struct coord_spares {
    uint32_t count;
    size_t bytes; /* of the buffers */
    struct coord_spare {
        struct buf result, marks;
        struct arena arena;
    } spare[COORD_SPARES_MAX];
};
void coord_spares_free(struct coord_spares *s);
/* Lends m the buffers and the arena of an earlier read. */
void read_borrow(struct coord_spares *s, struct message_read *m);
/* Takes them back, or frees them when there are enough. */
void read_give_back(struct coord_spares *s, struct message_read *m);

/* The members of whose data all of an answer was made: who gave a digest that did not agree, or
 * answered a question that was asked anew, has not. */
struct coord_sources {
    bool any; /* false: nothing has been answered in a cluster yet */
    uint16_t count;
    member_number members[REPLICAS_MAX];
};

/* Whatever is pointed to must outlive the read. */
struct coord_read_options {
    struct coord_env *env;
    uint16_t cl;
    const struct read_command *command;
    const struct read_position *position;
    /* The table is made by this very endpoint (virtual tables). */
    bool local_only;
    /* Only this node's shards are read, whatever the ring says. */
    bool this_node_only;
    /* Tables with sloppy_quorum are read so (sloppy.c). */
    bool may_be_sloppy;
    /* It does not fail for the tombstones that it meets. Only of a range: other nodes know it by a
     * budget of UINT32_MAX to be scanned. */
    bool any_tombstones;
    /* The sink gets tombstones too. The command must have with_tombstones, and no limit. */
    bool keeps_tombstones;
    /* Replicas are repaired whatever the table's option read_repair says. */
    bool always_repairs;
    /* It is a client's SELECT, which is refused rather than to wait for an overloaded replica. */
    bool may_be_refused;
    /* A client's scan that reads its whole range in this request: see range_limit.h. */
    bool is_unpaged;
    /* Its client has chosen a shorter timeout than the node's, so its time shows no overload. */
    bool has_short_timeout;
    uint32_t role; /* see message_read.role */
    struct coord_whole whole;
    struct coord_sink sink;
    struct mono_us deadline; /* of its messages */
    /* The read lives in it, but for what it borrows from spares and what replicas malloc. */
    struct arena *arena;
    struct sender *sender; /* hears of each reply, and gives it to coord_read_reply() */
    struct coord_spares *spares;
    /* Takes note of the answer's sources. NULL: nobody wants to know. */
    struct coord_sources *sources;
    /* NULL, or coord_read_plan() of the request's previous read. */
    const struct replica_plan *earlier_plan;
    /* The epoch of a VERB_SCAN that is served: if it is too old the asker must know. 0: the read is
     * this node's own, and is judged by its newest view. */
    uint64_t epoch;
    /* Of a VERB_SCAN that is served: where the answers of this node's shards are added up. */
    struct read_load *load;
};

/* Is called before a read whose level a user has chosen. It refuses (ERR_UNAVAILABLE, ERR_INVALID)
 * what can be refused without a key; where that takes the key's replicas, the read does it. */
err_t coord_read_check(const struct coord_env *e, uint16_t cl, const struct table *t,
                       struct fail *fail) MUST_USE;
/* True if a read that is decided has failed as replicas are overloaded. */
bool coord_read_is_refused(const struct coord_read *r);
/* Starts a read. If it fails at once (ERR_UNAVAILABLE, ERR_INVALID for the level) coord_read_err()
 * says so. */
struct coord_read *coord_read_start(const struct coord_read_options *o, struct message_queue *out);
/* Returns how far the read has come. It may be over before the first reply: when there is no key
 * left to be read, or when it has failed. */
enum coord_progress coord_read_progress(const struct coord_read *r);
/* Returns the read that a message belongs to, of those of a request; NULL if it belongs to its
 * write. */
static inline struct coord_read *coord_read_of(const struct message *m)
{
    return m->part;
}
/* Takes a reply, feeds the sink, sends what comes next. It returns COORD_DECIDED once, when the
 * client may be answered while messages are still out. */
enum coord_progress coord_read_reply(struct coord_read *r, struct message *m,
                                     struct message_queue *out);
/* True if an answer that is to be of one moment waits for the caller. Replicas that are asked while
 * others write may show different moments, and one that missed a decision has the next one without
 * it: merged they may be what never was. So the caller finds out what was decided last by now, and
 * tells it (NULL: nobody could look). If that was so before too, the answer is true; else the
 * replicas are asked again. */
bool coord_read_asks(const struct coord_read *r);
/* Returns the first second after after_s at which something in that answer expires, if that is no
 * later than near_s; else INT64_MAX. The answer is read again if the time that is told has reached
 * one. */
int64_t coord_read_expiry(const struct coord_read *r, int64_t after_s);
enum coord_progress coord_read_told(struct coord_read *r, const struct coord_decision *d,
                                    struct message_queue *out);
/* Gives what is asked from now on until then, for a read that may take any time as long as replicas
 * answer. */
void coord_read_extend(struct coord_read *r, struct mono_us deadline);
/* Returns when coord_read_tick() has something to do: it asks another replica when the first ones
 * are slow, and lets ranges begin that wait for their turn. */
struct mono_us coord_read_deadline(const struct coord_read *r);
enum coord_progress coord_read_tick(struct coord_read *r, struct message_queue *out);
/* Returns OK, or how a read has failed that is decided. All that the client is told is in fail.
 * Without fail it is the error as a shard or the sink gave it. */
err_t coord_read_err(const struct coord_read *r, struct fail *fail) MUST_USE;
/* Returns how many bytes the chunks take that have come: they are held until they are consumed, or
 * for the next ones. */
size_t coord_read_bytes(const struct coord_read *r);
/* Returns what the read has learned about slow and failing replicas, or NULL. It lasts as long as
 * the read's arena. */
const struct replica_plan *coord_read_plan(const struct coord_read *r);
/* Gives the read up: the sink is not called any more. Replies that are still out are awaited. */
void coord_read_cancel(struct coord_read *r);
/* Gives the read up because its time is over, and fills in fail: ERR_READ_TIMEOUT, with what was
 * received of what the level asks for. */
err_t coord_read_timeout(struct coord_read *r, struct fail *fail);
/* Frees results that were not consumed. Nothing may be out. */
void coord_read_end(struct coord_read *r);

/* True if it may lack writes that only absent replicas have, as the table is sloppy. */
bool coord_read_is_sloppy(const struct coord_read *r);
/* Returns the most tombstones that one replica met for one of the keys, or for the range. */
uint64_t coord_read_tombstones(const struct coord_read *r);
/* Returns how often the digests of the replicas have differed in this read so far. */
uint32_t coord_read_mismatches(const struct coord_read *r);
/* Returns the token of that key. */
struct token coord_read_tombstones_token(const struct coord_read *r);
/* … and the most bytes of rows that one gave for them, so far. */
uint64_t coord_read_rows_bytes(const struct coord_read *r);

/* Makes m->digest of what was read and of where it ends, but for what may be purged by
 * m->budget.horizon_s. m->result is emptied. */
err_t coord_read_digest(struct message_read *m) MUST_USE;
/* Takes the last partition out of a chunk that is larger than m->ahead_bytes_max, unless it is
 * needed now. Its mark stays, so that the scan knows when to ask for it again. Without this, a scan
 * over large rows would hold one of them for every shard. The chunk of a key is dropped
 * instead, and ERR_READ_SIZE is returned. */
err_t coord_read_limit_ahead(struct message_read *m) MUST_USE;

/* Aborts if the read violates one of its invariants. For tests, between two events. */
void coord_read_check_invariants(const struct coord_read *r);

#endif
