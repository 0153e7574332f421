/* Planted bugs of the logs of changes: see plant.c. */
#include "server/coord/replicas.h"
#include "server/shard/attached.h"
#include "tests/sim/sim.h"

/* --- A replica stores the rows of a log that are not its own, and tells nobody ---------------- */

struct bytes __real_shard_place_attached(struct shard *s, struct bytes mutation);
struct bytes __wrap_shard_place_attached(struct shard *s, struct bytes mutation);
struct bytes __wrap_shard_place_attached(struct shard *s, struct bytes mutation)
{
    return plant_is(PLANT_LOG_ROWS_STRANDED) ? mutation : __real_shard_place_attached(s, mutation);
}

/* --- A write is acknowledged when the change has reached its level, wherever its stream is ---- */

bool __real_replicas_lack_attached(const struct replicas *all, struct token token,
                                   struct bytes mutation);
bool __wrap_replicas_lack_attached(const struct replicas *all, struct token token,
                                   struct bytes mutation);
bool __wrap_replicas_lack_attached(const struct replicas *all, struct token token,
                                   struct bytes mutation)
{
    return !plant_is(PLANT_LOG_NOT_AWAITED) && __real_replicas_lack_attached(all, token, mutation);
}
