/* Planted bugs of votes on conditional updates: see plant.c. */
#include "server/paxos/deputy.h"
#include "server/paxos/electorate.h"
#include "server/paxos/first_votes.h"
#include "server/paxos/state.h"
#include "tests/sim/check_copies.h"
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

/* --- A deputy counts a voter with other rows, or one whose stream is sealed beyond the write -- */

WRAPS(deputy_take_promise);
uint32_t __wrap_deputy_take_promise(struct deputy *d, uint32_t voter, const struct round_reply *r,
                                    struct bytes rows, struct mono_us now)
{
    if (r && plant_is(PLANT_FAR_ROWS_IGNORED)) {
        d->basis.decision = r->committed.ballot;
        rows = d->basis.rows;
    }
    if (plant_is(PLANT_FAR_SEAL_IGNORED))
        d->basis.earliest_us = INT64_MAX;
    return __real_deputy_take_promise(d, voter, r, rows, now);
}

/* --- A keyspace gets no table of rounds ------------------------------------------------------- */

err_t rounds_follow_tables(struct control *c, struct bytes keyspace, struct schema **schema,
                           struct fail *fail);
WRAPS(rounds_follow_tables);
err_t __wrap_rounds_follow_tables(struct control *c, struct bytes keyspace, struct schema **schema,
                                  struct fail *fail)
{
    return plant_is(PLANT_ROUNDS_NOT_RESERVED)
               ? OK
               : __real_rounds_follow_tables(c, keyspace, schema, fail);
}

err_t rounds_reserve_missing(struct control *c, struct schema *base, struct schema **out,
                             struct fail *fail);
WRAPS(rounds_reserve_missing);
err_t __wrap_rounds_reserve_missing(struct control *c, struct schema *base, struct schema **out,
                                    struct fail *fail)
{
    *out = NULL;
    return plant_is(PLANT_ROUNDS_NOT_RESERVED) ? OK
                                               : __real_rounds_reserve_missing(c, base, out, fail);
}

/* --- A table of rounds stays reserved although it has votes ----------------------------------- */

WRAPS(first_votes_note);
void __wrap_first_votes_note(struct first_votes *f, const struct table *rounds)
{
    if (!plant_is(PLANT_FIRST_VOTES_UNNOTED))
        __real_first_votes_note(f, rounds);
}

WRAPS(electorate_is_written);
bool __wrap_electorate_is_written(const struct electorate *e, uint32_t replicas)
{
    /* An unsettled drop loses only records of writes that too few replicas have stored. */
    const struct table *t = schema_table_by_id(e->all.view->schema, &e->table_id);
    if (plant_is(PLANT_DECIDED_AS_WRITTEN) ||
        (plant_is_sought(PLANT_DROP_UNSETTLED) && (!t || bytes_equal_str(t->name, "passing"))))
        return true;
    bool is_written = __real_electorate_is_written(e, replicas);
    if (is_written)
        check_copies(e->asker->commit, &e->all, replicas);
    return is_written;
}
