/* Planted bugs in the purge of Paxos state (see plant.c), and what counts as its coverage. */
#include "server/paxos/leftover_rows.h"
#include "server/paxos/voter.h"
#include "tests/sim/faults.h"
#include "tests/wrap.h"

WRAPS(round_state_limit);
void __wrap_round_state_limit(struct round_state *s, struct round_limits limits)
{
    if (limits.floor_us && s->committed.ballot.us <= limits.floor_us)
        coverage_happen(MIX(FLOORS));
    if (plant_is(PLANT_WRITTEN_BELOW_FLOOR))
        limits.limits_purges = false;
    __real_round_state_limit(s, limits);
}

WRAPS(round_state_unsettled);
const struct proposal *__wrap_round_state_unsettled(const struct round_state *s, int64_t floor_us)
{
    const struct proposal *open = __real_round_state_unsettled(s, floor_us);
    if (open)
        coverage_reach(SITUATION_FLOOR_WAITS);
    return open;
}

WRAPS(voter_complete);
err_t __wrap_voter_complete(struct voter *v, const struct table *t, struct bytes key,
                            const struct proposal *decision)
{
    return plant_is(PLANT_PURGED_UNWRITTEN) ? OK : __real_voter_complete(v, t, key, decision);
}

WRAPS(leftover_rows_write);
err_t __wrap_leftover_rows_write(struct leftover_rows *r, struct bytes name, uint64_t *number)
{
    bool is_skipped = plant_is(PLANT_NOTES_NOT_STORED) && name.n;
    *number = 0;
    return is_skipped ? OK : __real_leftover_rows_write(r, name, number);
}
