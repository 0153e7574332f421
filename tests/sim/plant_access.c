/* Planted bugs of roles and permissions: see plant.c. */
#include "cql/access/access.h"
#include "cql/plan/access/needs.h"
#include "server/control/control.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

#include <stdio.h>

/* --- What a role was permitted once, or refused, stays so ------------------------------------- */

WRAPS(needs_check);
err_t __wrap_needs_check(const struct statement *s, const struct requester *who, struct fail *fail)
{
    static uint64_t permitted[4096], refused[4096];
    uint64_t what = s->serial << 16 | (who->role & 0xffff);
    size_t at = (what * 0x9e3779b97f4a7c15) >> 52;
    if (plant_is(PLANT_PERMITTED_FOR_GOOD) && permitted[at] == what)
        return OK;
    if (plant_is(PLANT_REFUSED_FOR_GOOD) && refused[at] == what)
        return fail_set(fail, ERR_UNAUTHORIZED, "planted");
    err_t err = __real_needs_check(s, who, fail);
    *(err == OK ? &permitted[at] : &refused[at]) = what;
    return err;
}

/* --- Every role sees the values of masked columns --------------------------------------------- */

WRAPS(needs_masks);
bool __wrap_needs_masks(const struct statement *s, const struct requester *who)
{
    return !plant_is(PLANT_MASKS_IGNORED) && __real_needs_masks(s, who);
}

/* --- A role is made again, and has what the one before was given ------------------------------ */

static char dropped[32];

WRAPS(access_drop_role);
void __wrap_access_drop_role(struct access *a, uint32_t id)
{
    const struct access_role *r = access_role(a, id);
    if (r)
        snprintf(dropped, sizeof dropped, "%.*s", BYTES_FMT(r->name));
    __real_access_drop_role(a, id);
}

WRAPS(access_add_role);
struct access_role *__wrap_access_add_role(struct access *a, struct bytes name)
{
    struct access_role *r = __real_access_add_role(a, name);
    if (plant_is(PLANT_GRANTS_STAY) && bytes_equal_str(name, dropped))
        access_grant(a, r, bytes_str("data/ks"), 1u << PERMISSION_SELECT);
    return r;
}

/* --- A change that no majority took is answered as if it had been ----------------------------- */

void __real_change_outcome(struct control *c, const struct metadata_event *e);
void __wrap_change_outcome(struct control *c, const struct metadata_event *e);
void __wrap_change_outcome(struct control *c, const struct metadata_event *e)
{
    struct metadata_event as_if = *e;
    if (plant_is(PLANT_NO_MAJORITY) && e->err == ERR_UNAVAILABLE) {
        as_if.err = OK;
        as_if.changed = true;
    }
    __real_change_outcome(c, &as_if);
}
