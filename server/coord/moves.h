/* Pending ranges, which are ranges whose replicas are changing (server/cluster/metadata/change.h).
 * These pure functions of a view serve the mover and the driver of a membership change.
 *
 * No change waits for a system keyspace. Its ranges are made equal among the replicas that are up,
 * and repair brings the rest later. */
#ifndef SERVER_COORD_MOVES_H
#define SERVER_COORD_MOVES_H

#include "server/coord/replicas.h"

/* Returns the view in which ranges have the replicas before and after the plan: v itself when both
 * count, the one that comes then while ranges are copied, or NULL when none change. */
const struct view *moves_view(const struct view *v);

/* A walk through the ranges of a keyspace that change their replicas, ascending. */
struct moves {
    const struct view *v;
    const struct keyspace *ks;
    const struct placement *placement; /* NULL: nothing changes */
    /* All ranges do: the replicas get other votes (option `quorum`). Then they must be made equal
     * though they stay the same, as the quorums of before and after may have none in common. */
    bool votes;
    uint32_t next;
};
void moves_begin(struct moves *m, const struct view *both, const struct keyspace *ks);
/* *all: the replicas of (after, to]. The walk omits the ranges of a system keyspace whose
 * moves_leader() is down. */
bool moves_next(struct moves *m, struct replicas *all, struct token *after, struct token *to);

/* The replicas that only come with the plan, and those that go with it. */
static inline uint32_t moves_gaining(const struct replicas *all)
{
    return all->after & ~all->before;
}
static inline uint32_t moves_leaving(const struct replicas *all)
{
    return all->before & ~all->after;
}
/* The replicas that are declared dead; and those of them of which an operator has said that what
 * only they had is given up. Nobody is asked about a system keyspace: there, all that are down or
 * passed over count too. */
uint32_t moves_dead(const struct replicas *all);
uint32_t moves_lost(const struct keyspace *ks, const struct replicas *all);
/* Those of before that lack rows of the range which they had, as their nodes say. */
uint32_t moves_lacking(const struct keyspace *ks, const struct replicas *all);
/* Returns which node makes a range equal: the first that gains it, else the first that leaves it,
 * else the first, but none that is dead or passed over. Also where only dead replicas go
 * and none comes: what one of those had acknowledged with only one that stays would be missed when
 * others come later. UINT16_MAX: there is none. */
uint16_t moves_leader(const struct replicas *all);
/* True if a plan may go on without these members (ascending), which gain ranges: the other replicas
 * of each are enough for quorums until they are back. both: as if it did not. No plan goes on
 * without a replica that gives up a range, which may have the only copy of a write, unless that is
 * declared dead. Nor does it go on without a spare, which may have the only second copy. */
bool moves_may_pass_over(const struct view *both, const member_number *members, size_t count);
/* True if the replicas of a range can be made equal among those that are present, so that no write
 * that was acknowledged is missed: all that gain or leave it and are neither declared dead nor
 * passed over take part, and the absent are no quorum. Those of `lacking` take part too, and get
 * what they lack, but what only they had counts as absent: each write of before was on a quorum of
 * the replicas before. The next change relies on that too, so the present must be a quorum of the
 * replicas after. If only lacking replicas stay, they must be refilled first, because nobody can
 * refill them afterwards. That takes all replicas, so it is not waited for if one is absent. */
bool moves_may_sync(const struct keyspace *ks, const struct replicas *all, uint32_t present,
                    uint32_t lacking);
/* True if it is enough that those of `full`, which are present, give what they have and take
 * nothing: none gains the range, and the others that stay are a quorum. */
bool moves_may_refuse(const struct keyspace *ks, const struct replicas *all, uint32_t present,
                      uint32_t full);
/* True if moves_may_sync() is so of all ranges. Else *waits_for, which may be NULL, is a member
 * that is needed, and down or without its rows. */
bool moves_may_all_sync(const struct view *both, const struct member **waits_for);
/* Writes the member's address as address_format() does, or its host id if that is unknown. */
void moves_name(const struct member *m, char *out);
/* Says in a clause why a change waits for that member, and what an operator can do. */
const char *moves_why(const struct member *m, const char **action);

#endif
