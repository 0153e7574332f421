/* Planted bugs of sloppy quorums and votes, and of replicas that count too early: see plant.c. */
#include "cql/schema/change.h"
#include "server/coord/replicas.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- A replica that is up stands in for one that is down -------------------------------------- */

WRAPS(replicas_have);
bool __wrap_replicas_have(const struct replicas *all, uint32_t node)
{
    return !plant_is(PLANT_HOME_STANDS_IN) && __real_replicas_have(all, node);
}

/* --- Who comes back passes as good, or as a replica of what it has missed --------------------- */

WRAPS(view_new);
err_t __wrap_view_new(const struct view_input *in, struct view **out, struct fail *fail)
{
    struct member *members = (struct member *)(uintptr_t)in->members;
    for (size_t i = 0; plant_is(PLANT_BEHIND_IGNORED) && i < in->members_count; i++) {
        members[i].lacks_hints = members[i].lacks_lost_hints = false;
        members[i].up_since.us = members[i].missed_since_s = 0;
    }
    for (size_t i = 0; plant_is(PLANT_STUCK_IS_DOWN) && i < in->members_count; i++)
        if (memcmp(&members[i].host_id, &in->self, sizeof in->self) != 0)
            members[i].up &= !member_has(&members[i], TROUBLE_STUCK);
    struct view_input all = *in;
    if (plant_is(PLANT_MISSED_COUNTS))
        all.missed = (struct owed_list){0};
    return __real_view_new(&all, out, fail);
}

/* --- Missed writes are forgotten, or never repaired ------------------------------------------- */

WRAPS(missed_add);
void __wrap_missed_add(struct missed_list *l, const struct missed_writes *m)
{
    if (!plant_is(PLANT_MISS_FORGOTTEN))
        __real_missed_add(l, m);
}

WRAPS(catch_up_tick);
void __wrap_catch_up_tick(struct catch_up *c, int64_t now_s)
{
    if (!plant_is(PLANT_MISS_NEVER_DUE))
        __real_catch_up_tick(c, now_s);
}

/* --- New votes count at once ------------------------------------------------------------------ */

WRAPS(schema_ask_replication);
struct schema *__wrap_schema_ask_replication(const struct schema *before,
                                             const struct schema *after, struct bytes name,
                                             uint64_t epoch)
{
    if (plant_is(PLANT_OLD_VOTES_DROPPED))
        return schema_ref((struct schema *)(uintptr_t)after);
    return __real_schema_ask_replication(before, after, name, epoch);
}
