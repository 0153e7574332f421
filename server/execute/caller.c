/* See caller.h. */
#include "server/execute/admission.h"
#include "server/execute/execute_priv.h"
#include "server/execute/rates.h"

#include <stdio.h>
#include <stdlib.h>

void caller_open(struct caller *c, struct execute_host *h, const struct caller_calls *calls,
                 const char *address, uint16_t port)
{
    c->host = h;
    c->calls = calls;
    c->id = ++h->next_caller_id;
    snprintf(c->address, sizeof c->address, "%s", address);
    c->port = port;
    c->guarded = h->access && h->access->guardrails && h->access->guardrails->any;
    rates_follow(c);
    list_push_back(&h->callers, &c->link);
    h->callers_count++;
}

void caller_set_role(struct caller *c, uint32_t role, struct bytes name)
{
    free((void *)c->role_name.p);
    c->role = role;
    c->role_name = bytes_malloc(name);
    c->guarded = role != ROLE_OWNER;
    admission_know(c);
    rates_follow(c);
}

void caller_leave_role(struct caller *c)
{
    /* A request that goes on after its answer must not count as one of the next role. */
    const struct list *all = &c->host->requests;
    for (struct list *it = all->prev; c->in_flight && it != all; it = it->prev) {
        struct request *r = container_of(it, struct request, link);
        if (r->caller == c)
            request_leave_caller(r);
    }
    rates_leave(c);
    free((void *)c->role_name.p);
    c->role_name = BYTES_NULL;
    c->role = ROLE_NOBODY;
    memset(c->allowed, 0, sizeof c->allowed);
    rates_follow(c);
}

void caller_set_owner(struct caller *c)
{
    caller_set_role(c, ROLE_OWNER, bytes_str("owner"));
}

void caller_set_server(struct caller *c, const char *name)
{
    caller_set_role(c, ROLE_OWNER, bytes_str(name));
    c->version = PROTOCOL_VERSION_MAX;
}

void caller_set_keyspace(struct caller *c, struct bytes keyspace)
{
    if (bytes_equal(c->keyspace, keyspace) && !bytes_is_null(c->keyspace))
        return;
    free((void *)c->keyspace.p);
    c->keyspace = bytes_malloc(keyspace);
}

void caller_close(struct caller *c)
{
    struct execute_host *h = c->host;
    list_remove(&c->link);
    h->callers_count--;
    admission_know(c);
    rates_leave(c);
    heard_free(c);
    execute_give_back(h);
    list_for_each(it, &h->requests)
    {
        struct request *r = container_of(it, struct request, link);
        if (r->caller == c)
            r->caller = NULL;
    }
    free((void *)c->keyspace.p);
    free((void *)c->role_name.p);
}

void caller_list_clients(struct execute_host *h,
                         void (*row)(void *ctx, const struct client_info *i), void *ctx)
{
    list_for_each(it, &h->callers)
    {
        const struct caller *c = container_of(it, struct caller, link);
        if (c->calls->describe == NULL)
            continue;
        struct client_info info = {.address = c->address,
                                   .port = c->port,
                                   .driver_name = c->driver_name,
                                   .driver_version = c->driver_version,
                                   .keyspace = c->keyspace,
                                   .role = c->role_name};
        c->calls->describe(c, &info);
        row(ctx, &info);
    }
}
