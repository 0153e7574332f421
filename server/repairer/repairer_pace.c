/* While members change, other nodes copy from this one, and this one from others: at a pace that
 * its clients hardly notice (repair/pace.h). What is asked of it waits here for its turn, and what
 * it moves itself is bounded by the same rate. So are an operator's repairs, unless
 * stream_throughput_outbound is set.
 *
 * A change of members must end, so its floor is Cassandra's default rate, at which a TiB takes 12
 * hours. The floor of repairs is what costs a core a few hundredths of its time. */
#include "cql/base/rate.h"
#include "server/cluster/metadata/change.h"
#include "server/repairer/repairer_priv.h"

enum {
    RATE_LEAST = 24 << 20,
    REPAIR_RATE_LEAST = 1 << 20,
    AT_ONCE = 64,         /* single rows that are being fetched */
    CHUNK_ROWS = 16,      /* any other answer counts as so many */
    ANSWER_BYTES = 256,   /* each answer takes as long as so many more bytes */
    AHEAD_US = 2000,      /* timers are too coarse to pace each small answer */
    REST_US = 3000 * 1000 /* shorter than who asks waits */
};

void repairer_pace_init(struct repairer *r)
{
    r->pace = (struct pace){.least = REPAIR_RATE_LEAST, .factor = PACE_FACTOR};
}

void repairer_pace_view_changed(struct repairer *r)
{
    const struct view *v = repairer_env(r)->view;
    const struct member *self = view_self(v);
    bool moves = v->changes.step != CHANGE_WAITING;
    r->pace.least = moves ? RATE_LEAST : REPAIR_RATE_LEAST;
    /* It begins at the floor, until it is known what that does to clients. */
    if (moves && !r->members_change && self && self->takes_clients)
        r->pace.rate = RATE_LEAST;
    r->members_change = moves;
}

bool repairer_is_active(const struct repairer *r)
{
    return r->active_count > 0;
}

void repairer_note_latency(struct repairer *r, int64_t p99_us, uint64_t requests, bool quiet)
{
    pace_note(&r->pace, p99_us, requests, quiet);
    if (requests == 0)
        r->pace.rate = 0; /* there is nobody to spare */
    else if (quiet && requests >= PACE_REQUESTS_LEAST)
        r->pace.rate = r->pace.least; /* until it is known what the next repair does to clients */
}

static bool may_go(const struct repairer *r, const struct message *m)
{
    int64_t now_us = repairer_env(r)->now.mono.us;
    return r->pace.rate == 0 || !r->members_change || r->shard->is_drained ||
           (r->answering < AT_ONCE && r->rest.us <= now_us + AHEAD_US) ||
           (m->seq && (int64_t)m->seq <= now_us);
}

static bool is_paced(const struct repair_ask *ask)
{
    return ask->kind == ASK_ENTRIES || ask->kind == ASK_ROWS || ask->kind == ASK_LEAVES;
}

static uint32_t weight_of(const struct repair_ask *ask)
{
    return ask->kind == ASK_ROWS && ask->keys_count == 1 ? 1 : CHUNK_ROWS;
}

bool repairer_pace_keeps(struct repairer *r, const struct repair_ask *ask, struct message_bytes *m)
{
    if (!is_paced(ask))
        return false;
    if (may_go(r, &m->head)) {
        r->answering += weight_of(ask);
        return false;
    }
    if (m->head.seq == 0)
        m->head.seq = (uint64_t)(repairer_env(r)->now.mono.us + REST_US);
    message_push(&r->resting, &m->head);
    return true;
}

void repairer_pace_answered(struct repairer *r, const struct repair_ask *ask, size_t bytes)
{
    if (!is_paced(ask))
        return;
    r->answering -= weight_of(ask);
    r->rest = rate_take(r->rest, repairer_env(r)->now.mono, bytes + ANSWER_BYTES, r->pace.rate);
}

struct message *repairer_pace_next(struct repairer *r)
{
    return r->resting.head && may_go(r, r->resting.head) ? message_pop(&r->resting) : NULL;
}

struct mono_us repairer_pace_deadline(const struct repairer *r)
{
    if (r->resting.head == NULL)
        return MONO_NEVER;
    struct mono_us last = {(int64_t)r->resting.head->seq};
    return r->answering < AT_ONCE && r->rest.us < last.us ? r->rest : last;
}
