/* What the files of a read share: read.c (this node's shards), read_replicated.c (a cluster),
 * read_unit.c (one key or piece of the ring of it), scan.c (VERB_SCAN: this node's shards for a
 * coordinator), and outcome.c, which tells the client how a read has failed. */
#ifndef SERVER_COORD_READ_PRIV_H
#define SERVER_COORD_READ_PRIV_H

#include "cql/base/list.h"
#include "cql/base/order.h"
#include "cql/data/digest.h"
#include "cql/data/read_wire.h"
#include "cql/data/resolve.h"
#include "cql/data/stretch.h"
#include "server/coord/coord.h"
#include "server/coord/latency.h"

/* Bounds of one chunk. */
enum { CHUNK_ROWS_MAX = 4096, CHUNK_BYTES_MAX = 512 * 1024, CHUNK_SCANNED_MAX = 32768 };
/* A further chunk from this node costs no round trip. A filter looks at so many rows in about a
 * millisecond. */
enum { LOCAL_CHUNK_SCANNED_MAX = 8192 };
/* Of several streams each chunk is smaller: together they are what a request holds besides its
 * result. Where a datacenter far away is asked more go at once, as each round trip takes long, in
 * chunks that are smaller still. */
enum {
    SHARED_CHUNK_BYTES_MAX = 64 * 1024,
    FAR_CHUNK_BYTES_MIN = 8 * 1024,
    KEYS_WINDOW = 16,
    RANGES_WINDOW = 16,
    FAR_WINDOW = 128,
    /* The most keys that a query reads ahead, and the most queries of a shard that do so. */
    AHEAD_WINDOW = 128,
    AHEAD_READS_MAX = 16,
    /* So often replicas are asked again that disagree about an answer of one moment: most often
     * somebody was writing. Then what they say is merged: see coord_read_asks(). */
    WHOLE_TRIES = 3,
    /* Where rows of one replica were deleted on another, so many times as many may follow. */
    SURPLUS_TIMES = 16
};

/* Returns how many of the rows wanted a shard is asked for: its share, and some standard deviations
 * more. Too little is asked for again, too much is read in vain. */
static inline uint32_t read_share(uint32_t wanted, uint32_t shards, uint32_t deviations)
{
    uint32_t mean = wanted / shards, root = 0;
    while ((root + 1) * (root + 1) <= mean)
        root++;
    return mean + deviations * root + deviations + 2;
}

/* Returns how many keys of a read may be under way, when `finished` are done. A read that begins
 * inside a partition may need no other. Their number doubles with each round trip in any case,
 * because the keys that follow a wide partition may have no rows. */
static inline uint32_t read_keys_at_once(const struct coord_read_options *o, size_t finished)
{
    if (o->sink.keys_wanted == NULL)
        return o->sink.rows_wanted(o->sink.ctx);
    if (finished == 0)
        return o->position->set && o->position->rows_begun && !o->position->partition_done
                   ? 1
                   : o->sink.rows_wanted(o->sink.ctx);
    return (uint32_t)max_u64(o->sink.keys_wanted(o->sink.ctx), finished);
}

/* --- A cluster's ------------------------------------------------------------------------------ */

/* A VERB_READ or VERB_SCAN to one replica, or a VERB_AWAIT. */
struct contact {
    struct contact *next; /* in the unit's list, or free */
    struct unit *unit;
    uint32_t round;  /* of the unit. What comes of an older one is no longer wanted */
    uint8_t replica; /* index into unit->all */
    bool out, digest;
    struct plan_call call;
    struct latency_question question;
    /* The unit's when it was asked: a search goes on with another one while this may be out. */
    struct read_command command;
    struct find find;
    struct message_read message;
};

/* Mutations of one chunk's repair. They outlive their unit's chunk where a replica answers late. */
struct repair_batch {
    struct arena arena;
    struct repair_write *writes;
    uint32_t out;
};
struct repair_write {
    struct unit *unit;
    struct repair_batch *batch;
    uint32_t round;
    struct repair_write *next; /* of its batch */
    uint8_t replica;
    bool is_back;
    struct plan_call call;
    struct message_write message;
};

/*            ┌───────────────(all say the same, or only one was asked)────────────┐
 *   READ ────┤                                                                    ├──▶ READY ──▶
 *            └──(digests differ)──▶ FULL ──┬──(merged; nobody lacks anything)─────┤
 *   (a range begins as FULL,               └──(some do)──▶ REPAIR ──(level again)─┘
 *   or as FIND, which says what of it is read in FULL: find.c)
 *
 * A unit that is READY is consumed, and then READ again or gone. One that a replica refuses, as its
 * view is too old, waits in AWAIT_VIEW for a newer one, and is then replaced by new ones for what
 * it has not given yet. REST stands for what is to be planned later. */
enum unit_phase {
    UNIT_FIND,
    UNIT_READ,
    UNIT_FULL,
    UNIT_REPAIR,
    UNIT_AWAIT_VIEW,
    UNIT_READY,
    UNIT_REST
};

/* One key, or one piece of the ring whose replicas are the same everywhere; read chunk by chunk.
 * Sets are bits over all.nodes. */
struct unit {
    struct unit *next;
    struct replicated *r;
    struct view *view; /* a reference: it judges the unit, and `all` are its members */
    /* The part of the caller's command that is this unit's. It reads with tombstones unless one
     * replica is enough. */
    struct read_command command;
    struct token token; /* of the key, or of the range's end */
    struct replicas all;
    enum unit_phase phase;
    bool lone;                  /* the level asks for one replica: its live rows are the answer */
    bool keyed;                 /* it is a key: there are digests, and speculation */
    bool is_refused;            /* a search in its key costs more than reading it */
    bool is_ahead;              /* it is read ahead, so replicas refuse large chunks */
    bool is_merged;             /* of answers that may be of different moments, which matters */
    bool is_timely;             /* the caller knows of nothing in its chunk that has expired */
    uint32_t round, out;        /* messages, of all rounds */
    uint32_t asked, acked;      /* in this round */
    uint32_t failed;            /* in any round of this chunk, with errs */
    struct repair_batch *batch; /* while repairs of this round are out */
    int64_t trip_us;            /* that the last answer has taken */
    /* Of a SERIAL read: a merged answer was discarded, as updates may have come in between. */
    bool is_outrun;
    /* Of a sloppy read (sloppy.c): those that must all answer; 0: the level says who. And those
     * whose answers do not count. */
    uint32_t wanted, uncounted;
    struct contact *contacts; /* of this round, in the order in which they were asked */
    struct read_budget budget;
    struct buf stretch_bound; /* holds budget.stretch.bound */
    /* The last chunk left out no dead stretch, and its replicas differed. The next one is likely to
     * differ too, and leaves out none either. */
    bool shuns_stretches;
    uint32_t surplus; /* rows that the next chunk asks for beyond those that are wanted */
    struct mono_us speculate_at;
    err_t errs[REPLICAS_MAX];
    int64_t horizon_s;                 /* of the chunk: the highest that its replicas vouch for */
    uint64_t tombstones[REPLICAS_MAX]; /* met there so far */
    uint64_t bytes[REPLICAS_MAX];      /* of rows that came from there */
    uint32_t repairs_left[REPLICAS_MAX];
    /* Where the chunk at hand begins, and once it is merged the next one. */
    struct read_position position;
    struct buf pk, ck, chunk;
    /* In REPAIR: where the chunk began. */
    struct read_position start;
    struct buf start_pk, start_ck;
    bool more;
    struct found *found; /* find.c; NULL: nothing was searched for */
    struct find find;    /* command.find, where replicas may refuse it */
};

struct replicated {
    struct coord_read *read;
    struct coord_read_options o;
    const struct keyspace *ks;
    struct replica_plan plan;
    struct unit *units, **units_end; /* in the order of the answer */
    struct unit *free_units;
    struct contact *free_contacts;
    /* How many units may be under way, and how many are wanted. */
    uint32_t units_count, finished, window, concurrency;
    uint64_t tombstones; /* the most that any replica of any unit met */
    uint64_t rows_bytes; /* the most that came from one */
    uint64_t returned;   /* rows taken by the sink, as it counts */
    /* The value of `returned` when the previous unit finished. */
    uint64_t returned_before;
    uint32_t sparse; /* consecutive units that returned less than half of the mean number of rows */
    /* By how much the last large row has exceeded the size of a chunk, and `finished` then. */
    size_t excess_bytes;
    uint32_t finished_at_excess;
    /* Of the unit with the most tombstones. */
    struct token tombstones_token;
    uint32_t out;
    size_t next_key;
    struct token next_token; /* of a range: nothing behind it is planned yet */
    bool planned_all;
    bool started; /* the caller's position was given to a unit */
    bool stopped, told_end;
    bool running, waiting; /* of a range: as counted in o.env */
    bool is_sloppy;        /* see coord_read_is_sloppy() */
    bool is_refused;       /* see coord_read_is_refused() */
    bool whole_again;      /* all rows are read, as the first chunk fell short: see coord_whole */
    uint32_t disagreed;    /* so often replicas did, of an answer in one chunk */
    uint32_t mismatches;   /* see coord_read_mismatches() */
    bool has_chunks;       /* a unit had more than one: the replicas answer, and have much */
    bool has_several_keys;
    /* These spare a read of many keys a walk over all units after each reply. */
    uint32_t ready_count;         /* units in UNIT_READY */
    struct mono_us earliest;      /* no unit has an earlier speculate_at */
    size_t counted_bytes;         /* by the last walk of replicated_bytes() */
    size_t come_bytes;            /* of the replies since then */
    bool reads_ahead;             /* see read_ahead.c */
    bool has_read_ahead;          /* it counts in o.env until it ends */
    struct unpaged_scan *unpaged; /* NULL: it does not count as one */
    struct mono_us heard;         /* while it is running: when the last answer came */
    err_t err;
    struct fail fail; /* with err, in o.arena */
};

/* --- read.c ----------------------------------------------------------------------------------- */

/* Reads from this node's shards, whatever the view says. */
struct coord_read *read_start_local(const struct coord_read_options *o, struct message_queue *out);
/* For the sink of such a read, if it takes chunks in order: where what it is given ends a shard's
 * chunk, returns where the next one begins, which may be inside its last partition. Else NULL. */
const struct read_position *read_local_goes_on(const struct coord_read *r);
void coord_read_set_replicated(struct coord_read *read, struct replicated *r);
/* Returns the end of the ring's piece that begins behind `after`: its tokens have the same
 * replicas, which go to *all. */
struct token replicated_piece_end(const struct coord_env *e, const struct keyspace *ks,
                                  struct token after, struct replicas *all);

/* The budget of an answer in one chunk. again: rows of the first one were dead elsewhere. */
static inline struct read_budget read_whole_budget(const struct coord_whole *w, bool again)
{
    return (struct read_budget){.rows_max = again ? UINT32_MAX : w->rows_max,
                                .bytes_max = again ? COORD_WHOLE_BYTES_MAX : w->bytes_max,
                                .scanned_max = UINT32_MAX};
}

/* True if it is worth having the replicas leave out what the reader does not look at. */
static inline bool read_pick_is_worth_sharing(const struct read_command *c)
{
    return c->projection.leaves_much && c->projection.pick->count <= READ_SPANS_MAX;
}

/* read_looked.c: gives the live part of o->whole.looked. Returns false if the replicas have to be
 * read after all: something expires about now, or a limit or a report needs their answers. */
bool read_looked_rows(const struct coord_read_options *o, struct bytes *live_out);

/* True if the sink is to be asked whether the read ends among dead rows. */
static inline bool read_may_end_early(const struct coord_read_options *o)
{
    return o->sink.ends_at && o->env->now.mono.us >= o->sink.ends_after.us &&
           o->command->find == NULL && !o->sink.any_order;
}

/* Computes the digest of the chunk that a reply holds. Stretches behind the horizon do not change
 * it, because a replica that has purged them may remember none. */
static inline MUST_USE err_t read_message_digest(const struct read_command *cmd,
                                                 const struct message_read *m, int64_t horizon_s,
                                                 uint8_t out[DIGEST_BYTES])
{
    const struct read_position *end = m->more ? &m->position : NULL;
    return __builtin_expect(m->stretches.n != 0, 0) && stretches_have_atoms(m->stretches)
               ? stretch_digest(cmd, buf_bytes(&m->result), m->stretches, end, horizon_s, out)
               : read_digest(cmd, buf_bytes(&m->result), end, horizon_s, out);
}

/* True if these are more tombstones than a read may meet. */
static inline bool too_many_tombstones(const struct coord_read_options *o, uint64_t met)
{
    const struct coord_limits *l = o->env->limits;
    return l && l->tombstones_max > 0 && met > (uint64_t)l->tombstones_max && !o->any_tombstones;
}

/* True if replicas may leave out dead stretches of the read's keys. A read with a limit of
 * tombstones passes them all, so that its outcome does not depend on what replicas remember. The
 * deadline ends the work of a replica that has much to sum up. */
static inline bool read_asks_stretches(const struct coord_read_options *o)
{
    const struct read_command *c = o->command;
    return c->table->ck_count && !c->is_range && !c->with_tombstones && o->deadline.us &&
           !too_many_tombstones(o, UINT64_MAX);
}

/* True if these are more bytes of rows than a read may take. What is read for the node itself may
 * take any number. */
static inline bool too_many_bytes(const struct coord_read_options *o, uint64_t met)
{
    const struct coord_limits *l = o->env->limits;
    return l && l->read_bytes_max > 0 && met > (uint64_t)l->read_bytes_max && !o->any_tombstones &&
           !o->local_only;
}

/* True if the bytes of rows are to be counted that replicas give. */
static inline bool counts_bytes(const struct coord_read_options *o)
{
    const struct coord_limits *l = o->env->limits;
    return __builtin_expect(l && (l->read_bytes_warn | l->read_bytes_max) > 0, 0);
}

/* True if the table and the level allow asking further replicas beside slow ones. */
bool read_may_speculate(const struct coord_read_options *o);
/* Returns when to ask another replica for what is too much work to be done twice lightly: a chunk
 * of a scan, or a repair. trip_us: what an answer is expected to take at least. */
struct mono_us read_long_wait(const struct coord_read_options *o, int64_t trip_us);

/* Counts a speculative retry for the shard and for the table. That of a view counts for its base
 * table. */
void read_count_speculation(const struct coord_read_options *o);

/* --- listing.c: the entries of a view, from all that have some --- */

struct listing;
/* Begins to read them: from this node's shards, or, with all_nodes, from as many nodes as the level
 * needs for the whole ring. Every one gives what comes first in the view's order. */
struct listing *listing_start(struct coord_read *read, const struct coord_read_options *o,
                              bool all_nodes, struct message_queue *out);
enum coord_progress listing_reply(struct listing *l, struct message *m, struct message_queue *out);
/* As coord_read_deadline() and coord_read_tick(). */
struct mono_us listing_deadline(const struct listing *l);
void listing_tick(struct listing *l, struct message_queue *out);
enum coord_progress listing_progress(const struct listing *l);
size_t listing_bytes(const struct listing *l);
const struct replica_plan *listing_plan(const struct listing *l);
err_t listing_err(const struct listing *l);
void listing_stop(struct listing *l, err_t err);
void listing_check_invariants(const struct listing *l);
void listing_end(struct listing *l);

/* --- read_replicated.c: the calls of coord_read.h for a cluster's read ------------------------ */

void replicated_start(struct coord_read *read, const struct coord_read_options *o,
                      struct message_queue *out);
enum coord_progress replicated_progress(const struct replicated *r);
enum coord_progress replicated_reply(struct replicated *r, struct message *m,
                                     struct message_queue *out);
enum coord_progress replicated_tick(struct replicated *r, struct message_queue *out);
bool replicated_asks(const struct replicated *r);
int64_t replicated_expiry(const struct replicated *r, int64_t after_s);
enum coord_progress replicated_told(struct replicated *r, const struct coord_decision *d,
                                    struct message_queue *out);
struct mono_us replicated_deadline(struct replicated *r);
size_t replicated_bytes(struct replicated *r);
void replicated_end(struct replicated *r);
/* Ends the read with err, of which r->fail says more. */
void replicated_stop(struct replicated *r, err_t err);
/* Replaces u, whose view is too old, by units of the newest view that read what u has not given
 * yet. */
void replicated_plan_anew(struct replicated *r, struct unit *u, struct message_queue *out);
/* Starts the units for which there is room. */
void replicated_plan(struct replicated *r, struct message_queue *out);

/* read_invariants.c: as coord_read_check_invariants(). */
void replicated_check_invariants(const struct replicated *r);

/* --- read_ahead.c ----------------------------------------------------------------------------- */

/* Lets a read of several keys read ahead, if that is worthwhile and the shard has room. */
void read_ahead_begin(struct replicated *r);
/* Updates the concurrency of such a read. Returns true if further keys should be requested now,
 * and false if it should wait until more of them can be sent together. */
bool read_ahead_refill(struct replicated *r);
/* Returns ahead_bytes_max for a read of u. */
uint32_t read_ahead_limit(const struct unit *u);
/* Ends the read-ahead because of a large chunk, and suspends it for the table. */
void read_ahead_pause(struct replicated *r);

/* --- read_unit.c ------------------------------------------------------------------------------ */

/* Reads the chunk at u->position. */
void unit_read(struct unit *u, struct message_queue *out);
/* Does so once more: what came of u until now does not count. */
void unit_read_again(struct unit *u, struct message_queue *out);
void unit_reply(struct unit *u, struct contact *c, struct message_queue *out);
/* Asks one more replica if it is time to speculate. */
void unit_tick(struct unit *u, struct message_queue *out);
/* Gives up the contacts that are back; the others come to nothing. */
void unit_drop_contacts(struct unit *u);

/* --- read_repair.c ---------------------------------------------------------------------------- */

void unit_repair_reply(struct unit *u, struct repair_write *w, struct message_queue *out);

/* --- read_stretches.c ------------------------------------------------------------------------- */

/* Compares the stretches of u's answers. If they agree, the answers are replaced by what is left to
 * be merged, which is in rests. Otherwise it changes u->budget, with which the replicas are to be
 * asked again. The caller frees rests. */
bool unit_stretches_agree(struct unit *u, struct replica_answer *answers, const struct bytes *lists,
                          size_t count, struct buf *rests);

/* --- sloppy.c --------------------------------------------------------------------------------- */

/* True if u, of a table with sloppy_quorum, is read so. */
bool sloppy_reads(const struct unit *u);
/* As read_contacts(), for such a read: says also whose answers u needs. */
err_t sloppy_contacts(struct unit *u, struct contacts *out) MUST_USE;

/* --- find.c: a chunk of a search in an index, where one replica is not enough --- */

/* Gives u its own copy of the search. If several replicas are asked, each may refuse it. */
void unit_fit_find(struct unit *u);
/* Lowers u->budget to what a replica is to list at a time. */
void unit_limit_list(struct unit *u);
/* True if replicas may list the entries of u's search without reading their rows. */
bool unit_trusts_entries(const struct unit *u);
/* Goes on with u, which is of a key, as a search in its token. */
void unit_search_key(struct unit *u);
/* A replica cannot search so. From here on the next condition leads, or all rows are asked for. */
void unit_find_refused(struct unit *u);
/* Takes the answers to u's search: from now on u->command is of the rows that they name. It has no
 * keys where they name none. */
err_t unit_found(struct unit *u, const struct replica_answer *answers, size_t count) MUST_USE;
/* True if u->command is of what was found. */
static inline bool unit_reads_found(const struct unit *u)
{
    return u->found && !u->keyed && !u->command.is_range;
}
/* Ends the reading of what was found: u->command is of the range again. Returns true if there may
 * be more, behind *end. */
bool unit_found_end(struct unit *u, const struct read_position **end);
void unit_found_free(struct unit *u);

/* --- outcome.c -------------------------------------------------------------------------------- */

/* Ends the read, as u cannot reach its level. */
void unit_fail(struct unit *u);
/* Fills in fail for a read whose time is up: ERR_READ_TIMEOUT. */
err_t replicated_timeout(const struct replicated *r, struct fail *fail);

#endif
