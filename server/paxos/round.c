/* See round.h. What it ensures is of its own steps: no answer of a voter can break that. */
#include "server/paxos/round.h"

/* Twice the trips that another proposer needs for a decision. */
enum { LOOKS_MAX = 6 };

static void begin_attempt(struct round *r, int step)
{
    ensure(r->outcome == ROUND_GOES_ON);
    r->attempt++;
    r->step = (__typeof__(r->step))step;
    r->yes = r->no = r->takers = 0;
    r->promised = (struct ballot){0};
    r->bound = (struct ballot){INT64_MAX, UINT64_MAX};
    r->waits = r->is_late = r->is_opposed = r->is_claimed = r->meets_intent = false;
    r->base = r->open = (struct proposal){0};
}

static void ask_first(struct round *r, enum round_ask what, uint32_t voters)
{
    r->asked = voters;
    r->calls->ask(r, what, voters);
}

static void prepare(struct round *r)
{
    begin_attempt(r, AT_PREPARE);
    r->is_own = r->is_judged = r->carries = r->has_claim = false;
    r->looks = 0;
    r->ballot = r->calls->next_ballot(r, r->highest);
    ensure(!ballot_is_none(r->ballot) && (r->first & ~r->voters) == 0);
    ask_first(r, ROUND_PREPARE, r->near ? r->near : r->first ? r->first : r->voters);
}

static void begin_look(struct round *r)
{
    begin_attempt(r, AT_LOOK);
    ask_first(r, ROUND_LOOK, r->voters);
}

void round_begin(struct round *r)
{
    ensure(r->outcome == ROUND_GOES_ON && r->mine_count == 0 && (r->voters & ~r->replicas) == 0);
    if (r->is_read)
        begin_look(r);
    else
        prepare(r);
}

static void ask_more(struct round *r, uint32_t voters)
{
    r->asked |= voters;
    if (voters)
        r->calls->ask(r, r->step == AT_PREPARE ? ROUND_PREPARE : ROUND_ACCEPT, voters);
}

static void ask_others(struct round *r)
{
    ask_more(r, r->voters & ~r->asked);
}

bool round_looks_again(const struct round *r)
{
    if (r->has_claim && !r->is_claimed)
        return false;
    return r->is_opposed && (r->is_read || (r->yields && r->mine_count && !r->is_decided));
}

void round_again(struct round *r)
{
    if (r->outcome != ROUND_GOES_ON)
        return;
    ensure(r->step == AT_AGAIN);
    if (round_looks_again(r))
        begin_look(r);
    else
        prepare(r);
}

/* Too few can still say yes: be it that they have promised something newer, or that other replicas
 * count by now. */
static void give_up(struct round *r)
{
    r->contentions++;
    r->attempt++;
    r->near = r->takers = 0;
    r->step = AT_AGAIN;
}

static void yield(struct round *r)
{
    r->is_opposed = true;
    give_up(r);
}

/* Returns true if the attempt ends, as a transaction is to be finished first. */
static bool meets_intent(struct round *r)
{
    r->meets_intent = proposal_is_intent(&r->open) && proposal_is_unfinished(&r->open, &r->base);
    if (r->meets_intent)
        yield(r);
    return r->meets_intent;
}

/* --- Accept and commit ------------------------------------------------------------------------ */

static void commit(struct round *r, uint32_t have)
{
    r->step = AT_COMMIT;
    r->attempt++;
    r->yes = have;
    r->no = r->takers = 0;
    ask_first(r, ROUND_COMMIT, r->replicas & ~have);
}

static void begin_accept(struct round *r)
{
    /* An intent is proposed only by joint.c. */
    ensure(r->step == AT_PREPARE && !proposal_is_intent(&r->proposal));
    r->step = AT_ACCEPT;
    r->attempt++;
    r->yes = r->no = 0;
    r->proposal.ballot = r->ballot;
    r->proposal.time_s = proposals_time(&r->base, &r->open);
    if (r->proposal.time_s < r->time_s)
        r->proposal.time_s = r->time_s;
}

/* To those that have promised, which must be a majority. */
static void propose(struct round *r)
{
    uint32_t voters = r->first ? r->yes : r->voters;
    ensure(r->calls->is_majority(r, r->yes));
    begin_accept(r);
    ask_first(r, ROUND_ACCEPT, voters);
}

/* Makes the proposal that of this operation. */
static void add_own(struct round *r, struct bytes mutation)
{
    r->proposal.mutation = mutation;
    r->is_own = true;
    r->settled = r->mine_count;
    r->mine[r->mine_count++] = r->ballot;
    proposal_add(&r->proposal, r->ballot);
}

/* A majority has accepted. */
static void decided(struct round *r)
{
    ensure(r->step == AT_ACCEPT && r->calls->is_majority(r, r->yes));
    r->is_decided |= r->is_own;
    commit(r, 0);
    if (r->is_own)
        r->outcome = r->calls->is_written(r, 0) ? ROUND_APPLIED : ROUND_GOES_ON;
    else if (r->is_judged && !r->carries) /* nothing older can come any more */
        r->outcome = ROUND_JUDGED;
    else if (!r->is_judged && !r->is_read)
        prepare(r); /* that was another one's: voters write it before they promise */
}

/* Its own proposal; or another one's, which is now where a read finds it. */
static void committed(struct round *r)
{
    r->outcome = r->is_own ? ROUND_APPLIED : ROUND_JUDGED;
}

/* --- What a majority says --------------------------------------------------------------------- */

static bool has_mine(struct round *r, const struct proposal *p)
{
    for (uint32_t i = 0; i < r->mine_count; i++) {
        if (!proposal_has(p, r->mine[i]))
            continue;
        r->settled = i;
        return true;
    }
    return false;
}

/* Those that have answered accept nothing any more that was promised before. */
static bool refuse_it(const struct round *r)
{
    return ballot_compare(r->bound, r->promised) > 0;
}

/* Is there anything that somebody may still finish. */
static bool is_open(const struct round *r)
{
    if (!ballot_is_none(r->open.ballot))
        return true;
    return ballot_compare(r->promised, r->base.ballot) > 0 &&
           !(r->yes == r->everybody && refuse_it(r));
}

static bool needs_decision(const struct round *r)
{
    return r->must_decide || (r->must_record && decision_recorded_s(&r->base) < r->time_s);
}

int64_t round_recorded_s(const struct round *r)
{
    return r->step == AT_COMMIT ? r->proposal.time_s : r->base.time_s;
}

/* Something is open, but once all have answered it may be seen that nobody has accepted it. */
static bool may_be_nothing(const struct round *r)
{
    return ballot_is_none(r->open.ballot) && r->voters == r->everybody && !r->no && !r->is_late;
}

/* Returns true if the others are waited for. */
static bool wait_for_others(struct round *r)
{
    r->waits = !needs_decision(r) && may_be_nothing(r) && refuse_it(r) && r->yes != r->everybody;
    if (r->waits)
        ask_others(r);
    return r->waits;
}

/* Those that have the newest commit, of which a read must find a majority. */
static void catch_up(struct round *r)
{
    uint32_t have = 0;
    r->ballot = (struct ballot){0}; /* it proposes nothing, even if it has prepared */
    for (uint32_t i = 0; i < ROUND_VOTERS_MAX; i++)
        if ((r->yes >> i & 1) && ballot_compare(r->commits[i], r->base.ballot) == 0)
            have |= UINT32_C(1) << i;
    if (r->calls->is_majority(r, have)) {
        r->quiet = r->step == AT_LOOK && !r->has_passed ? have : 0;
        r->outcome = ROUND_JUDGED;
        return;
    }
    r->proposal = r->base;
    commit(r, have);
}

/* Somebody else has finished it. */
static void commit_mine(struct round *r)
{
    ensure(!r->is_read && r->settled < r->mine_count);
    r->is_own = true;
    r->is_superseded = r->base.mutation.n == 0 ||
                       ballot_compare(proposal_last(&r->base), r->mine[r->settled]) != 0;
    r->proposal = r->base;
    commit(r, 0);
}

/* Returns true if an earlier attempt has settled what becomes of the operation. */
static bool was_settled(struct round *r)
{
    if (has_mine(r, &r->base)) {
        commit_mine(r);
        return true;
    }
    if (!proposal_is_intent(&r->open) && has_mine(r, &r->open)) {
        r->is_own = true;
        r->proposal = r->open;
        propose(r);
        return true;
    }
    bool may_forget = false;
    for (uint32_t i = 0; i < r->mine_count; i++) /* what is open may have carried many */
        may_forget |=
            proposal_may_forget(&r->base, r->mine[i]) || proposal_may_forget(&r->open, r->mine[i]);
    r->is_superseded = r->is_decided; /* others have been decided behind it since */
    if (r->is_decided)
        r->outcome = ROUND_APPLIED;
    else if (may_forget)
        r->outcome = ROUND_UNKNOWN;
    return r->outcome != ROUND_GOES_ON;
}

static void judge(struct round *r)
{
    struct bytes mutation = BYTES_NULL;
    /* What was decided is not judged again: it would be applied twice. */
    ensure(!r->is_decided && !has_mine(r, &r->base));
    if (!r->is_read)
        r->err = r->calls->judge(r, &mutation);
    if (r->err == ERR_BUSY) {
        r->err = OK;
        prepare(r);
        return;
    }
    bool writes = r->err == OK && mutation.n > 0;
    r->is_judged = true;
    r->proposal = r->carries ? r->open : proposal_behind(&r->base);
    if (writes && r->mine_count == ROUND_ATTEMPTS_MAX) {
        r->outcome = ROUND_UNKNOWN;
        return;
    }
    if (writes) {
        add_own(r, mutation);
        propose(r);
    } else if (is_open(r) || needs_decision(r)) {
        if (!wait_for_others(r))
            propose(r);
    } else if (r->is_read) {
        catch_up(r);
    } else {
        r->outcome = ROUND_JUDGED;
    }
}

/* A read waits for what was open when a majority first answered it. Once a ballot as high is
 * decided nothing of that can come any more, and whatever is open then began after the read did.
 * Returns true if it goes ahead so. Else busy proposers could keep it waiting for ever. */
static bool passes_newer(struct round *r)
{
    if (!r->is_read || !is_open(r) || needs_decision(r))
        return false;
    if (ballot_is_none(r->awaited))
        r->awaited = ballot_max(r->promised, r->open.ballot);
    r->has_passed = ballot_compare(r->base.ballot, r->awaited) >= 0;
    if (r->has_passed)
        catch_up(r);
    return r->has_passed;
}

static void prepared(struct round *r)
{
    r->is_judged = false; /* it may have been, on fewer answers */
    if (was_settled(r) || passes_newer(r) || meets_intent(r))
        return;
    bool is_unfinished = proposal_is_unfinished(&r->open, &r->base);
    r->carries = is_unfinished && !r->is_read && r->calls->can_carry(r);
    if (!is_unfinished || r->carries) {
        judge(r);
        return;
    }
    r->proposal = r->open;
    propose(r);
}

/* True if somebody else has got on since the last look. To prepare would throw that one back, whose
 * decision tells as much as a round of its own. But new promises need not lead to a decision, so a
 * read does not wait for them for ever. */
static bool sees_progress(struct round *r)
{
    bool is_same = ballot_compare(r->seen_promised, r->promised) == 0 &&
                   ballot_compare(r->seen_open, r->open.ballot) == 0;
    r->seen_promised = r->promised;
    r->seen_open = r->open.ballot;
    if (r->has_claim || (r->is_read && r->looks++ >= LOOKS_MAX))
        return false;
    return !is_same && r->contentions > 0 && ballot_compare(r->promised, r->ballot) > 0;
}

/* True if what it has proposed is not decided, nor can be: a higher ballot was decided without it,
 * and every later one builds on that. */
static bool is_overtaken(const struct round *r)
{
    return ballot_compare(r->base.ballot, r->mine[r->mine_count - 1]) > 0 &&
           !proposal_may_forget(&r->base, r->mine[0]);
}

/* An update that was refused learns its fate from the others, and so need not fight them. */
static void looked_for_mine(struct round *r)
{
    if (has_mine(r, &r->base)) {
        commit_mine(r);
    } else if (is_overtaken(r)) {
        r->mine_count = 0;
        yield(r);
    } else if (sees_progress(r)) {
        begin_look(r);
    } else {
        prepare(r);
    }
}

static void looked(struct round *r)
{
    if (!r->is_read)
        looked_for_mine(r);
    else if (!is_open(r) && !needs_decision(r))
        catch_up(r);
    else if (passes_newer(r) || meets_intent(r) || wait_for_others(r))
        return;
    else if (!needs_decision(r) && may_be_nothing(r) && !refuse_it(r) && r->calls->can_refuse(r))
        begin_look(r);
    else if (r->yields)
        yield(r);
    else if (sees_progress(r))
        begin_look(r);
    else
        prepare(r);
}

/* --- Offers ----------------------------------------------------------------------------------- */

/* The near voters have answered, or take too long. Their rows may be outdated, so a verdict that
 * writes nothing does not count: nobody would check it. */
static void near_prepared(struct round *r)
{
    uint32_t near = r->near, far = r->yes && !r->is_opposed ? r->calls->far_voters(r) : 0;
    struct bytes mutation = BYTES_NULL;
    ensure(r->step == AT_PREPARE && r->mine_count == 0 && !r->is_read);
    r->near = 0;
    err_t err = far ? r->calls->judge(r, &mutation) : OK;
    if (err == ERR_BUSY) {
        prepare(r);
    } else if (err != OK || mutation.n == 0) {
        ask_more(r, voters_behind_near(r->voters, r->first, near, r->yes));
    } else {
        r->is_judged = true;
        r->takers = r->yes | far;
        r->proposal = proposal_behind(&r->base);
        add_own(r, mutation);
        begin_accept(r);
        ask_first(r, ROUND_OFFER, far);
    }
}

/* The offer still counts as proposed, and its ballot is not used again. */
static void offer_failed(struct round *r)
{
    r->first = 0;
    if (r->is_opposed)
        give_up(r);
    else
        prepare(r);
}

static void offer_answered(struct round *r)
{
    if (r->calls->is_majority(r, r->yes))
        decided(r);
    else if (!r->calls->is_majority(r, r->takers & ~r->no))
        offer_failed(r);
    else
        ask_more(r, voters_behind_deputies(r->takers, r->asked, r->yes));
}

/* --- Answers ---------------------------------------------------------------------------------- */

static void take_reply_of_voter(struct round *r, uint32_t voter, const struct round_reply *a)
{
    r->commits[voter] = a->committed.ballot;
    r->promised = ballot_max(r->promised, a->promised);
    if (ballot_compare(a->bound, r->bound) < 0)
        r->bound = a->bound;
    if (ballot_compare(a->committed.ballot, r->base.ballot) > 0)
        r->base = a->committed;
    if (ballot_compare(a->accepted.ballot, r->open.ballot) > 0)
        r->open = a->accepted;
    if (ballot_compare(r->open.ballot, r->base.ballot) <= 0)
        r->open = (struct proposal){0};
}

static void go_on(struct round *r)
{
    r->waits = false;
    switch (r->step) {
    case AT_LOOK: looked(r); return;
    case AT_PREPARE: prepared(r); return;
    case AT_ACCEPT: decided(r); return;
    case AT_COMMIT: committed(r); return;
    case AT_AGAIN: return;
    }
}

static bool may_be_refused(const struct round *r)
{
    return r->outcome == ROUND_GOES_ON && (r->step == AT_PREPARE || r->step == AT_ACCEPT);
}

/* True if a majority has answered, or a refusal has left the decision to voters that may be
 * hanging. */
static bool waits_for_all(const struct round *r)
{
    if (r->waits)
        return r->outcome == ROUND_GOES_ON;
    return may_be_refused(r) && r->is_opposed && r->no && r->asked == r->voters;
}

bool round_can_widen(const struct round *r)
{
    return waits_for_all(r) || (may_be_refused(r) && (r->takers || (r->voters & ~r->asked)));
}

enum round_patience round_patience(const struct round *r)
{
    if (r->near || r->takers)
        return r->near ? WAITS_FOR_NEAR : WAITS_FOR_DEPUTIES;
    return waits_for_all(r) ? WAITS_FOR_ALL : WAITS_FOR_MAJORITY;
}

void round_widen(struct round *r)
{
    if (!round_can_widen(r))
        return;
    if (r->near) {
        near_prepared(r);
    } else if (r->takers) {
        offer_failed(r);
    } else if (r->waits) {
        r->is_late = true;
        go_on(r);
    } else if (waits_for_all(r)) {
        give_up(r);
    } else {
        ask_others(r);
    }
}

void round_answer(struct round *r, uint32_t attempt, uint32_t voter, const struct round_reply *a)
{
    ensure(voter < ROUND_VOTERS_MAX && attempt <= r->attempt);
    uint32_t bit = UINT32_C(1) << voter;
    if (attempt != r->attempt || r->outcome != ROUND_GOES_ON || ((r->yes | r->no) & bit))
        return;
    ensure(r->step != AT_AGAIN && (r->asked & bit));
    if (a && (a->refused || r->step == AT_LOOK))
        r->highest = ballot_max(r->highest, a->bound);
    if (a == NULL || a->refused) {
        r->is_opposed |= a != NULL;
        r->is_claimed |= a && a->is_claimed;
        r->no |= bit;
    } else {
        r->yes |= bit;
        if (r->step == AT_LOOK || r->step == AT_PREPARE)
            take_reply_of_voter(r, voter, a);
    }
    if (r->near) {
        if ((r->yes | r->no) == r->near)
            near_prepared(r);
        return;
    }
    if (r->takers) {
        offer_answered(r);
        return;
    }
    if (r->waits && !r->no && r->yes != r->everybody)
        return;
    bool to_level = r->step == AT_COMMIT && r->is_own;
    bool (*enough)(const struct round *, uint32_t) =
        to_level ? r->calls->is_written : r->calls->is_majority;
    if (enough(r, r->yes))
        go_on(r);
    else if (!enough(r, (r->step == AT_COMMIT ? r->replicas : r->voters) & ~r->no))
        give_up(r);
    else if (r->no && may_be_refused(r))
        ask_others(r);
}

void round_end(struct round *r)
{
    if (r->outcome != ROUND_GOES_ON)
        return;
    r->outcome = r->is_decided ? ROUND_COMMIT_LATE : r->mine_count ? ROUND_UNKNOWN : ROUND_NOT_DONE;
}
