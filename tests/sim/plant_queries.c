/* The planted bugs and situations of conditions and limits that replicas evaluate: see plant.c. */
#include "cql/plan/read/select.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* Replicas cut a partition before the guessed limit, so it passes for a whole one. */
WRAPS(select_allow_reads);
void __wrap_select_allow_reads(struct select_run *r)
{
    struct read_command *cmd = (struct read_command *)select_command(r);
    uint32_t exact = cmd->partition_limit;
    __real_select_allow_reads(r);
    if (plant_is(PLANT_CUT_UNNOTICED) && cmd->partition_limit != exact)
        cmd->partition_limit--;
}

WRAPS(select_next_read);
bool __wrap_select_next_read(struct select_run *r, const struct read_command **command,
                             const struct read_position **position)
{
    bool follows = __real_select_next_read(r, command, position);
    if (follows)
        coverage_reach(SITUATION_LIMIT_RAISED);
    return follows;
}

void plant_drop_denied(struct buf *out, size_t begin)
{
    struct buf list = {0};
    buf_put(&list, out->p + begin, out->n - begin);
    out->n = begin;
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
}
