/* VERB_CAS: a session asks the shard of this node that owns the token to judge a transaction
 * (cql/plan/transaction.h), such as an UPDATE with an IF, and to write what comes of it: all
 * operations on a partition that come from a node's clients meet there. Of several partitions the
 * message names one: the first, or that by which it is handed over. */
#ifndef SERVER_SESSION_CAS_H
#define SERVER_SESSION_CAS_H

#include "cql/plan/transaction.h"
#include "server/cluster/features.h"
#include "server/coord/coord_read.h"
#include "server/coord/replicas.h"
#include "server/message/message.h"
#include "server/session/session.h"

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
    uint16_t serial; /* CL_SERIAL, CL_LOCAL_SERIAL */
    uint16_t commit; /* the level of the write */
    /* The receiver has all of these while the message is lent: the request's own memory may be in
     * use meanwhile. `run` lies in `memory`, like the text of an error; what cas_judge() makes lies
     * in `answer`. */
    struct cas_run *run; /* NULL: a SERIAL read follows, which must see all that was decided */
    struct arena memory, answer;
    struct fail fail;
    /* What cas_put() makes bytes of, if another node is to judge it. Only this node's own clients
     * in a cluster give an env; a read has no parts. The receiver only reads them. */
    const struct exec_env *env;
    const struct modify_part *parts;
    size_t parts_count;
    enum modify_batch batch;
    /* No other node is asked to judge it, or not again. */
    bool stays;
    /* Of another node's client: the datacenter that LOCAL levels mean, the protocol version of the
     * answer, and references to what `run` uses. Null, or 0, of this node's own. */
    struct bytes dc;
    uint8_t version;
    bool tells_all; /* its node reads warnings and all kinds of errors: FEATURE_JUDGED_CHECKS */
    struct schema *schema;
    struct statement **statements;
    size_t statements_count;
    /* Reply. */
    struct cas_verdict verdict;
    /* Of a read: what was decided last. Unknown if another node has looked. */
    struct coord_decision decided;
    struct bytes specs;   /* null, or the verdict's columns as the client gets them */
    enum cas_stage stage; /* with an error */
    uint16_t contentions; /* when it is late: how often its round gave way to another */
};

/* Returns the present moment of a shard, for judging there. What is made lives in a. */
static inline struct cas_moment cas_moment_of(struct session_host *h, struct arena *a)
{
    return (struct cas_moment){h->now, &h->random, &h->timeuuid, &h->logs, a};
}

/* Returns the only replica of a range, which judges alone: nobody votes. NULL: there are others, or
 * it runs an older program. */
static inline const struct member *cas_sole_replica(const struct replicas *all)
{
    if (all->count != 1)
        return NULL;
    const struct member *m = &all->view->members[all->nodes[0]];
    return all->nodes[0] == all->view->self || m->features >= FEATURE_JUDGES ? m : NULL;
}

#endif
