/* See seals.h. */
#include "server/paxos/seals.h"

#include "cql/data/streams.h"
#include "server/execute/seal.h"
#include "server/message/gather.h"

#include <stdlib.h>

/* VERB_SEAL_SHARD. */
struct message_seal {
    struct message head;
    struct seal_request request;
    struct seal reply;
};

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* --- The sealed time -------------------------------------------------------------------------- */

/* A writer that does not know the newest generation has got a promise, or may have got one so far.
 * Its write can have any time that a node may choose. */
static void note_scattering(struct seals *s)
{
    int64_t us = later(s->shard->host.now.wall.us, s->sealed_us) + NODES_APART_S * 1000000;
    s->scattered_us = later(s->scattered_us, us);
}

/* A new replica must keep the seals of the one that it replaces, and none is further ahead. If the
 * ceiling cannot be written, this holds only until a restart. */
static void seal_ahead(struct seals *s)
{
    struct ballot floor, ahead = {s->shard->host.now.wall.us + PROMISE_AHEAD_US_MAX, 0};
    uint64_t seq = 0;
    s->sealed_us = later(s->sealed_us, ahead.us);
    err_t err = ceiling_floor(s->ceiling, &floor);
    if (err == OK)
        err = ceiling_raise(s->ceiling, ahead, &seq);
    (void)err;
}

void seals_see_view(struct seals *s, bool has_moved)
{
    const struct view *v = s->shard->host.coord.view;
    if (has_moved)
        seal_ahead(s);
    int64_t newest_ms = v->streams ? v->streams->generations[v->streams->count - 1].begins_ms : 0;
    if (newest_ms == s->generation_ms)
        return;
    s->generation_ms = newest_ms;
    s->generation_epoch = v->epoch;
    note_scattering(s);
}

/* Adds the seals of earlier processes. A time that is further ahead than any ceiling can be is from
 * a wrong clock, and would have all writes refused. */
static err_t recall_seals(struct seals *s)
{
    const struct execute_host *h = &s->shard->host;
    int64_t us_max = h->now.wall.us + CEILING_AHEAD_US_MAX;
    struct ballot floor;
    TRY(ceiling_floor(s->ceiling, &floor));
    s->sealed_us = later(s->sealed_us, floor.us);
    if (s->sealed_us > us_max && !h->coord.view->changes.time_is_unsure)
        s->sealed_us = us_max;
    seals_see_view(s, false);
    return OK;
}

err_t seals_earliest(struct seals *s, uint64_t epoch, int64_t *us_out)
{
    TRY(recall_seals(s));
    if (epoch < s->generation_epoch)
        note_scattering(s);
    *us_out = s->sealed_us;
    return OK;
}

/* --- One shard -------------------------------------------------------------------------------- */

/* The reader must know the replicas, the stream and the generations as well as this shard does. */
static bool is_outdated(const struct seals *s, const struct message_seal *m)
{
    const struct view *v = s->shard->host.coord.view;
    return m->head.epoch < s->generation_epoch ||
           view_refuses(v, m->head.epoch, &m->request.table_id) ||
           view_refuses_outdated(v, m->head.epoch, &m->request.table_id);
}

/* A table is dropped after a settled seal. So a pin at any time unsettles it, and so does a shard
 * that may not know yet that the table is deleting, and would still give pins. */
static bool may_have_later_write(const struct seals *s, const struct message_seal *m,
                                 int64_t pinned_us)
{
    const struct view *v = s->shard->host.coord.view;
    const struct table *t = schema_table_by_id(v->schema, &m->request.table_id);
    return t && t->is_deleting ? pinned_us != INT64_MAX : m->head.epoch > v->epoch;
}

static err_t seal_shard(struct seals *s, struct message_seal *m, uint64_t *seq)
{
    const struct execute_host *h = &s->shard->host;
    int64_t us_max = h->now.wall.us + PROMISE_AHEAD_US_MAX, pinned_us;
    int64_t until_us = m->request.until_us < us_max ? m->request.until_us : us_max;
    /* A shard that is rebuilt has lost its pins. */
    if (store_is_rebuilding(s->shard->store))
        return ERR_BOOTSTRAPPING;
    TRY(recall_seals(s));
    if (is_outdated(s, m))
        return ERR_STALE_EPOCH;
    TRY(leftovers_earliest(s->leftovers, &m->request, &pinned_us));
    if (pinned_us >= until_us && until_us > 0 && may_have_later_write(s, m, pinned_us))
        pinned_us = until_us - 1;
    TRY(ceiling_raise(s->ceiling, (struct ballot){until_us, 0}, seq));
    s->sealed_us = later(s->sealed_us, until_us);
    m->reply =
        (struct seal){until_us, pinned_us < until_us ? pinned_us : until_us, s->scattered_us};
    return OK;
}

static void serve_shard(struct seals *s, struct message_seal *m)
{
    uint64_t seq = 0;
    err_t err = seal_shard(s, m, &seq);
    if (err == OK)
        shard_answer_synced(s->shard, &m->head, seq);
    else
        message_reply(&s->shard->out, &m->head, err);
}

/* --- The node --------------------------------------------------------------------------------- */

struct gathering {
    struct sender sender;
    struct seals *seals;
    struct message_bytes *asker;
    struct gather shards;
    struct seal result;
    err_t err;
};

static void take_shard(struct sender *sender, struct message *m)
{
    struct gathering *g = container_of(sender, struct gathering, sender);
    if (m->err == OK)
        seal_merge(&g->result, container_of(m, struct message_seal, head)->reply);
    else
        g->err = m->err;
    if (!gather_reply(&g->shards))
        return;
    if (g->err == OK)
        seal_put(&g->asker->reply, g->result);
    message_reply(&g->seals->shard->out, &g->asker->head, g->err);
    g->seals->gatherings--;
    gather_free(&g->shards);
    free(g);
}

static void serve_node(struct seals *s, struct message_bytes *m)
{
    struct shard *shard = s->shard;
    struct message_seal each = {.head = {.from = shard->id,
                                         .verb = VERB_SEAL_SHARD,
                                         .deadline = m->head.deadline,
                                         .epoch = m->head.epoch}};
    err_t err =
        shard->is_drained ? ERR_TIMED_OUT : seal_get_request(buf_bytes(&m->request), &each.request);
    if (err != OK) {
        message_reply(&shard->out, &m->head, err);
        return;
    }
    struct gathering *g = xmalloc(sizeof *g);
    *g =
        (struct gathering){.sender.reply = take_shard, .seals = s, .asker = m, .result = SEAL_NONE};
    each.head.sender = &g->sender;
    s->gatherings++;
    gather_ask(&g->shards, &each.head, sizeof each, NULL, shard->host.topology->shards,
               &shard->out);
}

void seals_serve(struct seals *s, struct message *m)
{
    if (m->verb == VERB_SEAL)
        serve_node(s, container_of(m, struct message_bytes, head));
    else
        serve_shard(s, container_of(m, struct message_seal, head));
}
