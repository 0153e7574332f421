/* VERB_SEAL: a reader of a DynamoDB stream asks a node up to which time the stream is complete in a
 * range of tokens. See "Streams" in server/paxos/README.md. Times are timestamps of the change log.
 *
 *   request = first token be64, last token be64, table id 16 bytes, until us be64
 *   reply   = sealed us be64, complete us be64, scattered us be64 */
#ifndef SERVER_EXECUTE_SEAL_H
#define SERVER_EXECUTE_SEAL_H

#include "server/cluster/view.h"

struct seal_request {
    struct token first, last;
    struct uuid table_id;
    int64_t until_us; /* the time at which to seal */
};

struct seal {
    /* Writes that begin from now on get this time or a later one. It is at most until_us. */
    int64_t sealed_us;
    /* A read at QUORUM finds all records before this time that there will ever be. It is at most
     * sealed_us. */
    int64_t complete_us;
    /* Records before this time may be in an earlier generation of the log than that of their time,
     * as their writers had not heard of the later one. */
    int64_t scattered_us;
};
/* The answer of nobody, with which seal_merge() begins. */
#define SEAL_NONE ((struct seal){INT64_MAX, INT64_MAX, 0})

/* True if the seal has met no write that is under way. */
static inline bool seal_is_settled(struct seal s)
{
    return s.sealed_us && s.complete_us == s.sealed_us;
}

/* Leaves in `into` what both answers confirm. */
void seal_merge(struct seal *into, struct seal other);

/* The functions that decode return ERR_CORRUPT. */
void seal_put_request(struct buf *out, const struct seal_request *r);
err_t seal_get_request(struct bytes b, struct seal_request *out) MUST_USE;
void seal_put(struct buf *out, struct seal s);
err_t seal_get(struct bytes b, struct seal *out) MUST_USE;

#endif
