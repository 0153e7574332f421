/* See restore_purges.h. */
#include "server/backup/commands/restore_purges.h"

#include "cql/schema/expiry.h"
#include "cql/schema/rounds.h"
#include "cql/types/value.h"

static enum purge_cause ask(const struct table *t, enum data_source source, int64_t created_ms,
                            struct wall_us now)
{
    struct old_data data = {.source = source, .token = ANY_TOKEN, .created = {created_ms * 1000}};
    return purge_may_uncover(t, &data, now);
}

/* Returns a lower bound for when the table was created. Its id is a time UUID, unless CREATE TABLE
 * has given another. */
static int64_t creation_ms(const struct table *t, struct wall_us now)
{
    int64_t ms = t->id.b[6] >> 4 == 1 ? uuid_time_ms(bytes_of(t->id.b, sizeof t->id.b)) : 0;
    return ms > 0 && ms / 1000 <= wall_s(now) + ROUNDS_CLOCKS_S ? ms : 0;
}

/* Nothing was deleted from a table before it existed. If the restore has created it, time is taken
 * to stand still, so that only recorded purges count. */
const char *restore_purges_warning(struct admin_request *r, const struct table *t,
                                   struct restored_copy copy)
{
    static const char *const names[SOURCES_END] = {
        [SOURCE_SNAPSHOT] = "snapshot", [SOURCE_BACKUP] = "backup", [SOURCE_IMPORT] = "SSTable"};
    if (t == NULL)
        return NULL;
    struct wall_us now = r->admin->now.wall;
    int64_t table_ms = creation_ms(t, now);
    if (table_ms >= copy.began_ms)
        now.us = table_ms * 1000;
    enum purge_cause cause =
        ask(t, copy.source, table_ms > copy.created_ms ? table_ms : copy.created_ms, now);
    if (cause == PURGE_NONE)
        return NULL;
    return (const char *)arena_printf(&r->arena,
                                      "rows that were deleted from %.*s.%.*s since the %s was made "
                                      "may have reappeared, because %s",
                                      BYTES_FMT(t->keyspace), BYTES_FMT(t->name),
                                      names[copy.source], purge_cause_text(cause))
        .p;
}

int64_t restore_purges_renewed_ms(const struct table *t, int64_t began_ms)
{
    int64_t least_ms = table_least_deletion_s(t, began_ms / 1000) * 1000;
    return least_ms > began_ms ? least_ms : began_ms;
}

const char *restore_purges_outlasted(struct admin_request *r, const struct table *t,
                                     enum data_source source, int64_t renewed_ms)
{
    enum purge_cause cause = t ? ask(t, source, renewed_ms, r->admin->now.wall) : PURGE_NONE;
    if (cause == PURGE_NONE)
        return NULL;
    return (const char *)arena_printf(&r->arena,
                                      "deleted rows may have reappeared: %.*s.%.*s may have lost "
                                      "tombstones while the command ran, because %s",
                                      BYTES_FMT(t->keyspace), BYTES_FMT(t->name),
                                      purge_cause_text(cause))
        .p;
}
