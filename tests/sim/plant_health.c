/* The planted bugs of the health checks. */
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* The failures of the shards are not added up. */
WRAPS(unavailable_add);
void __wrap_unavailable_add(struct unavailable_table *into, const struct unavailable_table *from)
{
    if (!plant_is(PLANT_UNAVAILABLE_UNREPORTED))
        __real_unavailable_add(into, from);
}

/* Failures are reported for ever. */
WRAPS(unavailable_expire);
void __wrap_unavailable_expire(struct unavailable_table *t, struct mono_us now)
{
    if (!plant_is(PLANT_UNAVAILABLE_KEPT))
        __real_unavailable_expire(t, now);
}

/* Health does not learn that a replica has missed writes. */
WRAPS(control_missed_since_s);
int64_t __wrap_control_missed_since_s(const struct control *c, const struct member *m)
{
    return plant_is(PLANT_BEHIND_UNREPORTED) ? 0 : __real_control_missed_since_s(c, m);
}
