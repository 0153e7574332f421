/* Which members vote on the metadata log: an odd number, as far from one another as can be, the
 * longest there first. Follows from the members alone but for those that are to be passed over
 * because they have been down for long. */
#include "cql/base/order.h"
#include "server/cluster/metadata/metadata_priv.h"

#include <stdlib.h>

/* With three alive of many, three voters bear one more loss; five, two of them dead, would bear
 * none. */
static size_t voters_wanted(size_t members_count, size_t living)
{
    return members_count < 3 ? 1 : members_count < 5 || living <= 3 ? 3 : METADATA_VOTERS_MAX;
}

static bool contains(const member_number *numbers, size_t count, member_number n)
{
    for (size_t i = 0; i < count; i++)
        if (numbers[i] == n)
            return true;
    return false;
}

/* How crowded a member's surroundings are: lower is better. */
static uint32_t crowd(const struct metadata_member *m, const struct metadata_member *const *chosen,
                      size_t count)
{
    uint32_t in_dc = 0, in_rack = 0;
    for (size_t i = 0; i < count; i++)
        if (bytes_equal(chosen[i]->dc, m->dc)) {
            in_dc++;
            in_rack += bytes_equal(chosen[i]->rack, m->rack);
        }
    return in_dc * (METADATA_VOTERS_MAX + 1) + in_rack;
}

uint8_t voters_choose(const struct metadata_member *members, size_t members_count,
                      const member_number *avoid, size_t avoid_count, member_number *out)
{
    const struct metadata_member *chosen[METADATA_VOTERS_MAX];
    size_t wanted = voters_wanted(members_count, members_count - avoid_count), count = 0;
    for (; count < wanted; count++) {
        const struct metadata_member *best = NULL;
        uint32_t best_crowd = 0;
        bool best_avoided = false;
        for (size_t i = 0; i < members_count; i++) {
            const struct metadata_member *m = &members[i];
            if (contains(out, count, m->number))
                continue;
            uint32_t c = crowd(m, chosen, count);
            bool avoided = contains(avoid, avoid_count, m->number);
            if (best == NULL || avoided < best_avoided ||
                (avoided == best_avoided && c < best_crowd)) {
                best = m;
                best_crowd = c;
                best_avoided = avoided;
            }
        }
        if (best == NULL)
            break;
        chosen[count] = best;
        out[count] = best->number;
    }
    qsort(out, count, sizeof *out, order_u16);
    return (uint8_t)count;
}

/* --- Replacing the dead ----------------------------------------------------------------------- */

int64_t metadata_down_us(struct metadata *m, const struct uuid *host_id)
{
    if (uuid_equal(host_id, &m->o.host_id))
        return 0;
    struct host *h = metadata_host_get(m, host_id);
    if (h->down_since.us == 0) /* known from disk alone */
        h->down_since = m->now.mono;
    return h->up ? 0 : m->now.mono.us - h->down_since.us;
}

static bool is_long_down(struct metadata *m, const struct metadata_member *member)
{
    return metadata_down_us(m, &member->host_id) >= m->o.voter_down_us;
}

/* One that was passed over and is back counts when it has stayed for a while. */
static bool is_to_be_avoided(struct metadata *m, const struct metadata_member *member)
{
    const struct metadata_state *s = m->state;
    if (member->number == metadata_self(m))
        return false;
    if (!contains(s->avoided, s->avoided_count, member->number))
        return is_long_down(m, member);
    const struct host *h = metadata_host_get(m, &member->host_id);
    return !h->up || m->now.mono.us - h->up_since.us < m->o.voter_down_us / 8;
}

/* Not all voters look after things at once. */
bool metadata_is_first_voter(struct metadata *m)
{
    const struct metadata_state *s = m->state;
    member_number self = metadata_self(m);
    for (uint8_t i = 0; i < s->voters_count; i++) {
        if (s->voters[i] == self)
            return true;
        const struct metadata_member *v = metadata_state_member(s, s->voters[i]);
        if (metadata_host_get(m, &v->host_id)->up)
            return false;
    }
    return false;
}

static bool is_proposed(const struct metadata *m)
{
    list_for_each(it, &m->queue) if (container_of(it, struct proposal, link)->kind ==
                                     METADATA_VOTERS) return true;
    return false;
}

static bool has_dead_voter(struct metadata *m)
{
    const struct metadata_state *s = m->state;
    for (uint8_t i = 0; i < s->voters_count; i++)
        if (is_long_down(m, metadata_state_member(s, s->voters[i])))
            return true;
    return false;
}

/* Whether other voters would serve better: without one that is dead, or more of them, all alive.
 * One that came back is else no reason for a change. */
static bool is_worth_it(struct metadata *m, struct proposal *p)
{
    const struct metadata_state *s = m->state;
    member_number voters[METADATA_VOTERS_MAX];
    size_t full;
    const struct metadata_member *members = metadata_full_members(s, &p->arena, &full);
    uint8_t count = voters_choose(members, full, p->avoided, p->avoided_count, voters);
    if (has_dead_voter(m))
        return count != s->voters_count || memcmp(voters, s->voters, count * sizeof *voters) != 0;
    bool all_live = true;
    for (uint8_t i = 0; i < count; i++)
        all_live &= !contains(p->avoided, p->avoided_count, voters[i]);
    return count > s->voters_count && all_live;
}

void metadata_voters_tick(struct metadata *m)
{
    if (m->state == NULL || !metadata_is_due(m, m->voters_check))
        return;
    m->voters_check = metadata_after_us(m, m->o.voter_down_us / 8 + 1);
    const struct metadata_state *s = m->state;
    if (!metadata_is_first_voter(m) || is_proposed(m))
        return;
    struct proposal *p = metadata_proposal_new(m, METADATA_VOTERS);
    p->avoided = arena_array(&p->arena, member_number, s->members_count);
    for (uint32_t i = 0; i < s->members_count; i++)
        if (change_counts_before(&s->changes, s->members[i].number) &&
            is_to_be_avoided(m, &s->members[i]))
            p->avoided[p->avoided_count++] = s->members[i].number;
    if (is_worth_it(m, p))
        metadata_proposal_add(m, p);
    else
        metadata_proposal_free(p);
}
