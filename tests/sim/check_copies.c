/* See check_copies.h. */
#include "tests/sim/check_copies.h"

#include "server/coord/write_priv.h"
#include "tests/sim/coverage.h"
#include "tests/wrap.h"

void check_copies(uint16_t cl, const struct replicas *all, uint32_t copies)
{
    const struct keyspace *ks = schema_keyspace(all->view->schema, all->ks->name);
    if (ks == NULL || ks->is_system || all->view->features < FEATURE_SPARES)
        return;
    const struct replication *shown = keyspace_shown_replication(ks);
    if (shown->votes.count || level_block_for(cl, shown, replicas_local_dc(all)) < 2)
        return;
    coverage_reach_if(SITUATION_SPARE_COUNTS, __builtin_popcount(copies & all->before) == 1 &&
                                                  (copies & ~(all->before | all->after)));
    ensure(__builtin_popcount(copies) >= 2);
}

WRAPS(coord_write_err);
err_t __wrap_coord_write_err(const struct coord_write *w, struct fail *fail)
{
    const struct spread *s = w->spread;
    TRY(__real_coord_write_err(w, fail));
    /* A newer view may have taken acknowledgements away since the write was decided. */
    for (size_t i = 0; s && !s->o.replay && !s->is_renewed && i < s->parts_count; i++)
        check_copies(s->o.cl, &s->parts[i].all, s->parts[i].acked | s->parts[i].kept);
    return OK;
}
