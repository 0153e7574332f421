/* Planted bugs of the logs of changes: see plant.c. */
#include "cql/plan/write/change_log.h"
#include "server/coord/mend.h"
#include "server/shard/attached.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- A replica stores the rows of a log that are not its own, and tells nobody ---------------- */

WRAPS(shard_place_attached);
struct bytes __wrap_shard_place_attached(struct shard *s, struct bytes mutation)
{
    return plant_is(PLANT_LOG_ROWS_STRANDED) ? mutation : __real_shard_place_attached(s, mutation);
}

/* --- A write is acknowledged when the change has reached its level, wherever its stream is ---- */

WRAPS(replicas_lack_attached);
bool __wrap_replicas_lack_attached(const struct replicas *all, struct token token,
                                   struct bytes mutation)
{
    return coverage_reach_if(SITUATION_LOG_ELSEWHERE,
                             !plant_is(PLANT_LOG_NOT_AWAITED) &&
                                 __real_replicas_lack_attached(all, token, mutation));
}

/* --- A read repair leaves the rows of the log behind ------------------------------------------ */

WRAPS(mend_send);
void __wrap_mend_send(const struct mend *m, struct message_write *w, struct message_queue *out)
{
    struct mend bent = *m;
    if (plant_is(PLANT_MENDED_WITHOUT_LOG))
        bent.sources = 0;
    __real_mend_send(&bent, w, out);
}

/* --- The log goes by this node's clock, or leaves changes out --------------------------------- */

static uint64_t second_in_uuids;

WRAPS(change_log_attach);
err_t __wrap_change_log_attach(struct built_mutation *m, const struct change_before *before,
                               size_t *room, struct exec_env *env)
{
    if (plant_is(PLANT_CHANGE_NOT_LOGGED) && m->bytes.n % 8 == 0)
        return OK;
    env->has_timestamps_of_nodes &= !plant_is(PLANT_NODES_TIME_REFUSED);
    second_in_uuids = plant_is(PLANT_RESENT_LOGGED_TWICE) ? (uint64_t)env->now_s : 0;
    err_t err = __real_change_log_attach(m, before, room, env);
    second_in_uuids = 0;
    return err;
}

WRAPS(uuid_of_ticks);
void __wrap_uuid_of_ticks(int64_t ticks, uint64_t clock_seq_node, uint8_t *out)
{
    __real_uuid_of_ticks(ticks, clock_seq_node ^ second_in_uuids, out);
}
