/* Transactions that are finished for others. Whoever is held up by an intent, and whoever stores
 * one for long, has that done here, and looks later whether it is: nobody is told. So a finisher
 * gives up as soon as somebody else is at work, or voters do not answer. */
#include "server/paxos/lead_priv.h"

enum {
    FINISHING_MAX = 256,
    FINISHING_US_MAX = 5 * 1000 * 1000,
    /* Ballots that were too low. */
    ATTEMPTS_MAX = 4,
    /* Its leader is given so long, and three trips, from when an intent was first met; unless that
     * is so old already. */
    PATIENCE_US = 10 * 1000,
    OLD_US = 2 * 1000 * 1000,
    LOOK_US_MIN = 200,
    LOOK_US_MAX = 100 * 1000,
};

static void end_finishing(struct lead *l)
{
    map_del(&l->proposer->finishing, bytes_of(l->key, sizeof l->key));
    lead_release_claims(l);
    lead_end(l);
}

static void take_finishing(struct lead *l)
{
    const struct joint *j = &l->joint;
    if (j->outcome == ROUND_GOES_ON && j->is_opposed && !j->is_claimed &&
        j->contentions < ATTEMPTS_MAX)
        lead_again_at(l, l->proposer->shard->host.now.mono);
    else
        end_finishing(l);
}

void finisher_end_late(struct lead *l)
{
    if (l->proposer->is_draining || l->deadline.us <= l->proposer->shard->host.now.mono.us)
        end_finishing(l);
    else
        proposer_be_due(l->proposer, l->deadline);
}

void proposer_finish(struct proposer *p, const struct proposal *intent)
{
    struct execute_host *h = &p->shard->host;
    struct ballot id = intent_id(intent);
    uint8_t key[BALLOT_BYTES];
    store_be64(key, (uint64_t)id.us);
    store_be64(key + 8, id.proposer);
    struct cur names = cur_of(intent->parts);
    uint64_t epoch;
    intent_open_parts(&names, &epoch);
    /* By an older view a keyspace that is new would seem to be gone. */
    if (map_get(&p->finishing, bytes_of(key, sizeof key)) || epoch > h->coord.view->epoch ||
        intent_check_parts(intent->parts) != OK || p->shard->is_drained ||
        p->finishing.count >= FINISHING_MAX)
        return;
    struct lead *l = lead_new(p, intent->parts, take_finishing);
    memcpy(l->key, key, sizeof key);
    map_put(&p->finishing, bytes_of(l->key, sizeof l->key), l);
    l->joint.id = id;
    l->joint.highest = intent->ballot;
    l->asker.who = prng_u64(&h->random) | 1;
    l->asker.since_us = proposer_ballot_us(p);
    l->deadline.us = h->now.mono.us + FINISHING_US_MAX;
    proposer_be_due(p, l->deadline);
    lead_attempt(l);
}

struct mono_us finisher_meet(struct proposer *p, struct meeting *m, const struct proposal *intent,
                             int64_t trip_us)
{
    struct now now = p->shard->host.now;
    if (ballot_compare(m->id, intent_id(intent)) != 0)
        *m = (struct meeting){intent_id(intent), now.mono};
    int64_t waited_us = now.mono.us - m->since.us;
    if (waited_us >= PATIENCE_US + 3 * p->trip_us || m->id.us < now.wall.us - OLD_US)
        proposer_finish(p, intent);
    int64_t us = LOOK_US_MIN + trip_us / 2 + waited_us / 4;
    return (struct mono_us){now.mono.us + (us < LOOK_US_MAX ? us : LOOK_US_MAX)};
}

struct message_cas proposer_closing_read(struct proposer *p, struct sender *sender,
                                         const struct table *t, struct bytes key,
                                         enum consistency serial, struct arena *a)
{
    struct shard *s = p->shard;
    return (struct message_cas){
        .head = {.sender = sender,
                 .from = s->id,
                 .to = s->id,
                 .verb = VERB_CAS,
                 .needs_reply = true,
                 .deadline = {s->host.now.mono.us + s->host.limits->write_timeout_us}},
        .token = token_of_key(key),
        .table = t,
        .key = key,
        .serial = serial,
        .commit = serial == CL_ALL ? CL_ALL : CL_QUORUM,
        .fail = {.arena = a},
        .stays = true,
        .schema = schema_ref(s->host.coord.view->schema)};
}
