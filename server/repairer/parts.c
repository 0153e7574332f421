/* See parts.h. */
#include "server/repairer/parts.h"

#include "server/paxos/operations.h"
#include "server/repairer/auto_repair.h"
#include "server/repairer/paxos_cleanup.h"
#include "server/repairer/rebuild.h"
#include "server/repairer/repair_shard.h"
#include "server/repairer/repairer_priv.h"
#include "server/repairer/streaming/mover.h"

void repairer_add_parts(struct shard *s)
{
    vtables_add_repairs(s);
    repair_shard_new(s);
    operations_new(s);
    if (s->id != 0)
        return;
    struct repairer *r = repairer_new(s);
    auto_repair_new(s, r);
    rebuilder_new(s, r);
    mover_new(s, r);
    paxos_cleanup_new(s, r);
}
