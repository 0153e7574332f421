// Offers in the world: datacenters, and deputies that run the real machine (deputy.c).
#include "server/paxos/deputy.h"
#include "tests/unit/paxos/joint_schedule.h"

// A deputy at work. It outlives its proposer, and a doubled offer makes a second one.
struct errand {
    struct mail offer;
    struct deputy deputy;
    uint32_t answered[2]; // the PREPARE, the ACCEPT
    bool has_reported;
};

void offers_draw(struct schedule *s)
{
    static const uint8_t layouts[][VOTERS] = {{0, 1, 2, 3}, {0, 0, 1, 1}, {0, 1, 1, 1}};
    struct joint_world *w = &s->w;
    uint32_t layout = ONE_OF(w, 0, 0, 1, 2);
    s->datacenters = layouts[layout];
    s->offer_steps = ONE_OF(w, 10, 40, 400);
    s->repairs = ONE_OF(w, 0, 30, 30);
    s->ifs = ONE_OF(w, 0, 600, 1000, 1000);
    // Offers need partitions in which nothing is open, so these worlds are calmer.
    s->loss /= 2;
    s->outages /= 4;
    s->moves &= chance(w, 400);
    s->is_forgetful &= chance(w, 400);
    w->parts = 2;
    for (uint32_t i = 0; i < PARTS; i++)
        w->sets[i] = layout ? 15 : 7;
}

static uint32_t datacenter_of(const struct schedule *s, uint32_t voter, uint32_t voters)
{
    uint32_t same = 0;
    for (uint32_t i = 0; i < VOTERS; i++)
        same |= (uint32_t)(s->datacenters[i] == s->datacenters[voter]) << i;
    return same & voters;
}

static uint32_t count_needed(const struct task *t, uint32_t part, uint32_t near, uint32_t voters)
{
    for (uint32_t count = 1; voters; voters &= voters - 1, count++) {
        near |= voters & -voters;
        if (is_majority_by(&t->s->w, part, t->epoch, near))
            return count;
    }
    return 0;
}

// In some cases a link is slow just now, and the proposer gives up meanwhile.
static void post_perhaps_late(struct task *t, struct mail m, uint32_t voters, bool is_late)
{
    uint32_t *slow = &t->s->slow[m.part], usual = *slow;
    *slow = is_late ? 2000 : usual;
    post(t, m, voters);
    *slow = usual;
    if (is_late)
        kill_task(t);
}

// --- Proposers -----------------------------------------------------------------------------------

uint32_t offers_near(struct task *t, uint32_t part, uint32_t voters)
{
    struct joint_world *w = &t->s->w;
    if (t->s->datacenters == NULL || t->attempts || t->s->is_healed || w->is_local ||
        (part == 0 && t->epoch == 1) || !t->joint.leads || t->joint.only_reads)
        return 0;
    uint32_t near = datacenter_of(t->s, t->home, voters);
    // Hints bring the rows of decisions without their votes.
    for (uint32_t i = 0; near && t->s->repairs && i < VOTERS; i++)
        if ((voters >> i & 1) && chance(w, 500))
            replica_repair(w, part, &w->replicas[part][__builtin_ctz(near)], &w->replicas[part][i],
                           false);
    return is_majority_by(w, part, t->epoch, near) || near == voters ? 0 : near;
}

static struct bytes bytes_of_rows(const struct rows *r)
{
    return bytes_of(r->at, sizeof r->at);
}

static struct offer_basis basis_of(struct task *t, uint32_t index)
{
    uint32_t voter = (uint32_t)__builtin_ctz(t->near_yes[index]);
    return (struct offer_basis){
        .decision = t->replies[index][voter]->committed.ballot,
        .rows = arena_dup(&t->s->w.arena, bytes_of_rows(&t->told[index][voter]))};
}

uint32_t offers_far(struct task *t, uint32_t index, uint32_t near, uint32_t voters)
{
    uint32_t far = 0;
    t->near_yes[index] = near;
    struct offer_basis basis = basis_of(t, index);
    for (uint32_t i = 0; i < VOTERS; i++) {
        uint32_t others = datacenter_of(t->s, i, voters);
        if (near >> i & 1) {
            struct round_reply r = *t->replies[index][i];
            if (IS_PLANTED(&t->s->w, NEAR_OPEN_IGNORED))
                r.accepted = (struct proposal){0};
            if (!offer_basis_holds(&basis, &r, bytes_of_rows(&t->told[index][i])))
                return 0;
        } else if (!(others & near) && count_needed(t, t->part_of[index], near, others)) {
            far |= others;
        }
    }
    t->judges_near = far != 0;
    return far;
}

// Nobody waits for the answers.
static void ask_near_at_once(struct task *t, struct mail m)
{
    m.what = ROUND_ACCEPT;
    m.attempt = 0;
    m.errand = NULL;
    post(t, m, t->near_yes[m.index]);
}

void offers_post(struct task *t, struct mail m, uint32_t far)
{
    struct schedule *s = t->s;
    t->offers[m.index] = memcpy(arena_new(&s->w.arena, struct mail), &m, sizeof m);
    t->offered = m.ballot;
    for (uint32_t i = 0; m.index == 0 && i < t->ops_count; i++)
        t->ops[i]->offered_until = s->steps + s->offer_steps;
    for (bool is_late = chance(&s->w, 80); far;) {
        uint32_t deputy = (uint32_t)__builtin_ctz(far), voters = datacenter_of(s, deputy, far);
        struct errand *x = m.errand = arena_new(&s->w.arena, struct errand);
        x->deputy = (struct deputy){.basis = basis_of(t, m.index),
                                    .voters = voters,
                                    .needed = count_needed(t, m.part, t->near_yes[m.index], voters),
                                    .limit = {t->ops[0]->offered_until}};
        if (IS_PLANTED(&s->w, NO_LIMIT))
            x->deputy.limit = MONO_NEVER;
        post_perhaps_late(t, m, 1u << deputy, is_late);
        far &= ~voters;
    }
    s->sums->offers++;
    if (IS_PLANTED(&s->w, NEAR_ACCEPTS_AT_ONCE))
        ask_near_at_once(t, m);
}

static void take_report(const struct mail *m)
{
    struct task *t = m->task;
    const struct deputy *d = &m->errand->deputy;
    const struct round_reply yes = {0}, no = {.refused = true, .bound = d->refusal};
    for (uint32_t i = 0; d->accepted && IS_PLANTED(&t->s->w, OTHER_DEPUTY) && i < PARTS; i++)
        if (t->offers[i] && i != m->index)
            ask_near_at_once(t, *t->offers[i]);
    t->s->sums->offers_accepted += d->accepted != 0;
    for (struct mail each = *m; each.voter < VOTERS; each.voter++)
        if (d->voters >> each.voter & 1)
            take_mail(t, &each,
                      d->accepted >> each.voter & 1 ? &yes
                      : ballot_is_none(d->refusal)  ? NULL
                                                    : &no);
}

// --- Deputies ------------------------------------------------------------------------------------

static struct errand *copy_of(struct schedule *s, const struct errand *x)
{
    return memcpy(arena_new(&s->w.arena, struct errand), x, sizeof *x);
}

static void pass_on(struct errand *x, uint8_t what, uint32_t voters)
{
    struct mail m = x->offer;
    m.what = what;
    m.errand = x;
    if (what == ROUND_LOOK)
        m.ballot = (struct ballot){0};
    post_perhaps_late(m.task, m, voters, what == ROUND_PREPARE && chance(&m.task->s->w, 80));
}

static void take_offer(const struct mail *m)
{
    struct schedule *s = m->task->s;
    struct errand *x = copy_of(s, m->errand);
    x->offer = *m;
    if (x->deputy.limit.us <= s->steps)
        return;
    if (IS_PLANTED(&s->w, LIMIT_ON_ARRIVAL))
        x->deputy.limit = MONO_NEVER;
    pass_on(x, IS_PLANTED(&s->w, DEPUTY_LOOKS) ? ROUND_LOOK : ROUND_PREPARE, x->deputy.voters);
}

static void take_promise(const struct mail *m, struct round_reply *r)
{
    struct joint_world *w = &m->task->s->w;
    struct deputy *d = &m->errand->deputy;
    struct bytes rows = bytes_of_rows(&w->replicas[m->part][m->voter].rows);
    if (r && IS_PLANTED(w, FAR_OPEN_IGNORED))
        r->accepted = (struct proposal){0};
    if (r && IS_PLANTED(w, FAR_DECISION_IGNORED))
        r->committed.ballot = d->basis.decision;
    if (IS_PLANTED(w, FAR_ROWS_IGNORED))
        rows = d->basis.rows;
    struct mono_us now = {m->task->s->steps};
    pass_on(m->errand, ROUND_ACCEPT, deputy_take_promise(d, m->voter, r, rows, now));
}

static void take_answer(const struct mail *m, struct round_reply *r)
{
    struct errand *x = m->errand;
    uint32_t *answered = &x->answered[m->what == ROUND_ACCEPT];
    if (*answered >> m->voter & 1)
        return;
    *answered |= 1u << m->voter;
    if (m->what == ROUND_ACCEPT)
        deputy_take_acceptance(&x->deputy, m->voter, r);
    else
        take_promise(m, r);
    if (x->has_reported || !deputy_can_report(&x->deputy))
        return;
    x->has_reported = true;
    pass_on(copy_of(m->task->s, x), MAIL_REPORT, 1);
}

void offers_deliver(const struct mail *m)
{
    struct round_reply r = {0};
    if (m->what == ROUND_OFFER && !m->is_lost) {
        take_offer(m);
    } else if (m->what == MAIL_REPORT && !m->is_lost) {
        take_report(m);
    } else if (m->what < ROUND_COMMIT) {
        bool is_answered = !m->is_lost && replica_serve(&m->task->s->w, m, &r);
        trace_mail(m, is_answered ? &r : NULL);
        take_answer(m, is_answered ? &r : NULL);
    }
}
