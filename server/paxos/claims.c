/* See claims.h. */
#include "server/paxos/claims.h"

#include "cql/base/buf.h"

#include <stdlib.h>

/* A claim takes the place of another partition's. */
enum { PLACES = 512 };

struct held_claim {
    uint64_t partition, who;
    int64_t since_us;
    struct mono_us until;
};

void claims_free(struct claims *c)
{
    free(c->held);
}

bool claims_have(const struct claims *c, uint64_t partition, struct mono_us now)
{
    const struct held_claim *h = c->held ? &c->held[partition % PLACES] : NULL;
    return h && h->partition == partition && h->until.us > now.us;
}

void claims_release(struct claims *c, uint64_t partition, const struct claim *x)
{
    struct held_claim *h = c->held ? &c->held[partition % PLACES] : NULL;
    if (h && x->holds_us == 0 && h->partition == partition && h->who == x->who)
        *h = (struct held_claim){0};
}

bool claims_admit(struct claims *c, uint64_t partition, const struct claim *x, struct mono_us now)
{
    if (x->who == 0)
        return true;
    if (c->held == NULL)
        c->held = calloc(PLACES, sizeof *c->held);
    ensure(c->held != NULL);
    struct held_claim *h = &c->held[partition % PLACES];
    bool is_older = x->since_us != h->since_us ? x->since_us < h->since_us : x->who < h->who;
    if (claims_have(c, partition, now) && h->who != x->who && !is_older)
        return false;
    int64_t holds_us = x->holds_us < CLAIM_US_MAX ? (int64_t)x->holds_us : CLAIM_US_MAX;
    if (holds_us)
        *h = (struct held_claim){partition, x->who, x->since_us, {now.us + holds_us}};
    claims_release(c, partition, x);
    return true;
}
