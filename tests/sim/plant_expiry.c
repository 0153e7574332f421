/* Planted bugs in the rules of cql/schema/expiry.h (see plant.c). Those that raise the horizon of a
 * purge are in plant_repair.c. */
#include "cql/schema/expiry.h"
#include "storage/horizon.h"
#include "storage/repair_view.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* With too long a credit, an atom's grace period begins with its write even if it lives longer. */
WRAPS(expiry_read);
void __wrap_expiry_read(struct table *t)
{
    __real_expiry_read(t);
    if (plant_is(PLANT_OLD_LIMIT_FORGOTTEN))
        t->purged.outlived_s = 0;
    if (t->purged.credit_s && plant_is(PLANT_CREDIT_TOO_LONG))
        t->purged.credit_s = INT32_MAX;
}

WRAPS(table_cap_horizon);
int64_t __wrap_table_cap_horizon(const struct table *t, int64_t horizon_s, int64_t now_s)
{
    return plant_is(PLANT_CREDIT_TOO_LONG) ? horizon_s
                                           : __real_table_cap_horizon(t, horizon_s, now_s);
}

WRAPS(table_refuse_ttl);
err_t __wrap_table_refuse_ttl(const struct table *t, int32_t ttl_s, struct fail *fail)
{
    return plant_is(PLANT_LONG_TTL_TAKEN) ? OK : __real_table_refuse_ttl(t, ttl_s, fail);
}

WRAPS(schema_advance_ttl_limits);
struct schema *__wrap_schema_advance_ttl_limits(const struct schema *s,
                                                const struct ttl_facts *facts, struct wall_us now)
{
    struct ttl_facts believed = *facts;
    believed.members_have_schema |= plant_is(PLANT_RAISE_UNCONFIRMED);
    return __real_schema_advance_ttl_limits(s, &believed, now);
}

WRAPS(store_tree_expiry);
enum tree_expiry __wrap_store_tree_expiry(struct store *s, const struct table *t, uint32_t first,
                                          uint32_t end, int64_t *expiry_s, uint32_t *leaf)
{
    if (plant_is(PLANT_LIMIT_WITHOUT_LOOK))
        return TREE_EXPIRES;
    enum tree_expiry found = __real_store_tree_expiry(s, t, first, end, expiry_s, leaf);
    if (*expiry_s && plant_is(PLANT_BOUND_WITHOUT_CREDIT))
        *expiry_s -= t->purged.credit_s;
    return found;
}

WRAPS(horizon_has_passed);
bool __wrap_horizon_has_passed(const struct horizons *h, const struct table *t, struct token after,
                               struct token to, int64_t merged_s, int64_t time_s)
{
    return plant_is(PLANT_LOOK_TOO_SOON) ||
           __real_horizon_has_passed(h, t, after, to, merged_s, time_s);
}
