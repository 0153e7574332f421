/* A shard's part in raising Paxos floors. It answers three asks of a repair session
 * (repair/session_floors.c):
 *
 *   ASK_FLOORS  stores floors and a fence, and tells those of the session's ranges
 *   ASK_SETTLE  walks over the votes of the ranges. In each partition whose last decision the new
 *               floor will replace, it has what is open finished, and that decision written
 *   ASK_ERASE   walks over them again, and deletes what is below the floors. Tombstones may then
 *               be purged up to there
 *
 * A walk takes a few rows in each turn, and is parked for cold pages. Thread: the shard's. */
#ifndef SERVER_PAXOS_SETTLER_H
#define SERVER_PAXOS_SETTLER_H

#include "server/paxos/voter.h"

/* Makes the part and adds it to the shard, which owns it. */
void settler_new(struct shard *s, struct voter *v, struct proposer *p, struct floor_store *floors);
/* Returns the lowest floor that the shard has in (after, to], in seconds. Returns INT64_MIN if some
 * token there has none. */
int64_t settler_floor_s(const struct shard *s, const struct table *rounds, struct token after,
                        struct token to);

#endif
