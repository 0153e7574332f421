/* The rounds of a batch: round.c decides, this file carries its questions to the voters and back,
 * and judges the operations one after another. */
#include "server/cluster/features.h"
#include "server/paxos/combined.h"
#include "server/paxos/proposer_priv.h"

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

/* Returns the command for the rows of all operations. Who only reads afterwards wants none. */
static struct bytes command_of(struct batch *b)
{
    const struct read_command *commands[TOGETHER_MAX];
    size_t count = 0;
    if (b->round.is_read)
        return BYTES_NULL;
    list_for_each(it, &b->operations)
    {
        commands[count++] = cas_command(container_of(it, struct operation, turn)->cas->run);
    }
    return combined_command(commands, count, &b->told);
}

/* --- Questions -------------------------------------------------------------------------------- */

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

/* What voters have told before is needed no more. */
static void begin_telling(struct batch *b)
{
    arena_reset(&b->told);
    b->write_back = (struct write_back){.shard = b->proposer->shard,
                                        .sender = &b->sender,
                                        .view = b->view,
                                        .all = &b->all,
                                        .serial = b->serial,
                                        .table_id = b->table_id,
                                        .key = b->key,
                                        .arena = &b->told,
                                        .attempt = b->round.attempt,
                                        .rows = b->rows};
}

static void ask_these_voters(struct round *r, enum round_ask what, uint32_t voters)
{
    struct batch *b = of_round(r);
    struct ask a = {.what = (uint8_t)what,
                    .token = b->token,
                    .table_id = b->table_id,
                    .incarnation = b->incarnation,
                    .key = b->key,
                    .ballot = r->ballot,
                    .is_for_read = b->only_reads && b->view->features >= FEATURE_ROUND_TIME};
    bool is_first = voters == r->asked; /* else others have answered already */
    if (is_first && (what == ROUND_PREPARE || what == ROUND_LOOK))
        begin_telling(b);
    if (what == ROUND_PREPARE)
        a.command = command_of(b);
    if (what == ROUND_LOOK && b->round.everybody)
        a.ballot = b->refused = b->proposer->refused;
    if (what == ROUND_ACCEPT || what == ROUND_COMMIT)
        a.proposal = r->proposal;
    if (what == ROUND_ACCEPT)
        a.base = r->base;
    a.is_recent = write_back_is_recent(&b->write_back, &a);
    if (what == ROUND_COMMIT)
        note_decision(b);
    if (is_first)
        b->asked = b->proposer->shard->host.now.mono;
    /* An update lays claim only once it was refused: one that is not applied would not give it
     * up. */
    if (b->who && what != ROUND_COMMIT)
        a.claim = questions_claim(b->proposer, b->who, b->since_us,
                                  what == ROUND_PREPARE && r->contentions ? b->trip_us : -1);
    b->out += questions_send(b->proposer, &b->sender, &b->all, voters, &a, r->attempt, 0);
}

static bool is_majority(const struct round *r, uint32_t voters)
{
    const struct batch *b = of_round(r);
    return level_reached(b->serial, &b->all, voters, false);
}

static bool is_written(const struct round *r, uint32_t voters)
{
    const struct batch *b = of_round(r);
    return questions_is_written(b->commit, &b->all, &b->table_id, voters);
}

static struct ballot next_ballot(struct round *r, struct ballot above)
{
    struct batch *b = of_round(r);
    return questions_ballot(b->proposer, b->view, above, r->contentions);
}

static bool can_refuse(struct round *r)
{
    struct batch *b = of_round(r);
    return ballot_compare(b->refused, r->promised) <= 0 &&
           questions_can_refuse(b->proposer, r->promised);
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
    struct execute_host *h = &b->proposer->shard->host;
    struct cas_moment m = cas_moment_of(h, b->round.time_s, &c->answer);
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
                        "bytes, as may what a transaction writes in a partition",
                        UPDATE_BYTES_MAX);
    return OK;
}

/* Judges all of them in turn. An operation that is refused does not disturb the others. */
static err_t judge_all(struct batch *b, struct combined *c, struct bytes *mutation)
{
    uint32_t as = b->round.mine_count;
    bool writes = false;
    list_for_each(it, &b->operations)
    {
        struct operation *o = container_of(it, struct operation, turn);
        const struct cas_verdict *v = &o->cas->verdict;
        if (writes && (c->bytes > TOGETHER_BYTES_MAX || arena_bytes(&b->told) > TOLD_BYTES_MAX))
            break;
        keep_verdict(o, as);
        /* Its client may have given it up, and have read since that it is not there. */
        bool is_late = o->deadline.us <= b->proposer->shard->host.now.mono.us;
        o->err = is_late ? ERR_TIMED_OUT : judge_one(b, o, c->rows);
        o->judged_as = as;
        o->is_judged = true;
        if (o->err != OK || !v->applied || v->mutation.bytes.n == 0)
            continue;
        o->is_proposed = true;
        writes = true;
        TRY(combined_add(c, v->mutation.table, v->mutation.bytes, it->next != &b->operations));
    }
    return writes ? combined_mutation(c, b->proposer->shard->host.now.wall, &b->told, mutation)
                  : OK;
}

static err_t judge(struct round *r, struct bytes *mutation)
{
    struct batch *b = of_round(r);
    struct combined c = {.arena = &b->told, .key = b->key};
    TRY(combined_merge(b->rows, r->yes, b->key, &b->told, &c.rows));
    if (r->carries)
        TRY(combined_add(&c, NULL, r->open.mutation, true));
    r->time_s = cas_time(&b->proposer->shard->host, proposals_time(&r->base, &r->open));
    r->must_record = cas_must_record(c.rows, r->time_s, r->base.time_s);
    return judge_all(b, &c, mutation);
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

static bool is_current(const struct batch *b, uint32_t attempt)
{
    return b->partition && attempt == b->round.attempt && b->round.outcome == ROUND_GOES_ON;
}

/* Gives the round the answers that were held, as long as it is at that step. */
static void pass_on(struct batch *b, uint32_t attempt)
{
    const struct round_reply *reply;
    uint32_t voter;
    while (is_current(b, attempt) && write_back_next(&b->write_back, &voter, &reply))
        round_answer(&b->round, attempt, voter, reply);
}

static void take_answer(struct batch *b, struct question *q)
{
    struct proposer *p = b->proposer;
    struct round_reply reply;
    struct bytes bytes = arena_dup(&b->told, buf_bytes(&q->message.reply));
    int64_t trip_us = p->shard->host.now.mono.us - b->asked.us;
    err_t err = q->message.head.err;
    if (err == OK)
        err = question_get_reply(p, bytes, &reply, &b->rows[q->voter]);
    if (q->what == ROUND_PREPARE) {
        b->is_too_large |= err == ERR_READ_FAILURE || err == ERR_INVALID;
        b->is_certain |= err == ERR_READ_FAILURE;
    }
    b->write_back.full |= (uint32_t)(err == ERR_DISK_FULL) << q->voter;
    if (err == OK)
        question_note_latency(p, q);
    if (err == OK && !reply.refused && q->what <= ROUND_PREPARE) {
        b->out += write_back_take(&b->write_back, q->voter, &reply);
        pass_on(b, q->attempt);
    } else {
        round_answer(&b->round, q->attempt, q->voter, err == OK ? &reply : NULL);
    }
    if (b->round.attempt != q->attempt) {
        b->trip_us = trip_us > b->trip_us ? trip_us : b->trip_us;
        if (!b->who || b->round.step != AT_AGAIN) /* claims must last for a whole trip */
            question_note_trip(p, q);
    }
}

static void take_question(struct batch *b, struct question *q)
{
    if (q->what == ROUND_COMMIT && q->attempt == b->decided_attempt && q->message.head.err == OK)
        b->written |= UINT32_C(1) << q->voter;
    if (b->partition && q->attempt == b->round.attempt)
        take_answer(b, q);
    question_free(q);
}

static void take_written_back(struct batch *b, struct message *m)
{
    uint32_t attempt, part;
    write_back_whose(m, &attempt, &part);
    b->out += write_back_reply(is_current(b, attempt) ? &b->write_back : NULL, m);
    pass_on(b, attempt);
}

static void take_reply(struct sender *sender, struct message *m)
{
    struct batch *b = container_of(sender, struct batch, sender);
    struct proposer *p = b->proposer;
    b->out--;
    if (m->verb == VERB_WRITE)
        take_written_back(b, m);
    else
        take_question(b, question_of(m));
    proposer_take_outcome(b);
    proposer_free_those_over(p);
}

/* --- Attempts --------------------------------------------------------------------------------- */

struct mono_us batch_widens_at(const struct batch *b)
{
    return questions_widen_at(b->proposer, b->asked, b->round.waits);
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
    b->round.first = b->round.contentions
                         ? 0
                         : questions_first_voters(b->proposer, b->serial, &b->all, b->round.voters);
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
    const struct message_cas *first = container_of(b->operations.next, struct operation, turn)->cas;
    if (!b->round.is_decided && cas_is_outdated(first, b->proposer->shard->host.schema))
        round_end(&b->round);
    else if (find_replicas(b))
        round_again(&b->round);
}
