/* Planted bugs of counters: see plant.c. */
#include "server/shard/shard.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- A shard goes on under its old id, though it lost what it had counted --------------------- */

WRAPS(shard_syncs);
bool __wrap_shard_syncs(const struct shard *s, const struct table *t)
{
    return plant_is(PLANT_COUNTER_ID_KEPT) || __real_shard_syncs(s, t);
}

/* --- Who hears nothing of an update takes it for refused, and sends it again ------------------ */

void plant_counter_reply(struct message *m)
{
    if (plant_is(PLANT_COUNTER_SENT_AGAIN) && m->verb == VERB_COUNTER &&
        (m->err == ERR_LOST || m->err == ERR_TIMED_OUT))
        m->err = ERR_OVERLOADED;
}
