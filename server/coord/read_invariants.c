/* The invariants of a read in a cluster. Tests and the simulator check them after every event. */
#include "server/coord/read_unit_priv.h"

/* A unit that has no chunk to deliver waits for a message, and can still reach its level. */
static void check_unit(const struct unit *u)
{
    uint32_t contacted = 0;
    ensure((u->acked & ~u->asked) == 0 && (u->acked & u->failed) == 0);
    ensure(((u->asked | u->failed) & ~replicas_all(&u->all)) == 0);
    switch (u->phase) {
    case UNIT_FIND:
    case UNIT_READ:
    case UNIT_FULL:
        for (const struct contact *c = u->contacts; c; c = c->next)
            contacted |= c->out ? bit(c->replica) : 0;
        ensure(contacted != 0 && contacted == outstanding(u));
        ensure(level_has(u, u->acked | outstanding(u)));
        break;
    case UNIT_REPAIR:
        ensure(u->batch && u->batch->out > 0);
        ensure(!level_has(u, u->acked) && level_has(u, u->acked | outstanding(u)));
        ensure(u->speculate_at.us != MONO_NEVER.us || !read_may_speculate(&u->r->o));
        break;
    case UNIT_AWAIT_VIEW:
        ensure(u->contacts && u->contacts->out && u->speculate_at.us == MONO_NEVER.us);
        break;
    case UNIT_READY:
    case UNIT_REST: ensure(u->contacts == NULL && u->speculate_at.us == MONO_NEVER.us); break;
    }
}

void replicated_check_invariants(const struct replicated *r)
{
    uint32_t units = 0, ready = 0, out = 0;
    for (const struct unit *u = r->units; u; u = u->next) {
        units++;
        ready += u->phase == UNIT_READY;
        ensure(u->speculate_at.us >= r->earliest.us || r->stopped);
        out += u->out;
        if (!r->stopped)
            check_unit(u);
    }
    for (const struct unit *u = r->free_units; u; u = u->next)
        out += u->out;
    ensure(units == r->units_count && ready == r->ready_count && out == r->out);
    ensure(replica_plan_overdue(&r->plan) <= r->out);
    ensure(r->stopped || r->out > 0 || r->waiting || replicated_asks(r));
}
