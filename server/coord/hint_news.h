/* Notes what becomes of hints, for the hinter to tell control. Whoever fails to store a hint, or
 * discards a hint or a mutation of a logged batch, calls one of the hint_lost functions. The
 * replica is then repaired: see server/control/missed-writes.md. */
#ifndef SERVER_COORD_HINT_NEWS_H
#define SERVER_COORD_HINT_NEWS_H

#include "server/coord/hint_limit.h"
#include "server/message/message.h"

/* Counts a hint for the server log. */
static inline void hint_count(struct coord_env *e, member_number member, enum hint_fate fate)
{
    if (e->hint_news)
        hint_tally_add(&e->hint_news->tallies, member, fate);
}

static inline void hint_stored(struct coord_env *e, member_number member, size_t bytes)
{
    e->hints_stored++;
    hint_amount_add(e, member, (struct hint_amount){1, (int64_t)bytes});
    hint_count(e, member, FATE_STORED);
}

/* `table_id` is NULL if the table is not known. `written` is the time of the oldest such write. */
static inline void hint_lost(struct coord_env *e, member_number member, const struct uuid *table_id,
                             struct wall_us written)
{
    const struct table *t = table_id ? schema_table_by_id(e->view->schema, table_id) : NULL;
    if (e->hint_news == NULL || (table_id && (t == NULL || !table_catches_up(t))))
        return;
    missed_add(&e->hint_news->missed,
               &(struct missed_writes){
                   .member = member,
                   .keyspaces = t ? missed_keyspace(t->keyspace) : MISSED_ALL_KEYSPACES,
                   .since_us = wall_s(written) > 0 ? written.us : e->now.wall.us,
                   .until_s = wall_s(e->now.wall)});
}

/* For a mutation that some of these replicas may lack. It is no loss if its table has been dropped
 * or truncated since, or if there is no other replica to repair from. */
static inline void hint_lost_by_replicas(struct coord_env *e, const struct replicas *all,
                                         uint32_t some, const struct mutation *m)
{
    if (all->count < 2 || !schema_live_table(e->view->schema, &m->table_id, m->incarnation))
        return;
    for (uint16_t i = 0; i < all->count; i++)
        if (some >> i & 1)
            hint_lost(e, all->view->members[all->nodes[i]].number, &m->table_id, m->created);
}

/* For a batch that cannot be read, so that neither its tables nor its replicas are known. */
static inline void hint_lost_by_all(struct coord_env *e, struct wall_us written)
{
    for (uint32_t i = 0; e->view->members_count > 1 && i < e->view->members_count; i++)
        hint_lost(e, e->view->members[i].number, NULL, written);
}

#endif
