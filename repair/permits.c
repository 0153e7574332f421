/* Permits of the cluster: see permits.h.
 *
 *   request = version u8 (1), kind u8 (ask, give back), slot u16 (ANY_SLOT: the receiver's choice),
 *   urgency u32, permit u64
 *   reply   = version u8 (1), granted u8, slot u16 */
#include "repair/permits.h"

#include "cql/base/prng.h"

#include <stdlib.h>

enum { VERSION = 1, ASK = 1, GIVE_BACK = 2, ANY_SLOT = 0xFFFF };

/* What this member has lent. */
struct slot {
    uint16_t holder; /* 0: nobody */
    uint64_t permit;
    int64_t until_us;
};

struct member_entry {
    struct permits_member m;
    /* Of one that was told to wait: others less urgent are not served before it. */
    uint32_t urgency;
    uint64_t permit;
    int64_t waits_until_us; /* 0: does not wait */
};

struct vote {
    uint16_t member;
    bool out, asked;
    int64_t granted_us; /* when the ask that it granted last was sent; INT64_MIN: none */
};

enum phase { WAITING, ASKING_FIRST, ASKING_ALL, HOLDING, GONE };

struct permit {
    uint32_t handle;
    enum phase phase;
    uint64_t id; /* of this attempt */
    uint32_t urgency;
    uint16_t slot;
    int64_t next_us;    /* WAITING: next attempt; HOLDING: next renewal */
    int64_t trusted_us; /* HOLDING: until when */
    struct vote *votes; /* as lenders */
    size_t votes_count;
};

struct ask {
    uint32_t id, handle;
    uint16_t to, slot;
    uint8_t kind;
    bool sent;
    uint64_t permit;
    uint32_t urgency;
    int64_t sent_us;
};

struct permits {
    struct permits_options o;
    struct prng random;
    int64_t lends_from_us; /* what was lent before the start has ended */
    uint32_t slots_max;
    struct slot *slots;
    size_t slots_count;
    struct member_entry *members;
    size_t members_count;
    struct permit *permits;
    size_t permits_count;
    struct ask *asks; /* to be sent, and sent */
    size_t asks_count, asks_cap;
    uint32_t next_handle, next_ask;
};

static void *grown(void *p, size_t count, size_t size)
{
    void *q = xrealloc(p, (count ? count : 1) * size);
    return q;
}

struct permits *permits_new(const struct permits_options *o, struct now now)
{
    struct permits *p = xcalloc(1, sizeof *p);
    p->o = *o;
    p->lends_from_us = now.mono.us + (o->fresh ? 0 : o->lease_us);
    prng_init(&p->random, o->seed);
    return p;
}

void permits_free(struct permits *p)
{
    for (size_t i = 0; i < p->permits_count; i++)
        free(p->permits[i].votes);
    free(p->permits);
    free(p->asks);
    free(p->members);
    free(p->slots);
    free(p);
}

static struct member_entry *member_of(const struct permits *p, uint16_t number)
{
    size_t low = 0, high = p->members_count;
    while (low < high) {
        size_t mid = (low + high) / 2;
        if (p->members[mid].m.number < number)
            low = mid + 1;
        else
            high = mid;
    }
    return low < p->members_count && p->members[low].m.number == number ? &p->members[low] : NULL;
}

/* --- As a member ------------------------------------------------------------------------------ */

static bool is_free(const struct slot *s, int64_t now_us)
{
    return s->holder == 0 || s->until_us <= now_us;
}

static uint32_t free_slots(const struct permits *p, int64_t now_us)
{
    uint32_t taken = 0;
    for (size_t i = 0; i < p->slots_count && i < p->slots_max; i++)
        taken += !is_free(&p->slots[i], now_us);
    return p->slots_max - taken;
}

static uint16_t slot_held(const struct permits *p, uint16_t holder, uint64_t permit)
{
    for (size_t i = 0; i < p->slots_count; i++)
        if (p->slots[i].holder == holder && p->slots[i].permit == permit)
            return (uint16_t)i;
    return ANY_SLOT;
}

/* The slot for one who leaves the choice; ANY_SLOT: it is to wait. */
static uint16_t choose_slot(struct permits *p, struct member_entry *from, uint64_t permit,
                            uint32_t urgency, int64_t now_us)
{
    uint16_t own = slot_held(p, from->m.number, permit);
    if (own != ANY_SLOT)
        return own;
    uint32_t before = 0;
    for (size_t i = 0; i < p->members_count; i++) {
        const struct member_entry *m = &p->members[i];
        before += m != from && m->waits_until_us > now_us && m->urgency > urgency;
    }
    if (before < free_slots(p, now_us))
        for (uint32_t k = 0; k < p->slots_max; k++)
            if (k >= p->slots_count || is_free(&p->slots[k], now_us))
                return (uint16_t)k;
    from->urgency = urgency;
    from->permit = permit;
    from->waits_until_us = now_us + 2 * p->o.retry_us;
    return ANY_SLOT;
}

static struct slot *slot_at(struct permits *p, uint16_t k)
{
    if (k >= p->slots_count) {
        p->slots = grown(p->slots, (size_t)k + 1, sizeof *p->slots);
        memset(p->slots + p->slots_count, 0, (k + 1 - p->slots_count) * sizeof *p->slots);
        p->slots_count = (size_t)k + 1;
    }
    return &p->slots[k];
}

/* ANY_SLOT: refused. */
static uint16_t lend(struct permits *p, int64_t now_us, struct member_entry *from, uint16_t k,
                     uint64_t permit, uint32_t urgency)
{
    if (now_us < p->lends_from_us)
        return ANY_SLOT;
    if (k == ANY_SLOT)
        k = choose_slot(p, from, permit, urgency, now_us);
    if (k >= PERMIT_SLOTS_MAX)
        return ANY_SLOT;
    bool own =
        k < p->slots_count && p->slots[k].holder == from->m.number && p->slots[k].permit == permit;
    if (!own && (k >= p->slots_max || !is_free(slot_at(p, k), now_us)))
        return ANY_SLOT;
    *slot_at(p, k) = (struct slot){
        .holder = from->m.number, .permit = permit, .until_us = now_us + p->o.lease_us};
    if (from->permit == permit)
        from->waits_until_us = 0;
    return k;
}

static void take_back(struct permits *p, struct member_entry *from, uint64_t permit)
{
    uint16_t k = slot_held(p, from->m.number, permit);
    if (k != ANY_SLOT)
        p->slots[k] = (struct slot){0};
    if (from->permit == permit)
        from->waits_until_us = 0;
}

err_t permits_request(struct permits *p, struct now now, uint16_t from, struct bytes request,
                      struct buf *reply)
{
    struct cur c = cur_of(request);
    uint8_t version = cur_u8(&c), kind = cur_u8(&c);
    uint16_t slot = cur_be16(&c);
    uint32_t urgency = cur_be32(&c);
    uint64_t permit = cur_be64(&c);
    if (!cur_ok(&c) || !cur_at_end(&c) || version != VERSION || (kind != ASK && kind != GIVE_BACK))
        return ERR_PROTOCOL;
    struct member_entry *m = member_of(p, from);
    uint16_t lent = ANY_SLOT;
    if (m && kind == ASK)
        lent = lend(p, now.mono.us, m, slot, permit, urgency);
    else if (m)
        take_back(p, m, permit);
    buf_u8(reply, VERSION);
    buf_u8(reply, lent != ANY_SLOT);
    buf_be16(reply, lent);
    return OK;
}

uint32_t permits_lent(const struct permits *p, struct now now)
{
    return p->slots_max - free_slots(p, now.mono.us);
}

/* --- As one who wants ------------------------------------------------------------------------- */

static struct permit *permit_of(const struct permits *p, uint32_t handle)
{
    for (size_t i = 0; i < p->permits_count; i++)
        if (p->permits[i].handle == handle)
            return &p->permits[i];
    return NULL;
}

static struct vote *vote_of(struct permit *w, uint16_t member)
{
    for (size_t i = 0; i < w->votes_count; i++)
        if (w->votes[i].member == member)
            return &w->votes[i];
    return NULL;
}

static int64_t trust_us(const struct permits *p)
{
    return p->o.lease_us / 4 * 3;
}

static size_t lenders_count(const struct permits *p)
{
    return p->members_count < PERMIT_LENDERS_MAX ? p->members_count : PERMIT_LENDERS_MAX;
}

static const struct member_entry *lender_at(const struct permits *p, size_t i)
{
    return &p->members[i * p->members_count / lenders_count(p)];
}

static void renew_votes(const struct permits *p, struct permit *w)
{
    struct vote *votes = grown(NULL, lenders_count(p), sizeof *votes);
    for (size_t i = 0; i < lenders_count(p); i++) {
        uint16_t member = lender_at(p, i)->m.number;
        const struct vote *old = vote_of(w, member);
        votes[i] = old ? *old : (struct vote){.member = member, .granted_us = INT64_MIN};
    }
    free(w->votes);
    w->votes = votes;
    w->votes_count = lenders_count(p);
}

static size_t majority(const struct permits *p)
{
    return lenders_count(p) / 2 + 1;
}

static void take_vote(struct permits *p, struct permit *w, struct now now, uint16_t member,
                      int64_t sent_us, bool granted, uint16_t slot);

static void request_put(const struct ask *a, struct buf *out)
{
    buf_u8(out, VERSION);
    buf_u8(out, a->kind);
    buf_be16(out, a->slot);
    buf_be32(out, a->urgency);
    buf_be64(out, a->permit);
}

/* To this node itself at once, to another one as a request to be carried. */
static void ask_lender(struct permits *p, struct permit *w, struct now now, uint16_t to,
                       uint8_t kind, uint16_t slot)
{
    struct vote *v = vote_of(w, to);
    if (to == p->o.self) {
        struct member_entry *m = member_of(p, to);
        if (kind == GIVE_BACK) {
            take_back(p, m, w->id);
            return;
        }
        uint16_t lent = lend(p, now.mono.us, m, slot, w->id, w->urgency);
        take_vote(p, w, now, to, now.mono.us, lent != ANY_SLOT, lent);
        return;
    }
    if (p->asks_count == p->asks_cap) {
        p->asks_cap = p->asks_cap ? 2 * p->asks_cap : 16;
        p->asks = grown(p->asks, p->asks_cap, sizeof *p->asks);
    }
    p->asks[p->asks_count++] = (struct ask){.id = ++p->next_ask,
                                            .handle = w->handle,
                                            .to = to,
                                            .slot = slot,
                                            .kind = kind,
                                            .permit = w->id,
                                            .urgency = w->urgency};
    if (v && kind == ASK)
        v->out = v->asked = true;
}

static void draw_id(struct permits *p, struct permit *w)
{
    do
        w->id = prng_u64(&p->random);
    while (w->id == 0);
}

/* Whoever may have lent something is told that it is not wanted. */
static void give_back(struct permits *p, struct permit *w, struct now now)
{
    /* What was not even sent is not sent any more. */
    size_t kept = 0;
    for (size_t i = 0; i < p->asks_count; i++)
        if (p->asks[i].sent || p->asks[i].kind != ASK || p->asks[i].handle != w->handle)
            p->asks[kept++] = p->asks[i];
    p->asks_count = kept;
    for (size_t i = 0; i < w->votes_count; i++) {
        struct vote *v = &w->votes[i];
        const struct member_entry *m = member_of(p, v->member);
        if (v->asked && m && (m->m.up || v->member == p->o.self))
            ask_lender(p, w, now, v->member, GIVE_BACK, w->slot);
        *v = (struct vote){.member = v->member, .granted_us = INT64_MIN};
    }
    draw_id(p, w); /* what still comes for the old one does not count */
}

static int64_t some_time(struct permits *p, int64_t us)
{
    return us * 3 / 4 + (int64_t)prng_below(&p->random, (uint64_t)us / 2 + 1);
}

static void wait_and_retry(struct permits *p, struct permit *w, struct now now)
{
    w->phase = WAITING;
    w->next_us = now.mono.us + some_time(p, p->o.retry_us);
}

static void fail_attempt(struct permits *p, struct permit *w, struct now now)
{
    give_back(p, w, now);
    wait_and_retry(p, w, now);
}

static const struct member_entry *first_living(const struct permits *p)
{
    for (size_t i = 0; i < lenders_count(p); i++)
        if (lender_at(p, i)->m.up || lender_at(p, i)->m.number == p->o.self)
            return lender_at(p, i);
    return NULL;
}

static void begin_attempt(struct permits *p, struct permit *w, struct now now)
{
    const struct member_entry *first = first_living(p);
    if (first == NULL) {
        wait_and_retry(p, w, now);
        return;
    }
    w->phase = ASKING_FIRST;
    w->slot = ANY_SLOT;
    ask_lender(p, w, now, first->m.number, ASK, ANY_SLOT);
}

/* All that are up and have not lent it yet; those that have as well when it is renewed. */
static void ask_all(struct permits *p, struct permit *w, struct now now)
{
    bool own = false;
    for (size_t i = 0; i < w->votes_count; i++) {
        struct vote *v = &w->votes[i];
        const struct member_entry *m = member_of(p, v->member);
        if (v->out || (w->phase != HOLDING && v->granted_us != INT64_MIN))
            continue;
        if (v->member == p->o.self)
            own = true;
        else if (m && m->m.up)
            ask_lender(p, w, now, v->member, ASK, w->slot);
    }
    if (own) /* last: its vote is counted at once */
        ask_lender(p, w, now, p->o.self, ASK, w->slot);
}

static int newest_first(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x < y) - (x > y);
}

/* Until when a majority has lent it for certain; INT64_MIN: no majority. */
static int64_t trusted_until(const struct permits *p, const struct permit *w)
{
    int64_t *at = xmalloc((w->votes_count ? w->votes_count : 1) * sizeof *at);
    for (size_t i = 0; i < w->votes_count; i++)
        at[i] = w->votes[i].granted_us;
    qsort(at, w->votes_count, sizeof *at, newest_first);
    int64_t nth = w->votes_count >= majority(p) ? at[majority(p) - 1] : INT64_MIN;
    free(at);
    return nth == INT64_MIN ? INT64_MIN : nth + trust_us(p);
}

/* After a vote, or when members changed. */
static void count_votes(struct permits *p, struct permit *w, struct now now)
{
    size_t granted = 0, out = 0;
    for (size_t i = 0; i < w->votes_count; i++) {
        granted += w->votes[i].granted_us != INT64_MIN;
        out += w->votes[i].out;
    }
    if (w->phase == ASKING_ALL && granted >= majority(p)) {
        w->trusted_us = trusted_until(p, w);
        w->phase = HOLDING;
        w->next_us = now.mono.us + trust_us(p) / 3;
    } else if (w->phase == ASKING_ALL && granted + out < majority(p)) {
        fail_attempt(p, w, now);
    } else if (w->phase == HOLDING) {
        w->trusted_us = trusted_until(p, w);
    }
    if (w->phase == HOLDING && w->trusted_us <= now.mono.us)
        w->phase = GONE;
}

static void take_vote(struct permits *p, struct permit *w, struct now now, uint16_t member,
                      int64_t sent_us, bool granted, uint16_t slot)
{
    struct vote *v = vote_of(w, member);
    if (v == NULL)
        return;
    v->out = false;
    v->asked = true;
    if (w->phase == ASKING_FIRST) {
        if (!granted || slot >= PERMIT_SLOTS_MAX) {
            wait_and_retry(p, w, now); /* stays in the first one's memory as waiting */
            return;
        }
        v->granted_us = sent_us;
        w->slot = slot;
        w->phase = ASKING_ALL;
        ask_all(p, w, now);
        if (w->phase == ASKING_ALL) /* alone, or by this node's own vote, it may be decided */
            count_votes(p, w, now);
        return;
    }
    if (w->phase != ASKING_ALL && w->phase != HOLDING)
        return;
    if (granted && slot == w->slot)
        v->granted_us = sent_us;
    else if (w->phase == ASKING_ALL)
        v->granted_us = INT64_MIN;
    count_votes(p, w, now);
}

uint32_t permits_want(struct permits *p, struct now now, uint32_t urgency)
{
    p->permits = grown(p->permits, p->permits_count + 1, sizeof *p->permits);
    struct permit *w = &p->permits[p->permits_count++];
    *w = (struct permit){.handle = ++p->next_handle, .urgency = urgency};
    draw_id(p, w);
    renew_votes(p, w);
    uint32_t handle = w->handle;
    begin_attempt(p, w, now);
    return handle;
}

void permits_set_urgency(struct permits *p, uint32_t handle, uint32_t urgency)
{
    struct permit *w = permit_of(p, handle);
    ensure(w != NULL);
    w->urgency = urgency;
}

void permits_release(struct permits *p, struct now now, uint32_t handle)
{
    struct permit *w = permit_of(p, handle);
    ensure(w != NULL);
    give_back(p, w, now);
    free(w->votes);
    *w = p->permits[--p->permits_count];
}

enum permit_state permits_state(const struct permits *p, uint32_t handle)
{
    const struct permit *w = permit_of(p, handle);
    ensure(w != NULL);
    return w->phase == GONE ? PERMIT_LOST : w->phase == HOLDING ? PERMIT_HELD : PERMIT_WANTED;
}

static bool awaits_votes(const struct permit *w)
{
    for (size_t i = 0; i < w->votes_count; i++)
        if (w->votes[i].out)
            return true;
    return false;
}

void permits_tick(struct permits *p, struct now now)
{
    for (size_t i = 0; i < p->permits_count; i++) {
        struct permit *w = &p->permits[i];
        /* Those it asked are no members any more. */
        if (w->phase == ASKING_FIRST && !awaits_votes(w))
            wait_and_retry(p, w, now);
        else if (w->phase == ASKING_ALL && !awaits_votes(w))
            count_votes(p, w, now);
        if (w->phase == WAITING && w->next_us <= now.mono.us) {
            begin_attempt(p, w, now);
        } else if (w->phase == HOLDING) {
            if (w->next_us <= now.mono.us) {
                w->next_us = now.mono.us + trust_us(p) / 3;
                ask_all(p, w, now);
            }
            count_votes(p, w, now);
        }
    }
}

bool permits_next_send(struct permits *p, struct now now, struct permits_send *out)
{
    permits_tick(p, now);
    for (size_t i = 0; i < p->asks_count; i++) {
        struct ask *a = &p->asks[i];
        if (a->sent)
            continue;
        a->sent = true;
        a->sent_us = now.mono.us;
        out->id = a->id;
        out->to = a->to;
        out->deadline.us = now.mono.us + p->o.request_us;
        struct buf b = {.p = out->request, .cap = sizeof out->request};
        request_put(a, &b);
        return true;
    }
    return false;
}

void permits_reply(struct permits *p, struct now now, uint32_t id, err_t err, struct bytes reply)
{
    size_t i = 0;
    while (i < p->asks_count && p->asks[i].id != id)
        i++;
    if (i == p->asks_count)
        return;
    struct ask a = p->asks[i];
    p->asks[i] = p->asks[--p->asks_count];
    struct permit *w = permit_of(p, a.handle);
    if (a.kind != ASK || w == NULL)
        return;
    struct cur c = cur_of(reply);
    uint8_t version = cur_u8(&c), granted = cur_u8(&c);
    uint16_t slot = cur_be16(&c);
    if (err != OK || !cur_ok(&c) || version != VERSION)
        granted = false;
    if (a.permit != w->id) /* an attempt that was given up: what it lent has been given back */
        return;
    take_vote(p, w, now, a.to, a.sent_us, granted, slot);
}

struct mono_us permits_deadline(const struct permits *p)
{
    struct mono_us d = MONO_NEVER;
    for (size_t i = 0; i < p->permits_count; i++) {
        const struct permit *w = &p->permits[i];
        int64_t at = w->phase == WAITING || w->phase == HOLDING ? w->next_us : INT64_MAX;
        if (w->phase == HOLDING && w->trusted_us < at)
            at = w->trusted_us;
        if (at < d.us)
            d.us = at;
    }
    for (size_t i = 0; i < p->asks_count; i++)
        if (!p->asks[i].sent)
            d.us = INT64_MIN;
    return d;
}

/* --- Members ---------------------------------------------------------------------------------- */

void permits_set_members(struct permits *p, const struct permits_member *members, size_t count,
                         uint32_t slots)
{
    struct member_entry *all = grown(NULL, count, sizeof *all);
    for (size_t i = 0; i < count; i++) {
        const struct member_entry *old = member_of(p, members[i].number);
        all[i] = old ? *old : (struct member_entry){0};
        all[i].m = members[i];
        ensure(i == 0 || members[i].number > members[i - 1].number);
    }
    free(p->members);
    p->members = all;
    p->members_count = count;
    p->slots_max = slots < PERMIT_SLOTS_MAX ? slots : PERMIT_SLOTS_MAX;
    for (size_t i = 0; i < p->permits_count; i++)
        renew_votes(p, &p->permits[i]);
}
