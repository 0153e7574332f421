/* Messages between endpoints. An endpoint is a shard or one of the node's services (control, log,
 * jobs, lanes); each is driven by one thread. A message may be for an endpoint of another node: the
 * lane of the sender's thread carries it there and back (server/internode/lane.h).
 *
 * A message is owned by its sender and lent to the receiver: the receiver fills in the reply
 * fields, sets is_reply and sends the very same object back. So nothing is allocated to deliver
 * one, and the sender must keep it (and what it points to) until the reply is back: then
 * message_returned() gives it to the sender. One-way messages (needs_reply false) are malloc'ed and
 * freed by the receiver with message_free(). */
#ifndef SERVER_MESSAGE_MESSAGE_H
#define SERVER_MESSAGE_MESSAGE_H

#include "cql/base/list.h"
#include "cql/data/conflict.h"
#include "cql/data/read.h"
#include "cql/schema/change.h"
#include "server/cluster/view.h"
#include "server/message/hint_tally.h"
#include "server/message/message_trace.h"

enum verb {
#define X(name, text) VERB_##name,
#include "server/message/verbs.def"
    VERB_COUNT
};

/* Endpoint numbers: shards are 0 … shards - 1. */
enum {
    ENDPOINT_CONTROL = 0xFFF0,
    ENDPOINT_LOG = 0xFFF1,
    /* The shard that owns the request's token, whichever it is. Only other nodes are asked so. */
    ENDPOINT_TOKEN = 0xFFF3,
    /* The job threads follow from here on: see job_threads.h. */
    ENDPOINT_JOBS = 0xFE00,
    /* Those that hash passwords follow from here on. */
    ENDPOINT_PASSWORDS = 0xFFF8,
    ENDPOINTS_PASSWORDS_MAX = 8,
    /* Lanes follow from here on: those of the loops, then control's. */
    ENDPOINT_LANE = 0xF000
};
/* message.node of a message that itself says where it goes (message_bytes.to_address). */
enum { NODE_BY_ADDRESS = 0xFFFF };

struct message;

/* What waits for replies on a shard: a member of a request, a scan, the hinter … reply() is called
 * with each message that comes back, on the thread that sent it. */
struct sender {
    void (*reply)(struct sender *s, struct message *m);
};

struct message {
    /* Who hears of the reply, of a message that a shard sent. */
    struct sender *sender;
    /* The sender's own: it says for which of its parts the message was sent. */
    void *part;
    struct message *next; /* in the queue where the message is */
    uint16_t from, to;
    uint8_t verb;
    bool is_reply, needs_reply;
    /* With an error: it was for another node, and has never left this one. */
    bool is_unsent;
    /* It is a VERB_READ that may share a request with others: see lane_send_batch(). */
    bool is_batchable;
    /* 0: the message is for this node. Else the member whose endpoint `to` is; of a reply the one
     * that answered. */
    member_number node;
    err_t err; /* of the reply */
    /* A message to another node is back by then, if need be with ERR_TIMED_OUT. */
    struct mono_us deadline;
    /* When it was last routed, or sent to another node. 0: nobody has noted it. */
    struct mono_us came;
    /* The epoch of the view by which the sender chose the replicas of a read, a write or a repair,
     * and judges their answers. Lanes, and nodes that pass the message on, carry it unchanged; a
     * shard serves it by view_refuses(). 0: no replicas were chosen. */
    uint64_t epoch;
    /* The receiver's own use: the log sequence number that its answer waits for. */
    uint64_t seq;
    /* NULL, or where the receiver notes what it does. It is lent like the message. */
    struct message_trace *trace;
};

/* Gives a message that has come back to its sender. */
static inline void message_returned(struct message *m)
{
    m->sender->reply(m->sender, m);
}

/* A FIFO of messages; a zeroed struct is empty. */
struct message_queue {
    struct message *head, *tail;
};
static inline void message_push(struct message_queue *q, struct message *m)
{
    m->next = NULL;
    if (q->tail)
        q->tail->next = m;
    else
        q->head = m;
    q->tail = m;
}
static inline void message_push_first(struct message_queue *q, struct message *m)
{
    m->next = q->head;
    q->head = m;
    if (q->tail == NULL)
        q->tail = m;
}
/* Takes the first message out, or returns NULL. */
static inline struct message *message_pop(struct message_queue *q)
{
    struct message *m = q->head;
    if (m == NULL)
        return NULL;
    q->head = m->next;
    if (q->head == NULL)
        q->tail = NULL;
    return m;
}
/* Turns m into its reply and queues it. */
static inline void message_reply(struct message_queue *q, struct message *m, err_t err)
{
    uint16_t to = m->from;
    m->from = m->to;
    m->to = to;
    m->is_reply = true;
    m->err = err;
    message_push(q, m);
}
/* Frees a one-way message that has no body of its own. */
void message_free(struct message *m);

/* Why a mutation is written. */
enum write_kind {
    /* A client's write. */
    WRITE_CLIENT,
    /* A hint; and a batch that the batchlog replays, or a write that its client may have sent
     * before. The receiver refuses one that is older than gc_grace_seconds by its clock
     * (ERR_STALE); whether it is given up then its sender judges. */
    WRITE_HINT,
    WRITE_BATCH,
    /* What a replica lacks, as a read or a repair found (no hint is left for that): as large as
     * many writes have made it. */
    WRITE_REPAIR,
    /* A row of a local table (a hint, the batchlog). It is answered when it is synced, in every
     * mode. */
    WRITE_LOCAL,
    /* A client's write that the receiver keeps as a hint for a replica that is down: it stands in
     * for it in a sloppy quorum. It is answered when it is synced, in every mode. */
    WRITE_KEEP,
    /* Rows of a backup or an SSTable. They are stored like a repair, but no replica has had them
     * before. */
    WRITE_IMPORT,
};
/* True if the rows have been stored before, so that the mutation can have any size. */
static inline bool write_kind_is_copy(enum write_kind kind)
{
    return kind == WRITE_REPAIR || kind == WRITE_IMPORT;
}
/* True if the write is answered when it is synced, whatever the sync mode. */
static inline bool write_kind_needs_sync(enum write_kind kind)
{
    return kind == WRITE_LOCAL || kind == WRITE_KEEP;
}
/* What a client's write lost to on a replica. */
struct write_loss {
    struct row_loss row;
    /* Who coordinates the write notes: which of its mutations it was, and the member that said so;
     * 0 is this node. */
    struct bytes mutation;
    member_number member;
    /* The cells that have won, as a body (row_conflicts()): of tables that log lost writes. */
    size_t won_bytes;
    uint8_t won[];
};
/* Returns one that its reader frees. */
struct write_loss *write_loss_new(const struct row_loss *row, struct bytes won);

/* VERB_WRITE asks a shard to apply one mutation. The reply comes when that is as durable as the
 * sync mode promises. */
struct message_write {
    struct message head;
    struct bytes mutation;
    struct token token; /* of its key */
    /* The mutation goes through the commit log (durable_writes). */
    bool log;
    uint8_t kind;            /* enum write_kind */
    member_number keeps_for; /* of WRITE_KEEP: the replica */
    uint32_t role;           /* of the client, whose shares count; or ROLE_NOBODY */
    /* The lane's: how much of a large WRITE_REPAIR the other node has been sent. */
    struct mutation_cut cut;
    bool has_more;
    int64_t piece_us; /* each piece may take so long: the time that the message had */
    /* Reply to a client's write: NULL, or it lost. Who gets the reply frees it. */
    struct write_loss *loss;
    /* To another datacenter: the receiver sends the same mutation to the nodes of these messages
     * too, and hands their answers back one by one as they come. The messages are lent with this
     * one, have head.node set, and come back on their own. */
    struct message_write **forward;
    uint16_t forward_count;
};

/* A read should wait in line for no more than one of so many parts of the time that it has. */
enum { READ_TARGET_PARTS = 5, READ_WORK_US_MAX = 60 * 1000 * 1000 };
/* What a shard that is behind says with its answer (shard/gate.h). Else it is all zero. */
struct read_load {
    bool is_told;
    /* The shard is overloaded, and the read has waited for too long. */
    bool is_marked;
    /* How the node divides its tokens: so the asker knows which other reads that shard gets. */
    uint8_t ignore_msb;
    uint16_t shards;
    uint32_t work_us; /* 0: it was not served */
};

/* VERB_READ asks a shard for one chunk of one partition. VERB_SCAN asks a whole node for one chunk
 * of a range, or of several keys: the shard that gets it merges all of its node's shards. */
struct message_read {
    struct message head;
    const struct read_command *command; /* stays as it is while it is lent */
    struct token token;                 /* of the key, of a VERB_READ to another node */
    /* Only `digest` is wanted, and `result` is left empty. */
    bool digest_wanted;
    /* Reply: result_digest() of the chunk that would have been returned, and of where it ends. */
    uint8_t digest[16];
    /* Where the chunk begins. Reply: where the next one does; its bytes are in `arena`. */
    struct read_position position;
    struct read_budget budget;
    /* These three the coordinator frees. The replica allocates in them: the position, the rows, and
     * the marks if budget.marks says so. */
    struct arena arena;
    struct buf result, marks;
    bool more; /* reply: there is another chunk */
    /* Of a read with tombstones: the horizon that the asker knows, for the digest. Reply: the one
     * that this replica vouches for (storage/horizon.h). */
    int64_t horizon_s;
    uint64_t tombstones; /* reply: the tombstones and expired atoms that the chunk met */
    /* Reply: the dead stretches that `result` lacks (cql/data/stretch.h), in `arena`. */
    struct bytes stretches;
    /* Nothing has been done yet for the client's request that it is of: a shard that is overloaded
     * may answer ERR_BUSY. */
    bool may_be_refused;
    /* Whose share of the time it counts against (shard/gate.h): a role's id, or ROLE_NOBODY. */
    uint32_t role;
    /* Its scan has begun, and waits for this message only. Not sent to other nodes. */
    bool is_awaited_alone;
    /* 0, or the chunk may be read ahead of its use, and is cut or refused if it has more bytes: see
     * coord_read_limit_ahead(). Other nodes accept the limit only for a key. With needs_first the
     * first partition of a range is needed now. */
    bool needs_first;
    uint32_t ahead_bytes_max;
    /* What has expired when it is read is left out, too. Not sent to other nodes. */
    bool is_of_now;
    struct read_load load; /* reply */
    /* The coordinator's: NULL, or where it counts, and for how much (coord/window.h). */
    struct window *window;
    uint32_t owed_us;
};

/* Returns the read that m is, or NULL if it has another verb. */
static inline const struct message_read *message_as_read(const struct message *m)
{
    return m->verb == VERB_READ || m->verb == VERB_SCAN
               ? container_of(m, const struct message_read, head)
               : NULL;
}

/* True if coord_read_limit_ahead() is to see the chunk that was read. */
static inline bool read_is_far_ahead(const struct message_read *m)
{
    return __builtin_expect(m->ahead_bytes_max != 0, 0) && m->result.n > m->ahead_bytes_max;
}

/* VERB_SLICE: a request asks its own shard for time (server/execute/slices.h). The reply comes in
 * the slice, or says ERR_BUSY. */
struct message_slice {
    struct message head;
    uint32_t role;
    bool may_be_refused; /* it is the request's first */
};

/* VERB_COUNTER asks a replica to lead an update of counters (cql/data/counter.h). Its request is
 * the level, u8, and the update; the reply says nothing, or what the client is to be told
 * (counter_put_outcome()). An error says that nothing was done, but for ERR_TIMED_OUT and
 * ERR_LOST of one that was sent. The same is true of VERB_JUDGE, which says what an operation is
 * (server/execute/cas_wire.h).
 *
 * VERB_GOSSIP (one way), VERB_METADATA, VERB_BACKUP and VERB_RELAY go between the controls of two
 * nodes, VERB_REPAIR between the repairers of two nodes, on their shards 0. Only they know what the
 * bytes say. A shard also sends a VERB_RELAY to its own control, to check an import. */
struct message_bytes {
    struct message head;
    struct address to_address; /* with NODE_BY_ADDRESS */
    /* With VERB_GOSSIP and VERB_METADATA: a connection that this host has opened from to_address
     * may carry the message. With zeros, only one that this node has opened may. */
    struct uuid shares_with;
    /* These two the receiving lane sets: where the sender listens, and which member asks for a
     * repair. */
    struct address from_address;
    member_number from_member;
    /* The sender mallocs and frees it; of a one-way message message_bytes_free() does. */
    struct buf request;
    /* The receiver appends to it, and the sender frees it. It is empty at first, but may have
     * memory. */
    struct buf reply;
};
/* Frees a one-way message and what it says. */
void message_bytes_free(struct message_bytes *m);
/* Appends how an update of counters has failed. */
void counter_put_outcome(struct buf *out, const struct fail *f);

/* What changed in the cluster that clients may have asked to be told of. */
enum view_event_kind {
    VIEW_SCHEMA, /* SCHEMA_CHANGE: schema */
    VIEW_UP,     /* STATUS_CHANGE */
    VIEW_DOWN,
    VIEW_NEW_NODE, /* TOPOLOGY_CHANGE */
    VIEW_REMOVED_NODE,
    VIEW_MOVED_NODE,
};
struct view_event {
    enum view_event_kind kind;
    struct schema_event schema;
    struct address native; /* of the node, as drivers know it */
};
/* VERB_VIEW: control gives shards and lanes a new view, to which the receiver takes its own
 * reference. The events are control's and live until the reply. */
struct message_view {
    struct message head;
    struct view *view;
    const struct view_event *events;
    uint32_t events_count;
    /* For store_set_pending(). */
    const struct pending_table *pending;
    size_t pending_count;
};

/* VERB_BEHIND: a lane tells control, one way, that a peer has a later epoch than this node. */
struct message_behind {
    struct message head;
    struct address peer;
    uint64_t epoch;
};

/* VERB_BROKEN: a lane of a large cluster tells control, one way, whose connection has failed. */
struct message_broken {
    struct message head;
    struct address peer;
};

/* VERB_MOVED: shard 0 tells control that this node has done its part of a step of a change of
 * membership (server/cluster/metadata/change.h), and how many bytes that moved. Or each shard of a
 * node that leaves tells it that all which it keeps for others is handed over. */
struct message_moved {
    struct message head;
    uint64_t step_epoch, bytes;
    bool is_handed_over;
};

/* VERB_PROGRESS: shard 0 tells control, one way, how many of the tables that move this node has
 * done, and the bytes so far. */
struct message_progress {
    struct message head;
    uint64_t step_epoch, bytes;
    uint32_t files, files_done; /* as Cassandra calls them: a table of a group of ranges */
};

/* VERB_LACKS: a shard tells control, one way, what it lacks of what it had (enum member_lacks). */
struct message_lacks {
    struct message head;
    uint8_t lacks;
};

/* VERB_KEEPS: a shard tells control for which members it keeps hints, which writes have no hint,
 * and what has become of hints. */
enum { KEEPS_MAX = 256 };
struct message_keeps {
    struct message head;
    uint16_t count;
    uint16_t behind_count; /* these first members should have had theirs by now */
    member_number members[KEEPS_MAX];
    bool has_scanned; /* that list is complete */
    /* What has happened since the last message. */
    struct hint_news {
        bool has_damage; /* hints for unknown members are gone */
        struct missed_list missed;
        struct hint_tallies tallies;
    } news;
};

/* VERB_CAUGHT_UP: shard 0 tells control, one way, that a record of the view has been repaired. */
struct message_caught_up {
    struct message head;
    struct missed_writes repaired;
};

/* Makes m a VERB_AWAIT to the sender's own shard, which gives it back once it has a view of that
 * epoch, or ERR_TIMED_OUT at the deadline: so a request that was refused for its epoch waits. */
static inline void message_await(struct message_queue *q, struct message *m, struct sender *sender,
                                 void *part, uint16_t self, uint64_t epoch, struct mono_us deadline)
{
    *m = (struct message){.sender = sender,
                          .part = part,
                          .from = self,
                          .to = self,
                          .verb = VERB_AWAIT,
                          .needs_reply = true,
                          .epoch = epoch,
                          .deadline = deadline};
    message_push(q, m);
}

#endif
