/* Who waits for which partition, who goes next, and what each is told: see proposer.h. The rounds
 * themselves are in batch.c.
 *
 * Proposers who want one partition at the same time refuse each other. The one that was refused
 * before it had proposed anything gives its operations to the first live replica, and for a while
 * all that come for that partition: there they are led together. Nobody depends on that replica's
 * being the only one that leads: while nodes do not agree about who it is, they go on refusing each
 * other, and try again.
 *
 * A transaction over several partitions waits in the queue of one of them: its first one, or the
 * one where others were in the way. */
#include "server/paxos/proposer_priv.h"

#include "cql/base/backoff.h"
#include "cql/base/hash.h"
#include "cql/plan/write/transaction.h"

#include <stdlib.h>

enum {
    /* Answers its client before the session's own time limit does: a quarter of that, at most. */
    MARGIN_US = 150 * 1000,
    /* Who was refused tries again after two trips: see when_again(). */
    AGAIN_US_MIN = 2 * 1000,
    AGAIN_US_MAX = 800 * 1000,
    TIMEOUT_US_DEFAULT = 1800 * 1000,
    /* Operations that may wait for a partition. */
    WAITING_MAX = 8192,
    /* After a refusal others are asked to lead for so long, or so many trips to the voters. */
    HOT_US = 1000 * 1000,
    HOT_TRIPS = 16,
    HOT_US_MAX = 10 * 1000 * 1000,
    /* The answers of a majority to a small operation fit into one chunk. */
    TOLD_CHUNK_BYTES = 8 * 1024,
};

struct proposer *proposer_new(struct shard *s, struct forwards *f, struct peers *peers)
{
    struct proposer *p = xcalloc(1, sizeof *p);
    p->shard = s;
    p->forwards = f;
    p->peers = peers;
    p->missed.shard = s;
    p->due = MONO_NEVER;
    p->partitions.seed = prng_u64(&s->host.random);
    p->finishing.seed = p->partitions.seed;
    list_init(&p->batches);
    list_init(&p->leads);
    list_init(&p->leads_over);
    return p;
}

void proposer_free(struct proposer *p)
{
    ensure(list_empty(&p->batches) && list_empty(&p->leads) && p->partitions.count == 0);
    questions_free_spares(p);
    map_free(&p->finishing);
    map_free(&p->partitions);
    free(p);
}

static struct mono_us now_of(const struct proposer *p)
{
    return p->shard->host.now.mono;
}

int64_t proposer_ballot_us(const struct proposer *p)
{
    return ballot_next_us(p->shard->host.now.wall.us, p->last_us, 0, false);
}

void proposer_be_due(struct proposer *p, struct mono_us when)
{
    if (when.us < p->due.us)
        p->due = when;
}

/* --- Partitions that many nodes want ---------------------------------------------------------- */

static struct hot *hot_of(struct proposer *p, const struct uuid *table_id, struct token token,
                          uint64_t *partition)
{
    *partition = (uint64_t)token.value * 0x9E3779B97F4A7C15u ^ load_be64(table_id->b);
    return &p->hot[*partition % HOT_PARTITIONS];
}

void proposer_make_hot(struct proposer *p, const struct uuid *table_id, struct token token,
                       int64_t trip_us)
{
    uint64_t partition;
    struct hot *h = hot_of(p, table_id, token, &partition);
    int64_t us = HOT_TRIPS * trip_us < HOT_US ? HOT_US : HOT_TRIPS * trip_us;
    *h = (struct hot){partition, {now_of(p).us + (us < HOT_US_MAX ? us : HOT_US_MAX)}};
    forwards_note_trip(p->forwards, trip_us);
}

static bool is_hot(struct proposer *p, const struct table *t, struct token token)
{
    uint64_t partition;
    const struct hot *h = hot_of(p, &t->id, token, &partition);
    return h->partition == partition && h->until.us > now_of(p).us;
}

/* Returns true if one of an operation's partitions is hot: it is of that one then. Of several all
 * nodes take the same. */
static bool find_hot(struct proposer *p, struct message_cas *c)
{
    const struct transaction_partition *all, *hot = NULL;
    if (!cas_is_joint(c))
        return is_hot(p, c->table, c->token);
    for (size_t i = transaction_partitions(c->run, &all); i--;)
        if (is_hot(p, all[i].table, all[i].token) &&
            (!hot || all[i].token.value < hot->token.value))
            hot = &all[i];
    if (hot == NULL)
        return false;
    c->table = hot->table;
    c->key = hot->key;
    c->token = hot->token;
    return true;
}

/* Who joins the cluster or leaves it may be gone at any moment, and with it what became of an
 * operation. */
static bool is_settled(const struct member *m)
{
    return !m->is_joining && !m->is_leaving;
}

/* Returns the other node that is to lead an operation: the first replica that can, of those that
 * vote. NULL: this node is. */
static const struct member *leader_of(const struct proposer *p, const struct message_cas *c)
{
    struct replicas all;
    const struct coord_env *e = &p->shard->host.coord;
    replicas_of(e, c->table->ks, c->token, &all);
    for (uint16_t i = 0; i < all.count; i++) {
        const struct member *m = &all.view->members[all.nodes[i]];
        if (!is_settled(m) || member_has(m, TROUBLE_STUCK))
            continue;
        if (all.nodes[i] == all.view->self)
            return NULL;
        if ((c->serial == CL_SERIAL || m->is_local_dc) && forwards_can(p->forwards, c, m))
            return m;
    }
    return NULL;
}

/* --- An operation's end ----------------------------------------------------------------------- */

static void leave(struct batch *b, struct operation *o)
{
    list_remove(&o->turn);
    if (b)
        b->count--;
}

void proposer_answer(struct proposer *p, struct operation *o, err_t err, enum cas_stage stage)
{
    struct message_cas *c = o->cas;
    struct mono_us offered_until = o->offered_until;
    c->stage = stage;
    free(o);
    if (stage == CAS_UNKNOWN)
        forwards_answer_unknown(p->forwards, c, err, offered_until);
    else if (err == OK && c->run && c->verdict.wants_first)
        first_row_read(p, c);
    else if (err != OK || !proposer_awaits_logs(p, c, 0))
        message_reply(&p->shard->out, &c->head, err);
}

bool proposer_awaits_logs(struct proposer *p, struct message_cas *c, uint64_t seq)
{
    return c->verdict.logged_count && missed_await_logs(&p->missed, c, seq);
}

/* How an operation was judged in the proposal with which the round stands or fails; false: not at
 * all. */
static bool take_verdict(struct operation *o, uint32_t judged_as)
{
    if (!o->is_judged)
        return false;
    if (o->judged_as == judged_as)
        return true;
    for (const struct verdict *v = o->earlier; v; v = v->next) {
        if (v->judged_as != judged_as)
            continue;
        o->err = v->err;
        o->cas->verdict = v->verdict;
        return true;
    }
    return false;
}

static void forget_verdicts(struct operation *o)
{
    o->is_judged = o->is_proposed = false;
    o->earlier = NULL;
}

void proposer_put_back(struct partition *partition, struct operation *o)
{
    forget_verdicts(o);
    list_push_front(&partition->waiting, &o->turn);
    partition->waiting_count++;
}

/* An operation whose round was decided. */
static void answer_decided(struct batch *b, struct operation *o, bool is_late)
{
    bool wrote = o->err == OK && o->cas->verdict.applied;
    leave(b, o);
    if (is_late && wrote) {
        proposer_answer(b->proposer, o, ERR_TIMED_OUT, CAS_COMMIT_LATE);
    } else if (wrote && b->round.is_superseded && o->cas->verdict.mutation.bytes.n) {
        missed_await_level(&b->proposer->missed, o->cas);
        free(o);
    } else {
        proposer_answer(b->proposer, o, o->err, CAS_NOTHING_DONE);
    }
}

/* Time is up for one, or for all. */
static void answer_late(struct batch *b, struct operation *o)
{
    const struct round *r = &b->round;
    o->cas->contentions = r->contentions < UINT16_MAX ? (uint16_t)r->contentions : UINT16_MAX;
    if (r->is_decided && take_verdict(o, r->settled)) {
        answer_decided(b, o, true);
        return;
    }
    leave(b, o);
    proposer_answer(b->proposer, o, ERR_TIMED_OUT,
                    o->is_proposed && r->mine_count ? CAS_UNKNOWN : CAS_NOTHING_DONE);
}

static void answer_one(struct batch *b, struct operation *o)
{
    const struct round *r = &b->round;
    switch (r->outcome) {
    case ROUND_GOES_ON: return;
    case ROUND_JUDGED:
        if (r->is_read && ballot_is_none(r->ballot) &&
            !r->has_passed) /* nothing else was under way */
            o->cas->decided =
                (struct coord_decision){true, r->base.ballot.us, r->base.ballot.proposer, 0};
        o->cas->decided.time_s = round_recorded_s(r);
        batch_give_rows(b, o->cas);
        leave(b, o);
        proposer_answer(b->proposer, o, r->err ? r->err : o->err, CAS_NOTHING_DONE);
        return;
    case ROUND_APPLIED:
        if (take_verdict(o, r->settled)) {
            answer_decided(b, o, false);
            return;
        }
        /* There was no room for it in that round: it is the next one. */
        leave(b, o);
        proposer_put_back(b->partition, o);
        return;
    case ROUND_COMMIT_LATE:
    case ROUND_NOT_DONE:
    case ROUND_UNKNOWN: answer_late(b, o); return;
    }
}

/* --- Whose turn it is ------------------------------------------------------------------------- */

static void end_if_over(struct batch *b)
{
    if (b->partition || b->asker.out || b->is_over)
        return;
    b->is_over = true;
    electorate_end(&b->electorate);
    b->next_over = b->proposer->over;
    b->proposer->over = b;
}

void proposer_free_those_over(struct proposer *p)
{
    for (struct batch *b; (b = p->over) != NULL;) {
        p->over = b->next_over;
        list_remove(&b->link);
        asker_free(&b->asker);
        free(b);
    }
    leads_free_those_over(p);
}

/* Nobody votes on a table that was dropped or truncated since: who waited for them would hold up
 * all others. */
err_t proposer_may_begin(const struct proposer *p, const struct operation *o)
{
    const struct execute_host *h = &p->shard->host;
    const struct transaction_partition one = {.table = o->cas->table}, *all = &one;
    size_t count = cas_is_joint(o->cas) ? transaction_partitions(o->cas->run, &all) : 1;
    if (o->deadline.us <= h->now.mono.us || cas_is_outdated(o->cas, h->schema))
        return ERR_TIMED_OUT;
    for (size_t i = 0; i < count; i++) {
        const struct table *t =
            schema_live_table(h->schema, &all[i].table->id, all[i].table->incarnation);
        if (t == NULL)
            return ERR_NOT_FOUND;
    }
    return OK;
}

uint64_t proposer_who(const struct proposer *p, const struct partition *partition)
{
    return hash_bytes(partition->key, p->partitions.seed) | 1;
}

/* While a table is truncated or altered some may still know it as it was: what they write is not to
 * be mixed with the others'. The first operation tells whether a batch is outdated, so expiries
 * of items do not go with other writes. */
static bool go_together(const struct message_cas *a, const struct message_cas *b)
{
    return a->table == b->table && a->serial == b->serial && a->commit == b->commit &&
           (a->run == NULL) == (b->run == NULL) && cas_only_reads(a) == cas_only_reads(b) &&
           bytes_equal(a->dc, b->dc) &&
           transaction_is_expiry(a->run) == transaction_is_expiry(b->run);
}

static struct batch *new_batch(struct proposer *p, struct partition *partition,
                               const struct operation *first)
{
    const struct message_cas *c = first->cas;
    size_t key = partition->key.n, ks = c->table->keyspace.n;
    struct batch *b = xcalloc(1, sizeof *b + key + ks + c->dc.n);
    uint8_t *text = (uint8_t *)(b + 1);
    memcpy(text, partition->key.p, key);
    memcpy(text + key, c->table->keyspace.p, ks);
    if (c->dc.n)
        memcpy(text + key + ks, c->dc.p, c->dc.n);
    b->electorate.key = bytes_skip(bytes_of(text, key), sizeof c->table->id.b);
    b->keyspace = bytes_of(text + key, ks);
    b->asker.local_dc = bytes_is_null(c->dc) ? BYTES_NULL : bytes_of(text + key + ks, c->dc.n);
    b->proposer = b->asker.proposer = p;
    b->electorate.asker = &b->asker;
    b->partition = partition;
    b->asker.serial = c->serial;
    b->asker.commit = c->commit;
    b->electorate.table_id = c->table->id;
    b->incarnation = c->table->incarnation;
    b->electorate.token = c->token;
    b->asker.who = table_is_transactional(c->table) ? proposer_who(p, partition) : 0;
    b->asker.since_us = first->since_us;
    b->round.is_read = c->run == NULL;
    b->only_reads = cas_only_reads(c);
    b->asker.may_write = !b->only_reads;
    arena_init(&b->asker.told, TOLD_CHUNK_BYTES);
    list_init(&b->operations);
    list_push_back(&p->batches, &b->link);
    return b;
}

/* Gives an operation to who leads for all, if that is another node. */
static bool give_away(struct proposer *p, struct batch *b, struct operation *o)
{
    struct message_cas *c = o->cas;
    const struct member *leader = leader_of(p, c);
    if (leader == NULL)
        return false;
    leave(b, o);
    free(o);
    forwards_send(p->forwards, c, leader, false);
    return true;
}

/* The first one that waits, and all that can go with it. NULL: nobody waits any more, or a
 * transaction over several partitions is the first. */
static struct batch *gather(struct proposer *p, struct partition *partition)
{
    struct batch *b = NULL;
    const struct message_cas *first = NULL;
    list_for_each_safe(it, tmp, &partition->waiting)
    {
        struct operation *o = container_of(it, struct operation, turn);
        bool is_joint = cas_is_joint(o->cas);
        if (is_joint && first == NULL)
            break;
        if (first && (is_joint || b->count == partition->together || !go_together(first, o->cas)))
            continue;
        partition->waiting_count--;
        err_t err = proposer_may_begin(p, o);
        if (err != OK) {
            leave(NULL, o);
            proposer_answer(p, o, err, CAS_NOTHING_DONE);
            continue;
        }
        if (b == NULL) {
            first = o->cas;
            b = new_batch(p, partition, o);
        }
        list_remove(&o->turn);
        list_push_back(&b->operations, &o->turn);
        b->count++;
        b->round.must_decide = b->asker.closes |= o->cas->closes;
        if (o->cas->wanted_s > b->round.time_s) {
            b->round.time_s = o->cas->wanted_s;
            b->round.must_record = true;
        }
    }
    return b;
}

/* Leads the next ones, as long as none are being led. A batch may end before this returns. */
static void choose_next(struct proposer *p, struct partition *partition)
{
    if (partition->is_choosing)
        return;
    partition->is_choosing = true;
    while (!partition->is_led && !list_empty(&partition->waiting)) {
        struct batch *b = gather(p, partition);
        if (b == NULL) {
            lead_begin(p, partition);
            continue;
        }
        partition->is_led = true;
        const struct message_cas *c = container_of(b->operations.next, struct operation, turn)->cas;
        b->round.yields = b->round.is_read && leader_of(p, c) != NULL;
        batch_begin(b);
        proposer_take_outcome(b);
    }
    partition->is_choosing = false;
    if (partition->is_led)
        return;
    map_del(&p->partitions, partition->key);
    free(partition);
}

void proposer_go_on(struct proposer *p, struct partition *partition)
{
    partition->is_led = false;
    choose_next(p, partition);
}

/* Nothing is led any more: the messages of the batch that are out matter to nobody. */
static void let_go(struct batch *b)
{
    struct partition *partition = b->partition;
    b->partition = NULL;
    b->asker.ignores_answers = true;
    pinning_withdraw(&b->electorate);
    end_if_over(b);
    proposer_go_on(b->proposer, partition);
}

/* The rows of all are too large to be read at once: half of the operations go first. Returns false
 * if that is not why an attempt has come to nothing. */
static bool take_fewer(struct batch *b)
{
    struct proposer *p = b->proposer;
    struct partition *partition = b->partition;
    if (!b->is_too_large || b->round.mine_count || (b->count == 1 && !b->is_certain))
        return false;
    if (b->count == 1) {
        struct operation *o = container_of(b->operations.next, struct operation, turn);
        err_t err = fail_set(&o->cas->fail, ERR_INVALID,
                             "The rows of a conditional update are too large: a conditional update "
                             "or transaction may read at most %d bytes",
                             ASK_ROWS_BYTES_MAX);
        leave(b, o);
        proposer_answer(p, o, err, CAS_NOTHING_DONE);
        round_end(&b->round);
        let_go(b);
        return true;
    }
    partition->together = b->count / 2;
    while (b->count > partition->together) {
        struct operation *o = container_of(b->operations.prev, struct operation, turn);
        leave(b, o);
        proposer_put_back(partition, o);
    }
    b->again_at = now_of(p);
    proposer_be_due(p, b->again_at);
    return true;
}

/* Full disks do not go away within the time of an operation. Returns true if they are why the
 * attempt has come to nothing, and all were told so. What a voter with room has accepted may still
 * be applied, as after any failed write. */
static bool tell_of_full_disks(struct batch *b)
{
    if (b->round.is_decided || !electorate_lacks_room(&b->electorate, b->round.voters))
        return false;
    while (!list_empty(&b->operations)) {
        struct operation *o = container_of(b->operations.next, struct operation, turn);
        leave(b, o);
        proposer_answer(b->proposer, o, electorate_tell_full(&b->electorate, o->cas),
                        b->round.mine_count ? CAS_UNKNOWN : CAS_NOTHING_DONE);
    }
    round_end(&b->round);
    let_go(b);
    return true;
}

/* True if this node is the first live one of those that vote and stay. */
static bool is_first(const struct proposer *p, const struct message_cas *c)
{
    struct replicas all;
    replicas_of(&p->shard->host.coord, c->table->ks, c->token, &all);
    for (uint16_t i = 0; i < all.count; i++) {
        const struct member *m = &all.view->members[all.nodes[i]];
        if (!is_settled(m))
            continue;
        if (all.nodes[i] == all.view->self || (m->up && (c->serial == CL_SERIAL || m->is_local_dc)))
            return all.nodes[i] == all.view->self;
    }
    return false;
}

/* When who was refused tries again, as it has proposed something and must learn what became of
 * that. The other one's proposal is accepted a trip later, and committed one more. The first
 * replica goes on sooner: the others wait for it. */
static struct mono_us when_again(struct proposer *p, const struct message_cas *c, int64_t trip_us)
{
    int64_t us = trip_us + AGAIN_US_MIN, drawn = (int64_t)prng_below(&p->shard->host.random, 1000);
    us = is_first(p, c) ? us * drawn / 2000 : us * (1500 + drawn / 2) / 1000;
    return (struct mono_us){now_of(p).us + (us < AGAIN_US_MAX ? us : AGAIN_US_MAX)};
}

/* The same for who has laid a claim. Younger ones wait for it, and the claim ends after a few
 * trips. If it was refused for its ballot alone, it is its turn now. */
static struct mono_us when_claiming_again(struct proposer *p, const struct batch *b)
{
    int64_t us = AGAIN_US_MIN + (b->asker.trip_us < AGAIN_US_MAX ? b->asker.trip_us : AGAIN_US_MAX);
    int64_t drawn = (int64_t)prng_below(&p->shard->host.random, (uint64_t)us / 4);
    bool waits = b->round.is_claimed && !round_looks_again(&b->round); /* a look takes a trip */
    return (struct mono_us){now_of(p).us + drawn + (waits ? us / 2 : 0)};
}

/* The others give their operations to the first replica only once they were refused. One that is
 * close to the voters never is, if the first one's ballots are old by the time that they arrive. */
static void outbid(struct batch *b)
{
    struct ballot *highest = &b->round.highest;
    int64_t age_us = b->asker.trip_us + (b->again_at.us - now_of(b->proposer).us);
    if (highest->us < INT64_MAX - AGAIN_US_MAX)
        highest->us += age_us < AGAIN_US_MAX ? age_us : AGAIN_US_MAX;
}

/* Voters that could not answer, as when their memory is full, are given longer each time: attempts
 * are few. */
struct mono_us proposer_when_unopposed(const struct proposer *p, uint32_t contentions)
{
    struct backoff b = {.first_us = AGAIN_US_MIN, .max_us = 64 * AGAIN_US_MIN};
    return (struct mono_us){now_of(p).us + backoff_after_us(b, contentions / 2)};
}

/* Those that wait need not learn what becomes of the ones that are led here. */
static void give_waiting_away(struct proposer *p, struct partition *partition)
{
    list_for_each_safe(it, tmp, &partition->waiting)
    {
        struct operation *o = container_of(it, struct operation, turn);
        partition->waiting_count -= give_away(p, NULL, o);
    }
}

/* Others were in the way, or voters did not answer. */
static void wait_for_others(struct batch *b)
{
    struct proposer *p = b->proposer;
    struct round *r = &b->round;
    const struct message_cas *first = container_of(b->operations.next, struct operation, turn)->cas;
    if (take_fewer(b) || tell_of_full_disks(b))
        return;
    if (!r->is_opposed && p->shard->host.coord.view->epoch > b->asker.view->epoch) {
        b->again_at = now_of(p); /* only its view was too old */
        proposer_be_due(p, b->again_at);
        return;
    }
    proposer_make_hot(p, &b->electorate.table_id, b->electorate.token, b->asker.trip_us);
    give_waiting_away(p, b->partition);
    list_for_each_safe(it, tmp, &b->operations)
    {
        struct operation *o = container_of(it, struct operation, turn);
        if (r->mine_count)
            break;
        forget_verdicts(o);
        give_away(p, b, o);
    }
    if (b->count == 0) {
        round_end(r);
        let_go(b);
        return;
    }
    first = container_of(b->operations.next, struct operation, turn)->cas;
    r->yields = !r->is_read && leader_of(p, first);
    r->has_claim = b->lays_claim && r->is_opposed && !r->meets_intent && !r->yields;
    if (r->meets_intent)
        b->again_at = finisher_meet(p, &b->meeting, &r->open, b->asker.trip_us);
    else if (!r->is_opposed)
        b->again_at = proposer_when_unopposed(p, r->contentions);
    else if (r->has_claim)
        b->again_at = when_claiming_again(p, b);
    else if (!r->is_read && round_looks_again(r)) /* which disturbs nobody */
        b->again_at = now_of(p);
    else
        b->again_at = when_again(p, first, b->asker.trip_us);
    if (r->is_opposed && !b->asker.who && is_first(p, first)) /* claims do that for others */
        outbid(b);
    proposer_be_due(p, b->again_at);
}

void proposer_take_outcome(struct batch *b)
{
    struct round *r = &b->round;
    if (b->partition == NULL) {
        end_if_over(b);
        return;
    }
    if (r->outcome == ROUND_GOES_ON) {
        if (round_can_widen(r))
            proposer_be_due(b->proposer, asker_widens_at(&b->asker, round_patience(&b->round)));
        if (r->step == AT_AGAIN && b->again_at.us == INT64_MAX)
            wait_for_others(b);
        return;
    }
    if (b->count == b->partition->together && b->count < TOGETHER_MAX)
        b->partition->together++;
    /* From the last to the first, as those that were not judged go back to the front. */
    while (!list_empty(&b->operations))
        answer_one(b, container_of(b->operations.prev, struct operation, turn));
    let_go(b);
}

/* --- Beginnings ------------------------------------------------------------------------------- */

static struct partition *find_partition(struct proposer *p, const struct message_cas *c)
{
    size_t id = sizeof c->table->id.b;
    struct partition *x = xmalloc(sizeof *x + id + c->key.n);
    uint8_t *text = (uint8_t *)(x + 1);
    memcpy(text, c->table->id.b, id);
    memcpy(text + id, c->key.p, c->key.n);
    struct bytes key = bytes_of(text, id + c->key.n);
    struct partition *there = map_get(&p->partitions, key);
    if (there) {
        free(x);
        return there;
    }
    *x = (struct partition){.key = key, .together = TOGETHER_MAX};
    list_init(&x->waiting);
    map_put(&p->partitions, key, x);
    return x;
}

static struct mono_us deadline_of(const struct proposer *p, const struct message_cas *c)
{
    const struct execute_host *h = &p->shard->host;
    int64_t now_us = h->now.mono.us, timeout_us = h->limits->cas_timeout_us;
    int64_t margin_us = (c->head.deadline.us - now_us) / 4;
    margin_us = margin_us > MARGIN_US ? MARGIN_US : margin_us;
    int64_t by_client = c->head.deadline.us - margin_us;
    if (c->run == NULL) /* a read has the time that reads have */
        return (struct mono_us){by_client};
    int64_t by_node = now_us + (timeout_us ? timeout_us : TIMEOUT_US_DEFAULT);
    return (struct mono_us){by_client < by_node ? by_client : by_node};
}

/* Returns true if an operation of a hot partition has gone to where that is led. A transaction
 * moves once, if need be to another shard of this node. */
static bool hand_over(struct proposer *p, struct message_cas *c)
{
    if (c->stays || !find_hot(p, c))
        return false;
    const struct member *leader = leader_of(p, c);
    if (leader) {
        forwards_send(p->forwards, c, leader, false);
        return true;
    }
    uint16_t shard = topology_shard(p->shard->host.topology, c->token);
    c->stays = cas_is_joint(c);
    if (!c->stays || shard == p->shard->id)
        return false;
    c->head.to = shard;
    message_push(&p->shard->out, &c->head);
    return true;
}

void proposer_take(struct proposer *p, struct message_cas *c)
{
    err_t err = p->is_draining ? ERR_TIMED_OUT : cas_is_joint(c) ? lead_check(p, c) : OK;
    if (err != OK) {
        message_reply(&p->shard->out, &c->head, err);
        return;
    }
    if (hand_over(p, c))
        return;
    struct partition *partition = find_partition(p, c);
    if (partition->waiting_count == WAITING_MAX) {
        message_reply(&p->shard->out, &c->head,
                      fail_set(&c->fail, ERR_OVERLOADED,
                               "%d conditional updates and SERIAL reads are already waiting for "
                               "this partition; retry later",
                               WAITING_MAX));
        return;
    }
    struct operation *o = xcalloc(1, sizeof *o);
    o->cas = c;
    o->deadline = deadline_of(p, c);
    int64_t waited_us =
        p->shard->host.limits->write_timeout_us - (c->head.deadline.us - now_of(p).us);
    o->since_us = proposer_ballot_us(p) - (waited_us > 0 ? waited_us : 0);
    proposer_be_due(p, o->deadline);
    list_push_back(&partition->waiting, &o->turn);
    partition->waiting_count++;
    if (partition->is_led)
        return;
    choose_next(p, partition);
    proposer_free_those_over(p);
}

/* --- Time ------------------------------------------------------------------------------------- */

bool proposer_is_late(struct proposer *p, const struct operation *o)
{
    if (p->is_draining || o->deadline.us <= now_of(p).us)
        return true;
    proposer_be_due(p, o->deadline);
    return false;
}

struct mono_us proposer_limit_offer(const struct proposer *p, struct list *operations)
{
    struct mono_us limit = {now_of(p).us + OFFER_US_MAX};
    list_for_each(it, operations)
    {
        struct mono_us deadline = container_of(it, struct operation, turn)->deadline;
        limit = deadline.us < limit.us ? deadline : limit;
    }
    list_for_each(it, operations) container_of(it, struct operation, turn)->offered_until = limit;
    return limit;
}

void proposer_end_late(struct proposer *p, struct partition *partition)
{
    list_for_each_safe(it, tmp, &partition->waiting)
    {
        struct operation *o = container_of(it, struct operation, turn);
        if (!proposer_is_late(p, o))
            continue;
        partition->waiting_count--;
        leave(NULL, o);
        proposer_answer(p, o, ERR_TIMED_OUT, CAS_NOTHING_DONE);
    }
}

static void tick_batch(struct proposer *p, struct batch *b)
{
    proposer_end_late(p, b->partition);
    list_for_each_safe(it, tmp, &b->operations)
    {
        struct operation *o = container_of(it, struct operation, turn);
        if (proposer_is_late(p, o))
            answer_late(b, o);
    }
    if (b->count == 0) {
        round_end(&b->round);
        let_go(b);
        return;
    }
    if (round_can_widen(&b->round)) {
        if (asker_widens_at(&b->asker, round_patience(&b->round)).us <= now_of(p).us)
            round_widen(&b->round);
        proposer_take_outcome(b);
        return;
    }
    if (b->round.step != AT_AGAIN)
        return;
    if (b->again_at.us > now_of(p).us) {
        proposer_be_due(p, b->again_at);
        return;
    }
    batch_again(b);
    proposer_take_outcome(b);
}

void proposer_tick(struct proposer *p)
{
    if (now_of(p).us < p->due.us)
        return;
    p->due = MONO_NEVER;
    /* Those that begin meanwhile come behind, and are looked at too. */
    list_for_each(it, &p->batches)
    {
        struct batch *b = container_of(it, struct batch, link);
        if (b->partition)
            tick_batch(p, b);
    }
    leads_tick(p);
    proposer_free_those_over(p);
}

struct mono_us proposer_deadline(const struct proposer *p)
{
    return p->due;
}

bool proposer_is_idle(const struct proposer *p)
{
    return list_empty(&p->batches) && list_empty(&p->leads) && p->partitions.count == 0 &&
           p->first_rows == 0 && p->missed.writes == 0;
}

void proposer_drain(struct proposer *p)
{
    p->is_draining = true;
    p->due.us = 0;
    proposer_tick(p);
    p->is_draining = false;
}
