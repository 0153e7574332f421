/* Questions to voters, as batches and leads both ask them: whom first, under which ballot, and how
 * long the answers are waited for. */
#include "server/coord/outcome.h"
#include "server/paxos/proposer_priv.h"

#include <stdlib.h>

enum {
    /* Voters that were not asked at first are asked when the others take four times as long as
     * usual, and so long at least. */
    PATIENCE_US_MIN = 10 * 1000,
    /* Longer, where the last ones may save it that votes are written. */
    PATIENCE_US_WITH_ALL = 50 * 1000,
    /* Whose promise is so old has most likely given up. Younger ones are left alone, as voters
     * refuse older ballots for all partitions at once. */
    OLD_US = 2 * 1000 * 1000,
    /* A claim holds for so many trips, and so much longer. */
    CLAIM_TRIPS = 3,
    CLAIM_US_MORE = 5 * 1000,
    SHORT_GRACE_S = 24 * 3600,
};

uint32_t questions_send(struct proposer *p, struct sender *sender, const struct replicas *all,
                        uint32_t voters, const struct ask *a, uint32_t attempt, uint32_t part)
{
    struct shard *s = p->shard;
    const struct question *first = NULL;
    for (uint32_t left = voters; left; left &= left - 1) {
        struct question *q = calloc(1, sizeof *q);
        ensure(q != NULL);
        q->attempt = attempt;
        q->part = (uint8_t)part;
        q->voter = (uint8_t)__builtin_ctz(left);
        q->what = a->what;
        q->member = all->view->members[all->nodes[q->voter]].number;
        q->asked = s->host.now.mono;
        if (first)
            buf_put_bytes(&q->message.request, buf_bytes(&first->message.request));
        else
            ask_put(&q->message.request, a);
        first = q;
        bool is_self = all->nodes[q->voter] == all->view->self;
        q->message.head = (struct message){
            .sender = sender,
            .from = s->id,
            .to = is_self ? topology_shard(s->host.topology, a->token) : ENDPOINT_TOKEN,
            .node = is_self ? 0 : q->member,
            .verb = VERB_PAXOS,
            .needs_reply = true,
            .deadline = {s->host.now.mono.us + s->host.limits->write_timeout_us},
            .epoch = all->view->epoch,
        };
        message_push(&s->out, &q->message.head);
    }
    return (uint32_t)__builtin_popcount(voters);
}

err_t question_get_reply(const struct proposer *p, struct bytes b, struct round_reply *out,
                         struct bytes *rows)
{
    TRY(ask_get_reply(b, out, rows));
    out->accepted.time_s = cas_believe_time(&p->shard->host, out->accepted.time_s);
    out->committed.time_s = cas_believe_time(&p->shard->host, out->committed.time_s);
    return OK;
}

bool questions_lack_room(const struct write_back *w, uint32_t voters)
{
    return w->full && !level_reached(w->serial, w->all, voters & ~w->full, false);
}

err_t questions_tell_full(const struct write_back *w, struct message_cas *c)
{
    return outcome_of_replicas(w->serial, cas_only_reads(c) ? NULL : "CAS", w->all, w->full,
                               ERR_DISK_FULL, &c->fail);
}

void question_note_latency(struct proposer *p, const struct question *q)
{
    struct latency *latency = p->shard->host.coord.latency;
    if (latency && (q->what == ROUND_LOOK || q->what == ROUND_PREPARE))
        latency_sample(latency, q->member, p->shard->host.now.mono.us - q->asked.us);
}

/* Without the patience with others before it: that would grow by itself. */
void question_note_trip(struct proposer *p, const struct question *q)
{
    p->trip_us += (p->shard->host.now.mono.us - q->asked.us - p->trip_us) / 8;
}

void question_free(struct question *q)
{
    buf_free(&q->message.request);
    buf_free(&q->message.reply);
    free(q);
}

struct ballot questions_ballot(struct proposer *p, const struct view *v, struct ballot above,
                               uint32_t contentions)
{
    /* Every other time it follows any bound: if one replica has it alone the others do without. */
    p->last_us =
        ballot_next_us(p->shard->host.now.wall.us, p->last_us, above.us, contentions % 2 == 0);
    uint64_t self = view_own_number(v);
    return (struct ballot){p->last_us, self << 48 | prng_u64(&p->shard->host.random) >> 16};
}

int64_t questions_now_us(const struct proposer *p)
{
    return ballot_next_us(p->shard->host.now.wall.us, p->last_us, 0, false);
}

/* Not where that is far ahead of the clock: voters would not do it. */
bool questions_can_refuse(struct proposer *p, struct ballot promised)
{
    bool is_of_earlier_life = promised.proposer == UINT64_MAX;
    if (promised.us >
        p->shard->host.now.wall.us + (is_of_earlier_life ? PROMISE_AHEAD_US_MAX : -OLD_US))
        return false;
    p->refused = ballot_max(p->refused, (struct ballot){promised.us + 1, 0});
    if (p->last_us < p->refused.us)
        p->last_us = p->refused.us;
    return true;
}

/* One for whom even the nearest are far away asks all, as it would take another long trip to ask
 * the others. */
uint32_t questions_first_voters(const struct proposer *p, uint16_t serial,
                                const struct replicas *all, uint32_t voters)
{
    struct contacts nearest;
    uint32_t first = 0;
    if (p->trip_us > PATIENCE_US_WITH_ALL ||
        read_contacts(serial, &p->shard->host.coord, all, ~voters, &nearest, NULL) != OK)
        return 0;
    for (uint8_t i = 0; i < nearest.count; i++)
        first |= UINT32_C(1) << nearest.replicas[i];
    return level_reached(serial, all, first, false) ? first : 0;
}

struct mono_us questions_widen_at(const struct proposer *p, struct mono_us asked, bool for_all)
{
    int64_t us = 4 * p->trip_us;
    int64_t least_us = for_all ? PATIENCE_US_WITH_ALL : PATIENCE_US_MIN;
    us = asked.us + (us < least_us ? least_us : us);
    /* The shards of a thread wake it together. */
    return (struct mono_us){(us / PATIENCE_US_MIN + 1) * PATIENCE_US_MIN};
}

struct claim questions_claim(const struct proposer *p, uint64_t who, int64_t since_us,
                             int64_t trip_us)
{
    struct claim c = {.who = who, .since_us = since_us};
    if (trip_us >= 0)
        c.holds_us =
            (uint64_t)(CLAIM_TRIPS * (trip_us > p->trip_us ? trip_us : p->trip_us) + CLAIM_US_MORE);
    return c;
}

/* A replica that is away for longer than the table's grace period may get a decision by repair when
 * that is too old to be written (voter.h). Its rows must then be on a majority already. With a long
 * grace period, such an absence is no longer an ordinary outage, and the level alone counts. */
bool questions_is_written(uint16_t level, const struct replicas *all, const struct uuid *table_id,
                          uint32_t replicas)
{
    if (!level_reached(level, all, replicas, true))
        return false;
    const struct table *t = schema_table_by_id(all->view->schema, table_id);
    return t == NULL || t->options.transactional_mode == TRANSACTIONAL_OFF ||
           table_grace_us(t) >= (int64_t)SHORT_GRACE_S * 1000000 ||
           (replicas && level_reached(CL_SERIAL, all, replicas, false));
}
