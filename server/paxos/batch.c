/* The rounds of a batch: round.c decides, this file carries its questions to the voters and back,
 * and judges the operations one after another. */
#include "server/cluster/features.h"
#include "server/paxos/ask.h"
#include "server/paxos/proposer_priv.h"

#include <stdlib.h>

enum {
    /* Of a mutation: voters write it together with the one before, and a write may have 16 MiB. */
    UPDATE_BYTES_MAX = 8 * 1024 * 1024 - 4096,
    /* Once they have written so much, or have led to so much being copied, the others wait. */
    TOGETHER_BYTES_MAX = 64 * 1024,
    TOLD_BYTES_MAX = 16 * 1024 * 1024,
    /* Voters that were not asked at first are asked when the others take four times as long as
     * usual, and so long at least. */
    PATIENCE_US_MIN = 10 * 1000,
    /* Longer, where the last ones may save it that votes are written. */
    PATIENCE_US_WITH_ALL = 50 * 1000,
    /* Whose promise is so old has most likely given up. Younger ones are left alone, as voters
     * refuse older ballots for all partitions at once. */
    OLD_US = 2 * 1000 * 1000,
};

static struct batch *of_round(const struct round *r)
{
    return container_of((struct round *)r, struct batch, round);
}

void batch_leave_hints(struct batch *b)
{
    if (b->decided.n && b->written != replicas_all(&b->all))
        missed_write(&b->proposer->missed, &b->table_id, b->token, buf_bytes(&b->decided));
    b->decided.n = 0;
}

/* --- What is read ----------------------------------------------------------------------------- */

static int compare_slices(const void *a, const void *b)
{
    return bytes_compare(((const struct slice *)a)->lower, ((const struct slice *)b)->lower);
}

/* The rows of all operations. Each names whole rows, so that two slices are the same or apart. */
static const struct read_command *command_of(struct batch *b)
{
    struct read_command *all = arena_new(&b->told, struct read_command);
    size_t count = 0, kept = 0;
    list_for_each(it, &b->operations)
    {
        const struct message_cas *c = container_of(it, struct operation, turn)->cas;
        if (c->run == NULL)
            return NULL; /* who only reads afterwards wants no rows */
        if (b->count == 1)
            return cas_command(c->run);
        *all = *cas_command(c->run);
        count += all->slices_count;
    }
    struct slice *slices = arena_array(&b->told, struct slice, count + 1);
    count = 0;
    list_for_each(it, &b->operations)
    {
        const struct read_command *c =
            cas_command(container_of(it, struct operation, turn)->cas->run);
        memcpy(slices + count, c->slices, c->slices_count * sizeof *slices);
        count += c->slices_count;
    }
    qsort(slices, count, sizeof *slices, compare_slices);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || !bytes_equal(slices[i].lower, slices[kept - 1].lower))
            slices[kept++] = slices[i];
    all->slices = slices;
    all->slices_count = kept;
    return all;
}

/* --- Questions -------------------------------------------------------------------------------- */

/* A question to one voter. */
struct question {
    struct message_bytes message;
    uint32_t attempt;
    uint8_t voter, what;
    struct mono_us asked;
};

static void send(struct batch *b, uint8_t voter, const struct ask *a, struct bytes request)
{
    struct shard *s = b->proposer->shard;
    const struct member *m = &b->view->members[b->all.nodes[voter]];
    bool is_self = b->all.nodes[voter] == b->view->self;
    struct question *q = calloc(1, sizeof *q);
    ensure(q != NULL);
    q->attempt = b->round.attempt;
    q->voter = voter;
    q->what = a->what;
    q->asked = s->host.now.mono;
    buf_put_bytes(&q->message.request, request);
    q->message.head = (struct message){
        .sender = &b->sender,
        .from = s->id,
        .to = is_self ? s->id : ENDPOINT_TOKEN,
        .node = is_self ? 0 : m->number,
        .verb = VERB_PAXOS,
        .needs_reply = true,
        .deadline = {s->host.now.mono.us + s->host.limits->write_timeout_us},
        .epoch = b->view->epoch,
    };
    b->out++;
    message_push(&s->out, &q->message.head);
}

/* A decision is being written: what was decided before it, by somebody else, is done with. */
static void note_decision(struct batch *b)
{
    const struct round *r = &b->round;
    if (!bytes_equal(buf_bytes(&b->decided), r->proposal.mutation))
        batch_leave_hints(b);
    b->decided.n = 0;
    b->decided_attempt = r->attempt;
    b->written = 0;
    buf_put_bytes(&b->decided, r->proposal.mutation);
}

static void ask_these_voters(struct round *r, enum round_ask what, uint32_t voters)
{
    struct batch *b = of_round(r);
    struct ask a = {.what = (uint8_t)what,
                    .token = b->token,
                    .table_id = b->table_id,
                    .incarnation = b->incarnation,
                    .key = b->key,
                    .ballot = r->ballot};
    struct buf request = {0};
    bool is_first = voters == r->asked; /* else others have answered already */
    if (is_first && (what == ROUND_PREPARE || what == ROUND_LOOK))
        arena_reset(&b->told);
    if (what == ROUND_PREPARE)
        a.command = command_of(b);
    if (what == ROUND_LOOK && b->round.everybody)
        a.ballot = b->refused = b->proposer->refused;
    if (what == ROUND_ACCEPT || what == ROUND_COMMIT)
        a.proposal = r->proposal;
    if (what == ROUND_ACCEPT)
        a.base = r->base;
    if (what == ROUND_COMMIT)
        note_decision(b);
    if (is_first)
        b->asked = b->proposer->shard->host.now.mono;
    ask_put(&request, &a);
    for (uint8_t i = 0; i < b->all.count; i++)
        if (voters >> i & 1)
            send(b, i, &a, buf_bytes(&request));
    buf_free(&request);
}

static bool is_majority(const struct round *r, uint32_t voters)
{
    const struct batch *b = of_round(r);
    return level_reached(b->serial, &b->all, voters, false);
}

static bool is_written(const struct round *r, uint32_t voters)
{
    const struct batch *b = of_round(r);
    return level_reached(b->commit, &b->all, voters, true);
}

static struct ballot next_ballot(struct round *r, struct ballot above)
{
    struct batch *b = of_round(r);
    struct proposer *p = b->proposer;
    /* Every other time it follows any bound: if one replica has it alone the others do without. */
    p->last_us =
        ballot_next_us(p->shard->host.now.wall.us, p->last_us, above.us, r->contentions % 2 == 0);
    uint64_t self = view_own_number(b->view);
    return (struct ballot){p->last_us, self << 48 | prng_u64(&p->shard->host.random) >> 16};
}

/* Not where that is far ahead of the clock: voters would not do it. */
static bool can_refuse(struct round *r)
{
    struct batch *b = of_round(r);
    struct proposer *p = b->proposer;
    int64_t now_us = p->shard->host.now.wall.us;
    bool is_of_earlier_life = r->promised.proposer == UINT64_MAX;
    if (ballot_compare(b->refused, r->promised) > 0 ||
        r->promised.us > now_us + (is_of_earlier_life ? PROMISE_AHEAD_US_MAX : -OLD_US))
        return false;
    p->refused = ballot_max(p->refused, (struct ballot){r->promised.us + 1, 0});
    if (p->last_us < p->refused.us)
        p->last_us = p->refused.us;
    return true;
}

/* --- Judging ---------------------------------------------------------------------------------- */

static void keep_verdict(struct operation *o, uint32_t judged_as)
{
    if (!o->is_judged || o->judged_as == judged_as) /* that was proposed to nobody */
        return;
    struct verdict *v = arena_new(&o->cas->answer, struct verdict);
    *v = (struct verdict){o->earlier, o->judged_as, o->err, o->cas->verdict};
    o->earlier = v;
}

static err_t judge_one(struct batch *b, struct operation *o, struct bytes rows)
{
    struct message_cas *c = o->cas;
    struct session_host *h = &b->proposer->shard->host;
    struct cas_moment m = {
        .now = h->now, .random = &h->random, .timeuuid = &h->timeuuid, .arena = &c->answer};
    if (b->round.mine_count == 0) {
        o->earlier = NULL;
        arena_reset(&c->answer);
    }
    TRY(cas_judge(c->run, &m, rows, &c->verdict));
    if (c->verdict.wants_first) /* the run goes on with these rows when the batch is gone */
        TRY(cas_judge(c->run, &m, arena_dup(&c->answer, rows), &c->verdict));
    if (c->verdict.applied && c->verdict.mutation.bytes.n > UPDATE_BYTES_MAX)
        return fail_set(&c->fail, ERR_INVALID,
                        "A conditional update of data with several replicas may have at most %d "
                        "bytes",
                        UPDATE_BYTES_MAX);
    return OK;
}

/* What a mutation changes, as the answer to a read. */
static err_t as_result(struct batch *b, struct bytes mutation, struct bytes *out)
{
    struct mutation m;
    struct buf result = buf_in(&b->told);
    TRY(mutation_decode(mutation, &m));
    buf_reserve(&result, m.pk.n + m.ops.n + 16);
    result_begin_partition(&result, m.pk);
    buf_put_bytes(&result, m.ops);
    op_put_end(&result);
    *out = buf_bytes(&result);
    return OK;
}

static err_t add_to(struct batch *b, struct bytes *rows, struct bytes more)
{
    const struct read_command of_key = {.keys = &b->key, .keys_count = 1};
    struct bytes both[] = {*rows, more};
    struct buf merged = buf_in(&b->told);
    buf_reserve(&merged, rows->n + more.n);
    TRY(result_merge(both, 2, &of_key, &merged));
    *rows = buf_bytes(&merged);
    return OK;
}

/* One mutation of what all of them write. */
static err_t as_mutation(struct batch *b, const struct table *t, struct bytes result,
                         struct bytes *out)
{
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    struct buf m = buf_in(&b->told);
    if (!result_next(&it, &pk, &ops) || cur_left(&ops) == 0)
        return ERR_CORRUPT;
    buf_reserve(&m, result.n + 128);
    mutation_begin(&m, t, b->proposer->shard->host.now.wall, pk);
    buf_put(&m, ops.p, cur_left(&ops) - 1); /* but for OP_END */
    *out = buf_bytes(&m);
    return OK;
}

/* Judges all of them in turn. An operation that is refused does not disturb the others. written:
 * what goes in front of theirs. */
static err_t judge_all(struct batch *b, struct bytes rows, struct bytes written,
                       struct bytes *mutation)
{
    uint32_t as = b->round.mine_count;
    struct bytes change;
    const struct table *table = NULL;
    list_for_each(it, &b->operations)
    {
        struct operation *o = container_of(it, struct operation, turn);
        const struct cas_verdict *v = &o->cas->verdict;
        if (table && (written.n > TOGETHER_BYTES_MAX || arena_bytes(&b->told) > TOLD_BYTES_MAX))
            break;
        keep_verdict(o, as);
        /* Its client may have given it up, and have read since that it is not there. */
        bool is_late = o->deadline.us <= b->proposer->shard->host.now.mono.us;
        o->err = is_late ? ERR_TIMED_OUT : judge_one(b, o, rows);
        o->judged_as = as;
        o->is_judged = true;
        if (o->err != OK || !v->applied || v->mutation.bytes.n == 0)
            continue;
        o->is_proposed = true;
        table = v->mutation.table;
        if (b->count == 1 && written.n == 0) {
            *mutation = arena_dup(&b->told, v->mutation.bytes);
            return OK;
        }
        TRY(as_result(b, v->mutation.bytes, &change));
        TRY(add_to(b, &rows, change));
        TRY(add_to(b, &written, change));
    }
    return table ? as_mutation(b, table, written, mutation) : OK;
}

static err_t judge(struct round *r, struct bytes *mutation)
{
    struct batch *b = of_round(r);
    const struct read_command of_key = {.keys = &b->key, .keys_count = 1};
    struct bytes results[ROUND_VOTERS_MAX];
    size_t count = 0;
    struct buf merged = buf_in(&b->told);
    for (uint8_t i = 0; i < b->all.count; i++)
        if (r->yes >> i & 1)
            results[count++] = b->rows[i];
    TRY(result_merge(results, count, &of_key, &merged));
    struct bytes rows = buf_bytes(&merged), carried = bytes_str("");
    if (r->carries) {
        TRY(as_result(b, r->open.mutation, &carried));
        TRY(add_to(b, &rows, carried));
    }
    return judge_all(b, rows, carried, mutation);
}

/* What is of a table as it was before a TRUNCATE is not to get into the new one. */
static bool can_carry(struct round *r)
{
    struct mutation m;
    return r->open.mutation.n <= TOGETHER_BYTES_MAX &&
           mutation_decode(r->open.mutation, &m) == OK && m.incarnation == of_round(r)->incarnation;
}

static const struct round_calls calls = {ask_these_voters, is_majority, is_written, next_ballot,
                                         can_carry,        can_refuse,  judge};

/* --- Answers ---------------------------------------------------------------------------------- */

static void take_reply(struct sender *sender, struct message *m)
{
    struct batch *b = container_of(sender, struct batch, sender);
    struct proposer *p = b->proposer;
    struct question *q =
        container_of(container_of(m, struct message_bytes, head), struct question, message);
    struct round_reply reply;
    bool counts = b->partition && q->attempt == b->round.attempt;
    err_t err = m->err;
    b->out--;
    if (q->what == ROUND_COMMIT && q->attempt == b->decided_attempt && err == OK)
        b->written |= UINT32_C(1) << q->voter;
    if (counts && err == OK)
        err = ask_get_reply(arena_dup(&b->told, buf_bytes(&q->message.reply)), &reply,
                            &b->rows[q->voter]);
    if (counts && q->what == ROUND_PREPARE) {
        b->is_too_large |= err == ERR_READ_FAILURE || err == ERR_INVALID;
        b->is_certain |= err == ERR_READ_FAILURE;
    }
    struct mono_us now = p->shard->host.now.mono;
    int64_t trip_us = now.us - b->asked.us;
    struct latency *latency = p->shard->host.coord.latency;
    if (latency && counts && err == OK && (q->what == ROUND_LOOK || q->what == ROUND_PREPARE))
        latency_sample(latency, b->view->members[b->all.nodes[q->voter]].number,
                       now.us - q->asked.us);
    if (counts)
        round_answer(&b->round, q->attempt, q->voter, err == OK ? &reply : NULL);
    if (counts && b->round.attempt != q->attempt) {
        b->trip_us = trip_us > b->trip_us ? trip_us : b->trip_us;
        /* Without the patience with others before it: that would grow by itself. */
        p->trip_us += (now.us - q->asked.us - p->trip_us) / 8;
    }
    buf_free(&q->message.request);
    buf_free(&q->message.reply);
    free(q);
    proposer_take_outcome(b);
    proposer_free_those_over(p);
}

/* --- Attempts --------------------------------------------------------------------------------- */

/* The nearest majority. Who has been refused asks all; so does one for whom even these are far
 * away, as it would take another long trip to ask the others. */
static uint32_t first_voters(const struct batch *b)
{
    const struct coord_env *e = &b->proposer->shard->host.coord;
    struct contacts nearest;
    uint32_t first = 0;
    if (b->round.contentions || b->proposer->trip_us > PATIENCE_US_WITH_ALL ||
        read_contacts(b->serial, e, &b->all, ~b->round.voters, &nearest, NULL) != OK)
        return 0;
    for (uint8_t i = 0; i < nearest.count; i++)
        first |= UINT32_C(1) << nearest.replicas[i];
    return is_majority(&b->round, first) ? first : 0;
}

struct mono_us batch_widens_at(const struct batch *b)
{
    int64_t us = 4 * b->proposer->trip_us;
    int64_t least_us = b->round.waits ? PATIENCE_US_WITH_ALL : PATIENCE_US_MIN;
    us = b->asked.us + (us < least_us ? least_us : us);
    /* The shards of a thread wake it together. */
    return (struct mono_us){(us / PATIENCE_US_MIN + 1) * PATIENCE_US_MIN};
}

/* Finds replicas and voters by the newest view. False if there is no such keyspace. */
static bool find_replicas(struct batch *b)
{
    struct coord_env *e = &b->proposer->shard->host.coord;
    const struct keyspace *ks = schema_keyspace(e->view->schema, b->keyspace);
    if (b->view)
        view_unref(b->view);
    b->view = view_ref(e->view);
    if (ks == NULL)
        return false;
    replicas_of(e, ks, b->token, &b->all);
    b->all.local_dc = b->local_dc;
    uint32_t up = replicas_up(&b->all), local = 0;
    for (uint16_t i = 0; i < b->all.count; i++)
        local |= (uint32_t)b->view->members[b->all.nodes[i]].is_local_dc << i;
    b->round.replicas = up;
    b->round.voters = b->serial == CL_LOCAL_SERIAL ? up & local : up;
    b->round.first = first_voters(b);
    b->round.everybody =
        b->view->features >= FEATURE_REFUSALS ? level_voters(b->serial, &b->all) : 0;
    b->again_at.us = INT64_MAX;
    b->is_too_large = b->is_certain = false;
    return b->all.count > 0;
}

void batch_begin(struct batch *b)
{
    b->sender.reply = take_reply;
    b->round.calls = &calls;
    if (find_replicas(b))
        round_begin(&b->round);
    else
        round_end(&b->round);
}

void batch_again(struct batch *b)
{
    if (find_replicas(b))
        round_again(&b->round);
}
