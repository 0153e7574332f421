/* See claims.h. */
#include "server/paxos/claims.h"

#include "cql/base/buf.h"

#include <stdlib.h>

/* A set-associative table: a partition's claim is in one of WAYS places. */
enum { WAYS = 8, SETS = 64 };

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

static struct held_claim *set_of(const struct claims *c, uint64_t partition)
{
    return &c->held[partition % SETS * WAYS];
}

static struct held_claim *find(const struct claims *c, uint64_t partition)
{
    for (int i = 0; c->held && i < WAYS; i++)
        if (set_of(c, partition)[i].partition == partition)
            return &set_of(c, partition)[i];
    return NULL;
}

bool claims_have(const struct claims *c, uint64_t partition, struct mono_us now)
{
    const struct held_claim *h = find(c, partition);
    return h && h->until.us > now.us;
}

void claims_release(struct claims *c, uint64_t partition, const struct claim *x)
{
    struct held_claim *h = find(c, partition);
    if (h == NULL)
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

/* Returns an emptied place for the claim: a free one, or else that of a younger claim. NULL if all
 * are older, because to push one of those out could starve its holder. */
static struct held_claim *make_room(struct claims *c, uint64_t partition, const struct claim *x,
                                    struct mono_us now)
{
    struct held_claim *set = set_of(c, partition), *place = NULL;
    for (struct held_claim *h = set; h < set + WAYS; h++) {
        bool is_free = h->until.us <= now.us && h->admitted_until.us <= now.us;
        if (is_free || (place == NULL && goes_before(x, h)))
            place = h;
    }
    if (place)
        *place = (struct held_claim){.partition = partition};
    return place;
}

bool claims_admit(struct claims *c, uint64_t partition, const struct claim *x, struct mono_us now)
{
    if (x->who == 0)
        return true;
    if (c->held == NULL)
        c->held = xcalloc(SETS * WAYS, sizeof *c->held);
    struct held_claim *h = find(c, partition);
    if (h == NULL && x->holds_us)
        h = make_room(c, partition, x, now);
    if (h == NULL)
        return true;
    claims_release(c, partition, x);
    if (claims_have(c, partition, now) && h->who != x->who && !goes_before(x, h))
        return false;
    bool is_in_use = !x->finishes && h->admitted_until.us > now.us;
    if (x->holds_us == 0)
        return !is_in_use;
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
