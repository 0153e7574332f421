/* Collects the figures of mbeans.h, and lends them to one request at a time.
 *
 * The shards are asked about a few tables at a time, and the answer is written on a thread of its
 * own, so that neither a shard nor control has a long turn. Only the estimates of partitions need
 * stored rows. They are kept for minutes, and each collection renews only a few of them. */
#ifndef SERVER_ADMIN_METRICS_MBEAN_SERVER_H
#define SERVER_ADMIN_METRICS_MBEAN_SERVER_H

#include "server/admin/metrics/mbeans.h"

struct mbean_reader {
    /* Appends the answer to out, and returns its HTTP status. It runs on another thread. */
    uint32_t (*write)(void *ctx, const struct mbeans *all, struct buf *out);
    void *ctx;
    const char *content_type;
    /* Recently collected figures will do. Some collectors send one request for each MBean. */
    bool accepts_recent;
    /* A snapshot with tables and repair ages if the request has one already, or NULL. */
    const struct snapshot *snapshot;
};

/* Answers the request with r->body and what the reader appends. Takes over r->state. */
void mbean_server_answer(struct admin_request *r, struct mbean_reader reader);
/* Accepts NULL. All requests must have ended. */
void mbean_server_free(struct mbean_server *s);

#endif
