/* Planted bugs of votes on conditional updates: see plant.c. */
#include "server/paxos/state.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- A replica forgets what it has promised --------------------------------------------------- */

WRAPS(round_state_promise);
bool __wrap_round_state_promise(struct round_state *s, struct ballot b)
{
    if (!plant_is(PLANT_PROMISE_FORGOTTEN))
        return __real_round_state_promise(s, b);
    return ballot_compare(b, ballot_max(s->accepted.ballot, s->committed.ballot)) > 0;
}

/* --- Who was refused does not look whether others have finished its proposal ------------------ */

WRAPS(proposal_has);
bool __wrap_proposal_has(const struct proposal *p, struct ballot b)
{
    return !plant_is(PLANT_JUDGED_ANEW) && __real_proposal_has(p, b);
}
