/* See admission.h. */
#include "server/execute/admission.h"

#include <stdatomic.h>

enum {
    LOOK_US = 250 * 1000,
    SHORTAGE_US = 10 * 1000 * 1000,
    /* Of a node with an authenticator. Each shard has its share, but at least NEWCOMERS_MIN. */
    NEWCOMERS_MAX = 1000,
    NEWCOMERS_MIN = 16,
    LOGIN_WAIT_US = 10 * 1000 * 1000,
    /* A connection keeps up if it moves as many bytes as it holds within this time. */
    TURNOVER_US = 8 * 1000 * 1000,
    /* It is slow once it has not kept up for so long. */
    SLOW_US = 2 * 1000 * 1000,
    /* While others starve, slow connections keep one part in so many of the memory. */
    SLOW_PART = 4,
    STARVING_US = 1000 * 1000,
};

/* --- The node --------------------------------------------------------------------------------- */

static bool is_recent(const _Atomic int64_t *at_us, struct mono_us now, int64_t for_us)
{
    int64_t us = atomic_load_explicit(at_us, memory_order_relaxed);
    return us && now.us < us + for_us;
}

void admission_note(struct node_admission *a, enum shortage what, struct mono_us now)
{
    if (a)
        atomic_store_explicit(&a->last_us[what], now.us, memory_order_relaxed);
}

bool admission_is_short(const struct node_admission *a, enum shortage what, struct mono_us now)
{
    return a && is_recent(&a->last_us[what], now, SHORTAGE_US);
}

bool admission_is_ready(const struct node_admission *a)
{
    return a && atomic_load_explicit(&a->is_ready, memory_order_relaxed);
}

/* --- Newcomers -------------------------------------------------------------------------------- */

static void end(struct caller *c)
{
    admission_know(c);
    c->behind_us = 0;
    c->calls->end(c);
}

/* Newcomers never take more than half of the descriptors that clients may have. */
static uint32_t newcomers_of_a_shard(const struct execute_host *h)
{
    uint32_t most = h->limits->descriptors_max ? h->limits->descriptors_max / 2 : UINT32_MAX;
    if (host_authenticates(h) && most > NEWCOMERS_MAX)
        most = NEWCOMERS_MAX;
    most /= h->topology->shards;
    return most < NEWCOMERS_MIN ? NEWCOMERS_MIN : most;
}

void admission_greet(struct caller *c)
{
    struct execute_host *h = c->host;
    c->new_since = h->now.mono;
    h->newcomers.max = newcomers_of_a_shard(h);
    struct newcomer *other = newcomers_add(&h->newcomers, &c->newcomer, login_client(c));
    if (other)
        end(container_of(other, struct caller, newcomer));
}

static void end_late_newcomers(struct execute_host *h)
{
    list_for_each_safe(it, tmp, &h->newcomers.list)
    {
        struct caller *c = container_of(it, struct caller, newcomer.item);
        /* However busily he talks: a byte now and then would hold the place for ever. */
        if (c->new_since.us + LOGIN_WAIT_US <= h->now.mono.us && !c->calls->is_logging_in(c))
            end(c);
    }
}

/* --- Slow connections ------------------------------------------------------------------------- */

void admission_note_waiting(struct execute_host *h)
{
    if (h->limits->admission)
        atomic_store_explicit(&h->limits->admission->wanted_us, h->now.mono.us,
                              memory_order_relaxed);
}

void admission_note_refusal(struct execute_host *h)
{
    h->counters.overloaded++;
    admission_note_waiting(h);
    admission_note(h->limits->admission, SHORT_OF_MEMORY, h->now.mono);
}

/* The shards share their memory, so the request that lacks it may be another shard's. Or it may be
 * the next one to come. */
static bool others_starve(struct execute_host *h)
{
    const struct node_admission *a = h->limits->admission;
    if (a && is_recent(&a->wanted_us, h->now.mono, STARVING_US))
        return true;
    bool starve = !execute_has_room(h, LEASE_BYTES);
    execute_give_back(h);
    return starve;
}

static size_t held_bytes(const struct caller *c)
{
    return c->calls->transfer_bytes ? c->calls->transfer_bytes(c) : 0;
}

/* Returns the memory that c holds if it is slow, else 0. */
static size_t measure(struct caller *c, int64_t passed_us)
{
    size_t held = held_bytes(c);
    c->behind_us += passed_us;
    if ((double)c->moved_bytes * TURNOVER_US >= (double)held * (double)c->behind_us) {
        c->behind_us = 0;
        c->moved_bytes = 0;
    }
    return c->behind_us >= SLOW_US ? held : 0;
}

/* Ends the slow connections that hold at least least_bytes, until `excess` bytes are freed. Returns
 * what remains to be freed. */
static size_t end_slow(struct execute_host *h, size_t least_bytes, size_t excess)
{
    list_for_each(it, &h->callers)
    {
        struct caller *c = container_of(it, struct caller, link);
        size_t held = excess && c->behind_us >= SLOW_US ? held_bytes(c) : 0;
        if (held < least_bytes)
            continue;
        excess -= held < excess ? held : excess;
        end(c);
    }
    return excess;
}

/* The largest go first, until the rest is a small part of the memory. Even that part may be what a
 * large request waits for, so nobody is slow for longer than a request may wait. */
static void free_memory(struct execute_host *h, size_t slow_bytes)
{
    const struct request_limits *l = h->limits;
    size_t share =
        l->node_memory_bytes ? l->node_memory_bytes / h->topology->shards : l->memory_bytes_max;
    size_t excess = slow_bytes > share / SLOW_PART ? slow_bytes - share / SLOW_PART : 0;
    for (size_t least = slow_bytes; excess && least; least /= 2)
        excess = end_slow(h, least, excess);
    list_for_each(it, &h->callers)
    {
        struct caller *c = container_of(it, struct caller, link);
        if (c->behind_us >= SLOW_US && c->behind_us >= l->request_timeout_us)
            end(c);
    }
}

void admission_tick(struct execute_host *h)
{
    int64_t passed_us = h->now.mono.us - h->admission_looked.us;
    if (passed_us < LOOK_US)
        return;
    h->admission_looked = h->now.mono;
    if (host_authenticates(h))
        end_late_newcomers(h);
    /* A pause of the node itself is not the fault of its clients. */
    passed_us = passed_us < 2 * LOOK_US ? passed_us : 2 * LOOK_US;
    size_t slow_bytes = 0;
    list_for_each(it, &h->callers) slow_bytes +=
        measure(container_of(it, struct caller, link), passed_us);
    if (slow_bytes && others_starve(h))
        free_memory(h, slow_bytes);
}
