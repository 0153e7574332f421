/* Notes situations in which the product has once failed, and which no other file sees. */
#include "cql/data/result_diff.h"
#include "cql/schema/rounds.h"
#include "repair/hints.h"
#include "server/parts/batch_replay.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

WRAPS(batch_replay_note_stored);
void __wrap_batch_replay_note_stored(struct shard *s, const struct bytes *mutations, size_t count)
{
    const struct coord_env *e = &s->host.coord;
    /* On average, the walk that finds an ordinary batch begins 5 s after it is due. */
    struct wall_us due = {e->now.wall.us + 2 * s->host.limits->write_timeout_us + 5000000};
    for (size_t i = 0; i < count; i++)
        coverage_reach_if(SITUATION_BATCH_URGENT,
                          hint_is_useless(e->view->schema, mutations[i], due) &&
                              !hint_is_useless(e->view->schema, mutations[i], e->now.wall));
    __real_batch_replay_note_stored(s, mutations, count);
}

WRAPS(result_diff);
err_t __wrap_result_diff(const struct read_command *cmd, struct wall_us created,
                         struct bytes merged, struct bytes own, struct buf *out)
{
    size_t before = out->n;
    TRY(__real_result_diff(cmd, created, merged, own, out));
    coverage_reach_if(SITUATION_VOTE_REPAIRED,
                      table_is_rounds(cmd->table) && own.n && out->n > before);
    return OK;
}
