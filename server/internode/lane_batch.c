/* Sends the reads that one query has for the same node as one request, a read batch. The header and
 * the command are encoded, checked and decoded once. Each read keeps its own id and gets its own
 * reply, so that a read which waits for the disk or is refused does not affect the others. */
#include "cql/data/read_wire.h"
#include "server/internode/lane_priv.h"

/* A batch takes no further read once its request has about this size. */
enum { BATCH_BYTES_MAX = 64 * 1024 };

struct batch {
    struct message_read *reads[WIRE_BATCH_READS_MAX];
    uint32_t count;
    size_t bytes;
};

static void add(struct batch *b, struct message *m)
{
    b->reads[b->count++] = container_of(m, struct message_read, head);
    b->bytes += wire_request_bytes(m);
}

/* True if m agrees with the first read in everything that a batch states only once. */
static bool can_join(const struct message_read *first, const struct message *m)
{
    if (m->node != first->head.node || !m->is_batchable || m->is_reply || m->trace)
        return false;
    const struct message_read *r = container_of(m, const struct message_read, head);
    return m->epoch == first->head.epoch && m->deadline.us == first->head.deadline.us &&
           r->may_be_refused == first->may_be_refused && r->role == first->role &&
           read_commands_differ_only_in_key(first->command, r->command);
}

/* The messages of a query are adjacent in the queue, so the search ends at those of the next. */
static void gather(struct batch *b, struct message_queue *q)
{
    const struct message_read *first = b->reads[0];
    struct message **at = &q->head, *kept = NULL, *m;
    while ((m = *at) != NULL && m->part == first->head.part && b->count < WIRE_BATCH_READS_MAX &&
           b->bytes < BATCH_BYTES_MAX) {
        if (can_join(first, m)) {
            add(b, m);
            *at = m->next;
        } else {
            kept = m;
            at = &m->next;
        }
    }
    if (m == NULL)
        q->tail = kept;
}

/* Returns false if nothing was sent. */
static bool send_batch(struct lane *l, struct now now, struct peer *p, const struct batch *b)
{
    const struct message *first = &b->reads[0]->head;
    uint64_t ids[WIRE_BATCH_READS_MAX];
    if (l->shut || pending_is_late(first->deadline, now))
        return false;
    struct buf *out = lane_begin_message(l, p, first->deadline, b->bytes);
    if (out == NULL)
        return false;
    for (uint32_t i = 0; i < b->count; i++) {
        b->reads[i]->head.came = now.mono;
        ids[i] = pending_add(&l->pending, &b->reads[i]->head, &p->pending, first->deadline, now);
    }
    lane_put_batch_head(l, now, p, out, first, ids[0]);
    wire_put_batch(out, b->reads, ids, b->count);
    if (!link_end_message(p->link)) {
        for (uint32_t i = 0; i < b->count; i++)
            pending_remove(&l->pending, ids[i]);
        return false;
    }
    lane_request_queued(l, p);
    return true;
}

void lane_send_batch(struct lane *l, struct now now, struct message *m, struct message_queue *rest,
                     struct message_queue *out)
{
    struct peer *p = lane_peer_of_member(l, m->node);
    struct batch b = {0};
    ensure(m->verb == VERB_READ && !m->is_reply);
    add(&b, m);
    if (p && m->trace == NULL)
        gather(&b, rest);
    if (b.count > 1 && send_batch(l, now, p, &b))
        return;
    /* If the batch could not be sent, this also gives each read its error. */
    for (uint32_t i = 0; i < b.count; i++)
        lane_send(l, now, &b.reads[i]->head, out);
}
