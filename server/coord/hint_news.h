/* Notes what becomes of hints, for the hinter to tell control. Whoever fails to store a hint, or
 * discards one, calls hint_lost(). The replica is then repaired: see
 * server/control/missed-writes.md. */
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
    hint_limit_add(e, member, (int64_t)bytes);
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

#endif
