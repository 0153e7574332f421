/* See restore_purges.h. */
#include "server/backup/commands/restore_purges.h"

#include "cql/schema/expiry.h"
#include "cql/schema/rounds.h"
#include "cql/types/value.h"
#include "server/admin/relay.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/route_snapshot.h"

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

static const struct table *target_of(const struct admin_request *r,
                                     const struct restored_copy *copy)
{
    return admin_find_table(control_view(r->admin->control)->schema, copy->table);
}

/* Nothing was deleted from a table before it existed. For the first rows of a table, time is taken
 * to stand still, so that only purges that are recorded during the command count. That does not
 * hold after an interruption, in which the table may have been used. */
static enum purge_cause cause_of(const struct admin_request *r, const struct restored_copy *copy)
{
    const struct table *t = target_of(r, copy);
    if (t == NULL)
        return PURGE_NONE;
    struct wall_us now = r->admin->now.wall;
    int64_t table_ms = creation_ms(t, now),
            began_ms = copy->resumed_ms ? copy->resumed_ms : copy->began_ms,
            since_ms = copy->is_first ? began_ms : copy->created_ms;
    since_ms = table_ms > since_ms ? table_ms : since_ms;
    if (copy->is_first && !copy->resumed_ms)
        now = (struct wall_us){since_ms * 1000};
    return ask(t, copy->source, since_ms, now);
}

/* --- Tables that have never been written to --------------------------------------------------- */

static void holdings_told(struct admin_request *r)
{
    const struct snapshot_tables *tables = r->state;
    if (admin_refuse_failed(r))
        return;
    json_t *written = json_object();
    for (size_t i = 0; i < tables->count; i++)
        for (uint32_t shard = 0; shard < r->answers_count; shard++)
            if (snapshot_holding_of(r, shard, i).was_written)
                json_object_set_new(written, tables->items[i].name, json_integer(1));
    admin_answer(r, written);
}

/* GET {"tables": ["keyspace.table"]} → {"keyspace.table": 1} for each that this node has stored
 * anything of since it was created or truncated. */
void route_written(struct admin_request *r)
{
    struct snapshot_tables *tables = r->state = arena_new(&r->arena, struct snapshot_tables);
    *tables = snapshot_named_tables(r);
    snapshot_ask_holdings(r, tables, holdings_told);
}

void restore_purges_compare(struct admin_request *r, const struct table *saved,
                            struct restored_copy *copy)
{
    const struct table *t = target_of(r, copy);
    copy->is_of_target =
        t && uuid_equal(&t->id, &saved->id) && t->incarnation == saved->incarnation;
}

/* A table of which the copy was made has been written to, even if its nodes are newer. */
static bool needs_question(const struct admin_request *r, const struct restored_copy *copy)
{
    return !copy->is_of_target && cause_of(r, copy) != PURGE_NONE;
}

void restore_purges_ask(struct admin_request *r, struct restored_copies copies, admin_route *then)
{
    json_t *names = json_array();
    for (size_t i = 0; i < copies.count; i++) {
        struct restored_copy *c = &copies.items[i];
        c->is_first |= target_of(r, c) == NULL;
        c->is_asked = needs_question(r, c);
        if (c->is_asked)
            json_array_append_new(names, json_string(c->table));
    }
    if (json_array_size(names)) {
        relay_ask(r, "written", RELAY_TO_ALL, json_pack("{s:o}", "tables", names), then);
        return;
    }
    json_decref(names);
    then(r);
}

/* --- Verdicts --------------------------------------------------------------------------------- */

static const char *const nouns[SOURCES_END] = {
    [SOURCE_SNAPSHOT] = "snapshot", [SOURCE_BACKUP] = "backup", [SOURCE_IMPORT] = "SSTable"};

static const char *new_table_advice(enum data_source source)
{
    return source == SOURCE_IMPORT   ? "Import into a new table"
           : source == SOURCE_BACKUP ? "Restore into a new table with --into"
                                     : "Restore a cluster backup into a new table with --into";
}

err_t restore_purges_check(struct admin_request *r, struct restored_copies copies,
                           struct fail *fail)
{
    struct names at_risk = names_in(&r->arena);
    enum purge_cause first = PURGE_NONE;
    for (size_t i = 0; i < copies.count; i++) {
        struct restored_copy *c = &copies.items[i];
        if (c->is_asked && relay_is_complete(r) && !json_object_get(relay_sum(r), c->table)) {
            c->is_first = true;
            c->resumed_ms = 0;
        }
        enum purge_cause cause = c->is_first && !c->resumed_ms ? PURGE_NONE : cause_of(r, c);
        if (cause != PURGE_NONE)
            names_add(&at_risk, bytes_str(c->table));
        first = first ? first : cause;
    }
    if (first == PURGE_NONE || admin_flag(r, ALLOW_REAPPEARING))
        return OK;
    enum data_source source = copies.items[0].source;
    return fail_set(fail, ERR_INVALID,
                    "rows that were deleted from %s since the %s was made could reappear, because "
                    "%s%s. %s, or accept that with --allow-reappearing-rows",
                    names_text(&at_risk, &r->arena), nouns[source],
                    at_risk.count > 1 ? "for the first of them " : "", purge_cause_text(first),
                    new_table_advice(source));
}

const char *restore_purges_warning(struct admin_request *r, const struct restored_copy *copy)
{
    enum purge_cause cause = cause_of(r, copy);
    if (cause == PURGE_NONE)
        return NULL;
    return (const char *)arena_printf(&r->arena,
                                      "rows that were deleted from %s since the %s was made may "
                                      "have reappeared, because %s",
                                      copy->table, nouns[copy->source], purge_cause_text(cause))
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
