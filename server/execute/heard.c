/* What a connection has heard of prepared statements that changed, and of ids that it was refused.
 *
 * A client that is told UNPREPARED prepares the statement again, on the same connection if it is a
 * driver, and goes on. Requests that it made before it read the answer have the old shape, and may
 * be written after that: drivers queue them. So when a connection has been seen with several
 * requests at once, two rounds are asked for: whoever is refused once more, and then prepares
 * again, has long read the first answer, and what comes after that was made with the new shape.
 * Nothing is on its way from a client that sends one request at a time: it knows once it was
 * refused, even if it prepares elsewhere.
 *
 * A hash table that is emptied when it would grow too large: what is lost costs a client one more
 * PREPARE. */
#include "server/execute/execute_priv.h"

#include <stdlib.h>

enum { HEARD_FIRST = 16, HEARD_MAX = 8192 };

enum { TOLD_NOTHING, TOLD_ONCE, TOLD };

struct heard {
    uint64_t what;    /* 0: free */
    uint32_t drained; /* caller->drained when it was told last */
    bool was_refused;
    uint8_t told; /* by answers to PREPARE */
};

static struct heard *slot_of(const struct caller *c, uint64_t what)
{
    uint32_t at = (uint32_t)((what * 0x9E3779B97F4A7C15) >> 32) & (c->heard_cap - 1);
    while (c->heard[at].what && c->heard[at].what != what)
        at = (at + 1) & (c->heard_cap - 1);
    return &c->heard[at];
}

void heard_free(struct caller *c)
{
    c->host->callers_bytes -= c->heard_cap * sizeof *c->heard;
    free(c->heard);
    c->heard = NULL;
    c->heard_cap = c->heard_count = 0;
}

static void grow(struct caller *c)
{
    struct heard *old = c->heard;
    uint32_t old_cap = c->heard_cap, cap = old_cap ? 2 * old_cap : HEARD_FIRST;
    if (old_cap && (cap > HEARD_MAX || !execute_has_room(c->host, cap * sizeof *old))) {
        memset(c->heard, 0, old_cap * sizeof *old);
        c->heard_count = 0;
        return;
    }
    c->heard = xcalloc(cap, sizeof *c->heard);
    c->heard_cap = cap;
    c->host->callers_bytes += (cap - old_cap) * sizeof *old;
    for (uint32_t i = 0; i < old_cap; i++)
        if (old[i].what)
            *slot_of(c, old[i].what) = old[i];
    free(old);
}

static struct heard *take_slot(struct caller *c, uint64_t what)
{
    if (c->heard_count >= c->heard_cap / 4 * 3)
        grow(c);
    struct heard *e = slot_of(c, what);
    c->heard_count += e->what == 0;
    e->what = what;
    return e;
}

void heard_refused(struct caller *c, uint64_t what)
{
    take_slot(c, what)->was_refused = true;
}

void heard_prepared(struct caller *c, uint64_t what, uint32_t drained)
{
    struct heard *e = take_slot(c, what);
    if (e->told == TOLD || (e->told == TOLD_ONCE && e->drained == drained))
        return;
    e->told = e->told == TOLD_NOTHING && e->was_refused && c->overlaps ? TOLD_ONCE : TOLD;
    e->drained = c->drained;
}

bool heard_was_refused(const struct caller *c, uint64_t what)
{
    return c->heard_cap && slot_of(c, what)->was_refused;
}

bool heard_knows(const struct caller *c, uint64_t what)
{
    if (c->heard_cap == 0)
        return false;
    const struct heard *e = slot_of(c, what);
    return (e->told == TOLD && e->drained != c->drained) || (e->was_refused && !c->overlaps);
}
