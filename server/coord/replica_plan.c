/* See replica_plan.h. */
#include "server/coord/replica_plan.h"

struct entry {
    member_number member;
    struct record {
        uint32_t overdue; /* calls that are overdue and have not ended */
        enum doubt last;  /* that the last call to end has left */
    } of[CALL_KINDS];
    int64_t repair_us; /* how long the last overdue repair took */
};

static const enum doubt doubt_after[CALL_KINDS][PLAN_FAILED + 1] = {
    [CALL_READ] = {[PLAN_OVERDUE] = DOUBT_READ_OVERDUE,
                   [PLAN_ANSWERED] = DOUBT_NONE,
                   [PLAN_ANSWERED_LATE] = DOUBT_READ_LATE,
                   [PLAN_FAILED] = DOUBT_READ_FAILED},
    [CALL_REPAIR] = {[PLAN_OVERDUE] = DOUBT_REPAIR_OVERDUE,
                     [PLAN_ANSWERED] = DOUBT_NONE,
                     [PLAN_ANSWERED_LATE] = DOUBT_REPAIR_LATE,
                     [PLAN_FAILED] = DOUBT_REPAIR_FAILED},
};

static struct entry *find_entry(const struct replica_plan *p, member_number member)
{
    struct entry *entries = (void *)p->entries.p;
    for (size_t i = 0; i < p->entries.n / sizeof *entries; i++)
        if (entries[i].member == member)
            return &entries[i];
    return NULL;
}

/* Adds an entry for the call's member if it has none. */
static struct entry *entry_of(const struct plan_call *c)
{
    struct buf *all = &c->plan->entries;
    struct entry *e = find_entry(c->plan, c->member);
    if (e)
        return e;
    buf_put(all, &(struct entry){.member = c->member}, sizeof *e);
    return (void *)(all->p + all->n - sizeof *e);
}

void replica_plan_record(struct plan_call *c, enum plan_event event, struct mono_us now)
{
    /* A response that was neither needed nor overdue, such as that to a probe, says nothing. */
    if (event == PLAN_ANSWERED_LATE && !c->is_overdue)
        return;
    struct entry *e = event == PLAN_ANSWERED ? find_entry(c->plan, c->member) : entry_of(c);
    if (e == NULL)
        return;
    struct record *r = &e->of[c->kind];
    if (event == PLAN_OVERDUE) {
        r->overdue += !c->is_overdue;
        c->is_overdue = true;
        return;
    }
    if (c->is_overdue) {
        r->overdue--;
        if (c->kind == CALL_REPAIR)
            e->repair_us = now.us - c->sent.us;
        c->is_overdue = false;
    }
    if (r->last != DOUBT_REPAIR_FAILED)
        r->last = doubt_after[c->kind][event];
}

void replica_plan_redirect(struct plan_call *c, member_number member)
{
    if (c->is_overdue)
        entry_of(c)->of[c->kind].overdue--;
    c->member = member;
    if (c->is_overdue)
        entry_of(c)->of[c->kind].overdue++;
}

enum doubt replica_plan_doubt(const struct replica_plan *p, member_number member)
{
    const struct entry *e = find_entry(p, member);
    enum doubt most = DOUBT_NONE;
    for (int kind = 0; e && kind < CALL_KINDS; kind++) {
        if (e->of[kind].overdue && doubt_after[kind][PLAN_OVERDUE] > most)
            most = doubt_after[kind][PLAN_OVERDUE];
        if (e->of[kind].last > most)
            most = e->of[kind].last;
    }
    return most;
}

void replica_plan_inherit(struct replica_plan *p, const struct replica_plan *earlier)
{
    const struct entry *entries = (const void *)earlier->entries.p;
    for (size_t i = 0; i < earlier->entries.n / sizeof *entries; i++) {
        enum doubt d = replica_plan_doubt(earlier, entries[i].member);
        struct entry e = {.member = entries[i].member};
        e.of[CALL_READ].last = d >= DOUBT_ABANDONED ? DOUBT_ABANDONED : DOUBT_READ_LATE;
        if (d != DOUBT_NONE)
            buf_put(&p->entries, &e, sizeof e);
    }
}

int64_t replica_plan_repair_us(const struct replica_plan *p, member_number member)
{
    const struct entry *e = find_entry(p, member);
    return e ? e->repair_us : 0;
}

uint32_t replica_plan_overdue(const struct replica_plan *p)
{
    const struct entry *entries = (const void *)p->entries.p;
    uint32_t count = 0;
    for (size_t i = 0; i < p->entries.n / sizeof *entries; i++)
        count += entries[i].of[CALL_READ].overdue + entries[i].of[CALL_REPAIR].overdue;
    return count;
}
