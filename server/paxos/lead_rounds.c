/* The rounds of a lead: see lead_priv.h. */
#include "cql/schema/rounds.h"
#include "server/paxos/combined.h"
#include "server/paxos/lead_priv.h"

#include <stdlib.h>

static struct lead *of_joint(const struct joint *j)
{
    return container_of((struct joint *)j, struct lead, joint);
}

/* --- Questions -------------------------------------------------------------------------------- */

static struct ask ask_of(const struct lead *l, const struct lead_part *part, enum round_ask what)
{
    /* Who decides what others have left is not done with the partition by that. */
    struct claim claim =
        asker_claim(&l->asker, what == ROUND_PREPARE || l->joint.step == JOINT_CLEAR);
    claim.finishes = !ballot_is_none(l->joint.id);
    return (struct ask){.what = (uint8_t)what,
                        .claim = claim,
                        .is_for_read = l->joint.only_reads || !l->joint.leads,
                        .is_joint = true,
                        .rounds_id = part->rounds_id,
                        .about = l->joint.id,
                        .rows_bytes_max = part->bytes_max};
}

/* What voters have told in the attempt before is needed no more. */
static void begin_telling(struct lead *l)
{
    l->told_attempt = l->joint.attempt;
    arena_reset(&l->asker.told);
    for (uint32_t i = 0; i < l->joint.count; i++) {
        struct lead_part *part = &l->parts[i];
        part->command = BYTES_NULL;
        part->is_too_large = false;
        electorate_begin_telling(&part->electorate, l->joint.is_near ? l->joint.parts[i].near : 0);
    }
    if (ballot_is_none(l->joint.id))
        lead_find_commands(l);
}

static void ask(struct joint *j, uint32_t i, enum round_ask what, uint32_t voters)
{
    struct lead *l = of_joint(j);
    struct lead_part *part = &l->parts[i];
    struct ask a = ask_of(l, part, what);
    if (j->step <= JOINT_PREPARE && l->told_attempt != j->attempt)
        begin_telling(l);
    if (what == ROUND_LOOK || what == ROUND_PREPARE) {
        a.ballot = what == ROUND_LOOK ? l->proposer->refused : j->ballot;
        a.command = part->command;
    }
    if (what == ROUND_ACCEPT || what == ROUND_OFFER || what == ROUND_COMMIT)
        a.proposal = j->parts[i].proposal;
    if (what == ROUND_ACCEPT || what == ROUND_OFFER)
        a.base = j->parts[i].base;
    if (what == ROUND_OFFER)
        l->asker.offer_limit = proposer_limit_offer(l->proposer, &l->operations);
    /* After a decision the next ones of its queue may have a claim. */
    if (what == ROUND_COMMIT || what == ROUND_FORGET)
        a.claim.who = 0;
    if (voters == j->parts[i].asked)
        l->asker.asked = l->proposer->shard->host.now.mono;
    electorate_ask(&part->electorate, voters, &a);
}

void lead_release_claims(struct lead *l)
{
    for (uint32_t i = 0; i < l->joint.count; i++) {
        const struct joint_part *p = &l->joint.parts[i];
        struct ask a = ask_of(l, &l->parts[i], ROUND_FORGET);
        a.about = (struct ballot){0};
        if (p->what == ROUND_PREPARE && !p->is_gone)
            electorate_ask(&l->parts[i].electorate, p->asked & p->voters, &a);
    }
}

static bool is_majority(const struct joint *j, uint32_t part, uint32_t voters)
{
    return electorate_is_majority(&of_joint(j)->parts[part].electorate, voters);
}

static bool is_written(const struct joint *j, uint32_t part, uint32_t voters)
{
    return electorate_is_written(&of_joint(j)->parts[part].electorate, voters);
}

static struct ballot next_ballot(struct joint *j, struct ballot above)
{
    return asker_ballot(&of_joint(j)->asker, above, j->contentions);
}

static bool can_refuse(struct joint *j, struct ballot promised)
{
    return asker_can_refuse(&of_joint(j)->asker, promised);
}

static err_t judge(struct joint *j)
{
    return lead_judge(of_joint(j));
}

static bool has_same_rows(struct joint *j, uint32_t i)
{
    struct lead *l = of_joint(j);
    const struct electorate *e = &l->parts[i].electorate;
    struct bytes rows;
    return combined_merge(e->rows, j->parts[i].yes, e->key, &l->asker.told, &rows) == OK &&
           bytes_equal(rows, l->parts[i].rows);
}

static uint32_t far_voters(struct joint *j, uint32_t i)
{
    return offers_far_voters(&of_joint(j)->parts[i].electorate, j->parts[i].yes);
}

static const struct joint_calls calls = {ask,        is_majority, is_written,    next_ballot,
                                         can_refuse, judge,       has_same_rows, far_voters};

/* --- Progress --------------------------------------------------------------------------------- */

static struct mono_us widens_at(const struct lead *l)
{
    return asker_widens_at(&l->asker, joint_patience(&l->joint));
}

/* Is called whenever something has happened to the machine. */
static void see_progress(struct lead *l)
{
    const struct joint *j = &l->joint;
    if (l->is_done)
        return;
    if (joint_can_widen(j))
        proposer_be_due(l->proposer, widens_at(l));
    else if (j->is_decided || j->outcome != ROUND_GOES_ON ||
             (j->step == JOINT_AGAIN && l->again_at.us == INT64_MAX))
        l->take_progress(l);
}

static void free_if_over(struct lead *l)
{
    if (!l->is_done || l->asker.out)
        return;
    list_remove(&l->link);
    list_push_back(&l->proposer->leads_over, &l->link);
}

void lead_end(struct lead *l)
{
    joint_end(&l->joint);
    for (uint32_t i = 0; i < l->joint.count; i++)
        pinning_withdraw(&l->parts[i].electorate);
    l->is_done = true;
    proposer_be_due(l->proposer, l->asker.out ? MONO_NEVER : l->proposer->shard->host.now.mono);
}

void leads_free_those_over(struct proposer *p)
{
    while (!list_empty(&p->leads_over)) {
        struct lead *l = container_of(p->leads_over.next, struct lead, link);
        list_remove(&l->link);
        for (uint32_t i = 0; i < l->joint.count; i++)
            electorate_end(&l->parts[i].electorate);
        asker_free(&l->asker);
        arena_free(&l->arena);
        arena_free(&l->proposed);
        free(l);
    }
}

static struct lead_part *part_of(struct electorate *e)
{
    return container_of(e, struct lead_part, electorate);
}

static void answer(struct electorate *e, uint32_t voter, const struct round_reply *reply)
{
    struct lead *l = container_of(e->asker, struct lead, asker);
    joint_answer(&l->joint, l->joint.attempt, (uint32_t)(part_of(e) - l->parts), voter, reply);
}

static void take_reply(struct sender *sender, struct message *m)
{
    struct lead *l = container_of(sender, struct lead, asker.sender);
    struct proposer *p = l->proposer;
    const struct question *q = question_of(m);
    if (q && m->err == ERR_READ_FAILURE && q->attempt >= l->told_attempt)
        part_of(q->electorate)->is_too_large = true;
    bool answers_prepare = q && m->err == OK && q->what == ROUND_PREPARE;
    int64_t took_us = q ? question_age_us(q) : 0;
    if (answers_prepare && q->attempt != l->joint.attempt && l->joint.is_opposed)
        question_note_late_answer(q);
    bool has_changed = asker_take(&l->asker, m);
    bool ends_refused_attempt =
        answers_prepare && l->asker.out == 0 && l->joint.step == JOINT_AGAIN && l->joint.is_opposed;
    /* Younger leads wait for its claims while it pauses, so a pause that was chosen by a stale
     * estimate is chosen again. */
    if (ends_refused_attempt && asker_lower_stale_trip(&l->asker, took_us)) {
        l->again_at = MONO_NEVER;
        has_changed = true;
    }
    if (has_changed)
        see_progress(l);
    free_if_over(l);
    proposer_free_those_over(p);
}

/* --- Attempts --------------------------------------------------------------------------------- */

struct lead *lead_new(struct proposer *p, struct bytes names, void (*take_progress)(struct lead *))
{
    struct lead *l = xcalloc(1, sizeof *l);
    l->asker = (struct asker){.sender.reply = take_reply,
                              .proposer = p,
                              .attempt = &l->joint.attempt,
                              .answer = answer,
                              .serial = CL_SERIAL};
    l->proposer = p;
    l->take_progress = take_progress;
    arena_init(&l->arena, 0);
    arena_init(&l->proposed, 0);
    arena_init(&l->asker.told, 0);
    list_init(&l->operations);
    list_push_back(&p->leads, &l->link);
    struct joint *j = &l->joint;
    uint64_t epoch;
    j->calls = &calls;
    j->names = arena_dup(&l->arena, names);
    struct cur c = cur_of(j->names);
    j->count = intent_open_parts(&c, &epoch);
    j->parts = arena_array(&l->arena, struct joint_part, j->count);
    l->parts = arena_array(&l->arena, struct lead_part, j->count);
    for (uint32_t i = 0; i < j->count; i++) {
        struct intent_part name = intent_next_part(&c);
        struct electorate *e = &l->parts[i].electorate;
        e->asker = &l->asker;
        e->table_id = name.table_id;
        e->key = name.key;
        e->token = token_of_key(name.key);
        l->parts[i].rounds_id = name.rounds_id;
        l->parts[i].bytes_max = ASK_ROWS_BYTES_MAX / j->count;
    }
    return l;
}

static void renew_voters(struct lead *l, struct lead_part *part, struct joint_part *p)
{
    const struct table *rounds = schema_table_by_id(l->asker.view->schema, &part->rounds_id);
    p->is_gone = rounds == NULL && !ballot_is_none(l->joint.id);
    p->voters = p->near = 0;
    if (rounds == NULL)
        return;
    p->voters = electorate_find(&part->electorate, rounds->ks);
    p->everybody = level_voters(CL_SERIAL, &part->electorate.all);
    /* Who finishes is to reach a replica that alone has the intent, too. */
    p->first = l->joint.contentions || !l->joint.leads
                   ? 0
                   : electorate_nearest(&part->electorate, p->voters);
    if (l->joint.leads && l->joint.contentions == 0)
        p->near = offers_near_voters(&part->electorate, p->voters);
}

/* A lead keeps its intents between attempts. Meanwhile a floor may have passed them, which a new
 * replica does not know yet. A late transaction is therefore left to a new finisher. */
static bool is_late_for_new_replicas(const struct lead *l)
{
    const struct execute_host *h = &l->proposer->shard->host;
    if (l->asker.view == NULL || ballot_is_none(l->joint.id) ||
        l->joint.id.us >= h->now.wall.us - ROUNDS_LATE_S * 1000000)
        return false;
    for (uint32_t i = 0; i < l->joint.count; i++)
        if (view_refuses(h->coord.view, l->asker.view->epoch, &l->parts[i].rounds_id))
            return true;
    return false;
}

void lead_attempt(struct lead *l)
{
    if (is_late_for_new_replicas(l))
        joint_end(&l->joint);
    asker_renew_view(&l->asker);
    for (uint32_t i = 0; i < l->joint.count; i++)
        renew_voters(l, &l->parts[i], &l->joint.parts[i]);
    l->again_at = MONO_NEVER;
    if (l->asker.trip_us < l->proposer->trip_us)
        l->asker.trip_us = l->proposer->trip_us;
    joint_attempt(&l->joint);
    see_progress(l);
}

void lead_again_at(struct lead *l, struct mono_us when)
{
    l->again_at = when;
    proposer_be_due(l->proposer, when);
}

static void tick_lead(struct lead *l)
{
    int64_t now_us = l->proposer->shard->host.now.mono.us;
    (l->joint.leads ? lead_end_late : finisher_end_late)(l);
    if (l->is_done)
        return;
    if (l->joint.step != JOINT_AGAIN) {
        if (widens_at(l).us <= now_us)
            joint_widen(&l->joint);
        see_progress(l);
    } else if (l->again_at.us > now_us) {
        proposer_be_due(l->proposer, l->again_at);
    } else if (!l->joint.leads || lead_may_go_on(l)) {
        lead_attempt(l);
    }
}

void leads_tick(struct proposer *p)
{
    /* Those that begin meanwhile come behind, and are looked at too. */
    list_for_each(it, &p->leads)
    {
        struct lead *l = container_of(it, struct lead, link);
        if (!l->is_done)
            tick_lead(l);
    }
    list_for_each_safe(it, tmp, &p->leads) free_if_over(container_of(it, struct lead, link));
}
