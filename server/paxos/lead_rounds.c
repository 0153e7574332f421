/* The rounds of a lead: see lead_priv.h. */
#include "server/paxos/combined.h"
#include "server/paxos/lead_priv.h"

#include <stdlib.h>

static struct lead *of_joint(const struct joint *j)
{
    return container_of((struct joint *)j, struct lead, joint);
}

/* --- Questions -------------------------------------------------------------------------------- */

static void leave_hints(struct lead *l, struct lead_part *part)
{
    if (part->decided.n && part->unwritten)
        missed_write(&l->proposer->missed, &part->name.table_id, part->token,
                     buf_bytes(&part->decided));
    part->decided.n = 0;
}

static void note_decision(struct lead *l, struct lead_part *part, struct bytes mutation)
{
    if (!bytes_equal(buf_bytes(&part->decided), mutation))
        leave_hints(l, part);
    part->decided.n = 0;
    part->decided_attempt = l->joint.attempt;
    part->unwritten = replicas_all(&part->all);
    buf_put_bytes(&part->decided, mutation);
}

static struct ask ask_of(const struct lead *l, const struct lead_part *part, enum round_ask what)
{
    /* Who decides what others have left is not done with the partition by that. */
    bool claims = what == ROUND_PREPARE || l->joint.step == JOINT_CLEAR;
    struct claim claim =
        questions_claim(l->proposer, l->who, l->since_us, claims ? l->trip_us : -1);
    claim.finishes = !ballot_is_none(l->joint.id);
    return (struct ask){.what = (uint8_t)what,
                        .token = part->token,
                        .table_id = part->name.table_id,
                        .key = part->name.key,
                        .claim = claim,
                        .is_for_read = (l->joint.only_reads || !l->joint.leads) &&
                                       l->view->features >= FEATURE_ROUND_TIME,
                        .is_joint = true,
                        .rounds_id = part->name.rounds_id,
                        .about = l->joint.id,
                        .rows_bytes_max = part->bytes_max};
}

static void send(struct lead *l, uint32_t part, uint32_t voters, const struct ask *a)
{
    l->out += questions_send(l->proposer, &l->sender, &l->parts[part].all, voters, a,
                             l->joint.attempt, part);
}

/* What voters have told in the attempt before is needed no more. */
static void begin_telling(struct lead *l)
{
    l->told_attempt = l->joint.attempt;
    arena_reset(&l->told);
    for (uint32_t i = 0; i < l->joint.count; i++) {
        struct lead_part *part = &l->parts[i];
        part->command = BYTES_NULL;
        part->is_too_large = false;
        part->write_back = (struct write_back){.shard = l->proposer->shard,
                                               .sender = &l->sender,
                                               .view = l->view,
                                               .all = &part->all,
                                               .serial = CL_SERIAL,
                                               .table_id = part->name.table_id,
                                               .key = part->name.key,
                                               .arena = &l->told,
                                               .attempt = l->told_attempt,
                                               .part = i,
                                               .rows = part->told};
    }
    if (ballot_is_none(l->joint.id))
        lead_find_commands(l);
}

static void ask_these_voters(struct joint *j, uint32_t i, enum round_ask what, uint32_t voters)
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
    if (what == ROUND_ACCEPT || what == ROUND_COMMIT)
        a.proposal = j->parts[i].proposal;
    if (what == ROUND_ACCEPT)
        a.base = j->parts[i].base;
    a.is_recent = write_back_is_recent(&part->write_back, &a);
    if (what == ROUND_COMMIT) {
        note_decision(l, part, a.proposal.mutation);
        a.claim.who = 0;
    }
    if (what == ROUND_FORGET) /* the next ones of its queue may have a claim by now */
        a.claim.who = 0;
    if (voters == j->parts[i].asked)
        l->asked = l->proposer->shard->host.now.mono;
    send(l, i, voters, &a);
}

void lead_release_claims(struct lead *l)
{
    for (uint32_t i = 0; i < l->joint.count; i++) {
        const struct joint_part *p = &l->joint.parts[i];
        struct ask a = ask_of(l, &l->parts[i], ROUND_FORGET);
        a.about = (struct ballot){0};
        if (p->what == ROUND_PREPARE && !p->is_gone)
            send(l, i, p->asked & p->voters, &a);
    }
}

static bool is_majority(const struct joint *j, uint32_t part, uint32_t voters)
{
    const struct replicas *all = &of_joint(j)->parts[part].all;
    return voters && level_reached(CL_SERIAL, all, voters, false);
}

static bool is_written(const struct joint *j, uint32_t part, uint32_t voters)
{
    const struct lead *l = of_joint(j);
    const struct lead_part *p = &l->parts[part];
    return questions_is_written(l->commit, &p->all, &p->name.table_id, voters);
}

static struct ballot next_ballot(struct joint *j, struct ballot above)
{
    return questions_ballot(of_joint(j)->proposer, of_joint(j)->view, above, j->contentions);
}

static bool can_refuse(struct joint *j, struct ballot promised)
{
    return questions_can_refuse(of_joint(j)->proposer, promised);
}

static err_t judge(struct joint *j)
{
    return lead_judge(of_joint(j));
}

static bool has_same_rows(struct joint *j, uint32_t i)
{
    struct lead *l = of_joint(j);
    const struct lead_part *part = &l->parts[i];
    struct bytes rows;
    return combined_merge(part->told, j->parts[i].yes, part->name.key, &l->told, &rows) == OK &&
           bytes_equal(rows, part->rows);
}

static const struct joint_calls calls = {ask_these_voters, is_majority, is_written,   next_ballot,
                                         can_refuse,       judge,       has_same_rows};

/* --- Progress --------------------------------------------------------------------------------- */

static struct mono_us widens_at(const struct lead *l)
{
    return questions_widen_at(l->proposer, l->asked, l->joint.step == JOINT_CONFIRM);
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
    if (!l->is_done || l->out)
        return;
    list_remove(&l->link);
    list_push_back(&l->proposer->leads_over, &l->link);
}

void lead_end(struct lead *l)
{
    joint_end(&l->joint);
    l->is_done = true;
    proposer_be_due(l->proposer, l->out ? MONO_NEVER : l->proposer->shard->host.now.mono);
}

void leads_free_those_over(struct proposer *p)
{
    while (!list_empty(&p->leads_over)) {
        struct lead *l = container_of(p->leads_over.next, struct lead, link);
        list_remove(&l->link);
        for (uint32_t i = 0; i < l->joint.count; i++) {
            leave_hints(l, &l->parts[i]);
            buf_free(&l->parts[i].decided);
        }
        if (l->view)
            view_unref(l->view);
        arena_free(&l->arena);
        arena_free(&l->proposed);
        arena_free(&l->told);
        free(l);
    }
}

/* Gives the machine the answers that were held, as long as it is at that step. */
static void pass_on(struct lead *l, uint32_t attempt, uint32_t part)
{
    const struct round_reply *reply;
    uint32_t voter;
    while (l->joint.attempt == attempt &&
           write_back_next(&l->parts[part].write_back, &voter, &reply))
        joint_answer(&l->joint, attempt, part, voter, reply);
}

static void take_answer(struct lead *l, struct question *q)
{
    struct proposer *p = l->proposer;
    struct lead_part *part = &l->parts[q->part];
    struct round_reply reply;
    struct bytes bytes = arena_dup(&l->told, buf_bytes(&q->message.reply));
    int64_t trip_us = p->shard->host.now.mono.us - l->asked.us;
    err_t err = q->message.head.err;
    if (err == OK)
        err = question_get_reply(p, bytes, &reply, &part->told[q->voter]);
    part->write_back.full |= (uint32_t)(err == ERR_DISK_FULL) << q->voter;
    if (err == OK)
        question_note_latency(p, q);
    if (err == OK && !reply.refused && q->attempt == l->told_attempt) {
        l->out += write_back_take(&part->write_back, q->voter, &reply);
        pass_on(l, q->attempt, q->part);
    } else {
        joint_answer(&l->joint, q->attempt, q->part, q->voter, err == OK ? &reply : NULL);
    }
    /* A refusal may come from nearby, however far away a majority is. */
    if (l->joint.attempt == q->attempt || err != OK || reply.refused)
        return;
    l->trip_us = trip_us > l->trip_us ? trip_us : l->trip_us;
    question_note_trip(p, q);
}

/* Who is always refused from nearby would never learn how long a trip takes, and its claims would
 * end before they have arrived everywhere. So late answers from other datacenters count, too. */
static void note_distance(struct lead *l, const struct question *q)
{
    struct proposer *p = l->proposer;
    const struct member *m = view_member(l->view, q->member);
    if (m && !m->is_local_dc && p->shard->host.now.mono.us - q->asked.us > p->trip_us)
        question_note_trip(p, q);
}

static void take_question(struct lead *l, struct question *q)
{
    struct lead_part *part = &l->parts[q->part];
    const struct message *m = &q->message.head;
    if (q->what == ROUND_COMMIT && q->attempt == part->decided_attempt && m->err == OK)
        part->unwritten &= ~(UINT32_C(1) << q->voter);
    part->is_too_large |= m->err == ERR_READ_FAILURE && q->attempt >= l->told_attempt;
    if (q->attempt == l->joint.attempt && q->what != ROUND_FORGET) {
        take_answer(l, q);
        see_progress(l);
    } else if (l->joint.is_opposed && q->what == ROUND_PREPARE && m->err == OK) {
        note_distance(l, q);
    }
    question_free(q);
}

static void take_written_back(struct lead *l, struct message *m)
{
    uint32_t attempt, part;
    write_back_whose(m, &attempt, &part);
    bool is_current = attempt == l->joint.attempt;
    l->out += write_back_reply(is_current ? &l->parts[part].write_back : NULL, m);
    pass_on(l, attempt, part);
    if (is_current)
        see_progress(l);
}

static void take_reply(struct sender *sender, struct message *m)
{
    struct lead *l = container_of(sender, struct lead, sender);
    struct proposer *p = l->proposer;
    l->out--;
    if (m->verb == VERB_WRITE)
        take_written_back(l, m);
    else
        take_question(l, question_of(m));
    free_if_over(l);
    proposer_free_those_over(p);
}

/* --- Attempts --------------------------------------------------------------------------------- */

struct lead *lead_new(struct proposer *p, struct bytes names, void (*take_progress)(struct lead *))
{
    struct lead *l = calloc(1, sizeof *l);
    ensure(l != NULL);
    l->sender.reply = take_reply;
    l->proposer = p;
    l->take_progress = take_progress;
    arena_init(&l->arena, 0);
    arena_init(&l->proposed, 0);
    arena_init(&l->told, 0);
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
        l->parts[i].name = intent_next_part(&c);
        l->parts[i].token = token_of_key(l->parts[i].name.key);
        l->parts[i].bytes_max = ASK_ROWS_BYTES_MAX / j->count;
    }
    return l;
}

static void find_replicas(struct lead *l, struct lead_part *part, struct joint_part *p)
{
    const struct table *rounds = schema_table_by_id(l->view->schema, &part->name.rounds_id);
    p->is_gone = rounds == NULL && !ballot_is_none(l->joint.id);
    p->voters = 0;
    if (rounds == NULL)
        return;
    replicas_of(&l->proposer->shard->host.coord, rounds->ks, part->token, &part->all);
    part->all.local_dc = l->local_dc;
    p->voters = replicas_up(&part->all);
    p->everybody = level_voters(CL_SERIAL, &part->all);
    /* Who finishes is to reach a replica that alone has the intent, too. */
    p->first = l->joint.contentions || !l->joint.leads
                   ? 0
                   : questions_first_voters(l->proposer, CL_SERIAL, &part->all, p->voters);
}

void lead_attempt(struct lead *l)
{
    if (l->view)
        view_unref(l->view);
    l->view = view_ref(l->proposer->shard->host.coord.view);
    for (uint32_t i = 0; i < l->joint.count; i++)
        find_replicas(l, &l->parts[i], &l->joint.parts[i]);
    l->again_at = MONO_NEVER;
    if (l->trip_us < l->proposer->trip_us)
        l->trip_us = l->proposer->trip_us;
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
