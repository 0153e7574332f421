/* See check_copies.h. */
#include "tests/sim/check_copies.h"

#include "tests/sim/coverage.h"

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
