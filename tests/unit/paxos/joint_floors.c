// Floors in the world of joint_world.h: what settler.c and a repair session do. Each replica takes
// its steps at a time of its own. A floor may be any number, also one far ahead of all clocks, and
// may reach a replica after any delay, or never.
#include "tests/unit/paxos/joint_world_priv.h"

// Takes what the other replicas have of the rows that the mutation writes.
static void copy_rows(struct joint_world *w, uint32_t part, struct replica *v,
                      struct bytes mutation)
{
    for (uint32_t set = replicas_by(w, part, w->floors[part].epoch); set; set &= set - 1) {
        const struct rows *theirs = &w->replicas[part][__builtin_ctz(set)].rows;
        for (size_t i = 0; i < mutation.n; i += 2)
            if (theirs->at[mutation.p[i] % OPS] == mutation.p[i + 1])
                replica_write(w, part, v, bytes_of(mutation.p + i, 2));
    }
}

// Returns true if the replica has nothing unfinished that holds up this floor.
static bool replica_settle(struct joint_world *w, uint32_t part, struct replica *v,
                           int64_t floor_us, struct unsettled *out)
{
    *out = (struct unsettled){0};
    struct round_state s = replica_state(w, v);
    const struct proposal *open = round_state_unsettled(&s, floor_us);
    if (open && open->ballot.us > floor_us && IS_PLANTED(w, NEWER_LEFT))
        open = NULL;
    if (open && proposal_is_intent(open) && !IS_PLANTED(w, INTENT_LEFT)) {
        *out = (struct unsettled){intent_id(open), open->parts};
        return false;
    }
    if (open && !proposal_is_intent(open) && !is_dropped(w, part) && !IS_PLANTED(w, OPEN_LEFT))
        return false;
    if (!decision_is_below_floor(&s.committed, floor_us) ||
        (s.committed.ballot.us > floor_us && IS_PLANTED(w, LATE_LEFT)) || IS_PLANTED(w, UNWRITTEN))
        return true;
    if (!(w->fast_clocks >> (v - w->replicas[part]) & 1))
        replica_write_decision(w, part, v, &s.committed);
    else if (!IS_PLANTED(w, OLD_LEFT))
        copy_rows(w, part, v, s.committed.mutation);
    return true;
}

void replica_erase(struct joint_world *w, struct replica *v)
{
    struct round_state *s = &v->state;
    int64_t floor_us = v->limits.floor_us;
    uint32_t kept = 0;
    w->erased += s->committed.ballot.us && s->committed.ballot.us <= floor_us;
    if (s->promised.us <= floor_us)
        s->promised = (struct ballot){0};
    if (s->accepted.ballot.us <= floor_us)
        s->accepted = (struct proposal){0};
    if (s->committed.ballot.us <= floor_us)
        s->committed = (struct proposal){0};
    for (uint32_t i = 0; i < v->witnesses_count; i++) {
        const struct witness *x = &v->witnesses[i];
        if (x->id.us > floor_us || !(x->is_deleted || IS_PLANTED(w, WITNESS_ERASED)))
            v->witnesses[kept++] = *x;
    }
    v->witnesses_count = kept;
}

bool replica_rebuild(struct joint_world *w, uint32_t part, uint32_t voter)
{
    struct replica *all = w->replicas[part], *v = &all[voter];
    uint32_t set = replicas_by(w, part, w->epoch), others = set & ~(1u << voter);
    if (w->epoch == 1 || w->is_local || others == set || others == 0)
        return false;
    replica_lose_power(w, v);
    *v = (struct replica){.epoch = v->epoch, .state.promised = v->state.promised};
    for (; others; others &= others - 1)
        replica_repair(w, part, v, &all[__builtin_ctz(others)], true);
    if (IS_PLANTED(w, FLOOR_LOST))
        v->limits = (struct round_limits){0};
    // It no longer knows the session, which fails at its next request.
    struct floor_session *f = &w->floors[part];
    enum floor_step last = IS_PLANTED(w, LOSS_UNSEEN) ? STEP_SETTLE : STEP_CONFIRM;
    if (f->step + (f->done >> voter & 1) <= last)
        f->floor_us = 0;
    return true;
}

static void begin_session(struct joint_world *w, uint32_t part, int64_t clock_us)
{
    struct floor_session *f = &w->floors[part];
    f->epoch = chance(w, 800) ? w->epoch : draw(w, w->epoch + 1);
    f->step = STEP_FENCE;
    f->done = 0;
    f->merged = (struct replica){0};
    f->floor_us = clock_us - draw(w, 6) + (chance(w, 200) ? draw(w, 40) : 0);
    if (part == 0 && f->epoch == 1)
        f->epoch = 0; // only the old replicas take part, and refuse if they know of the move
}

static bool are_enough(const struct joint_world *w, uint32_t part, uint32_t voters)
{
    uint32_t epoch = w->floors[part].epoch;
    return IS_PLANTED(w, SOME_SETTLE) ? is_majority_by(w, part, epoch, voters)
                                      : voters == replicas_by(w, part, epoch);
}

bool floors_ask(struct joint_world *w, uint32_t part, uint32_t voter, struct unsettled *out)
{
    struct floor_session *f = &w->floors[part];
    struct replica *v = &w->replicas[part][voter];
    uint32_t set = replicas_by(w, part, f->epoch), bit = 1u << voter;
    if (f->floor_us == 0 || !(set & bit) || (f->done & bit))
        return false;
    if (part == 0 && v->epoch > f->epoch && !IS_PLANTED(w, RISES_IN_MOVE)) {
        f->floor_us = 0;
        return false;
    }
    if (f->step == STEP_FENCE && f->floor_us > v->limits.fence_us)
        v->limits.fence_us = f->floor_us;
    if (f->step == STEP_READ)
        replica_copy_votes(&f->merged, v);
    if (f->step == STEP_WRITE && !IS_PLANTED(w, VOTES_DIFFER))
        replica_copy_votes(v, &f->merged);
    if (f->step == STEP_SETTLE && !replica_settle(w, part, v, f->floor_us, out))
        return true;
    f->done |= bit;
    if (!are_enough(w, part, f->done))
        return false;
    f->done = 0;
    if (++f->step < STEP_END)
        return false;
    for (; set; set &= set - 1)
        f->sent_us[__builtin_ctz(set)] = f->floor_us;
    f->floor_us = 0;
    return false;
}

// Reads the votes of a replica, or writes those that were read. Like any write, that is refused if
// it was planned with an older ring.
static void repair_votes(struct joint_world *w, uint32_t part, uint32_t voter)
{
    struct replica *v = &w->replicas[part][voter], *copied = &w->floors[part].copied;
    if (chance(w, 300) && (replicas_by(w, part, w->epoch) >> voter & 1)) {
        *copied = *v;
        copied->epoch = w->epoch;
    } else if (copied->epoch >= v->epoch && (replicas_by(w, part, copied->epoch) >> voter & 1)) {
        // A new replica has got the floors at the beginning of that session.
        if (!(w->sets[part] >> voter & 1) && copied->limits.floor_us > v->limits.floor_us)
            v->limits.floor_us = copied->limits.floor_us;
        replica_copy_votes(v, copied);
    }
}

// Purges follow the floor that all replicas have, and stand still during a move.
static void purge(struct joint_world *w, uint32_t part, const struct replica *v, int64_t clock_us)
{
    int64_t us = v->limits.floor_us;
    for (uint32_t set = replicas_by(w, part, w->epoch); set; set &= set - 1) {
        int64_t floor_us = w->replicas[part][__builtin_ctz(set)].limits.floor_us;
        us = floor_us < us && !IS_PLANTED(w, PURGES_ALONE) ? floor_us : us;
    }
    us = (IS_PLANTED(w, PURGES_BY_CLOCK) ? clock_us - 20 : us) - LATE_US;
    if (w->epoch != 1 && us > w->purged_us[part])
        w->purged_us[part] = us;
}

bool floors_step(struct joint_world *w, uint32_t part, int64_t clock_us, struct unsettled *out)
{
    struct floor_session *f = &w->floors[part];
    uint32_t voter = draw(w, VOTERS), what = draw(w, 100);
    struct replica *v = &w->replicas[part][voter];
    if (v->is_down)
        return false;
    purge(w, part, v, clock_us);
    if (what < 5)
        f->sent_us[voter] = 0;
    else if (what < 15 && f->sent_us[voter] > v->limits.floor_us)
        v->limits.floor_us = f->sent_us[voter];
    else if (what < 30)
        replica_erase(w, v);
    else if (what < 36)
        repair_votes(w, part, voter);
    else if (f->floor_us)
        return floors_ask(w, part, voter, out);
    else if (what < 45)
        begin_session(w, part, clock_us);
    return false;
}
