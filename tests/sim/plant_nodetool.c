/* The planted bugs of maintenance commands. */
#include "storage/repair_view.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

struct upkeep;

/* The check of a table is never answered, or fails without a cause. */
void __real_upkeep_check_ended(struct upkeep *u, err_t err);
void __wrap_upkeep_check_ended(struct upkeep *u, err_t err);
void __wrap_upkeep_check_ended(struct upkeep *u, err_t err)
{
    if (!plant_is(PLANT_VERIFY_NEVER_ENDS))
        __real_upkeep_check_ended(u, plant_is(PLANT_VERIFY_FAILS) ? ERR_NOT_FOUND : err);
}

/* The check reports damage in intact data. */
WRAPS(store_check_end);
err_t __wrap_store_check_end(struct store *s, struct check_job *j, struct check_result *out)
{
    TRY(__real_store_check_end(s, j, out));
    if (out && plant_is(PLANT_VERIFY_INVENTS_DAMAGE))
        out->damaged++;
    return OK;
}
