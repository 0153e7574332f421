/* The rounds of a batch: round.c decides, this file gives its questions to the electorate, and
 * judges the operations one after another. */
#include "cql/data/read_wire.h"
#include "cql/schema/rounds.h"
#include "server/paxos/combined.h"
#include "server/paxos/proposal_pointers.h"
#include "server/paxos/proposer_priv.h"
#include "server/paxos/receipts.h"

/* Within one datacenter, a copy of a larger row from each voter costs more than a second round. */
enum { LOCAL_ROWS_BYTES_MAX = 2048 };

static struct batch *of_round(const struct round *r)
{
    return container_of((struct round *)r, struct batch, round);
}

/* --- What is read ----------------------------------------------------------------------------- */

/* Finds the cells that the operations need. Returns false if whole rows are to be read. */
static bool find_pick(struct batch *b, struct row_pick *out)
{
    struct buf spans = buf_in(&b->asker.told);
    if (b->wants_whole)
        return false;
    list_for_each(it, &b->operations)
    {
        const struct row_pick *p = cas_pick(container_of(it, struct operation, turn)->cas->run);
        if (p == NULL)
            return false;
        buf_put(&spans, p->spans, p->count * sizeof *p->spans);
    }
    *out = row_pick_of((void *)spans.p, spans.n / sizeof *out->spans);
    return out->count <= READ_SPANS_MAX;
}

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
    struct row_pick pick;
    bool has_pick = find_pick(b, &pick);
    b->is_picked |= has_pick;
    return combined_command(commands, count, has_pick ? &pick : NULL, &b->asker.told);
}

/* The voters answer the command of the first read. Others that have the same one profit too. A
 * voter that cannot read the rows fails the look, so later attempts do without them. */
static void look_with_command(struct batch *b)
{
    const struct round *r = &b->round;
    struct bytes command = container_of(b->operations.next, struct operation, turn)->cas->command;
    if (!r->is_read || r->contentions || command.n == 0)
        return;
    b->command = arena_dup(&b->asker.told, command);
    b->electorate.looked = arena_array(&b->asker.told, struct bytes, b->electorate.all.count);
}

static bool are_all_kept(const struct bytes *looked, uint32_t voters)
{
    while (voters && !bytes_is_null(looked[lowest_bit(voters)]))
        voters &= voters - 1;
    return voters == 0;
}

void batch_give_rows(const struct batch *b, struct message_cas *c)
{
    uint32_t quiet = b->round.quiet;
    if (quiet == 0 || c->command.n == 0 || !bytes_equal(c->command, b->command))
        return;
    const struct bytes *looked = b->electorate.looked;
    struct bytes rows = looked[lowest_bit(quiet)];
    bool is_local = electorate_local(&b->electorate, b->round.voters) == b->round.voters;
    c->has_large_rows = bytes_is_null(rows) || (is_local && rows.n > LOCAL_ROWS_BYTES_MAX);
    if (are_all_kept(looked, quiet) && combined_are_equal(looked, quiet))
        c->rows = rows.n ? arena_dup(&c->answer, rows) : bytes_str("");
}

static struct bytes receipts_of(struct batch *b)
{
    struct buf ids = buf_in(&b->asker.told);
    list_for_each(it, &b->operations)
    {
        const struct message_cas *c = container_of(it, struct operation, turn)->cas;
        if (c->has_receipt)
            buf_put(&ids, c->receipt.b, sizeof c->receipt.b);
    }
    return buf_bytes(&ids);
}

/* --- Questions -------------------------------------------------------------------------------- */

static void ask(struct round *r, enum round_ask what, uint32_t voters)
{
    struct batch *b = of_round(r);
    struct ask a = {.what = (uint8_t)what,
                    .incarnation = b->incarnation,
                    .ballot = r->ballot,
                    .is_for_read = b->only_reads};
    bool is_first = voters == r->asked; /* else others have answered already */
    if (is_first && (what == ROUND_PREPARE || what == ROUND_LOOK)) {
        arena_reset(&b->asker.told);
        b->is_picked = false;
        b->command = BYTES_NULL;
        electorate_begin_telling(&b->electorate, r->near);
    }
    if (what == ROUND_PREPARE) {
        a.command = command_of(b);
        a.receipts = receipts_of(b);
    }
    if (what == ROUND_LOOK) {
        look_with_command(b);
        a.command = b->command;
        a.ballot = b->refused = b->proposer->refused;
    }
    if (what == ROUND_ACCEPT || what == ROUND_OFFER || what == ROUND_COMMIT)
        a.proposal = r->proposal;
    if (what == ROUND_ACCEPT || what == ROUND_OFFER)
        a.base = r->base;
    if (what == ROUND_OFFER)
        b->asker.offer_limit = proposer_limit_offer(b->proposer, &b->operations);
    if (is_first)
        b->asker.asked = b->proposer->shard->host.now.mono;
    /* An update lays claim only once it was refused: one that is not applied would not give it
     * up. */
    b->lays_claim = b->asker.who && what == ROUND_PREPARE && r->contentions;
    bool keeps_claim = what == ROUND_LOOK && r->has_claim;
    if (b->asker.who && what != ROUND_COMMIT && !keeps_claim)
        a.claim = asker_claim(&b->asker, b->lays_claim);
    electorate_ask(&b->electorate, voters, &a);
}

static bool is_majority(const struct round *r, uint32_t voters)
{
    return electorate_is_majority(&of_round(r)->electorate, voters);
}

static bool is_written(const struct round *r, uint32_t voters)
{
    return electorate_is_written(&of_round(r)->electorate, voters);
}

static struct ballot next_ballot(struct round *r, struct ballot above)
{
    return asker_ballot(&of_round(r)->asker, above, r->contentions);
}

static bool can_refuse(struct round *r)
{
    struct batch *b = of_round(r);
    return ballot_compare(b->refused, r->promised) <= 0 && asker_can_refuse(&b->asker, r->promised);
}

/* --- Judging ---------------------------------------------------------------------------------- */

static void keep_verdict(struct operation *o)
{
    if (!o->is_judged || o->judged_as == JUDGED_AS_NONE)
        return;
    struct verdict *v = arena_new(&o->cas->answer, struct verdict);
    *v = (struct verdict){o->earlier, o->judged_as, o->err, o->cas->verdict};
    o->earlier = v;
}

static err_t judge_one(struct batch *b, struct operation *o, const struct combined *before,
                       bool is_merged)
{
    struct message_cas *c = o->cas;
    struct bytes rows = before->rows;
    struct execute_host *h = &b->proposer->shard->host;
    struct cas_moment m = cas_moment_of(h, b->round.time_s, &c->answer);
    m.earliest_us = b->electorate.pinning.earliest_us;
    m.rows = !b->is_picked ? CAS_ROWS_WHOLE : is_merged ? CAS_ROWS_MERGED : CAS_ROWS_PICKED;
    if (b->round.mine_count == 0) {
        o->earlier = NULL;
        arena_reset(&c->answer);
    }
    if (c->has_receipt && receipt_recall(h->schema, c, buf_bytes(&b->electorate.receipts),
                                         buf_bytes(&before->attached)))
        return OK;
    TRY(cas_judge(c->run, &m, rows, &c->verdict));
    if (c->has_receipt)
        receipt_attach(h, c);
    if (c->verdict.wants_whole)
        return ERR_BUSY;
    if (c->verdict.wants_first) /* the run goes on with these rows when the batch is gone */
        TRY(cas_judge(c->run, &m, arena_dup(&c->answer, rows), &c->verdict));
    if (c->verdict.applied && c->verdict.mutation.bytes.n > UPDATE_BYTES_MAX)
        return fail_set(&c->fail, ERR_INVALID,
                        "A conditional update of replicated data may have at most %d bytes; the "
                        "same limit applies to what a transaction writes in one partition",
                        UPDATE_BYTES_MAX);
    return c->verdict.applied ? proposal_pointers_check(&b->asker, &c->verdict.mutation, &c->fail)
                              : OK;
}

/* An earlier judgement that led to no proposal may have been on the rows of a minority, or on too
 * few cells. Its verdicts must not pass for those of this one, which may end before their turn. */
static void drop_unproposed_verdicts(struct batch *b)
{
    list_for_each(it, &b->operations)
    {
        struct operation *o = container_of(it, struct operation, turn);
        if (o->judged_as == b->round.mine_count)
            o->judged_as = JUDGED_AS_NONE;
    }
}

/* Judges all of them in turn. An operation that is refused does not disturb the others. */
static err_t judge_all(struct batch *b, struct combined *c, struct bytes *mutation)
{
    uint32_t as = b->round.mine_count;
    bool writes = false;
    bool is_merged = b->is_picked && (b->round.carries || b->electorate.write_back.has_merged ||
                                      !combined_are_equal(b->electorate.rows, b->round.yes));
    drop_unproposed_verdicts(b);
    list_for_each(it, &b->operations)
    {
        struct operation *o = container_of(it, struct operation, turn);
        const struct cas_verdict *v = &o->cas->verdict;
        if (writes &&
            (c->bytes > TOGETHER_BYTES_MAX || arena_bytes(&b->asker.told) > TOLD_BYTES_MAX))
            break;
        keep_verdict(o);
        /* Its client may have given it up, and have read since that it is not there. */
        bool is_late = o->deadline.us <= b->proposer->shard->host.now.mono.us;
        o->err = is_late ? ERR_TIMED_OUT : judge_one(b, o, c, is_merged || writes);
        o->judged_as = as;
        o->is_judged = true;
        if (o->err == ERR_BUSY && b->is_picked) {
            b->wants_whole = true;
            return ERR_BUSY;
        }
        if (o->err != OK || !v->applied || v->mutation.bytes.n == 0)
            continue;
        o->is_proposed = true;
        writes = true;
        TRY(combined_add(c, v->mutation.table, v->mutation.bytes, it->next != &b->operations));
    }
    struct wall_us now = combined_time_after(b->proposer->shard->host.now.wall, &b->round.base);
    now = combined_time_after(now, &b->round.open);
    return writes ? combined_mutation(c, now, &b->asker.told, mutation) : OK;
}

static err_t judge(struct round *r, struct bytes *mutation)
{
    struct batch *b = of_round(r);
    struct combined c = {.arena = &b->asker.told, .key = b->electorate.key};
    TRY(combined_merge(b->electorate.rows, r->yes, b->electorate.key, &b->asker.told, &c.rows));
    if (r->carries)
        TRY(combined_add(&c, NULL, r->open.mutation, true));
    r->time_s = cas_time(&b->proposer->shard->host, proposals_time(&r->base, &r->open));
    r->must_record = cas_must_record(c.rows, r->time_s, decision_recorded_s(&r->base));
    return judge_all(b, &c, mutation);
}

/* What is of a table as it was before a TRUNCATE is not to get into the new one. */
static bool can_carry(struct round *r)
{
    struct mutation m;
    return r->open.mutation.n <= TOGETHER_BYTES_MAX &&
           proposal_is_newer_than(&r->open, &r->base, r->ballot.us - ROUNDS_LATE_S * 1000000) &&
           mutation_decode(r->open.mutation, &m) == OK && m.incarnation == of_round(r)->incarnation;
}

static uint32_t far_voters(struct round *r)
{
    return offers_far_voters(&of_round(r)->electorate, r->yes);
}

static const struct round_calls calls = {ask,       is_majority, is_written, next_ballot,
                                         can_carry, can_refuse,  judge,      far_voters};

/* --- Answers ---------------------------------------------------------------------------------- */

static void answer(struct electorate *e, uint32_t voter, const struct round_reply *reply)
{
    struct round *r = &container_of(e, struct batch, electorate)->round;
    round_answer(r, r->attempt, voter, reply);
}

static void take_reply(struct sender *sender, struct message *m)
{
    struct batch *b = container_of(sender, struct batch, asker.sender);
    struct proposer *p = b->proposer;
    const struct question *q = question_of(m);
    if (q && q->what == ROUND_PREPARE && asker_is_at(&b->asker, q->attempt)) {
        b->is_too_large |= m->err == ERR_READ_FAILURE || m->err == ERR_INVALID;
        b->is_certain |= m->err == ERR_READ_FAILURE;
    }
    asker_take(&b->asker, m);
    proposer_take_outcome(b);
    proposer_free_those_over(p);
}

/* --- Attempts --------------------------------------------------------------------------------- */

/* Tells the round who votes by the newest view. False if there is no such keyspace. */
static bool renew_voters(struct batch *b)
{
    struct electorate *e = &b->electorate;
    struct round *r = &b->round;
    asker_renew_view(&b->asker);
    const struct keyspace *ks = schema_keyspace(b->asker.view->schema, b->keyspace);
    if (ks == NULL)
        return false;
    r->voters = electorate_find(e, ks);
    r->replicas = replicas_up(&e->all);
    r->first = r->contentions || r->must_decide ? 0 : electorate_nearest(e, r->voters);
    r->near = r->attempt ? 0 : offers_near_voters(e, r->voters);
    r->everybody = level_voters(b->asker.serial, &e->all);
    b->again_at = MONO_NEVER;
    b->is_too_large = b->is_certain = false;
    return e->all.count > 0;
}

void batch_begin(struct batch *b)
{
    b->asker.sender.reply = take_reply;
    b->asker.attempt = &b->round.attempt;
    b->asker.answer = answer;
    b->round.calls = &calls;
    if (renew_voters(b))
        round_begin(&b->round);
    else
        round_end(&b->round);
}

void batch_again(struct batch *b)
{
    const struct message_cas *first = container_of(b->operations.next, struct operation, turn)->cas;
    if (!b->round.is_decided && cas_is_outdated(first, b->proposer->shard->host.schema))
        round_end(&b->round);
    else if (renew_voters(b))
        round_again(&b->round);
}
