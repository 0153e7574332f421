/* See moves.h. */
#include "server/coord/moves.h"

#include "cql/types/value.h"

#include <stdio.h>

const struct view *moves_view(const struct view *v)
{
    return v->ring_after ? v : v->next;
}

static bool has_other_votes(const struct replication *a, const struct replication *b)
{
    if (a == b || a->votes.count + b->votes.count == 0)
        return false;
    for (size_t i = 0; i < a->dcs_count; i++)
        for (size_t k = 0; k < b->dcs_count; k++)
            if (bytes_equal(a->dcs[i].dc, b->dcs[k].dc) &&
                a->dcs[i].extra_votes != b->dcs[k].extra_votes)
                return true;
    return false;
}

void moves_begin(struct moves *m, const struct view *both, const struct keyspace *ks)
{
    const struct view_keyspace *k = view_keyspace(both, ks->name);
    *m = (struct moves){.v = both, .ks = ks};
    if (k && k->placement && k->placement->sets)
        m->placement = k->placement;
    m->votes = m->placement && has_other_votes(k->replication, k->next_replication);
}

static bool lacks_leader(const struct replicas *all, uint32_t present)
{
    uint16_t leader = moves_leader(all);
    for (uint16_t i = 0; i < all->count; i++)
        if (all->nodes[i] == leader)
            return !(present >> i & 1);
    return false;
}

bool moves_next(struct moves *m, struct replicas *all, struct token *after, struct token *to)
{
    if (m->placement == NULL)
        return false;
    const struct ring *ring = m->placement->ring;
    while (m->next <= ring->tokens_count) {
        if (!ring_piece(ring, m->next++, after, to))
            continue;
        struct placement_sets sets = m->placement->sets[(m->next - 1) % ring->tokens_count];
        if (sets.before == sets.after && !m->votes)
            continue;
        struct coord_env e = {.view = (struct view *)(uintptr_t)m->v};
        replicas_of(&e, m->ks, *to, all);
        if (!m->ks->is_system || !lacks_leader(all, replicas_up(all)))
            return true;
    }
    return false;
}

uint32_t moves_dead(const struct replicas *all)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++)
        set |= (uint32_t)all->view->members[all->nodes[i]].is_dead << i;
    return set;
}

/* Those that gain the range are not among its replicas at all. */
static uint32_t passed_over(const struct replicas *all)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++)
        set |= (uint32_t)all->view->members[all->nodes[i]].is_passed << i;
    return set;
}

/* Those that go without being waited for. */
static uint32_t excused(const struct replicas *all)
{
    return moves_dead(all) | (passed_over(all) & moves_leaving(all));
}

uint32_t moves_lost(const struct keyspace *ks, const struct replicas *all)
{
    if (ks->is_system)
        return excused(all) | (replicas_all(all) & ~replicas_up(all));
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++)
        set |= (uint32_t)all->view->members[all->nodes[i]].is_lost << i;
    return set;
}

uint32_t moves_lacking(const struct keyspace *ks, const struct replicas *all)
{
    bool has_one = (all->before & (all->before - 1)) == 0;
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++) {
        enum member_lacks lacks = all->view->members[all->nodes[i]].lacks;
        set |= (uint32_t)(lacks == LACKS_ROWS ||
                          (lacks == LACKS_ONLY_COPIES && has_one && !ks->is_system))
               << i;
    }
    return set & all->before;
}

bool moves_may_sync(const struct keyspace *ks, const struct replicas *all, uint32_t present,
                    uint32_t lacking)
{
    uint32_t absent = replicas_all(all) & ~present, lost = moves_lost(ks, all);
    if (lacks_leader(all, present))
        return false;
    if (ks->is_system)
        return true;
    if (absent == 0 && (all->after & ~lacking) == 0)
        return false;
    struct replicas before = *all;
    before.after = before.before;
    before.next_replication = before.replication;
    return (absent & ~excused(all) & (moves_gaining(all) | moves_leaving(all))) == 0 &&
           replicas_may_lack(all, absent & ~lost) &&
           replicas_can_wait_for(all, absent & ~moves_dead(all)) &&
           replicas_may_lack(&before, (absent | lacking) & ~lost);
}

bool moves_may_refuse(const struct keyspace *ks, const struct replicas *all, uint32_t present,
                      uint32_t full)
{
    uint32_t absent = replicas_all(all) & ~present & ~moves_lost(ks, all);
    return (full & moves_gaining(all)) == 0 &&
           (ks->is_system || (full & all->after) == 0 ||
            (replicas_may_lack(all, (absent | full) & all->after) &&
             replicas_can_wait_for(all, (absent | full) & ~moves_dead(all))));
}

static uint32_t find_members(const struct replicas *all, const member_number *members, size_t count)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++)
        for (size_t k = 0; k < count; k++)
            set |= (uint32_t)(all->view->members[all->nodes[i]].number == members[k]) << i;
    return set;
}

/* Goes over what moves in all keyspaces of users that have tables. Zeroed at first, but for m.v. */
struct all_moves {
    struct moves m;
    size_t next_keyspace;
};

static bool next_of_all(struct all_moves *a, struct replicas *all)
{
    const struct view *both = a->m.v;
    struct token after, to;
    while (!moves_next(&a->m, all, &after, &to)) {
        const struct keyspace *ks = schema_next_keyspace(both->schema, &a->next_keyspace);
        size_t first = 0;
        if (ks == NULL)
            return false;
        if (!ks->is_system && schema_next_table(both->schema, ks, &first))
            moves_begin(&a->m, both, ks);
    }
    return true;
}

bool moves_may_pass_over(const struct view *both, const member_number *members, size_t count)
{
    struct replicas all;
    for (struct all_moves a = {.m.v = both}; next_of_all(&a, &all);) {
        uint32_t absent = find_members(&all, members, count), late = absent & moves_gaining(&all);
        if (absent & moves_leaving(&all) & ~moves_dead(&all))
            return false;
        if (late && (a.m.ks->spares_epoch || !replicas_can_wait_for(&all, late)))
            return false;
    }
    return true;
}

uint16_t moves_leader(const struct replicas *all)
{
    uint32_t by = moves_gaining(all) ? moves_gaining(all) : moves_leaving(all) & ~excused(all);
    if (by == 0)
        by = replicas_all(all) & ~moves_dead(all) & ~passed_over(all);
    uint16_t leader = UINT16_MAX;
    for (uint16_t i = 0; i < all->count; i++)
        if ((by >> i & 1) && all->nodes[i] < leader)
            leader = all->nodes[i];
    return leader;
}

/* One that can be waited for comes before one that is declared dead, and both before one that lacks
 * rows: that gets them back when all others are there. */
static const struct member *first_absent(const struct keyspace *ks, const struct replicas *all,
                                         uint32_t present, uint32_t lacking)
{
    uint32_t absent = replicas_all(all) & ~present & ~moves_lost(ks, all);
    if (absent & ~moves_dead(all))
        absent &= ~moves_dead(all);
    else if (absent == 0)
        absent = lacking & present;
    return absent ? &all->view->members[all->nodes[__builtin_ctz(absent)]] : NULL;
}

void moves_name(const struct member *m, char *out)
{
    if (!address_is_none(m->internode))
        return address_format(m->internode, out);
    struct buf id = {0};
    uuid_print(m->host_id.b, &id);
    snprintf(out, ADDRESS_TEXT_MAX, "%.*s", BYTES_FMT(buf_bytes(&id)));
    buf_free(&id);
}

const char *moves_why(const struct member *m, const char **action)
{
    if (m->is_dead) {
        *action =
            "Start that node, or accept the loss of these rows with nodetool removenode force";
        return "which is being removed and may have the only copy of some rows";
    }
    if (!m->up) {
        *action = "Start that node, or remove it (nodetool removenode)";
        return "which is down and is a replica of pending ranges";
    }
    if (m->lacks == LACKS_ONLY_COPIES) {
        *action = "Restore a snapshot on that node, or run nodetool acceptloss there to continue "
                  "without the lost rows";
        return "which has lost rows that no other node had";
    }
    *action = "The rebuild proceeds automatically while all replicas are up; nodetool health on "
              "that node shows what it is waiting for";
    return "which is rebuilding the data of a damaged or outdated file";
}

bool moves_may_all_sync(const struct view *both, const struct member **waits_for)
{
    struct replicas all;
    for (struct all_moves a = {.m.v = both}; next_of_all(&a, &all);) {
        uint32_t present = replicas_up(&all), lacking = moves_lacking(a.m.ks, &all);
        if ((present == replicas_all(&all) && lacking == 0) ||
            moves_may_sync(a.m.ks, &all, present, lacking))
            continue;
        if (waits_for)
            *waits_for = first_absent(a.m.ks, &all, present, lacking);
        return false;
    }
    return true;
}
