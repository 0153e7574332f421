// The replicas of the world: what voter.c does, on lists in memory.
#include "tests/unit/paxos/joint_world_priv.h"

uint32_t rows_length(const struct rows *r)
{
    uint32_t n = OPS;
    while (n && r->at[n - 1] == 0)
        n--;
    return n;
}

void rows_add(struct rows *r, struct bytes mutation)
{
    for (size_t i = 0; i < mutation.n; i += 2)
        r->at[mutation.p[i] % OPS] = mutation.p[i + 1];
}

void rows_merge(struct rows *r, const struct rows *other)
{
    for (uint32_t i = 0; i < OPS; i++)
        r->at[i] = r->at[i] ? r->at[i] : other->at[i];
}

void proposal_forget_older(struct proposal *p)
{
    if (p->chosen_count == 0)
        return;
    struct ballot last = p->chosen[p->chosen_count - 1];
    for (p->chosen_count = 0; p->chosen_count < CHOSEN_MAX;)
        p->chosen[p->chosen_count++] = last;
}

// --- Who counts ----------------------------------------------------------------------------------

static void sets_by(const struct joint_world *w, uint32_t part, uint32_t epoch, uint32_t *before,
                    uint32_t *after)
{
    *before = *after = w->sets[part];
    if (part == 0 && epoch > 0)
        *after = w->next;
    if (epoch == 2 || IS_PLANTED(w, ONE_MAJORITY))
        *before = *after;
}

uint32_t replicas_by(const struct joint_world *w, uint32_t part, uint32_t epoch)
{
    uint32_t before, after;
    sets_by(w, part, epoch, &before, &after);
    return before | after;
}

bool is_majority_by(const struct joint_world *w, uint32_t part, uint32_t epoch, uint32_t voters)
{
    uint32_t before, after;
    if (w->is_local)
        return voters & 1;
    sets_by(w, part, epoch, &before, &after);
    return 2 * __builtin_popcount(voters & before) > __builtin_popcount(before) &&
           2 * __builtin_popcount(voters & after) > __builtin_popcount(after);
}

// --- Writing -------------------------------------------------------------------------------------

void replica_write(struct joint_world *w, uint32_t part, struct replica *v, struct bytes mutation)
{
    if (is_dropped(w, part))
        return;
    for (size_t i = 0; i < mutation.n; i += 2) {
        uint8_t there = w->written[part].at[mutation.p[i] % OPS];
        if (there && there != mutation.p[i + 1])
            break_promise(w, "two were written in one place of a list");
    }
    rows_add(&w->written[part], mutation);
    rows_add(&v->rows, mutation);
}

void mutation_note_birth(struct joint_world *w, struct bytes mutation, int64_t us)
{
    struct birth *b = arena_new(&w->arena, struct birth);
    *b = (struct birth){w->births, mutation.p, us};
    w->births = b;
}

int64_t mutation_birth_us(const struct joint_world *w, struct bytes mutation)
{
    for (const struct birth *b = w->births; b && mutation.n; b = b->next)
        if (b->mutation == mutation.p)
            return b->us;
    return INT64_MAX;
}

void replica_write_decision(struct joint_world *w, uint32_t part, struct replica *v,
                            const struct proposal *p)
{
    int64_t made_us = IS_PLANTED(w, OLD_FINISHED) ? p->ballot.us : proposal_origin_us(p);
    if (made_us <= w->purged_before_us || is_dropped(w, part) ||
        (decision_is_below_floor(p, v->limits.floor_us) && !IS_PLANTED(w, SETTLED_WRITTEN)))
        return;
    int64_t birth_us = mutation_birth_us(w, p->mutation);
    // A former replica discards its rows before it gets the range again.
    bool is_replica = replicas_by(w, part, w->epoch) >> (v - w->replicas[part]) & 1;
    if ((is_replica && birth_us <= w->purged_us[part]) || birth_us <= w->purged_before_us)
        break_promise(w, "a write arrives after its tombstone may have been purged");
    replica_write(w, part, v, p->mutation);
}

static struct witness *witness_of(struct replica *v, struct ballot id)
{
    for (uint32_t i = 0; i < v->witnesses_count; i++)
        if (ballot_compare(v->witnesses[i].id, id) == 0)
            return &v->witnesses[i];
    return NULL;
}

static void put_witness(struct replica *v, struct witness x)
{
    struct witness *there = witness_of(v, x.id);
    if (there)
        there->is_deleted |= x.is_deleted;
    else if (v->witnesses_count < WITNESSES)
        v->witnesses[v->witnesses_count++] = x;
}

void replica_lose_power(struct joint_world *w, struct replica *v)
{
    struct ballot floor = {round_state_bound(&v->state).us + draw(w, 3), UINT64_MAX};
    v->state.promised = IS_PLANTED(w, PROMISE_FORGOTTEN) ? (struct ballot){0} : floor;
    v->state.refused = (struct ballot){0};
    if (IS_PLANTED(w, FENCE_FORGOTTEN))
        v->limits.fence_us = 0;
}

// The rows come first. Returns false if the power has failed behind them.
static bool write_decided(struct joint_world *w, uint32_t part, struct replica *v,
                          const struct proposal *p)
{
    replica_write_decision(w, part, v, p);
    if (w->tears && chance(w, w->tears)) {
        if (IS_PLANTED(w, TORN_COMMIT))
            round_state_commit(&v->state, p);
        replica_lose_power(w, v);
        return false;
    }
    if (proposal_is_intent(p) && !IS_PLANTED(w, NO_WITNESS))
        put_witness(v, (struct witness){intent_id(p), p->parts, false});
    return true;
}

// --- Questions -----------------------------------------------------------------------------------

struct round_state replica_state(const struct joint_world *w, const struct replica *v)
{
    struct round_state s = v->state;
    struct round_limits limits = v->limits;
    limits.fence_us *= !IS_PLANTED(w, NO_FENCE);
    limits.floor_us *= !IS_PLANTED(w, FLOOR_UNTOLD);
    limits.limits_purges = limits.floor_us && !IS_PLANTED(w, SETTLED_TOLD);
    round_state_limit(&s, limits);
    if (IS_PLANTED(w, FLOOR_REMEMBERS) && s.committed.ballot.proposer == PROPOSER_NOBODY)
        s.committed.chosen_count = 0;
    return s;
}

static void tell_state(struct joint_world *w, const struct mail *m, struct replica *v,
                       struct round_reply *r)
{
    struct round_state s = replica_state(w, v);
    const struct proposal *open = round_state_open(&s);
    const struct witness *witness = witness_of(v, m->about);
    replica_write_decision(w, m->part, v, &s.committed); // repair may have brought it
    r->promised = s.promised;
    r->committed = s.committed;
    if (open)
        r->accepted = *open;
    if (m->what == ROUND_LOOK) {
        v->state.refused = ballot_max(v->state.refused, m->ballot);
        return;
    }
    r->is_witnessed = witness && !witness->is_deleted;
    r->refused = !round_state_promise(&s, m->ballot);
    v->state.promised = s.promised;
}

static bool take_proposal(struct joint_world *w, const struct mail *m, struct replica *v,
                          struct round_reply *r)
{
    struct round_state next = replica_state(w, v);
    struct ballot committed = next.committed.ballot;
    replica_write_decision(w, m->part, v, &next.committed);
    r->refused = !round_state_accept(&next, m->proposal, m->base);
    if (r->refused)
        return true;
    bool takes_base = ballot_compare(next.committed.ballot, committed) != 0;
    if (takes_base && !write_decided(w, m->part, v, m->base))
        return false;
    if (IS_PLANTED(w, WRITTEN_AT_ONCE) && proposal_is_intent(m->proposal))
        replica_write(w, m->part, v, m->proposal->mutation);
    v->state.accepted = next.accepted;
    if (takes_base)
        v->state.committed = next.committed;
    return true;
}

bool replica_serve(struct joint_world *w, const struct mail *m, struct round_reply *r)
{
    struct replica *v = &w->replicas[m->part][m->voter];
    if (v->is_down || (is_dropped(w, m->part) &&
                       (m->wants_rows || w->last == KEYSPACE_DROPPED || IS_PLANTED(w, VOTES_GO))))
        return false;
    if (m->part == 0 && m->epoch < v->epoch && !IS_PLANTED(w, OLD_VIEWS))
        return false;
    v->epoch = m->epoch > v->epoch ? m->epoch : v->epoch;
    if (m->what == ROUND_LOOK || m->what == ROUND_PREPARE) {
        tell_state(w, m, v, r);
    } else if (m->what == ROUND_FORGET) {
        put_witness(v, (struct witness){m->about, BYTES_NULL, true});
    } else if (m->what == ROUND_ACCEPT) {
        if (!take_proposal(w, m, v, r))
            return false;
    } else {
        if (!write_decided(w, m->part, v, m->proposal))
            return false;
        round_state_commit(&v->state, m->proposal);
    }
    struct round_state s = replica_state(w, v);
    r->bound = round_state_bound(&s);
    return true;
}

struct replica *replica_alone(struct joint_world *w, uint32_t part)
{
    uint32_t set = replicas_by(w, part, w->epoch), voter = (uint32_t)__builtin_ctz(set);
    struct replica *v = &w->replicas[part][voter];
    struct round_state s = replica_state(w, v);
    const struct proposal *open = round_state_open(&s);
    if (set != 1u << voter || v->is_down || is_dropped(w, part))
        return NULL;
    v->epoch = w->epoch;
    replica_write_decision(w, part, v, &s.committed);
    if (open && proposal_is_intent(open))
        return IS_PLANTED(w, ALONE_OVERTAKES) ? v : NULL;
    if (open) {
        struct proposal closing = proposal_behind(open);
        replica_write_decision(w, part, v, open);
        closing.ballot = (struct ballot){round_state_bound(&s).us + 1, prng_u64(&w->random)};
        round_state_commit(&v->state, &closing);
    } else if (ballot_compare(v->state.promised, v->state.committed.ballot) > 0 &&
               !IS_PLANTED(w, ALONE_KEEPS_PROMISE)) {
        v->state.promised.proposer = UINT64_MAX;
    }
    return v;
}

// --- Repairs and moves ---------------------------------------------------------------------------

// Promises are in memory, and stay where they are.
void replica_repair(struct joint_world *w, uint32_t part, struct replica *to,
                    const struct replica *from, bool with_votes)
{
    if (!is_dropped(w, part))
        rows_merge(&to->rows, &from->rows);
    if (!with_votes)
        return;
    replica_copy_votes(to, from);
    if (from->limits.floor_us > to->limits.floor_us && !IS_PLANTED(w, FLOOR_STAYS))
        to->limits.floor_us = from->limits.floor_us;
    if (from->limits.fence_us > to->limits.fence_us && !IS_PLANTED(w, FENCE_STAYS))
        to->limits.fence_us = from->limits.fence_us;
}

void replica_copy_votes(struct replica *to, const struct replica *from)
{
    if (ballot_compare(from->state.accepted.ballot, to->state.accepted.ballot) > 0)
        to->state.accepted = from->state.accepted;
    round_state_commit(&to->state, &from->state.committed);
    for (uint32_t i = 0; i < from->witnesses_count; i++)
        put_witness(to, from->witnesses[i]);
}

void replicas_move(struct joint_world *w, bool *is_copied)
{
    struct replica *all = w->replicas[0];
    uint32_t up = 0, both = w->sets[0] | w->next;
    if (w->epoch == 0 || *is_copied) {
        w->epoch += w->epoch < 2;
        return;
    }
    for (uint32_t i = 0; i < VOTERS; i++)
        up |= (uint32_t)!all[i].is_down << i & both;
    if ((w->next & ~up) ||
        2 * __builtin_popcount(up & w->sets[0]) <= __builtin_popcount(w->sets[0]))
        return;
    for (uint32_t i = 0; i < VOTERS * VOTERS; i++) {
        struct replica *to = &all[i / VOTERS], *from = &all[i % VOTERS];
        if ((up >> i / VOTERS & 1) && (up >> i % VOTERS & 1)) {
            to->epoch = 1;
            replica_repair(w, 0, to, from, !IS_PLANTED(w, MOVED_VOTES));
        }
    }
    *is_copied = true;
}

bool replica_leftover(const struct replica *v, struct ballot *id, struct bytes *parts)
{
    const struct proposal *open = round_state_open(&v->state);
    if (open && proposal_is_intent(open) && open->ballot.us > v->limits.floor_us) {
        *id = intent_id(open);
        *parts = open->parts;
        return true;
    }
    for (uint32_t i = 0; i < v->witnesses_count; i++) {
        *id = v->witnesses[i].id;
        *parts = v->witnesses[i].parts;
        if (!v->witnesses[i].is_deleted)
            return true;
    }
    return false;
}
