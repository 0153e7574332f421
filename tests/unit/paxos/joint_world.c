// See joint_world.h. Here are those who ask, the network, and the schedule. Plants bend what the
// machines send and hear.
#include "tests/unit/paxos/joint_schedule.h"

#include <stdio.h>
#include <stdlib.h>

// --- Sending -------------------------------------------------------------------------------------

static const struct proposal *as_sent(struct task *t, const struct proposal *p, uint32_t offset)
{
    struct proposal *sent = memcpy(arena_alloc(&t->s->w.arena, sizeof *p), p, sizeof *p);
    sent->ballot.us += offset;
    if (t->s->is_forgetful)
        proposal_forget_older(sent);
    return sent;
}

void post(struct task *t, struct mail m, uint32_t voters)
{
    struct schedule *s = t->s;
    // A whole question is late more often than one of its messages.
    bool is_held = chance(&s->w, s->slow[m.part] / 2);
    m.task = t;
    if (m.errand == NULL || m.what == ROUND_OFFER) // a deputy passes on the proposer's
        m.epoch = t->epoch;
    for (; voters; voters &= voters - 1) {
        m.voter = (uint8_t)__builtin_ctz(voters);
        for (int copies = chance(&s->w, 30) ? 2 : 1; copies--;) {
            struct mail *sent = memcpy(arena_alloc(&s->w.arena, sizeof m), &m, sizeof m);
            sent->is_lost = chance(&s->w, s->loss);
            if ((is_held || chance(&s->w, s->slow[m.part] / 2)) && s->held_count < MAIL)
                s->held[s->held_count++] = sent;
            else if (s->net_count < MAIL)
                s->net[s->net_count++] = sent;
        }
    }
}

static struct ballot new_ballot(struct schedule *s, struct ballot above)
{
    s->clock_us += 1 + 2 * chance(&s->w, 250);
    int64_t us = s->clock_us - (chance(&s->w, s->skew) ? draw(&s->w, 12) : 0);
    us = us > above.us ? us : above.us + 1;
    s->clock_us = us > s->clock_us + 20 ? us : s->clock_us;
    return (struct ballot){us, prng_u64(&s->w.random) >> 1};
}

static bool may_refuse(struct schedule *s, struct ballot promised)
{
    if (chance(&s->w, 500))
        return false;
    s->refused = ballot_max(s->refused, (struct ballot){promised.us + 1, 0});
    return true;
}

// --- Judging -------------------------------------------------------------------------------------

static struct rows merged(const struct task *t, uint32_t index, uint32_t voters)
{
    struct rows r = {0};
    for (; voters; voters &= voters - 1)
        rows_merge(&r, &t->told[index][__builtin_ctz(voters)]);
    return r;
}

// rows and writes are by the world's partitions.
static void judge_op(struct joint_world *w, struct op *x, struct rows *rows, struct buf *writes)
{
    uint32_t length = 0;
    for (uint32_t part = 0; part < PARTS; part++) {
        if (x->parts >> part & 1) {
            x->read[part] = rows[part];
            length += rows_length(&rows[part]);
        }
    }
    x->is_applied = x->writes && !(x->has_condition && length % 2);
    for (uint32_t part = 0; x->is_applied && part < PARTS; part++) {
        uint8_t pair[] = {(uint8_t)rows_length(&rows[part]), (uint8_t)(x - w->ops + 1)};
        if (!(x->writes >> part & 1))
            continue;
        buf_put(&writes[part], pair, 2);
        if (!IS_PLANTED(w, TOGETHER_BLIND))
            rows_add(&rows[part], bytes_of(pair, 2));
    }
}

static void end_op(struct schedule *s, struct op *x, int outcome)
{
    if (x->ended)
        return;
    if (s->is_traced)
        printf("op %d ends: %d\n", (int)(x - s->w.ops) + 1, outcome);
    // The limit of its offer passes first.
    if (outcome == OP_UNKNOWN && s->steps < x->offered_until && !IS_PLANTED(&s->w, TOLD_EARLY))
        s->steps = x->offered_until;
    x->ended = ++s->w.now;
    x->outcome = (__typeof__(x->outcome))outcome;
    ++*(outcome == OP_DONE       ? &s->sums->done
        : outcome == OP_NOT_DONE ? &s->sums->not_done
                                 : &s->sums->unknown);
}

// --- Transactions --------------------------------------------------------------------------------

static struct task *task_of_joint(const struct joint *j)
{
    return container_of((struct joint *)j, struct task, joint);
}

// Returns true if a plant has the question go nowhere, and answered with yes.
static bool is_skipped(const struct task *t, const struct joint_part *p, enum round_ask what)
{
    const struct joint_world *w = &t->s->w;
    const struct joint *j = &t->joint;
    bool is_first = ballot_compare(j->ballot, j->id) == 0;
    if (what != ROUND_ACCEPT && what != ROUND_COMMIT)
        return false;
    if (IS_PLANTED(w, READS_UNLOCKED))
        return is_first && p->mutation.n == 0;
    if (IS_PLANTED(w, SEEN_IS_CHOSEN))
        return what == ROUND_ACCEPT && j->step == JOINT_ACCEPT && j->commits && !is_first;
    return IS_PLANTED(w, ABORTS_BY_WORD) && j->step >= JOINT_ACCEPT && !j->commits;
}

static void ask_jointly(struct joint *j, uint32_t index, enum round_ask what, uint32_t voters)
{
    struct task *t = task_of_joint(j);
    struct joint_world *w = &t->s->w;
    const struct joint_part *p = &j->parts[index];
    struct mail m = {.attempt = what == ROUND_FORGET ? 0 : j->attempt,
                     .part = t->part_of[index],
                     .index = (uint8_t)index,
                     .what = (uint8_t)what,
                     .wants_rows = what <= ROUND_PREPARE && ballot_is_none(j->id),
                     .ballot = what == ROUND_LOOK ? t->s->refused : j->ballot,
                     .about = j->id};
    if (IS_PLANTED(w, OWN_BALLOTS) && what == ROUND_PREPARE && voters == p->asked)
        t->offsets[index] = draw(w, 12);
    m.ballot.us += what == ROUND_PREPARE ? t->offsets[index] : 0;
    if (what == ROUND_ACCEPT || what == ROUND_OFFER || what == ROUND_COMMIT) {
        bool is_bent = ballot_compare(p->proposal.ballot, j->ballot) == 0;
        m.proposal = as_sent(t, &p->proposal, is_bent ? t->offsets[index] : 0);
    }
    if (what == ROUND_ACCEPT || what == ROUND_OFFER)
        m.base = as_sent(t, &p->base, 0);
    if (is_skipped(t, p, what))
        m.proposal = NULL;
    (what == ROUND_OFFER ? offers_post : post)(t, m, voters);
    if (what == ROUND_COMMIT && j->step == JOINT_COMMIT && IS_PLANTED(w, FORGETS_EARLY))
        ask_jointly(j, index, ROUND_FORGET, voters);
}

static bool is_joint_majority(const struct joint *j, uint32_t index, uint32_t voters)
{
    const struct task *t = task_of_joint(j);
    if (IS_PLANTED(&t->s->w, FIRST_IS_ENOUGH) && j->step == JOINT_ACCEPT && index > 0)
        return true;
    return is_majority_by(&t->s->w, t->part_of[index], t->epoch, voters);
}

static bool is_joint_written(const struct joint *j, uint32_t index, uint32_t voters)
{
    const struct task *t = task_of_joint(j);
    return t->ops[0]->began % 2 || is_joint_majority(j, index, voters);
}

static struct ballot next_joint_ballot(struct joint *j, struct ballot above)
{
    return new_ballot(task_of_joint(j)->s, above);
}

static bool can_joint_refuse(struct joint *j, struct ballot promised)
{
    return may_refuse(task_of_joint(j)->s, promised);
}

static err_t judge_jointly(struct joint *j)
{
    struct task *t = task_of_joint(j);
    struct joint_world *w = &t->s->w;
    struct rows rows[PARTS] = {0};
    struct buf writes[PARTS];
    bool is_applied = false;
    for (uint32_t i = 0; i < j->count; i++) {
        uint32_t part = t->part_of[i];
        rows[part] = t->judged[i] = merged(t, i, j->parts[i].yes);
        writes[part] = buf_in(&w->arena);
        buf_put_bytes(&writes[part], t->carried[i]);
        rows_add(&rows[part], t->carried[i]);
    }
    for (uint32_t i = 0; i < t->ops_count; i++) {
        if (t->ops[i]->ended == 0)
            judge_op(w, t->ops[i], rows, writes);
        is_applied |= t->ops[i]->ended == 0 && t->ops[i]->is_applied;
    }
    for (uint32_t i = 0; is_applied && i < j->count; i++) {
        j->parts[i].mutation = buf_bytes(&writes[t->part_of[i]]);
        mutation_note_birth(w, j->parts[i].mutation, j->ballot.us);
    }
    for (uint32_t i = 0; !is_applied && IS_PLANTED(w, LOOKS_ONCE) && i < t->ops_count; i++)
        end_op(t->s, t->ops[i], OP_DONE);
    return OK;
}

static bool has_joint_same_rows(struct joint *j, uint32_t index)
{
    const struct task *t = task_of_joint(j);
    struct rows now = merged(t, index, j->parts[index].yes);
    return IS_PLANTED(&t->s->w, FIRST_ROWS) || memcmp(&now, &t->judged[index], sizeof now) == 0;
}

static uint32_t far_joint_voters(struct joint *j, uint32_t index)
{
    return offers_far(task_of_joint(j), index, j->parts[index].yes, j->parts[index].voters);
}

static const struct joint_calls joint_calls = {
    ask_jointly,      is_joint_majority, is_joint_written,    next_joint_ballot,
    can_joint_refuse, judge_jointly,     has_joint_same_rows, far_joint_voters};

// --- IFs and SERIAL reads ------------------------------------------------------------------------

static struct task *task_of_round(const struct round *r)
{
    return container_of((struct round *)r, struct task, round);
}

static void ask_in_round(struct round *r, enum round_ask what, uint32_t voters)
{
    struct task *t = task_of_round(r);
    struct mail m = {.attempt = r->attempt,
                     .part = t->part_of[0],
                     .what = (uint8_t)what,
                     .wants_rows = true,
                     .ballot = what == ROUND_LOOK ? t->s->refused : r->ballot};
    if (what == ROUND_ACCEPT || what == ROUND_OFFER || what == ROUND_COMMIT)
        m.proposal = as_sent(t, &r->proposal, 0);
    if (what == ROUND_ACCEPT || what == ROUND_OFFER)
        m.base = as_sent(t, &r->base, 0);
    (what == ROUND_OFFER ? offers_post : post)(t, m, voters);
}

static bool is_round_majority(const struct round *r, uint32_t voters)
{
    const struct task *t = task_of_round(r);
    if (t->ops_count == 0) { // it finishes an IF below a new floor
        uint32_t all = replicas_by(&t->s->w, t->part_of[0], t->epoch);
        bool is_bent = IS_PLANTED(&t->s->w, MAJORITY_FINISHES) && t->s->w.is_local;
        return is_bent ? __builtin_popcount(voters) >= 2 : voters == all;
    }
    return is_majority_by(&t->s->w, t->part_of[0], t->epoch, voters);
}

static struct ballot next_round_ballot(struct round *r, struct ballot above)
{
    struct task *t = task_of_round(r);
    struct ballot offered = t->offered;
    t->offered = (struct ballot){0};
    if (!ballot_is_none(offered) && IS_PLANTED(&t->s->w, OFFER_FORGOTTEN))
        r->mine_count = 0;
    bool is_reused = !ballot_is_none(offered) && IS_PLANTED(&t->s->w, BALLOT_REUSED);
    return is_reused ? offered : new_ballot(t->s, above);
}

static bool can_round_carry(struct round *r)
{
    struct schedule *s = task_of_round(r)->s;
    return chance(&s->w, 700) &&
           (s->floors == 0 || IS_PLANTED(&s->w, CARRIES_LATE) ||
            proposal_is_newer_than(&r->open, &r->base, r->ballot.us - LATE_US));
}

static bool can_round_refuse(struct round *r)
{
    return may_refuse(task_of_round(r)->s, r->promised);
}

static err_t judge_in_round(struct round *r, struct bytes *mutation)
{
    struct task *t = task_of_round(r);
    struct joint_world *w = &t->s->w;
    struct rows rows[PARTS];
    struct buf writes[PARTS];
    uint32_t part = t->part_of[0];
    rows[part] = t->has_met && IS_PLANTED(w, OLD_ROWS) ? t->judged[0] : merged(t, 0, r->yes);
    writes[part] = buf_in(&w->arena);
    if (r->carries) {
        buf_put_bytes(&writes[part], r->open.mutation);
        rows_add(&rows[part], r->open.mutation);
    }
    judge_op(w, t->ops[0], rows, writes);
    t->verdicts[r->mine_count] =
        memcpy(arena_new(&w->arena, struct op), t->ops[0], sizeof(struct op));
    if (t->ops[0]->is_applied)
        *mutation = buf_bytes(&writes[part]);
    else if (t->judges_near && IS_PLANTED(w, FAILS_ON_NEAR_ROWS))
        end_op(t->s, t->ops[0], OP_DONE);
    t->judges_near = false;
    mutation_note_birth(w, *mutation,
                        r->carries ? mutation_birth_us(w, r->open.mutation) : r->ballot.us);
    return OK;
}

static uint32_t far_round_voters(struct round *r)
{
    return offers_far(task_of_round(r), 0, r->yes, r->voters);
}

static const struct round_calls round_calls = {
    ask_in_round,    is_round_majority, is_round_majority, next_round_ballot,
    can_round_carry, can_round_refuse,  judge_in_round,    far_round_voters};

// Returns true if the rows that came with the look answer a SERIAL read.
static bool read_from_look(struct task *t)
{
    uint32_t quiet = t->s->datacenters ? t->round.quiet : 0;
    struct rows all = merged(t, 0, quiet);
    for (uint32_t i = 0; i < VOTERS; i++)
        if ((quiet >> i & 1) && memcmp(&all, &t->told[0][i], sizeof all) != 0)
            return false;
    t->ops[0]->read[t->part_of[0]] = all;
    t->s->sums->looked_reads += quiet != 0;
    return quiet != 0;
}

// What a SERIAL read shows after its round.
static bool read_at_quorum(struct task *t)
{
    struct joint_world *w = &t->s->w;
    uint32_t part = t->part_of[0], asked = 0, start = draw(w, VOTERS);
    for (uint32_t i = 0; i < VOTERS && !is_majority_by(w, part, w->epoch, asked); i++) {
        uint32_t voter = (start + i) % VOTERS;
        if (replicas_by(w, part, w->epoch) >> voter & 1) {
            asked |= 1u << voter;
            rows_merge(&t->ops[0]->read[part], &w->replicas[part][voter].rows);
        }
    }
    // Replicas that disagree are asked again: a later decision may be there without an earlier one.
    return memchr(t->ops[0]->read[part].at, 0, rows_length(&t->ops[0]->read[part])) == NULL;
}

// --- Tasks ---------------------------------------------------------------------------------------

static void see_round(struct task *t)
{
    const struct round *r = &t->round;
    struct op *x = t->ops[0];
    t->is_over = r->outcome != ROUND_GOES_ON;
    if (x == NULL)
        return;
    if (r->outcome == ROUND_APPLIED && x->ended == 0)
        *x = *t->verdicts[r->settled];
    if (r->outcome == ROUND_JUDGED && r->is_read)
        end_op(t->s, x, read_from_look(t) || read_at_quorum(t) ? OP_DONE : OP_NOT_DONE);
    else if (r->outcome == ROUND_JUDGED || r->outcome == ROUND_APPLIED)
        end_op(t->s, x, OP_DONE);
    else if (r->outcome != ROUND_GOES_ON)
        end_op(t->s, x, r->outcome == ROUND_NOT_DONE ? OP_NOT_DONE : OP_UNKNOWN);
}

static void tell_as_known(struct task *t, struct op *x)
{
    const struct joint *j = &t->joint;
    if (j->outcome == ROUND_JUDGED || j->is_decided)
        end_op(t->s, x, OP_DONE);
    else
        end_op(t->s, x, x->is_applied && !ballot_is_none(j->id) ? OP_UNKNOWN : OP_NOT_DONE);
}

static void see_task(struct task *t)
{
    if (t->is_round) {
        see_round(t);
        return;
    }
    for (uint32_t i = 0; t->joint.outcome != ROUND_GOES_ON && i < t->ops_count; i++)
        tell_as_known(t, t->ops[i]);
    if (t->joint.step == JOINT_END && !t->is_over && !t->joint.leads) {
        t->s->sums->finished += t->joint.outcome == ROUND_APPLIED;
        t->s->sums->aborted += t->joint.outcome == ROUND_NOT_DONE;
    }
    t->is_over = t->joint.step == JOINT_END;
}

static void choose_voters(struct task *t, uint32_t part, uint32_t *voters, uint32_t *first,
                          uint32_t *everybody)
{
    struct joint_world *w = &t->s->w;
    *voters = *everybody = replicas_by(w, part, t->epoch);
    for (uint32_t i = 0; i < VOTERS; i++)
        if (w->replicas[part][i].is_down && chance(w, 500))
            *voters &= ~(1u << i);
    *first = *voters & ~(1u << draw(w, VOTERS));
    if (t->s->is_healed || chance(w, 300) || (t->is_round && t->ops_count == 0) ||
        !is_majority_by(w, part, t->epoch, *first))
        *first = 0;
}

static void begin_attempt(struct task *t)
{
    struct joint_world *w = &t->s->w;
    struct joint *j = &t->joint;
    struct round *r = &t->round;
    uint32_t last_epoch = t->epoch;
    t->epoch = t->s->is_healed || chance(w, 800) ? w->epoch : draw(w, w->epoch + 1);
    if (t->is_round) {
        choose_voters(t, t->part_of[0], &r->voters, &r->first, &r->everybody);
        r->replicas = r->voters;
        r->near = offers_near(t, t->part_of[0], r->voters);
        (t->attempts++ ? round_again : round_begin)(r);
        return;
    }
    bool drops_offer =
        IS_PLANTED(w, OFFERED_INTENTS_DROPPED) && ballot_compare(j->id, t->offered) == 0;
    if ((IS_PLANTED(w, AGAIN_AT_ONCE) || drops_offer) && j->leads && !j->is_decided)
        j->id = (struct ballot){0};
    for (uint32_t i = 0; i < j->count; i++) {
        struct joint_part *p = &j->parts[i];
        choose_voters(t, t->part_of[i], &p->voters, &p->first, &p->everybody);
        p->near = offers_near(t, t->part_of[i], p->voters);
        p->is_gone = w->last == KEYSPACE_DROPPED && is_dropped(w, t->part_of[i]) &&
                     !ballot_is_none(j->id) && (p->is_gone || t->s->is_healed || chance(w, 600));
        t->carried[i] = BYTES_NULL;
    }
    bool is_late = !ballot_is_none(j->id) && j->id.us <= w->purged_us[0];
    if (t->attempts && t->epoch != last_epoch && is_late && !IS_PLANTED(w, LATE_LEADER))
        joint_end(j);
    t->attempts++;
    joint_attempt(j);
}

// NULL: there is no room.
static struct task *new_task(struct schedule *s, uint32_t parts)
{
    if (s->tasks_count == TASKS)
        return NULL;
    struct task *t = s->tasks[s->tasks_count++] = arena_new(&s->w.arena, struct task);
    t->s = s;
    t->home = s->datacenters ? draw(&s->w, VOTERS) : 0;
    t->round.calls = &round_calls;
    t->joint.calls = &joint_calls;
    t->joint.parts = t->parts;
    for (uint8_t part = 0; part < PARTS; part++)
        if (parts >> part & 1)
            t->part_of[t->joint.count++] = part;
    t->joint.names = arena_dup(&s->w.arena, bytes_of(&(uint8_t){(uint8_t)parts}, 1));
    return t;
}

static void begin_finishing(struct schedule *s, struct ballot id, struct bytes parts)
{
    struct task *t = new_task(s, parts.p[0]);
    if (t == NULL)
        return;
    t->joint.id = id;
    begin_attempt(t);
    see_task(t);
}

static void end_task(struct task *t)
{
    if (t->is_round)
        round_end(&t->round);
    else
        joint_end(&t->joint);
    see_task(t);
}

// Returns the intent that has ended its attempt, or NULL.
static const struct proposal *met_by(const struct task *t)
{
    if (t->is_round)
        return t->round.meets_intent ? &t->round.open : NULL;
    return t->joint.meets_intent ? &t->parts[t->joint.obstacle].open : NULL;
}

static void try_again(struct task *t)
{
    struct schedule *s = t->s;
    const struct proposal *met = met_by(t);
    if (met && !t->has_met && t->is_round)
        t->judged[0] = merged(t, 0, t->round.yes);
    t->has_met |= met != NULL;
    if (met && (s->is_healed || chance(&s->w, 600))) {
        begin_finishing(s, intent_id(met), met->parts);
        t->round.meets_intent = t->joint.meets_intent = false; // it waits a little
    } else if (t->attempts < (s->is_healed ? 10 * ATTEMPTS : ATTEMPTS)) {
        begin_attempt(t);
    } else {
        end_task(t);
    }
}

void take_mail(struct task *t, const struct mail *m, const struct round_reply *r)
{
    if (t->is_dead || t->is_over)
        return;
    if (t->is_round)
        round_answer(&t->round, m->attempt, m->voter, r);
    else if (m->attempt)
        joint_answer(&t->joint, m->attempt, m->index, m->voter, r);
    see_task(t);
}

// Whoever has not answered yet is too late.
static void time_out(struct task *t)
{
    struct mail m = {.attempt = t->is_round ? t->round.attempt : t->joint.attempt};
    for (m.index = 0; m.index < t->joint.count; m.index++) {
        const struct joint_part *p = &t->parts[m.index];
        uint32_t asked = t->is_round                      ? t->round.asked
                         : p->is_wanted || p->lacks_level ? p->asked
                                                          : 0;
        for (m.voter = 0; m.voter < VOTERS; m.voter++)
            if (asked >> m.voter & 1)
                take_mail(t, &m, NULL);
    }
}

static void poke(struct task *t)
{
    struct schedule *s = t->s;
    if (t->is_round ? t->round.step == AT_AGAIN : t->joint.step == JOINT_AGAIN)
        try_again(t);
    else if (s->is_healed || chance(&s->w, s->net_count ? 10 : 150))
        time_out(t);
    else if (chance(&s->w, 100))
        t->is_round ? round_widen(&t->round) : joint_widen(&t->joint);
    if (t->ops_count > 1 && !s->is_healed && chance(&s->w, 10)) // the time of one is up
        tell_as_known(t, t->ops[draw(&s->w, t->ops_count)]);
    see_task(t);
}

// --- Delivering ----------------------------------------------------------------------------------

static void bend_reply(struct task *t, const struct mail *m, struct round_reply *r)
{
    struct joint_world *w = &t->s->w;
    bool is_intent = proposal_is_intent(&r->accepted), finishes = !ballot_is_none(t->joint.id);
    if (IS_PLANTED(w, OVERTAKES) && is_intent && !finishes)
        r->accepted = (struct proposal){0};
    if (IS_PLANTED(w, CARRIES) && t->is_round)
        r->accepted.parts = BYTES_NULL;
    if (IS_PLANTED(w, TAKES_ALONG) && !t->is_round && !finishes && !is_intent &&
        m->what == ROUND_PREPARE && r->accepted.mutation.n) {
        t->carried[m->index] = r->accepted.mutation;
        r->accepted = (struct proposal){0};
    }
    if (IS_PLANTED(w, OPEN_PROMISES) ? !t->is_round
                                     : IS_PLANTED(w, READ_IGNORES_PROMISE) && t->round.is_read)
        r->promised = (struct ballot){0};
}

static void trace_proposal(const char *what, const struct proposal *p)
{
    if (p == NULL || ballot_is_none(p->ballot))
        return;
    printf(" %s %d(last %d%s", what, (int)p->ballot.us, p->chosen_count ? (int)intent_id(p).us : 0,
           proposal_is_intent(p) ? ", intent" : "");
    for (size_t i = 0; i < p->mutation.n; i += 2)
        printf(", [%d]=%d", p->mutation.p[i], p->mutation.p[i + 1]);
    printf(")");
}

void trace_mail(const struct mail *m, const struct round_reply *r)
{
    static const char *const names[] = {"look", "prepare", "accept", "commit", "forget"};
    const struct task *t = m->task;
    if (!t->s->is_traced)
        return;
    printf("%s", m->errand ? "deputy of " : "");
    printf("op %d, epoch %u: %s %d about %d at %c%d",
           t->ops[0] ? (int)(t->ops[0] - t->s->w.ops) + 1 : 0, m->epoch, names[m->what],
           (int)m->ballot.us, (int)m->about.us, 'p' + m->part, m->voter);
    trace_proposal("of", m->proposal);
    trace_proposal("on", m->base);
    printf(": %s", r == NULL ? "nothing" : r->refused ? "no" : r->is_witnessed ? "witness" : "yes");
    trace_proposal("open", r ? &r->accepted : NULL);
    trace_proposal("decided", r ? &r->committed : NULL);
    printf("\n");
}

static void deliver(struct schedule *s)
{
    struct joint_world *w = &s->w;
    uint32_t among = chance(w, s->late) || s->net_count < 4 ? s->net_count : 4;
    uint32_t at = s->is_healed ? 0 : draw(w, among);
    const struct mail *m = s->net[at];
    struct task *t = m->task;
    struct round_reply r = {0};
    memmove(&s->net[at], &s->net[at + 1], (--s->net_count - at) * sizeof *s->net);
    s->steps++;
    if (m->errand) {
        offers_deliver(m);
        return;
    }
    bool is_skip = (m->what == ROUND_ACCEPT || m->what == ROUND_COMMIT) && m->proposal == NULL;
    bool is_answered = is_skip || (!m->is_lost && replica_serve(w, m, &r));
    trace_mail(m, is_answered ? &r : NULL);
    if (!is_answered || chance(w, s->loss / 2)) {
        if (s->is_healed || chance(w, 500))
            take_mail(t, m, NULL);
        return;
    }
    bool counts = m->attempt == (t->is_round ? t->round.attempt : t->joint.attempt);
    uint32_t heard = t->is_round ? t->round.yes : t->parts[m->index].yes;
    if (counts && m->what <= ROUND_PREPARE && !(heard >> m->voter & 1)) {
        t->told[m->index][m->voter] = w->replicas[m->part][m->voter].rows;
        bend_reply(t, m, &r);
        if (s->datacenters)
            t->replies[m->index][m->voter] = memcpy(arena_alloc(&w->arena, sizeof r), &r, sizeof r);
    }
    take_mail(t, m, &r);
}

// --- Clients -------------------------------------------------------------------------------------

static struct op *new_op(struct schedule *s, uint32_t parts, bool writes)
{
    struct joint_world *w = &s->w;
    struct op *x = &w->ops[w->ops_count++];
    *x = (struct op){.parts = parts, .has_condition = chance(w, 250), .began = ++w->now};
    while (writes && x->writes == 0)
        x->writes = parts & (draw(w, 8) | draw(w, 8));
    return x;
}

static void begin_leading(struct schedule *s, struct op **ops, uint32_t count)
{
    uint32_t parts = 0, writes = 0;
    for (uint32_t i = 0; i < count; i++) {
        parts |= ops[i]->parts;
        writes |= ops[i]->writes;
    }
    struct task *t = new_task(s, parts);
    for (uint32_t i = 0; i < count; i++)
        if (t)
            t->ops[t->ops_count++] = ops[i];
        else
            end_op(s, ops[i], OP_NOT_DONE);
    if (t == NULL)
        return;
    s->sums->together += count > 1;
    t->is_round = t->joint.count == 1 && !s->is_healed;
    t->joint.leads = true;
    t->joint.only_reads = t->round.is_read = writes == 0;
    begin_attempt(t);
    see_task(t);
}

static void begin_alone(struct schedule *s, struct op *x)
{
    struct joint_world *w = &s->w;
    uint32_t part = (uint32_t)__builtin_ctz(x->parts);
    struct replica *v = replica_alone(w, part);
    struct rows rows[PARTS];
    struct buf writes[PARTS];
    if (v == NULL) {
        begin_leading(s, &x, 1);
        return;
    }
    rows[part] = v->rows;
    writes[part] = buf_in(&w->arena);
    judge_op(w, x, rows, writes);
    replica_write(w, part, v, buf_bytes(&writes[part]));
    end_op(s, x, OP_DONE);
}

static bool takes_turn(struct schedule *s, uint32_t client)
{
    if (s->left[client] == 0 || (s->asked[client] && s->asked[client]->ended == 0))
        return false;
    s->left[client]--;
    return true;
}

static void let_clients_ask(struct schedule *s)
{
    struct joint_world *w = &s->w;
    struct op *ops[TOGETHER];
    uint32_t client = draw(w, s->clients), count = 0;
    if (chance(w, s->ifs)) {
        if (takes_turn(s, client))
            begin_alone(s, s->asked[client] =
                               new_op(s, 1u << draw(w, w->parts), !chance(w, s->reads)));
        return;
    }
    for (; count < TOGETHER && takes_turn(s, client); client = (client + 1) % s->clients) {
        uint32_t parts = 0;
        while (__builtin_popcount(parts) < 2)
            parts = draw(w, 1u << w->parts);
        ops[count++] = s->asked[client] = new_op(s, parts, !chance(w, s->reads));
        if (chance(w, 750))
            break;
    }
    if (count)
        begin_leading(s, ops, count);
}

// --- The schedule --------------------------------------------------------------------------------

// A transaction whose leader has died while its intents were on their way.
static void leave_orphan(struct schedule *s)
{
    struct joint_world *w = &s->w;
    static const uint8_t first[] = {0, 1};
    struct op *x = new_op(s, (1u << w->parts) - 1, false);
    struct proposal intent = {.ballot = {3, 1}, .mutation = bytes_of(first, 2)};
    uint32_t some = ONE_OF(w, 300, 500, 800);
    x->writes = x->parts;
    end_op(s, x, OP_UNKNOWN);
    intent.parts = arena_dup(&w->arena, bytes_of(&(uint8_t){(uint8_t)x->parts}, 1));
    proposal_add(&intent, intent.ballot);
    for (uint32_t i = 0; i < w->parts * VOTERS; i++) {
        struct round_state *state = &w->replicas[i / VOTERS][i % VOTERS].state;
        if (!(w->sets[i / VOTERS] >> i % VOTERS & 1))
            continue;
        state->promised = intent.ballot;
        if (chance(w, some))
            state->accepted = intent;
    }
}

static void draw_world(struct schedule *s, bool has_offers)
{
    struct joint_world *w = &s->w;
    w->parts = ONE_OF(w, 2, 2, 3);
    for (uint32_t i = 0; i < PARTS; i++) {
        w->sets[i] = chance(w, 150) ? 1 : 7;
        s->slow[i] = ONE_OF(w, 0, 0, 50, 200, 600);
    }
    w->next = w->sets[0] == 1 ? ONE_OF(w, 7, 2) : ONE_OF(w, 14, 13, 11, 1);
    w->tears = ONE_OF(w, 0, 0, 30, 200);
    s->clock_us = 20;
    s->loss = ONE_OF(w, 0, 0, 50, 150, 300);
    s->late = ONE_OF(w, 100, 300, 600);
    s->deaths = ONE_OF(w, 0, 1, 3);
    s->reads = ONE_OF(w, 100, 300, 500);
    s->skew = ONE_OF(w, 0, 200, 500);
    s->sweeps = ONE_OF(w, 0, 5, 30);
    s->repairs = ONE_OF(w, 0, 0, 20);
    s->outages = ONE_OF(w, 0, 10, 10, 30);
    s->ifs = ONE_OF(w, 0, 250, 600);
    s->is_forgetful = chance(w, 500);
    s->moves = chance(w, 400);
    s->drops = chance(w, 100);
    s->clients = ONE_OF(w, 2, 3, 3, 4);
    for (uint32_t i = 0; i < s->clients; i++)
        s->left[i] = ONE_OF(w, 1, 2, 2, 3, 5);
    if (has_offers)
        offers_draw(s);
    if (chance(w, has_offers ? 100 : 500))
        leave_orphan(s);
}

// An IF that an older version has left open. Its row was deleted and purged since.
static void leave_purged_proposal(struct schedule *s)
{
    struct joint_world *w = &s->w;
    static const uint8_t first[] = {0, 1};
    struct op *x = new_op(s, 1, true);
    struct proposal open = {.ballot = {3, 1}, .mutation = bytes_of(first, 2)};
    end_op(s, x, OP_NOT_DONE);
    proposal_add(&open, open.ballot);
    mutation_note_birth(w, open.mutation, open.ballot.us);
    w->purged_before_us = open.ballot.us;
    for (uint32_t set = w->sets[0] & draw(w, 8); set; set &= set - 1)
        w->replicas[0][__builtin_ctz(set)].state =
            (struct round_state){open.ballot, .accepted = open};
}

static void draw_floors(struct schedule *s, uint64_t seed)
{
    struct joint_world *w = &s->w;
    s->floors = ONE_OF(w, 30, 100, 300);
    s->lost_disks = ONE_OF(w, 0, 0, 30);
    s->ifs = ONE_OF(w, 0, 250, 600, 900);
    w->is_local = !s->moves && chance(w, 200);
    // Clocks matter only until purges wait for floors. The rows of a decision that seems too old
    // then survive only on the replicas that have written them.
    w->fast_clocks = s->lost_disks || s->moves ? 0 : seed % (1u << VOTERS);
    if (w->ops_count == 0 && seed % 5 == 0)
        leave_purged_proposal(s);
}

static void let_faults_come(struct schedule *s)
{
    struct joint_world *w = &s->w;
    uint32_t part = draw(w, w->parts), at = draw(w, VOTERS), set = replicas_by(w, part, w->epoch);
    struct replica *v = &w->replicas[part][at];
    struct ballot id;
    struct bytes parts;
    if (chance(w, 10 * s->outages)) {
        for (uint32_t i = 0; i < VOTERS; i++) {
            w->replicas[part][i].is_down = i == at && chance(w, 400);
            if (i == at || chance(w, 200))
                replica_lose_power(w, &w->replicas[part][i]);
        }
    }
    if (chance(w, 30 * s->sweeps) && (set >> at & 1) && replica_leftover(v, &id, &parts))
        begin_finishing(s, id, parts);
    uint32_t from = draw(w, VOTERS);
    if (chance(w, 30 * s->repairs) && (set >> at & set >> from & 1))
        replica_repair(w, part, v, &w->replicas[part][from], chance(w, 500));
    if (s->moves && chance(w, 150))
        replicas_move(w, &s->is_copied);
    if (s->drops && w->last == IS_THERE && chance(w, 60))
        w->last = chance(w, 500) ? TABLE_DROPPED : KEYSPACE_DROPPED;
}

// Returns NULL if all are over.
static struct task *some_task(struct schedule *s)
{
    while (s->tasks_count) {
        uint32_t i = draw(&s->w, s->tasks_count);
        if (!s->tasks[i]->is_over && !s->tasks[i]->is_dead)
            return s->tasks[i];
        s->tasks[i] = s->tasks[--s->tasks_count];
    }
    return NULL;
}

void kill_task(struct task *t)
{
    t->is_dead = true;
    for (uint32_t i = 0; i < t->ops_count; i++)
        end_op(t->s, t->ops[i], OP_UNKNOWN);
}

static void finish_for_floor(struct schedule *s, uint32_t part, const struct unsettled *x)
{
    struct task *t;
    if (x->parts.n) {
        begin_finishing(s, x->id, x->parts);
    } else if ((t = new_task(s, 1u << part)) != NULL) {
        t->is_round = t->round.is_read = true;
        begin_attempt(t);
    }
}

static void let_floors_rise(struct schedule *s)
{
    struct joint_world *w = &s->w;
    uint32_t part = draw(w, w->parts);
    struct unsettled x;
    bool waits = false;
    for (uint32_t n = ONE_OF(w, 4, 20, 150); n && !waits; n--)
        waits = floors_step(w, part, s->clock_us, &x);
    if (waits && chance(w, 10000 / s->floors))
        finish_for_floor(s, part, &x);
    // A rebuild outlasts all operations that have counted on the lost disk.
    uint32_t voter = draw(w, VOTERS);
    if (!chance(w, s->lost_disks) || !replica_rebuild(w, part, voter))
        return;
    if (s->is_traced)
        printf("%c%u is rebuilt\n", 'p' + part, voter);
    for (struct task *t; (t = some_task(s)) != NULL;)
        kill_task(t);
}

static void release_held(struct schedule *s)
{
    uint32_t i = draw(&s->w, s->held_count);
    // With the others of its question, or alone.
    for (uint32_t n = ONE_OF(&s->w, 1, 3); n && i < s->held_count && s->net_count < MAIL; n--) {
        s->net[s->net_count++] = s->held[i];
        memmove(&s->held[i], &s->held[i + 1], (--s->held_count - i) * sizeof *s->held);
    }
}

static bool has_more_to_ask(const struct schedule *s)
{
    return s->left[0] || s->left[1] || s->left[2] || s->left[3];
}

static void play(struct schedule *s)
{
    struct joint_world *w = &s->w;
    for (uint32_t step = 0; step < STEPS && w->broken == NULL; step++) {
        uint32_t what = draw(w, 1000);
        struct task *t;
        if (s->floors && chance(w, s->floors))
            let_floors_rise(s);
        if (what < 650 && s->net_count)
            deliver(s);
        else if (what >= 650 && what < 700)
            let_clients_ask(s);
        else if (what >= 700 && what < 730 && s->held_count)
            release_held(s);
        else if (what >= 730 && what < 780)
            let_faults_come(s);
        else if ((t = some_task(s)) != NULL && chance(w, 2 * s->deaths))
            kill_task(t);
        else if (t && (what >= 780 || chance(w, 100)))
            poke(t);
        else if (!t && !s->net_count && !s->held_count && !has_more_to_ask(s))
            return;
    }
}

// All that are at work get to their end, one step at a time.
static void settle(struct schedule *s)
{
    for (struct task *t; s->w.broken == NULL;) {
        if (s->net_count)
            deliver(s);
        else if ((t = some_task(s)) != NULL)
            poke(t);
        else
            return;
    }
}

static void sweep_all(struct schedule *s)
{
    struct joint_world *w = &s->w;
    struct ballot id;
    struct bytes parts;
    for (uint32_t i = 0, tries = 0; i < w->parts * VOTERS && w->broken == NULL;) {
        uint32_t part = i / VOTERS;
        if (!(replicas_by(w, part, w->epoch) >> i % VOTERS & 1) ||
            (is_dropped(w, part) && w->last == KEYSPACE_DROPPED) ||
            !replica_leftover(&w->replicas[part][i % VOTERS], &id, &parts)) {
            i++;
            continue;
        }
        if (++tries > 4 * WITNESSES)
            break_promise(w, "an intent or a witness stays for ever");
        s->clock_us += 1000; // past all promises, as time goes by
        begin_finishing(s, id, parts);
        settle(s);
        i = 0;
    }
}

static void heal(struct schedule *s)
{
    struct joint_world *w = &s->w;
    for (struct task *t; (t = some_task(s)) != NULL;)
        kill_task(t);
    for (uint32_t i = 0; i < PARTS * VOTERS; i++)
        w->replicas[i / VOTERS][i % VOTERS].is_down = false;
    while (w->epoch == 1)
        replicas_move(w, &s->is_copied);
    while (s->held_count && s->net_count < MAIL)
        release_held(s);
    s->is_healed = true;
    s->loss = w->tears = 0;
    memset(s->slow, 0, sizeof s->slow);
    struct op *last = new_op(s, (1u << (w->parts - (w->last != IS_THERE))) - 1, false);
    begin_leading(s, &last, 1);
    settle(s);
    if (last->outcome != OP_DONE)
        break_promise(w, "the last read does not end");
    sweep_all(s);
}

const char *joint_world_play(uint64_t seed, enum joint_plant plant, struct joint_sums *sums)
{
    static struct schedule s;
    memset(&s.w, 0, sizeof s.w);
    memset(&s.net_count, 0, sizeof s - offsetof(struct schedule, net_count));
    s.tasks_count = 0;
    s.sums = sums;
    s.is_traced = getenv("TRACE") != NULL;
    s.w.plant = plant;
    prng_init(&s.w.random, seed);
    arena_init(&s.w.arena, 64 * 1024);
    draw_world(&s, seed >= OFFER_SEEDS);
    if (seed >= OFFER_SEEDS ? seed % 2 : seed >= FLOOR_SEEDS)
        draw_floors(&s, seed);
    play(&s);
    if (s.w.broken == NULL)
        heal(&s);
    if (s.w.broken == NULL)
        judge_history(&s.w);
    sums->erased += s.w.erased;
    arena_free(&s.w.arena);
    return s.w.broken;
}
