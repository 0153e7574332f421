/* The planted bugs and situations of conditions and limits that replicas evaluate: see plant.c. */
#include "cql/plan/read/select_priv.h"
#include "storage/store_priv.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* A partition that has reached the guessed limit passes for a whole one. */
WRAPS(select_check_cut);
void __wrap_select_check_cut(struct select_run *r)
{
    if (!plant_is(PLANT_CUT_UNNOTICED))
        __real_select_check_cut(r);
    if (r->skipping.wants_read)
        coverage_reach(SITUATION_LIMIT_RAISED);
}

/* A replica intersects the conditions by itself, and lists no row that it denies. */
WRAPS(store_find);
err_t __wrap_store_find(struct store *s, const struct read_command *cmd, struct read_position *pos,
                        const struct read_budget *budget, struct arena *a, struct buf *out,
                        bool *more, uint64_t *seq_used)
{
    if (!plant_is(PLANT_INTERSECTED_ALONE) || !find_lists(cmd->find))
        return __real_store_find(s, cmd, pos, budget, a, out, more, seq_used);
    struct read_budget unmarked = *budget;
    struct buf list = {0};
    unmarked.marks = NULL;
    err_t err = __real_store_find(s, cmd, pos, &unmarked, a, &list, more, seq_used);
    const uint8_t *begun = NULL;
    for (struct result_ops it = result_ops(buf_bytes(&list)); result_next_op(&it);) {
        bool is_kept = it.op.kind == OP_ROW && it.op.body.n == 0;
        if (is_kept && begun != it.pk.p) {
            result_begin_partition(out, it.pk);
            begun = it.pk.p;
        }
        if (is_kept)
            op_put_row(out, it.op.ck, it.op.body);
        else if (it.op.kind == OP_END && begun == it.pk.p)
            op_put_end(out);
    }
    buf_free(&list);
    return err;
}
