/* A planted bug of a node's time: see plant.c. */
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* A step of the system's clock counts after a while, whatever the other members say. */
WRAPS(common_time_judge);
void __wrap_common_time_judge(struct common_time *t, struct mono_us now,
                              struct common_time_role role)
{
    if (plant_is(PLANT_STEP_BELIEVED))
        role.members_count = 1;
    __real_common_time_judge(t, now, role);
}
