/* See rates.h. A limit of n requests a second lets one begin every 1/n s; who was quiet may be
 * ahead of that by AHEAD_NS. */
#include "server/session/rates.h"

#include "server/session/session_priv.h"

#include <stdlib.h>

enum { AHEAD_NS = 100 * 1000 * 1000 };
static const int64_t warn_again_us = 30ll * 60 * 1000 * 1000;

void session_uses_free(struct session_uses *u)
{
    for (size_t i = 0; i < sizeof u->roles / sizeof *u->roles; i++)
        for (struct role_use *r = u->roles[i], *next; r; r = next) {
            next = r->next;
            free(r);
        }
}

bool session_uses_warn(struct session_uses *u, struct mono_us now)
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
static struct role_use *use_of(struct session_uses *u, uint32_t role)
{
    _Atomic(struct role_use *) *first = &u->roles[role % 256];
    struct role_use *head = atomic_load(first), *found = find(head, role), *made = NULL;
    while (found == NULL) {
        if (made == NULL)
            made = calloc(1, sizeof *made);
        ensure(made != NULL);
        made->role = role;
        made->next = head;
        if (atomic_compare_exchange_strong(first, &head, made))
            return made;
        found = find(head, role);
    }
    free(made);
    return found;
}

bool rates_join(struct session *s, uint32_t most)
{
    const struct session_access *a = s->host->access;
    if (a == NULL || a->uses == NULL)
        return true;
    struct role_use *use = use_of(a->uses, s->role);
    if (atomic_fetch_add(&use->connections, 1) >= most && most) {
        atomic_fetch_sub(&use->connections, 1);
        return false;
    }
    s->use = use;
    return true;
}

void rates_leave(struct session *s)
{
    if (s->use)
        atomic_fetch_sub(&s->use->connections, 1);
    s->use = NULL;
}

static uint32_t limit_of_role(const struct session *s)
{
    const struct access_role *r = s->use ? access_role(s->host->coord.view->access, s->role) : NULL;
    return r ? r->requests_per_second_max : 0;
}

void rates_follow(struct session *s)
{
    const struct session_access *a = s->host->access;
    s->paced = a && a->uses && s->role != ROLE_OWNER &&
               (a->requests_per_second_max != 0 || limit_of_role(s) != 0);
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

int64_t rates_wait_us(struct session *s, uint32_t *most)
{
    const struct session_access *a = s->host->access;
    int64_t now_ns = s->host->now.mono.us * 1000, wait = 0;
    uint32_t of_role = limit_of_role(s), of_node = a->requests_per_second_max;
    if (of_role)
        wait = take_from_rate(&s->use->next_ns, *most = of_role, now_ns);
    if (wait || of_node == 0)
        return wait;
    /* Who has to wait for one limit takes nothing of the other: it is others' too. */
    wait = take_from_rate(&a->uses->next_ns, *most = of_node, now_ns);
    if (wait && of_role)
        atomic_fetch_sub(&s->use->next_ns, 1000000000 / of_role);
    return wait;
}
