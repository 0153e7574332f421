/* VERB_CAS: a request asks the shard of this node that owns the token to judge a transaction
 * (cql/plan/write/transaction.h), such as an UPDATE with an IF, and to write what comes of it: all
 * operations on a partition that come from a node's clients meet there. Of several partitions the
 * message names one: the first, or that by which it is handed over. */
#ifndef SERVER_EXECUTE_CAS_H
#define SERVER_EXECUTE_CAS_H

#include "cql/data/expiry.h"
#include "cql/plan/write/transaction.h"
#include "cql/schema/outdated.h"
#include "server/coord/coord_read.h"
#include "server/coord/replicas.h"
#include "server/execute/execute.h"
#include "server/message/message.h"

enum { CAS_ATTEMPT_MAX = 127 };

/* How far an operation had come when it failed, which decides what its client is told. */
enum cas_stage {
    CAS_NOTHING_DONE,
    /* It may have been written, or be written yet. */
    CAS_UNKNOWN,
    /* It is decided, but too few replicas have written it in time. */
    CAS_COMMIT_LATE,
};

struct message_cas {
    struct message head;
    struct token token;
    const struct table *table;
    struct bytes key;
    uint16_t serial; /* CL_SERIAL, CL_LOCAL_SERIAL; CL_ALL when repair finishes a round */
    uint16_t commit; /* the level of the write */
    /* The receiver has all of these while the message is lent: the request's own memory may be in
     * use meanwhile. `run` lies in `memory`, like the text of an error; what cas_judge() makes lies
     * in `answer`. */
    struct cas_run *run; /* NULL: a SERIAL read follows, which must see all that was decided */
    struct arena memory, answer;
    struct fail fail;
    /* What cas_put() makes bytes of, if another node is to judge it. Only this node's own clients
     * in a cluster give an env; only statements have parts. The receiver only reads them. */
    const struct exec_env *env;
    const struct modify_part *parts;
    size_t parts_count;
    enum modify_batch batch;
    struct request_loan *loan; /* NULL, or the memory of the run's steps */
    /* Of one action on an item, which its client may send again: see server/paxos/receipts.h. */
    bool has_receipt;
    uint8_t attempt; /* 1 to CAS_ATTEMPT_MAX; 0: unknown */
    struct uuid receipt;
    /* No other node is asked to judge it, or not again. */
    bool stays;
    /* Of another node's client: the datacenter that LOCAL levels mean, the protocol version of the
     * answer, and references to what `run` uses. Null, or 0, of this node's own. */
    struct bytes dc;
    uint8_t version;
    bool takes_rows; /* its node wants the rows with ERR_LONG_CALLS */
    struct schema *schema;
    struct statement **statements;
    size_t statements_count;
    /* Of a read: 0, or the second that is to be recorded for the partition at least. */
    int64_t wanted_s;
    /* Of a read of one row: empty, or the encoded command that the voters answer too. */
    struct bytes command;
    /* Of a read: a voter wants its pins closed (server/paxos/pins.h), which takes a decision. */
    bool closes;
    uint64_t taken_epoch; /* of the view in which the shard that judges it has taken it */
    /* Reply. */
    struct cas_verdict verdict;
    /* Of a read: what was decided last. Unknown, and without a time, if another node has looked. */
    struct coord_decision decided;
    /* Null, or the answer to `command` that a majority has given while nothing was open. */
    struct bytes rows;
    bool has_large_rows;  /* their copies have cost more than a second round trip would */
    struct bytes specs;   /* null, or the verdict's columns as the client gets them */
    enum cas_stage stage; /* with an error */
    uint16_t contentions; /* when it is late: how often its round gave way to another */
};

/* Returns the present moment of a shard, for judging there; time_s is that of cas_time(). What is
 * made lives in a. */
static inline struct cas_moment cas_moment_of(struct execute_host *h, int64_t time_s,
                                              struct arena *a)
{
    time_s = time_s ? time_s : wall_s(h->now.wall);
    return (struct cas_moment){h->now, &h->random, &h->timeuuid,   &h->logs,
                               a,      time_s,     CAS_ROWS_WHOLE, 0};
}

/* --- Expiry ----------------------------------------------------------------------------------- */

/* Once an operation has seen something expired, no later one may see it alive, whatever the clock
 * of the node that judges it. So each decision records the second at which it was judged, and
 * nothing in its partition is judged at an earlier one. An operation that writes nothing has its
 * second recorded, too, if it has seen something expired that lives at the recorded second and may
 * still live by another node's clock. */

/* Returns a recorded second, or 0 if it is so far ahead that a clock must have been wrong. */
static inline int64_t cas_believe_time(const struct execute_host *h, int64_t recorded_s)
{
    return recorded_s <= wall_s(h->now.wall) + NODES_APART_S ? recorded_s : 0;
}
/* Returns the second at which to judge, and which to record. */
static inline int64_t cas_time(const struct execute_host *h, int64_t recorded_s)
{
    int64_t now_s = wall_s(h->now.wall);
    return recorded_s > now_s ? recorded_s : now_s;
}
/* Returns the second up to which all nodes agree on what has expired. */
static inline int64_t cas_agreed_time(int64_t time_s, int64_t recorded_s)
{
    return recorded_s > time_s - NODES_APART_S ? recorded_s : time_s - NODES_APART_S;
}
/* True if an operation that is judged on these rows at time_s must have that recorded. */
static inline bool cas_must_record(struct bytes rows, int64_t time_s, int64_t recorded_s)
{
    return time_s > recorded_s &&
           result_first_expiry(rows, cas_agreed_time(time_s, recorded_s)) <= time_s;
}

/* True for a SERIAL read, and for a transaction without writes. */
static inline bool cas_only_reads(const struct message_cas *c)
{
    return c->run == NULL || !transaction_may_write(c->run);
}

/* True if the operation was planned with a table that the schema has outdated since, or for a
 * forwarded write to one that is deleting. A read needs only the right voters. */
static inline bool cas_is_outdated(const struct message_cas *c, const struct schema *s)
{
    const struct transaction_partition *all;
    if (c->run == NULL) {
        const struct table *t = c->serial == CL_SERIAL ? NULL : schema_outdating(s, c->table);
        return t && table_is_transactional(t);
    }
    for (size_t i = transaction_partitions(c->run, &all); i--;)
        if (schema_outdating(s, all[i].table) ||
            (all[i].table->is_deleting && transaction_may_write(c->run)))
            return true;
    return transaction_outlives_ttl(c->run, s);
}

/* Returns the operation's table as the schema has it, or as it was planned if it is gone. */
static inline const struct table *cas_current_table(const struct message_cas *c,
                                                    const struct schema *s)
{
    const struct table *t = schema_live_table(s, &c->table->id, c->table->incarnation);
    return t ? t : c->table;
}

/* Returns the only replica of a range, which judges alone: nobody votes. NULL: there are others. */
static inline const struct member *cas_sole_replica(const struct replicas *all)
{
    return all->count == 1 ? &all->view->members[all->nodes[0]] : NULL;
}

#endif
