/* Changes of membership in the metadata log: what the entries CHANGE, STEP, CANCEL and ACCEPT_LOSS
 * make of a state, and their proposals. A new member is among the state's members from CHANGE on,
 * so that it can be reached by its number, and has a change in the queue until it counts. One that
 * goes is a member until DONE, but votes no more. */
#include "server/cluster/metadata/metadata_priv.h"

#include "cql/schema/change.h"

const struct metadata_member *metadata_full_members(const struct metadata_state *s, struct arena *a,
                                                    size_t *count)
{
    if (s->changes.count == 0) {
        *count = s->members_count;
        return s->members;
    }
    struct metadata_member *out = arena_array(a, struct metadata_member, s->members_count);
    *count = 0;
    for (uint32_t i = 0; i < s->members_count; i++)
        if (change_keeps_member(&s->changes, s->members[i].number))
            out[(*count)++] = s->members[i];
    return out;
}

struct metadata_supply metadata_supply_without(const struct metadata_state *s,
                                               const struct replication *r,
                                               const struct metadata_member *gone)
{
    bool per_dc = r->class == REPLICATION_NETWORK_TOPOLOGY;
    struct metadata_supply out = {.factor = replication_factor_of_dc(r, gone->dc)};
    for (uint32_t i = 0; i < s->members_count; i++) {
        const struct metadata_member *m = &s->members[i];
        out.nodes += m->number != gone->number && change_keeps_member(&s->changes, m->number) &&
                     (!per_dc || bytes_equal(m->dc, gone->dc));
    }
    return out;
}

bool metadata_has_replica(const struct metadata_state *s, const struct changes *q,
                          const struct replication *r)
{
    for (uint32_t i = 0; i < s->members_count; i++)
        if (change_keeps_member(q, s->members[i].number) &&
            replication_factor_of_dc(r, s->members[i].dc))
            return true;
    return false;
}

/* --- What entries do -------------------------------------------------------------------------- */

static err_t unfit(struct fail *fail, const char *what)
{
    return fail_set(fail, ERR_CORRUPT, "The metadata entry does not fit: %s", what);
}

void metadata_entry_change(struct buf *out, const struct change *c,
                           const struct metadata_member *member)
{
    buf_varint(out, c->kind);
    if (c->kind == CHANGE_REPLACE)
        buf_varint(out, c->other);
    if (change_has_new(c)) {
        metadata_put_member(out, member);
        return;
    }
    buf_varint(out, c->member);
    buf_u8(out, c->loss_accepted);
    if (c->kind == CHANGE_MOVE)
        buf_be64(out, (uint64_t)c->token.value);
}

static err_t check_move(const struct metadata_state *s, const struct change *x, struct fail *fail)
{
    if (metadata_state_member(s, x->member)->tokens_count != 1)
        return fail_set(fail, ERR_INVALID,
                        "This node has more than one token and cannot be moved: only a node with "
                        "num_tokens: 1 can");
    if (metadata_state_has_token(s, x->token))
        return fail_set(
            fail, ERR_INVALID,
            "target token %lld is already owned by another node, or one is moving to it",
            (long long)x->token.value);
    return OK;
}

/* Returns the feature that an entry CHANGE needs, or FEATURE_NONE if none can have that kind. */
static uint32_t feature_of(uint64_t kind)
{
    switch (kind) {
    case CHANGE_JOIN: return FEATURE_JOINS;
    case CHANGE_LEAVE:
    case CHANGE_REMOVE:
    case CHANGE_REPLACE: return FEATURE_MOVES;
    case CHANGE_MOVE: return FEATURE_TOKEN_MOVES;
    default: return FEATURE_NONE;
    }
}

/* A new member is added, and gets its number. */
static err_t read_subject(struct metadata_state *s, struct cur *c, struct change *x,
                          struct fail *fail)
{
    uint64_t other = x->kind == CHANGE_REPLACE ? cur_varint(c) : MEMBER_NONE;
    if (other > UINT16_MAX || (other && metadata_state_member(s, (member_number)other) == NULL))
        return unfit(fail, "who is replaced is no member");
    x->other = (member_number)other;
    if (change_has_new(x)) {
        TRY(metadata_add_member(s, c, x->other, fail));
        x->member = s->members[s->members_count - 1].number;
        return OK;
    }
    uint64_t member = cur_varint(c);
    uint8_t accepted = cur_u8(c);
    x->token.value = x->kind == CHANGE_MOVE ? (int64_t)cur_be64(c) : 0;
    if (!cur_ok(c) || !cur_at_end(c) || accepted > 1 || member > UINT16_MAX ||
        metadata_state_member(s, (member_number)member) == NULL)
        return unfit(fail, "a change of nobody");
    x->member = (member_number)member;
    x->loss_accepted = accepted;
    if (x->kind == CHANGE_MOVE && (accepted || check_move(s, x, NULL) != OK))
        return unfit(fail, "a member cannot move to that token");
    return OK;
}

/* A member that is leaving or moving may die on the way. */
static void cancel_voluntary(struct changes *q, const struct change *x, uint64_t epoch)
{
    const struct change *was = change_of_member(q, change_dead(x));
    if (was && change_is_voluntary(was)) {
        err_t err = changes_cancel(q, was->id, epoch);
        ensure(err == OK);
    }
}

err_t metadata_apply_change(struct metadata_state *s, struct cur *c, struct fail *fail)
{
    uint64_t kind = cur_varint(c);
    if (!cur_ok(c) || feature_of(kind) == FEATURE_NONE || s->features < feature_of(kind))
        return unfit(fail, "a change of an unknown kind");
    struct change x = {.kind = (enum change_kind)kind};
    struct changes was = s->changes;
    TRY(read_subject(s, c, &x, fail));
    cancel_voluntary(&s->changes, &x, s->epoch);
    size_t full;
    if (changes_add(&s->changes, &x, s->epoch) != OK)
        return unfit(fail, "too many changes of membership wait, or one of the same member");
    /* The same nodes get the same ranges, be it without it. */
    const struct change *left = change_of_member(&was, x.member);
    if (x.kind == CHANGE_REMOVE && left && left->kind == CHANGE_LEAVE && left->is_planned)
        changes_take_over(&s->changes, &was, s->epoch);
    metadata_full_members(s, &s->arena, &full);
    return full ? OK : unfit(fail, "no member would be left");
}

static void drop_member(struct metadata_state *s, member_number number)
{
    uint32_t left = 0, avoided = 0;
    for (uint32_t i = 0; i < s->members_count; i++)
        if (s->members[i].number != number)
            s->members[left++] = s->members[i];
    s->members_count = left;
    for (uint32_t i = 0; i < s->avoided_count; i++)
        if (s->avoided[i] != number)
            s->avoided[avoided++] = s->avoided[i];
    s->avoided_count = avoided;
    changes_forget_passed(&s->changes, number);
}

static void move_member(struct metadata_state *s, const struct change *x)
{
    struct token *token = arena_new(&s->arena, struct token);
    *token = x->token;
    s->members[metadata_state_member(s, x->member) - s->members].tokens = token;
}

/* The member is still there, and the keyspace has tables. One without may get another replication
 * at once, for which what was missed says nothing. */
static bool matters(void *ctx, const struct owed *m)
{
    const struct metadata_state *s = ctx;
    const struct keyspace *ks = schema_keyspace(s->schema, m->keyspace);
    size_t i = 0;
    return ks && schema_next_table(s->schema, ks, &i) &&
           metadata_state_member_by_id(s, &m->host_id);
}

/* What was asked for is in force. */
static void end_plan(struct metadata_state *s, const struct changes *was)
{
    struct owed_list missed = metadata_plan_misses(s, was, &s->arena);
    for (uint8_t i = 0; i < was->count; i++) {
        const struct change *x = &was->items[i];
        if (x->is_planned && change_goes(x))
            drop_member(s, change_goes(x));
        if (x->is_planned && x->kind == CHANGE_MOVE)
            move_member(s, x);
        if (x->is_planned && x->kind == CHANGE_PLACE) {
            struct schema *next = schema_take_replication(s->schema);
            schema_unref(s->schema);
            s->schema = next;
        }
    }
    s->missed = owed_copy(&missed, &s->arena, matters, s);
    changes_follow_missed(&s->changes, s->missed.count != 0, s->epoch);
}

/* Keyspaces ask for the same as before. */
static bool ask_the_same(const struct schema *before, const struct schema *after)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(after, &i));) {
        const struct keyspace *was = schema_keyspace(before, ks->name);
        if (!replication_is_same(was ? &was->asked : &(struct replication){0}, &ks->asked))
            return false;
    }
    return true;
}

err_t metadata_follow_schema(struct metadata_state *s, const struct schema *before,
                             struct fail *fail)
{
    const struct change *place = change_of_keyspaces(&s->changes);
    bool asks = s->schema->marks & SCHEMA_HAS_ASKED;
    err_t err = OK;
    if (s->missed.count)
        s->missed = owed_copy(&s->missed, &s->arena, matters, s);
    if (asks && s->features < FEATURE_MOVES)
        return unfit(fail, "a replication that is asked for before that is possible");
    if (asks && place == NULL)
        err = changes_add(&s->changes, &(struct change){.kind = CHANGE_PLACE}, s->epoch);
    else if (asks && !ask_the_same(before, s->schema))
        changes_again(&s->changes, place->id, s->epoch);
    else if (!asks && place)
        err = changes_cancel(&s->changes, place->id, s->epoch);
    return err == OK ? OK : unfit(fail, "too many changes of membership wait");
}

static bool loses_spares(const struct schema *before, const struct schema *after)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(after, &i));) {
        const struct keyspace *was = schema_keyspace(before, ks->name);
        if (was && was->spares_epoch && !ks->spares_epoch)
            return true;
    }
    return false;
}

void metadata_keep_spares(struct metadata_state *s, const struct schema *before)
{
    struct changes *q = &s->changes;
    if (q->since_epoch && before->marks & SCHEMA_HAS_SPARES && loses_spares(before, s->schema))
        changes_suspend(q, s->epoch);
    for (uint8_t i = 0; s->schema->marks & SCHEMA_HAS_SPARES && i < q->count; i++)
        if (q->items[i].is_planned && change_replaces_spares(&q->items[i]))
            changes_suspend(q, s->epoch);
}

err_t metadata_apply_step(struct metadata_state *s, struct cur *c, struct fail *fail)
{
    struct change_plan p;
    struct changes was = s->changes;
    change_plan_read(c, &p);
    if (p.passed.count && s->features < FEATURE_PASSED)
        return unfit(fail, "a member is passed over before that is possible");
    if (p.step == CHANGE_WAITING && s->features < FEATURE_SPARES)
        return unfit(fail, "a plan goes back to waiting before that is possible");
    for (uint8_t i = 0; i < p.passed.count; i++)
        if (metadata_state_member(s, p.passed.members[i]) == NULL)
            return unfit(fail, "nobody is passed over");
    if (!cur_ok(c) || !cur_at_end(c) || changes_step(&s->changes, &p, s->epoch) != OK)
        return unfit(fail, "a step of changes that are others by now");
    if (p.step == CHANGE_DONE)
        end_plan(s, &was);
    return OK;
}

err_t metadata_apply_cancel(struct metadata_state *s, struct cur *c, struct fail *fail)
{
    uint64_t id = cur_varint(c);
    const struct change *x = change_by_id(&s->changes, id);
    member_number new = x &&change_has_new(x) ? x->member : MEMBER_NONE;
    if (!cur_ok(c) || !cur_at_end(c) || x == NULL || x->member == MEMBER_NONE ||
        changes_cancel(&s->changes, id, s->epoch) != OK)
        return unfit(fail, "a change that is not there is cancelled");
    if (new)
        drop_member(s, new);
    return OK;
}

err_t metadata_apply_accept_loss(struct metadata_state *s, struct cur *c, struct fail *fail)
{
    uint64_t id = cur_varint(c);
    if (!cur_ok(c) || !cur_at_end(c) || changes_accept_loss(&s->changes, id, s->epoch) != OK)
        return unfit(fail, "a loss is accepted that no change brings");
    return OK;
}

/* --- Proposing -------------------------------------------------------------------------------- */

static bool is_proposed(const struct metadata *m)
{
    list_for_each(it, &m->queue)
    {
        const struct proposal *p = container_of(it, struct proposal, link);
        if (!p->is_asked && (p->kind == METADATA_STEP || p->kind == METADATA_CANCEL))
            return true;
    }
    return false;
}

void metadata_propose_step(struct metadata *m, struct now now, const struct change_plan *p)
{
    m->now = now;
    if (m->state == NULL || is_proposed(m))
        return;
    struct proposal *x = metadata_proposal_new(m, METADATA_STEP);
    x->step = *p;
    metadata_proposal_add(m, x);
    metadata_drive(m);
}

void metadata_propose_cancel(struct metadata *m, struct now now, uint64_t id)
{
    m->now = now;
    if (m->state == NULL || is_proposed(m))
        return;
    struct proposal *x = metadata_proposal_new(m, METADATA_CANCEL);
    x->change.id = id;
    metadata_proposal_add(m, x);
    metadata_drive(m);
}

void metadata_propose_asked(struct metadata *m, struct now now, enum metadata_kind kind,
                            const struct change *c)
{
    m->now = now;
    ensure(m->state && (kind == METADATA_CHANGE || kind == METADATA_CANCEL ||
                        kind == METADATA_ACCEPT_LOSS || kind == METADATA_FEATURES));
    struct proposal *x = metadata_proposal_new(m, kind);
    x->change = *c;
    x->is_asked = true;
    metadata_proposal_add(m, x);
    metadata_drive(m);
}

static bool is_anybody_left(const struct metadata_state *s, const struct changes *q)
{
    for (uint32_t i = 0; i < s->members_count; i++)
        if (change_keeps_member(q, s->members[i].number))
            return true;
    return false;
}

/* A pending replication that is left without nodes would make the current replicas delete the only
 * copies. */
static err_t check_pending_replication(const struct metadata_state *s, const struct changes *q,
                                       struct fail *fail)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(s->schema, &i));)
        if (ks->asked.options.count && !ks->is_system && !metadata_has_replica(s, q, &ks->asked) &&
            metadata_has_replica(s, q, &ks->replication))
            return fail_set(fail, ERR_INVALID,
                            "The pending replication of keyspace %.*s would have no node left, and "
                            "all its rows would be deleted: alter the keyspace first",
                            BYTES_FMT(ks->name));
    return OK;
}

/* *done: the same was asked for before. */
static err_t make_change(struct metadata *m, struct proposal *p, bool *done, struct fail *fail)
{
    const struct metadata_state *s = m->state;
    struct changes q = s->changes;
    const struct change *was = change_of_member(&q, p->change.member);
    *done = was && was->kind == p->change.kind && was->token.value == p->change.token.value;
    if (*done || metadata_state_member(s, p->change.member) == NULL)
        return OK;
    if (p->change.kind == CHANGE_MOVE) {
        TRY(check_move(s, &p->change, fail));
        TRY(metadata_check_room_moved(m, &p->change, fail));
    }
    cancel_voluntary(&q, &p->change, s->epoch + 1);
    if (changes_add(&q, &p->change, s->epoch + 1) != OK)
        return fail_set(fail, ERR_INVALID,
                        "Another membership change of this node is in progress, or too many "
                        "membership changes are queued");
    if (!is_anybody_left(s, &q))
        return fail_set(fail, ERR_INVALID,
                        "All other nodes are also leaving or joining: no node would be left");
    TRY(check_pending_replication(s, &q, fail));
    metadata_entry_change(&p->value, &p->change, NULL);
    return OK;
}

err_t metadata_change_make(struct metadata *m, struct proposal *p, bool *done, struct fail *fail)
{
    struct changes q = m->state->changes;
    metadata_entry_begin(&p->value, p->kind, metadata_self(m), prng_u64(&m->random));
    switch (p->kind) {
    case METADATA_CHANGE: return make_change(m, p, done, fail);
    case METADATA_STEP:
        change_plan_put(&p->value, &p->step);
        *done = changes_step(&q, &p->step, m->state->epoch + 1) != OK;
        return OK;
    case METADATA_CANCEL:
        *done = changes_cancel(&q, p->change.id, m->state->epoch + 1) != OK;
        break;
    default: *done = changes_accept_loss(&q, p->change.id, m->state->epoch + 1) != OK;
    }
    buf_varint(&p->value, p->change.id);
    return OK;
}
