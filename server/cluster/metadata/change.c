/* The queue of changes of membership: see change.h.
 *
 *     queue = step step_epoch changed_epoch since_epoch since_s(zigzag) count { id kind member
 *             flags(u8) other token(be64) } passed     other: REPLACE only; token: MOVE only
 *     plan  = step changed_epoch wall_s(zigzag) count { id } passed
 *     passed = nothing, or count { member }
 *
 * Numbers are varints where nothing else is said. */
#include "server/cluster/metadata/change.h"

enum { FLAG_PLANNED = 1, FLAG_LOSS_ACCEPTED = 2 };

static bool names(const struct change *c, member_number member)
{
    return member != MEMBER_NONE && (c->member == member || c->other == member);
}

const struct change *change_of_member(const struct changes *q, member_number member)
{
    for (uint8_t i = 0; i < q->count; i++)
        if (names(&q->items[i], member))
            return &q->items[i];
    return NULL;
}

static const struct change *of_kind(const struct changes *q, enum change_kind kind)
{
    for (uint8_t i = 0; i < q->count; i++)
        if (q->items[i].kind == kind)
            return &q->items[i];
    return NULL;
}

const struct change *change_of_keyspaces(const struct changes *q)
{
    return of_kind(q, CHANGE_PLACE);
}

const struct change *change_of_missed(const struct changes *q)
{
    return of_kind(q, CHANGE_CATCH_UP);
}

bool change_passes_over(const struct change_passed *p, member_number member)
{
    for (uint8_t i = 0; i < p->count; i++)
        if (p->members[i] == member)
            return true;
    return false;
}

static bool is_new(const struct change *c, member_number member)
{
    return change_has_new(c) && c->member == member;
}

bool change_counts_before(const struct changes *q, member_number member)
{
    const struct change *c = change_of_member(q, member);
    return c == NULL || !is_new(c, member);
}

bool change_counts_after(const struct changes *q, member_number member)
{
    const struct change *c = change_of_member(q, member);
    return c == NULL || c->kind == CHANGE_MOVE || c->is_planned == is_new(c, member);
}

bool change_keeps_member(const struct changes *q, member_number member)
{
    const struct change *c = change_of_member(q, member);
    return c == NULL || c->kind == CHANGE_MOVE;
}

const struct token *change_tokens_after(const struct changes *q, member_number member,
                                        const struct token *tokens)
{
    const struct change *c = change_of_member(q, member);
    return c && c->kind == CHANGE_MOVE && c->is_planned ? &c->token : tokens;
}

/* --- What entries do -------------------------------------------------------------------------- */

err_t changes_add(struct changes *q, const struct change *c, uint64_t epoch)
{
    if (q->count == CHANGES_MAX || change_of_member(q, c->member) ||
        change_of_member(q, c->other) || (c->member == MEMBER_NONE && of_kind(q, c->kind)))
        return ERR_INVALID;
    q->items[q->count++] = (struct change){.id = epoch,
                                           .kind = c->kind,
                                           .member = c->member,
                                           .other = c->other,
                                           .loss_accepted = c->loss_accepted,
                                           .token = c->token};
    q->changed_epoch = epoch;
    return OK;
}

static struct change *find(struct changes *q, uint64_t id)
{
    for (uint8_t i = 0; i < q->count; i++)
        if (q->items[i].id == id)
            return &q->items[i];
    return NULL;
}

const struct change *change_by_id(const struct changes *q, uint64_t id)
{
    return find((struct changes *)(uintptr_t)q, id);
}

err_t changes_accept_loss(struct changes *q, uint64_t id, uint64_t epoch)
{
    struct change *c = find(q, id);
    if (c == NULL || change_dead(c) == MEMBER_NONE)
        return ERR_NOT_FOUND;
    c->loss_accepted = true;
    q->changed_epoch = epoch;
    return OK;
}

static uint8_t planned_count(const struct changes *q)
{
    uint8_t n = 0;
    for (uint8_t i = 0; i < q->count; i++)
        n += q->items[i].is_planned;
    return n;
}

static void take_out(struct changes *q, bool (*goes)(const struct change *c, uint64_t id),
                     uint64_t id)
{
    uint8_t left = 0;
    for (uint8_t i = 0; i < q->count; i++)
        if (!goes(&q->items[i], id))
            q->items[left++] = q->items[i];
    memset(q->items + left, 0, (size_t)(q->count - left) * sizeof *q->items);
    q->count = left;
}

static bool is_planned(const struct change *c, uint64_t id)
{
    (void)id;
    return c->is_planned;
}

static bool has_id(const struct change *c, uint64_t id)
{
    return c->id == id;
}

/* No plan is under way any more. */
static void rest(struct changes *q)
{
    q->step = CHANGE_WAITING;
    q->step_epoch = q->since_epoch = 0;
    q->since_s = 0;
    q->passed = (struct change_passed){0};
}

static bool is_in(const struct change_plan *p, uint64_t id)
{
    for (uint8_t i = 0; i < p->count; i++)
        if (p->ids[i] == id)
            return true;
    return false;
}

/* BOTH and DONE are for the plan that was copied; COPY may change the plan, but not make it
 * empty. A new replication comes into force alone: where it lets replicas go, who is declared dead
 * at the same time would be missed. */
static bool follows(struct changes *q, const struct change_plan *p)
{
    for (uint8_t i = 0; i < p->count; i++)
        if (find(q, p->ids[i]) == NULL || (i && p->ids[i] <= p->ids[i - 1]))
            return false;
    if (p->changed_epoch != q->changed_epoch || p->count == 0)
        return false;
    if (p->step == CHANGE_WAITING)
        return q->step == CHANGE_COPY;
    if (p->step == CHANGE_COPY) {
        const struct change *place = change_of_keyspaces(q);
        return place == NULL || p->count == 1 || !is_in(p, place->id);
    }
    for (uint8_t i = 0; i < p->count; i++)
        if (!find(q, p->ids[i])->is_planned)
            return false;
    return p->count == planned_count(q) && q->step + 1 == p->step;
}

void changes_suspend(struct changes *q, uint64_t epoch)
{
    for (uint8_t i = 0; i < q->count; i++)
        q->items[i].is_planned = false;
    q->changed_epoch = epoch;
    rest(q);
}

err_t changes_step(struct changes *q, const struct change_plan *p, uint64_t epoch)
{
    if (!follows(q, p))
        return ERR_INVALID;
    q->changed_epoch = epoch;
    if (p->step == CHANGE_DONE) {
        take_out(q, is_planned, 0);
        rest(q);
        return OK;
    }
    if (p->step == CHANGE_WAITING) {
        changes_suspend(q, epoch);
        return OK;
    }
    if (q->since_epoch == 0) {
        q->since_epoch = epoch;
        q->since_s = p->wall_s;
    }
    for (uint8_t i = 0; i < q->count; i++)
        q->items[i].is_planned = is_in(p, q->items[i].id);
    if (p->step == CHANGE_COPY)
        q->passed = p->passed;
    q->step = p->step;
    q->step_epoch = epoch;
    return OK;
}

void changes_follow_missed(struct changes *q, bool any, uint64_t epoch)
{
    const struct change *c = change_of_missed(q);
    if (any == (c != NULL))
        return;
    err_t err = any ? changes_add(q, &(struct change){.kind = CHANGE_CATCH_UP}, epoch)
                    : changes_cancel(q, c->id, epoch);
    ensure(err == OK); /* DONE has made room */
}

err_t changes_cancel(struct changes *q, uint64_t id, uint64_t epoch)
{
    const struct change *c = find(q, id);
    if (c == NULL)
        return ERR_NOT_FOUND;
    bool was_planned = c->is_planned;
    take_out(q, has_id, id);
    q->changed_epoch = epoch;
    if (!was_planned)
        return OK;
    if (planned_count(q) == 0) {
        rest(q);
    } else {
        q->step = CHANGE_COPY;
        q->step_epoch = epoch;
    }
    return OK;
}

void changes_take_over(struct changes *q, const struct changes *was, uint64_t epoch)
{
    q->items[q->count - 1].is_planned = true;
    q->step = CHANGE_COPY;
    q->step_epoch = epoch;
    q->since_epoch = was->since_epoch;
    q->since_s = was->since_s;
    q->passed = was->passed;
}

void changes_again(struct changes *q, uint64_t id, uint64_t epoch)
{
    q->changed_epoch = epoch;
    if (!find(q, id)->is_planned)
        return;
    q->step = CHANGE_COPY;
    q->step_epoch = epoch;
}

void changes_recover(struct changes *q, uint64_t epoch, int64_t wall_s)
{
    if (q->count == 0)
        return;
    for (uint8_t i = 0; i < q->count; i++)
        q->items[i].is_planned = true;
    if (q->since_epoch == 0) {
        q->since_epoch = epoch;
        q->since_s = wall_s;
    }
    q->step = CHANGE_BOTH;
    q->step_epoch = q->changed_epoch = epoch;
}

void changes_postpone(struct changes *q, uint64_t id)
{
    find(q, id)->is_planned = false;
    if (planned_count(q) == 0)
        rest(q);
}

void changes_forget_passed(struct changes *q, member_number member)
{
    struct change_passed left = {0};
    for (uint8_t i = 0; i < q->passed.count; i++)
        if (q->passed.members[i] != member)
            left.members[left.count++] = q->passed.members[i];
    q->passed = left;
}

/* --- Bytes ------------------------------------------------------------------------------------ */

/* Nothing if there are none, as before there could be any. */
static void put_passed(struct buf *out, const struct change_passed *p)
{
    if (p->count)
        buf_varint(out, p->count);
    for (uint8_t i = 0; i < p->count; i++)
        buf_varint(out, p->members[i]);
}

static void read_passed(struct cur *c, struct change_passed *out)
{
    *out = (struct change_passed){0};
    if (c->bad || cur_at_end(c))
        return;
    uint64_t count = cur_varint(c), last = MEMBER_NONE;
    c->bad |= count == 0 || count > CHANGES_PASSED_MAX;
    for (uint64_t i = 0; i < count && !c->bad; i++) {
        uint64_t member = cur_varint(c);
        c->bad |= member <= last || member >= UINT16_MAX;
        out->members[out->count++] = (member_number)member;
        last = member;
    }
}

void changes_put(struct buf *out, const struct changes *q)
{
    buf_varint(out, q->step);
    buf_varint(out, q->step_epoch);
    buf_varint(out, q->changed_epoch);
    buf_varint(out, q->since_epoch);
    buf_zigzag(out, q->since_s);
    buf_varint(out, q->count);
    for (uint8_t i = 0; i < q->count; i++) {
        const struct change *c = &q->items[i];
        buf_varint(out, c->id);
        buf_varint(out, c->kind);
        buf_varint(out, c->member);
        buf_u8(out, (uint8_t)((c->is_planned ? FLAG_PLANNED : 0) |
                              (c->loss_accepted ? FLAG_LOSS_ACCEPTED : 0)));
        if (c->kind == CHANGE_REPLACE)
            buf_varint(out, c->other);
        if (c->kind == CHANGE_MOVE)
            buf_be64(out, (uint64_t)c->token.value);
    }
    put_passed(out, &q->passed);
}

static bool is_sound(const struct change *c)
{
    if (c->loss_accepted && change_dead(c) == MEMBER_NONE)
        return false;
    if (c->kind == CHANGE_PLACE || c->kind == CHANGE_CATCH_UP)
        return c->member == MEMBER_NONE;
    return c->member != MEMBER_NONE && c->member != c->other &&
           (c->kind != CHANGE_REPLACE || c->other != MEMBER_NONE);
}

static void read_change(struct cur *c, uint64_t last, struct change *out)
{
    out->id = cur_varint(c);
    uint64_t kind = cur_varint(c), member = cur_varint(c);
    uint8_t flags = cur_u8(c);
    uint64_t other = kind == CHANGE_REPLACE ? cur_varint(c) : MEMBER_NONE;
    out->token.value = kind == CHANGE_MOVE ? (int64_t)cur_be64(c) : 0;
    if (out->id <= last || kind < CHANGE_JOIN || kind > CHANGE_MOVE || member >= UINT16_MAX ||
        other >= UINT16_MAX || flags > (FLAG_PLANNED | FLAG_LOSS_ACCEPTED)) {
        c->bad = true;
        return;
    }
    out->kind = (enum change_kind)kind;
    out->member = (member_number)member;
    out->other = (member_number)other;
    out->is_planned = flags & FLAG_PLANNED;
    out->loss_accepted = flags & FLAG_LOSS_ACCEPTED;
    if (!is_sound(out))
        c->bad = true;
}

/* Reads one more, which may name nobody whom another names. */
static void read_next(struct cur *c, struct changes *q)
{
    struct change *next = &q->items[q->count];
    read_change(c, q->count ? next[-1].id : 0, next);
    if (change_of_member(q, next->member) || change_of_member(q, next->other) ||
        (next->member == MEMBER_NONE && of_kind(q, next->kind)))
        c->bad = true;
}

void changes_read(struct cur *c, struct changes *q)
{
    *q = (struct changes){0};
    uint64_t step = cur_varint(c);
    q->step_epoch = cur_varint(c);
    q->changed_epoch = cur_varint(c);
    q->since_epoch = cur_varint(c);
    q->since_s = cur_zigzag(c);
    uint64_t count = cur_varint(c);
    if (!cur_ok(c) || step > CHANGE_BOTH || count > CHANGES_MAX) {
        c->bad = true;
        return;
    }
    q->step = (enum change_step)step;
    for (; q->count < count && cur_ok(c); q->count++)
        read_next(c, q);
    read_passed(c, &q->passed);
    bool under_way = q->step != CHANGE_WAITING;
    if ((planned_count(q) != 0) != under_way || (q->step_epoch != 0) != under_way ||
        (q->passed.count && !under_way) || (q->since_epoch != 0) != under_way)
        c->bad = true;
}

void change_plan_put(struct buf *out, const struct change_plan *p)
{
    buf_varint(out, p->step);
    buf_varint(out, p->changed_epoch);
    buf_zigzag(out, p->wall_s);
    buf_varint(out, p->count);
    for (uint8_t i = 0; i < p->count; i++)
        buf_varint(out, p->ids[i]);
    put_passed(out, &p->passed);
}

void change_plan_read(struct cur *c, struct change_plan *p)
{
    uint64_t step = cur_varint(c);
    *p = (struct change_plan){.changed_epoch = cur_varint(c)};
    p->wall_s = cur_zigzag(c);
    uint64_t count = cur_varint(c);
    if (!cur_ok(c) || step > CHANGE_DONE || count > CHANGES_MAX) {
        c->bad = true;
        return;
    }
    p->step = (enum change_step)step;
    while (p->count < count)
        p->ids[p->count++] = cur_varint(c);
    read_passed(c, &p->passed);
    c->bad |= p->passed.count && p->step != CHANGE_COPY;
}
