/* See rates.h. A limit of n requests a second lets one begin every 1/n s; who was quiet may be
 * ahead of that by AHEAD_NS. */
#include "server/execute/rates.h"

#include "server/execute/execute_priv.h"

#include <stdlib.h>

enum { AHEAD_NS = 100 * 1000 * 1000 };
static const int64_t warn_again_us = 30ll * 60 * 1000 * 1000;

void rate_uses_free(struct rate_uses *u)
{
    hot_partitions_free(&u->partitions);
    for (size_t i = 0; i < sizeof u->roles / sizeof *u->roles; i++)
        for (struct role_use *r = u->roles[i], *next; r; r = next) {
            next = r->next;
            free(r);
        }
}

bool rate_uses_warn(struct rate_uses *u, struct mono_us now)
{
    int64_t last = atomic_load_explicit(&u->warned_us, memory_order_relaxed);
    return (last == 0 || now.us - last >= warn_again_us) &&
           atomic_compare_exchange_strong(&u->warned_us, &last, now.us);
}

static struct role_use *find(struct role_use *r, uint32_t role)
{
    while (r && r->role != role)
        r = r->next;
    return r;
}

/* Roles stay here once they were used: their numbers are never used again. */
static struct role_use *use_of(struct rate_uses *u, uint32_t role)
{
    _Atomic(struct role_use *) *first = &u->roles[role % 256];
    struct role_use *head = atomic_load(first), *found = find(head, role), *made = NULL;
    while (found == NULL) {
        if (made == NULL)
            made = xcalloc(1, sizeof *made);
        made->role = role;
        made->next = head;
        if (atomic_compare_exchange_strong(first, &head, made))
            return made;
        found = find(head, role);
    }
    free(made);
    return found;
}

bool rates_join(struct caller *c, uint32_t role, uint32_t most)
{
    const struct execute_access *a = c->host->access;
    if (a == NULL || a->uses == NULL)
        return true;
    struct role_use *use = use_of(a->uses, role);
    if (atomic_fetch_add(&use->connections, 1) >= most && most) {
        atomic_fetch_sub(&use->connections, 1);
        return false;
    }
    c->use = use;
    return true;
}

void rates_leave(struct caller *c)
{
    if (c->use)
        atomic_fetch_sub(&c->use->connections, 1);
    c->use = NULL;
}

static uint32_t limit_of_role(const struct caller *c)
{
    const struct access_role *r = c->use ? access_role(c->host->coord.view->access, c->role) : NULL;
    return r ? r->requests_per_second_max : 0;
}

void rates_follow(struct caller *c)
{
    const struct execute_access *a = c->host->access;
    c->paced = a && a->uses && c->role != ROLE_OWNER &&
               (a->requests_per_second_max != 0 || limit_of_role(c) != 0);
}

/* Returns 0 and counts one, or for how long there is none. */
static int64_t take_from_rate(_Atomic int64_t *next_ns, uint32_t most, int64_t now_ns)
{
    int64_t due = atomic_load_explicit(next_ns, memory_order_relaxed), from;
    do {
        if (due > now_ns)
            return (due - now_ns) / 1000 + 1;
        from = due < now_ns - AHEAD_NS ? now_ns - AHEAD_NS : due;
    } while (!atomic_compare_exchange_weak(next_ns, &due, from + 1000000000 / most));
    return 0;
}

int64_t rates_wait_us(struct caller *c, uint32_t *most)
{
    const struct execute_access *a = c->host->access;
    int64_t now_ns = c->host->now.mono.us * 1000, wait = 0;
    uint32_t of_role = limit_of_role(c), of_node = a->requests_per_second_max;
    if (of_role)
        wait = take_from_rate(&c->use->next_ns, *most = of_role, now_ns);
    if (wait || of_node == 0)
        return wait;
    /* Who has to wait for one limit takes nothing of the other: it is others' too. */
    wait = take_from_rate(&a->uses->next_ns, *most = of_node, now_ns);
    if (wait && of_role)
        atomic_fetch_sub(&c->use->next_ns, 1000000000 / of_role);
    return wait;
}
