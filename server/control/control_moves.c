/* Changes of membership go on: once a second the first voter that is up looks whether the next step
 * (server/cluster/metadata/change.h) can be taken, and proposes it. All that it goes by is in the
 * log and in gossip, so the next voter can take over at any moment.
 *
 *   waiting ─▶ COPY    somebody who joins, leaves or moves is up, a dead member is to be removed,
 *                      or a keyspace gets another replication; and nobody has to be waited for
 *   COPY ─▶ BOTH       all have copied what they gain, and all that the sync needs are up
 *   BOTH ─▶ DONE       all have made their ranges equal, and who leaves has handed over the rest
 *   BOTH ─▶ COPY       somebody that the sync needs is down for SHORT_US: requests need not wait
 *
 *   COPY ─▶ COPY       some changes wait for a member that others do without: these go on alone;
 *                      or who is waited for is down for long, and can get its ranges later
 *   COPY ─▶ waiting    the plan has waited for long, and at least as long as it had run before
 *
 * Who is passed over gets them by a change CATCH_UP, which begins when it is back. Who is to give
 * up ranges is waited for until it is back or declared dead.
 *
 * Who is away for AWAY_US joins no more: deletions cannot be forgotten until it is decided.
 *
 * A node that leaves lets its clients go when all that stay are done, then hands over its hints and
 * logged batches (handover.h), and only then says that it is done, too. */
#include "server/control/control_priv.h"
#include "server/coord/moves.h"

#include <stdlib.h>

enum {
    APART_US = 5 * 1000 * 1000,
    FAREWELL_US = 2 * 1000 * 1000,
    LOOK_US = 1000 * 1000,
    SHORT_US = 3 * 1000 * 1000,
    PASS_OVER_US = 30 * 1000 * 1000,
    /* Changes are tried on rings of so many tokens together in a turn; the next comes soon. */
    TURN_TOKENS = 8 * 1024,
    TURN_GAP_US = 10 * 1000,
    LONG_US = 60 * 1000 * 1000
};
#define AWAY_US (600ll * 1000 * 1000)
/* More of them would make the log's state too large. */
enum { MISSED_RANGES_MAX = 1 << 16 };

static const struct changes *queue_of(const struct control *c)
{
    return &metadata_current(c->metadata)->changes;
}

static bool is_any(const struct control *c)
{
    return metadata_current(c->metadata) && queue_of(c)->count;
}

static const struct change *own_change(const struct control *c)
{
    return change_of_member(queue_of(c), metadata_self(c->metadata));
}

/* --- What the nodes say ----------------------------------------------------------------------- */

/* This node leaves, and both sets of replicas count. */
static bool is_handing_over(const struct control *c)
{
    const struct change *x = is_any(c) ? own_change(c) : NULL;
    return x && x->kind == CHANGE_LEAVE && x->is_planned && queue_of(c)->step == CHANGE_BOTH;
}

static void announce(struct control *c)
{
    uint64_t epoch = c->moved.step_epoch;
    if (is_handing_over(c) &&
        (c->handed_epoch != epoch || c->handed_shards < c->node->topology.shards))
        return;
    uint8_t value[16];
    store_be64(value, epoch);
    store_be64(value + 8, c->moved.bytes);
    gossip_announce(c->gossip, GOSSIP_MOVES, bytes_of(value, sizeof value));
}

void moves_take(struct control *c, const struct message_moved *m)
{
    if (m->is_handed_over) {
        c->handed_shards = c->handed_epoch == m->step_epoch ? c->handed_shards + 1 : 1;
        c->handed_epoch = m->step_epoch;
    } else {
        c->moved.step_epoch = m->step_epoch;
        c->moved.bytes = m->bytes;
    }
    announce(c);
}

/* True if the node has done its part of the step. */
static bool has_done(const struct control *c, const struct metadata_member *m)
{
    struct bytes said = gossip_value(c->gossip, &m->host_id, GOSSIP_MOVES);
    return said.n == 16 && load_be64(said.p) == queue_of(c)->step_epoch;
}

/* The change of this member needs it: it joins or leaves with the plan. */
static bool is_needed(const struct changes *q, member_number member)
{
    const struct change *x = change_of_member(q, member);
    return x && x->is_planned && x->member == member &&
           (change_has_new(x) || x->kind == CHANGE_LEAVE);
}

/* True if all have done their parts of the step, but for those that are down and not needed, and
 * perhaps those that leave: they hand over what they have when nobody else is waited for, and must
 * not wait for each other. */
static bool are_done(const struct control *c, bool but_leaving)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    const struct changes *q = &s->changes;
    for (uint32_t i = 0; i < s->members_count; i++) {
        const struct metadata_member *m = &s->members[i];
        const struct change *x = change_of_member(q, m->number);
        bool takes_part = change_counts_before(q, m->number) || change_counts_after(q, m->number);
        if (!takes_part || (x && change_dead(x) == m->number) ||
            (but_leaving && x && x->kind == CHANGE_LEAVE && x->is_planned))
            continue;
        if (control_is_up(c, &m->host_id) ? !has_done(c, m) : is_needed(q, m->number))
            return false;
    }
    return true;
}

void moves_note_passed(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    for (uint8_t i = 0; s && i < s->changes.passed.count; i++) {
        const struct metadata_member *m = metadata_state_member(s, s->changes.passed.members[i]);
        char address[ADDRESS_TEXT_MAX];
        if (m == NULL || change_passes_over(&c->moves_passed, m->number))
            continue;
        address_format(gossip_address(c->gossip, &m->host_id), address);
        control_log(c, EVENT_REPLICATION, EVENT_WARN,
                    "token ranges are being reassigned without %s, which is down: it will stream "
                    "its new ranges when it is back",
                    address);
    }
    c->moves_passed = s ? s->changes.passed : (struct change_passed){0};
}

/* --- Steps ------------------------------------------------------------------------------------ */

/* Somebody is back who has missed ranges. */
static bool can_catch_up(const struct control *c)
{
    const struct owed_list *l = &metadata_current(c->metadata)->missed;
    for (uint32_t i = 0; i < l->count; i++)
        if (control_is_self(c, &l->items[i].host_id) ||
            gossip_is_up(c->gossip, &l->items[i].host_id))
            return true;
    return l->count == 0;
}

/* A decommission is allowed by the replication that ALTER KEYSPACE has asked for. If the one in
 * force still needs the node, the decommission must not overtake that change. */
static bool awaits_replication(const struct metadata_state *s, const struct change *leave)
{
    const struct change *place = change_of_keyspaces(&s->changes);
    const struct keyspace *ks;
    if (place == NULL || place->id > leave->id)
        return false;
    for (size_t i = 0; (ks = schema_next_keyspace(s->schema, &i));) {
        if (ks->asked.options.count == 0 || ks->is_system)
            continue;
        struct metadata_supply left =
            metadata_supply_without(s, &ks->replication, metadata_state_member(s, leave->member));
        if (left.nodes < left.factor)
            return true;
    }
    return false;
}

static bool can_begin(const struct control *c, const struct change *x)
{
    if (x->kind == CHANGE_CATCH_UP)
        return can_catch_up(c);
    const struct metadata_state *s = metadata_current(c->metadata);
    if (change_replaces_spares(x) && s->schema->marks & SCHEMA_HAS_SPARES)
        return false;
    if (x->kind == CHANGE_LEAVE && (awaits_replication(s, x) ||
                                    replicas_must_fall(c, metadata_state_member(s, x->member)->dc)))
        return false;
    return x->kind == CHANGE_REMOVE ||
           (x->kind != CHANGE_PLACE &&
            control_is_up(
                c, &metadata_state_member(metadata_current(c->metadata), x->member)->host_id));
}

/* Adds the change to the plan, if each range then has room for its replicas before and after. */
static void plan_one(const struct control *c, struct changes *q, uint8_t i, struct change_plan *p)
{
    q->items[i].is_planned = true;
    if (metadata_plan_fits(metadata_current(c->metadata), q))
        p->ids[p->count++] = q->items[i].id;
    else
        q->items[i].is_planned = false;
}

/* All that can begin now; a new replication when nothing else can. */
static struct change_plan make_plan(const struct control *c)
{
    struct changes q = *queue_of(c);
    struct change_plan p = {.step = CHANGE_COPY};
    for (uint8_t i = 0; i < q.count; i++)
        if ((q.items[i].is_planned = can_begin(c, &q.items[i])))
            p.ids[p.count++] = q.items[i].id;
    /* Mostly all fit together, which is found out for the price of one. */
    if (p.count && metadata_plan_fits(metadata_current(c->metadata), &q))
        return p;
    p.count = 0;
    for (uint8_t i = 0; i < q.count; i++)
        q.items[i].is_planned = false;
    for (uint8_t i = 0; i < q.count; i++)
        if (can_begin(c, &q.items[i]))
            plan_one(c, &q, i, &p);
    for (uint8_t i = 0; i < q.count && p.count == 0; i++)
        if (q.items[i].kind == CHANGE_PLACE)
            plan_one(c, &q, i, &p);
    return p;
}

static struct change_plan plan_under_way(const struct control *c, enum change_step step)
{
    const struct changes *q = queue_of(c);
    struct change_plan p = {.step = step};
    for (uint8_t i = 0; i < q->count; i++)
        if (q->items[i].is_planned)
            p.ids[p.count++] = q->items[i].id;
    if (step == CHANGE_COPY)
        p.passed = q->passed;
    return p;
}

static void propose(struct control *c, struct change_plan p)
{
    p.changed_epoch = queue_of(c)->changed_epoch;
    p.wall_s = c->now.wall.us / 1000000;
    if (p.count)
        metadata_propose_step(c->metadata, c->now, &p);
}

static bool give_up_absent(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    for (uint8_t i = 0; i < s->changes.count; i++) {
        const struct change *x = &s->changes.items[i];
        if (!change_has_new(x) ||
            metadata_down_us(c->metadata, &metadata_state_member(s, x->member)->host_id) < AWAY_US)
            continue;
        metadata_propose_cancel(c->metadata, c->now, x->id);
        return true;
    }
    return false;
}

/* Says so once for each member and state of the queue. */
static void say_waits(struct control *c, const struct member *absent)
{
    if (c->moves_waited == queue_of(c)->changed_epoch && c->moves_waited_for == absent->number)
        return;
    char address[ADDRESS_TEXT_MAX];
    const char *action, *why = moves_why(absent, &action);
    moves_name(absent, address);
    control_log(c, EVENT_REPLICATION, EVENT_WARN, "the pending ranges wait for %s, %s. %s", address,
                why, action);
    c->moves_waited = queue_of(c)->changed_epoch;
    c->moves_waited_for = absent->number;
}

static bool can_sync(struct control *c)
{
    const struct view *both = moves_view(c->view);
    const struct member *absent = NULL;
    if (both == NULL || moves_may_all_sync(both, &absent))
        return both != NULL;
    if (absent)
        say_waits(c, absent);
    return false;
}

/* True if the plan waits for a member that the queue's next one does without: a dead one that is to
 * be removed now, or one that has joined or left for long enough. */
static bool has_better_plan(const struct control *c, const struct change_plan *next)
{
    const struct changes *q = queue_of(c);
    bool is_other = false, removes = false;
    for (uint8_t i = 0; i < next->count; i++) {
        const struct change *x = change_by_id(q, next->ids[i]);
        is_other |= !x->is_planned;
        removes |= !x->is_planned && change_dead(x);
    }
    is_other |= next->count && next->count != plan_under_way(c, CHANGE_COPY).count;
    int64_t us = c->now.mono.us - c->moves_could_sync.us;
    return is_other && us > (removes ? SHORT_US : LONG_US);
}

/* Who is waited for if the planned changes of q are all that there are; false: nobody. */
static bool waits(struct control *c, const struct changes *q, struct member *out)
{
    struct view *both = control_view_with(c, q);
    const struct member *m = NULL;
    bool any = both && !moves_may_all_sync(both, &m);
    if (m && out)
        *out = *m;
    if (both)
        view_unref(both);
    return both == NULL || any;
}

static int64_t pass_over_us(const struct control *c)
{
    return c->options.pass_over_us ? c->options.pass_over_us : PASS_OVER_US;
}

/* Who has been down for long, but for those whose own change is planned. */
static struct change_passed find_absent(struct control *c, const struct changes *q)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    struct change_passed out = {0};
    for (uint32_t i = 0; i < s->members_count && out.count < CHANGES_PASSED_MAX; i++) {
        const struct change *x = change_of_member(q, s->members[i].number);
        if (!(x && x->is_planned) &&
            metadata_down_us(c->metadata, &s->members[i].host_id) >= pass_over_us(c))
            out.members[out.count++] = s->members[i].number;
    }
    return out;
}

static bool misses_too_much(const struct control *c, const struct changes *q)
{
    struct arena a;
    uint64_t ranges = 0;
    arena_init(&a, 0);
    struct owed_list l = metadata_plan_misses(metadata_current(c->metadata), q, &a);
    for (uint32_t i = 0; i < l.count; i++)
        ranges += l.items[i].count;
    arena_free(&a);
    return ranges > MISSED_RANGES_MAX;
}

/* True if the planned changes of q, which passes over nobody, may do without these members. */
static bool may_pass_over(struct control *c, const struct changes *q, const struct change_passed *p)
{
    struct view *both = control_view_with(c, q);
    bool may = both && moves_may_pass_over(both, p->members, p->count);
    if (both)
        view_unref(both);
    return may;
}

/* True if the planned changes of q need nobody who is down, or can do without him for now: then he
 * is in q->passed. */
static bool can_go(struct control *c, struct changes *q)
{
    q->passed = (struct change_passed){0};
    if (!waits(c, q, NULL))
        return true;
    struct change_passed absent = find_absent(c, q);
    if (absent.count == 0)
        return false;
    bool may = may_pass_over(c, q, &absent);
    q->passed = absent;
    return may && !waits(c, q, NULL) && !misses_too_much(c, q);
}

/* Adds the next change to the plan of those that can go on though somebody is down, if it can. */
static void try_apart(struct control *c)
{
    struct changes *q = &c->apart.queue;
    struct change_plan *p = &c->apart.plan;
    struct change *x = &q->items[c->apart.done++];
    bool place = x->kind == CHANGE_PLACE;
    if (place ? p->count : !can_begin(c, x))
        return;
    x->is_planned = true;
    x->is_planned = can_go(c, q);
    if (!x->is_planned)
        return;
    p->ids[p->count++] = x->id;
    p->passed = q->passed;
    if (place) /* it goes alone */
        c->apart.done = q->count;
}

/* Goes on making c->apart.plan, and returns true when it is made. */
static bool plan_apart(struct control *c)
{
    struct changes *q = &c->apart.queue;
    if (c->apart.done == 0 || q->changed_epoch != queue_of(c)->changed_epoch) {
        *q = *queue_of(c);
        c->apart.plan = (struct change_plan){.step = CHANGE_COPY};
        c->apart.done = 0;
        for (uint8_t i = 0; i < q->count; i++)
            q->items[i].is_planned = false;
    }
    for (uint32_t tokens = 0; c->apart.done < q->count && tokens < TURN_TOKENS;
         tokens += c->view->ring->tokens_count)
        try_apart(c);
    if (c->apart.done < q->count) {
        c->moves_due.us = c->now.mono.us + TURN_GAP_US;
        return false;
    }
    c->apart.done = 0;
    return true;
}

static bool is_same_plan(const struct change_plan *a, const struct change_plan *b)
{
    return a->count == b->count && memcmp(a->ids, b->ids, a->count * sizeof *a->ids) == 0 &&
           a->passed.count == b->passed.count &&
           memcmp(a->passed.members, b->passed.members,
                  a->passed.count * sizeof *a->passed.members) == 0;
}

/* True if the plan has waited, and *out is one that need not. */
static bool has_plan_apart(struct control *c, struct change_plan *out)
{
    if (c->now.mono.us - c->moves_could_sync.us <= SHORT_US || c->now.mono.us < c->moves_apart.us)
        return false;
    if (!plan_apart(c))
        return false;
    c->moves_apart.us = c->now.mono.us + APART_US;
    *out = c->apart.plan;
    struct change_plan now = plan_under_way(c, CHANGE_COPY);
    return out->count && !is_same_plan(out, &now);
}

/* Whether the plan may still do without those that it passes over: keyspaces may have been asked to
 * get other replicas meanwhile, or have got their first tables. */
static bool may_still_pass_over(struct control *c)
{
    struct changes q = *queue_of(c);
    struct change_passed passed = q.passed;
    q.passed = (struct change_passed){0};
    return passed.count == 0 || may_pass_over(c, &q, &passed);
}

bool control_waits_for(struct control *c, const struct change *x, struct member *out)
{
    struct changes q = *queue_of(c);
    if (!x->is_planned || !may_still_pass_over(c))
        q.passed = (struct change_passed){0};
    for (uint8_t i = 0; i < q.count; i++)
        q.items[i].is_planned = q.items[i].id == x->id;
    *out = (struct member){0};
    return waits(c, &q, out) && out->number;
}

static bool are_all_well(const struct view *v)
{
    for (uint32_t i = 0; i < v->members_count; i++)
        if (!v->members[i].up || v->members[i].lacks != LACKS_NOTHING)
            return false;
    return true;
}

/* True if that plan, which is not under way, would have to wait for a member. */
static bool would_wait(struct control *c, const struct change_plan *p)
{
    struct changes q = *queue_of(c);
    struct member absent = {0};
    if (p->count == 0 || are_all_well(c->view))
        return false;
    q.passed = (struct change_passed){0};
    for (uint8_t i = 0, k = 0; i < q.count; i++)
        k += q.items[i].is_planned = k < p->count && p->ids[k] == q.items[i].id;
    bool any = waits(c, &q, &absent);
    if (absent.number)
        say_waits(c, &absent);
    return any;
}

static void begin(struct control *c, struct change_plan next)
{
    if (would_wait(c, &next) && !has_plan_apart(c, &next))
        return;
    c->moves_could_sync = c->now.mono;
    propose(c, next);
}

/* A plan that goes back to waiting has to copy everything again. */
static bool has_waited_too_long(const struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    int64_t waited_us = c->now.mono.us - c->moves_could_sync.us;
    return s->features >= FEATURE_SPARES && waited_us > 2 * pass_over_us(c) &&
           2 * (waited_us / 1000000) >= wall_s(c->now.wall) - s->changes.since_s;
}

static void go_on(struct control *c)
{
    enum change_step step = queue_of(c)->step;
    struct change_plan next = make_plan(c);
    if (step == CHANGE_WAITING)
        return begin(c, next);
    bool can = can_sync(c), done = can && are_done(c, false);
    if (done && !may_still_pass_over(c))
        can = done = false;
    if (can) {
        c->moves_could_sync = c->now.mono;
        c->apart.done = 0;
    }
    if (done)
        propose(c, plan_under_way(c, step + 1));
    else if (has_better_plan(c, &next))
        propose(c, next);
    else if (!can && has_plan_apart(c, &next))
        propose(c, next);
    else if (step == CHANGE_BOTH && c->now.mono.us - c->moves_could_sync.us > SHORT_US)
        propose(c, plan_under_way(c, CHANGE_COPY));
    else if (has_waited_too_long(c))
        propose(c, plan_under_way(c, CHANGE_WAITING));
}

/* A node that has just started takes all members for down. */
static void say_own_change_waits(struct control *c)
{
    struct member absent;
    if (own_change(c) && c->now.mono.us - c->started.us > SHORT_US && !are_all_well(c->view) &&
        control_waits_for(c, own_change(c), &absent))
        say_waits(c, &absent);
}

static void review_leaving(struct control *c)
{
    control_set_refusal(
        c, REFUSAL_LEAVING,
        c->stage >= STAGE_DEPARTING ||
            (is_handing_over(c) && (control_refuses(c, REFUSAL_LEAVING) || are_done(c, true))));
}

void moves_tick(struct control *c)
{
    if (!is_any(c)) {
        review_leaving(c);
        return;
    }
    if (c->now.mono.us < c->moves_due.us)
        return;
    c->moves_due.us = c->now.mono.us + LOOK_US;
    review_leaving(c);
    bool is_current = c->view->epoch == metadata_current(c->metadata)->epoch;
    if (!metadata_is_first_voter(c->metadata) || !is_current) {
        c->moves_could_sync = c->now.mono; /* who takes over looks for itself */
        if (is_current)
            say_own_change_waits(c);
        return;
    }
    if (!give_up_absent(c))
        go_on(c);
}

struct mono_us moves_deadline(const struct control *c)
{
    return is_any(c) ? c->moves_due : MONO_NEVER;
}

void moves_look_soon(struct control *c)
{
    c->moves_due.us = 0;
}

/* --- What an operator asks for ---------------------------------------------------------------- */

void control_ask(struct control *c, struct now now, enum metadata_kind kind, const struct change *x)
{
    c->now = now;
    metadata_propose_asked(c->metadata, now, kind, x);
    control_settle(c);
}

void control_ask_backup(struct control *c, struct now now, struct bytes setting)
{
    c->now = now;
    metadata_propose_backup(c->metadata, now, setting);
    control_settle(c);
}

bool control_ask_statement(struct control *c, struct now now, struct bytes text)
{
    if (c->statement)
        return false;
    c->statement = change_new_own();
    c->now = now;
    change_begin_own(c, c->statement, arena_dup(&c->statement->arena, text), false);
    control_settle(c);
    return true;
}

bool moves_statement_reply(struct control *c, const struct message *m)
{
    if (c->statement == NULL || m != &c->statement->change.head)
        return false;
    control_note_outcome(
        &c->asked,
        &(struct metadata_event){.err = m->err, .message = c->statement->change.fail.message});
    change_free_own(c, &c->statement);
    return true;
}

/* --- This node goes --------------------------------------------------------------------------- */

#define KEY "control/left"

static const char left_text[] = "This node was decommissioned and will not rejoin the ring: start "
                                "it with an empty directory to join again";

void moves_left(struct control *c)
{
    err_t err = c->options.persist(c->options.ctx, bytes_str(KEY), bytes_str("1"));
    (void)err; /* the next start learns it again from the others */
    if (c->stage == STAGE_STARTING) {
        control_enter(c, STAGE_LEFT_EARLIER);
        buf_put_str(&c->failed, left_text);
    } else if (c->stage == STAGE_READY || c->stage == STAGE_RUNNING) {
        control_enter(c, STAGE_DEPARTING);
        review_leaving(c);
        c->farewell_by.us = c->now.mono.us + FAREWELL_US;
    }
}

/* A member that took it for down, and did not know yet that it has left, would lack a replica. */
void moves_settle(struct control *c)
{
    if (c->stage != STAGE_DEPARTING ||
        (c->now.mono.us < c->farewell_by.us &&
         changes_missing(c, metadata_current(c->metadata)->epoch + 1, false, 1) > 0))
        return;
    control_enter(c, STAGE_LEFT);
    control_log(c, EVENT_CLUSTER, EVENT_WARN, "this node has left the cluster: it can be stopped");
    gossip_shut_down(c->gossip, c->now);
}

err_t moves_check_left(struct control *c, struct fail *fail)
{
    struct arena a;
    struct bytes value = BYTES_NULL;
    arena_init(&a, 0);
    err_t err = c->options.load(c->options.ctx, bytes_str(KEY), &a, &value);
    if (err == OK && value.n)
        control_enter(c, STAGE_LEFT_EARLIER);
    arena_free(&a);
    return control_has_left(c) ? fail_set(fail, ERR_CONFIG, "%s", left_text) : err;
}

bool moves_is_removed(const struct control *c)
{
    const struct change *x = is_any(c) ? own_change(c) : NULL;
    return x && change_dead(x) == metadata_self(c->metadata);
}
