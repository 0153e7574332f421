/* See joint.h. What it ensures is of its own steps: no answer of a voter can break that. */
#include "server/paxos/joint.h"

#define each_part(p, j) for (struct joint_part *p = (j)->parts; p < (j)->parts + (j)->count; p++)

static uint32_t index_of(const struct joint *j, const struct joint_part *p)
{
    return (uint32_t)(p - j->parts);
}

static bool is_above(struct ballot a, struct ballot b)
{
    return ballot_compare(a, b) > 0;
}

/* --- Steps ------------------------------------------------------------------------------------ */

static void begin_step(struct joint *j, enum joint_step step)
{
    ensure(j->step != JOINT_END || step == JOINT_END);
    j->step = step;
    j->attempt++;
    j->is_near = j->is_offering = false;
}

/* The attempt has come to nothing in that part. */
static void give_up(struct joint *j, const struct joint_part *p, bool is_opposed)
{
    j->obstacle = index_of(j, p);
    j->is_opposed = is_opposed;
    j->contentions++;
    begin_step(j, j->outcome == ROUND_GOES_ON ? JOINT_AGAIN : JOINT_END);
}

static void end_with(struct joint *j, enum round_outcome outcome)
{
    /* Of a decided transaction nothing else is ever told. */
    ensure(j->outcome == ROUND_GOES_ON && !j->is_decided);
    j->outcome = outcome;
    begin_step(j, JOINT_END);
}

/* The step waits for that part. */
static void ask(struct joint *j, struct joint_part *p, enum round_ask what, uint32_t voters)
{
    if (p->is_gone)
        return;
    p->what = what;
    p->asked = voters;
    p->yes = p->no = 0;
    p->is_wanted = true;
    p->is_refused = p->needs_everybody = p->has_changed = false;
    p->bound = (struct ballot){INT64_MAX, UINT64_MAX};
    j->calls->ask(j, index_of(j, p), j->is_offering ? ROUND_OFFER : what, voters);
}

/* Those that have just answered are asked next. */
static uint32_t same_voters(const struct joint_part *p)
{
    return p->first ? p->yes : p->voters;
}

static void propose(struct joint *j, struct joint_part *p, struct proposal what)
{
    /* Only under a ballot, and after a majority has answered or through deputies. */
    ensure(!ballot_is_none(j->ballot));
    ensure(j->is_offering || p->is_gone || j->calls->is_majority(j, index_of(j, p), p->yes));
    p->proposal = what;
    p->proposal.ballot = j->ballot;
    p->proposal.time_s = proposals_time(&p->base, &p->open);
    if (p->proposal.time_s < j->time_s)
        p->proposal.time_s = j->time_s;
    ask(j, p, ROUND_ACCEPT, j->is_offering ? p->takers & ~p->yes : same_voters(p));
}

static void begin_asking(struct joint *j, enum joint_step step)
{
    bool is_near = j->attempt == 0 && step == JOINT_PREPARE && j->leads;
    ensure(!j->is_decided);
    begin_step(j, step);
    each_part(p, j) is_near &= p->near != 0;
    j->is_near = is_near;
    j->is_claimed = j->meets_intent = false;
    j->ballot = step == JOINT_LOOK ? (struct ballot){0} : j->calls->next_ballot(j, j->highest);
    each_part(p, j)
    {
        p->base = p->open = (struct proposal){0};
        p->promised = (struct ballot){0};
        p->is_wanted = false;
        uint32_t voters = is_near ? p->near : p->first ? p->first : p->voters;
        ask(j, p, step == JOINT_LOOK ? ROUND_LOOK : ROUND_PREPARE, voters);
    }
}

/* Tells the voters what the parts have accepted in this step, where that decides it. Nobody waits:
 * they write it before they answer the next question. */
static void commit_accepted(struct joint *j)
{
    begin_step(j, j->step);
    each_part(p, j)
    {
        if (p->what == ROUND_ACCEPT && !p->is_gone)
            j->calls->ask(j, index_of(j, p), ROUND_COMMIT, p->voters);
    }
}

/* --- Committing ------------------------------------------------------------------------------- */

static bool is_of_transaction(const struct joint *j, const struct proposal *p)
{
    return proposal_is_intent(p) && ballot_compare(intent_id(p), j->id) == 0;
}

/* Who leads is done when its level is reached. Witnesses go when no majority can show the intent as
 * open any more. */
static void see_commits(struct joint *j)
{
    bool is_wanted = false, lacks_level = false;
    ensure(j->step == JOINT_COMMIT);
    each_part(p, j)
    {
        is_wanted |= p->is_wanted;
        lacks_level |= p->lacks_level;
    }
    if (!lacks_level && j->outcome == ROUND_GOES_ON)
        j->outcome = j->commits ? ROUND_APPLIED : ROUND_NOT_DONE;
    if (!is_wanted && !j->is_forgotten) {
        j->is_forgotten = true;
        each_part(p, j)
        {
            if (!p->is_gone)
                j->calls->ask(j, index_of(j, p), ROUND_FORGET, p->voters);
        }
    }
    if (!is_wanted && !lacks_level)
        begin_step(j, JOINT_END);
}

/* Another transaction's intent stays open: that it was accepted here says nothing of it. */
static bool is_foreign(const struct joint *j, const struct proposal *p)
{
    return proposal_is_intent(p) && !is_of_transaction(j, p);
}

static void commit(struct joint *j)
{
    /* A decision is not taken back, and a leader writes only what it has committed. */
    ensure(!ballot_is_none(j->id) && (j->commits || (!j->is_decided && !j->leads)));
    begin_step(j, JOINT_COMMIT);
    j->is_decided = j->commits;
    each_part(p, j)
    {
        p->is_wanted = false;
        p->lacks_level = j->leads && !p->is_gone && p->proposal.mutation.n &&
                         !j->calls->is_written(j, index_of(j, p), 0);
        if (!is_foreign(j, &p->proposal))
            ask(j, p, ROUND_COMMIT, p->voters);
    }
    see_commits(j);
}

/* Somebody else has committed what this one leads. */
static void commit_own(struct joint *j)
{
    each_part(p, j) p->proposal = p->own;
    j->commits = true;
    commit(j);
}

/* Its own transaction is aborted, and may be judged anew. */
static void abort_own(struct joint *j)
{
    ensure(j->leads && !j->is_decided && !j->is_witnessed);
    each_part(p, j)
    {
        if (is_foreign(j, &p->proposal))
            p->what = ROUND_LOOK;
    }
    commit_accepted(j);
    j->id = (struct ballot){0};
    give_up(j, &j->parts[j->obstacle], true);
}

/* --- Finishing -------------------------------------------------------------------------------- */

static bool shows_intent(const struct joint *j, const struct joint_part *p)
{
    return is_of_transaction(j, &p->open) && proposal_is_unfinished(&p->open, &p->base);
}

/* All partitions are to accept, and not only one, whose keyspace might be dropped next. Where the
 * transaction is not, that also brings replicas up to date which still hold something of it. */
static void propose_end(struct joint *j)
{
    begin_step(j, JOINT_ACCEPT);
    each_part(p, j)
    {
        bool stays = shows_intent(j, p) ? j->commits : proposal_is_unfinished(&p->open, &p->base);
        propose(j, p, stays ? p->open : proposal_behind(&p->base));
    }
}

/* A part may lack intent and witness also as the transaction was committed and forgotten, just
 * after another part has shown the intent. Its newest decisions tell, if they reach back so far.
 * Else a look does, as nothing is forgotten before a majority of that other part has written it. */
static void prepared_to_finish(struct joint *j)
{
    bool is_whole = true, is_anywhere = false, is_missed = false;
    each_part(p, j)
    {
        if (p->is_gone)
            continue;
        bool shows = shows_intent(j, p);
        is_whole &= shows;
        is_anywhere |= shows;
        is_missed |= !shows && !proposal_may_forget(&p->base, j->id);
    }
    j->commits = j->is_witnessed || is_whole;
    if (j->commits || is_missed || (!is_anywhere && !j->leads)) {
        propose_end(j);
    } else if (is_anywhere) {
        begin_step(j, JOINT_CONFIRM);
        each_part(p, j) ask(j, p, ROUND_LOOK, same_voters(p));
    } else {
        end_with(j, ROUND_UNKNOWN);
    }
}

/* --- Leading ---------------------------------------------------------------------------------- */

/* True if something may have been accepted by voters that were not heard, or may be yet. */
static bool has_open_promise(const struct joint_part *p)
{
    return is_above(p->promised, p->base.ballot);
}

/* True if a look can show that nothing older comes any more: all voters answer it, and refuse by
 * then what was promised. */
static bool look_will_do(struct joint *j, const struct joint_part *p)
{
    if (j->insists || !ballot_is_none(p->open.ballot))
        return false;
    if (!has_open_promise(p))
        return true;
    /* The bounds of those that have promised say nothing of voters that were not asked to. */
    bool is_bound_known = p->what != ROUND_PREPARE || p->asked == p->voters;
    return p->voters == p->everybody && ((is_bound_known && is_above(p->bound, p->promised)) ||
                                         j->calls->can_refuse(j, p->promised));
}

static void confirm(struct joint *j)
{
    bool has_promises = j->step == JOINT_PREPARE;
    begin_step(j, JOINT_CONFIRM);
    each_part(p, j)
    {
        if (has_promises && (p->must_record || !look_will_do(j, p))) {
            propose(j, p, proposal_behind(&p->base));
            continue;
        }
        ask(j, p, ROUND_LOOK, has_open_promise(p) ? p->voters : same_voters(p));
        p->needs_everybody = has_open_promise(p);
    }
}

static void propose_intents(struct joint *j, bool as_offers)
{
    /* While an earlier id may be committed there is no second one. */
    ensure(j->leads && j->step == JOINT_PREPARE && ballot_is_none(j->id));
    begin_step(j, JOINT_ACCEPT);
    j->is_offering = as_offers;
    j->id = j->ballot;
    j->commits = true;
    each_part(p, j)
    {
        p->own = proposal_behind(&p->base);
        p->own.ballot = j->id;
        p->own.mutation = p->mutation;
        p->own.parts = j->names;
        p->own.time_s = j->time_s;
        proposal_add(&p->own, j->id);
        propose(j, p, p->own);
    }
}

/* Returns true if the transaction writes anything. */
static bool judge_writes(struct joint *j)
{
    bool writes = false;
    each_part(p, j) p->mutation = BYTES_NULL;
    j->err = j->calls->judge(j);
    each_part(p, j) writes |= p->mutation.n > 0;
    return writes;
}

static void judge(struct joint *j)
{
    bool writes = judge_writes(j), must_record = false;
    each_part(p, j) must_record |= p->must_record;
    if (j->err != OK)
        end_with(j, ROUND_NOT_DONE);
    else if (writes)
        propose_intents(j, false);
    else if (must_record && j->step == JOINT_LOOK)
        begin_asking(j, JOINT_PREPARE);
    else
        confirm(j);
}

/* Returns true if the attempt ends, as another transaction is to be finished first. */
static bool meets_intent(struct joint *j)
{
    each_part(p, j)
    {
        if (!proposal_is_intent(&p->open) || !proposal_is_unfinished(&p->open, &p->base))
            continue;
        j->meets_intent = true;
        give_up(j, p, true);
        return true;
    }
    return false;
}

static void looked(struct joint *j)
{
    bool is_quiet = true;
    each_part(p, j) is_quiet = is_quiet && look_will_do(j, p);
    j->insists = !is_quiet;
    if (is_quiet)
        judge(j);
    else if (!meets_intent(j))
        begin_asking(j, JOINT_PREPARE);
}

/* Unlike an IF it takes no unfinished proposal along, as it may be aborted itself. */
static void prepared_to_lead(struct joint *j)
{
    bool is_clear = true;
    if (meets_intent(j))
        return;
    each_part(p, j) is_clear &= !proposal_is_unfinished(&p->open, &p->base);
    if (is_clear) {
        judge(j);
        return;
    }
    begin_step(j, JOINT_CLEAR);
    each_part(p, j)
    {
        if (proposal_is_unfinished(&p->open, &p->base))
            propose(j, p, p->open);
    }
}

/* Rows are compared, too: they may reach a replica apart from the votes, and the only replica of a
 * range writes without any. */
static bool is_confirmed(struct joint *j, const struct joint_part *p)
{
    if (p->is_gone || p->what != ROUND_LOOK)
        return true;
    if (p->has_changed || (p->needs_everybody && !is_above(p->bound, p->promised)))
        return false;
    return !ballot_is_none(j->id) || j->calls->has_same_rows(j, index_of(j, p));
}

static void confirmed(struct joint *j)
{
    each_part(p, j)
    {
        if (is_confirmed(j, p))
            continue;
        j->insists = true;
        give_up(j, p, true);
        return;
    }
    if (!ballot_is_none(j->id)) {
        propose_end(j);
        return;
    }
    commit_accepted(j);
    end_with(j, ROUND_JUDGED);
}

/* --- Answers ---------------------------------------------------------------------------------- */

/* Each part has answered as the step wants. */
static void go_on(struct joint *j)
{
    switch (j->step) {
    case JOINT_LOOK: looked(j); return;
    case JOINT_PREPARE: (ballot_is_none(j->id) ? prepared_to_lead : prepared_to_finish)(j); return;
    case JOINT_CONFIRM: confirmed(j); return;
    case JOINT_CLEAR:
        commit_accepted(j);
        begin_asking(j, JOINT_PREPARE);
        return;
    case JOINT_ACCEPT: (j->leads && !j->commits ? abort_own : commit)(j); return;
    case JOINT_COMMIT:
    case JOINT_AGAIN:
    case JOINT_END: return;
    }
}

void joint_attempt(struct joint *j)
{
    bool is_any_there = false;
    if (j->step == JOINT_END)
        return;
    each_part(p, j)
    {
        is_any_there |= !p->is_gone;
        if (p->is_gone || j->calls->is_majority(j, index_of(j, p), p->voters))
            continue;
        j->is_claimed = j->meets_intent = false;
        give_up(j, p, false);
        return;
    }
    if (j->is_decided)
        commit(j);
    else if (!is_any_there)
        joint_end(j);
    else
        begin_asking(j, j->only_reads && !j->insists ? JOINT_LOOK : JOINT_PREPARE);
}

static void take_state(struct joint *j, struct joint_part *p, const struct round_reply *a)
{
    if (is_above(p->bound, a->bound))
        p->bound = a->bound;
    if (j->step == JOINT_CONFIRM) {
        p->has_changed |= is_above(a->committed.ballot, p->base.ballot) ||
                          is_above(a->accepted.ballot, ballot_max(p->base.ballot, p->open.ballot));
        return;
    }
    p->promised = ballot_max(p->promised, a->promised);
    if (is_above(a->committed.ballot, p->base.ballot))
        p->base = a->committed;
    if (is_above(a->accepted.ballot, p->open.ballot))
        p->open = a->accepted;
    if (!ballot_is_none(p->open.ballot) && !is_above(p->open.ballot, p->base.ballot))
        p->open = (struct proposal){0};
}

static void take_answer(struct joint *j, struct joint_part *p, uint32_t bit,
                        const struct round_reply *a)
{
    *(a && !a->refused ? &p->yes : &p->no) |= bit;
    if (a == NULL)
        return;
    if (a->refused || p->what == ROUND_LOOK)
        j->highest = ballot_max(j->highest, a->bound);
    p->is_refused |= a->refused;
    j->is_claimed |= a->is_claimed;
    if (p->what == ROUND_PREPARE && !ballot_is_none(j->id))
        j->is_witnessed |= a->is_witnessed || proposal_has(&a->committed, j->id);
    if (!a->refused && (p->what == ROUND_LOOK || p->what == ROUND_PREPARE))
        take_state(j, p, a);
}

static bool is_enough(const struct joint *j, const struct joint_part *p, uint32_t voters)
{
    return p->needs_everybody ? voters == p->everybody
                              : j->calls->is_majority(j, index_of(j, p), voters);
}

static void ask_more(struct joint *j, struct joint_part *p, uint32_t voters)
{
    p->asked |= voters;
    if (voters)
        j->calls->ask(j, index_of(j, p), p->what, voters);
}

static void ask_others(struct joint *j, struct joint_part *p)
{
    ask_more(j, p, p->voters & ~p->asked);
}

static bool find_takers(struct joint *j)
{
    each_part(p, j)
    {
        uint32_t far = p->yes && !p->is_refused ? j->calls->far_voters(j, index_of(j, p)) : 0;
        if (far == 0)
            return false;
        p->takers = p->yes | far;
    }
    return true;
}

/* The near voters have answered, or take too long. See near_prepared() in round.c. */
static void near_prepared(struct joint *j)
{
    j->is_near = false;
    if (find_takers(j) && judge_writes(j) && j->err == OK) {
        propose_intents(j, true);
        return;
    }
    j->err = OK;
    each_part(p, j)
    {
        p->is_wanted = true;
        ask_more(j, p, voters_behind_near(p->voters, p->first, p->near, p->yes));
    }
}

static void fail_in(struct joint *j, struct joint_part *p)
{
    j->insists |= p->needs_everybody;
    give_up(j, p, p->is_refused);
}

static bool is_any_wanted(const struct joint *j)
{
    each_part(p, j)
    {
        if (p->is_wanted)
            return true;
    }
    return false;
}

void joint_answer(struct joint *j, uint32_t attempt, uint32_t part, uint32_t voter,
                  const struct round_reply *a)
{
    ensure(part < j->count && voter < ROUND_VOTERS_MAX && attempt <= j->attempt);
    struct joint_part *p = &j->parts[part];
    uint32_t bit = UINT32_C(1) << voter;
    if (attempt != j->attempt || ((p->yes | p->no) & bit))
        return;
    take_answer(j, p, bit, a);
    if (j->leads && j->is_witnessed && !j->is_decided) {
        commit_own(j);
        return;
    }
    if (j->is_near) {
        p->is_wanted = (p->yes | p->no) != p->near;
        if (!is_any_wanted(j))
            near_prepared(j);
        return;
    }
    uint32_t possible = (j->is_offering ? p->takers : p->voters) & ~p->no;
    p->is_wanted = p->is_wanted && !is_enough(j, p, p->yes);
    p->lacks_level = p->lacks_level && !j->calls->is_written(j, part, p->yes);
    if ((p->is_wanted && !is_enough(j, p, possible)) ||
        (p->lacks_level && !j->calls->is_written(j, part, possible)))
        fail_in(j, p);
    else if (j->step == JOINT_COMMIT)
        see_commits(j);
    else if (p->is_wanted && j->is_offering)
        ask_more(j, p, voters_behind_deputies(p->takers, p->asked, p->yes));
    else if (p->is_wanted && p->no)
        ask_others(j, p);
    else if (!is_any_wanted(j))
        go_on(j);
}

/* Only a voter that keeps silent could still help it on. */
static bool is_stuck(const struct joint *j, const struct joint_part *p)
{
    return p->is_wanted &&
           (j->is_offering || (p->asked == p->voters && (p->is_refused || p->needs_everybody)));
}

bool joint_can_widen(const struct joint *j)
{
    if (j->step >= JOINT_COMMIT)
        return false;
    each_part(p, j)
    {
        if (is_stuck(j, p) || (p->is_wanted && (p->voters & ~p->asked)))
            return true;
    }
    return false;
}

enum round_patience joint_patience(const struct joint *j)
{
    if (j->is_near || j->is_offering)
        return j->is_near ? WAITS_FOR_NEAR : WAITS_FOR_DEPUTIES;
    return j->step == JOINT_CONFIRM ? WAITS_FOR_ALL : WAITS_FOR_MAJORITY;
}

void joint_widen(struct joint *j)
{
    if (!joint_can_widen(j))
        return;
    if (j->is_near) {
        near_prepared(j);
        return;
    }
    each_part(p, j)
    {
        if (is_stuck(j, p)) {
            fail_in(j, p);
            return;
        }
        if (p->is_wanted)
            ask_others(j, p);
    }
}

void joint_end(struct joint *j)
{
    if (j->outcome == ROUND_GOES_ON)
        j->outcome = j->is_decided           ? ROUND_COMMIT_LATE
                     : ballot_is_none(j->id) ? ROUND_NOT_DONE
                                             : ROUND_UNKNOWN;
    if (j->step != JOINT_COMMIT)
        begin_step(j, JOINT_END);
}
