/* Planted bugs in the rules that keep deleted rows deleted (see plant.c). */
#include "cql/schema/purged.h"
#include "server/paxos/combined.h"
#include "server/paxos/state.h"
#include "storage/horizon.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- Purges and Paxos floors ------------------------------------------------------------------ */

WRAPS(horizons_set_votes);
void __wrap_horizons_set_votes(struct horizons *h, struct bytes keyspace,
                               const struct table *rounds)
{
    bool is_ignored = rounds && rounds->purged.floored_s && plant_is(PLANT_PURGE_PASSES_FLOOR);
    __real_horizons_set_votes(h, keyspace, is_ignored ? NULL : rounds);
}

WRAPS(horizon_waits_for_floor);
bool __wrap_horizon_waits_for_floor(const struct horizons *h, const struct table *t,
                                    struct token after, struct token to, int64_t now_s)
{
    return !plant_is(PLANT_FLOOR_NOT_RAISED) &&
           __real_horizon_waits_for_floor(h, t, after, to, now_s);
}

/* --- Late proposals --------------------------------------------------------------------------- */

/* A proposal counts as made when it was finished. */
WRAPS(decision_is_below_floor);
bool __wrap_decision_is_below_floor(const struct proposal *p, int64_t floor_us)
{
    return plant_is(PLANT_WRITTEN_BELOW_FLOOR) ? p->ballot.us <= floor_us
                                               : __real_decision_is_below_floor(p, floor_us);
}

WRAPS(proposal_is_newer_than);
bool __wrap_proposal_is_newer_than(const struct proposal *open, const struct proposal *base,
                                   int64_t since_us)
{
    return plant_is(PLANT_OLD_PROPOSAL_CARRIED) ||
           __real_proposal_is_newer_than(open, base, since_us);
}

/* A voter that cannot read the stored rows writes a late decision without their tombstones. */
WRAPS(combined_command_of);
err_t __wrap_combined_command_of(const struct table *t, struct bytes mutation, struct arena *a,
                                 struct read_command *out)
{
    return plant_is(PLANT_LATE_WITHOUT_TOMBSTONES)
               ? ERR_UNAVAILABLE
               : __real_combined_command_of(t, mutation, a, out);
}

/* --- Old data that must be refused ------------------------------------------------------------ */

static bool is_trusted(enum data_source source)
{
    switch (source) {
    case SOURCE_HINT:
    case SOURCE_BATCH: return plant_is(PLANT_OLD_HINT_TAKEN) || plant_is(PLANT_OLD_BATCH_TAKEN);
    case SOURCE_COMMIT_LOG: return plant_is(PLANT_OLD_LOG_REPLAYED);
    case SOURCE_ARCHIVED_LOG: return plant_is(PLANT_OLD_ARCHIVE_REPLAYED);
    case SOURCE_IMPORT: return plant_is(PLANT_IMPORT_UNWARNED);
    default: return false;
    }
}

WRAPS(purge_may_uncover);
enum purge_cause __wrap_purge_may_uncover(const struct table *t, const struct old_data *data,
                                          struct wall_us now)
{
    enum purge_cause cause = __real_purge_may_uncover(t, data, now);
    bool is_forgotten = (cause == PURGE_LOWERED && plant_is(PLANT_LOWERED_GRACE_FORGOTTEN)) ||
                        (cause == PURGE_FORCED && plant_is(PLANT_FORCED_PURGE_FORGOTTEN));
    return is_forgotten || is_trusted(data->source) ? PURGE_NONE : cause;
}

WRAPS(mutation_put_noted);
void __wrap_mutation_put_noted(struct buf *out, struct bytes mutation, enum mutation_note note)
{
    if (plant_is(note == MUTATION_RESENT ? PLANT_HINT_NOT_NOTED : PLANT_RESTORE_NOT_NOTED))
        buf_put_bytes(out, mutation);
    else
        __real_mutation_put_noted(out, mutation, note);
}
