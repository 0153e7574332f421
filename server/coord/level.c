/* Consistency levels: see replicas.h. satisfies() decides which replicas are enough, whatever is
 * asked. Sources: Cassandra's ConsistencyLevel.blockFor, ReplicaPlans.assureSufficientLiveReplicas,
 * and its three write response handlers. */
#include "cql/data/consistency.h"
#include "server/coord/coord.h"
#include "server/coord/outcome.h"

/* Of QUORUM: each replica has as many as its datacenter is given. */
static int32_t votes_total(const struct replication *r)
{
    int32_t total = 0;
    for (size_t i = 0; i < r->dcs_count; i++)
        total += r->dcs[i].factor * (1 + r->dcs[i].extra_votes);
    return total;
}

static int32_t factor_total(const struct replication *r)
{
    if (r->class == REPLICATION_LOCAL)
        return 1;
    if (r->class == REPLICATION_SIMPLE)
        return r->factor;
    int32_t total = 0;
    for (size_t i = 0; i < r->dcs_count; i++)
        total += r->dcs[i].factor;
    return total;
}

static int32_t factor_local(const struct replication *r, struct bytes local_dc)
{
    return r->class == REPLICATION_NETWORK_TOPOLOGY ? replication_factor_of_dc(r, local_dc)
                                                    : factor_total(r);
}

bool level_is_local(uint16_t cl)
{
    return cl == CL_LOCAL_ONE || cl == CL_LOCAL_QUORUM || cl == CL_LOCAL_SERIAL;
}

int32_t level_block_for(uint16_t cl, const struct replication *r, struct bytes local_dc)
{
    switch (cl) {
    case CL_TWO: return 2;
    case CL_THREE: return 3;
    case CL_QUORUM: return (r->votes.count ? votes_total(r) : factor_total(r)) / 2 + 1;
    case CL_SERIAL: return factor_total(r) / 2 + 1;
    case CL_ALL: return factor_total(r);
    case CL_LOCAL_QUORUM:
    case CL_LOCAL_SERIAL: return factor_local(r, local_dc) / 2 + 1;
    case CL_EACH_QUORUM: {
        if (r->class != REPLICATION_NETWORK_TOPOLOGY)
            return factor_total(r) / 2 + 1;
        int32_t sum = 0;
        for (size_t i = 0; i < r->dcs_count; i++)
            sum += r->dcs[i].factor / 2 + 1;
        return sum;
    }
    default: /* ANY, ONE, LOCAL_ONE, NODE_LOCAL */ return 1;
    }
}

bool level_needs_several(uint16_t cl, const struct replication *r, struct bytes local_dc)
{
    return cl == CL_QUORUM ? !replication_has_lone_quorum(r) : level_block_for(cl, r, local_dc) > 1;
}

/* --- The terms of a level --------------------------------------------------------------------- */

/* A level asks some replicas for votes. */
struct term {
    uint32_t voters; /* a bit for each of the replicas whose votes count */
    int32_t needed;
    struct bytes dc; /* whose quorum it is, of EACH_QUORUM; else null */
    /* Where replicas have other votes than one: all of them, and who says so. Else NULL. */
    const struct replicas *all;
    const struct replication *by;
};

/* Where a walk through the terms of a level is: first come those over the replicas before a change,
 * then those over the ones after it, and then the one for a second copy. */
struct terms {
    uint16_t cl;
    const struct replicas *all;
    enum { TERMS_BEFORE, TERMS_AFTER, TERMS_SECOND_COPY } stage;
    size_t next;
};

static bool is_per_dc(uint16_t cl, const struct replication *r)
{
    return cl == CL_EACH_QUORUM && r->class == REPLICATION_NETWORK_TOPOLOGY;
}

static const struct member *member_of(const struct replicas *all, uint16_t replica)
{
    return &all->view->members[all->nodes[replica]];
}

struct bytes replicas_local_dc(const struct replicas *all)
{
    const struct member *self = view_self(all->view);
    if (!bytes_is_null(all->local_dc))
        return all->local_dc;
    return self ? self->dc : BYTES_NULL;
}

static uint32_t in_dc(const struct replicas *all, struct bytes dc)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++)
        set |= (uint32_t)bytes_equal(member_of(all, i)->dc, dc) << i;
    return set;
}

static uint32_t in_local_dc(const struct replicas *all)
{
    uint32_t set = 0;
    if (!bytes_is_null(all->local_dc))
        return in_dc(all, all->local_dc);
    for (uint16_t i = 0; i < all->count; i++)
        set |= (uint32_t)member_of(all, i)->is_local_dc << i;
    return set;
}

static struct term make_term(uint16_t cl, const struct replicas *all, uint32_t voters,
                             const struct replication *r, size_t i)
{
    if (is_per_dc(cl, r))
        return (struct term){.voters = voters & in_dc(all, r->dcs[i].dc),
                             .needed = r->dcs[i].factor / 2 + 1,
                             .dc = r->dcs[i].dc};
    bool is_local = level_is_local(cl);
    struct term t = {.voters = is_local ? voters & in_local_dc(all) : voters,
                     .needed =
                         level_block_for(cl, r, is_local ? replicas_local_dc(all) : BYTES_NULL),
                     .dc = BYTES_NULL,
                     .all = all,
                     .by = cl == CL_QUORUM && r->votes.count ? r : NULL};
    /* All that there are decide on conditional updates, also where the keyspace wants more. */
    int32_t most = __builtin_popcount(t.voters);
    if (level_is_serial(cl) && most > 0 && t.needed > most)
        t.needed = most;
    return t;
}

static bool second_copy_term(uint16_t cl, const struct replicas *all, struct term *out)
{
    if (all->asked == NULL || !level_needs_several(cl, all->asked, replicas_local_dc(all)))
        return false;
    *out = (struct term){.voters = level_voters(cl, all), .needed = 2, .dc = BYTES_NULL};
    return !level_is_serial(cl) || __builtin_popcount(out->voters) > 1;
}

static bool next_term(struct terms *t, struct term *out)
{
    const struct replicas *all = t->all;
    if (t->stage == TERMS_SECOND_COPY)
        return t->next++ == 0 && second_copy_term(t->cl, all, out);
    const struct replication *r = t->stage ? all->next_replication : all->replication;
    if (t->next == (is_per_dc(t->cl, r) ? r->dcs_count : 1)) {
        if (!replicas_are_changing(all))
            return false;
        t->stage++;
        t->next = 0;
        return next_term(t, out);
    }
    *out = make_term(t->cl, all, t->stage ? all->after : all->before, r, t->next++);
    return true;
}

static int32_t extra_votes(uint32_t set, const struct term *t)
{
    int32_t n = 0;
    for (uint16_t i = 0; i < t->all->count; i++)
        for (size_t d = 0; (set >> i & 1) && d < t->by->dcs_count; d++)
            if (bytes_equal(t->by->dcs[d].dc, member_of(t->all, i)->dc))
                n += t->by->dcs[d].extra_votes;
    return n;
}

static int32_t votes(uint32_t set, const struct term *t)
{
    int32_t n = __builtin_popcount(set & t->voters);
    return __builtin_expect(t->by != NULL, 0) ? n + extra_votes(set & t->voters, t) : n;
}

/* Most levels have one term, in which each replica has one vote. */
void level_note(uint16_t cl, struct replicas *all)
{
    struct terms terms = {.cl = cl, .all = all};
    struct term t;
    all->noted.needed = 0;
    if (replicas_are_changing(all) || is_per_dc(cl, all->replication) || !next_term(&terms, &t) ||
        t.by)
        return;
    all->noted.cl = cl;
    all->noted.needed = t.needed;
    all->noted.voters = t.voters;
}

static bool is_noted(uint16_t cl, const struct replicas *all)
{
    return all->noted.needed > 0 && all->noted.cl == cl;
}

/* True if enough voters are in the set: mostly one or two, so that counting them all takes
 * longer. */
static bool has_noted(const struct replicas *all, uint32_t set)
{
    int32_t missing = all->noted.needed;
    for (set &= all->noted.voters; set && missing; set &= set - 1)
        missing--;
    return missing == 0;
}

/* True if the set of replicas satisfies the level. Else *missing, which may be NULL, becomes the
 * first term that it does not. */
static bool satisfies(uint16_t cl, const struct replicas *all, uint32_t set, struct term *missing)
{
    struct term t;
    if (is_noted(cl, all) && has_noted(all, set))
        return true;
    if (is_noted(cl, all) && missing == NULL)
        return false;
    for (struct terms terms = {.cl = cl, .all = all}; next_term(&terms, &t);) {
        if (votes(set, &t) >= t.needed)
            continue;
        if (missing)
            *missing = t;
        return false;
    }
    return true;
}

/* --- What is asked of it ---------------------------------------------------------------------- */

bool level_reached(uint16_t cl, const struct replicas *all, uint32_t acked, bool hinted)
{
    return (cl == CL_ANY && hinted) || satisfies(cl, all, acked, NULL);
}

bool level_is_possible(uint16_t cl, const struct replicas *all, uint32_t failed)
{
    return satisfies(cl, all, ~failed, NULL);
}

bool level_awaits_view(uint16_t cl, const struct replicas *all, uint32_t failed, const err_t *errs)
{
    struct replicas old = *all, new = *all;
    uint32_t refused = 0;
    if (!replicas_are_changing(all))
        return false;
    for (uint16_t i = 0; i < all->count; i++)
        if ((failed >> i & 1) && errs[i] != OK && !outcome_is_silence(errs[i]))
            refused |= UINT32_C(1) << i;
    old.after = old.before;
    old.next_replication = old.replication;
    new.before = new.after;
    new.replication = new.next_replication;
    return satisfies(cl, all, ~refused, NULL) &&
           (satisfies(cl, &old, ~failed, NULL) || satisfies(cl, &new, ~failed, NULL));
}

bool level_lacks(uint16_t cl, const struct replicas *all, uint32_t acked, uint16_t replica)
{
    struct term t;
    if (is_noted(cl, all))
        return (all->noted.voters >> replica & 1) && !has_noted(all, acked);
    for (struct terms terms = {.cl = cl, .all = all}; next_term(&terms, &t);)
        if ((t.voters >> replica & 1) && votes(acked, &t) < t.needed)
            return true;
    return false;
}

/* A write is in the answer if the replicas that were not used cannot have satisfied its level
 * without the others. What was written before a change of the range has satisfied it by the old
 * replicas alone, and what is written during it by these, too. With votes a quorum is no number of
 * replicas. */
uint16_t level_contained(const struct replicas *all, uint32_t used)
{
    static const uint16_t levels[] = {CL_ONE,          CL_TWO,         CL_THREE, CL_QUORUM,
                                      CL_LOCAL_QUORUM, CL_EACH_QUORUM, CL_ALL};
    enum { COUNT = sizeof levels / sizeof *levels };
    const struct replication *r = all->replication;
    struct replicas old = *all;
    size_t i = 0;
    old.after = old.before;
    old.next_replication = r;
    while (i < COUNT && (used == 0 || level_is_possible(levels[i], &old, used)))
        i++;
    if (i == COUNT)
        return CL_ANY;
    if (levels[i] != CL_TWO && levels[i] != CL_THREE)
        return levels[i];
    int32_t count = level_block_for(levels[i], r, BYTES_NULL);
    if (r->votes.count ? !level_is_possible(CL_QUORUM, &old, used)
                       : level_block_for(CL_QUORUM, r, BYTES_NULL) == count)
        return CL_QUORUM;
    return level_block_for(CL_ALL, r, BYTES_NULL) == count ? CL_ALL : levels[i];
}

void level_count(uint16_t cl, const struct replicas *all, uint32_t acked, int32_t *required,
                 int32_t *received)
{
    struct terms terms = {.cl = cl, .all = all};
    struct term t;
    unsigned stage = TERMS_BEFORE;
    bool is_short = false;
    *required = *received = 0;
    while (next_term(&terms, &t)) {
        if (terms.stage != stage) {
            if (is_short || (terms.stage == TERMS_SECOND_COPY && *required >= t.needed))
                return;
            *required = *received = 0;
        }
        stage = terms.stage;
        int32_t n = votes(acked, &t);
        is_short = is_short || n < t.needed;
        *required += t.needed;
        *received += bytes_is_null(t.dc) || n < t.needed ? n : t.needed;
    }
}

int32_t level_votes(uint16_t cl, const struct replicas *all, uint32_t set)
{
    struct terms terms = {.cl = cl, .all = all};
    struct term t;
    return next_term(&terms, &t) ? votes(set, &t) : 0;
}

uint32_t level_voters(uint16_t cl, const struct replicas *all)
{
    return level_is_local(cl) ? in_local_dc(all) : replicas_all(all);
}

bool replicas_may_lack(const struct replicas *all, uint32_t absent)
{
    static const uint16_t levels[] = {CL_QUORUM, CL_SERIAL, CL_EACH_QUORUM};
    struct term t;
    for (size_t i = 0; i < sizeof levels / sizeof *levels; i++)
        for (struct terms terms = {.cl = levels[i], .all = all}; next_term(&terms, &t);)
            if (votes(absent, &t) >= t.needed)
                return false;
    return true;
}

/* dc is null for all datacenters. */
static bool changes_in(const struct replicas *all, struct bytes dc)
{
    for (uint16_t i = 0; !bytes_is_null(dc) && i < all->count; i++)
        if ((all->before ^ all->after) >> i & 1 &&
            bytes_equal(all->view->members[all->nodes[i]].dc, dc))
            return true;
    return bytes_is_null(dc);
}

bool replicas_can_wait_for(const struct replicas *all, uint32_t some)
{
    static const uint16_t levels[] = {CL_QUORUM, CL_SERIAL, CL_EACH_QUORUM};
    struct replicas is = *all;
    struct term t;
    is.before = is.after;
    is.replication = is.next_replication;
    for (size_t i = 0; i < sizeof levels / sizeof *levels; i++)
        for (struct terms terms = {.cl = levels[i], .all = &is}; next_term(&terms, &t);)
            if (votes(is.after, &t) >= t.needed && votes(is.after & ~some, &t) < t.needed &&
                changes_in(all, t.dc))
                return false;
    return true;
}

/* --- Before anything is sent ------------------------------------------------------------------ */

/* Whether the level is for a read, or a write, at all. */
static err_t check_kind(uint16_t cl, bool write, struct fail *fail)
{
    if (cl >= CL_COUNT)
        return fail_set(fail, ERR_PROTOCOL, "Unknown code %u for a consistency level", cl);
    if (cl == CL_ANY && !write)
        return fail_set(fail, ERR_INVALID, "ANY ConsistencyLevel is only supported for writes");
    if (write && level_is_serial(cl))
        return fail_set(fail, ERR_INVALID,
                        "You must use conditional updates for serializable writes");
    if (cl == CL_NODE_LOCAL)
        return fail_set(fail, ERR_INVALID,
                        "NODE_LOCAL consistency level is highly dangerous and should be used only "
                        "for debugging purposes");
    return OK;
}

err_t level_check(uint16_t cl, const struct replicas *all, uint32_t up, bool write,
                  struct fail *fail)
{
    struct term missing;
    TRY(check_kind(cl, write, fail));
    /* Of ANY a hint will do, and this node is alive. */
    if (cl == CL_ANY || satisfies(cl, all, up, &missing))
        return OK;
    return outcome_unavailable(cl, all->ks, missing.dc, missing.needed, votes(up, &missing), fail);
}

/* --- A node that is alone: the same without looking at replicas ------------------------------- */

err_t coord_check(uint16_t cl, const struct keyspace *ks, const struct topology *t, bool write,
                  struct fail *fail)
{
    TRY(check_kind(cl, write, fail));
    if (ks->is_access) /* every node has all of it */
        return OK;
    const struct replication *r = &ks->replication;
    int32_t here = factor_local(r, t->local_dc) > 0 ? 1 : 0;
    for (size_t i = 0; cl == CL_QUORUM && i < r->dcs_count; i++)
        if (bytes_equal(r->dcs[i].dc, t->local_dc))
            here += r->dcs[i].extra_votes;
    for (size_t i = 0; is_per_dc(cl, r) && i < r->dcs_count; i++) {
        int32_t needed = r->dcs[i].factor / 2 + 1;
        int32_t present = bytes_equal(r->dcs[i].dc, t->local_dc) ? here : 0;
        if (present < needed)
            return outcome_unavailable(cl, ks, r->dcs[i].dc, needed, present, fail);
    }
    if (write && ks->spares_epoch && level_needs_several(cl, &ks->asked, t->local_dc))
        return outcome_unavailable(cl, ks, BYTES_NULL, 2, here > 0, fail);
    int32_t needed = level_block_for(cl, r, t->local_dc);
    if (is_per_dc(cl, r) || here >= needed || (here && level_is_serial(cl)))
        return OK;
    return outcome_unavailable(cl, ks, BYTES_NULL, needed, here, fail);
}
