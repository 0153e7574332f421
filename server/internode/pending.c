/* Messages that are out: see pending.h. */
#include "server/internode/pending.h"

#include <stdlib.h>

void pending_init(struct pending *p)
{
    *p = (struct pending){.slots_count = 1, .next_tick = INT64_MAX};
    p->buckets = xcalloc(PENDING_BUCKETS, sizeof *p->buckets);
}

void pending_free(struct pending *p)
{
    free(p->slots);
    free(p->buckets);
}

static uint32_t bucket_of(int64_t tick)
{
    return (uint32_t)((uint64_t)tick % PENDING_BUCKETS);
}

static int64_t tick_of(struct mono_us t)
{
    return t.us >> PENDING_TICK_BITS;
}

static uint32_t new_slot(struct pending *p)
{
    uint32_t i = p->free;
    if (i) {
        p->free = p->slots[i].link_next;
        return i;
    }
    if (p->slots_count >= p->slots_cap) {
        p->slots_cap = p->slots_cap ? p->slots_cap * 2 : 64;
        p->slots = xrealloc(p->slots, p->slots_cap * sizeof *p->slots);
    }
    i = p->slots_count++;
    p->slots[i] = (struct pending_slot){0};
    return i;
}

static void link_in(struct pending *p, uint32_t i)
{
    struct pending_slot *s = &p->slots[i];
    s->link_prev = 0;
    s->link_next = s->link->first;
    if (s->link_next)
        p->slots[s->link_next].link_prev = i;
    s->link->first = i;
    uint32_t b = bucket_of(tick_of(s->deadline));
    s->wheel_prev = 0;
    s->wheel_next = p->buckets[b];
    if (s->wheel_next)
        p->slots[s->wheel_next].wheel_prev = i;
    p->buckets[b] = i;
    p->occupied[b / 64] |= 1ull << b % 64;
}

static void link_out(struct pending *p, uint32_t i)
{
    const struct pending_slot *s = &p->slots[i];
    if (s->link_next)
        p->slots[s->link_next].link_prev = s->link_prev;
    if (s->link_prev)
        p->slots[s->link_prev].link_next = s->link_next;
    else
        s->link->first = s->link_next;
    uint32_t b = bucket_of(tick_of(s->deadline));
    if (s->wheel_next)
        p->slots[s->wheel_next].wheel_prev = s->wheel_prev;
    if (s->wheel_prev)
        p->slots[s->wheel_prev].wheel_next = s->wheel_next;
    else
        p->buckets[b] = s->wheel_next;
    if (p->buckets[b] == 0)
        p->occupied[b / 64] &= ~(1ull << b % 64);
}

uint64_t pending_add(struct pending *p, struct message *m, struct pending_of_link *link,
                     struct mono_us deadline, struct now now)
{
    ensure(!pending_is_late(deadline, now));
    if (p->count == 0 && tick_of(now.mono) > p->tick)
        p->tick = tick_of(now.mono); /* nothing was passed over */
    uint32_t i = new_slot(p);
    struct pending_slot *s = &p->slots[i];
    s->m = m;
    s->link = link;
    s->deadline = deadline;
    s->generation++;
    link_in(p, i);
    p->count++;
    if (tick_of(deadline) < p->next_tick)
        p->next_tick = tick_of(deadline);
    return (uint64_t)s->generation << 32 | i;
}

struct message *pending_find(const struct pending *p, uint64_t id,
                             const struct pending_of_link *link)
{
    uint32_t i = (uint32_t)id;
    if (i == 0 || i >= p->slots_count)
        return NULL;
    const struct pending_slot *s = &p->slots[i];
    return s->m && s->generation == id >> 32 && s->link == link ? s->m : NULL;
}

static struct message *take_message(struct pending *p, uint32_t i)
{
    struct pending_slot *s = &p->slots[i];
    struct message *m = s->m;
    link_out(p, i);
    s->m = NULL;
    s->link = NULL;
    s->link_next = p->free;
    p->free = i;
    if (--p->count == 0)
        p->next_tick = INT64_MAX;
    return m;
}

void pending_remove(struct pending *p, uint64_t id)
{
    take_message(p, (uint32_t)id);
}

struct message *pending_take_of_link(struct pending *p, struct pending_of_link *link)
{
    return link->first ? take_message(p, link->first) : NULL;
}

/* The first tick after p->tick whose bucket is occupied: perhaps by a message of a later turn. */
static int64_t next_occupied(const struct pending *p)
{
    if (p->count == 0)
        return INT64_MAX;
    uint32_t from = bucket_of(p->tick + 1);
    for (uint32_t n = 0; n < PENDING_BUCKETS;) {
        uint32_t b = (from + n) % PENDING_BUCKETS;
        uint64_t bits = p->occupied[b / 64] >> b % 64;
        if (bits)
            return p->tick + 1 + n + __builtin_ctzll(bits);
        n += 64 - b % 64;
    }
    /* Only those before `from` in its own word are left. */
    return p->tick + 1;
}

struct message *pending_take_late(struct pending *p, struct now now)
{
    int64_t until = tick_of(now.mono);
    while (p->next_tick <= until) {
        /* Buckets are reused every turn: what is older than one turn is in one of the last
         * turn's. */
        if (p->next_tick < until - PENDING_BUCKETS + 1)
            p->next_tick = until - PENDING_BUCKETS + 1;
        uint32_t b = bucket_of(p->next_tick);
        for (uint32_t i = p->buckets[b]; i; i = p->slots[i].wheel_next)
            if (tick_of(p->slots[i].deadline) <= until)
                return take_message(p, i);
        p->tick = p->next_tick;
        p->next_tick = next_occupied(p);
    }
    return NULL;
}

struct mono_us pending_deadline(const struct pending *p)
{
    return p->next_tick == INT64_MAX ? MONO_NEVER
                                     : (struct mono_us){p->next_tick << PENDING_TICK_BITS};
}
