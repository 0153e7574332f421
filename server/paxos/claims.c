/* See claims.h. */
#include "server/paxos/claims.h"

#include "cql/base/buf.h"

#include <stdlib.h>

/* A claim takes the place of another partition's. */
enum { PLACES = 512 };

struct held_claim {
    uint64_t partition, who;
    int64_t since_us;
    bool finishes;
    struct mono_us until;
    /* Who was admitted last, and has said nothing since: it may be proposing. */
    uint64_t admitted;
    struct mono_us admitted_until;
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
    if (h == NULL || h->partition != partition)
        return;
    if (h->admitted == x->who)
        h->admitted_until.us = 0;
    if (h->who == x->who && x->holds_us == 0)
        h->until.us = 0;
}

static bool goes_before(const struct claim *x, const struct held_claim *h)
{
    if (x->finishes != h->finishes)
        return x->finishes;
    return x->since_us != h->since_us ? x->since_us < h->since_us : x->who < h->who;
}

bool claims_admit(struct claims *c, uint64_t partition, const struct claim *x, struct mono_us now)
{
    if (x->who == 0)
        return true;
    if (c->held == NULL)
        c->held = xcalloc(PLACES, sizeof *c->held);
    struct held_claim *h = &c->held[partition % PLACES];
    claims_release(c, partition, x);
    if (claims_have(c, partition, now) && h->who != x->who && !goes_before(x, h))
        return false;
    bool is_in_use = !x->finishes && h->partition == partition && h->admitted_until.us > now.us;
    if (x->holds_us == 0)
        return !is_in_use;
    h->partition = partition;
    h->who = x->who;
    h->since_us = x->since_us;
    h->finishes = x->finishes;
    h->until.us = now.us + (x->holds_us < CLAIM_US_MAX ? (int64_t)x->holds_us : CLAIM_US_MAX);
    if (is_in_use)
        return false;
    h->admitted = x->who;
    h->admitted_until = h->until;
    return true;
}
