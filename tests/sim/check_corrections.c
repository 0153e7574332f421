/* A sum that a repair gets from the stored tree and its corrections equals the sum of the merged
 * entries. Wrong corrections could otherwise hide behind repairs that merely compare more. */
#include "storage/repair_view.h"
#include "storage/runs/corrections.h"
#include "storage/runs/runs.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

#include <stdlib.h>

static bool ignores_corrections, has_used_corrections, has_met_untrusted;

WRAPS(leaf_stretch_at);
struct leaf_stretch __wrap_leaf_stretch_at(const struct run_list *l, size_t runs_count,
                                           uint32_t leaf, uint32_t end)
{
    struct leaf_stretch s = __real_leaf_stretch_at(l, runs_count, leaf, end);
    has_used_corrections |= s.summed && !s.unsummed;
    s.unsummed |= ignores_corrections ? s.summed : 0;
    return s;
}

/* Such a leaf is meant to have a sum that nobody else has. */
WRAPS(leaf_walk_next);
err_t __wrap_leaf_walk_next(struct leaf_walk *w)
{
    has_met_untrusted |= !w->is_trusted;
    return __real_leaf_walk_next(w);
}

WRAPS(store_tree_sums);
err_t __wrap_store_tree_sums(struct store *s, const struct table *t, const struct token *bounds,
                             size_t count, int64_t horizon_s, uint64_t salt, uint64_t work_max,
                             struct tree_position *pos, struct tree_sum *sums, bool *more)
{
    if (pos->begun || !store_has_runs(s, t))
        return __real_store_tree_sums(s, t, bounds, count, horizon_s, salt, work_max, pos, sums,
                                      more);
    struct tree_sum *expected = xmalloc(count * sizeof *sums);
    memcpy(expected, sums, count * sizeof *sums);
    struct tree_position again = {.range = pos->range};
    has_used_corrections = has_met_untrusted = false;
    err_t err =
        __real_store_tree_sums(s, t, bounds, count, horizon_s, salt, work_max, pos, sums, more);
    if (err == OK && !*more && has_used_corrections && !has_met_untrusted) {
        bool has_more;
        coverage_reach(SITUATION_SUM_CORRECTED);
        ignores_corrections = true;
        store_leave_cold(s, false); /* as the caller does after its chunk */
        err_t scanned = __real_store_tree_sums(s, t, bounds, count, horizon_s, salt, UINT64_MAX,
                                               &again, expected, &has_more);
        ignores_corrections = false;
        tree_position_free(&again);
        bool corrected_sums_are_right = memcmp(expected, sums, count * sizeof *sums) == 0;
        ensure(corrected_sums_are_right || scanned != OK);
    }
    free(expected);
    return err;
}
