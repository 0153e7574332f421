/* Planted bugs that each break one rule of server/parts/view-directories.md: see plant.c. */
#include "cql/data/pointers.h"
#include "cql/schema/change.h"
#include "server/admin/commands/directories.h"
#include "server/parts/own_request.h"
#include "server/paxos/proposal_pointers.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

struct select_run;

/* --- Reads and writes ------------------------------------------------------------------------- */

bool view_search_has(const struct select_run *r, size_t key, struct bytes pk, struct bytes ck,
                     struct bytes form, struct arena *a);
WRAPS(view_search_has);
bool __wrap_view_search_has(const struct select_run *r, size_t key, struct bytes pk,
                            struct bytes ck, struct bytes form, struct arena *a)
{
    return plant_is(PLANT_POINTER_TRUSTED) || __real_view_search_has(r, key, pk, ck, form, a);
}

err_t pointers_write(struct coord_write *w, struct message_queue *out);
WRAPS(pointers_write);
err_t __wrap_pointers_write(struct coord_write *w, struct message_queue *out)
{
    err_t err = __real_pointers_write(w, out);
    return plant_is(PLANT_POINTER_NOT_AWAITED) ? OK : err;
}

WRAPS(level_is_possible);
bool __wrap_level_is_possible(uint16_t cl, const struct replicas *all, uint32_t failed)
{
    return !(plant_is(PLANT_POINTER_AT_ONE) && cl == CL_LOCAL_QUORUM) &&
           __real_level_is_possible(cl, all, failed);
}

WRAPS(proposal_pointers_send);
void __wrap_proposal_pointers_send(struct electorate *e, const struct ask *ask,
                                   struct message_queue *questions)
{
    static const struct ask nothing;
    __real_proposal_pointers_send(e, plant_is(PLANT_PROPOSAL_UNPOINTED) ? &nothing : ask,
                                  questions);
}

WRAPS(pointer_of_row);
err_t __wrap_pointer_of_row(const struct table *base, const struct index *view, struct bytes pk,
                            const struct op *row, struct wall_us now, struct arena *a,
                            struct pointer *out)
{
    TRY(__real_pointer_of_row(base, view, pk, row, now, a, out));
    if (plant_is(PLANT_STAMP_OF_CLOCK))
        out->marker.timestamp = now.us;
    if (plant_is(PLANT_EXPIRY_NOT_IN_KEY) && out->pk.n)
        store_be32((uint8_t *)out->ck.p + out->ck.n - 4, 0);
    return OK;
}

/* --- Building --------------------------------------------------------------------------------- */

WRAPS(view_refuses_without_pointers);
bool __wrap_view_refuses_without_pointers(const struct view *v, uint64_t epoch,
                                          const struct uuid *table_id)
{
    return coverage_reach_if(SITUATION_POINTERS_FENCED,
                             !plant_is(PLANT_DIRECTORY_UNFENCED) &&
                                 __real_view_refuses_without_pointers(v, epoch, table_id));
}

WRAPS(own_request_read);
void __wrap_own_request_read(struct own_request *r, struct coord_read_options o,
                             own_request_done *done)
{
    if (plant_is(o.command->is_range ? PLANT_SCAN_AT_QUORUM : PLANT_REMOVED_BY_QUORUM))
        o.cl = CL_QUORUM;
    if (plant_is(PLANT_SCAN_UNREPAIRED) && o.command->is_range)
        o.always_repairs = false;
    __real_own_request_read(r, o, done);
}

WRAPS(pointers_may_be_missing);
bool __wrap_pointers_may_be_missing(const struct table *base, struct wall_us created)
{
    return coverage_reach_if(SITUATION_POINTERS_REPLAYED,
                             !plant_is(PLANT_HINT_UNPOINTED) &&
                                 __real_pointers_may_be_missing(base, created));
}

void change_begin(struct control *c, struct message_change *m);
WRAPS(change_begin);
void __wrap_change_begin(struct control *c, struct message_change *m)
{
    if (m->step && m->step->action == DIRECTORY_READY)
        coverage_happen(MIX(DIRECTORIES));
    if (m->step &&
        coverage_reach_if(SITUATION_DIRECTORY_REPLACED, m->step->action == DIRECTORY_DROP) &&
        plant_is(PLANT_DROPPED_WHILE_READ))
        m->head.epoch = 0;
    __real_change_begin(c, m);
}

WRAPS(directories_hold);
void __wrap_directories_hold(struct admin_request *r, directories_filter *concerns,
                             admin_route *then)
{
    if (plant_is(PLANT_RESTORED_UNPOINTED))
        then(r);
    else
        __real_directories_hold(r, concerns, then);
}

/* --- Removing stale pointers ------------------------------------------------------------------ */

WRAPS(pointer_is_superseded);
err_t __wrap_pointer_is_superseded(const struct table *base, const struct index *view,
                                   const struct pointer *p, struct bytes base_ck,
                                   struct bytes result, struct arena *a, bool *out)
{
    struct pointer judged = *p;
    if (plant_is(PLANT_REMOVED_FOR_OLDER))
        judged.marker.timestamp = 0;
    return __real_pointer_is_superseded(base, view, &judged, base_ck, result, a, out);
}

WRAPS(pointer_put_removal);
void __wrap_pointer_put_removal(struct buf *out, const struct pointer *p, struct wall_us now,
                                struct arena *a)
{
    struct pointer removed = *p;
    coverage_reach(SITUATION_POINTER_REMOVED);
    if (plant_is(PLANT_REMOVED_AT_NOW))
        removed.marker.timestamp = now.us;
    __real_pointer_put_removal(out, &removed, now, a);
}
